"""A corrected visit date applies to screens, growth, export and import."""

import csv
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.grown import GROWN, LATER_DAYS, START, grown_field, photograph
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.dataset.forecast import load_block_record, track_clusters
from fieldcam.dataset.history import load_block_days, load_cluster_days
from fieldcam.growth.visits import group_visits
from fieldcam.session.setup import WalkSetup
from fieldcam.session.view import WalkView
from fieldcam.store.clusters import load_block_rows
from fieldcam.store.connection import fetch_rows
from fieldcam.store.queries.blocks import find_block, get_day_corrections, list_visits
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.measurements import (
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.queries.walks import load_resume_state
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.store.store import Store

WRONG, RIGHT = date(2000, 1, 1), FIRST_DAY + timedelta(days=LATER_DAYS)


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    """A store whose second visit was recorded with the clock set to the year 2000."""
    with small_store(tmp_path) as found:
        walk = StoredWalk(found)
        for day, sizes in ((FIRST_DAY, START), (WRONG, GROWN)):
            visit = found.ensure_visit(walk.block, day)
            for tag_id, of_tag in sizes.items():
                photograph(walk, visit, tag_id, of_tag)
        yield found


@pytest.fixture
def setup(store: Store) -> WalkSetup:
    found = WalkSetup(store, lambda: FIRST_DAY)
    found.sign_in("Ana")
    north = find_block(store.database, "North")
    assert north is not None
    found.block = north.id
    return found


def wrong_visit(setup: WalkSetup) -> str:
    return next(visit.id for visit in setup.get_state().visits if visit.day == WRONG)


def correct(setup: WalkSetup) -> str:
    visit = wrong_visit(setup)
    message = setup.correct_day(visit, RIGHT, "the battery was flat")
    assert message == "Moved the visit from 01 Jan 2000 to 25 May 2026."
    return visit


def block(setup: WalkSetup) -> str:
    assert setup.block is not None
    return setup.block


def test_correction_records_author_and_reason_in_new_row(store: Store, setup: WalkSetup) -> None:
    visit = correct(setup)
    (annotation,) = get_day_corrections(store.database, block(setup)).items()
    assert annotation[0] == visit
    assert (annotation[1].given, annotation[1].who, annotation[1].why) == (
        WRONG,
        "Ana",
        "the battery was flat",
    )
    kept = fetch_rows(store.database, "SELECT day FROM visit WHERE id = ?", visit)
    assert kept == [{"day": "2000-01-01"}]


def test_corrected_date_applies_everywhere(store: Store, setup: WalkSetup) -> None:
    database = store.database
    wrong = [visit.day for visit in list_visits(database, block(setup))]
    visit = correct(setup)
    days = [FIRST_DAY, RIGHT]
    assert wrong == [WRONG, FIRST_DAY]
    assert [each.day for each in list_visits(database, block(setup))] == days
    assert [each.day for each in load_block_days(database, block(setup))] == days
    assert [each.day for each in load_cluster_days(database, block(setup), 11)] == days
    assert [
        record.day
        for day in load_cluster_days(database, block(setup), 11)
        for record in day.captures
    ] == days
    known = tuple(track_clusters(database, load_block_rows(database, block(setup)), {}))
    record = load_block_record(database, block(setup), known)
    assert [each.first for each in group_visits(record)] == days
    assert sorted({each.day for each in list_named_fruitlets(database, block(setup))}) == days
    assert WalkView(store, visit).get_list(11).count_before == len(START[11])
    assert store.ensure_visit(block(setup), RIGHT) == visit
    assert store.ensure_visit(block(setup), WRONG) != visit
    assert list_visits(database, block(setup))[-1].day == RIGHT


def test_a_correction_can_be_corrected_and_undone(store: Store, setup: WalkSetup) -> None:
    visit = correct(setup)
    setup.correct_day(visit, RIGHT + timedelta(days=1))
    last = load_resume_state(store.database, visit)
    assert last is not None and last.day == RIGHT + timedelta(days=1)
    setup.undo()
    last = load_resume_state(store.database, visit)
    assert last is not None and last.day == RIGHT


def test_two_halves_of_a_day_count_as_one(store: Store, setup: WalkSetup) -> None:
    """This happens when the clock is corrected at noon."""
    message = setup.correct_day(wrong_visit(setup), FIRST_DAY)
    assert message.endswith("That day now has two visits, which count as one.")
    known = tuple(track_clusters(store.database, load_block_rows(store.database, block(setup)), {}))
    record = load_block_record(store.database, block(setup), known)
    assert [each.days for each in group_visits(record)] == [(FIRST_DAY,)]


def test_caliper_sizes_move_with_their_visit(store: Store, setup: WalkSetup) -> None:
    def matched() -> list[date]:
        sizes = list_caliper_sizes(store.database, block(setup))
        return [
            each.day
            for each in pair_measurements(sizes, list_named_fruitlets(store.database, block(setup)))
        ]

    store.append(
        CaliperSize(block(setup), 11, WRONG, "1", 11.8),
        CaliperSize(block(setup), 11, FIRST_DAY, "1", 9.1),
        CaliperSize(block(setup), 11, WRONG, "2", 9.0, source="table.csv"),
    )
    before = list_caliper_sizes(store.database, block(setup))
    correct(setup)
    assert matched() == [FIRST_DAY, RIGHT]
    assert [s.day for s in list_caliper_sizes(store.database, block(setup)) if s.source] == [WRONG]
    setup.undo()
    assert list_caliper_sizes(store.database, block(setup)) == before


def test_export_and_forecast_have_the_corrected_day(tmp_path: Path, capsys: Capture) -> None:
    folder = grown_field(tmp_path / "data")
    with small_store(folder) as store:
        setup = WalkSetup(store, lambda: FIRST_DAY)
        setup.resume()
        last = setup.get_state().visits[-1]
        setup.correct_day(last.id, last.day + timedelta(days=1))
    table = tmp_path / "sizes.csv"
    assert run(capsys, "--data", folder, "export", "wide", table)[0] == 0
    heading = next(csv.reader(table.open()))
    assert [column for column in heading if column.startswith("diam.")] == [
        "diam.2026-05-21",
        "diam.2026-05-26",
    ]
    _, output, _ = run(capsys, "--data", folder, "growth")
    assert "2026-05-26" in output and "2026-05-25" not in output
