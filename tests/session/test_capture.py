"""The capture machine's passes, its one more look, and its limits."""

import math
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest
from support.factories.cues import RANGE, tag
from support.hand import FRAME_S, Frames, Hand

from fieldcam.session.capture import MAX_FAILURES, MAX_PASSES, CaptureMachine, MoveTo, TakePhoto
from fieldcam.session.messages import PassEnded, PassStarted
from fieldcam.types import ScanState, Stop, WalkRoute
from fieldcam.types.aiming import Cue, Guide, PreviewResult
from fieldcam.types.scans import PASS_VIEWS, FruitletList, NextStep
from fieldcam.types.state import CameraState

TAG, NEXT, FOREIGN = 11, 12, 99


class Operator:
    """A machine with a scripted hand, whose photos are saved at once and analyzed on request."""

    def __init__(self, planned: bool = True) -> None:
        stops = tuple(Stop(each, None, ScanState.TODO) for each in (TAG, NEXT, 13))
        self.route, self.tag_id = WalkRoute(stops, planned), TAG
        self.machine, self.hand = CaptureMachine(self.route), Hand(TAG)
        self.lists: dict[int, FruitletList] = {}
        self.analyzing: set[int] = set()
        self.photos: list[tuple[int | None, float, float]] = []
        """The tag, angle and time of each exposure."""
        self.heard: list[PassStarted | PassEnded] = []
        self.cue = Cue(PreviewResult())
        self.recharge_s, self.is_saving = 0.0, True
        self.machine.note_camera(is_ready=True)
        self.machine.set_live(True)
        self._tell()
        self.obey()

    def obey(self) -> None:
        for order in self.machine.pop_orders():
            if isinstance(order, MoveTo):
                self.tag_id = order.tag_id
            elif isinstance(order, TakePhoto):
                self.photos.append((order.tag_id, self.hand.yaw_deg, self.hand.time_s))
                self.analyzing |= {self.tag_id} if self.is_saving else set()
                self.machine.note_outcome(self.is_saving)
            elif isinstance(order, PassStarted | PassEnded):
                self.heard.append(order)
        self._tell()

    def play(self, *moves: Frames) -> Guide:
        for seen, time_s in (each for move in moves for each in move):
            flashed_s = self.photos[-1][2] if self.photos else -math.inf
            cue = self.machine.note_preview(seen, time_s, time_s - flashed_s >= self.recharge_s)
            self.cue = cue or self.cue
            self.obey()
        return self.cue.guide

    def scan(self, degrees: float = 80, seconds: float = 4) -> None:
        self.play(self.hand.hold(1), self.hand.swing(degrees, seconds), self.hand.hold(1.5))

    def answer(self, step: NextStep, is_usable: bool = True) -> None:
        """Finish the analysis of the current cluster's views."""
        turn_deg = 30 if step in (NextStep.LEFT, NextStep.RIGHT) else 0
        self.lists[self.tag_id] = FruitletList((), step, turn_deg, ("view",) * is_usable)
        state = ScanState.BY_CAMERA if step is NextStep.DONE else ScanState.OPEN
        self.set_state(self.tag_id, state if is_usable else ScanState.DISCARDED)

    def set_state(self, tag_id: int, state: ScanState) -> None:
        stops = (replace(s, state=state) if s.tag_id == tag_id else s for s in self.route.stops)
        self.route = replace(self.route, stops=tuple(stops))
        self.analyzing.discard(tag_id)
        self._tell()
        self.obey()

    @property
    def tags(self) -> list[int | None]:
        return [tag_id for tag_id, _, _ in self.photos]

    @property
    def angles_deg(self) -> list[float]:
        return [angle_deg for _, angle_deg, _ in self.photos]

    def _tell(self) -> None:
        listed = self.lists.get(self.tag_id, FruitletList())
        self.machine.note_walk(self.route, self.tag_id, listed, frozenset(self.analyzing))


@pytest.fixture
def operator() -> Operator:
    return Operator()


@pytest.mark.parametrize(("direction", "depth"), [(1, 1.0), (-1, 1.0), (1, 0.0), (1, 2.0)])
@pytest.mark.parametrize("seconds", [2, 4, 8])
def test_pass_takes_five_evenly_spaced_views_without_waiting_for_the_analysis(
    operator: Operator, seconds: float, direction: int, depth: float
) -> None:
    operator.hand.yaw_deg, operator.hand.depth = -40 * direction, depth
    operator.scan(80 * direction, seconds)
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, PASS_VIEWS)]
    assert np.abs(np.diff(operator.angles_deg)) == pytest.approx([19] * 4, abs=2 + 10 / seconds)


@pytest.mark.parametrize("seconds", [2, 4, 8])
@pytest.mark.parametrize("depth", [0.6, 1.0, 2.0])
def test_tag_has_to_be_read_only_once(operator: Operator, seconds: float, depth: float) -> None:
    hand = operator.hand
    hand.is_tag_readable, hand.depth = False, depth
    assert operator.play(hand.hold(1)) is Guide.FIND_TAG
    hand.is_tag_readable = True
    operator.play(hand.hold(0.125))
    hand.is_tag_readable = False
    operator.scan(80, seconds)
    assert set(operator.tags) == {TAG} and 3 <= len(operator.tags) <= PASS_VIEWS
    assert isinstance(operator.heard[-1], PassEnded)


@pytest.mark.parametrize("neighbor", [None, NEXT])
def test_glimpse_of_the_tag_starts_its_pass(operator: Operator, neighbor: int | None) -> None:
    hand = operator.hand
    operator.play(hand.swing(2.5, FRAME_S))
    hand.is_tag_readable, hand.neighbor = False, tag(neighbor) if neighbor else None
    operator.play(hand.swing(77.5, 3.875), hand.hold(1.5))
    assert set(operator.tags) == {TAG} and len(operator.tags) >= 3


def test_tag_that_the_aim_only_passes_is_forgotten(operator: Operator) -> None:
    operator.play(operator.hand.hold(FRAME_S), operator.hand.walk_to(None, pan=0.1))
    operator.scan()
    assert operator.tags == []


def test_tremor_and_a_noisy_tag_neither_add_nor_cost_views(operator: Operator) -> None:
    operator.hand.tremor, operator.hand.tag_noise_deg = 0.01, 3.0
    operator.play(operator.hand.hold(5))
    assert len(operator.photos) == 1
    operator.scan()
    assert len(operator.photos) == PASS_VIEWS and operator.angles_deg[-1] > 20


def test_screen_gets_the_progress_along_the_arc(operator: Operator) -> None:
    assert operator.play(operator.hand.hold(1), operator.hand.swing(40, 2)) is Guide.SWING
    progress = operator.cue.progress
    assert progress is not None and progress.camera == pytest.approx(0.55, abs=0.05)
    assert progress.views == pytest.approx((0, 0.25, 0.5), abs=0.04)


@pytest.mark.parametrize(("degrees", "views"), [(14, 2), (30, 3), (40, 3)])
def test_short_arc_is_a_pass(operator: Operator, degrees: float, views: int) -> None:
    operator.scan(degrees, 2)
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, views)]


@pytest.mark.parametrize("recharge_s", [0.8, 1.5])
def test_views_wait_for_the_flash(operator: Operator, recharge_s: float) -> None:
    operator.recharge_s = recharge_s
    operator.scan(80, 2)
    assert all(b[2] - a[2] >= recharge_s for a, b in pairwise(operator.photos))
    assert len(operator.photos) >= 3 and operator.angles_deg[-1] > 30


@pytest.mark.parametrize("seconds", [2, 4, 8])
def test_tag_stays_when_a_neighbor_takes_its_place_in_the_picture(
    operator: Operator, seconds: float
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(20, seconds / 4))
    hand.is_tag_readable, hand.neighbor = False, tag(NEXT)
    operator.play(hand.swing(60, 3 * seconds / 4), hand.hold(5))
    assert (operator.tags, operator.tag_id) == ([TAG] * PASS_VIEWS, TAG)


@pytest.mark.parametrize(("pan", "seconds"), [(1.0, 0.25), (1.0, 2.0), (0.4, 1.0)])
def test_walking_on_early_ends_the_pass(operator: Operator, pan: float, seconds: float) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1))
    operator.play(hand.walk_to(NEXT, pan, seconds))
    assert set(operator.tags) == {TAG}
    taken = len(operator.photos)
    operator.scan()
    assert operator.tags[taken:] == [NEXT] * PASS_VIEWS


@pytest.mark.parametrize("step", [None, NextStep.LEFT])
def test_false_start_does_not_cost_the_pass(operator: Operator, step: NextStep | None) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.walk_to(None), hand.hold(1))
    if step is not None:
        operator.answer(step)
    operator.play(hand.walk_to(TAG, -1.0))
    operator.scan()
    assert operator.heard[1::2] == [PassEnded(TAG, 1), PassEnded(TAG, PASS_VIEWS)]


@pytest.mark.parametrize("pan", [0.2, 0.3])
def test_close_neighbor_is_not_photographed_when_its_tag_is_hidden_too(
    operator: Operator, pan: float
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), hand.walk_to(NEXT, pan), hand.hold(0.25))
    taken, hand.is_tag_readable = len(operator.tags), False
    operator.play(hand.swing(80, 4))
    assert TAG not in operator.tags[taken:]


@pytest.mark.parametrize("is_tag_readable", [False, True])
def test_short_arc_gives_way_to_a_close_neighbor(operator: Operator, is_tag_readable: bool) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(40, 2), hand.walk_to(NEXT, pan=0.2))
    hand.neighbor = tag(TAG, aside_mm=75) if is_tag_readable else None
    operator.play(hand.hold(2))
    assert (operator.tags, operator.machine.subject) == ([TAG] * 3 + [NEXT], NEXT)


def test_missing_fruitlet_gets_one_more_look_and_then_no_other(operator: Operator) -> None:
    operator.scan()
    operator.answer(NextStep.LEFT)
    assert operator.play(operator.hand.hold(3)) is Guide.MOVE and len(operator.photos) == PASS_VIEWS
    operator.play(operator.hand.swing(-45, 2))
    assert len(operator.photos) == PASS_VIEWS + 1 and not operator.machine.has_had_look(TAG)
    operator.answer(NextStep.RIGHT)
    assert operator.play(operator.hand.swing(45, 2), operator.hand.hold(3)) is Guide.NOTHING
    assert len(operator.photos) == PASS_VIEWS + 1 and operator.cue.has_had_look


@pytest.mark.parametrize("step", [NextStep.DONE, NextStep.CONFIRM])
def test_scan_that_needs_no_view_gets_none(operator: Operator, step: NextStep) -> None:
    operator.scan()
    operator.answer(step)
    operator.scan(-80)
    assert len(operator.photos) == PASS_VIEWS


def test_scan_that_was_finished_by_key_gets_no_look_until_that_is_undone(
    operator: Operator,
) -> None:
    operator.scan()
    operator.answer(NextStep.LEFT)
    operator.machine.close_scan(TAG)
    operator.scan(-40)
    assert len(operator.photos) == PASS_VIEWS
    operator.machine.reopen_scan(TAG)
    operator.scan(20)
    assert len(operator.photos) == PASS_VIEWS + 1


def test_unusable_pass_is_repeated_only_once(operator: Operator) -> None:
    for direction in (1, -1, 1, -1):
        operator.scan(80 * direction)
        operator.answer(NextStep.RETAKE, is_usable=False)
    assert len(operator.photos) == MAX_PASSES * PASS_VIEWS
    assert operator.play(operator.hand.hold(1)) is Guide.PRESS


@pytest.mark.parametrize(("wind", "most"), [(0.0, 1), (0.004, 1), (0.05, 2 * PASS_VIEWS)])
def test_camera_that_rests_on_a_tag_stops_flashing(
    operator: Operator, wind: float, most: int
) -> None:
    operator.hand.wind = wind
    for _ in range(20):
        operator.play(operator.hand.hold(15))
        operator.answer(NextStep.RETAKE, is_usable=False)
    assert 1 <= len(operator.photos) <= most


def test_camera_that_swings_past_tags_takes_no_photo(operator: Operator) -> None:
    for tag_id in (NEXT, TAG, 13) * 20:
        operator.play(operator.hand.walk_to(tag_id, seconds=0.5), operator.hand.swing(5, 0.125))
    assert (operator.photos, operator.tag_id) == ([], TAG)


def test_pass_does_not_start_while_the_operator_approaches(operator: Operator) -> None:
    for range_mm in np.linspace(RANGE.far_mm + 200, RANGE.near_mm + 50, 30):
        operator.hand.range_mm = range_mm
        operator.play(operator.hand.swing(1, 0.125))
    assert operator.photos == []
    operator.play(operator.hand.hold(0.5))
    assert operator.tags == [TAG]


@pytest.mark.parametrize(
    ("tag_id", "range_mm", "guide"),
    [
        (TAG, RANGE.far_mm + 50, Guide.CLOSER),
        (TAG, RANGE.near_mm - 20, Guide.FARTHER),
        (NEXT, RANGE.far_mm + 50, Guide.CLOSER),
        (FOREIGN, RANGE.far_mm - 50, Guide.FOREIGN_TAG),
    ],
)
def test_tag_must_be_in_range_and_on_the_route(
    operator: Operator, tag_id: int, range_mm: float, guide: Guide
) -> None:
    operator.hand.at, operator.hand.range_mm = tag_id, range_mm
    assert operator.play(operator.hand.hold(3)) is guide
    assert (operator.photos, operator.tag_id) == ([], TAG)


def test_new_tag_is_scanned_on_a_learned_route() -> None:
    operator = Operator(planned=False)
    operator.hand.at = FOREIGN
    operator.scan()
    assert operator.tags == [FOREIGN] * PASS_VIEWS


@pytest.mark.parametrize("state", [ScanState.BY_CAMERA, ScanState.SKIPPED])
def test_aiming_at_a_settled_cluster_only_shows_it(operator: Operator, state: ScanState) -> None:
    operator.set_state(NEXT, state)
    operator.hand.at = NEXT
    assert operator.play(operator.hand.hold(0.75)) is Guide.OTHER_TAG
    operator.scan()
    assert (operator.photos, operator.tag_id) == ([], NEXT)


def test_cluster_chosen_by_key_ends_the_pass_and_outranks_the_old_aim(operator: Operator) -> None:
    operator.play(operator.hand.hold(1))
    operator.tag_id = NEXT
    operator.set_state(TAG, ScanState.DISCARDED)
    assert operator.heard[-1] == PassEnded(TAG, 1)
    operator.scan()
    assert (operator.tags, operator.tag_id) == ([TAG], NEXT)
    operator.play(operator.hand.walk_to(None), operator.hand.walk_to(TAG), operator.hand.hold(1))
    assert operator.tags == [TAG, TAG]


def test_manual_mode_follows_tags_and_a_press_takes_a_single_photo(operator: Operator) -> None:
    operator.machine.set_live(True, is_automatic=False)
    assert operator.play(operator.hand.walk_to(NEXT), operator.hand.hold(2)) is Guide.PRESS
    operator.machine.press()
    operator.scan()
    assert (operator.tags, operator.heard) == ([NEXT], [])


def test_failed_photo_is_no_view_and_is_tried_again(operator: Operator) -> None:
    operator.play(operator.hand.hold(1), operator.hand.swing(17, 1))
    operator.is_saving = False
    operator.play(operator.hand.swing(2, 0.125))
    operator.is_saving = True
    operator.play(operator.hand.swing(61, 3))
    assert len(operator.photos) == PASS_VIEWS + 1
    assert operator.photos[2][2] - operator.photos[1][2] < 0.2
    assert operator.heard[-1] == PassEnded(TAG, PASS_VIEWS)


def test_photos_that_keep_failing_are_given_up(operator: Operator) -> None:
    operator.is_saving = False
    assert operator.play(operator.hand.hold(30)) is Guide.PRESS
    assert (len(operator.photos), operator.heard) == (MAX_FAILURES, [])


def test_press_is_dropped_if_the_camera_is_lost_and_previews_resume(operator: Operator) -> None:
    operator.machine.note_camera(is_ready=False)
    operator.machine.press()
    operator.machine.note_camera(is_ready=True)
    operator.obey()
    assert (operator.photos, operator.machine.camera) == ([], CameraState.READY)
    operator.scan()
    assert len(operator.photos) == PASS_VIEWS


def test_pass_ends_when_the_frames_stop(operator: Operator) -> None:
    operator.play(operator.hand.hold(1))
    for _ in range(20):
        operator.machine.note_preview(None)
        operator.obey()
    assert (operator.heard[-1], operator.machine.subject) == (PassEnded(TAG, 1), None)


def test_uncalibrated_camera_is_not_guided(operator: Operator) -> None:
    frames = ((replace(seen, calibration=None), at) for seen, at in operator.hand.hold(3))
    assert (operator.play(frames), operator.photos) == (Guide.NOTHING, [])
