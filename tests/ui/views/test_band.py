"""The band's color, headline and sound for each state of a walk and each aim."""

from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, ROUTE, live_frame, shown_with, verdict, with_step
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import ReasonCode, ScanState, Status, WalkRoute
from fieldcam.types.aiming import Guide
from fieldcam.types.fruitlet_lists import FruitletList, NextStep
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState
from fieldcam.ui.views.band import Tone, Tune
from fieldcam.ui.views.walk_text import build_band, build_end_band, format_views

Look = tuple[Tone, str, Tune | None]


def look(state: WalkState, guide: Guide = Guide.NOTHING, tag_id: int = 12) -> Look:
    band = build_band(state, live_frame(guide, tag_id).cue)
    return band.tone, band.headline, band.tune


def ended(*states: ScanState) -> WalkState:
    """Return a walk with no cluster due, and the route's clusters in these states."""
    stops = tuple(replace(a, state=b) for a, b in zip(ROUTE.stops, states, strict=True))
    return replace(AIM, tag_id=None, next_tag=None, route=replace(ROUTE, stops=stops))


def test_each_step_of_a_scan(tmp_path: Path) -> None:
    done, asking = (verdict(tmp_path, Status.ACCEPT, fruitlets=count) for count in (5, 4))
    blurred = verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED)
    bare = replace(done, fruitlets=FruitletList((), NextStep.CONFIRM, used=("reading",)))
    expected: list[tuple[WalkState, Look]] = [
        (AIM, (Tone.PLAIN, "○ AIM", None)),
        (replace(AIM, space_warning="The disk will fill up."), (Tone.ASK, "○ AIM", None)),
        (replace(AIM, tag_id=None, learning=True), (Tone.PLAIN, "○ NEW TAG", None)),
        (replace(AIM, tag_id=22), (Tone.PLAIN, "○ SKIPPED", None)),
        (replace(AIM, camera=CameraState.EXPOSING), (Tone.BUSY, "● PHOTO", None)),
        (replace(AIM, shown=shown_with(tmp_path)), (Tone.BUSY, "● MEASURING", None)),
        (replace(AIM, shown=shown_with(tmp_path, is_discarded=True)), look(AIM)),
        (blurred, (Tone.BAD, "✗ RETAKE", Tune.ERROR)),
        (with_step(asking, NextStep.LEFT), (Tone.ASK, "◀ MOVE LEFT", Tune.LEFT)),
        (with_step(asking, NextStep.RIGHT), (Tone.ASK, "▶ MOVE RIGHT", Tune.RIGHT)),
        (with_step(asking, NextStep.UP), (Tone.ASK, "▲ MOVE UP", Tune.UP)),
        (with_step(asking, NextStep.DOWN), (Tone.ASK, "▼ MOVE DOWN", Tune.DOWN)),
        (asking, (Tone.ASK, "? CHECK", Tune.QUESTION)),
        (with_step(done, NextStep.CONFIRM), (Tone.ASK, "? CHECK", Tune.QUESTION)),
        (bare, (Tone.ASK, "? CHECK", Tune.QUESTION)),
        (done, (Tone.GOOD, "✓ DONE", Tune.DONE)),
    ]
    assert [look(state) for state, _ in expected] == [each for _, each in expected]


@pytest.mark.parametrize(
    ("guide", "tag_id", "expected"),
    [
        (Guide.FIND_TAG, 12, (Tone.PLAIN, "○ AIM", None)),
        (Guide.CLOSER, 12, (Tone.ASK, "+ CLOSER", Tune.CLOSER)),
        (Guide.FARTHER, 12, (Tone.ASK, "- BACK", Tune.FARTHER)),
        (Guide.HOLD, 12, (Tone.BUSY, "● HOLD STILL", None)),
        (Guide.HOLD_FOR_VIEW, 12, (Tone.BUSY, "● HOLD STILL", None)),
        (Guide.CIRCLE, 12, (Tone.BUSY, "● CIRCLE", None)),
        (Guide.PRESS, 12, (Tone.BUSY, "● READY", None)),
        (Guide.OTHER_TAG, 21, (Tone.BUSY, "● TAG 21", None)),
        (Guide.OTHER_TAG, 12, (Tone.PLAIN, "○ AIM", None)),
        (Guide.FOREIGN_TAG, 99, (Tone.ASK, "! OTHER TAG", None)),
    ],
)
def test_each_guide(guide: Guide, tag_id: int, expected: Look) -> None:
    assert look(AIM, guide, tag_id) == expected


@pytest.mark.parametrize("guide", Guide)
def test_a_fault_is_audible_and_outranks_the_aim(tmp_path: Path, guide: Guide) -> None:
    faults = {
        "✗ NO CAMERA": replace(AIM, camera=CameraState.LOST),
        "✗ NO ANALYSIS": replace(AIM, analysis=AnalysisStatus(AnalysisState.STOPPED)),
        "✗ NO CALIBRATION": replace(AIM, uncalibrated="There is no calibration."),
        "✗ NO SIZES": replace(AIM, shown=shown_with(tmp_path, failure="It hung.")),
    }
    for headline, state in faults.items():
        assert look(state, guide) == (Tone.BAD, headline, Tune.ERROR)
        assert build_band(state, None, "The disk is full.").headline == "✗ NOT SAVED"


def test_analysis_does_not_interrupt_a_pass(tmp_path: Path) -> None:
    measuring = replace(AIM, shown=shown_with(tmp_path))
    for state in (measuring, verdict(tmp_path, Status.ACCEPT, fruitlets=5)):
        assert look(state, Guide.CIRCLE) == (Tone.BUSY, "● CIRCLE", None)


def test_rig_without_previews_gets_the_same_cues_and_is_told_to_shoot(tmp_path: Path) -> None:
    for state in (AIM, with_step(verdict(tmp_path, Status.ACCEPT, fruitlets=4), NextStep.LEFT)):
        blind, live = build_band(state, None), build_band(state, live_frame().cue)
        assert "Space" in blind.sentence and "Space" not in live.sentence
        assert replace(blind, sentence="") == replace(live, sentence="")


def test_done_says_the_count_and_names_the_next_tag(tmp_path: Path) -> None:
    band = build_band(verdict(tmp_path, Status.ACCEPT), None)
    assert band.speech == "5, done" and "tag 21" in band.sentence


@pytest.mark.parametrize("is_planned", [True, False])
def test_last_list_asks_for_one_thing_at_a_time(tmp_path: Path, is_planned: bool) -> None:
    def list_requests(state: WalkState) -> list[str]:
        sentence = build_band(state, None).sentence
        return [word for word in ("Confirm the list", "#", "sync", "Next") if word in sentence]

    stops = tuple(replace(stop, state=ScanState.MEASURED, is_to_count=True) for stop in ROUTE.stops)
    done = verdict(tmp_path, Status.ACCEPT)
    done = replace(done, route=WalkRoute(stops, is_planned), next_tag=None, has_other_visit=True)
    confirmed = replace(done, fruitlets=replace(done.fruitlets, is_confirmed=True))
    counted_stops = tuple(replace(stop, is_counted=True) for stop in stops)
    counted = replace(confirmed, route=WalkRoute(counted_stops, is_planned))
    steps = done, confirmed, counted
    assert list(map(list_requests, steps)) == [["Confirm the list"], ["#"], ["sync"]]
    assert [look(state)[1] for state in steps] == ["? CHECK", "? CHECK", "✓ ALL DONE"]


def test_a_walk_is_not_all_done_while_marked_clusters_lack_their_count(tmp_path: Path) -> None:
    stops = tuple(replace(stop, state=ScanState.MEASURED, is_to_count=True) for stop in ROUTE.stops)
    state = replace(verdict(tmp_path, Status.ACCEPT), route=WalkRoute(stops, planned=True))
    band = build_end_band(state)
    assert band.headline == "? CHECK" and f"{len(stops)} lists to check at the" in band.sentence


def test_a_walk_is_not_all_done_while_a_list_needs_a_check(tmp_path: Path) -> None:
    first, *others = ended(*[ScanState.MEASURED] * 4).route.stops
    route = WalkRoute((replace(first, needs_check=True), *others), planned=True)
    band = build_band(replace(verdict(tmp_path, Status.ACCEPT), route=route, next_tag=None), None)
    assert (band.tone, band.headline) == (Tone.ASK, "? CHECK") and "Press Tab" in band.sentence


def test_an_open_retake_is_named_at_every_other_cluster(tmp_path: Path) -> None:
    stops = tuple(replace(stop, has_photos=stop.tag_id == 21) for stop in ROUTE.stops)
    assert "RETAKE tag 21" in build_band(replace(AIM, route=WalkRoute(stops)), None).sentence
    assert look(replace(AIM, route=WalkRoute(stops), tag_id=21))[:2] == (Tone.ASK, "✗ RETAKE")
    stops = tuple(
        replace(stop, state=ScanState.MEASURED) if stop.tag_id == 12 else stop for stop in stops
    )
    done = replace(verdict(tmp_path, Status.ACCEPT), route=WalkRoute(stops), next_tag=22)
    assert look(done)[:2] == (Tone.ASK, "✗ RETAKE 21") and done.due_tag == 21


def test_flaws_and_warnings_are_named(tmp_path: Path) -> None:
    drift = build_band(verdict(tmp_path, Status.CONFIRM, ReasonCode.CALIBRATION_DRIFT), None)
    assert drift.tone is Tone.ASK and ReasonCode.CALIBRATION_DRIFT in drift.sentence
    wrong = replace(verdict(tmp_path, Status.RETAKE, ReasonCode.WRONG_TAG), warnings=("Careful.",))
    assert "It is wrong_tag. Careful." in build_band(wrong, None).sentence


def test_all_done_only_if_nothing_was_left_out() -> None:
    done, skipped = ScanState.MEASURED, ScanState.SKIPPED
    band = build_band(ended(skipped, ScanState.WAITING, skipped, done), None)
    assert (band.tone, band.headline) == (Tone.ASK, "! END OF ROUTE")
    assert "Skipped: tags 11, 21. Not analyzed: tag 12." in band.sentence
    for is_later in (False, True):
        band = build_band(replace(ended(*[done] * 4), has_other_visit=is_later), None)
        assert (band.tone, band.headline) == (Tone.GOOD, "✓ ALL DONE")
        assert ("forecast" in band.sentence) is is_later


def test_only_a_measured_day_is_another_visit(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        first, visit = made.visit(), made.visit(2)
        made.accept(visit, 11)
        view = OpenVisit(store, visit)
        assert not view.build_state().has_other_visit
        made.accept(first, 11)
        assert view.build_state().has_other_visit


def test_the_reason_for_a_retake_stays_while_the_camera_is_held(tmp_path: Path) -> None:
    blurred = verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED)
    for guide in Guide.HOLD, Guide.HOLD_FOR_VIEW:
        assert look(blurred, guide)[:2] == (Tone.BAD, "✗ RETAKE")


def test_the_first_photo_of_a_pass_does_not_send_the_operator_on(tmp_path: Path) -> None:
    pending = replace(AIM, shown=shown_with(tmp_path), fruitlets=FruitletList())
    assert look(pending, Guide.HOLD) == look(AIM, Guide.HOLD)


def test_a_pass_is_announced_while_the_last_cluster_is_still_shown(tmp_path: Path) -> None:
    route = ended(*[ScanState.MEASURED] * 4).route
    measured = replace(verdict(tmp_path, Status.ACCEPT), route=route)
    cue = live_frame(Guide.HOLD, 21).cue
    assert build_band(measured, cue) == build_band(AIM, cue)


def test_a_scan_shows_how_many_views_remain(tmp_path: Path) -> None:
    listed = with_step(verdict(tmp_path, Status.ACCEPT, fruitlets=4), NextStep.LEFT).fruitlets
    first = replace(listed, fruitlets=tuple(replace(f, before=None) for f in listed.fruitlets))
    assert [format_views(each).count("□") for each in (listed, first)] == [1, 2]


def test_states_share_their_season_until_something_is_stored(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        view = OpenVisit(store, made.visit())
        first, second = view.build_state(), view.build_state()
        made.visit(2)
        assert first.season is second.season is not view.build_state().season
