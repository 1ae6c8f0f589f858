"""A finished scan's numbers, answers and caliper links survive reprocessing, sync and upgrades."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.clusters import later, ring
from support.factories.results import encoded
from support.scans import TAG_ID, add_views, get_numbers_by_id, get_scan
from support.sync import Laptop
from support.walks.reanalyzed import NEW
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.dataset.reprocess import activate_results
from fieldcam.session.actions.scans import StoredScan
from fieldcam.session.results import store_inactive_result
from fieldcam.store.captures import fetch_result
from fieldcam.store.folder import DATABASE_NAME
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.captures import list_captures_by_config
from fieldcam.store.queries.measurements import list_named_fruitlets, pair_measurements
from fieldcam.store.recovery.repair import recover
from fieldcam.store.recovery.verify import verify_folder
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.fruit import CaliperIdentity, CaliperSize, MissingFruitlet
from fieldcam.types import Action, Answer

RISING, FALLING = ring((8.0, 8.1, 8.2, 8.3, 8.4)), ring((8.4, 8.3, 8.2, 8.1, 8.0))
"""The same fruitlets, with errors that reverse their order by size."""
BY_RISING, BY_FALLING = dict(enumerate((5, 4, 3, 2, 1))), dict(enumerate((1, 2, 3, 4, 5)))


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def accept_without_numbers(scan: StoredScan) -> None:
    """Accept a scan's captures as version 0.3.0 did."""
    scan.store.append(*(Decision(each.id, Action.ACCEPT) for each in scan.list_undecided()))


def answer_and_measure(scan: StoredScan, first_day: int = 0) -> None:
    """Say that the missing fruitlet is hidden, and link number 2 to a caliper size."""
    listed = scan.load_list()
    (missing,) = (each.earlier_refs[0] for each in listed.fruitlets if not each.refs)
    measured = listed.fruitlets[1].earlier_refs[0]
    scan.store.append(
        MissingFruitlet(scan.visit, TAG_ID, missing.result, missing.fruitlet, Answer.HIDDEN),
        CaliperIdentity(measured.result, measured.fruitlet, "2"),
        CaliperSize(scan.block, TAG_ID, FIRST_DAY + timedelta(first_day), "2", 8.0),
    )


def list_answers(scan: StoredScan) -> dict[int, Answer]:
    return {each.number: each.answer for each in scan.load_list().fruitlets if each.answer}


def list_linked_mm(scan: StoredScan) -> dict[str, float]:
    """Return the camera's size of each fruitlet that has a caliper size."""
    where = scan.store.database, scan.block
    pairs = pair_measurements(list_caliper_sizes(*where), list_named_fruitlets(*where))
    return {each.fruit: round(each.camera_mm, 1) for each in pairs}


@pytest.mark.parametrize("finish", [StoredScan.finish, accept_without_numbers])
def test_reprocessing_changes_sizes_but_no_number(
    walk: StoredWalk, finish: Callable[[StoredScan], object]
) -> None:
    finish(add_views(walk, 0, RISING))
    finish(scan := add_views(walk, 2, later(RISING[1:])))
    answer_and_measure(scan)
    assert (get_numbers_by_id(scan), list_linked_mm(scan)) == (BY_RISING, {"2": 8.3})
    captures = []
    for capture in list_captures_by_config(walk.store.database, NEW):
        result = fetch_result(walk.store.database, capture.result or "")
        fruitlets = tuple(
            replace(each, id=4 - each.id, diameter_mm=(each.diameter_mm or 0) + 0.4 - 0.2 * each.id)
            for each in reversed(result.fruitlets)
        )
        again = encoded(replace(result, fruitlets=fruitlets))
        captures.append(replace(capture, made=store_inactive_result(walk.store, capture.id, again)))
    assert activate_results(walk.store, captures).unmatched == ()
    assert get_numbers_by_id(scan) == {4 - old: number for old, number in BY_RISING.items()}
    assert (list_answers(scan), list_linked_mm(scan)) == ({5: Answer.HIDDEN}, {"2": 8.1})


def test_earlier_day_that_is_imported_later_keeps_the_numbers(walk: StoredWalk) -> None:
    add_views(walk, 2, later(RISING[:4])).finish()
    scan, expected = add_views(walk, 0, FALLING), {0: 4, 1: 3, 2: 2, 3: 1, 4: 5}
    assert get_numbers_by_id(scan) == expected
    scan.finish()
    assert get_numbers_by_id(get_scan(walk, 2)) == expected


@pytest.mark.integration
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("second_day", [0, 1])
def test_two_crews_that_scan_one_tag_offline_agree_after_sync(
    tmp_path: Path, order: int, second_day: int
) -> None:
    one, two = crews = Laptop(tmp_path / "one"), Laptop(tmp_path / "two")
    with one.opened() as store:
        add_views(StoredWalk(store), 0, RISING).finish()
    with two.opened() as store:
        walk = StoredWalk(store, range(100, 200))
        add_views(walk, second_day, FALLING, 5, 30, -30).finish()
        (scan := add_views(walk, 3, later(FALLING[1:]))).finish()
        answer_and_measure(scan, second_day)
    for crew in crews[::order] * 2:
        crew.send(tmp_path / "inbox")
        crew.pull(tmp_path / "inbox")
    found = []
    for crew in crews:
        with crew.opened() as store:
            scan = get_scan(StoredWalk(store), 3)
            found.append(numbers := get_numbers_by_id(scan))
            assert len(scan.load_list().fruitlets) == 5
            assert list_answers(scan) == {numbers[0]: Answer.HIDDEN}
            assert list_linked_mm(scan) == {"2": 8.3} and numbers[1] == 2
    assert found[0] == found[1]
    assert sorted(found[0].values()) == [1, 2, 3, 4, 5]


def corrupt_index(database: Path) -> None:
    sql = "SELECT rootpage, page_size FROM sqlite_schema, pragma_page_size WHERE name = ?"
    with closing(sqlite3.connect(database)) as connection:
        page, page_bytes = connection.execute(sql, ["event_visit"]).fetchone()
    with database.open("r+b") as file:
        file.seek((page - 1) * page_bytes)
        file.write(b"\xff" * page_bytes)


@pytest.mark.parametrize("is_repaired", [False, True])
def test_upgrade_keeps_the_numbers_that_version_0_3_showed(
    tmp_path: Path, is_repaired: bool
) -> None:
    folder = tmp_path / "old"
    with small_store(folder) as store:
        accept_without_numbers(scan := add_views(StoredWalk(store), 0, RISING))
        shown = [(e.result, e.fruitlet, BY_FALLING[e.fruitlet]) for e in scan.load_list().numbers]
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as old:
        old.executemany("INSERT INTO fruitlet_number VALUES (?, ?, ?)", shown)
        old.executescript(
            "DROP VIEW current_fruitlet_label; DROP TABLE fruitlet_label;"
            " DROP TABLE inherited_number; PRAGMA user_version = 11"
        )
    if is_repaired:
        small_store(folder).close()
        corrupt_index(folder / DATABASE_NAME)
        assert recover(folder).repair is not None
    with small_store(folder) as store:
        scan = add_views(StoredWalk(store, range(100, 200)), 2, later(RISING))
        assert get_numbers_by_id(scan) == BY_FALLING
        scan.finish()
    assert (folder / f"{DATABASE_NAME}.0.3.0").exists() and verify_folder(folder).is_ok
    Laptop(folder).send(tmp_path / "inbox")
    (spare := Laptop(tmp_path / "spare")).pull(tmp_path / "inbox")
    with spare.opened() as store:
        assert get_numbers_by_id(get_scan(StoredWalk(store), 2)) == BY_FALLING
