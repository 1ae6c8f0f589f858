"""The pilot decides when to take a photo and when to move to another cluster."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.cues import RANGE, seen, tag
from support.factories.states import AIM, ROUTE, shown_with

from fieldcam.session.pilot import (
    EDGE_ON_S,
    KEEP_CHOICE_S,
    MAX_PHOTOS,
    MAX_PHOTOS_IN_PLACE,
    STEADY_PER_S,
    Pilot,
)
from fieldcam.types import Action, ClusterState, TagPose
from fieldcam.types import commands as c
from fieldcam.types.aiming import Cue, Guide, PreviewResult
from fieldcam.types.scans import FruitletList, NextStep
from fieldcam.types.state import CameraState

CUE_S = 0.2
MOVING = 3 * STEADY_PER_S
FRONT, LEFT, RIGHT = (tag(11, yaw_deg=each) for each in (0, -35, 35))


class Walker:
    """A pilot at tag 11 on a fake clock, and a walk that obeys it and analyzes photos at once."""

    def __init__(self) -> None:
        self.pilot, self.now_s, self.guide = Pilot(), 0.0, Guide.NOTHING
        self.photos: list[int | None] = []
        self.next_step = NextStep.LEFT
        """What each photo leads to."""
        self._lists: dict[int | None, FruitletList] = {}
        stops = tuple(replace(stop, state=ClusterState.TODO) for stop in ROUTE.stops)
        self.state = replace(AIM, route=replace(ROUTE, stops=stops, planned=True))
        self.go_to(11)

    def go_to(self, tag_id: int | None) -> None:
        listed = self._lists.get(tag_id, FruitletList(next_step=NextStep.RETAKE))
        next_tag = self.state.route.next_tag(tag_id)
        self.state = replace(self.state, tag_id=tag_id, next_tag=next_tag, fruitlets=listed)
        self.pilot.note_state(self.state, self.now_s)

    def set_scan(self, state: ClusterState, step: NextStep) -> None:
        route, here = self.state.route, self.state.tag_id
        stops = tuple(replace(s, state=state) if s.tag_id == here else s for s in route.stops)
        self.state = replace(self.state, route=replace(route, stops=stops))
        self._lists[here] = FruitletList(next_step=step, used=("view",))
        self.go_to(here)

    def aim(
        self, *tags: TagPose, for_s: float = 0.6, motion: float = 0.0, flash: bool | None = True
    ) -> int:
        """Show the pilot these tags for a while, and return the number of photos taken."""
        before = len(self.photos)
        for _ in range(round(for_s / CUE_S)):
            self.now_s += CUE_S
            self.pilot.note_state(self.state, self.now_s)
            self.guide, command = self.pilot.observe(Cue(seen(*tags), motion, flash), self.now_s)
            if isinstance(command, c.OpenCluster):
                self.go_to(command.tag_id)
            elif command is not None:
                self.pilot.note_photo(self.state.tag_id)
                self.photos.append(self.state.tag_id)
                is_done = self.next_step is NextStep.DONE
                state = ClusterState.ACCEPTED if is_done else ClusterState.UNDECIDED
                self.set_scan(state, self.next_step)
        return len(self.photos) - before


@pytest.fixture
def walker() -> Walker:
    return Walker()


@pytest.fixture
def begun(walker: Walker) -> Walker:
    """A scan of tag 11 with one photo from the front."""
    assert walker.aim(FRONT, for_s=1.0) == 1
    return walker


def test_photo_is_taken_once_the_camera_is_steady(walker: Walker) -> None:
    assert not walker.aim(FRONT, for_s=1.0, motion=MOVING) and walker.guide is Guide.HOLD
    assert not walker.aim(FRONT, for_s=CUE_S)
    assert walker.aim(FRONT, for_s=2 * CUE_S) == 1


def test_each_new_angle_gets_one_photo(begun: Walker) -> None:
    between = tag(11, yaw_deg=17)  # This is worth a photo only after three wide angles.
    for view, photos in ((LEFT, 1), (LEFT, 0), (FRONT, 0), (between, 0), (RIGHT, 1), (between, 1)):
        begun.aim(view, motion=0.35)
        assert begun.aim(view) == photos


def test_tremor_neither_delays_nor_repeats_a_photo(walker: Walker) -> None:
    assert walker.aim(FRONT, motion=0.9 * STEADY_PER_S) == 1
    for yaw_deg in (-4, 5, -3, 4) * 10:
        assert not walker.aim(tag(11, yaw_deg=yaw_deg), motion=0.9 * STEADY_PER_S)
    assert walker.guide is Guide.MOVE


def test_wind_delays_a_photo_by_seconds_and_cannot_fill_the_disk(walker: Walker) -> None:
    assert not walker.aim(FRONT, for_s=2.0, motion=MOVING)
    assert walker.aim(FRONT, for_s=2.0, motion=MOVING) == 1
    walker.aim(FRONT, for_s=600.0, motion=MOVING)
    assert len(walker.photos) == MAX_PHOTOS


def test_pause_in_the_live_view_does_not_count_as_waiting_in_wind(walker: Walker) -> None:
    walker.aim(FRONT, motion=MOVING)
    walker.now_s += 60
    assert not walker.aim(FRONT, for_s=1.0, motion=MOVING)


def test_move_counts_even_if_the_tag_seems_not_to_have_turned(begun: Walker) -> None:
    begun.aim(FRONT, motion=MOVING)
    assert not begun.aim(FRONT, for_s=1.6)
    assert begun.aim(FRONT, for_s=10.0) == 1


@pytest.mark.parametrize("motion", [MOVING, 0.7])
def test_edge_on_card_does_not_stall_the_scan(begun: Walker, motion: float) -> None:
    begun.aim(motion=motion)
    assert begun.aim(for_s=10.0) == 1


@pytest.mark.parametrize(("motion", "for_s"), [(0.7, EDGE_ON_S), (0.0, 1.0)])
def test_no_tagless_photo_after_a_long_way_or_no_move(
    begun: Walker, motion: float, for_s: float
) -> None:
    assert not begun.aim(motion=motion, for_s=for_s) + begun.aim(for_s=10.0)
    assert begun.guide is Guide.FIND_TAG


def test_no_tagless_photo_after_passing_another_tag(begun: Walker) -> None:
    begun.aim(tag(12), motion=MOVING)
    assert not begun.aim(for_s=10.0) and begun.state.tag_id == 11


def test_first_photo_needs_the_tag_exactly_once(walker: Walker) -> None:
    walker.aim(FRONT, motion=MOVING)
    assert not walker.aim(for_s=3.0) + walker.aim(FRONT, tag(11, aside_mm=60), for_s=3.0)
    assert not walker.aim(tag(11, aside_mm=100), for_s=3.0)


def test_neighbor_in_view_is_ignored(walker: Walker) -> None:
    walker.aim(tag(12, RANGE.near_mm, aside_mm=45), FRONT, for_s=5.0)
    walker.aim(tag(12, aside_mm=120), for_s=5.0)
    assert (walker.photos, walker.state.tag_id) == ([11], 11)


@pytest.mark.parametrize(
    ("range_mm", "guide"), [(RANGE.near_mm - 1, Guide.FARTHER), (RANGE.far_mm + 1, Guide.CLOSER)]
)
def test_tag_must_be_in_range(walker: Walker, range_mm: float, guide: Guide) -> None:
    assert not walker.aim(tag(11, range_mm), for_s=5.0) and walker.guide is guide


def test_tag_in_the_background_is_not_followed(walker: Walker) -> None:
    walker.aim(tag(12, RANGE.far_mm + 1), for_s=5.0)
    walker.aim(tag(12))
    assert walker.state.tag_id == 11


def test_aiming_for_a_second_moves_on_in_any_order(walker: Walker) -> None:
    for tag_id in (22, 12, 21, 11):
        walker.aim(tag(tag_id), for_s=0.8)
        assert walker.state.tag_id != tag_id and walker.guide is Guide.OTHER_TAG
        walker.aim(tag(tag_id), for_s=1.0)
    assert walker.photos == [22, 12, 21, 11]


def test_announced_tag_is_followed_sooner(walker: Walker) -> None:
    walker.next_step = NextStep.DONE
    assert walker.aim(FRONT) == 1 and walker.pilot.has_just_finished
    walker.aim(tag(21))
    assert walker.state.tag_id == 11
    walker.aim(tag(12))
    assert walker.state.tag_id == 12 and not walker.pilot.has_just_finished


def test_unfinished_scan_resumes_at_a_new_angle(begun: Walker) -> None:
    begun.set_scan(ClusterState.ACCEPTED, NextStep.LEFT)  # Walking on finishes it for now.
    begun.aim(tag(12), for_s=2.0)
    assert not begun.aim(FRONT, for_s=3.0) and begun.guide is Guide.MOVE
    assert begun.aim(LEFT) == 1 and begun.photos == [11, 12, 11]


@pytest.mark.parametrize(
    ("state", "step"),
    [
        (ClusterState.ACCEPTED, NextStep.DONE),
        (ClusterState.UNDECIDED, NextStep.CONFIRM),
        (ClusterState.WAITING, NextStep.LEFT),
        (ClusterState.SKIPPED, NextStep.LEFT),
    ],
)
def test_scan_that_needs_no_view_gets_none(
    begun: Walker, state: ClusterState, step: NextStep
) -> None:
    begun.set_scan(state, step)
    assert not begun.aim(LEFT, for_s=5.0) and begun.guide is Guide.NOTHING


def test_scan_that_was_closed_gets_no_photo_until_that_is_undone(begun: Walker) -> None:
    begun.pilot.note_command(c.FinishScan(), 11)
    assert not begun.aim(LEFT, for_s=5.0)
    begun.pilot.note_command(c.UndoLast(), 11)
    assert begun.aim(LEFT) == 1


def test_camera_that_is_left_pointing_stops_flashing(walker: Walker) -> None:
    walker.next_step = NextStep.RETAKE
    assert walker.aim(FRONT, for_s=600.0) == MAX_PHOTOS_IN_PLACE and walker.guide is Guide.PRESS
    walker.aim(FRONT, motion=MOVING)
    assert walker.aim(FRONT) == 1


@pytest.mark.parametrize("command", [c.Retake(), c.UndoLast()], ids=repr)
def test_rejected_photo_is_retaken_after_a_moment(
    begun: Walker, command: c.Command, tmp_path: Path
) -> None:
    begun.aim(FRONT, for_s=5.0)
    begun.pilot.note_command(command, 11)
    begun.state = replace(begun.state, shown=shown_with(tmp_path, action=Action.RETAKE))
    assert not begun.aim(FRONT, for_s=0.8)
    assert begun.aim(FRONT) == 1


def test_manual_mode_follows_tags_but_takes_no_photo(walker: Walker) -> None:
    walker.pilot.is_automatic = False
    assert not walker.aim(tag(21), for_s=5.0)
    assert (walker.state.tag_id, walker.guide) == (21, Guide.PRESS)
    assert [walker.pilot.get_aimed_tag(walker.now_s + each) for each in (0, 2)] == [21, None]


@pytest.mark.parametrize("flash", [True, None])
def test_photo_waits_for_the_flash(walker: Walker, flash: bool | None) -> None:
    assert not walker.aim(FRONT, for_s=3.0, flash=False)
    assert walker.aim(FRONT, for_s=CUE_S, flash=flash) == 1


@pytest.mark.parametrize("camera", [CameraState.LOST, CameraState.EXPOSING, CameraState.OPENING])
def test_photo_waits_for_the_camera(walker: Walker, camera: CameraState) -> None:
    walker.state = replace(walker.state, camera=camera)
    assert not walker.aim(FRONT, for_s=3.0)


@pytest.mark.parametrize(("is_planned", "expected"), [(True, None), (False, 77)])
def test_new_tag_is_opened_only_on_a_learned_route(
    walker: Walker, is_planned: bool, expected: int | None
) -> None:
    walker.state = replace(walker.state, route=replace(walker.state.route, planned=is_planned))
    walker.go_to(None)
    walker.aim(tag(77), for_s=2.0)
    assert walker.state.tag_id == expected and (walker.guide is Guide.FOREIGN_TAG) is is_planned


@pytest.mark.parametrize(("step", "expected"), [(NextStep.LEFT, 11), (NextStep.DONE, 21)])
def test_cluster_chosen_by_key_outranks_the_old_aim(
    walker: Walker, step: NextStep, expected: int
) -> None:
    walker.next_step = step
    walker.aim(FRONT)
    walker.go_to(21)
    assert not walker.aim(FRONT, for_s=KEEP_CHOICE_S - 1) and walker.state.tag_id == 21
    walker.aim(FRONT, for_s=2.0)
    assert walker.state.tag_id == expected


def test_uncalibrated_camera_is_not_guided(walker: Walker) -> None:
    cue = Cue(PreviewResult((replace(FRONT, translation_mm=None, rotation=None),)))
    assert {walker.pilot.observe(cue, CUE_S * k) for k in range(9)} == {(Guide.NOTHING, None)}


def test_the_pilot_reports_how_much_of_the_turn_is_done(begun: Walker) -> None:
    begun.aim(tag(11, yaw_deg=14))
    assert begun.pilot.turned == pytest.approx(0.5, abs=0.1)
