"""The aiming cue computed from a preview, and when it triggers an automatic capture."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.cues import RANGE, good_cue, make_fruitlets, seen, tag
from support.factories.states import AIM, ROUTE, shown_with

from fieldcam.session.aiming import MAX_EXTRA_PREVIEWS, AutoCapture, has_advanced
from fieldcam.types import ClusterState, Expectation
from fieldcam.types.state import MAX_MOVED_MM, CameraState, Cue, WalkState, Zone, compute_cue

DUE = 12
assert AIM.tag_id == DUE


@pytest.mark.parametrize(
    ("range_mm", "zone"),
    [
        (RANGE.near_mm - 1, Zone.NEAR),
        (RANGE.near_mm, Zone.GOOD),
        (RANGE.far_mm, Zone.GOOD),
        (RANGE.far_mm + 1, Zone.FAR),
    ],
)
def test_tag_range_is_classified_as_near_good_or_far(range_mm: float, zone: Zone) -> None:
    cue = compute_cue(Expectation(DUE), seen(tag(DUE, range_mm)), None, flash_ready=True)
    assert (cue.zone, cue.range_mm) == (zone, range_mm)


def test_only_expected_tag_counts() -> None:
    cue = compute_cue(
        Expectation(DUE), seen(tag(17), tag(DUE, 400.0), tag(3)), None, flash_ready=True
    )
    assert (cue.visible_tags, cue.range_mm) == ((3, DUE, 17), 400.0)
    assert compute_cue(Expectation(DUE), seen(tag(17)), None, flash_ready=True).zone is None
    assert (
        compute_cue(Expectation(DUE), seen(tag(DUE), tag(DUE)), None, flash_ready=True).zone is None
    )


def test_any_single_tag_counts_if_none_is_expected() -> None:
    first = compute_cue(Expectation(), seen(tag(17, 400.0)), None, flash_ready=True)
    assert first.in_view and first.range_mm == 400.0
    assert compute_cue(Expectation(), seen(tag(17, 400.0)), first, flash_ready=True).ready
    assert not compute_cue(Expectation(), seen(tag(17), tag(3)), None, flash_ready=True).in_view
    assert not compute_cue(Expectation(), seen(), None, flash_ready=True).in_view


def test_new_tag_is_not_captured_automatically() -> None:
    automatic = AutoCapture(on=True)
    assert not automatic.is_eligible(replace(AIM, tag_id=None, learning=True))


@pytest.mark.parametrize(
    ("moved_mm", "still"), [(0.0, True), (MAX_MOVED_MM, True), (MAX_MOVED_MM + 0.1, False)]
)
def test_stillness_needs_two_previews(moved_mm: float, still: bool) -> None:
    first = compute_cue(Expectation(DUE), seen(tag(DUE, 440.0)), None, flash_ready=True)
    assert first.still is None and not first.ready
    second = compute_cue(
        Expectation(DUE), seen(tag(DUE, 440.0 + moved_mm)), first, flash_ready=True
    )
    assert (second.still, second.ready) == (still, still)


def test_stillness_ignores_preview_of_other_cluster() -> None:
    before = compute_cue(Expectation(11), seen(tag(11), tag(DUE)), None, flash_ready=True)
    assert compute_cue(Expectation(DUE), seen(tag(DUE)), before, flash_ready=True).still is None


def test_without_a_calibration_there_is_no_range() -> None:
    flat = replace(tag(DUE), translation_mm=None)
    cue = compute_cue(Expectation(DUE), seen(flat), good_cue(DUE), flash_ready=True)
    assert (cue.zone, cue.still, cue.ready) == (None, None, False)


def test_the_flash_must_be_ready() -> None:
    assert good_cue(DUE).ready
    assert not replace(good_cue(DUE), flash_ready=False).ready


def feed_cues(automatic: AutoCapture, cues: list[Cue], state: WalkState = AIM) -> list[bool]:
    return [automatic.should_fire(cue, state) for cue in cues]


GOOD, BAD = good_cue(DUE), Cue(DUE)


def test_auto_capture_fires_after_steady_good_cues() -> None:
    automatic = AutoCapture(on=True)
    assert feed_cues(automatic, [GOOD, BAD, GOOD, GOOD, GOOD, GOOD]) == [
        False, False, False, True, False, False,
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("count", "before", "is_lacking"),
    [(4, 5, True), (5, 5, False), (6, 5, False), (0, None, True), (1, None, False), (0, 0, False)],
)
def test_auto_capture_waits_briefly_for_the_full_count(
    count: int, before: int | None, is_lacking: bool
) -> None:
    cue = replace(GOOD, fruitlets=make_fruitlets(*[8.0] * count), previous_count=before)
    fired = feed_cues(AutoCapture(on=True), [cue] * 20)
    assert fired.index(True) == 1 + MAX_EXTRA_PREVIEWS * is_lacking


def test_auto_capture_fires_as_soon_as_the_missing_fruitlet_appears() -> None:
    four, five = (
        replace(GOOD, fruitlets=make_fruitlets(*[8.0] * count), previous_count=5)
        for count in (4, 5)
    )
    assert feed_cues(AutoCapture(on=True), [four, four, four, five]) == [False, False, False, True]


def test_auto_capture_fires_once_per_cluster() -> None:
    automatic = AutoCapture(on=True)
    assert feed_cues(automatic, [GOOD, GOOD]) == [False, True]
    assert not any(feed_cues(automatic, [GOOD] * 5))
    automatic.toggle()
    automatic.toggle()
    assert not any(feed_cues(automatic, [GOOD] * 5))
    other = good_cue(21)
    assert feed_cues(automatic, [other, other], replace(AIM, tag_id=21)) == [False, True]


@pytest.mark.parametrize("camera", [CameraState.LOST, CameraState.EXPOSING, CameraState.OPENING])
def test_auto_capture_waits_for_camera(camera: CameraState) -> None:
    assert not any(feed_cues(AutoCapture(on=True), [GOOD] * 3, replace(AIM, camera=camera)))


def test_auto_capture_skips_cluster_with_capture(tmp_path: Path) -> None:
    state = replace(AIM, shown=shown_with(tmp_path))
    assert not any(feed_cues(AutoCapture(on=True), [GOOD] * 3, state))


def test_auto_capture_fires_only_at_expected_cluster() -> None:
    assert not any(feed_cues(AutoCapture(on=True), [good_cue(11)] * 3))


def test_auto_capture_is_off_by_default() -> None:
    automatic = AutoCapture()
    assert not any(feed_cues(automatic, [GOOD] * 3))
    automatic.toggle()
    assert feed_cues(automatic, [GOOD, GOOD]) == [False, True]


def make_next_state(state: ClusterState, tag_id: int | None = 21) -> WalkState:
    """Return the next state, with tag 12 changed as given."""
    stops = tuple(replace(s, state=state) if s.tag_id == DUE else s for s in ROUTE.stops)
    return replace(AIM, tag_id=tag_id, route=replace(ROUTE, stops=stops))


def test_acceptance_is_detected_from_state_change(tmp_path: Path) -> None:
    accepted = make_next_state(ClusterState.ACCEPTED)
    assert has_advanced(AIM, accepted)
    assert not has_advanced(AIM, AIM)
    assert not has_advanced(AIM, make_next_state(ClusterState.SKIPPED))
    assert not has_advanced(AIM, make_next_state(ClusterState.ACCEPTED, None))
    assert not has_advanced(AIM, replace(accepted, shown=shown_with(tmp_path)))
    assert not has_advanced(make_next_state(ClusterState.ACCEPTED, DUE), accepted)
