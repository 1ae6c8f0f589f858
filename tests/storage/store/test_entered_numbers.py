"""Entered numbers, answers and sizes stay with their fruit through reprocessing and sync."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.factories.results import encoded
from support.requests import apply, keep_hidden, on
from support.scans import TAG_ID, add_views, get_numbers_by_id
from support.sync import Laptop
from support.walks.reanalyzed import NEW
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.season.commands.fruitlets import enter_size
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.history import load_history
from fieldcam.types import Answer
from fieldcam.workflows.reprocessing.reanalysis import activate_results, list_candidates

pytestmark = pytest.mark.integration

RISING, FALLING = ring((8.0, 8.1, 8.2, 8.3, 8.4)), ring((8.4, 8.3, 8.2, 8.1, 8.0))
"""The same fruitlets, with errors that reverse their order by size."""
BY_RISING = dict(enumerate((5, 4, 3, 2, 1)))


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def answer_and_measure(visit: OpenVisit, first_day: int = 0) -> None:
    """Say that the missing fruitlet is hidden, and enter an earlier caliper size for number 2."""
    (missing,) = (each for each in visit.now.load_list(TAG_ID).fruitlets if not each.refs)
    apply(visit, on(missing.number, keep_hidden, tag_id=TAG_ID))
    apply(visit, on(2, enter_size, 2, 8.0, tag_id=TAG_ID, day=FIRST_DAY + timedelta(first_day)))


def list_answers(visit: OpenVisit) -> dict[int, Answer]:
    return {e.number: e.answer for e in visit.now.load_list(TAG_ID).fruitlets if e.answer}


def list_linked_mm(visit: OpenVisit) -> list[float]:
    """Return the camera's size of each fruitlet that has a caliper size."""
    return [round(mm, 1) for mm, _ in load_history(visit.build_state(), TAG_ID, None).paired_mm]


@pytest.mark.parametrize("shift_px", [0, 3])
def test_reprocessing_changes_sizes_but_no_entered_number(walk: StoredWalk, shift_px: int) -> None:
    """A new calibration also moves the rectified pixels a little."""
    add_views(walk, 0, RISING)
    answer_and_measure(visit := add_views(walk, 2, later(RISING[1:])))
    assert (get_numbers_by_id(visit), list_linked_mm(visit)) == (BY_RISING, [8.3])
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
    assert numbers[1] == 2
    assert (list_answers(visit), list_linked_mm(visit)) == ({numbers[4]: Answer.HIDDEN}, [8.1])


def test_earlier_day_that_is_imported_later_takes_an_entered_number(walk: StoredWalk) -> None:
    second = add_views(walk, 2, later(RISING[:4]))
    apply(second, on(4, enter_size, 4, 8.9))
    first = add_views(walk, 0, FALLING)
    assert get_numbers_by_id(first) == get_numbers_by_id(second)
    assert get_numbers_by_id(first)[0] == 4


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
        answer_and_measure(visit, second_day)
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
            assert list_linked_mm(visit) == [8.3 if second_day else 8.2] and numbers[1] == 2
    assert found[0] == found[1]
    assert sorted(found[0].values()) == [1, 2, 3, 4, 5]
