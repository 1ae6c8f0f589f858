"""Sizes by hand, and "still there", count on the screen, in the tables and in the forecast."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from pathlib import Path

import pytest
from support.exchange import send_all
from support.factories.clusters import Pose, Sphere, later, made_view, ring, zigzag
from support.factories.results import encoded
from support.outcomes import read_counted
from support.requests import CONFIRM, answer_on_sheet, apply, do, keep_hidden, on, one_more
from support.scans import TAG_ID, add_views, get_numbers_by_id
from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, select, small_store

from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.fruitlets import enter_size, match
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import Skipped
from fieldcam.types import Answer, Presence, SizeSource
from fieldcam.types.fruitlet_lists import NextStep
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
    (pair,) = compare_block(made.season).sizes
    assert [pair.camera, pair.calipers] == pytest.approx([9.0, 9.6])
    apply(visit, do(undo_last))
    assert read_counted(visit) == before


@pytest.mark.integration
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


def add_hidden_fruitlet(made: StoredWalk, hand_mm: float) -> OpenVisit:
    """Size a fruitlet by hand, after which further views show a new one of 6.5 mm."""
    visit = add_views(made, 0, ring(without=SMALLEST), 0)
    apply(visit, one_more(hand_mm))
    return scan(made, 0, ring(), 35, -35)


@pytest.mark.parametrize(("hand_mm", "may_be"), [(6.8, 7), (12.0, None)])
def test_size_by_hand_is_not_given_to_a_new_fruitlet_unasked(
    made: StoredWalk, hand_mm: float, may_be: int | None
) -> None:
    visit = add_hidden_fruitlet(made, hand_mm)
    listed, counted = visit.now.load_list(TAG_ID), read_counted(visit)
    assert (counted[6], counted[7]) == ((SIZED, hand_mm), (SIZED, 6.5))
    assert [each.may_be for each in listed.fruitlets] == [*[None] * 5, may_be, None]
    assert listed.needs_check == (listed.next_step is NextStep.CONFIRM) == bool(may_be)


@pytest.mark.parametrize(("is_same", "sizes_mm"), [(True, [6.8]), (False, [6.8, 6.5])])
def test_operator_says_whether_the_new_fruitlet_is_the_one_sized_by_hand(
    made: StoredWalk, is_same: bool, sizes_mm: list[float]
) -> None:
    visit = add_hidden_fruitlet(made, 6.8)
    apply(visit, on(7, match, 6) if is_same else CONFIRM)
    assert [size_mm for _, size_mm in read_counted(visit).values()][5:] == sizes_mm
    assert visit.now.load_list(TAG_ID).next_step is NextStep.DONE
    apply(visit, do(undo_last))
    assert visit.now.load_list(TAG_ID).needs_check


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


def get_hand_sizes(visit: OpenVisit) -> dict[int | None, float | None]:
    """Return the sizes by hand by the ID of their sphere, or None if no view shows it."""
    rows = (e for e in visit.now.load_list(TAG_ID).fruitlets if e.source is SizeSource.CALIPERS)
    return {each.refs[0].detection if each.refs else None: each.diameter_mm for each in rows}


@pytest.mark.integration
@pytest.mark.parametrize("is_on_sheet", [False, True])
@pytest.mark.parametrize("is_new_on_later_visit", [False, True])
def test_size_by_hand_stays_with_its_fruit_through_retakes(
    made: StoredWalk, is_on_sheet: bool, is_new_on_later_visit: bool
) -> None:
    spheres = ring((None, 8.0, 7.5, 9.0, 6.5, 7.0))
    if is_new_on_later_visit:
        scan(made, 0, spheres[1:])
        spheres = later(spheres)
    visit = circle(made, 4, spheres, 1)
    apply(visit, do(enter_caliper, 10.5, 6) if is_on_sheet else on(6, enter_size, 6, 10.5))
    for pass_id in (2, 3):
        apply(visit, do(retake))
        apply(circle(made, 4, spheres, pass_id), do(go_to, TAG_ID))
        assert get_hand_sizes(visit) == {0: 10.5} and len(read_counted(visit)) == 6
        assert get_numbers_by_id(visit)[0] == 6
    apply(visit, on(6, enter_size, 2, None), is_approved=True)
    assert get_hand_sizes(visit) == {0: 10.5} and len(read_counted(visit)) == 6


@pytest.mark.integration
def test_size_by_hand_is_asked_about_if_the_retake_does_not_show_its_fruit(
    made: StoredWalk,
) -> None:
    spheres = ring((None, 8.0, 7.5, 9.0, 6.5, 7.0))
    visit = circle(made, 0, spheres, 1)
    apply(visit, on(6, enter_size, 6, 10.5))
    apply(visit, do(retake))
    circle(made, 0, spheres[1:], 2)
    assert get_hand_sizes(visit) == {None: 10.5} and visit.now.load_list(TAG_ID).needs_check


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
    apply(visit, on(7, remove))
    assert read_counted(visit) == before


@pytest.mark.integration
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


@pytest.mark.integration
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
    assert unanswered_pct == pytest.approx(100 * 5 / 6)
    apply(visit, on(6, keep_hidden))
    assert read_counted(visit)[6] == (Presence.SEEN, None)
    assert forecast_block(made.season).report.forecast.set_pct == pytest.approx(100)


def test_not_found_on_a_caliper_sheet_is_not_still_there(made: StoredWalk) -> None:
    visit = lose_smallest(made)
    apply(visit, do(enter_caliper, Answer.HIDDEN, 6))
    assert read_counted(visit)[6] == (Presence.NOT_SEEN, None)
    apply(visit, on(6, keep_hidden))
    assert read_counted(visit)[6] == (Presence.SEEN, None)


def test_fall_of_a_fruitlet_that_was_only_added_counts(made: StoredWalk) -> None:
    visit = scan(made, 0, ring())
    apply(visit, one_more())
    apply(visit, on(7, answer_on_sheet, Answer.FALLEN))
    assert read_counted(visit)[7] == (Presence.FALLEN, None)


@pytest.mark.integration
def test_corrections_that_could_not_count_are_refused(made: StoredWalk) -> None:
    lose_smallest(made)
    visit = scan(made, 8, later(later(ring())))
    visit.store.append(Skipped(visit.id, TAG_ID))
    with pytest.raises(CommandRefusedError):
        apply(visit, on(1, enter_size, 1, 12.0, tag_id=TAG_ID))


@pytest.mark.integration
def test_fruitlet_added_by_another_crew_keeps_its_number_and_its_own_row(
    made: StoredWalk, tmp_path_factory: pytest.TempPathFactory
) -> None:
    scan(made, 0, ring())
    with small_store(tmp_path_factory.mktemp("other")) as store:
        unaware = scan(StoredWalk(store, count(5000)), 4, later(ring(without=0)))
        apply(unaware, one_more(11.5))
        apply(unaware, on(6, enter_size, 6, 11.6))
        send_all(store, made.store)
    visit = OpenVisit(made.store, made.visit(4))
    counted = read_counted(visit)
    assert (counted[6], counted[1][1]) == ((SIZED, 11.6), None)
    assert counted[7][1] not in (None, 11.5, 11.6)
    apply(visit, do(go_to, TAG_ID))
    apply(visit, one_more(5.5))
    assert read_counted(visit) == counted | {8: (SIZED, 5.5)}
    apply(visit, on(6, match, 1))
    assert (read_counted(visit)[1], len(read_counted(visit))) == ((SIZED, 11.6), 7)


@pytest.mark.integration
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


@pytest.mark.integration
def test_size_from_a_wrong_cluster_does_not_go_to_the_right_one(made: StoredWalk) -> None:
    scan(made, 0, ring())
    other = zigzag(13.0, 0.5)
    visit = circle(made, 4, other, 1)
    number = next(each for each in visit.now.load_list(TAG_ID).fruitlets if each.refs).number
    apply(visit, on(number, enter_size, number, 14.1))
    apply(visit, do(retake))
    circle(made, 4, later(ring()), 2)
    assert get_hand_sizes(visit) == {} and visit.now.load_list(TAG_ID).needs_check


@pytest.mark.integration
def test_sheet_does_not_guess_between_two_fruitlets_without_a_size(made: StoredWalk) -> None:
    visit = OpenVisit(made.store, made.visit(0))
    for size_mm in (10.5, 6.0, 7.5, 9.0):
        apply(visit, do(enter_caliper, size_mm))
    apply(visit, do(finish_calipers))
    circle(made, 0, ring((None, None, 7.5, 9.0)), 1)
    listed = visit.now.load_list(TAG_ID)
    assert not any(e.refs and e.source is SizeSource.CALIPERS for e in listed.fruitlets)
    assert sum(each.may_be is not None for each in listed.fruitlets) == 2
