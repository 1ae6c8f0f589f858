"""A scan is measured by the camera or by calipers, and never by both."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import Pose, Sphere, later, made_view, ring, zigzag
from support.factories.results import encoded
from support.outcomes import read_counted
from support.requests import apply, do, keep_hidden, on, on_list, one_more
from support.scans import TAG_ID, add_views
from support.walks.stored import StoredWalk, raw_pair, small_store

from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import call_bare
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import build_record, forecast_block, load_clusters
from fieldcam.types import Answer, Presence, ScanState, SizeSource
from fieldcam.workflows.evaluation.comparison import compare_block

SMALLEST = 4
"""The ID of the fruitlet of 6.5 mm, which is number 6 if it is listed on the first visit."""
SIZED = Presence.SIZED


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def scan(made: StoredWalk, day: int, spheres: list[Sphere], *orbits_deg: float) -> OpenVisit:
    visit = add_views(made, day, spheres, *orbits_deg)
    apply(visit, do(go_to, TAG_ID))
    return visit


def circle(made: StoredWalk, day: int, spheres: list[Sphere], pass_id: int) -> OpenVisit:
    """Store a pass of five views, and return the visit, whose scan is still open."""
    visit = OpenVisit(made.store, made.visit(day))
    for orbit_deg in (0, -18, 18, -36, 36):
        result = made_view("", spheres, Pose(orbit_deg=orbit_deg + pass_id)).result
        assert result.tag is not None
        raw = raw_pair(100 * pass_id + orbit_deg)
        key = made.store.save(raw, visit=visit.id, tag_expected=TAG_ID, pass_id=pass_id).key
        read = replace(result, tag=replace(result.tag, id=TAG_ID))
        made.store.save_result(key, encoded(read), 1.0)
    return visit


def test_still_there_persists_like_others_of_its_size(made: StoredWalk) -> None:
    scan(made, 0, ring())
    grown = [replace(e, diameter_mm=(e.diameter_mm or 0) + 3) for e in ring(without=SMALLEST)]
    visit = scan(made, 4, grown, 0)
    unanswered_pct = forecast_block(made.season).report.forecast.set_pct
    assert unanswered_pct == pytest.approx(100 * 5 / 6)
    apply(visit, on(6, keep_hidden))
    assert read_counted(visit)[6] == (Presence.SEEN, None)
    assert forecast_block(made.season).report.forecast.set_pct == pytest.approx(100)


def fill_sheet(visit: OpenVisit, *values: float | Answer) -> None:
    """Enter the rows in order, and finish the sheet."""
    for request in *(do(enter_caliper, value) for value in values), do(finish_calipers):
        apply(visit, do(go_to, TAG_ID))
        apply(visit, request, is_approved=True)


def list_rates(visit: OpenVisit) -> list[float | None]:
    return [row.rate_mm_per_day for row in visit.now.load_list(TAG_ID).fruitlets]


@pytest.mark.parametrize("value", [12.0, *Answer])
def test_sheet_beside_photos_changes_no_list_and_no_count(
    made: StoredWalk, value: float | Answer
) -> None:
    fill_sheet(OpenVisit(made.store, made.visit(0)), 9.0, 8.5, 8.0, 7.5, 7.0)
    visit = scan(made, 4, later(ring((9.0, 8.0, 7.5, 8.5, None, 7.0))))
    before = visit.now.load_list(TAG_ID), build_record(made.season, load_clusters(made.season))
    assert not any(list_rates(visit)) and before[0].count(Presence.SEEN) == 1
    apply(visit, do(enter_caliper, value), is_approved=True)
    assert visit.now.load_list(TAG_ID) == before[0]
    fill_sheet(visit, *[value] * 5, 11.0)
    after = visit.now.load_list(TAG_ID), build_record(made.season, load_clusters(made.season))
    assert after == before


def test_evaluation_reads_the_sheet_beside_photos(made: StoredWalk) -> None:
    fill_sheet(scan(made, 0, ring()), 6.6, 7.1, 7.6, 8.1, 8.6, 9.1)
    errors_mm = [pair.camera - pair.calipers for pair in compare_block(made.season).sizes]
    assert errors_mm == pytest.approx([-0.1] * 6)


def test_sheet_beside_discarded_photos_counts_only_if_it_is_finished_again(
    made: StoredWalk,
) -> None:
    scan(made, 0, ring())
    visit = circle(made, 4, later(ring()), 1)
    fill_sheet(visit, *[10.0] * 6)
    for request in do(go_to, TAG_ID), do(retake):
        apply(visit, request)
    assert visit.now.route.get_state(TAG_ID).is_due and not read_counted(visit)
    apply(visit, do(finish_calipers))
    assert list(read_counted(visit).values()) == [(SIZED, 10.0)] * 6
    assert list_rates(visit) == [None] * 6


def test_finished_sheet_replaces_an_unknown_scan_with_the_earlier_fruitlets(
    made: StoredWalk,
) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, zigzag(13.0, 0.5))
    apply(visit, do(enter_caliper, 11.0))
    assert read_counted(visit) == {}
    fill_sheet(visit, 10.5, 10.0, 9.5, 9.0, 8.5)
    assert list_rates(visit) == pytest.approx([0.5] * 6)


def test_loop_takes_the_place_of_a_sheet(made: StoredWalk) -> None:
    visit = OpenVisit(made.store, made.visit(0))
    fill_sheet(visit, 10.5, 6.0)
    circle(made, 0, ring(), 1)
    listed = visit.now.load_list(TAG_ID)
    assert (listed.source, listed.present) == (SizeSource.CAMERA, 6)


def test_list_that_was_called_bare_stays_so_beside_a_sheet(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    fill_sheet(visit, *[10.0] * 6)
    apply(visit, on_list(call_bare, tag_id=TAG_ID))
    assert visit.now.route.get_state(TAG_ID) is ScanState.BARE


@pytest.mark.integration
def test_entries_follow_their_fruit_when_the_earlier_loop_is_taken_again(made: StoredWalk) -> None:
    first = circle(made, 0, ring((9.0, 8.9, 7.5)), 1)
    second = OpenVisit(made.store, made.visit(4))
    fill_sheet(second, 13.0, 9.0, 8.0)
    for request in do(go_to, TAG_ID), do(retake):
        apply(first, request)
    circle(made, 0, ring((8.9, 9.0, 7.5)), 2)
    assert list_rates(second) == pytest.approx([0, 4.1 / 4, 0.5 / 4], abs=1e-3)
    apply(second, do(go_to, TAG_ID))
    apply(second, do(enter_caliper, 9.4, 1))
    assert list_rates(second) == pytest.approx([0.1, 4.1 / 4, 0.5 / 4], abs=1e-3)


def test_hidden_fruitlet_takes_a_size_on_the_next_sheet(made: StoredWalk) -> None:
    apply(scan(made, 0, ring(without=SMALLEST)), one_more())
    visit = OpenVisit(made.store, made.visit(4))
    fill_sheet(visit, 11.0, 10.5, 10.0, 9.5, 9.0, 8.5)
    assert read_counted(visit)[6] == (SIZED, 8.5) and len(read_counted(visit)) == 6
    assert not visit.now.load_list(TAG_ID).disagreements
