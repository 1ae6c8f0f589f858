"""Passes through a real walk and store, in any order of previews, photos, results and keys."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule
from support.factories.clusters import Pose, ring
from support.factories.cues import tag
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, GONE, Revisited
from support.walks.stepped import SteppedWalk
from support.walks.stored import FIRST_DAY

from fieldcam.errors import StorageFullError
from fieldcam.store.folder import DiskSpace
from fieldcam.store.queries.blocks import get_tree_by_tag
from fieldcam.store.queries.history import list_visit_captures
from fieldcam.store.rows.orchard import Block
from fieldcam.types import Action, Answer, ClusterState, events
from fieldcam.types import commands as c
from fieldcam.types.scans import MAX_TURN_DEG, MAX_VIEWS, PASS_VIEWS, NextStep
from fieldcam.types.state import CameraState

TAGS, UNTOUCHED, NEW = (11, 12, 21), 22, 99


def start(harness: WalkHarness, is_automatic: bool = True) -> SteppedWalk:
    walk = SteppedWalk(harness)
    walk.plug(True)
    walk.submit(c.StartPreview(is_automatic))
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
    found = list_visit_captures(walk.harness.store.database, walk.harness.visit)
    return [(each.tag_expected, each.action) for each in found]


def test_late_results_go_to_their_tag_and_leave_the_next_pass_alone(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.play(walk.hand.walk_to(12), walk.hand.hold(0.5), walk.hand.swing(40, 1))
    walk.analyze_all()
    assert (walk.state.tag_id, walk.state.route.stops[0].state) == (12, ClusterState.ACCEPTED)
    assert not any(e.next_step for e in walk.events if isinstance(e, events.VerdictReady))
    walk.play(walk.hand.swing(40, 1))
    walk.analyze_all()
    assert list_captures(walk) == [(n, Action.ACCEPT) for n in (11, 12) for _ in range(PASS_VIEWS)]
    # Each later view is searched where the earlier ones found the cluster.
    asked = [each for _, each in harness.analysis.asked if each.tag_id == 11]
    assert [each.cluster_mm is None for each in asked] == [True] + [False] * (PASS_VIEWS - 1)


def test_pass_is_the_same_on_a_later_visit(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5))
    second.analyze_all()
    assert (second.state.fruitlets.next_step, list_captures(second)) == ("done", [(11, None)])
    second.play(second.hand.swing(80, 2))
    second.analyze_all()
    assert list_captures(second) == [(11, Action.ACCEPT)] * PASS_VIEWS


def test_short_pass_that_is_already_analyzed_is_finished_when_it_ends(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5), second.hand.swing(20, 0.5))
    second.analyze_all()
    second.play(second.hand.hold(1))
    assert list_captures(second) == [(11, Action.ACCEPT)] * 2


@pytest.mark.parametrize(("degrees", "views"), [(80, MAX_VIEWS), (20, 3)])
def test_missing_fruitlet_gets_one_more_look_and_then_a_question(
    second: SteppedWalk, degrees: float, views: int
) -> None:
    second.scan(11, degrees)
    second.analyze_all(hidden=GONE)
    listed = second.state.fruitlets
    assert listed.next_step in (NextStep.LEFT, NextStep.RIGHT) and listed.turn_deg <= MAX_TURN_DEG
    for _ in range(2):
        second.play(second.hand.swing(-25, 1), second.hand.hold(1))
        second.analyze_all(hidden=GONE)
    assert (second.state.fruitlets.next_step, len(list_captures(second))) == ("confirm", views)
    second.submit(c.MarkMissing(Answer.FALLEN))
    assert second.state.cluster_state is ClusterState.ACCEPTED


def test_one_usable_view_of_a_pass_does_not_finish_a_first_visit(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.analyze(hidden=GONE)
    for _ in range(2):
        walk.analyze_all(is_blurred=True)
        walk.play(walk.hand.hold(1))
    assert walk.state.fruitlets.next_step is NextStep.CONFIRM
    assert list_captures(walk) == [(11, None)] * MAX_VIEWS


def test_press_while_unplugged_is_refused_and_the_walk_goes_on(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.plug(False)
    for command in (c.Shoot(), c.Step(1), c.Shoot()):
        walk.submit(command)
    assert sum(isinstance(each, events.Refused) for each in walk.events) == 2
    walk.plug(True)
    walk.scan(12)
    assert list_captures(walk) == [(12, None)] * PASS_VIEWS


def learn_route(harness: WalkHarness) -> str:
    block = harness.store.ensure_block(Block("South"))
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
    walk.submit(c.UndoLast())
    walk.analyze_all()
    assert walk.state.route.stops == ()


def test_new_tag_joins_the_current_tree_with_a_later_view(harness: WalkHarness) -> None:
    block = learn_route(harness)
    walk = start(harness)
    walk.scan(5)
    walk.analyze_all()
    walk.submit(c.NextTree())
    walk.scan(6)
    walk.analyze(is_blurred=True)
    walk.analyze_all()
    assert get_tree_by_tag(harness.store.database, block) == {5: "1", 6: "2"}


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
        passes = [
            e for e in self.walk.events if isinstance(e, events.PassStarted | events.PassEnded)
        ]
        hand = self.walk.hand
        if passes and passes[-1] == events.PassStarted(hand.at or 0) and neighbor != hand.at:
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
            [c.Shoot(), c.Shoot(), c.UndoLast(), c.Retake(), c.FinishScan(), *map(c.GoTo, TAGS)]
        )
    )
    def press(self, key: c.Command) -> None:
        self.walk.submit(key)

    @rule()
    def switch_screen(self) -> None:
        self.is_live = not self.is_live
        self.walk.submit(c.StartPreview() if self.is_live else c.StopPreview())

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
        failures = events.TaskFailed | events.WalkCrashed
        assert not [each for each in self.walk.events if isinstance(each, failures)]

    def teardown(self) -> None:
        """Check that no photo went to the wrong tag, and that the next cluster is still scanned."""
        with self.stack:
            walk = self.walk
            self.fill_or_free_disk(False)
            walk.plug(True)
            walk.submit(c.StartPreview())
            walk.play(walk.hand.walk_to(None), walk.hand.hold(1))
            walk.scan(UNTOUCHED)
            walk.analyze_all()
            tags = [tag_id for tag_id, _ in list_captures(walk)]
            assert tags[-PASS_VIEWS:] == [UNTOUCHED] * PASS_VIEWS and walk.state.waiting == 0
            keys = [e.capture.key for e in walk.events if isinstance(e, events.Saved)]
            for saved, expected in walk.harness.analysis.asked:
                subject, _ = walk.subjects[keys.index(saved.key)]
                # A press without a tag in view is checked by its analysis instead.
                assert not expected.is_followed or tags[keys.index(saved.key)] == subject


TestWalker = Walker.TestCase
TestWalker.settings = settings(max_examples=settings().max_examples // 3, stateful_step_count=25)
