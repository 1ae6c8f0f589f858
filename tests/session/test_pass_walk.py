"""Passes through a real walk and store, in any order of previews, photos, results and keys."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import replace
from itertools import count, product
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule
from support.commands import COMMANDS, Case
from support.crews import describe
from support.exchange import send_all
from support.factories.clusters import Pose, made_view, ring
from support.factories.cues import tag
from support.factories.results import encoded
from support.outcomes import Rows, read_counted, read_list
from support.requests import SHOOT, START_PREVIEW, STOP_PREVIEW, Request, apply, ask, do, on
from support.walks.grown import photograph
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, GONE, Revisited
from support.walks.stepped import SteppedWalk
from support.walks.stored import FIRST_DAY, StoredWalk, forget_caches, small_store

from fieldcam.capturing.analysis import VerdictReady
from fieldcam.capturing.machine import PassEnded, PassStarted
from fieldcam.capturing.passes import ARC_VIEWS
from fieldcam.commands.captures import retake
from fieldcam.commands.errors import CommandRefusedError
from fieldcam.commands.fruitlets import (
    Pick,
    add_by_hand,
    enter_size,
    mark_king,
    mark_missing,
    match,
    strike,
)
from fieldcam.commands.navigation import go_to, go_to_next_tree, step
from fieldcam.commands.scans import finish_scan, record_finish
from fieldcam.commands.undo import undo_last
from fieldcam.commands.visit import OpenVisit
from fieldcam.dataset.reprocess import activate_results, list_candidates
from fieldcam.errors import StorageFullError
from fieldcam.journal.events import BlockCreated, FruitletEvent, Moved
from fieldcam.session import messages
from fieldcam.store.folder import DiskSpace
from fieldcam.types import Action, Answer, EntryId, ScanState
from fieldcam.types.scans import (
    MAX_TURN_DEG,
    FruitletList,
    ListedFruitlet,
    NextStep,
)
from fieldcam.types.state import CameraState

TAGS, UNTOUCHED, NEW = (11, 12, 21), 22, 99


def start(harness: WalkHarness, is_automatic: bool = True) -> SteppedWalk:
    walk = SteppedWalk(harness)
    walk.plug(True)
    walk.send(ask("set_preview", True, is_automatic))
    return walk


@pytest.fixture
def harness(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path, DAYS) as found:
        yield found


@pytest.fixture
def second(harness: WalkHarness) -> SteppedWalk:
    """A walk after a visit on which the first cluster had six fruitlets."""
    Revisited(harness.made, "", harness.visit).photograph(harness.made.visit(), ring(), Pose())
    return start(harness)


def list_captures(walk: SteppedWalk) -> list[tuple[int | None, Action | None]]:
    found = walk.harness.captures
    return [(each.taken.tag_expected, each.action) for each in found]


def test_late_results_go_to_their_tag_and_leave_the_next_pass_alone(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.play(walk.hand.walk_to(12), walk.hand.hold(0.5), walk.hand.swing(40, 1))
    walk.analyze_all()
    assert (walk.state.tag_id, walk.state.route.stops[0].state) == (12, ScanState.BY_CAMERA)
    assert not any(e.next_step for e in walk.events if isinstance(e, VerdictReady))
    walk.play(walk.hand.swing(40, 1), walk.hand.stay())
    walk.analyze_all()
    assert list_captures(walk) == [(n, Action.ACCEPT) for n in (11, 12) for _ in range(ARC_VIEWS)]
    # Each later view is searched where the earlier ones found the cluster.
    asked = [each for _, each in harness.analysis.asked if each.tag_id == 11]
    assert [each.cluster_mm is None for each in asked] == [True, False, True, False, False]


def test_restart_analyzes_the_views_of_a_pass_as_followed(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.restart()
    walk.analyze_all()
    asked = [(each.tag_id, each.is_followed) for _, each in harness.analysis.asked]
    assert asked[-ARC_VIEWS:] == [(11, True)] * ARC_VIEWS


def test_pass_is_the_same_on_a_later_visit(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5))
    second.analyze_all()
    assert (second.state.fruitlets.next_step, list_captures(second)) == ("done", [(11, None)])
    second.play(second.hand.swing(80, 2), second.hand.stay())
    second.analyze_all()
    assert list_captures(second) == [(11, Action.ACCEPT)] * ARC_VIEWS


def test_short_pass_that_is_already_analyzed_is_finished_when_it_ends(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5), second.hand.swing(20, 0.5))
    second.analyze_all()
    second.play(second.hand.stay())
    assert list_captures(second) == [(11, Action.ACCEPT)] * 2


@pytest.mark.parametrize(("degrees", "views"), [(80, ARC_VIEWS + 1), (20, 3)])
def test_missing_fruitlet_gets_one_more_look_and_then_a_question(
    second: SteppedWalk, degrees: float, views: int
) -> None:
    second.scan(11, degrees)
    second.analyze_all(hidden=GONE)
    listed = second.state.fruitlets
    assert listed.next_step.is_move and listed.turn_deg <= MAX_TURN_DEG
    for _ in range(2):
        second.play(second.hand.swing(-25, 1), second.hand.hold(1))
        second.analyze_all(hidden=GONE)
    assert (second.state.fruitlets.next_step, len(list_captures(second))) == ("confirm", views)
    second.send(on(None, mark_missing, Answer.FALLEN))
    assert second.state.scan_state is ScanState.BY_CAMERA


def test_one_usable_view_of_a_pass_does_not_finish_a_first_visit(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.analyze(hidden=GONE)
    for _ in range(2):
        walk.analyze_all(is_blurred=True)
        walk.play(walk.hand.hold(1))
    assert walk.state.fruitlets.next_step is NextStep.CONFIRM
    assert list_captures(walk) == [(11, None)] * (ARC_VIEWS + 1)


def test_press_while_unplugged_is_refused_and_the_walk_goes_on(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.plug(False)
    for command in (SHOOT, do(step, 1), SHOOT):
        walk.send(command)
    assert sum(isinstance(each, messages.Refused) for each in walk.events) == 2
    walk.plug(True)
    walk.scan(12)
    assert list_captures(walk) == [(12, None)] * ARC_VIEWS


def learn_route(harness: WalkHarness) -> str:
    block = harness.store.ensure_block(BlockCreated("South"))
    harness.visit = harness.store.ensure_visit(block, FIRST_DAY)
    return block


@pytest.mark.parametrize("is_automatic", [False, True])
def test_glance_does_not_add_a_tag(harness: WalkHarness, is_automatic: bool) -> None:
    learn_route(harness)
    walk = start(harness, is_automatic)
    walk.play(walk.hand.walk_to(NEW), walk.hand.hold(3))
    walk.analyze_all(is_blurred=True)
    assert (walk.state.tag_id, walk.state.route.stops) == (NEW, ())


@pytest.mark.parametrize("is_analyzed", [False, True])
def test_undo_removes_the_tag_that_a_photo_added(harness: WalkHarness, is_analyzed: bool) -> None:
    learn_route(harness)
    walk = start(harness)
    walk.play(walk.hand.walk_to(NEW), walk.hand.hold(1))
    if is_analyzed:
        walk.analyze_all()
        assert [stop.tag_id for stop in walk.state.route.stops] == [NEW]
    walk.send(do(undo_last))
    walk.analyze_all()
    assert walk.state.route.stops == ()


def test_new_tag_joins_the_current_tree_with_a_later_view(harness: WalkHarness) -> None:
    block = learn_route(harness)
    walk = start(harness)
    walk.scan(5)
    walk.analyze_all()
    walk.send(do(go_to_next_tree))
    walk.scan(6)
    walk.analyze(is_blurred=True)
    walk.analyze_all()
    assert harness.store.load_season(block).tree_of == {5: "1", 6: "2"}


class Walker(RuleBasedStateMachine):
    """An operator on a bad day."""

    def __init__(self) -> None:
        super().__init__()
        self.stack, self.disk = ExitStack(), ExitStack()
        folder = Path(self.stack.enter_context(TemporaryDirectory()))
        self.walk = start(self.stack.enter_context(open_walk_harness(folder)))
        self.stack.enter_context(self.disk)
        self.is_live = True
        self.walk.play(self.walk.hand.walk_to(TAGS[0]))

    @rule(tag_id=st.sampled_from([*TAGS, NEW, None]), pan=st.sampled_from([0.5, 2.0]))
    def walk_on(self, tag_id: int | None, pan: float) -> None:
        self.walk.play(self.walk.hand.walk_to(tag_id, pan, 0.25), self.walk.hand.hold(0.5))

    @rule(degrees=st.sampled_from([0, 20, -20, 45]), seconds=st.sampled_from([0.5, 1.0]))
    def swing(self, degrees: float, seconds: float) -> None:
        self.walk.play(self.walk.hand.swing(degrees, seconds))

    @rule(neighbor=st.sampled_from([*TAGS, None]))
    def lose_tag_in_pass(self, neighbor: int | None) -> None:
        passes = [e for e in self.walk.events if isinstance(e, PassStarted | PassEnded)]
        hand = self.walk.hand
        if passes and passes[-1] == PassStarted(hand.at or 0) and neighbor != hand.at:
            hand.is_tag_readable, hand.neighbor = False, None if neighbor is None else tag(neighbor)
            self.walk.play(hand.swing(40, 1.5))
            hand.is_tag_readable, hand.neighbor = True, None

    @rule(has_flash=st.booleans())
    def expose(self, has_flash: bool) -> None:
        self.walk.expose(has_flash)

    @rule(hidden=st.sampled_from([None, GONE]), is_blurred=st.booleans(), count=st.integers(1, 5))
    def receive_results(self, hidden: int | None, is_blurred: bool, count: int) -> None:
        for _ in range(count):
            self.walk.analyze(hidden, is_blurred)

    @rule(
        key=st.sampled_from(
            [
                SHOOT,
                SHOOT,
                do(undo_last),
                do(retake),
                do(finish_scan),
                *(do(go_to, each) for each in TAGS),
            ]
        )
    )
    def press(self, key: Request) -> None:
        self.walk.send(key)

    @rule()
    def switch_screen(self) -> None:
        self.is_live = not self.is_live
        self.walk.send(START_PREVIEW if self.is_live else STOP_PREVIEW)

    @rule()
    def pull_or_plug_cable(self) -> None:
        self.walk.plug(not self.walk.harness.camera.plugged)

    @rule(is_full=st.booleans())
    def fill_or_free_disk(self, is_full: bool) -> None:
        self.disk.close()
        if is_full:
            full = StorageFullError("Only 3 MB are free.")
            self.disk.enter_context(patch.object(DiskSpace, "check", side_effect=full))

    @invariant()
    def check_previews_go_on(self) -> None:
        assert self.walk.shutter.previews_due in ((1,) if self.is_live else (0, 1))

    @invariant()
    def check_no_shot_stays_in_flight(self) -> None:
        assert len(self.walk.shutter.shots) == (self.walk.state.camera is CameraState.EXPOSING)

    @invariant()
    def check_no_task_failed(self) -> None:
        failures = messages.TaskFailed | messages.WalkCrashed
        assert not [each for each in self.walk.events if isinstance(each, failures)]

    def teardown(self) -> None:
        """Check that no photo went to the wrong tag, and that the next cluster is still scanned."""
        with self.stack:
            walk = self.walk
            self.fill_or_free_disk(False)
            walk.plug(True)
            walk.send(START_PREVIEW)
            walk.play(walk.hand.walk_to(None), walk.hand.hold(1))
            walk.scan(UNTOUCHED)
            walk.analyze_all()
            tags = [tag_id for tag_id, _ in list_captures(walk)]
            assert tags[-ARC_VIEWS:] == [UNTOUCHED] * ARC_VIEWS and walk.state.waiting == 0
            keys = [e.capture.key for e in walk.events if isinstance(e, messages.Saved)]
            for saved, expected in walk.harness.analysis.asked:
                subject, _ = walk.subjects[keys.index(saved.key)]
                # A press without a tag in view is checked by its analysis instead.
                assert not expected.is_followed or tags[keys.index(saved.key)] == subject


TestWalker = Walker.TestCase
TestWalker.settings = settings(max_examples=settings().max_examples // 3, stateful_step_count=25)


Fact = tuple[int, Callable[[FruitletList], bool]]
"""A tag, and what its list must show because of a correction."""
STEPS = st.tuples(
    st.sampled_from(sorted(COMMANDS)), st.integers(0, 7), st.integers(0, 7), st.booleans()
)
"""A command's name, the indexes of two rows, and whether it is then undone."""


class Corrector(Walker):
    """That operator on a second visit, with corrections, restarts, reprocessing and a crew."""

    def __init__(self) -> None:
        super().__init__()
        harness = self.walk.harness
        self.store, self.day = harness.store, harness.now.day
        for tag_id in TAGS:
            photograph(
                harness.made, harness.made.visit(-DAYS), tag_id, [e.diameter_mm for e in ring()]
            )
        folder = Path(self.stack.enter_context(TemporaryDirectory()))
        self.other = self.stack.enter_context(small_store(folder))
        self.seeds = count(5000)
        self.corrections: dict[EntryId, Fact] = {}
        self.hand_sizes: dict[float, float | None] = {}
        """For each size by hand, the camera's size of the fruitlet that it was entered for."""
        self.sync(to_other=True)
        self.walk.scan(TAGS[0], 20)
        self.walk.analyze_all(hidden=GONE)

    @rule(kind=st.sampled_from(["add", "king", "size", *Answer]), is_other=st.booleans())
    def correct(self, kind: str, is_other: bool) -> None:
        store, tag_id = self.other if is_other else self.store, self.walk.state.tag_id or TAGS[0]
        visit = OpenVisit(store, self.walk.harness.visit)
        season, listed = visit.now.season, visit.now.load_list(tag_id)
        if not listed.used or not listed.fruitlets:
            return
        row = next(iter(listed.unsettled), listed.fruitlets[0])
        picked, size_mm = Pick.of(tag_id, self.day, row), 9 + next(self.seeds) % 997 / 1000
        new = Pick.of_new(season, tag_id, self.day, listed)
        choices: dict[str, tuple[Request, Callable[[ListedFruitlet], bool]]] = {
            "add": (do(add_by_hand, new, size_mm), lambda each: each.diameter_mm == size_mm),
            "king": (do(mark_king, picked), lambda each: "king" in each.marks),
            "size": (do(enter_size, picked, row.number, size_mm), lambda each: True),
            # A later view that shows the fruitlet outranks an answer.
            **{
                a: (do(mark_missing, picked, a), lambda e: bool(e.answer or e.refs)) for a in Answer
            },
        }
        request, is_shown = choices[kind]
        if kind == "add" or (kind == "size" and row.refs):
            self.hand_sizes[size_mm] = row.camera_mm if kind == "size" else None
        known = {each.id for each in season.entries}
        if is_other:
            with suppress(CommandRefusedError):
                apply(visit, request, confirmed=True)
        else:
            self.walk.send(request)
        for entry in visit.now.season.entries:
            if entry.id not in known and isinstance(entry.events[0], FruitletEvent):
                self.corrections[entry.id] = tag_id, lambda now: any(map(is_shown, now.fruitlets))

    @rule(number=st.integers(1, 6), other=st.integers(0, 6), is_strike=st.booleans())
    def strike_or_match(self, number: int, other: int, is_strike: bool) -> None:
        self.corrections.clear()  # This may rightly remove the fruitlet that one was about.
        self.hand_sizes.clear()
        self.walk.send(on(number, strike) if is_strike else on(number, match, other))

    @rule(tag_id=st.sampled_from(TAGS))
    def let_other_crew_scan(self, tag_id: int) -> None:
        self.disk.close()  # A full disk is simulated for all stores at once.
        walk = StoredWalk(self.other, self.seeds)
        result = made_view("", ring(), Pose(orbit_deg=next(self.seeds) % 50)).result
        assert result.tag is not None
        visit, result = (
            OpenVisit(self.other, self.walk.harness.visit),
            replace(result, tag=replace(result.tag, id=tag_id)),
        )
        self.other.save_result(walk.take(visit.id, tag_id).key, encoded(result), 1.0)
        self.other.transact(record_finish, visit, tag_id, self.day)

    @rule(to_other=st.booleans())
    def sync(self, to_other: bool) -> None:
        source, target = (self.store, self.other) if to_other else (self.other, self.store)
        send_all(source, target)
        self.walk.settle()

    @rule()
    def restart(self) -> None:
        before = self.walk.state
        is_exposing = bool(self.walk.shutter.shots)
        forget_caches()
        self.walk.restart()
        self.walk.send(ask("set_preview", self.is_live))
        after = self.walk.state
        assert is_exposing or (after.tag_id, after.route) == (before.tag_id, before.route)

    @rule()
    def reprocess(self) -> None:
        candidates = []
        for each in list_candidates([self.walk.harness.made.season], None):
            if each.capture.result is not None:
                result = each.season.load_result(each.capture.result)
                found = tuple(replace(e, id=9 - e.id) for e in reversed(result.fruitlets))
                again = encoded(replace(result, fruitlets=found))
                made = self.store.save_result(each.capture.id, again, 1.0, is_comparison=True)
                candidates.append(replace(each, made=made))
        assert activate_results(self.store, candidates).unmatched == ()
        self.walk.settle()

    @invariant()
    def check_corrections_count(self) -> None:
        season = self.walk.harness.made.season
        for key, (tag_id, is_shown) in self.corrections.items():
            statements = season.get_scan(tag_id, self.day).facts.statements
            if key in [each.entry.id for each in statements]:  # It was not undone or replaced.
                assert is_shown(season.load_list(tag_id, self.day))

    @invariant()
    def check_sizes_by_hand_stay_with_their_fruit(self) -> None:
        season = self.walk.harness.made.season
        for row in (e for tag_id in TAGS for e in season.load_list(tag_id, self.day).fruitlets):
            if row.diameter_mm in self.hand_sizes and row.camera_mm is not None:
                assert row.camera_mm == pytest.approx(self.hand_sizes[row.diameter_mm])

    @rule(tag_id=st.sampled_from(TAGS), index=st.integers(0, 5))
    def confirm_a_match_that_counts(self, tag_id: int, index: int) -> None:
        def read_figures() -> list[object]:
            rows = visit.now.load_list(tag_id).fruitlets
            return [(e.presence, e.diameter_mm, e.rate_mm_per_day, e.found_as) for e in rows]

        visit = OpenVisit(self.store, self.walk.harness.visit)
        rows = visit.now.load_list(tag_id).fruitlets
        if rated := [each for each in rows if each.refs and each.rate_mm_per_day is not None]:
            row, before = rated[index % len(rated)], read_figures()
            self.walk.send(do(match, Pick.of(tag_id, self.day, row), row.number))
            assert read_figures() == before

    @rule(tag_id=st.sampled_from(TAGS))
    def scan_again_on_the_next_day(self, tag_id: int) -> None:
        """Check that a later scan, with all of its matches confirmed, changes no earlier link."""

        def read_links() -> dict[int, float]:
            rows = self.walk.harness.made.season.load_list(tag_id, self.day).fruitlets
            return {each.number: each.confidence for each in rows}

        def scan_and_take_back() -> None:
            made = self.walk.harness.made
            visit = OpenVisit(self.store, made.visit(1))
            result = made_view("", ring(), Pose(orbit_deg=7)).result
            assert result.tag is not None
            read = encoded(replace(result, tag=replace(result.tag, id=tag_id)))
            self.store.save_result(made.take(visit.id, tag_id).key, read, 1.0)
            record_finish(visit, tag_id, visit.now.day)
            for row in visit.now.load_list(tag_id).fruitlets:
                if row.refs and row.earlier_refs:
                    match(visit, Pick.of(tag_id, visit.now.day, row), row.number)
            assert read_links() == before
            raise CommandRefusedError("This rolls the transaction back.")

        self.disk.close()
        before = read_links()
        with suppress(CommandRefusedError):
            self.store.transact(scan_and_take_back)

    @rule(steps=st.lists(STEPS, min_size=1, max_size=6))
    def give_commands(self, steps: list[tuple[str, int, int, bool]]) -> None:
        for each in steps:
            self.give_command(*each)
            self.check_screen_table_and_forecast_agree()

    def give_command(self, name: str, row: int, other: int, is_undone: bool) -> None:
        """Check that a command is refused or does what it says, and that undo takes it back."""
        walk = self.walk
        walk.send(STOP_PREVIEW)  # The end of a pass is a step of its own.
        walk.expose()
        if walk.state.tag_id is None:
            walk.send(do(go_to, TAGS[0]))
        self.corrections.clear()
        self.hand_sizes.clear()
        case = Case(OpenVisit(self.store, walk.harness.visit), row, other)
        request, check = COMMANDS[name](case)
        before, entries = self.read_all(), case.before.season.entries
        message = self.send_confirmed(request)
        new = (each for each in case.visit.now.season.entries if each not in entries)
        has_written = any(not isinstance(each.events[0], Moved) for each in new)
        if message is None:
            assert not has_written
        else:
            assert check(message), message
        if has_written and is_undone:
            assert self.send_confirmed(do(undo_last)) is not None
            assert self.read_all() == before
        walk.send(ask("set_preview", self.is_live))

    def send_confirmed(self, request: Request) -> str | None:
        """Send a request, answer yes if asked, and return its message or None if it is refused."""
        known = len(self.walk.events)
        self.walk.send(request)
        for each in self.walk.events[known:]:
            if isinstance(each, messages.ConfirmationRequested):
                each.confirm()
                self.walk.settle()
        done = (each for each in self.walk.events[known:] if isinstance(each, messages.Done))
        return next((each.message for each in done), None)

    def read_all(self) -> list[tuple[Rows, Rows]]:
        """Return each cluster's list, and its rows that count, on which all three places agree."""
        visit = OpenVisit(self.store, self.walk.harness.visit)
        return [(read_list(visit.now.load_list(each)), read_counted(visit, each)) for each in TAGS]

    @invariant()
    def check_screen_table_and_forecast_agree(self) -> None:
        state, rows = self.walk.state, dict(zip(TAGS, self.read_all(), strict=True))
        for stop in state.route.stops[: len(TAGS)]:
            if stop.tag_id in rows:
                listed, counted = rows[stop.tag_id]
                assert counted == (listed if stop.state.is_finished else {})
        if state.tag_id in rows:
            assert read_list(state.fruitlets) == rows[state.tag_id][0]

    def teardown(self) -> None:
        """Check that both crews see the same once they have exchanged everything."""
        with self.stack:
            for to_other in (False, True):
                self.sync(to_other)
            self.check_corrections_count()
            own, other = (each.choose_season("North") for each in (self.store, self.other))
            assert describe(own) == describe(other)
            assert [own.track(each) for each in TAGS] == [other.track(each) for each in TAGS]


TestCorrector = pytest.mark.integration(Corrector.TestCase)
TestCorrector.settings = settings(max_examples=settings().max_examples // 2, stateful_step_count=30)


@pytest.mark.integration
@pytest.mark.parametrize("is_finished", [False, True])
def test_each_command_does_what_it_says_and_can_be_undone(is_finished: bool) -> None:
    """Random runs are short, so this makes sure that each command meets each row."""
    machine = Corrector()
    try:
        if is_finished:
            machine.walk.send(do(finish_scan))
        for name, row in product(COMMANDS, range(6)):
            machine.walk.send(do(go_to, TAGS[0]))
            machine.give_command(name, row, row + 1, is_undone=True)
    finally:
        machine.teardown()


@pytest.mark.integration
def test_links_and_sizes_by_hand_meet_their_invariants() -> None:
    """Random runs seldom add a size just before a hidden fruitlet shows, so this one does."""
    machine = Corrector()
    try:
        machine.walk.send(do(finish_scan))
        machine.confirm_a_match_that_counts(TAGS[0], 0)
        machine.scan_again_on_the_next_day(TAGS[0])
        machine.walk.send(do(go_to, TAGS[0]))
        for kind in ("size", "add"):
            machine.correct(kind, is_other=False)
        machine.walk.send(do(retake))
        machine.walk.scan(TAGS[0], 40)
        machine.walk.analyze_all()
        machine.check_sizes_by_hand_stay_with_their_fruit()
    finally:
        machine.teardown()
