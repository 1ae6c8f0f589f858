"""A rate rests on every link between its two days, and the operator's word only on one link."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import Sphere, later, ring, zigzag
from support.requests import CONFIRM, apply, do, on, on_list
from support.scans import TAG_ID, add_views
from support.walks.grown import photograph
from support.walks.stored import StoredWalk, small_store

from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import (
    include,
    mark_other_cluster,
    mark_same_cluster,
    match,
    remove,
    reopen,
)
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import undo_in_cluster, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block, load_clusters
from fieldcam.tracking.tracks import build_block_record
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement
from fieldcam.ui.views.band import Tone
from fieldcam.ui.views.walk_text import build_band

pytestmark = pytest.mark.integration

OTHER = zigzag(13.0, 0.5)
"""Another cluster."""


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def scan(made: StoredWalk, day: int, spheres: Sequence[Sphere]) -> OpenVisit:
    visit = add_views(made, day, spheres, day / 10, 35, -35)
    apply(visit, do(go_to, TAG_ID))
    return visit


def list_rates(visit: OpenVisit) -> list[float | None]:
    return [each.rate_mm_per_day for each in visit.now.load_list(TAG_ID).fruitlets]


def measure_with_calipers(made: StoredWalk, day: int, spheres: Sequence[Sphere]) -> None:
    visit = OpenVisit(made.store, made.visit(day))
    apply(visit, do(go_to, TAG_ID))
    for number, size_mm in enumerate(sorted((e.diameter_mm or 0 for e in spheres), reverse=True)):
        apply(visit, do(enter_caliper, size_mm, number + 1), is_approved=True)
    if visit.now.tag_id == TAG_ID:
        apply(visit, do(finish_calipers))


def test_filming_another_cluster_twice_gives_no_rates_from_the_first(made: StoredWalk) -> None:
    scan(made, 0, ring())
    assert scan(made, 4, OTHER).now.load_list(TAG_ID).ambiguity is Ambiguity.UNLIKE_LAST_VISIT
    scan(made, 5, later(OTHER, 1.02))
    lists = load_clusters(made.season)[TAG_ID].all_by_day
    first, fourth, _ = lists
    sure = [replace(e, diameter_mm=12.0) for e in lists[first].fruitlets]
    good = {first: lists[first], fourth: replace(lists[first], fruitlets=tuple(sure))}
    record = build_block_record("North", {TAG_ID: lists, 1: good, 2: good})
    assert not any(each.growth for each in compute_forecast(record).by_tag[TAG_ID])


def test_an_ambiguity_is_reported_although_the_next_day_fits_it(made: StoredWalk) -> None:
    photograph(made, made.visit(0), 12, (9.0, 8.0, 7.5))
    photograph(made, made.visit(4), 12, (12.0, 11.0, 10.5))
    scan(made, 0, ring())
    scan(made, 4, OTHER)
    scan(made, 5, later(OTHER, 1.02))
    problems = forecast_block(made.season).report.problems
    assert WarningCode.UNANSWERED_QUESTIONS in [each.code for each in problems]


def test_no_match_is_taken_before_the_two_visits_are_compared(made: StoredWalk) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, OTHER)
    row = next(row for row in visit.now.load_list(TAG_ID).fruitlets if row.refs)
    with pytest.raises(CommandRefusedError):
        apply(visit, on(row.number, match, 1))
    apply(visit, on_list(mark_same_cluster))
    apply(visit, on(row.number, match, 1))
    assert visit.now.load_list(TAG_ID).numbers[row.refs[0]] == 1


@pytest.mark.parametrize("is_by_calipers", [False, True])
def test_a_later_visit_does_not_vouch_for_the_link_before_it(
    made: StoredWalk, is_by_calipers: bool
) -> None:
    measure_with_calipers(made, 0, ring())
    second = scan(made, 4, later(ring()))
    if is_by_calipers:
        measure_with_calipers(made, 8, later(later(ring())))
    else:
        apply(scan(made, 8, later(later(ring()))), on(1, match, 1))
    assert list_rates(second) == [None] * 6
    apply(second, on(1, match, 1))
    assert list_rates(second)[:2] == [pytest.approx(0.225), None]


def test_a_later_confirmation_keeps_the_earlier_one(made: StoredWalk) -> None:
    measure_with_calipers(made, 0, ring())
    second = scan(made, 4, later(ring()))
    apply(second, on(1, match, 1))
    apply(scan(made, 8, later(later(ring()))), on(1, match, 1))
    assert list_rates(second)[0] == pytest.approx(0.225)


def test_camera_calipers_camera_gives_every_rate(made: StoredWalk) -> None:
    scan(made, 0, ring())
    measure_with_calipers(made, 4, later(ring()))
    third = scan(made, 8, later(later(ring())))
    for visit in OpenVisit(made.store, made.visit(4)), third:
        assert list_rates(visit) == pytest.approx([0.225] * 6)
    assert not third.now.load_list(TAG_ID).needs_check


def test_guess_by_size_rank_stays_uncertain_until_it_is_matched(made: StoredWalk) -> None:
    measure_with_calipers(made, 0, ring())
    second = scan(made, 4, later(ring()))
    for request in CONFIRM, on_list(reopen):
        apply(second, request)
        assert list_rates(second) == [None] * 6
    apply(second, on(1, match, 2))
    assert list_rates(second) == [None, pytest.approx((9.9 - 8.5) / 4), *[None] * 4]
    assert second.now.load_list(TAG_ID).present == 6


@pytest.mark.parametrize("has_first_sheet", [False, True])
def test_sheet_that_did_not_know_the_photos_gives_only_the_rates_that_are_sure(
    made: StoredWalk, has_first_sheet: bool
) -> None:
    if has_first_sheet:
        measure_with_calipers(made, 0, ring())
    measure_with_calipers(made, 8, later(later(ring())))
    imported_later = scan(made, 4, later(ring()))
    last = OpenVisit(made.store, made.visit(8))
    assert list_rates(last) == [None] * 6
    assert last.now.load_list(TAG_ID).disagreements == (Disagreement.CALIPERS,)
    if has_first_sheet:
        apply(imported_later, on(1, match, 1))
        assert [rate is not None for rate in list_rates(last)] == [True, *[False] * 5]


def test_commands_that_leave_only_a_sheet_say_that_it_counts(made: StoredWalk) -> None:
    measure_with_calipers(made, 0, ring())
    first = scan(made, 0, ring())
    apply(first, do(retake))
    assert "caliper sheet counts" in apply(first, do(retake), is_approved=True)
    apply(first, do(undo_last))
    second = scan(made, 4, OTHER)
    assert "caliper sheet of May 21" in apply(second, on_list(mark_other_cluster, first.now.day))


def test_photos_on_both_sides_of_an_untied_sheet_give_no_rate_from_it(made: StoredWalk) -> None:
    measure_with_calipers(made, 4, later(ring()))
    last = scan(made, 8, later(later(ring())))
    scan(made, 0, ring())  # Its video is imported last.
    assert list_rates(OpenVisit(made.store, last.id)) == [None] * 6


def test_band_asks_for_the_matches_after_a_visit_with_calipers(made: StoredWalk) -> None:
    measure_with_calipers(made, 0, ring())
    second = scan(made, 4, later(ring()))
    for number in range(1, 7):
        state = second.build_state()
        band = build_band(replace(state, fruitlets=state.fruitlets.conclude()), None)
        assert band.tone is Tone.ASK
        apply(second, on(number, match, number))


def test_fruit_that_is_removed_and_added_again_keeps_its_number(made: StoredWalk) -> None:
    first = scan(made, 0, ring())
    before = first.now.load_list(TAG_ID)
    apply(first, on(2, remove))
    apply(first, on_list(include, before.fruitlets[1].refs[0]))
    assert first.now.load_list(TAG_ID).numbers == before.numbers


def test_undo_in_a_check_names_the_visit(made: StoredWalk) -> None:
    first = scan(made, 0, ring())
    second = scan(made, 4, later(ring()))
    apply(second, on(2, remove, day=first.now.day))
    assert apply(second, do(undo_in_cluster, TAG_ID)).endswith("May 21.")
