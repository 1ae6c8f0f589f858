"""The capture machine's passes, its one more look, and its limits."""

import math
from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest
from support.factories.cues import RANGE, tag
from support.gestures import ARC, HALF_LOOP, LOOPS
from support.hand import FRAME_S, Frames, Hand, cover, stall

from fieldcam.camera.autocapture.machine import (
    MAX_FAILURES,
    MAX_PASSES,
    CaptureMachine,
    MoveTo,
    PassEnded,
    PassStarted,
    TakePhoto,
)
from fieldcam.camera.autocapture.orbit import ARC_VIEWS
from fieldcam.types import Floats, ScanState, Stop, WalkRoute
from fieldcam.types.aiming import (
    SUSPENDED_PREVIEWS,
    SUSPENDED_S,
    Cue,
    Guide,
    ImageMotion,
    PreviewResult,
    Relocalization,
)
from fieldcam.types.fruitlet_lists import PASS_VIEWS, FruitletList, NextStep, ScanOutcome
from fieldcam.types.state import CameraState

TAG, NEXT, FOREIGN = 11, 12, 99
OVAL = LOOPS["oval"]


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
        self.directions_deg: list[tuple[float, float]] = []
        """How far to the right and up the hand was at each exposure."""
        self.heard: list[PassStarted | PassEnded] = []
        self.cue = Cue(PreviewResult())
        self.recharge_s, self.is_saving = 0.0, True
        self.machine.on_camera_changed(is_ready=True)
        self.machine.set_live(True)
        self._tell()
        self.obey()

    def obey(self) -> None:
        for order in self.machine.pop_orders():
            if isinstance(order, MoveTo):
                self.tag_id = order.tag_id
            elif isinstance(order, TakePhoto):
                self.photos.append((order.tag_id, self.hand.yaw_deg, self.hand.time_s))
                self.directions_deg.append((self.hand.yaw_deg, self.hand.rise_deg))
                self.analyzing |= {self.tag_id} if self.is_saving else set()
                self.machine.on_photo_finished(self.is_saving)
            elif isinstance(order, PassStarted | PassEnded):
                self.heard.append(order)
        self._tell()

    def play(self, *moves: Frames) -> Guide:
        for seen, time_s in (each for move in moves for each in move):
            flashed_s = self.photos[-1][2] if self.photos else -math.inf
            cue = self.machine.on_preview(seen, time_s, time_s - flashed_s >= self.recharge_s)
            self.cue = cue or self.cue
            self.obey()
        return self.cue.guide

    def scan(self, degrees: float = 80, seconds: float = 4) -> None:
        self.play(self.hand.hold(1), self.hand.swing(degrees, seconds))
        self.play(self.hand.hold(0.5), self.hand.stay())

    def circle(self, path_deg: Floats = OVAL, seconds: float = 7) -> None:
        """Aim from the start of a path, and follow it."""
        self.hand.yaw_deg, self.hand.rise_deg = path_deg[0]
        self.play(self.hand.hold(1), self.hand.trace(path_deg, seconds))

    def answer(self, step: NextStep, is_usable: bool = True) -> None:
        """Finish the analysis of the current cluster's views."""
        outcome = ScanOutcome.MEASURED if is_usable else ScanOutcome.UNKNOWN
        turn_deg = 30 if step.is_move else 0
        self.lists[self.tag_id] = FruitletList(
            (), step, turn_deg, ("view",) * is_usable, outcome=outcome
        )
        self.set_state(self.tag_id, ScanState.MEASURED if is_usable else ScanState.TODO)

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
        self.machine.on_walk_changed(self.route, self.tag_id, listed, frozenset(self.analyzing))


@pytest.fixture
def operator() -> Operator:
    return Operator()


@pytest.mark.parametrize(("direction", "depth"), [(1, 1.0), (-1, 1.0), (1, 0.0), (1, 2.0)])
@pytest.mark.parametrize("seconds", [2, 4, 8])
def test_arc_takes_five_evenly_spaced_views_without_waiting_for_the_analysis(
    operator: Operator, seconds: float, direction: int, depth: float
) -> None:
    operator.hand.yaw_deg, operator.hand.depth = -40 * direction, depth
    operator.scan(80 * direction, seconds)
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, ARC_VIEWS, True)]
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
    assert set(operator.tags) == {TAG} and 3 <= len(operator.tags) <= ARC_VIEWS
    assert isinstance(operator.heard[-1], PassEnded)


@pytest.mark.parametrize("neighbor", [None, NEXT])
def test_glimpse_of_the_tag_starts_its_pass(operator: Operator, neighbor: int | None) -> None:
    hand = operator.hand
    operator.play(hand.swing(2.5, FRAME_S))
    hand.is_tag_readable, hand.neighbor = False, tag(neighbor) if neighbor else None
    operator.play(hand.swing(77.5, 3.875), hand.hold(2))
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
    assert len(operator.photos) == ARC_VIEWS and operator.angles_deg[-1] > 20


def measure_gap_deg(operator: Operator, path_deg: Floats) -> float:
    """Return how far a path gets from the nearest view."""
    offsets_deg = path_deg[:, None] - np.array(operator.directions_deg)
    return float(np.linalg.norm(offsets_deg, axis=2).min(axis=1).max())


@pytest.mark.parametrize("seconds", [3.5, 7, 14])
@pytest.mark.parametrize("shape", LOOPS)
def test_loop_of_any_shape_and_speed_gets_views_all_along(
    operator: Operator, shape: str, seconds: float
) -> None:
    hand = operator.hand
    hand.tremor, hand.tag_noise_deg, hand.turn_noise = 0.006, 2.0, 0.15
    operator.circle(LOOPS[shape], seconds)
    operator.play(hand.hold(1))
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, len(operator.photos), True)]
    assert 8 <= len(operator.photos) <= PASS_VIEWS and operator.photos[-1][2] > 1 + 0.7 * seconds
    assert measure_gap_deg(operator, LOOPS[shape]) < 32


@pytest.mark.parametrize("angle_deg", [45, 90, 270])
def test_arc_gets_five_views_in_any_direction(operator: Operator, angle_deg: float) -> None:
    way = np.cos(np.radians(angle_deg)), np.sin(np.radians(angle_deg))
    operator.circle(ARC[:, :1] * way, 4)
    operator.play(operator.hand.hold(2))
    assert operator.heard[-1] == PassEnded(TAG, ARC_VIEWS, True)


def test_arc_in_a_video_is_one_pass_although_no_result_arrives(
    operator: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operator, "_tell", lambda: None)
    operator.scan()
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, ARC_VIEWS, True)]


def test_half_loop_gets_a_view_at_its_end(operator: Operator) -> None:
    operator.circle(HALF_LOOP, 4)
    operator.play(operator.hand.hold(2))
    assert (
        operator.heard[-1] == PassEnded(TAG, 7, True) and measure_gap_deg(operator, HALF_LOOP) < 28
    )


@pytest.mark.parametrize("fault", ["unreadable", "flips", "flipped at first", "swings"])
def test_directions_are_known_despite_the_tag(operator: Operator, fault: str) -> None:
    hand = operator.hand
    hand.yaw_deg, hand.turn_noise = 20.0, 0.1
    hand.flip_rate = float(fault == "flipped at first")
    operator.play(hand.hold(1))
    hand.is_tag_readable = fault != "unreadable"
    hand.flip_rate = 0.4 if fault == "flips" else 0.0
    hand.card_deg = 10.0 if fault == "swings" else 0.0
    operator.play(hand.trace(OVAL[:300], 5), hand.hold(0.25))
    assert operator.cue.coverage is not None and len(operator.photos) >= 6
    true_deg = np.array(operator.directions_deg) - (20, 0)
    assert np.array(operator.cue.coverage.views_deg) == pytest.approx(true_deg, abs=12)


def test_card_that_swings_before_a_resting_camera_is_no_loop(operator: Operator) -> None:
    hand = operator.hand
    operator.play(hand.walk_to(TAG))
    hand.card_deg = 12.0
    operator.play(hand.hold(5))
    assert len(operator.photos) == 1
    operator.scan()
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, ARC_VIEWS, True)]


def test_pause_where_a_figure_eight_crosses_itself_does_not_end_it(operator: Operator) -> None:
    one, other = np.array_split(LOOPS["figure eight"], 2)
    operator.circle(one, 3.5)
    assert operator.play(operator.hand.hold(1.0)) is Guide.CIRCLE
    operator.play(operator.hand.trace(other, 3.5), operator.hand.hold(2))
    assert len(operator.photos) >= 7


@pytest.mark.parametrize("pause", [40, 120, 200, 300])
def test_pause_of_a_second_does_not_end_a_loop(operator: Operator, pause: int) -> None:
    hand = operator.hand
    operator.circle(OVAL[:pause], pause / 60)
    assert operator.play(hand.hold(1.25)) is Guide.CIRCLE
    operator.play(hand.trace(OVAL[pause:], 7 - pause / 60))
    assert operator.heard[-1] == PassEnded(TAG, PASS_VIEWS, True)
    assert measure_gap_deg(operator, OVAL) < 28


def test_slow_flash_gives_fewer_views_of_the_whole_loop_which_ends_on_coming_back(
    operator: Operator,
) -> None:
    operator.recharge_s = 1.5
    operator.circle()
    operator.play(operator.hand.hold(1))
    assert operator.heard[-1] in (PassEnded(TAG, 5, True), PassEnded(TAG, 6, True))
    assert measure_gap_deg(operator, OVAL) < 40


def test_screen_gets_the_directions_of_the_camera_and_its_views(operator: Operator) -> None:
    hand = operator.hand
    hand.yaw_deg = 0.0
    assert operator.play(hand.hold(1), hand.swing(-24, 2, rise_deg=18)) is Guide.CIRCLE
    coverage = operator.cue.coverage
    assert coverage is not None and coverage.camera_deg == pytest.approx((-24, 18), abs=2.5)
    assert np.array(coverage.views_deg) == pytest.approx(np.array(operator.directions_deg), abs=2)


@pytest.mark.parametrize(("degrees", "views"), [(14, 2), (30, 3), (40, 3)])
def test_short_arc_waits_for_more_and_is_interrupted_by_leaving(
    operator: Operator, degrees: float, views: int
) -> None:
    operator.scan(degrees, 2)
    assert operator.heard == [PassStarted(TAG)]
    operator.play(operator.hand.walk_to(None), operator.hand.hold(1))
    assert operator.heard[1:] == [PassEnded(TAG, views, False)]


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
    assert (operator.tags, operator.tag_id) == ([TAG] * ARC_VIEWS, TAG)


@pytest.mark.parametrize(("pan", "seconds"), [(1.0, 0.25), (1.0, 2.0), (0.4, 1.0)])
def test_walking_on_early_ends_the_pass(operator: Operator, pan: float, seconds: float) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1))
    operator.play(hand.walk_to(NEXT, pan, seconds))
    assert set(operator.tags) == {TAG}
    taken = len(operator.photos)
    operator.scan()
    assert operator.tags[taken:] == [NEXT] * ARC_VIEWS


@pytest.mark.parametrize("glances", [1, 3])
def test_glances_do_not_cost_the_pass(operator: Operator, glances: int) -> None:
    hand = operator.hand
    for _ in range(glances):
        operator.play(hand.hold(1), hand.walk_to(None), hand.hold(1))
        operator.set_state(TAG, ScanState.TODO)
        operator.play(hand.walk_to(TAG, -1.0))
    operator.scan()
    assert operator.heard[1::2] == [
        *[PassEnded(TAG, 1, False)] * glances,
        PassEnded(TAG, ARC_VIEWS, True),
    ]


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
    assert operator.play(operator.hand.hold(3)) is Guide.MOVE and len(operator.photos) == ARC_VIEWS
    operator.play(operator.hand.swing(-45, 2))
    assert len(operator.photos) == ARC_VIEWS + 1 and not operator.machine.advice.has_had_look
    operator.answer(NextStep.RIGHT)
    assert operator.play(operator.hand.swing(45, 2), operator.hand.hold(3)) is Guide.NOTHING
    assert len(operator.photos) == ARC_VIEWS + 1 and operator.machine.advice.has_had_look


@pytest.mark.parametrize(
    ("step", "way"),
    [(NextStep.UP, (0, 1)), (NextStep.DOWN, (0, -1)), (NextStep.LEFT, (-1, 0))],
)
def test_look_is_taken_in_the_direction_that_was_asked_for(
    operator: Operator, step: NextStep, way: tuple[int, int]
) -> None:
    operator.scan(72)
    operator.answer(step)
    assert operator.machine.advice.move == (step, 30)
    operator.play(operator.hand.swing(45 * way[0], 2, rise_deg=45 * way[1]))
    moved_deg = np.diff(operator.directions_deg, axis=0)[-1]
    assert moved_deg == pytest.approx(30 * np.array(way), abs=6)


def test_guide_tells_an_extra_view_from_a_pass(operator: Operator) -> None:
    assert operator.play(operator.hand.hold(0.25)) is Guide.HOLD
    operator.scan()
    operator.answer(NextStep.LEFT)
    operator.recharge_s = 100.0
    assert operator.play(operator.hand.swing(-45, 2)) is Guide.HOLD_FOR_VIEW


def test_way_to_a_look_is_counted_from_where_the_hand_ends_its_loop(operator: Operator) -> None:
    hand = operator.hand
    operator.circle(LOOPS["oval from the side and back"][:-30], 6)
    assert operator.heard[-1] == PassEnded(TAG, PASS_VIEWS, True)
    right_deg, up_deg = operator.directions_deg[-1]
    operator.answer(NextStep.DOWN)
    # The hand returns to the front, and then goes on to the left.
    hand.is_tag_readable = False
    operator.play(hand.swing(-hand.yaw_deg, 1, -hand.rise_deg), hand.swing(-30, 0.5))
    assert operator.play(hand.hold(2)) is Guide.MOVE and len(operator.photos) == PASS_VIEWS
    assert operator.machine.advice.apply(operator.lists[TAG]).next_step is NextStep.RIGHT
    operator.play(hand.swing(right_deg + 35, 2, up_deg - 30))
    assert operator.directions_deg[-1] == pytest.approx((right_deg, up_deg - 30), abs=8)


@pytest.mark.parametrize("step", [NextStep.DONE, NextStep.CONFIRM])
def test_scan_that_needs_no_view_gets_none(operator: Operator, step: NextStep) -> None:
    operator.scan()
    operator.answer(step)
    operator.scan(-80)
    assert len(operator.photos) == ARC_VIEWS


def test_scan_that_was_finished_by_key_gets_no_look_until_that_is_undone(
    operator: Operator,
) -> None:
    operator.scan()
    operator.answer(NextStep.LEFT)
    operator.machine.close_scan(TAG)
    operator.scan(-40)
    assert len(operator.photos) == ARC_VIEWS
    operator.machine.reopen_scan(TAG)
    operator.scan(20)
    assert len(operator.photos) == ARC_VIEWS + 1


def test_aiming_at_the_tag_again_leaves_a_list_that_needs_a_check(operator: Operator) -> None:
    operator.scan()
    operator.lists[TAG] = FruitletList(
        (), NextStep.CONFIRM, 0, ("view",), outcome=ScanOutcome.UNKNOWN
    )
    operator.set_state(TAG, ScanState.TODO)
    assert operator.lists[TAG].needs_check
    operator.hand.is_tag_readable = False
    operator.play(operator.hand.walk_to(FOREIGN))
    operator.hand.is_tag_readable = True
    assert operator.play(operator.hand.walk_to(TAG), operator.hand.hold(2)) is Guide.NOTHING
    assert len(operator.photos) == ARC_VIEWS


def test_unusable_pass_is_repeated_only_once(operator: Operator) -> None:
    for direction in (1, -1, 1, -1):
        operator.scan(80 * direction)
        operator.answer(NextStep.RETAKE, is_usable=False)
    assert len(operator.photos) == MAX_PASSES * ARC_VIEWS
    assert operator.play(operator.hand.hold(1)) is Guide.PRESS


@pytest.mark.integration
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
    assert operator.tags == [FOREIGN] * ARC_VIEWS


@pytest.mark.parametrize("state", [ScanState.MEASURED, ScanState.SKIPPED])
def test_aiming_at_a_settled_cluster_only_shows_it(operator: Operator, state: ScanState) -> None:
    operator.set_state(NEXT, state)
    operator.hand.at = NEXT
    assert operator.play(operator.hand.hold(0.75)) is Guide.OTHER_TAG
    operator.scan()
    assert (operator.photos, operator.tag_id) == ([], NEXT)


def test_cluster_chosen_by_key_ends_the_pass_and_outranks_the_old_aim(operator: Operator) -> None:
    operator.play(operator.hand.hold(1))
    operator.tag_id = NEXT
    operator.set_state(TAG, ScanState.TODO)
    assert operator.heard[-1] == PassEnded(TAG, 1, False)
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
    operator.play(operator.hand.swing(61, 3), operator.hand.hold(2))
    assert len(operator.photos) == ARC_VIEWS + 1
    assert operator.photos[2][2] - operator.photos[1][2] < 0.2
    assert operator.heard[-1] == PassEnded(TAG, ARC_VIEWS, True)


def test_photos_that_keep_failing_are_given_up(operator: Operator) -> None:
    operator.is_saving = False
    assert operator.play(operator.hand.hold(30)) is Guide.PRESS
    assert (len(operator.photos), operator.heard) == (MAX_FAILURES, [])


def test_press_is_dropped_if_the_camera_is_lost_and_previews_resume(operator: Operator) -> None:
    operator.machine.on_camera_changed(is_ready=False)
    operator.machine.press()
    operator.machine.on_camera_changed(is_ready=True)
    operator.obey()
    assert (operator.photos, operator.machine.camera) == ([], CameraState.READY)
    operator.scan()
    assert len(operator.photos) == ARC_VIEWS


def test_operator_is_at_a_cluster_only_once_the_camera_has_pointed_at_it(
    operator: Operator,
) -> None:
    answers = [operator.machine.is_at_cluster]
    operator.scan()
    answers.append(operator.machine.is_at_cluster)
    operator.tag_id = NEXT  # As if it had been chosen on the Route screen.
    operator.obey()
    assert [*answers, operator.machine.is_at_cluster] == [False, True, False]


def test_pass_ends_when_the_frames_stop(operator: Operator) -> None:
    operator.play(operator.hand.hold(1))
    for _ in range(SUSPENDED_PREVIEWS):
        operator.machine.on_preview(None)
        operator.obey()
    assert (operator.heard[-1], operator.machine.subject) == (PassEnded(TAG, 1, False), None)


def test_uncalibrated_camera_is_not_guided(operator: Operator) -> None:
    frames = ((replace(seen, calibration=None), at) for seen, at in operator.hand.hold(3))
    assert (operator.play(frames), operator.photos) == (Guide.NOTHING, [])


@pytest.mark.parametrize("fault", [cover, stall])
@pytest.mark.parametrize("start", [30, 120, 210])
def test_loop_goes_on_after_two_blind_seconds_once_its_tag_is_read(
    operator: Operator, fault: Callable[[Frames], Frames], start: int
) -> None:
    hand = operator.hand
    operator.circle(OVAL[:start], start / 40)
    taken = len(operator.photos)
    hand.is_tag_readable = False
    operator.play(fault(hand.trace(OVAL[start : start + 80], 2)))
    assert operator.play(hand.trace(OVAL[start + 80 : start + 100], 0.5)) is Guide.SUSPENDED
    assert len(operator.photos) == taken
    hand.is_tag_readable = True
    operator.play(hand.trace(OVAL[start + 100 :], (320 - start) / 40), hand.stay())
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, len(operator.photos), True)]
    assert len(operator.photos) >= 8


@pytest.mark.parametrize(("previews_ago", "views"), [(9, ARC_VIEWS), (3, 2)])
def test_pass_goes_on_only_after_a_match_with_the_last_followed_frame(
    operator: Operator, previews_ago: int, views: int
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), cover(hand.hold(1)))
    hand.is_tag_readable = False
    match = Relocalization(previews_ago, ImageMotion())
    operator.play((replace(seen, relocalization=match), at) for seen, at in hand.hold(FRAME_S))
    operator.play(hand.swing(58, 2))
    assert len(operator.photos) == views


@pytest.mark.parametrize(("degrees", "views", "is_complete"), [(22, 2, False), (60, 4, True)])
def test_suspended_pass_times_out_with_its_views(
    operator: Operator, degrees: float, views: int, is_complete: bool
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(degrees, 2), cover(hand.hold(SUSPENDED_S - 0.5)))
    assert operator.heard == [PassStarted(TAG)]
    operator.play(cover(hand.hold(1)))
    assert operator.heard[1:] == [PassEnded(TAG, views, is_complete)]


def match_by_chance(move: Frames) -> Frames:
    for seen, time_s in stall(move):
        yield replace(seen, motion=ImageMotion(is_certain=False)), time_s


@pytest.mark.parametrize("fault", [cover, stall, match_by_chance])
def test_unseen_walk_to_a_cluster_with_a_hidden_tag_takes_no_view(
    operator: Operator, fault: Callable[[Frames], Frames]
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), fault(hand.walk_to(None, seconds=1)))
    operator.scan()
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, 2, False)]


@pytest.mark.parametrize("fault", [cover, stall])
def test_suspended_pass_does_not_delay_the_next(
    operator: Operator, fault: Callable[[Frames], Frames]
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), fault(hand.walk_to(NEXT)), hand.hold(0.375))
    assert operator.tags == [TAG, TAG, NEXT]


def test_aim_that_wanders_with_the_tag_in_view_takes_no_view_and_keeps_the_pass(
    operator: Operator,
) -> None:
    hand = operator.hand
    operator.play(hand.hold(1))
    for seen, time_s in hand.swing(22, 1):
        aside = tag(TAG, hand.range_mm, hand.yaw_deg, aside_mm=110)
        operator.play(iter([(replace(seen, tags=(aside,)), time_s)]))
    assert len(operator.photos) == 1
    operator.play(hand.swing(58, 3), hand.stay())
    assert operator.heard == [PassStarted(TAG), PassEnded(TAG, len(operator.photos), True)]


def test_glimpse_of_the_old_tag_on_the_way_to_a_neighbor_takes_no_view(operator: Operator) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), cover(hand.walk_to(None)))
    hand.neighbor = tag(TAG, yaw_deg=-18, aside_mm=85)
    operator.play(stall(hand.hold(FRAME_S)), hand.walk_to(None, pan=0.3))
    operator.scan()
    assert operator.tags == [TAG, TAG]


def test_presses_cannot_complete_a_suspended_pass(operator: Operator) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(22, 1), cover(hand.walk_to(None)))
    for _ in range(3):
        operator.machine.press()
        operator.obey()
    assert operator.heard[1:] == [PassEnded(TAG, 2, False)]


def test_long_pan_after_a_blur_ends_the_pass_at_once(operator: Operator) -> None:
    hand = operator.hand
    operator.play(hand.hold(1), hand.swing(80, 2), cover(hand.hold(0.25)), hand.walk_to(None, 1.5))
    assert operator.heard[1:] == [PassEnded(TAG, ARC_VIEWS, True)]


def test_loop_gets_views_while_wind_hides_the_turns_and_no_tag_is_read(operator: Operator) -> None:
    hand = operator.hand
    operator.play(hand.hold(1))
    hand.is_tag_readable = False
    without_turn = ImageMotion(parallax=0.02)
    loop = hand.trace(OVAL, 7)
    operator.play((replace(seen, motion=without_turn), time_s) for seen, time_s in loop)
    assert operator.tags == [TAG] * 8
    assert operator.machine.passing == TAG


def test_tag_gives_the_direction_again_after_a_suspension(operator: Operator) -> None:
    """The camera crosses to the other side, where the tag's mirrored pose is the old direction."""
    hand = operator.hand
    hand.yaw_deg = 0
    operator.play(hand.hold(1), hand.swing(-35, 1), cover(hand.swing(70, 1.5)), hand.hold(0.5))
    assert operator.cue.coverage is not None
    right_deg, _ = operator.cue.coverage.camera_deg
    assert right_deg == pytest.approx(35, abs=5)
