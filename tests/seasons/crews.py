"""The crews of a simulated season. They make mistakes, but all of their answers are true."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from unittest.mock import patch

import pytest
from support.factories.clusters import FIRST_DAY, Pose
from support.gestures import ARC, HALF_LOOP, LOOPS
from support.requests import SHOOT, Command, ask, do
from support.sync import Laptop
from support.walks.live import WalkHarness
from support.walks.stored import StoredWalk, forget_caches, small_store

from fieldcam.commands import calipers, captures, counts, fruitlets, navigation, undo
from fieldcam.commands.caliper_sheet import load_caliper_sheet
from fieldcam.commands.fruitlets import Pick
from fieldcam.commands.subject import CommandSubject, run_if_current
from fieldcam.errors import StorageFullError
from fieldcam.importing.requests import Progress, UserAnswer
from fieldcam.importing.run import run_import, withdraw_import
from fieldcam.session import messages
from fieldcam.store.folder import DiskSpace
from fieldcam.types import Answer, Presence
from fieldcam.types.scans import FruitletList, ListedFruitlet
from seasons.checks import check_folder, check_stop
from seasons.equipment import OrchardPhone, OrchardWalk, Scene
from seasons.orchard import LEAF, OTHER_CLUSTER, Behavior, Expected, Fruit, Orchard

MAX_REPAIRS = 20
FULL_DISK = StorageFullError("Only 3 MB are free.")
FAILURES = messages.TaskFailed | messages.WalkCrashed | messages.StorageFailed


class Crew:
    """People with a laptop, who answer the app's questions and repair its lists."""

    def __init__(self, orchard: Orchard, data: Path, photos: dict[str, tuple[Scene, Pose]]) -> None:
        self.orchard = orchard
        self.laptop = Laptop(data)
        self.day = FIRST_DAY
        self._photos = photos
        self._walk: OrchardWalk | None = None
        self._unanswered: list[int] = []

    @property
    def walk(self) -> OrchardWalk:
        """The running app, which is started if necessary."""
        if self._walk is None:
            store = small_store(self.laptop.path, self.laptop.clock)
            block = StoredWalk(store, tags=tuple(self.orchard.clusters))
            harness = WalkHarness(block, store.ensure_visit(block.block, self.day))
            self._walk = OrchardWalk(harness, self._photos)
            self._walk.plug(True)
        return self._walk

    def quit(self) -> None:
        """Close the app, if it is running."""
        walk, self._walk = self._walk, None
        if walk is not None:
            walk.harness.live.close()
            walk.harness.store.close()
            failures = [event for event in walk.events if isinstance(event, FAILURES)]
            assert all(failure.error is FULL_DISK for failure in failures), failures
            warnings = sum(isinstance(event, messages.ProviderFailed) for event in walk.events)
            assert warnings == min(walk.cpu_results, 1), "a fallback to the CPU needs one warning"

    def tell(self, tag_id: int | None, action: str) -> None:
        place = "" if tag_id is None else f", tag {tag_id}"
        self.orchard.story.append(f"{self.day:%b %d}, {self.laptop.path.name}{place}: {action}")

    def command(self, command: Command, *arguments: object) -> None:
        """Give a command that the app must accept, and confirm it if the app asks."""
        walk = self.walk
        known = len(walk.events)
        walk.send(do(command, *arguments))
        for event in walk.events[known:]:
            if isinstance(event, messages.ConfirmationRequested):
                event.confirm()
                walk.settle()
        for event in walk.events[known:]:
            assert not isinstance(event, messages.Refused), f"{command.__name__}: {event.message}"
            if isinstance(event, messages.Done) and command is not navigation.go_to:
                self.orchard.story.append(f"    {event.message}")

    def look(self, tag_id: int) -> Scene:
        """Return what a good loop shows, which may lack a fruitlet or have a leaf."""
        orchard = self.orchard
        shown = orchard.list_fruit(tag_id, self.day)
        if len(shown) > 3 and orchard.happens(Behavior.HIDDEN_FRUITLET, 0.4):
            hidden = orchard.choose_hidden(tag_id)
            shown = [fruit for fruit in shown if fruit != hidden]
            orchard.hidden.setdefault((tag_id, self.day), set()).add(hidden)
            self.tell(tag_id, f"the fruitlet of {hidden.get_size_mm(self.day):.1f} mm is hidden")
        elif shown and orchard.happens(Behavior.LEAF):
            shown.append(LEAF)
            self.tell(tag_id, "a leaf looks like a fruitlet")
        return Scene(tag_id, self.day, tuple(shown))

    def draw_bad_scene(self, tag_id: int) -> Scene | None:
        """Return a scene that must not measure its cluster, or None if nothing goes wrong."""
        orchard = self.orchard
        if orchard.happens(Behavior.NO_FRUIT):
            self.tell(tag_id, "the networks will find no fruit")
            return Scene(tag_id, self.day, ())
        # Without earlier photos, nothing could show that this is another cluster.
        if orchard.happens(Behavior.MOVED_TAG, 0.3) and self._has_earlier_photos(tag_id):
            self.tell(tag_id, "the tag hangs on another cluster for one loop")
            return Scene(tag_id, self.day, OTHER_CLUSTER)
        return None

    def _has_earlier_photos(self, tag_id: int) -> bool:
        return any(row.earlier_refs for row in self._load_list(tag_id).fruitlets)

    def expect_good_loop(self, tag_id: int) -> None:
        if self.orchard.list_fruit(tag_id, self.day):
            self.orchard.expected[tag_id, self.day] = Expected.MEASURED

    def answer_or_postpone(self, tag_id: int) -> None:
        if self.orchard.happens(Behavior.NO_ANSWER, 0.1):
            self.tell(tag_id, "nobody checks the list")
        elif self.orchard.happens(Behavior.LATE_ANSWER, 0.5):
            self._unanswered.append(tag_id)
        else:
            self._answer(tag_id)

    def end_day(self) -> None:
        """Give the postponed answers, and close the app."""
        self.walk.deliver_results()
        while self._unanswered:
            self._answer(self._unanswered.pop(0))
        self.quit()

    def answer_after_sync(self, shared_tag_id: int) -> None:
        """Answer the questions that another crew's photos have raised, and check a shared list.

        A glance can raise one at any cluster, by showing a fruitlet that was added by hand.
        """
        for tag_id in self.orchard.clusters:
            listed = self._load_list(tag_id)
            if (row := listed.lookalike) is None:
                continue
            assert listed.has_question, f"5: tag {tag_id} hides a possible duplicate"
            other = listed.find(row.may_be or 0)
            assert other is not None
            is_same = other.diameter_mm == pytest.approx(row.diameter_mm)
            self.tell(tag_id, "answers a question after the sync")
            self.command(fruitlets.answer_lookalike, Pick.of(tag_id, self.day, row), is_same)
        if (shared_tag_id, self.day) in self.orchard.repaired:
            self._repair(shared_tag_id)
        self.quit()

    def _load_list(self, tag_id: int) -> FruitletList:
        return self.walk.state.season.load_list(tag_id, self.day)

    def _answer(self, tag_id: int) -> None:
        """Count a scanned cluster and repair its list, or say that it is bare."""
        orchard = self.orchard
        self.walk.deliver_results()
        self.tell(tag_id, "checks the list")
        on_tree = len(orchard.list_fruit(tag_id, self.day))
        has_rows = bool(self._load_list(tag_id).fruitlets)
        if orchard.happens(Behavior.COUNT, 0.9) or not has_rows:
            is_asked = tag_id in self.walk.state.season.choose_clusters_to_count(self.day)
            if is_asked or not on_tree:
                self.command(counts.enter_count, tag_id, self.day, on_tree)
                orchard.counted[tag_id, self.day] = on_tree
        self._repair(tag_id)
        orchard.repaired.add((tag_id, self.day))
        if not on_tree:
            orchard.expected[tag_id, self.day] = Expected.BARE

    def _repair(self, tag_id: int) -> None:
        for _ in range(MAX_REPAIRS):
            before = self._load_list(tag_id).fruitlets
            if not self._repair_one(tag_id):
                break
            if self.orchard.happens(Behavior.UNDO):
                self.command(undo.undo_fruitlets, tag_id)
                rows = self._load_list(tag_id).fruitlets
                assert _summarize(rows) == _summarize(before), "5: Undo left another list"
        else:
            raise AssertionError(f"4: the list of tag {tag_id} cannot be repaired")

    def recognize(self, tag_id: int, number: int) -> Fruit | None:
        """Return the fruit that had a number on the last visit that sized it, if one did."""
        lists = self.walk.state.season.load_lists(tag_id).by_day
        for day in sorted(lists, reverse=True):
            row = lists[day].find(number)
            if day < self.day and row is not None and row.diameter_mm is not None:
                return self.orchard.identify(tag_id, day, row.diameter_mm)
        return None

    def _repair_one(self, tag_id: int) -> bool:
        """Correct one mistake in a list, and return False if it has none."""
        listed = self._load_list(tag_id)
        unlisted = self.orchard.list_fruit(tag_id, self.day)
        earlier = {row.number: self.recognize(tag_id, row.number) for row in listed.fruitlets}
        # Rows with a size come first, because matching them may explain a missing one.
        for row in sorted(listed.fruitlets, key=lambda row: row.diameter_mm is None):
            pick = Pick.of(tag_id, self.day, row)
            fruit = self.orchard.identify(tag_id, self.day, row.diameter_mm) or earlier[row.number]
            number = next((key for key in earlier if earlier[key] == fruit), 0)
            is_mismatched = earlier[row.number] != fruit and (number or earlier[row.number])
            if row.refs and fruit is LEAF:
                self.command(fruitlets.strike, pick)
            elif row.refs and is_mismatched:
                self.command(fruitlets.match, pick, number)
            elif row.refs and row.is_uncertain and not row.is_confirmed:
                self.command(fruitlets.match, pick, row.number)
            elif fruit not in unlisted and row.presence is Presence.NOT_SEEN:
                self.command(fruitlets.mark_missing, pick, Answer.FALLEN)
            elif fruit in unlisted and not (row.diameter_mm or row.answer):
                self._report_hidden(pick, fruit.get_size_mm(self.day))
            else:
                unlisted = [other for other in unlisted if other != fruit]
                continue
            return True
        if unlisted:
            new = Pick.of_new(self.walk.state.season, tag_id, self.day, listed)
            self.command(fruitlets.add_by_hand, new, unlisted[0].get_size_mm(self.day))
        return bool(unlisted)

    def _report_hidden(self, pick: Pick, size_mm: float) -> None:
        if self.orchard.is_large or self.orchard.rng.random() < 0.8:
            self.command(fruitlets.enter_size, pick, pick.number, size_mm)
        else:
            self.command(fruitlets.mark_missing, pick, Answer.HIDDEN)


def _summarize(rows: Sequence[ListedFruitlet]) -> list[object]:
    return [(row.number, row.presence, row.diameter_mm, row.rate_mm_per_day) for row in rows]


class WalkingCrew(Crew):
    """A crew with a stereo camera."""

    def visit(self, tags: Sequence[int]) -> None:
        """Work on some clusters. Those that stay to do may be scanned on the next day."""
        orchard = self.orchard
        for tag_id in tags:
            if orchard.happens(Behavior.GLANCE, 0.4):
                self._glance(orchard.rng.choice(list(orchard.clusters)))
            if orchard.get_expected(tag_id, self.day) is not Expected.TO_DO:
                continue
            has_failed = self._fail(tag_id)
            if orchard.happens(Behavior.NEXT_DAY, 0.5 if has_failed else 0.1):
                self.tell(tag_id, "leaves it for another day")
            elif orchard.happens(Behavior.SKIP, 0.1):
                self._give_at(tag_id, navigation.skip_cluster)
                orchard.expected[tag_id, self.day] = Expected.SKIPPED
            elif orchard.happens(Behavior.CALIPERS) and orchard.list_fruit(tag_id, self.day):
                self._use_calipers(tag_id)
            else:
                self._measure(tag_id)

    def repeat_other_crew(self, tag_id: int) -> None:
        """Scan a cluster that another crew has just measured, without knowing that."""
        shown = tuple(self.orchard.list_fruit(tag_id, self.day))
        if self.orchard.happens(Behavior.NO_FRUIT, 0.5):
            self.tell(tag_id, "the networks will find no fruit")
            shown = ()
        self._scan(Scene(tag_id, self.day, shown))

    def _aim(self, scene: Scene, is_automatic: bool = True) -> None:
        walk = self.walk
        walk.play(walk.hand.walk_to(None, seconds=0.75))
        walk.send(ask("set_preview", True, is_automatic))
        walk.scene = scene
        walk.play(walk.hand.walk_to(scene.tag_id, seconds=0.25), walk.hand.hold(0.5))

    def _glance(self, tag_id: int) -> None:
        self.tell(tag_id, "rests the aim on it for half a second")
        shown = self.orchard.list_fruit(tag_id, self.day)
        hidden = self.orchard.hidden.get((tag_id, self.day), ())
        self._aim(Scene(tag_id, self.day, tuple(f for f in shown[:-1] if f not in hidden)))
        self._wait()

    def _wait(self) -> None:
        if self.orchard.happens(Behavior.LAG, 0.6):
            self.tell(None, "the analysis lags")
        else:
            self.walk.deliver_results()
        if self.orchard.happens(Behavior.RESTART, 0.15):
            self.tell(None, "restarts the app")
            self.quit()
            forget_caches()

    def _scan(self, scene: Scene) -> None:
        """Circle a cluster, or take the paper's one or two photos."""
        orchard = self.orchard
        walk = self.walk
        if orchard.is_large or orchard.happens(Behavior.PHOTOS, 0.3):
            photos = 1 if orchard.is_large else orchard.rng.randint(1, 2)
            self.tell(scene.tag_id, f"takes {photos} photos")
            self._aim(scene, is_automatic=False)
            for _ in range(photos):
                walk.send(SHOOT)
                walk.play(walk.hand.swing(30, 0.25))
        else:
            gestures = {"an arc": ARC, "half an oval": HALF_LOOP, "an oval": LOOPS["oval"]}
            (name,) = orchard.rng.choices(list(gestures), (10, 1, 1))
            self.tell(scene.tag_id, f"draws {name}")
            self._aim(scene)
            walk.play(walk.hand.hold(1.25))
            walk.play(walk.hand.trace(gestures[name], 1 if name == "an arc" else 4))
            walk.play(walk.hand.stay())
        self._wait()

    def _fail(self, tag_id: int) -> bool:
        """Make some attempts that must leave a cluster to do, and return whether there were any."""
        orchard = self.orchard
        known = len(orchard.story)
        partial = Scene(tag_id, self.day, tuple(orchard.list_fruit(tag_id, self.day)[:-1]))
        for cause in (Behavior.BROKEN_LOOP, Behavior.UNPLUG):
            if orchard.happens(cause):
                self.tell(tag_id, f"a loop ends after 20 degrees: {cause.name}")
                self._aim(partial)
                self.walk.play(self.walk.hand.swing(20, 0.25))
                if cause is Behavior.UNPLUG:
                    self.walk.plug(False)
                    self.walk.plug(True)
                elif tag_id % 2:
                    self.tell(tag_id, "pauses the walk")
                    self.walk.send(ask("set_preview", False))
                self._wait()
        if orchard.happens(Behavior.FULL_DISK, 0.1):
            self.tell(tag_id, "the disk is full for one loop")
            with patch.object(DiskSpace, "check", side_effect=FULL_DISK):
                self._scan(partial)
        scene = self.draw_bad_scene(tag_id)
        if scene is None and orchard.happens(Behavior.FAILED_ANALYSIS):
            self.tell(tag_id, "the analysis will fail")
            scene = replace(partial, is_failing=True)
        if scene is not None:
            self._scan(scene)
            self._check(tag_id)
            if orchard.rng.random() < 0.5:
                self.tell(tag_id, "walks on, and comes back")
                self.command(navigation.step, 1)
        return len(orchard.story) > known

    def _check(self, tag_id: int) -> None:
        self.walk.deliver_results()
        stop = self.walk.state.route.find_stop(tag_id)
        assert stop is not None
        check_stop(self.orchard, stop, self.day)

    def _give_at(self, tag_id: int, command: Command) -> None:
        self.tell(tag_id, command.__name__)
        self.command(navigation.go_to, tag_id)
        self.command(run_if_current, CommandSubject.from_state(self.walk.state), command)

    def _tap_late(self, subject: CommandSubject) -> None:
        """Deliver the viewfinder's taps about an earlier scan, which must change nothing."""
        walk = self.walk
        season = walk.state.season
        if subject != CommandSubject.from_state(walk.state):
            for command in captures.retake, navigation.skip_cluster, undo.undo_last:
                walk.send(do(run_if_current, subject, command))
            assert walk.state.season.entries == season.entries, "4: a late tap had an effect"

    def _measure(self, tag_id: int) -> None:
        orchard = self.orchard
        if orchard.happens(Behavior.RETAKE):
            self._scan(self.look(tag_id))
            # Retake would discard only the last of two single photos.
            is_retake = Behavior.PHOTOS not in orchard.behaviors and orchard.rng.random() < 0.8
            self._give_at(tag_id, captures.retake if is_retake else captures.start_again)
            self._check(tag_id)
        earlier = CommandSubject.from_state(self.walk.state)
        self._scan(self.look(tag_id))
        self._tap_late(earlier)
        self.expect_good_loop(tag_id)
        if orchard.happens(Behavior.UNDO):
            self.walk.deliver_results()
            mistakes: list[Command] = [captures.retake, navigation.skip_cluster]
            self._give_at(tag_id, orchard.rng.choice(mistakes))
            self.command(undo.undo_last)
            self._check(tag_id)
        self.answer_or_postpone(tag_id)

    def _use_calipers(self, tag_id: int) -> None:
        """Fill in the sheet as the app shows it, and then add the fruitlets that it lacks."""
        self.tell(tag_id, "uses calipers")
        self.walk.send(ask("set_preview", False))
        self.walk.deliver_results()
        listed = self._load_list(tag_id)
        left = self.orchard.list_fruit(tag_id, self.day)
        entries: list[tuple[float | Answer, int | None]] = []
        for row in load_caliper_sheet(self.walk.state.season, tag_id, self.day).rows[:-1]:
            shown = listed.find(row.number)
            fruit = self.recognize(tag_id, row.number)
            if fruit is None and shown is not None:
                fruit = self.orchard.identify(tag_id, self.day, shown.diameter_mm)
            if fruit in left:
                left.remove(fruit)
                entries.append((fruit.get_size_mm(self.day), row.number))
            elif row.is_open:
                entries.append((Answer.FALLEN, row.number))
        entries += [(fruit.get_size_mm(self.day), None) for fruit in left]
        for value, number in entries:
            self.command(navigation.go_to, tag_id)
            self.command(calipers.enter_caliper, value, number)
        self._give_at(tag_id, calipers.finish_calipers)
        self.orchard.expected[tag_id, self.day] = Expected.MEASURED
        self.orchard.repaired.add((tag_id, self.day))


class FilmingCrew(Crew):
    """A crew with a phone, which imports its whole camera folder each evening."""

    def __init__(self, orchard: Orchard, phone: OrchardPhone) -> None:
        super().__init__(orchard, phone.data, {})
        self._phone = phone
        self._numbers = count(1)

    def visit(self, tags: Sequence[int]) -> None:
        """Film and import some clusters. Those that stay to do may be filmed on the next day."""
        orchard = self.orchard
        due = []
        for tag_id in tags:
            if orchard.get_expected(tag_id, self.day) is not Expected.TO_DO:
                continue
            scene = self.draw_bad_scene(tag_id)
            is_postponed = orchard.happens(Behavior.NEXT_DAY, 0.5 if scene else 0.1)
            if scene is not None:
                self._import_bad_clip(scene, is_rejected=orchard.rng.random() < 0.5)
            elif is_postponed and orchard.happens(Behavior.WITHDRAWN_IMPORT, 1.0):
                self._leave_out_unstored(self._film([self.look(tag_id)]))
            if not is_postponed:
                due.append(tag_id)
        clips = {}
        while due:
            length = orchard.rng.randint(1, 3)
            clips[self._film([self.look(tag_id) for tag_id in due[:length]])] = due[:length]
            due = due[length:]
        if clips:
            self._import_good_clips(clips)
        for clip_tags in clips.values():
            for tag_id in clip_tags:
                self.answer_or_postpone(tag_id)
        if clips and orchard.happens(Behavior.REPEATED_IMPORT, 0.7):
            self._import()

    def _film(self, scenes: Sequence[Scene]) -> Path:
        name = f"{next(self._numbers)}.mov"
        for scene in scenes:
            self.tell(scene.tag_id, f"films it in {name}")
        return self._phone.film(name, self.day, *map(self._phone.circle, scenes))

    def _import_bad_clip(self, scene: Scene, is_rejected: bool) -> None:
        clip = self._film([scene])
        (key,) = self._import(clip)
        if is_rejected and self.orchard.rng.random() < 0.5:
            self._import(clip, user_answers={key: UserAnswer(is_left_out=True)})
        elif is_rejected:
            self._withdraw(clip)

    def _leave_out_unstored(self, clip: Path) -> None:
        """Leave out a good pass before it is stored, as one does with a pass that is held back."""
        (key,) = self._import(clip, block=None)
        self._import(clip, user_answers={key: UserAnswer(is_left_out=True)})

    def _import_good_clips(self, clips: dict[Path, list[int]]) -> None:
        """Import clips, and remove from `clips` any that stays withdrawn."""
        orchard = self.orchard
        clip = orchard.rng.choice(list(clips))
        if orchard.happens(Behavior.SPLIT_IMPORT, 0.7):
            self._import(clip)
        self._import_badly(list(clips), clips[clip][0], replaces=False)
        self._import()
        for clip_tags in clips.values():
            for tag_id in clip_tags:
                self.expect_good_loop(tag_id)
        if orchard.happens(Behavior.REPLACED_IMPORT, 0.7):
            self._import_badly(list(clips), clips[clip][0], replaces=True)
            self._import(clip, replaces=True)
        if orchard.happens(Behavior.WITHDRAWN_IMPORT, 0.5):
            self._withdraw(clip)
            if orchard.rng.random() < 0.5:
                self._import(clip, replaces=True)
            else:
                for tag_id in clips.pop(clip):
                    orchard.expected.pop((tag_id, self.day), None)

    def _import_badly(self, clips: Sequence[Path], tag_id: int, replaces: bool) -> None:
        """Run an import that is canceled, or in which one analysis fails, if either is drawn."""
        if self.orchard.happens(Behavior.FAILED_ANALYSIS, 0.5):
            self.tell(tag_id, "the analysis will time out")
            self._phone.failing_tags.add(tag_id)
            self._import(*clips, replaces=replaces)
            self._phone.failing_tags.clear()
        elif self.orchard.happens(Behavior.CANCELED_IMPORT, 0.7):
            self.tell(None, f"cancels an import after its first write, with {replaces=}")
            self.quit()
            (log,) = self.laptop.path.glob("*.jsonl")
            log_bytes = log.stat().st_size

            def cancel(progress: Progress) -> None:
                if log.stat().st_size > log_bytes:
                    raise KeyboardInterrupt

            with suppress(KeyboardInterrupt):
                run_import(self._phone.request(*clips, replaces=replaces), cancel)
        if replaces:
            with self.laptop.opened() as store:
                check_folder(self.orchard, store)

    def _import(self, *clips: Path, **options: object) -> list[str]:
        """Import some clips, or else the camera folder, and return the keys of their passes."""
        names = ", ".join(clip.name for clip in clips) or "the folder"
        self.tell(None, f"imports {names} {' '.join(options)}")
        self.quit()
        if self.orchard.happens(Behavior.RESTART, 0.5):  # An update also empties the cache.
            shutil.rmtree(self.laptop.path / "incoming", ignore_errors=True)
        report = self._phone.run(*clips, **options)
        assert not report.held, f"3: a pass is held back. {report.held[0].note}"
        return [row.key for row in report.rows]

    def _withdraw(self, clip: Path) -> None:
        self.tell(None, f"withdraws {clip.name}")
        withdraw_import(self._phone.request(clip))
