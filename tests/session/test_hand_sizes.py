"""Sizes by hand, and "still there", count on the screen, in the tables and in the forecast."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from itertools import count
from pathlib import Path

import pytest
from support.exchange import send_all
from support.factories.clusters import Sphere, later, ring
from support.outcomes import read_counted
from support.requests import apply, do, on, one_more
from support.scans import TAG_ID, add_views, finish, get_numbers_by_id
from support.walks.stored import FIRST_DAY, StoredWalk, select, small_store

from fieldcam.dataset.forecast import forecast_block
from fieldcam.evaluation.blocks import compare_block
from fieldcam.growth.warnings import WarningCode
from fieldcam.journal import events
from fieldcam.session.actions.calipers import enter_caliper
from fieldcam.session.actions.fruitlets import enter_size, mark_king, mark_missing, match, strike
from fieldcam.session.actions.navigation import go_to, skip_cluster
from fieldcam.session.actions.undo import undo_last
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.visit import OpenVisit
from fieldcam.types import Answer, Presence, SizeSource

SMALLEST = 4
"""The ID of the fruitlet of 6.5 mm, which is number 6 if it is listed on the first visit."""
SIZED = Presence.SIZED


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def scan(made: StoredWalk, day: int, spheres: list[Sphere], *orbits_deg: float) -> OpenVisit:
    visit = finish(add_views(made, day, spheres, *orbits_deg))
    apply(visit, do(go_to, TAG_ID))
    return visit


def lose_smallest(made: StoredWalk) -> OpenVisit:
    """Scan twice, the second time without seeing where fruitlet 6 is."""
    scan(made, 0, ring())
    visit = scan(made, 4, later(ring(without=SMALLEST)), 0)
    assert read_counted(visit)[6][1] is None
    return visit


def test_size_by_hand_wins_and_the_cameras_is_kept(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    before = read_counted(visit)
    apply(visit, on(1, enter_size, 1, 9.6))
    assert read_counted(visit) == before | {1: (SIZED, 9.6)}
    sql = "SELECT measured_by, camera_mm, calipers_mm FROM fruitlets WHERE number = 1"
    assert select(made.store, sql) == [("calipers", pytest.approx(9.0), 9.6)]
    (pair,) = (each for each in compare_block(made.season).pairs if each.calipers_mm)
    assert [pair.camera_mm, pair.calipers_mm] == pytest.approx([9.0, 9.6])
    apply(visit, do(undo_last))
    assert read_counted(visit) == before


def test_fruitlet_that_no_photo_shows_takes_a_size_and_gets_a_rate(made: StoredWalk) -> None:
    visit = lose_smallest(made)
    apply(visit, on(6, enter_size, 6, 8.5))
    assert read_counted(visit)[6] == (SIZED, 8.5)
    row = visit.now.load_list(TAG_ID).find(6)
    assert row is not None and row.rate_mm_per_day == pytest.approx(0.5)
    problems = forecast_block(made.season).report.problems
    assert WarningCode.MIXED_INSTRUMENTS in [each.code for each in problems]


def test_lone_size_of_0_5_0_counts_only_where_the_camera_has_none(made: StoredWalk) -> None:
    visit = scan(made, 0, ring([9.0, 8.0, 7.5, 8.5, None, 7.0]))
    before = read_counted(visit)
    for number in (1, 6):
        made.store.append(events.Calipered(visit.id, TAG_ID, number=number, diameter_mm=12.0))
    assert read_counted(visit) == before | {6: (SIZED, 12.0)}


def test_sheet_becomes_a_check_once_it_is_whole(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    apply(visit, on(1, enter_size, 1, 9.6))
    corrected = read_counted(visit)
    apply(visit, do(enter_caliper, 8.8))
    assert read_counted(visit) == corrected | {2: (SIZED, 8.8)}
    for size_mm in (8.2, 7.7, 7.2, 6.7):
        apply(visit, do(enter_caliper, size_mm))
    assert read_counted(visit) == corrected


@pytest.mark.parametrize(("hand_mm", "rows"), [(6.8, 6), (12.0, 7)])
def test_added_fruitlet_is_listed_once_if_a_view_shows_one_of_its_size(
    made: StoredWalk, hand_mm: float, rows: int
) -> None:
    visit = add_views(made, 0, ring(without=SMALLEST), 0)
    apply(visit, one_more(hand_mm))
    counted = read_counted(scan(made, 0, ring(), 35, -35))
    assert (len(counted), counted[6]) == (rows, (SIZED, hand_mm))


def test_match_joins_an_added_fruitlet_with_a_photographed_one(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    before = read_counted(visit)
    apply(visit, one_more(6.9))
    apply(visit, on(7, match, 6))
    assert read_counted(visit) == before | {6: (SIZED, 6.9)}


def test_added_fruitlet_can_be_struck(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    before = read_counted(visit)
    apply(visit, one_more(6.9))
    apply(visit, on(7, strike))
    assert read_counted(visit) == before


@pytest.mark.parametrize("is_photographed", [True, False])
def test_added_fruitlet_keeps_its_number_on_the_next_visit(
    made: StoredWalk, is_photographed: bool
) -> None:
    apply(scan(made, 0, ring(without=SMALLEST)), one_more(6.5))
    visit = scan(made, 4, later(ring(without=None if is_photographed else SMALLEST)))
    if is_photographed:
        assert get_numbers_by_id(visit)[SMALLEST] == 6
    else:
        apply(visit, on(6, enter_size, 6, 8.5))
        row = visit.now.load_list(TAG_ID).fruitlets[-1]
        assert row.source is SizeSource.CALIPERS and row.rate_mm_per_day == pytest.approx(0.5)
    assert list(read_counted(visit)) == [1, 2, 3, 4, 5, 6]


def test_size_can_be_given_on_an_earlier_visit(made: StoredWalk) -> None:
    first = scan(made, 0, ring())
    visit = scan(made, 4, later(ring()))
    apply(visit, on(1, enter_size, 1, 9.6, day=FIRST_DAY))
    assert read_counted(first)[1] == (SIZED, 9.6)


def test_still_there_persists_like_others_of_its_size(made: StoredWalk) -> None:
    scan(made, 0, ring())
    grown = [replace(e, diameter_mm=(e.diameter_mm or 0) + 3) for e in ring(without=SMALLEST)]
    visit = scan(made, 4, grown, 0)
    unanswered_pct = forecast_block(made.season).report.forecast.set_pct
    assert unanswered_pct is not None and 100 * 5 / 6 < unanswered_pct < 95
    apply(visit, on(6, mark_missing, Answer.HIDDEN))
    assert read_counted(visit)[6] == (Presence.SEEN, None)
    assert forecast_block(made.season).report.forecast.set_pct == pytest.approx(100)


def test_not_found_on_a_caliper_sheet_is_not_still_there(made: StoredWalk) -> None:
    visit = lose_smallest(made)
    apply(visit, do(enter_caliper, Answer.HIDDEN, 6))
    assert read_counted(visit)[6] == (Presence.NOT_SEEN, None)
    apply(visit, on(6, mark_missing, Answer.HIDDEN))
    assert read_counted(visit)[6] == (Presence.SEEN, None)


def test_fall_of_a_fruitlet_that_was_only_added_counts(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    apply(visit, one_more())
    apply(visit, on(7, mark_missing, Answer.FALLEN))
    assert read_counted(visit)[7] == (Presence.FALLEN, None)


def test_corrections_that_could_not_count_are_refused(made: StoredWalk) -> None:
    lose_smallest(made)
    visit = scan(made, 8, later(later(ring())))
    with pytest.raises(CommandRefusedError):
        apply(visit, on(6, mark_missing, Answer.FALLEN, day=FIRST_DAY + timedelta(4)))
    apply(visit, do(skip_cluster))
    with pytest.raises(CommandRefusedError):
        apply(visit, on(1, enter_size, 1, 12.0, tag_id=TAG_ID))


def test_fruitlet_added_by_another_crew_does_not_take_over_a_number(
    made: StoredWalk, tmp_path_factory: pytest.TempPathFactory
) -> None:
    apply(scan(made, 0, ring()), on(1, mark_king))
    with small_store(tmp_path_factory.mktemp("other")) as store:
        unaware = scan(StoredWalk(store, count(5000)), 4, later(ring(without=0)))
        apply(unaware, one_more(11.5))
        apply(unaware, on(6, enter_size, 6, 11.6))
        send_all(store, made.store)
    visit = OpenVisit(made.store, made.visit(4))
    counted = read_counted(visit)
    assert (counted[7], counted[1][1]) == ((SIZED, 11.6), None)
    assert counted[6][1] not in (None, 11.5, 11.6)
    apply(visit, do(go_to, TAG_ID))
    apply(visit, one_more(5.5))
    assert read_counted(visit) == counted | {8: (SIZED, 5.5)}
    apply(visit, on(7, match, 1))
    assert (read_counted(visit)[1], 7 in read_counted(visit)) == ((SIZED, 11.6), False)


def test_added_fruitlet_can_be_joined_after_a_later_visit_has_measured_it(made: StoredWalk) -> None:
    first = scan(made, 0, ring())
    apply(first, one_more(6.9))
    second = scan(made, 4, later(ring()))
    apply(second, on(7, enter_size, 7, 8.5))
    for visit in (first, second):
        apply(visit, on(7, match, 6))
    assert [max(read_counted(each).items()) for each in (first, second)] == [
        (6, (SIZED, 6.9)),
        (6, (SIZED, 8.5)),
    ]
