"""The aiming cue computed from a preview, and when it triggers an automatic capture."""

from dataclasses import replace
from pathlib import Path

import pytest
from made.cues import good_cue, tag
from made.states import AIM, ROUTE, shown_with

from fieldcam.session.aiming import AutoCapture, has_advanced
from fieldcam.types import FARTHEST_MM, NEAREST_MM, ClusterState
from fieldcam.types.state import MAX_MOVED_MM, CameraState, Cue, WalkState, Zone, compute_cue

DUE = 12
assert AIM.tag_id == DUE


@pytest.mark.parametrize(
    ("range_mm", "zone"),
    [
        (NEAREST_MM - 1, Zone.NEAR),
        (NEAREST_MM, Zone.GOOD),
        (FARTHEST_MM, Zone.GOOD),
        (FARTHEST_MM + 1, Zone.FAR),
    ],
)
def test_the_tag_is_near_good_or_far(range_mm: float, zone: Zone) -> None:
    cue = compute_cue(DUE, [tag(DUE, range_mm)], None, flash_ready=True)
    assert (cue.zone, cue.range_mm) == (zone, range_mm)


def test_only_the_due_tag_counts() -> None:
    cue = compute_cue(DUE, [tag(17), tag(DUE, 400.0), tag(3)], None, flash_ready=True)
    assert (cue.visible_tags, cue.range_mm) == ((3, DUE, 17), 400.0)
    assert compute_cue(DUE, [tag(17)], None, flash_ready=True).zone is None
    assert compute_cue(DUE, [tag(DUE), tag(DUE)], None, flash_ready=True).zone is None


def test_where_none_is_due_any_one_tag_counts() -> None:
    first = compute_cue(None, [tag(17, 400.0)], None, flash_ready=True)
    assert first.in_view and first.range_mm == 400.0
    assert compute_cue(None, [tag(17, 400.0)], first, flash_ready=True).ready
    assert not compute_cue(None, [tag(17), tag(3)], None, flash_ready=True).in_view
    assert not compute_cue(None, [], None, flash_ready=True).in_view


def test_a_new_tag_is_not_taken_by_itself() -> None:
    automatic = AutoCapture(on=True)
    assert not automatic.is_eligible(replace(AIM, tag_id=None, learning=True))


@pytest.mark.parametrize(
    ("moved_mm", "still"), [(0.0, True), (MAX_MOVED_MM, True), (MAX_MOVED_MM + 0.1, False)]
)
def test_stillness_is_told_from_two_looks(moved_mm: float, still: bool) -> None:
    first = compute_cue(DUE, [tag(DUE, 440.0)], None, flash_ready=True)
    assert first.still is None and not first.ready
    second = compute_cue(DUE, [tag(DUE, 440.0 + moved_mm)], first, flash_ready=True)
    assert (second.still, second.ready) == (still, still)


def test_another_clusters_look_says_nothing_of_stillness() -> None:
    before = compute_cue(11, [tag(11), tag(DUE)], None, flash_ready=True)
    assert compute_cue(DUE, [tag(DUE)], before, flash_ready=True).still is None


def test_without_a_calibration_there_is_no_range() -> None:
    flat = replace(tag(DUE), translation_mm=None)
    cue = compute_cue(DUE, [flat], good_cue(DUE), flash_ready=True)
    assert (cue.zone, cue.still, cue.ready) == (None, None, False)


def test_the_flash_must_be_ready() -> None:
    assert good_cue(DUE).ready
    assert not replace(good_cue(DUE), flash_ready=False).ready


def fired(automatic: AutoCapture, cues: list[Cue], state: WalkState = AIM) -> list[bool]:
    return [automatic.should_fire(cue, state) for cue in cues]


GOOD, BAD = good_cue(DUE), Cue(DUE)


def test_it_fires_once_all_is_right_for_a_moment() -> None:
    automatic = AutoCapture(on=True)
    assert fired(automatic, [GOOD, BAD, GOOD, GOOD, GOOD, GOOD]) == [
        False, False, False, True, False, False,
    ]  # fmt: skip


def test_it_never_fires_twice_at_one_cluster() -> None:
    automatic = AutoCapture(on=True)
    assert fired(automatic, [GOOD, GOOD]) == [False, True]
    assert not any(fired(automatic, [GOOD] * 5))
    automatic.toggle()
    automatic.toggle()
    assert not any(fired(automatic, [GOOD] * 5))
    other = good_cue(21)
    assert fired(automatic, [other, other], replace(AIM, tag_id=21)) == [False, True]


@pytest.mark.parametrize("camera", [CameraState.LOST, CameraState.EXPOSING, CameraState.OPENING])
def test_it_waits_for_the_camera(camera: CameraState) -> None:
    assert not any(fired(AutoCapture(on=True), [GOOD] * 3, replace(AIM, camera=camera)))


def test_it_leaves_a_cluster_with_a_picture_alone(tmp_path: Path) -> None:
    state = replace(AIM, shown=shown_with(tmp_path))
    assert not any(fired(AutoCapture(on=True), [GOOD] * 3, state))


def test_it_fires_at_the_due_cluster_only() -> None:
    assert not any(fired(AutoCapture(on=True), [good_cue(11)] * 3))


def test_it_is_off_until_it_is_switched_on() -> None:
    automatic = AutoCapture()
    assert not any(fired(automatic, [GOOD] * 3))
    automatic.toggle()
    assert fired(automatic, [GOOD, GOOD]) == [False, True]


def moved(state: ClusterState, tag_id: int | None = 21) -> WalkState:
    """Return the next state, with tag 12 changed as given."""
    stops = tuple(replace(s, state=state) if s.tag_id == DUE else s for s in ROUTE.stops)
    return replace(AIM, tag_id=tag_id, route=replace(ROUTE, stops=stops))


def test_going_on_after_an_acceptance_is_told_from_the_states(tmp_path: Path) -> None:
    accepted = moved(ClusterState.ACCEPTED)
    assert has_advanced(AIM, accepted)
    assert not has_advanced(AIM, AIM)
    assert not has_advanced(AIM, moved(ClusterState.SKIPPED))
    assert not has_advanced(AIM, moved(ClusterState.ACCEPTED, None))
    assert not has_advanced(AIM, replace(accepted, shown=shown_with(tmp_path)))
    assert not has_advanced(moved(ClusterState.ACCEPTED, DUE), accepted)
