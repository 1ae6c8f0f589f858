"""A walk asks for views until a cluster's fruitlet list is complete, and can always be ended."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.clusters import GROWN, Pose, Sphere, later, made_view, ring
from support.factories.cues import tag
from support.factories.results import encoded, make_analysis_result
from support.requests import (
    CONFIRM,
    SHOOT,
    START_PREVIEW,
    WALK_ON,
    Request,
    ask,
    do,
    keep_hidden,
    on,
    on_list,
    one_more,
)
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, GONE, TAG, Revisited, without
from support.walks.stored import FIRST_DAY, list_actions

from fieldcam.season.commands.captures import retake, write_note
from fieldcam.season.commands.checks import confirm_list
from fieldcam.season.commands.disk_space import TYPICAL_CAPTURE_BYTES
from fieldcam.season.commands.navigation import go_to, go_to_next_tree, step
from fieldcam.season.commands.questions import Growth
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.subject import TOO_LATE, CommandSubject, run_if_current
from fieldcam.season.commands.undo import undo_last
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.types import (
    Action,
    AnalysisResult,
    Flag,
    Presence,
    Reason,
    ReasonCode,
    ScanState,
    Status,
    Verdict,
)
from fieldcam.types.fruitlet_lists import MAX_VIEWS, MOVES, PASS_VIEWS, FruitletList, NextStep
from fieldcam.ui.views.band import Tune
from fieldcam.ui.views.walk_text import build_band
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.messages import (
    ApprovalRequested,
    Changed,
    Done,
    Previewed,
    Refused,
    Saved,
)
from fieldcam.workflows.walk.misdating import refile

pytestmark = pytest.mark.integration
ALL, NUMBER = later(ring()), 3
"""The fruitlets of the second visit, and the number of the one that `without` leaves out."""


def view(
    spheres: Sequence[Sphere], angle_deg: float = 0, tag_id: int = TAG, rise_deg: float = 0
) -> AnalysisResult:
    """Make a view from an angle to the right. It has no depth map, so no spot looks empty."""
    result = made_view("", spheres, Pose(orbit_deg=angle_deg, rise_deg=rise_deg)).result
    assert result.tag is not None
    return replace(result, tag=replace(result.tag, id=tag_id), tags_seen=(tag_id,), window=None)


def flawed(result: AnalysisResult, code: ReasonCode) -> AnalysisResult:
    return replace(result, verdict=Verdict(Status.RETAKE, (Reason(code, ""),)))


@pytest.fixture
def first(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as walk:
        walk.start()
        yield walk


@pytest.fixture
def second(tmp_path: Path) -> Iterator[WalkHarness]:
    """A walk after a visit on which the first cluster had six fruitlets."""
    with open_walk_harness(tmp_path, DAYS) as walk:
        Revisited(walk.made, "", walk.visit).photograph(walk.made.visit(), ring(), Pose())
        assert walk.start().fruitlets.count_before == 6
        yield walk


def list_finished(walk: WalkHarness) -> dict[int, Presence]:
    """Return each fruitlet's state on the last visit that the forecast would use."""
    *_, last = FruitletList(), *walk.made.season.load_lists(TAG).by_day.values()
    return {each.number: each.presence for each in last.fruitlets}


def list_unsettled(state: WalkState) -> list[int]:
    return [each.number for each in state.fruitlets.unsettled]


def test_first_visit_asks_for_three_angles(first: WalkHarness) -> None:
    listed = first.shoot(view(without(ring()))).fruitlets
    angle_deg = rise_deg = 0
    for _ in range(2):
        assert listed.next_step in MOVES
        right, up = MOVES[listed.next_step]
        angle_deg += right * listed.turn_deg
        rise_deg += up * listed.turn_deg
        listed = first.shoot(view(ring(), angle_deg, rise_deg=rise_deg)).fruitlets
    assert (listed.next_step, len(listed.used)) == (NextStep.DONE, 3)
    assert [each.diameter_mm for each in listed.fruitlets] == [9, 8.5, 7.5, 7, 6.5, 8]
    steps = [e.next_step for e in first.listener.events if isinstance(e, VerdictReady)]
    assert [step in MOVES for step in steps] == [True, True, False]
    # The middle view of a pass is searched in full again, in case the first one misled.
    assert [each.cluster_mm is None for _, each in first.analysis.asked] == [True, False, True]
    assert list_actions(first.made.season) == [Action.ACCEPT] * 3
    assert first.shoot().tag_id == 12


def enlarge_first(spheres: Sequence[Sphere], by_mm: float) -> list[Sphere]:
    first, *others = spheres
    assert first.diameter_mm is not None
    return [replace(first, diameter_mm=first.diameter_mm + by_mm), *others]


@pytest.mark.parametrize(
    ("spheres", "has_grown"),
    [
        (ring(), False),
        (enlarge_first(ring(), 1.2), False),
        (enlarge_first(ring(), 3.2), True),
        (later(ring()), True),
    ],
)
def test_growth_within_a_visit_questions_its_date(
    tmp_path: Path, spheres: Sequence[Sphere], has_grown: bool
) -> None:
    """The computer was off for days, and its clock has stood still."""
    with open_walk_harness(tmp_path) as walk:
        walk.start()
        for angle_deg in (0, 35, -35):
            before = walk.shoot(view(ring(), angle_deg)).fruitlets
        walk.live.close()
        walk.start()
        walk.after(do(go_to, TAG), Done)
        walk.analysis.outcomes.append(view(spheres, 15))
        question, _ = walk.after(SHOOT, ApprovalRequested)
        growth = walk.after(question.approve, VerdictReady)[1].question
        assert isinstance(growth, Growth) == has_grown
        if isinstance(growth, Growth):
            walk.live.close()
            refile(walk.store, walk.made.block, growth.day, growth.first, growth.day + timedelta(4))
            assert walk.now.load_list(TAG).used == before.used


def test_late_retake_spares_the_next_photo(first: WalkHarness) -> None:
    earlier = CommandSubject.from_state(first.shoot(view(ring())))
    current = CommandSubject.from_state(first.shoot(view(ring(), 20)))
    assert first.after(do(run_if_current, earlier, retake), Refused)[0].message == TOO_LATE
    assert list_actions(first.made.season) == [Action.ACCEPT] * 2
    first.after(do(run_if_current, current, retake), Done)
    assert list_actions(first.made.season) == [Action.ACCEPT, Action.RETAKE]


def test_views_from_one_angle_do_not_complete_a_first_visit(first: WalkHarness) -> None:
    assert all(first.shoot(view(ring(), each)).fruitlets.next_step in MOVES for each in range(3))


def test_later_visit_stops_once_each_fruitlet_is_sized(second: WalkHarness) -> None:
    listed = second.shoot(view(ALL)).fruitlets
    assert listed.next_step is NextStep.DONE
    assert [each.rate_mm_per_day for each in listed.fruitlets] == pytest.approx([GROWN / DAYS] * 6)
    second.after(WALK_ON, Done)
    second.after(do(go_to, TAG), Done)
    second.after(second.after(SHOOT, ApprovalRequested)[0].approve, Saved)


@pytest.mark.parametrize("presence", [Presence.FALLEN, Presence.SEEN])
def test_last_views_end_in_a_check(second: WalkHarness, presence: Presence) -> None:
    angles_deg = (0, 20, -20, 40, -40, 10, -10, 30, -30)
    *before, state = (second.shoot(view(without(ALL), each)) for each in angles_deg)
    assert all(each.fruitlets.next_step in MOVES for each in before)
    assert (len(state.fruitlets.used), state.fruitlets.next_step) == (PASS_VIEWS, NextStep.CONFIRM)
    assert list_unsettled(state) == [NUMBER] and f" {NUMBER} " in build_band(state, None).sentence
    if presence is Presence.SEEN:
        assert second.after(on(NUMBER, keep_hidden), Done)[1].fruitlets.next_step in MOVES
    _, state = second.after(CONFIRM, Done)
    assert (state.tag_id, state.fruitlets.next_step) == (TAG, NextStep.DONE)
    assert second.after(do(undo_last), Done)[1].fruitlets.needs_check
    assert list_actions(second.made.season, second.now.day) == [Action.ACCEPT] * PASS_VIEWS
    second.after(CONFIRM, Done)
    assert list_finished(second)[NUMBER] is presence


def test_sized_or_unknown_fruitlet_cannot_be_marked_missing(second: WalkHarness) -> None:
    before = second.shoot(view(without(ALL))).fruitlets
    for number in (1, 9):
        assert second.after(on(number, keep_hidden), Refused)[1].fruitlets == before


def test_cluster_that_lost_all_fruitlets_can_be_finished(second: WalkHarness) -> None:
    second.shoot(flawed(view([]), ReasonCode.NO_FRUITLETS))
    _, state = second.after(CONFIRM, Done)
    assert (state.fruitlets.next_step, state.fruitlets.on_tree) == (NextStep.DONE, 0)
    assert build_band(state, None).headline == "✓ BARE"
    state = second.shoot()
    assert state.tag_id == 12 and state.route.stops[0].state is ScanState.BARE
    assert set(list_finished(second).values()) == {Presence.FALLEN}


def test_incomplete_scan_counts_with_its_usable_views(first: WalkHarness) -> None:
    first.shoot(view(ring()))
    before = first.shoot(flawed(view(ring(), 30), ReasonCode.BLURRED))
    assert before.fruitlets.next_step is NextStep.RETAKE
    assert first.after(CONFIRM, Done)[1].fruitlets.next_step is NextStep.DONE
    assert list_actions(first.made.season) == [Action.ACCEPT, Action.RETAKE]
    assert list_finished(first) == dict.fromkeys(range(1, 7), Presence.SIZED)
    _, state = first.after(do(undo_last), Done)
    assert (state.tag_id, state.route, state.fruitlets) == (TAG, before.route, before.fruitlets)


def test_one_more_fruitlet_keeps_the_scan_going_until_a_view_finds_it(first: WalkHarness) -> None:
    *_, state = (first.shoot(view(without(ring()), each)) for each in (0, 30, -30))
    assert state.shown is not None and state.fruitlets.next_step is NextStep.DONE
    _, state = first.after(one_more(), Done)
    assert state.fruitlets.next_step in MOVES and list_unsettled(state) == [6]
    listed = first.shoot(view(ring(), 50)).fruitlets
    assert (listed.next_step, listed.on_tree) == (NextStep.CONFIRM, 6)
    assert (listed.fruitlets[-1].number, listed.fruitlets[-1].diameter_mm) == (6, 8.0)


@pytest.mark.parametrize("move", [do(step, 1), do(go_to, 21), do(go_to_next_tree)])
@pytest.mark.parametrize("is_pending", [False, True])
def test_scan_counts_after_walking_on(second: WalkHarness, move: Request, is_pending: bool) -> None:
    second.shoot(None if is_pending else view(without(ALL)))
    _, state = second.after(move, Done)
    if is_pending:
        assert list_actions(second.made.season, second.now.day) == [None]
        second.analysis.waiting[0].set_result(encoded(view(without(ALL))))
        assert second.listener.next(VerdictReady).next_step is None
        state = second.listener.next(Changed).state
    assert state.tag_id != TAG and state.route.stops[0].state is ScanState.MEASURED
    assert list_finished(second)[NUMBER] is Presence.NOT_SEEN


def test_scan_continues_after_a_restart(second: WalkHarness) -> None:
    before = second.shoot(view(without(ALL))).fruitlets
    second.live.close()
    second.listener = type(second.listener)()
    state = second.start()
    assert (state.tag_id, state.fruitlets) == (TAG, before)
    state = second.shoot(view(without(ALL, 4), 30))
    assert state.shown is not None and state.shown.capture.taken.view == 2
    assert (state.fruitlets.next_step, len(state.fruitlets.used)) == (NextStep.DONE, 2)


def test_photo_of_another_tag_adds_nothing(first: WalkHarness) -> None:
    before = first.shoot(view(without(ring()))).fruitlets
    listed = first.shoot(flawed(view(ring(), 30, tag_id=12), ReasonCode.WRONG_TAG)).fruitlets
    assert (listed.next_step, listed.used) == (NextStep.RETAKE, before.used)
    assert listed.numbers == before.numbers
    assert (
        list_actions(first.made.season) == [Action.ACCEPT, Action.RETAKE]
        and len(list_finished(first)) == 5
    )


def test_pointing_at_a_missing_fruitlet_gives_it_back_its_number(second: WalkHarness) -> None:
    state = second.shoot(view(without(ALL)))
    assert state.shown is not None and list_unsettled(state) == [NUMBER]
    found = replace(view(ALL).fruitlets[GONE], cluster=None, flags=(Flag.MANUAL,))
    second.analysis.outcomes.append(make_analysis_result([found]))
    listed = second.after(ask("measure_at", state.shown.id, found.center_px), Done)[1].fruitlets
    assert (listed.next_step, listed.on_tree) == (NextStep.CONFIRM, 6)
    assert listed.fruitlets[NUMBER - 1].rate_mm_per_day == pytest.approx(GROWN / DAYS)
    assert list_unsettled(second.after(do(undo_last), Done)[1]) == [NUMBER]


def test_scan_of_an_earlier_visit_can_be_confirmed(tmp_path: Path) -> None:
    """As after an import, the walk is on another day."""
    with open_walk_harness(tmp_path, DAYS + 2) as walk:
        cluster = Revisited(walk.made, "", walk.made.visit(DAYS))
        cluster.photograph(walk.made.visit(), ring(), Pose())
        cluster.photograph(cluster.visit, without(ALL), Pose(leaf_mm={"from": 8, "to": 40}))
        day = FIRST_DAY + timedelta(DAYS)
        walk.start()
        _, state = walk.after(on_list(confirm_list, True, day=day), Done)
        assert (state.tag_id, state.fruitlets.count_before) == (TAG, 5)
        walk.previews.tags = (tag(TAG),)
        walk.after(START_PREVIEW, Saved)  # Today's scan is still open.


@pytest.mark.parametrize(("clusters", "is_short"), [(2, True), (5, False)])
def test_operator_is_warned_if_the_route_will_not_fit_on_the_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, clusters: int, is_short: bool
) -> None:
    with open_walk_harness(tmp_path) as walk:
        free_bytes = int(clusters * MAX_VIEWS * TYPICAL_CAPTURE_BYTES)
        monkeypatch.setattr(DiskSpace, "free_bytes", free_bytes)
        state = walk.start()
    assert bool(state.space_warning) is is_short
    assert state.space_warning in build_band(state, None).sentence


def scan_first_cluster(walk: WalkHarness) -> WalkState:
    *_, state = (walk.shoot(view(ring(), each)) for each in (0, 35, -35))
    return state


def test_complete_scan_counts_and_stays_current(first: WalkHarness) -> None:
    state = scan_first_cluster(first)
    assert (state.tag_id, state.scan_state, state.next_tag) == (TAG, ScanState.MEASURED, 12)
    assert list_finished(first) == dict.fromkeys(range(1, 7), Presence.SIZED)


def test_shutter_button_alone_walks_from_cluster_to_cluster(first: WalkHarness) -> None:
    first.camera.next_preview = None
    first.send(START_PREVIEW)
    for tag_id in (11, 12):
        for angle_deg in (0, 35, -35):
            assert first.after(first.camera.press, Saved)[0].tag_id == tag_id
            first.analysis.waiting.pop().set_result(encoded(view(ring(), angle_deg, tag_id)))
            first.listener.next(VerdictReady)
            first.listener.next(Changed)
    assert list_actions(first.made.season) == [Action.ACCEPT] * 6


@pytest.mark.parametrize("command", [do(retake), do(undo_last)])
def test_shutter_retakes_the_rejected_last_photo_of_a_finished_scan(
    first: WalkHarness, command: Request
) -> None:
    scan_first_cluster(first)
    assert build_band(first.after(command, Done)[1], None).tune in [Tune(each) for each in MOVES]
    state = first.shoot(view(ring(), -35))
    assert (state.tag_id, state.fruitlets.next_step) == (TAG, NextStep.DONE)
    assert list_actions(first.made.season) == [
        Action.ACCEPT,
        Action.ACCEPT,
        Action.RETAKE,
        Action.ACCEPT,
    ]


def test_shutter_right_after_a_move_photographs_the_chosen_cluster(first: WalkHarness) -> None:
    scan_first_cluster(first)

    def queue_both() -> None:
        first.send(do(go_to, 21))
        first.send(SHOOT)

    first.store.transact(queue_both)  # The move cannot end before the shutter is queued.
    assert first.listener.next(Saved).tag_id == 21


def test_undo_rejects_one_photo_after_another_across_clusters(first: WalkHarness) -> None:
    scan_first_cluster(first)
    first.shoot(view(ring(), 0, tag_id=12))
    kept, rejected = Action.ACCEPT, Action.RETAKE
    steps = [
        (12, [kept, kept, kept, rejected]),
        (11, [kept, kept, rejected, rejected]),
        (11, [kept, rejected, rejected, rejected]),
        (11, [rejected] * 4),
    ]
    for tag_id, actions in steps:
        done, state = first.after(do(undo_last), Done)
        assert done.message == f"Undone: the photo on tag {tag_id}."
        assert (state.tag_id, list_actions(first.made.season)) == (tag_id, actions)
    first.after(do(undo_last), Refused)
    assert scan_first_cluster(first).scan_state is ScanState.MEASURED


def test_undo_takes_back_photos_and_answers_in_order(second: WalkHarness) -> None:
    second.shoot(view(without(ALL)))
    second.after(do(write_note, "hail"), Done)
    second.shoot()
    assert "the photo" in second.after(do(undo_last), Done)[0].message
    second.analysis.waiting[0].set_result(encoded(view(ALL, 30)))
    second.listener.next(VerdictReady)
    assert "note" in second.after(do(undo_last), Done)[0].message
    assert list_actions(second.made.season, second.now.day) == [Action.ACCEPT, Action.RETAKE]


def test_shutter_photographs_the_cluster_that_the_camera_points_at(
    first: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.camera.autocapture.orbit.Aim.steady_s", 0.0)
    first.previews.tags = (tag(21),)
    first.send(ask("set_preview", True, False))
    first.listener.next(Previewed)
    assert first.after(SHOOT, Saved)[0].tag_id == 21


def test_shutter_does_not_guess_the_next_cluster_if_the_live_preview_shows_no_tag(
    first: WalkHarness,
) -> None:
    first.send(START_PREVIEW)
    first.listener.next(Previewed)
    scan_first_cluster(first)
    assert first.after(SHOOT, ApprovalRequested)[1].tag_id == TAG
