"""A count by eye is compared with what the camera listed unaided."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.exchange import send_all
from support.factories.clusters import later, made_scan, ring
from support.factories.results import encoded
from support.requests import Request, apply, do, on, on_list, one_more
from support.scans import TAG_ID, add_views
from support.walks.grown import photograph
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.calipers import enter_caliper
from fieldcam.season.commands.captures import correct_tag
from fieldcam.season.commands.checks import add_hidden, confirm_list, remove, reopen
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import ApprovalRequiredError, CommandRefusedError
from fieldcam.season.commands.navigation import go_to, skip_cluster
from fieldcam.season.commands.undo import undo_in_cluster, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import (
    build_record,
    check_lists,
    forecast_block,
    load_clusters,
)
from fieldcam.storage.journal.events import ResultChosen
from fieldcam.ui.views.walk_text import build_band


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path / "laptop") as store:
        yield StoredWalk(store)


@pytest.fixture
def visit(made: StoredWalk) -> OpenVisit:
    """A second visit, whose finished scan lists five fruitlets."""
    add_views(made, 0, ring()[:5])
    second = add_views(made, 4, later(ring()[:5]))
    apply(second, do(go_to, TAG_ID))
    return second


def count(fruitlets: int) -> Request:
    return do(lambda visit: enter_count(visit, TAG_ID, visit.now.day, fruitlets))


def read_count(visit: OpenVisit) -> tuple[int, int | None] | None:
    """Return the count and the length of the unaided list, or None without a count."""
    season = visit.now.season
    record = build_record(season, load_clusters(season))
    scan = TAG_ID, visit.now.day
    if scan not in record.counts:
        return None
    assert record.counts[scan].is_chosen
    return record.counts[scan].fruitlets, record.unaided[scan]


@pytest.mark.integration
@pytest.mark.parametrize(("is_at_tree", "expected"), [(True, (6, 5)), (False, None)])
def test_a_list_that_is_confirmed_at_the_tree_is_a_count(
    visit: OpenVisit, is_at_tree: bool, expected: tuple[int, int] | None
) -> None:
    assert visit.now.route.uncounted == [TAG_ID]
    apply(visit, one_more())
    apply(visit, on_list(confirm_list, is_at_tree))
    assert read_count(visit) == expected
    assert visit.now.route.uncounted == ([] if is_at_tree else [TAG_ID])


@pytest.mark.integration
def test_repairing_the_list_or_correcting_the_count_keeps_the_comparison(visit: OpenVisit) -> None:
    apply(visit, count(7))
    apply(visit, one_more())
    assert read_count(visit) == (7, 5)
    apply(visit, count(6))
    apply(visit, on(1, remove))
    assert read_count(visit) == (6, 5)


@pytest.mark.integration
@pytest.mark.parametrize("undo", [do(undo_last), do(undo_in_cluster, TAG_ID)])
def test_a_count_can_be_undone(visit: OpenVisit, undo: Request) -> None:
    for fruitlets in (6, 4, 4):
        apply(visit, count(fruitlets))
    apply(visit, undo)
    assert read_count(visit) == (6, 5)
    apply(visit, undo)
    assert read_count(visit) is None


@pytest.mark.integration
def test_a_count_syncs(visit: OpenVisit, tmp_path: Path) -> None:
    apply(visit, count(6))
    with small_store(tmp_path / "office") as office:
        send_all(visit.store, office)
        assert read_count(OpenVisit(office, visit.id)) == read_count(visit) is not None


def test_a_count_needs_a_list_to_compare_with(made: StoredWalk) -> None:
    visit = OpenVisit(made.store, made.visit())
    with pytest.raises(CommandRefusedError):
        apply(visit, count(6))
    made.take(add_views(made, 0, ring(), 0).id, TAG_ID)
    with pytest.raises(CommandRefusedError):
        apply(visit, count(6))


@pytest.mark.integration
def test_an_unlikely_count_is_questioned_and_an_impossible_one_refused(visit: OpenVisit) -> None:
    with pytest.raises(ApprovalRequiredError):
        apply(visit, count(55))
    with pytest.raises(CommandRefusedError):
        apply(visit, count(555), is_approved=True)
    assert read_count(visit) is None


@pytest.mark.integration
def test_a_count_does_not_stay_with_a_wrong_tag(visit: OpenVisit) -> None:
    apply(visit, count(6))
    apply(visit, do(correct_tag, 12), is_approved=True)
    assert visit.now.season.get_scan(TAG_ID, visit.now.day).count is None


@pytest.mark.integration
def test_the_chosen_clusters_check_a_block_whose_lists_are_all_repaired(made: StoredWalk) -> None:
    tags = range(30)
    for tag_id in tags:
        photograph(made, made.visit(0), tag_id, (9.0, 8.0, 7.5, 8.5))
    assert not made.season.choose_clusters_to_count(FIRST_DAY)
    visit = OpenVisit(made.store, made.visit(4))
    day = visit.now.day
    chosen = [each.tag_id for each in visit.now.route.stops if each.is_to_count]
    assert len(chosen) == 20 and chosen != list(range(20))
    apply(visit, do(skip_cluster, chosen[0]))
    for tag_id in set(tags) - {chosen[0]}:
        photograph(made, visit.id, tag_id, (12.0, 11.0, 10.5, 11.5))
    assert [each.tag_id for each in visit.now.route.stops if each.is_to_count] == chosen

    for tag_id in chosen[1:]:
        apply(visit, do(enter_count, tag_id, day, 5))
    before = forecast_block(made.season).report.forecast
    for tag_id in set(tags) - {chosen[0]}:
        for command in reopen, add_hidden:
            apply(visit, on_list(command, tag_id=tag_id))
    after = forecast_block(made.season).report.forecast
    assert (before.persisting, after.persisting) == (29 * 4, 29 * 5)
    assert before.tally and after.tally
    assert (before.tally.check.unrepaired, after.tally.check.unrepaired) == (29, 0)
    assert after.clusters == 29


def fill_sheet(visit: OpenVisit) -> None:
    for number in range(1, 6):
        apply(visit, do(enter_caliper, 9.0, number), is_approved=True)
    apply(visit, do(go_to, TAG_ID))


def test_a_sheet_beside_photos_is_no_count(visit: OpenVisit) -> None:
    fill_sheet(visit)
    assert read_count(visit) is None


@pytest.mark.integration
def test_a_new_count_is_not_compared_with_discarded_views(
    made: StoredWalk, visit: OpenVisit
) -> None:
    apply(visit, count(6))
    made.discard(*(capture.id for capture in visit.now.visit.captures))
    add_views(made, 4, later(ring()), 10, 45, -25)
    apply(visit, count(6))
    assert read_count(visit) == (6, 6)


@pytest.mark.integration
def test_a_count_is_compared_with_the_unrepaired_list_of_a_new_analysis(
    made: StoredWalk, visit: OpenVisit
) -> None:
    apply(visit, count(7))
    apply(visit, one_more())
    views = made_scan(4, later(ring())).views
    for capture, view in zip(visit.now.visit.captures, views, strict=True):
        assert view.result.tag is not None
        result = encoded(replace(view.result, tag=replace(view.result.tag, id=TAG_ID)))
        found = made.store.save_result(capture.id, result, 1.0, is_comparison=True)
        made.store.append(ResultChosen(capture.id, found.file.name))
    assert read_count(visit) == (7, 6)


def test_nothing_is_to_be_counted_on_the_second_day_of_a_first_visit(made: StoredWalk) -> None:
    add_views(made, 0, ring(), 0)
    chosen = [made.season.choose_clusters_to_count(FIRST_DAY + timedelta(k)) for k in (1, 3)]
    assert chosen == [set(), {TAG_ID}]


@pytest.mark.integration
@pytest.mark.parametrize("remedy", ["list", "count", "at the tree", "at the office"])
def test_a_count_that_differs_needs_a_check_until_it_is_answered(
    visit: OpenVisit, remedy: str
) -> None:
    def list_doubts() -> tuple[bool, list[int], list[WarningCode]]:
        warnings = check_lists(load_clusters(visit.now.season), FIRST_DAY, visit.now.day)
        is_amber = build_band(visit.build_state(), None).headline == "? CHECK"
        return is_amber, visit.now.route.unchecked, [warning.code for warning in warnings]

    apply(visit, on_list(confirm_list, True))
    apply(visit, count(6))
    assert list_doubts() == (True, [TAG_ID], [WarningCode.UNANSWERED_QUESTIONS])
    requests = {
        "list": [on_list(reopen), one_more(), on_list(confirm_list, True)],
        "count": [count(5)],
        "at the tree": [on_list(reopen), on_list(confirm_list, True)],
        "at the office": [on_list(reopen), on_list(confirm_list, False)],
    }
    for request in requests[remedy]:
        apply(visit, request)
    assert list_doubts() == (False, [], [])
    assert read_count(visit) == (5 if remedy in ("count", "at the tree") else 6, 5)
