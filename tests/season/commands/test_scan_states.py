"""A scan has one state, on which the route, the screen, the tables and the forecast agree."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.exchange import send_all
from support.factories.clusters import Sphere, later, ring, zigzag
from support.outcomes import read_counted, read_list
from support.requests import START_PREVIEW, apply, do
from support.scans import TAG_ID, add_views
from support.walks.live import open_walk_harness
from support.walks.stepped import SteppedWalk
from support.walks.stored import StoredWalk, raw_pair, small_store

from fieldcam.errors import AnalysisError
from fieldcam.season.commands.calipers import enter_caliper
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to, plan_shot, skip_cluster
from fieldcam.season.commands.undo import undo_last, undo_move_or_edit
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import Answer, Presence, ScanState

OTHER_CLUSTER = zigzag()
SHEET_MM = (11.5, 10.5, 10.0, 11.0, 9.0, 9.5)


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        add_views(walk, 0, ring())
        yield walk


def go_back(made: StoredWalk) -> OpenVisit:
    visit = OpenVisit(made.store, made.visit(4))
    apply(visit, do(go_to, TAG_ID))
    return visit


def get_state(visit: OpenVisit) -> ScanState:
    return visit.now.route.stops[0].state


def enter_sheet(visit: OpenVisit) -> None:
    for size_mm in SHEET_MM:
        apply(visit, do(enter_caliper, size_mm), is_approved=True)


def get_counted_sizes(visit: OpenVisit) -> tuple[float | None, ...]:
    return tuple(size_mm for _, size_mm in read_counted(visit).values())


@pytest.mark.integration
@pytest.mark.parametrize("by_camera", [True, False])
def test_skip_refuses_a_measured_cluster(made: StoredWalk, by_camera: bool) -> None:
    if by_camera:
        add_views(made, 4, later(ring()))
    else:
        enter_sheet(go_back(made))
    visit = go_back(made)
    before = read_counted(visit)
    with pytest.raises(CommandRefusedError):
        apply(visit, do(skip_cluster, TAG_ID))
    assert read_counted(visit) == before != {}


def test_skip_after_a_finished_scan_is_of_the_next_cluster(made: StoredWalk) -> None:
    visit = add_views(made, 4, later(ring()))
    before = visit.now.route
    apply(visit, do(skip_cluster, visit.build_state().due_tag))
    assert get_state(visit) is ScanState.MEASURED
    assert (visit.now.route.get_state(12), visit.now.tag_id) == (ScanState.SKIPPED, 21)
    apply(visit, do(undo_move_or_edit, visit.now.tag_id))
    assert (visit.now.route, visit.now.tag_id) == (before, 12)


def test_retake_and_skip_leave_out_a_measured_cluster(made: StoredWalk) -> None:
    visit = add_views(made, 4, later(ring()), 0)
    apply(visit, do(retake))
    apply(visit, do(skip_cluster, visit.build_state().due_tag))
    assert (get_state(visit), read_counted(visit)) == (ScanState.SKIPPED, {})


@pytest.mark.integration
def test_skip_settles_an_unknown_scan_and_its_views_stay_out(made: StoredWalk) -> None:
    visit = add_views(made, 4, OTHER_CLUSTER)
    apply(visit, do(skip_cluster, visit.build_state().due_tag))
    assert get_state(visit) is ScanState.SKIPPED
    enter_sheet(visit := go_back(made))
    assert (get_state(visit), get_counted_sizes(visit)) == (ScanState.MEASURED, SHEET_MM)


def test_undoing_a_photo_after_a_skip_restores_the_skip(made: StoredWalk) -> None:
    apply(go_back(made), do(skip_cluster, TAG_ID))
    visit = add_views(made, 4, later(ring()), 0)
    assert get_state(visit) is ScanState.MEASURED
    apply(visit, do(undo_last))
    assert get_state(visit) is ScanState.SKIPPED


def test_photo_that_was_being_taken_does_not_end_a_skip(made: StoredWalk) -> None:
    visit = go_back(made)
    shot = plan_shot(visit.now)
    apply(visit, do(skip_cluster, TAG_ID))
    made.store.save(raw_pair(99), visit.id, tag_expected=TAG_ID, requested_at=shot.logical_time)
    assert get_state(visit) is ScanState.SKIPPED


@pytest.mark.parametrize("spheres", [[], OTHER_CLUSTER])
def test_sheet_stands_while_the_scan_is_unknown(made: StoredWalk, spheres: list[Sphere]) -> None:
    enter_sheet(go_back(made))
    visit = add_views(made, 4, spheres)
    apply(visit, do(go_to, 12))
    assert (get_state(visit), get_counted_sizes(visit)) == (ScanState.MEASURED, SHEET_MM)


@pytest.mark.parametrize("first", [Answer.FALLEN, Answer.HIDDEN, 11.5])
def test_part_of_a_sheet_does_not_count(made: StoredWalk, first: Answer | float) -> None:
    visit = go_back(made)
    apply(visit, do(enter_caliper, first), is_approved=True)
    assert (get_state(visit), read_counted(visit)) == (ScanState.TODO, {})


@pytest.mark.integration
def test_cluster_that_lost_all_fruit_is_finished_without_a_photo(made: StoredWalk) -> None:
    visit = go_back(made)
    for number in read_list(visit.now.load_list(TAG_ID)):
        apply(visit, do(enter_caliper, Answer.FALLEN, number))
    assert get_state(visit) is ScanState.BARE
    assert list(read_counted(visit).values()) == [(Presence.FALLEN, None)] * 6


@pytest.mark.integration
def test_failed_analysis_does_not_keep_a_scan_open(made: StoredWalk) -> None:
    visit = add_views(made, 4, later(ring()))
    made.store.append(events.AnalysisFailure(made.take(visit.id, TAG_ID).key, "Error", "Crashed."))
    apply(visit, do(go_to, 12))
    assert get_state(visit) is ScanState.MEASURED
    assert all(get_counted_sizes(visit))


def test_scan_is_finished_if_its_last_analysis_fails_after_walking_on(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as harness:
        walk = SteppedWalk(harness)
        walk.plug(True)
        walk.send(START_PREVIEW)
        walk.scan(TAG_ID)
        walk.send(do(go_to, 12))
        for _ in range(4):
            walk.analyze()
        harness.analysis.waiting[-1].set_exception(AnalysisError("The analysis crashed."))
        walk.settle()
        assert walk.state.route.stops[0].state is ScanState.MEASURED
        assert len(walk.state.season.load_list(TAG_ID, walk.state.day).used) == 4


@pytest.mark.integration
def test_skip_does_not_cancel_a_scan_that_its_crew_did_not_know_of(
    made: StoredWalk, tmp_path_factory: pytest.TempPathFactory
) -> None:
    with small_store(tmp_path_factory.mktemp("other")) as store:
        send_all(made.store, store)
        visit = add_views(made, 4, later(ring()))
        other = go_back(StoredWalk(store))
        for _ in range(20):  # This makes the skip the later statement.
            store.append(events.VisitNoted(other.id, "Windy."))
        apply(other, do(skip_cluster, TAG_ID))
        send_all(store, made.store)
    assert get_state(visit) is ScanState.MEASURED and all(get_counted_sizes(visit))


@pytest.mark.parametrize(("answers", "is_finished"), [(5, False), (6, True)])
def test_answers_finish_a_scan_once_they_cover_the_cluster(
    made: StoredWalk, answers: int, is_finished: bool
) -> None:
    visit = go_back(made)
    for number, row in enumerate(visit.now.load_list(TAG_ID).fruitlets[:answers], 1):
        earlier = made.season.locate_refs(row.earlier_refs)
        answer = events.Missing(
            visit.id, TAG_ID, number=number, earlier=earlier, answer=Answer.FALLEN
        )
        made.store.append(answer)
    assert get_state(visit).is_known is is_finished
    assert len(read_counted(visit)) == (6 if is_finished else 0)


@pytest.mark.integration
def test_another_crews_ambiguous_scan_does_not_take_a_sheet_away(
    made: StoredWalk, tmp_path_factory: pytest.TempPathFactory
) -> None:
    with small_store(tmp_path_factory.mktemp("other")) as store:
        send_all(made.store, store)
        enter_sheet(visit := go_back(made))
        add_views(StoredWalk(store, range(500, 600)), 4, OTHER_CLUSTER)
        send_all(store, made.store)
    assert get_counted_sizes(visit) == SHEET_MM
