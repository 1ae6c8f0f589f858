"""The crews of a simulated season. They make mistakes, but answer truly when they look.

They change a list only with the buttons that its check offers.
"""

import math
import re
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import date
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

from support.checking import Checker
from support.factories.clusters import Pose
from support.factories.results import encoded
from support.gestures import ARC, HALF_LOOP, LOOPS
from support.hand import cover, stall
from support.requests import SHOOT, SKIP, Command, Request, ask, do
from support.sync import Laptop
from support.walks.live import WalkHarness
from support.walks.stored import StoredWalk, forget_caches, small_store

from fieldcam.errors import StorageFullError
from fieldcam.season.commands import calipers, captures, counts, navigation, undo
from fieldcam.season.commands.caliper_sheet import load_caliper_sheet
from fieldcam.season.commands.checks import OTHER_CLUSTER_HINT
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.questions import Growth
from fieldcam.season.commands.subject import CommandSubject, run_if_current
from fieldcam.storage.journal.events import WalkOpened
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Answer, ScanState
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, ScanOutcome
from fieldcam.ui.views.check.view import Control
from fieldcam.ui.views.walk import WalkView
from fieldcam.workflows.importing.requests import Progress, UserAnswer
from fieldcam.workflows.importing.run import run_import, withdraw_import
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.misdating import refile
from seasons.checks import (
    check_folder,
    check_stop,
    identify,
    identify_refs,
    list_steps,
    read_lists,
    read_members,
)
from seasons.equipment import BLURRED, DRIFTED, SD_MM, OrchardPhone, OrchardWalk, Scene
from seasons.orchard import (
    FIRST_DAY,
    FOREIGN_TAG,
    LEAF,
    OTHER_CLUSTER,
    Behavior,
    Expected,
    Fruit,
    Orchard,
)

MAX_REPAIRS = 20
MAX_CONFIRMATIONS = 6
FULL_DISK = StorageFullError("Only 3 MB are free.")
FAILURES = messages.TaskFailed | messages.WalkCrashed | messages.StorageFailed


class Crew:
    """People with a laptop, who check the app's lists through its view model."""

    works_at_tree = False
    """Whether the crew sees its lists while it stands in front of the clusters."""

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
            # The sizes also change if one of the loops shows another cluster.
            may_differ = self.orchard.behaviors & {Behavior.MOVED_TAG, Behavior.WRONG_FIRST_VISIT}
            assert may_differ or not walk.false_doubts, "the right date was questioned"
            warnings = sum(isinstance(event, messages.ProviderFailed) for event in walk.events)
            assert warnings == min(walk.cpu_results, 1), "a fallback to the CPU needs one warning"

    def tell(self, tag_id: int | None, action: str) -> None:
        place = "" if tag_id is None else f", tag {tag_id}"
        self.orchard.story.append(f"{self.day:%b %d}, {self.laptop.path.name}{place}: {action}")

    def command(self, command: Command, *arguments: object) -> None:
        self.request(do(command, *arguments), is_routine=command is navigation.go_to)

    def request(self, request: Request, is_routine: bool = False) -> messages.Measured | None:
        """Make a request that the app must accept, and return any measurement that it gives."""
        walk = self.walk
        known = len(walk.events)
        walk.send(request)
        for event in walk.events[known:]:
            if isinstance(event, messages.ApprovalRequested):
                event.approve()
                walk.settle()
        for event in walk.events[known:]:
            assert not isinstance(event, messages.Refused), f"{request}: {event.message}"
            if isinstance(event, messages.Done) and not is_routine:
                self.orchard.story.append(f"    {event.message}")
        answers = (event for event in walk.events[known:] if isinstance(event, messages.Measured))
        return next(answers, None)

    def open_check(self, tag_id: int, day: date | None = None, is_at_tree: bool = False) -> Checker:
        assert self.walk
        return Checker(self.load_season, self.request, (tag_id, day or self.day), is_at_tree)

    def load_season(self) -> StoredSeason:
        """Return the season, without starting the app."""
        if self._walk is not None:
            return self._walk.state.season
        with self.laptop.opened() as store:
            return store.choose_season("North")

    @contextmanager
    def changing_nothing(self, tag_id: int, action: str) -> Iterator[None]:
        """Check that an action leaves a cluster's sizes, rates and outcomes as they were."""
        before = read_lists(self.load_season(), tag_id)
        self.tell(tag_id, action)
        yield
        after = read_lists(self.load_season(), tag_id)
        assert after == before, f"6: tag {tag_id} went from {before} to {after}"

    def show(self, tag_id: int, fruit: Sequence[Fruit]) -> Scene:
        """Return a scene with some fruit at the tag's spur, and any neighbor beside it."""
        neighbors = self.orchard.neighbors.get(tag_id, ())
        return Scene(tag_id, self.day, tuple(fruit), neighbors=neighbors, noise_mm=SD_MM)

    def look(self, tag_id: int) -> Scene:
        """Return what a good loop shows, which may lack a fruitlet or have a leaf."""
        orchard = self.orchard
        shown = orchard.list_fruit(tag_id, self.day)
        if (tag_id, self.day) in orchard.mistaken:
            shown = list(orchard.mistaken[tag_id, self.day])
        elif len(shown) > 3 and orchard.happens(Behavior.HIDDEN_FRUITLET, 0.4):
            hidden = orchard.rng.choice(shown[1:])
            shown = [fruit for fruit in shown if fruit != hidden]
            orchard.hidden.setdefault((tag_id, self.day), set()).add(hidden)
            self.tell(tag_id, f"the fruitlet of {hidden.get_size_mm(self.day):.1f} mm is hidden")
        elif shown and orchard.happens(Behavior.LEAF):
            shown.append(LEAF)
            self.tell(tag_id, "a leaf looks like a fruitlet")
        return self.show(tag_id, shown)

    def mistake_clusters(self, tags: Sequence[int]) -> None:
        """Draw the clusters whose first visit shows another spur, without anybody noticing."""
        orchard = self.orchard
        for tag_id in tags:
            if self.day == FIRST_DAY and orchard.happens(Behavior.WRONG_FIRST_VISIT, 0.08):
                self.tell(tag_id, "will take another cluster for it")
                orchard.mistaken[tag_id, self.day] = orchard.grow_stranger(0)

    def draw_bad_scene(self, tag_id: int) -> Scene | None:
        """Return a scene that must not measure its cluster, or None if nothing goes wrong."""
        orchard = self.orchard
        if orchard.happens(Behavior.NO_FRUIT):
            self.tell(tag_id, "the networks will find no fruit")
            return Scene(tag_id, self.day, ())
        # Without earlier photos, nothing could show that this is another cluster.
        if orchard.happens(Behavior.MOVED_TAG, 0.3) and self._has_earlier_photos(tag_id):
            self.tell(tag_id, "the tag hangs on another cluster for one loop")
            return Scene(tag_id, self.day, OTHER_CLUSTER, noise_mm=SD_MM)
        return None

    def _has_earlier_photos(self, tag_id: int) -> bool:
        return any(row.earlier_refs for row in self._load_list(tag_id).fruitlets)

    def expect_good_loop(self, tag_id: int) -> None:
        if self.orchard.list_fruit(tag_id, self.day):
            self.orchard.expected[tag_id, self.day] = Expected.MEASURED

    def correct_early(self, tag_id: int) -> None:
        """Repair a list whose views are about to go, if that is drawn."""
        orchard = self.orchard
        if orchard.list_fruit(tag_id, self.day) and orchard.happens(Behavior.EARLY_CORRECTION, 0.8):
            self._answer(tag_id, self.works_at_tree)
            orchard.repaired.discard((tag_id, self.day))

    def answer_or_postpone(self, tag_id: int) -> None:
        if self.orchard.happens(Behavior.NO_ANSWER, 0.1):
            self.tell(tag_id, "nobody checks the list")
        elif self.orchard.happens(Behavior.BLIND_CONFIRMATION):
            self._confirm_blindly(tag_id)
        elif self.orchard.happens(Behavior.LATE_ANSWER, 0.5):
            self._unanswered.append(tag_id)
        else:
            self._answer(tag_id, self.works_at_tree)
        if self.orchard.happens(Behavior.SHEET_BESIDE_PHOTOS, 0.5):
            self._check_with_calipers(tag_id)

    def end_day(self) -> None:
        """Give the postponed answers, and close the app."""
        self.walk.deliver_results()
        while self._unanswered:
            self._answer(self._unanswered.pop(0))
        self.quit()

    def work_at_office(self) -> None:
        """Analyze some scans again, and check some clusters from their first visit on."""
        orchard = self.orchard
        for tag_id in orchard.clusters:
            if orchard.happens(Behavior.REPROCESSING):
                with self._keeping_stored_lists(tag_id):
                    self._reprocess(tag_id)
            if self.day > FIRST_DAY and orchard.happens(Behavior.EARLIER_CHECK, 0.3):
                self._check_all_visits(tag_id)
        self.quit()

    @contextmanager
    def _keeping_stored_lists(self, tag_id: int, edited: date | None = None) -> Iterator[None]:
        """Check that an action changes no stored list's members, except on the `edited` day."""
        before = read_members(self.orchard, self.load_season(), tag_id)
        yield
        after = read_members(self.orchard, self.load_season(), tag_id)
        for day in before.keys() - {edited}:
            assert after.get(day) == before[day], f"8: the list of tag {tag_id} on {day} changed"

    def _reprocess(self, tag_id: int) -> None:
        """Give a cluster's stereo views new results, with other IDs and slightly other centers."""
        self.tell(tag_id, "analyzes it again")
        self.quit()
        with self.laptop.opened() as store:
            season = store.choose_season("North")
            for capture in season.get_cluster(tag_id).captures:
                if capture.result is None or capture.taken.is_phone:
                    continue
                result = season.load_result(capture.result)
                detections = []
                for index, detection in enumerate(reversed(result.fruitlets)):
                    x, y = detection.center_px
                    detections.append(replace(detection, id=index, center_px=(x + 1, y)))
                store.save_result(
                    capture.id, encoded(replace(result, fruitlets=tuple(detections))), 1.0
                )

    def _check_all_visits(self, tag_id: int) -> None:
        orchard = self.orchard
        for day in self.walk.state.season.load_lists(tag_id).all_by_day:
            is_measured = orchard.get_expected(tag_id, day) is Expected.MEASURED
            with patch.object(self, "day", day), self._keeping_stored_lists(tag_id, day):
                if is_measured and self._shows_own_fruit(tag_id):
                    self.tell(tag_id, "its list is checked on a later day")
                    self._check_list(self.open_check(tag_id), tag_id)
                    orchard.repaired.add((tag_id, day))

    def _confirm_blindly(self, tag_id: int) -> None:
        self.walk.deliver_results()
        is_at_tree = self.works_at_tree and self.orchard.rng.random() < 0.5
        check = self.open_check(tag_id, is_at_tree=is_at_tree)
        is_open = not (check.listed.is_confirmed or check.listed.is_link_in_doubt)
        if check.listed.used and is_open:
            self.tell(tag_id, f"presses {check.labels} without looking")
            self._confirm(check, tag_id)
            if is_at_tree and not (
                check.listed.present or self.orchard.list_fruit(tag_id, self.day)
            ):
                self.orchard.expected[tag_id, self.day] = Expected.BARE

    def mistype(self, tag_id: int) -> tuple[int, float] | None:
        """Make a size on a caliper sheet 2 mm too large, and return its number and true size."""
        listed = self._load_list(tag_id)
        rows = [row for row in listed.fruitlets if row.entry_number and row.diameter_mm]
        mistyped = None
        if rows and (true_mm := rows[0].diameter_mm):
            self.tell(tag_id, "mistypes a size")
            self.enter_on_sheet(tag_id, rows[0].number, true_mm + 2)
            mistyped = rows[0].number, true_mm
        self.quit()
        return mistyped

    def enter_on_sheet(self, tag_id: int, number: int | None, value: float | Answer) -> None:
        self.command(navigation.go_to, tag_id)
        self.command(calipers.enter_caliper, value, number)

    def answer_after_sync(self, tag_id: int) -> None:
        """Perhaps check a list again, to which another crew's photos have been added."""
        if (tag_id, self.day) in self.orchard.repaired:
            self.orchard.repaired.remove((tag_id, self.day))
            if self.orchard.rng.random() < 0.5:
                self._answer(tag_id)
        self.quit()

    def _load_list(self, tag_id: int) -> FruitletList:
        return self.walk.state.season.load_list(tag_id, self.day)

    def _is_measured(self, tag_id: int) -> bool:
        return self.load_season().load_list(tag_id, self.day).outcome is ScanOutcome.MEASURED

    def _is_ambiguous(self, tag_id: int) -> bool:
        listed = self._load_list(tag_id)
        return listed.ambiguity is not None and listed.outcome is ScanOutcome.UNKNOWN

    def _answer(self, tag_id: int, is_at_tree: bool = False) -> None:
        """Count a scanned cluster, and repair and confirm its list or say that it is bare."""
        orchard = self.orchard
        self.walk.deliver_results()
        on_tree = len(orchard.list_fruit(tag_id, self.day))
        is_ambiguous = self._is_ambiguous(tag_id)
        if (tag_id, self.day) in orchard.mistaken:
            return
        if is_ambiguous and (Behavior.NO_QUESTION_ANSWERED in orchard.behaviors):
            self.tell(tag_id, "leaves the question unanswered")
            return
        self.tell(tag_id, "checks the list" + " at the tree" * is_at_tree)
        if is_ambiguous and on_tree and not self._shows_own_fruit(tag_id):
            return
        has_views = bool(self._load_list(tag_id).used)
        season = self.walk.state.season
        is_sheet = season.get_scan(tag_id, self.day).is_calipered and not has_views
        is_asked = tag_id in season.choose_clusters_to_count(self.day) and not is_sheet
        if (orchard.happens(Behavior.COUNT, 0.9) and is_asked) or not (on_tree or has_views):
            self.command(counts.enter_count, tag_id, self.day, on_tree)
            orchard.counted[tag_id, self.day] = on_tree
        if self._load_list(tag_id).used:
            self._check_list(self.open_check(tag_id, is_at_tree=is_at_tree), tag_id)
        orchard.repaired.add((tag_id, self.day))
        if not on_tree:
            orchard.expected[tag_id, self.day] = Expected.BARE

    def _check_list(self, check: Checker, tag_id: int) -> None:
        orchard = self.orchard
        if not orchard.list_fruit(tag_id, self.day):
            if check.listed.is_confirmed and check.listed.present:
                check.reopen()
            is_bare = check.listed.outcome is ScanOutcome.BARE and check.listed.is_confirmed
            if not (check.listed.is_partial or is_bare):
                check.call_bare()
            elif check.view.find_action(Control.CONFIRM) and not check.listed.is_link_in_doubt:
                check.press(Control.CONFIRM)
            return
        if check.listed.ambiguity is Ambiguity.OTHER_CLUSTER:
            check.reopen()
        if orchard.happens(Behavior.UNDO) and not check.listed.is_confirmed:
            self._touch_by_accident(check, tag_id)
        for _ in range(MAX_CONFIRMATIONS):
            self._repair(check, tag_id)
            is_optional = not (check.listed.needs_check or check.listed.is_interrupted)
            if is_optional and (check.listed.is_confirmed or orchard.rng.random() < 0.5):
                return
            self._confirm(check, tag_id)
        raise AssertionError(f"4: the list of tag {tag_id} cannot be confirmed")

    def _confirm(self, check: Checker, tag_id: int) -> None:
        """Confirm a list, or answer the question that takes the place of that button."""
        if check.listed.is_link_in_doubt:
            self._answer_link(check, tag_id)
            return
        (label,) = check.labels
        fallen = {row.number for row in check.listed.fruitlets if row.presence == "fallen"}
        named = set(map(int, re.findall(r"\d+", label.partition(";")[2])))
        before = {row.refs for row in check.listed.fruitlets if row.refs}
        count = self.load_season().get_scan(tag_id, self.day).count
        unaided = check.listed.unaided if check.listed.is_changed else None
        check.press(Control.CONFIRM)
        falls = {row.number for row in check.listed.missing if row.presence == "fallen"}
        assert falls <= fallen | named or label == "It is bare", (
            f"7: {label!r} made {falls} of tag {tag_id} fall"
        )
        after = {row.refs for row in check.listed.fruitlets if row.refs}
        assert after == before, f"7: confirming changed the members of tag {tag_id}"
        assert self.load_season().get_scan(tag_id, self.day).count == count, "7: it was a count"
        assert unaided in (None, check.listed.unaided), "7: confirming changed the camera's count"

    def _answer_link(self, check: Checker, tag_id: int) -> None:
        """Compare a list of the cluster's own fruit with the earlier picture."""
        earlier = check.view.earlier
        assert earlier is not None, f"7: tag {tag_id} has a question without a picture"
        day = earlier.shown.capture.day
        rows = [row for row in self.load_season().load_list(tag_id, day).fruitlets if row.refs]
        own = self.orchard.clusters[tag_id]
        own_count = sum(self._identify(tag_id, day, row.number) in own for row in rows)
        if 2 * own_count > len(rows):
            check.call_same_cluster()
            return
        known = set(self.load_season().load_lists(tag_id).by_day)
        check.press(Control.EARLIER)
        lists = self.load_season().load_lists(tag_id)
        if self.load_season().get_scan(tag_id, day).has_own_sheet:
            assert not lists.by_day[day].used, "2: a finished sheet must replace an unknown scan"
            return
        denied = lists.all_by_day[day]
        assert denied.needs_check or denied.is_interrupted, "2: the earlier list stands"
        assert known - lists.by_day.keys() == {day}, (
            f"7: one answer dropped other visits of {tag_id}"
        )
        self.orchard.denied.add((tag_id, day))

    def _touch_by_accident(self, check: Checker, tag_id: int) -> None:
        """Tap a gray ring or the foliage, and take back whatever that did."""
        before = read_lists(self.load_season(), tag_id)
        steps = list_steps(self.load_season())
        self.tell(tag_id, "touches the picture by accident")
        rings = [ring.outline.center_px for ring in check.view.sketch.marks.rings]
        check.tap(self.orchard.rng.choice([(5.0, 5.0), *rings]))
        if check.model.is_busy:
            check.press(Control.BACK)
        if list_steps(self.load_season()) != steps:
            self.command(undo.undo_in_cluster, tag_id)
        assert read_lists(self.load_season(), tag_id) == before, "7: a touch changed the list"

    def _check_with_calipers(self, tag_id: int) -> None:
        """Fill in the sheet of a measured scan, in an order that is not that of its list."""
        self.walk.deliver_results()
        fruit = self.orchard.list_fruit(tag_id, self.day)
        if not (fruit and self._is_measured(tag_id)):
            return
        self.orchard.rng.shuffle(fruit)
        with self.changing_nothing(tag_id, "fills in a sheet beside its photos"):
            values: list[float | Answer] = [one.get_size_mm(self.day) for one in fruit]
            rows = load_caliper_sheet(self.load_season(), tag_id, self.day).rows
            values += [Answer.FALLEN] * (sum(row.is_open for row in rows) - len(values))
            for value in values:
                self.enter_on_sheet(tag_id, None, value)

    def _shows_own_fruit(self, tag_id: int) -> bool:
        listed = self._load_list(tag_id)
        season = self.load_season()
        shown = *(row.refs for row in listed.fruitlets), *listed.unlisted
        own = self.orchard.clusters[tag_id]
        return any(identify_refs(self.orchard, season, tag_id, refs) in own for refs in shown)

    def _identify(self, tag_id: int, day: date, number: int) -> Fruit | None:
        season = self.walk.state.season
        row = season.load_list(tag_id, day).find(number)
        return None if row is None else identify(self.orchard, season, tag_id, day, row)

    def _repair(self, check: Checker, tag_id: int) -> None:
        for _ in range(MAX_REPAIRS):
            before = read_lists(self.load_season(), tag_id)
            if (correct := self._find_correction(check, tag_id)) is None:
                return
            if check.listed.is_confirmed:
                check.reopen()
            else:
                correct()
            if self.orchard.happens(Behavior.UNDO):
                after = read_lists(self.load_season(), tag_id)
                self.command(undo.undo_in_cluster, tag_id)
                assert read_lists(self.load_season(), tag_id) == before, "5: Undo left another list"
                if self.orchard.rng.random() < 0.5:
                    self.command(undo.redo, tag_id)
                    assert read_lists(self.load_season(), tag_id) == after, "5: Redo differs"
        raise AssertionError(f"4: the list of tag {tag_id} cannot be repaired")

    def recognize(self, tag_id: int, number: int) -> Fruit | None:
        """Return the fruit that had a number on the last visit that sized it, if one did."""
        lists = self.walk.state.season.load_lists(tag_id).by_day
        for day in sorted(lists, reverse=True):
            row = lists[day].find(number)
            if day < self.day and row is not None and row.diameter_mm is not None:
                return self._identify(tag_id, day, number)
        return None

    def _find_correction(self, check: Checker, tag_id: int) -> partial[Any] | None:
        """Return the action that corrects one mistake in a list, or None if it has none."""
        listed = check.listed
        season = self.load_season()
        unlisted = self.orchard.list_fruit(tag_id, self.day)
        shown = {
            row.number: self._identify(tag_id, self.day, row.number) for row in listed.fruitlets
        }
        own = [row for row in listed.fruitlets if row.refs and shown[row.number] in unlisted]
        if len(own) == 1 and self.orchard.story[-1].endswith(OTHER_CLUSTER_HINT):
            return partial(check.choose_cluster, own[0].number)
        for refs in listed.unlisted:
            fruit = identify_refs(self.orchard, season, tag_id, refs)
            if fruit in unlisted and fruit not in shown.values():
                return partial(check.tap_detection, refs[0])
        if listed.is_link_in_doubt:  # Its matches and its missing rows depend on the answer.
            strays = [
                row for row in listed.fruitlets if row.refs and shown[row.number] not in unlisted
            ]
            return partial(check.remove, strays[0].number) if strays else None
        earlier = {row.number: self.recognize(tag_id, row.number) for row in listed.fruitlets}
        nameless = []
        # Photographed rows come first, because matching them may explain a missing one.
        for row in sorted(listed.fruitlets, key=lambda row: not row.refs):
            fruit = shown[row.number] or earlier[row.number]
            number = next((key for key in earlier if earlier[key] == fruit), None)
            is_mismatched = earlier[row.number] != fruit and (number or earlier[row.number])
            is_guess = row.is_uncertain and row.confidence < 1 and not listed.ambiguity
            if row.refs and fruit not in self.orchard.clusters[tag_id]:
                return partial(check.remove, row.number)
            if row.refs and (is_mismatched or is_guess):
                return partial(check.match, row.number, number)
            if fruit in unlisted and not row.is_present:
                return partial(self._report_hidden, check, fruit, row.number)
            if fruit not in unlisted and row.is_listed and not row.refs:
                nameless.append(row)
            unlisted = [other for other in unlisted if other != fruit]
        # These rows are all that the check offers for a fruit that no photo has shown.
        hidden = [row for row in nameless if row.is_present]
        if len(hidden) > len(unlisted):
            return partial(check.remove, hidden[0].number)
        if len(hidden) < len(unlisted):
            missing = (row.number for row in nameless if not row.is_present)
            return partial(self._report_hidden, check, unlisted[0], next(missing, None))
        return None

    def _report_hidden(self, check: Checker, fruit: Fruit, number: int | None) -> None:
        """Measure a fruitlet that was not detected in the picture, or say that it is hidden."""
        if self.orchard.rng.random() < 0.4 and self._measure_in_picture(check, fruit):
            return
        if number is None:
            check.add_hidden()
        else:
            check.keep_hidden(number)

    def _measure_in_picture(self, check: Checker, fruit: Fruit) -> bool:
        """Tap a fruit without a ring, and fit a circle if the network fails. Return if possible."""
        sketch = check.view.sketch
        if (outline := self.walk.outline(sketch.shown.id, fruit)) is None:
            return False
        for ring in sketch.marks.rings:
            gap_px = math.dist(ring.outline.center_px, outline.center_px)
            if ring.is_clickable and gap_px < ring.outline.major_px:
                return False  # It is behind another fruit.
        needs_circle = self.orchard.rng.random() < 0.6
        self.walk.measurements = [None, outline, outline] if needs_circle else [outline]
        check.measure(outline.center_px)
        return True


class WalkingCrew(Crew):
    """A crew with a stereo camera."""

    works_at_tree = True

    def visit(self, tags: Sequence[int]) -> None:
        """Work on some clusters. Those that stay to do may be scanned on the next day."""
        orchard = self.orchard
        self.mistake_clusters(tags)
        if Behavior.RESTART in orchard.behaviors and self.day == orchard.visits[1]:
            self._start_with_stopped_clock(tags[0])
        for tag_id in tags:
            if orchard.happens(Behavior.GLANCE, 0.4):
                self._glance(orchard.rng.choice(list(orchard.clusters)))
            if orchard.get_expected(tag_id, self.day) is not Expected.TO_DO:
                continue
            has_fruit = bool(orchard.list_fruit(tag_id, self.day))
            has_failed = self._fail(tag_id)
            if orchard.happens(Behavior.NEXT_DAY, 0.5 if has_failed else 0.1):
                self.tell(tag_id, "leaves it for another day")
            elif orchard.happens(Behavior.SKIP, 0.1):
                self._skip(tag_id)
            elif has_fruit and not has_failed and orchard.happens(Behavior.BROKEN_LOOP):
                self._confirm_short_pass(tag_id)
            elif has_fruit and orchard.happens(Behavior.CALIPERS):
                self._use_calipers(tag_id)
            else:
                self._measure(tag_id)

    def can_show_growth(self, tag_id: int) -> bool:
        """Return whether the first visit's photos show enough fruit that has grown since."""
        season = self.load_season()
        rows = season.load_list(tag_id, FIRST_DAY).fruitlets
        seen = [identify_refs(self.orchard, season, tag_id, row.refs) for row in rows if row.refs]
        on_tree = self.orchard.list_fruit(tag_id, self.day)
        return sum(fruit in seen and fruit.rate_mm_per_day > 0.5 for fruit in on_tree) >= 3

    def _start_with_stopped_clock(self, tag_id: int) -> None:
        if self.can_show_growth(tag_id):
            with self._stopping_clock(tag_id, is_left_open=False) as scene:
                self._come_back_and_shoot(scene)

    def retake_under_stopped_clock(self, tag_id: int, is_left_open: bool) -> None:
        """Find a cluster done, because the date is the first visit's, and circle it again."""
        with self._stopping_clock(tag_id, is_left_open) as scene:
            self._retake(tag_id)
            if self.walk.state.route.get_state(tag_id) is ScanState.SKIPPED:
                self._come_back_and_shoot(replace(scene, is_mixup=True))  # A loop takes no photo.
            else:
                self.circle(replace(scene, is_mixup=True))

    @contextmanager
    def _stopping_clock(self, tag_id: int, is_left_open: bool) -> Iterator[Scene]:
        """Yield today's scene to photograph under the first visit's date, and then correct that.

        The crew discards the photos once they are on the right day, and so begins its visit anew.
        """
        scene = self.show(tag_id, self.orchard.list_fruit(tag_id, self.day))
        self.quit()
        before = self.load_season()
        self.day = FIRST_DAY
        self.tell(tag_id, "the clock has stood still" + ", and the app is open" * is_left_open)
        walk = self.walk
        walk.is_clock_stopped = True
        if is_left_open:  # The simulation closes the app every evening.
            walk.harness.live._growth._started = 0  # noqa: SLF001
        else:
            walk.harness.store.append(WalkOpened(before.block.id, walk.harness.visit))
        yield scene
        growth = walk.state.question
        assert isinstance(growth, Growth), "2: photos of another day joined without a question"
        self.quit()
        self.day = scene.day
        with self.laptop.opened() as store:
            store.transact(refile, store, before.block.id, FIRST_DAY, growth.first, scene.day)
            after = store.choose_season("North")
        new = [photo for photo in after.captures.values() if photo.id not in before.captures]
        assert {photo.day for photo in new} == {scene.day}, "2: a photo kept the wrong date"
        assert not any(photo.is_discarded for photo in new), "2: today's photos were discarded"
        self._retake(tag_id)
        old, restored = (read_lists(season, tag_id) for season in (before, self.load_season()))
        assert restored == old, f"6: the stopped clock changed {old} to {restored}"
        self.quit()

    def circle(self, scene: Scene) -> None:
        """Draw an arc around a cluster, and wait for the results."""
        walk = self.walk
        self._aim(scene)
        walk.play(walk.hand.hold(1.25), walk.hand.trace(ARC, 1), walk.hand.stay())
        walk.deliver_results()

    def repeat_other_crew(self, tag_id: int) -> None:
        """Scan a cluster that another crew has just measured, without knowing that."""
        self.orchard.shared.add((tag_id, self.day))
        scene = self.show(tag_id, self.orchard.list_fruit(tag_id, self.day))
        if self.orchard.happens(Behavior.NO_FRUIT, 0.5):
            self.tell(tag_id, "the networks will find no fruit")
            scene = Scene(tag_id, self.day, ())
        self._scan(scene)

    def _aim(self, scene: Scene, is_automatic: bool = True) -> None:
        walk = self.walk
        walk.play(walk.hand.walk_to(None, seconds=0.75))
        walk.send(ask("set_preview", True, is_automatic))
        walk.scene = scene
        walk.play(walk.hand.walk_to(scene.tag_id, seconds=0.25), walk.hand.hold(0.5))

    def _stray_into_next_block(self) -> None:
        """Circle a cluster of another block, which must leave no trace in this one."""
        self.tell(FOREIGN_TAG, "circles a cluster of the next block")
        walk = self.walk
        self._aim(Scene(FOREIGN_TAG, self.day, OTHER_CLUSTER))
        walk.play(walk.hand.hold(1.25), walk.hand.trace(ARC, 1))
        assert FOREIGN_TAG not in walk.state.season.clusters, "2: another block's tag was filed"
        assert isinstance(walk.state.question, ForeignTag), "2: nobody was told of the other block"

    def _glance(self, tag_id: int) -> None:
        if tag_id % 2:
            self._stray_into_next_block()
        self.tell(tag_id, "rests the aim on it for half a second")
        shown = self.orchard.list_fruit(tag_id, self.day)
        hidden = self.orchard.hidden.get((tag_id, self.day), ())
        self._aim(self.show(tag_id, [fruit for fruit in shown[:-1] if fruit not in hidden]))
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

    def _skip(self, tag_id: int) -> None:
        """Skip a cluster, and perhaps photograph it after all."""
        orchard = self.orchard
        if self.walk.state.due_tag != tag_id:  # The band leads to another cluster.
            self.command(navigation.go_to, tag_id)
        self.tell(tag_id, "skips it")
        self.request(SKIP)
        orchard.expected[tag_id, self.day] = Expected.SKIPPED
        if orchard.list_fruit(tag_id, self.day) and orchard.rng.random() < 0.5:
            self._take_photos(self.look(tag_id))
            self.expect_good_loop(tag_id)
            self.answer_or_postpone(tag_id)
        elif orchard.happens(Behavior.BLURRED_PHOTO, 0.8):
            self._take_blurred_photo(tag_id)

    def _confirm_short_pass(self, tag_id: int) -> None:
        self.tell(tag_id, "stops after 20 degrees")
        self._aim(self.look(tag_id))
        self.walk.play(self.walk.hand.swing(20, 0.5), self.walk.hand.stay())
        self.walk.deliver_results()
        check = self.open_check(tag_id, is_at_tree=True)
        for _ in range(MAX_CONFIRMATIONS):  # Questions about earlier visits come first.
            if not check.listed.is_confirmed:
                self._confirm(check, tag_id)
        self.expect_good_loop(tag_id)
        self.answer_or_postpone(tag_id)

    def _take_photos(self, scene: Scene) -> None:
        photos = 1 if self.orchard.is_large else self.orchard.rng.randint(1, 2)
        self.tell(scene.tag_id, f"takes {photos} photos")
        self._aim(scene, is_automatic=False)
        for _ in range(photos):
            self.walk.send(SHOOT)
            self.walk.play(self.walk.hand.swing(30, 0.25))

    def _scan(self, scene: Scene) -> None:
        """Circle a cluster, or take the paper's one or two photos."""
        orchard = self.orchard
        walk = self.walk
        if orchard.is_large or orchard.happens(Behavior.PHOTOS, 0.3):
            self._take_photos(scene)
        else:
            gestures = {"an arc": ARC, "half an oval": HALF_LOOP, "an oval": LOOPS["oval"]}
            (name,) = orchard.rng.choices(list(gestures), (10, 1, 1))
            self.tell(scene.tag_id, f"draws {name}")
            self._aim(scene)
            if self._is_check_shown(scene.tag_id):
                self._give_at(scene.tag_id, captures.retake)
            walk.play(walk.hand.hold(1.25))
            if Behavior.LAG in orchard.behaviors:
                self._disturb_pass(scene.tag_id)
            walk.play(walk.hand.trace(gestures[name], 1 if name == "an arc" else 4))
            walk.saving_s = 0.0
            walk.play(walk.hand.stay())
        self._wait()

    def _is_check_shown(self, tag_id: int) -> bool:
        """Return whether the aim at a cluster that is due leaves its check on the screen."""
        walk = self.walk
        if walk.state.tag_id != tag_id or not walk.state.scan_state.is_due:
            return False
        frame = next(e for e in reversed(walk.events) if isinstance(e, messages.Previewed))
        return walk.state.fruitlets.needs_check and WalkView(walk.state, frame).is_check_due

    def _disturb_pass(self, tag_id: int) -> None:
        """Cause one of the faults that a pass must survive."""
        hand = self.walk.hand
        if tag_id % 3 == 0:
            self.tell(tag_id, "a leaf covers the lens for a second")
            self.walk.play(cover(hand.hold(1)))
        elif tag_id % 3 == 1:
            self.tell(tag_id, "the camera stalls for two seconds")
            self.walk.play(stall(cover(hand.hold(2))))
        else:
            self.tell(tag_id, "the hand moves on while each photo is saved")
            self.walk.saving_s = 0.25

    def _fail(self, tag_id: int) -> bool:
        """Make some attempts that must leave a cluster to do, and return whether there were any."""
        orchard = self.orchard
        known = len(orchard.story)
        some = self.show(tag_id, orchard.list_fruit(tag_id, self.day)[:-1])
        for cause in (Behavior.BROKEN_LOOP, Behavior.UNPLUG):
            if orchard.happens(cause):
                self.tell(tag_id, f"a loop ends after 20 degrees: {cause.name}")
                self._aim(some)
                self.walk.play(self.walk.hand.swing(20, 0.25))
                if cause is Behavior.UNPLUG and tag_id % 2:
                    self.tell(tag_id, "the camera stays connected, but its frames stop")
                    self.walk.withhold_frames()
                elif cause is Behavior.UNPLUG:
                    self.walk.plug(False)
                    self.walk.plug(True)
                elif tag_id % 2:
                    self.tell(tag_id, "pauses the walk")
                    self.walk.send(ask("set_preview", False))
                self._wait()
        if orchard.happens(Behavior.FULL_DISK, 0.1):
            self.tell(tag_id, "the disk is full for one loop")
            with patch.object(DiskSpace, "check", side_effect=FULL_DISK):
                self._scan(some)
        scene = self.draw_bad_scene(tag_id)
        if scene is None and orchard.happens(Behavior.FAILED_ANALYSIS):
            self.tell(tag_id, "the analysis will fail")
            scene = replace(some, is_failing=True)
        if scene is not None:
            self._scan(scene)
            self._check(tag_id)
            if orchard.rng.random() < 0.5:
                self._walk_on(tag_id)
            if orchard.happens(Behavior.BLURRED_PHOTO, 0.8):
                self._take_blurred_photo(tag_id)
        return len(orchard.story) > known

    def _walk_on(self, tag_id: int) -> None:
        self.walk.deliver_results()
        with self.changing_nothing(tag_id, "walks on"):
            self.command(navigation.step, 1)
            if self.orchard.happens(Behavior.RESTART, 0.3):
                self.quit()
                forget_caches()

    def _take_blurred_photo(self, tag_id: int) -> None:
        self._walk_on(tag_id)
        scene = self.show(tag_id, self.orchard.list_fruit(tag_id, self.day))
        with self.changing_nothing(tag_id, "takes a blurred photo"):
            self._come_back_and_shoot(replace(scene, verdict=BLURRED))
        self.command(navigation.step, 1)

    def _take_and_discard_photo(self, tag_id: int) -> None:
        self._walk_on(tag_id)
        with self.changing_nothing(tag_id, "takes one more photo, and discards it"):
            self._come_back_and_shoot(self.show(tag_id, self.orchard.list_fruit(tag_id, self.day)))
            self._give_at(tag_id, captures.retake)
        self.command(navigation.step, 1)

    def _come_back_and_shoot(self, scene: Scene) -> None:
        """Take a single photo of a cluster, without the live preview."""
        self.walk.send(ask("set_preview", False))
        self.command(navigation.go_to, scene.tag_id)
        self.walk.scene = scene
        self.request(SHOOT)
        self.walk.expose()
        self.walk.deliver_results()

    def _check(self, tag_id: int) -> None:
        self.walk.deliver_results()
        stop = self.walk.state.route.find_stop(tag_id)
        assert stop is not None
        check_stop(self.orchard, self.load_season(), stop, self.day)

    def _give_at(self, tag_id: int, command: Command) -> None:
        self.tell(tag_id, command.__name__)
        self.command(navigation.go_to, tag_id)
        self.command(run_if_current, CommandSubject.from_state(self.walk.state), command)

    def _tap_late(self, subject: CommandSubject) -> None:
        """Deliver the viewfinder's taps about an earlier scan, which must change nothing."""
        walk = self.walk
        steps = list_steps(walk.state.season)
        if subject != CommandSubject.from_state(walk.state):
            for command in captures.retake, undo.undo_last:
                walk.send(do(run_if_current, subject, command))
            assert list_steps(walk.state.season) == steps, "4: a late tap had an effect"

    def _measure(self, tag_id: int) -> None:
        orchard = self.orchard
        if orchard.happens(Behavior.RETAKE, 0.3):
            self._scan(self.look(tag_id))
            self.correct_early(tag_id)
            self._retake(tag_id)
            self._check(tag_id)
        earlier = CommandSubject.from_state(self.walk.state)
        self._scan(self.look(tag_id))
        self._tap_late(earlier)
        self.expect_good_loop(tag_id)
        if orchard.happens(Behavior.UNDO):
            self.walk.deliver_results()
            orchard.rng.choice([self._retake_by_mistake, self._skip_by_mistake])(tag_id)
            self._check(tag_id)
        self._press_by_mistake(tag_id)
        if self._is_ambiguous(tag_id) or (not orchard.is_large and orchard.rng.random() < 0.3):
            self._walk_on(tag_id)
        if orchard.happens(Behavior.BLURRED_PHOTO):
            self._take_blurred_photo(tag_id)
        if self._is_measured(tag_id) and orchard.happens(Behavior.EXTRA_PHOTO, 0.4):
            self._take_and_discard_photo(tag_id)
        self.answer_or_postpone(tag_id)

    def _retake(self, tag_id: int) -> None:
        """Press Retake until the cluster has no photo left."""
        while self.load_season().get_scan(tag_id, self.day).active:
            # Without the other crew's loop, a list that was confirmed before it counts again.
            if self._load_list(tag_id).is_confirmed:
                self.open_check(tag_id).reopen()
            self._give_at(tag_id, captures.retake)

    def _press_by_mistake(self, tag_id: int) -> None:
        """Perhaps press a key of the Walk screen without meaning to, and then U."""
        # With a generator of its own, this leaves the rest of each seed's story as it is.
        rng = Random(f"key {self.orchard.seed} {self.day} {tag_id}")
        if Behavior.UNDO not in self.orchard.behaviors or rng.random() < 0.5:
            return
        self.walk.deliver_results()
        state = self.walk.state
        listed = state.fruitlets
        if state.tag_id != tag_id or not listed.used or listed.is_confirmed or state.question:
            return
        check = self.open_check(tag_id, is_at_tree=True)
        keys: dict[str, Callable[[], object]] = {
            "L": partial(self.command, captures.write_note, "Wasps"),
            "X": partial(self.command, navigation.go_to_next_tree),
            "N": partial(check.press, Control.DENY),
            "Y": partial(check.press, Control.CONFIRM),
        }
        key = rng.choice(list(keys))
        with self.changing_nothing(tag_id, f"presses {key} by mistake, and then U"):
            keys[key]()
            if check.model.is_busy:
                check.press(Control.BACK)
            else:
                self.command(undo.undo_last)
        after = self.walk.state
        photos = [
            {k.id for k in s.season.get_scan(tag_id, self.day).active} for s in (state, after)
        ]
        assert photos[0] == photos[1], "7: Undo discarded a photo"
        assert (after.tag_id, after.route) == (tag_id, state.route), "7: Undo left another route"

    def _retake_by_mistake(self, tag_id: int) -> None:
        self._give_at(tag_id, captures.retake)
        self.command(undo.undo_last)

    def _skip_by_mistake(self, tag_id: int) -> None:
        """Skip the cluster that the band names after a scan, and undo that on the phone."""
        before = self.walk.state
        if before.due_tag is None:
            return
        self.tell(before.due_tag, "skips it by mistake")
        self.request(SKIP)
        if before.route.get_state(tag_id).is_known:
            self._check(tag_id)
        self.command(undo.undo_move_or_edit, self.walk.state.tag_id)
        assert self.walk.state.route == before.route, "5: Undo left another route"

    def _use_calipers(self, tag_id: int) -> None:
        """Fill in the sheet as the app shows it, and then add the fruitlets that it lacks."""
        self.tell(tag_id, "uses calipers")
        self.walk.send(ask("set_preview", False))
        self.walk.deliver_results()
        left = self.orchard.list_fruit(tag_id, self.day)
        entries: list[tuple[float | Answer, int | None]] = []
        for row in load_caliper_sheet(self.walk.state.season, tag_id, self.day).rows[:-1]:
            fruit = self.recognize(tag_id, row.number)
            if fruit in left:
                left.remove(fruit)
                entries.append((fruit.get_size_mm(self.day), row.number))
            elif row.is_open:
                entries.append((Answer.FALLEN, row.number))
        entries += [(fruit.get_size_mm(self.day), None) for fruit in left]
        for value, number in entries:
            self.enter_on_sheet(tag_id, number, value)
        self._give_at(tag_id, calipers.finish_calipers)
        self.orchard.expected[tag_id, self.day] = Expected.MEASURED
        self.orchard.repaired.add((tag_id, self.day))


class FilmingCrew(Crew):
    """A crew with a phone or a recorder, which imports its whole camera folder each evening."""

    def __init__(self, orchard: Orchard, phone: OrchardPhone) -> None:
        super().__init__(orchard, phone.data, {})
        self._phone = phone
        self._numbers = count(1)

    def visit(self, tags: Sequence[int]) -> None:
        """Film and import some clusters. Those that stay to do may be filmed on the next day."""
        orchard = self.orchard
        self.mistake_clusters(tags)
        due = []
        bad_clips = []
        for tag_id in tags:
            if orchard.get_expected(tag_id, self.day) is not Expected.TO_DO:
                continue
            scene = self.draw_bad_scene(tag_id)
            is_postponed = orchard.happens(Behavior.NEXT_DAY, 0.5 if scene else 0.1)
            if scene is not None:
                for _ in range(1 if orchard.is_large else orchard.rng.randint(1, 2)):
                    bad_clips += self._import_bad_clip(scene)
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
        for clip, tag_id in reversed(bad_clips):
            if orchard.get_expected(tag_id, self.day) is Expected.MEASURED:
                with self.changing_nothing(tag_id, "tidies up"):
                    self._withdraw(clip)
        if clips and orchard.happens(Behavior.WITHDRAWN_IMPORT, 0.7):
            self._add_and_withdraw(orchard.rng.choice(tags))
        if clips and orchard.happens(Behavior.WARNED_IMPORT, 0.7):
            self._import_with_warning(orchard.rng.choice(tags))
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

    def _import_bad_clip(self, scene: Scene) -> list[tuple[Path, int]]:
        """Import a clip that measures nothing. Return it with its tag if it is to go later."""
        clip = self._film([scene])
        (key,) = self._import(clip)
        (fate,) = self.orchard.rng.choices(("left out", "withdrawn", "later", "kept"), (1, 1, 3, 2))
        if fate == "left out":
            self._import(clip, user_answers={key: UserAnswer(is_left_out=True)})
        elif fate == "withdrawn":
            self._withdraw(clip)
        return [(clip, scene.tag_id)] if fate == "later" and not self.orchard.is_large else []

    def _add_and_withdraw(self, tag_id: int) -> None:
        """Force in one more clip of a cluster, right or wrong, and take it back."""
        fruit = self.orchard.rng.choice([self.orchard.list_fruit(tag_id, self.day), OTHER_CLUSTER])
        with self.changing_nothing(tag_id, "adds a pass and withdraws it"):
            if fruit is OTHER_CLUSTER and self._is_measured(tag_id):
                clip = self._film([Scene(tag_id, self.day, fruit, noise_mm=SD_MM)])
                with self.changing_nothing(tag_id, "shows other fruit in that pass"):
                    self._import(clip, is_forced=True)
            else:
                clip = self._film([self.show(tag_id, fruit)])
                self._import(clip, is_forced=True)
            self._withdraw(clip)

    def _import_with_warning(self, tag_id: int) -> None:
        """Film a measured cluster again with a camera that has drifted, and accept nothing."""
        if self._is_measured(tag_id):
            scene = self.show(tag_id, self.orchard.list_fruit(tag_id, self.day))
            with self.changing_nothing(tag_id, "adds a pass with a warning"):
                self._import(self._film([replace(scene, verdict=DRIFTED)]), is_forced=True)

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
            self.correct_early(clips[clip][0])
            self._import_badly(list(clips), clips[clip][0], replaces=True)
            self._import(clip, replaces=True)
        if orchard.happens(Behavior.WITHDRAWN_IMPORT, 0.5):
            self.correct_early(clips[clip][0])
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
        self.quit()
        withdraw_import(self._phone.request(clip))
