"""Matches and answers stay with their fruit through reprocessing and sync."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.factories.results import encoded
from support.requests import apply, keep_hidden, on
from support.scans import TAG_ID, add_views
from support.sync import Laptop
from support.walks.reanalyzed import NEW
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.checks import match
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Answer
from fieldcam.workflows.reprocessing.reanalysis import activate_results, list_candidates

pytestmark = pytest.mark.integration

RISING, FALLING = ring((8.0, 8.1, 8.2, 8.3, 8.4)), ring((8.4, 8.3, 8.2, 8.1, 8.0))
"""The same fruitlets, with errors that reverse their order by size."""


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def get_numbers_by_id(visit: OpenVisit) -> dict[int, int]:
    """Return the number of each sphere on the earlier visits."""
    rows = visit.now.load_list(TAG_ID).fruitlets
    return {row.earlier_refs[0].detection: row.number for row in rows}


def answer_and_match(visit: OpenVisit) -> None:
    """Say that the missing fruitlet is hidden, and that sphere 1 is the earlier sphere 2."""
    (missing,) = (each for each in visit.now.load_list(TAG_ID).fruitlets if not each.refs)
    apply(visit, on(missing.number, keep_hidden, tag_id=TAG_ID))
    numbers = get_numbers_by_id(visit)
    apply(visit, on(numbers[1], match, numbers[2], tag_id=TAG_ID))


def list_answers(visit: OpenVisit) -> dict[int, Answer]:
    return {e.number: e.answer for e in visit.now.load_list(TAG_ID).fruitlets if e.answer}


def list_swapped(visit: OpenVisit) -> set[int]:
    """Return the numbers of the rows that are linked to another sphere."""
    rows = (row for row in visit.now.load_list(TAG_ID).fruitlets if row.refs)
    return {row.number for row in rows if row.refs[0].detection != row.earlier_refs[0].detection}


@pytest.mark.parametrize("shift_px", [0, 3])
def test_reprocessing_changes_sizes_but_no_statement(walk: StoredWalk, shift_px: int) -> None:
    """A new calibration also moves the rectified pixels a little."""
    add_views(walk, 0, RISING)
    answer_and_match(visit := add_views(walk, 2, later(RISING[1:])))
    assert list_swapped(visit) == {3, 4}
    candidates = []
    for candidate in list_candidates([walk.season], NEW):
        result = walk.season.load_view(candidate.capture).result
        fruitlets = tuple(
            replace(
                each,
                id=4 - each.id,
                diameter_mm=(each.diameter_mm or 0) + 0.4 - 0.2 * each.id,
                center_px=(each.center_px[0] + shift_px, each.center_px[1]),
                mask=replace(each.mask, x0=each.mask.x0 + shift_px),
            )
            for each in reversed(result.fruitlets)
        )
        again = encoded(replace(result, fruitlets=fruitlets))
        made = walk.store.save_result(candidate.capture.id, again, 1.0, is_comparison=True)
        candidates.append(replace(candidate, new_result=made))
    assert activate_results(walk.store, candidates).unmatched == ()
    numbers = get_numbers_by_id(visit)
    assert list_answers(visit) == {numbers[4]: Answer.HIDDEN}
    assert list_swapped(visit) == {numbers[2], numbers[3]}


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("second_day", [0, 1])
def test_two_crews_that_scan_one_tag_offline_agree_after_sync(
    tmp_path: Path, order: int, second_day: int
) -> None:
    one, two = crews = Laptop(tmp_path / "one"), Laptop(tmp_path / "two")
    with one.opened() as store:
        add_views(StoredWalk(store), 0, RISING)
    with two.opened() as store:
        walk = StoredWalk(store, range(100, 200))
        add_views(walk, second_day, FALLING, 5, 30, -30)
        visit = add_views(walk, 3, later(FALLING[1:]))
        answer_and_match(visit)
    for crew in crews[::order] * 2:
        crew.send(tmp_path / "inbox")
        crew.pull(tmp_path / "inbox")
    found = []
    for crew in crews:
        with crew.opened() as store:
            visit = OpenVisit(store, StoredWalk(store).visit(3))
            found.append(numbers := get_numbers_by_id(visit))
            assert len(visit.now.load_list(TAG_ID).fruitlets) == 5
            assert list_answers(visit) == {numbers[0]: Answer.HIDDEN}
            assert list_swapped(visit) == {numbers[1], numbers[2]}
    assert found[0] == found[1]
    assert sorted(found[0].values()) == [1, 2, 3, 4, 5]
