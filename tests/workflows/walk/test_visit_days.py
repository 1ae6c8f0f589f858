"""A corrected visit date applies to screens, growth, export and import."""

import csv
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.walks.grown import GROWN, LATER_DAYS, START, grown_field, photograph
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.growth.visits import group_visits
from fieldcam.season.commands.caliper_sheet import build_caliper_record
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import build_record, load_clusters
from fieldcam.season.queries.history import load_block_days
from fieldcam.storage.journal.events import Calipered
from fieldcam.storage.store.store import Store
from fieldcam.ui.tui.text.setup import format_visit
from fieldcam.workflows.walk.setup import WalkSetup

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
    found.choose_block("North")
    return found


def correct(setup: WalkSetup) -> None:
    message = setup.correct_day(WRONG, RIGHT, "the battery was flat")
    assert message == "Moved the visit from 01 Jan 2000 to 25 May 2026."


def list_forecast_days(store: Store) -> list[tuple[date, ...]]:
    season = store.choose_season("North")
    return [each.days for each in group_visits(build_record(season, load_clusters(season)))]


def test_correction_keeps_the_first_date_the_author_and_the_reason(setup: WalkSetup) -> None:
    correct(setup)
    line = format_visit(setup.get_state().visits[-1])
    assert line.endswith("was 2000-01-01 (Ana): the battery was flat")


def test_corrected_date_applies_everywhere(store: Store, setup: WalkSetup) -> None:
    (visit,) = store.choose_season("North").visits[WRONG].ids
    correct(setup)
    season, days = store.choose_season("North"), [FIRST_DAY, RIGHT]
    assert list(season.visits) == list(season.load_lists(11).by_day) == days
    assert [each.day for each in load_block_days(season)] == days
    assert [each.day for each in season.get_cluster(11).captures] == days
    assert list_forecast_days(store) == [(day,) for day in days]
    assert OpenVisit(store, visit).now.load_list(11).count_before == len(START[11])
    assert store.ensure_visit(season.block.id, RIGHT) == visit
    assert store.ensure_visit(season.block.id, WRONG) != visit


def test_a_correction_can_be_corrected_and_undone(setup: WalkSetup) -> None:
    correct(setup)
    setup.correct_day(RIGHT, RIGHT + timedelta(days=1))
    assert setup.get_state().visits[-1].day == RIGHT + timedelta(days=1)
    setup.undo()
    assert setup.get_state().visits[-1].day == RIGHT


def test_two_halves_of_a_day_count_as_one(store: Store, setup: WalkSetup) -> None:
    """This happens when the clock is corrected at noon."""
    assert setup.correct_day(WRONG, FIRST_DAY).endswith("two visits, which count as one.")
    assert list_forecast_days(store) == [(FIRST_DAY,)]


def test_caliper_sizes_move_with_their_visit(store: Store, setup: WalkSetup) -> None:
    (visit,) = store.choose_season("North").visits[WRONG].ids
    store.append(Calipered(visit, 11, number=1, diameter_mm=11.8))
    correct(setup)
    assert build_caliper_record(store.choose_season("North")).visits == (RIGHT,)
    setup.undo()
    assert build_caliper_record(store.choose_season("North")).visits == (WRONG,)


@pytest.mark.integration
def test_export_and_forecast_have_the_corrected_day(tmp_path: Path, capsys: Capture) -> None:
    folder = grown_field(tmp_path / "data")
    with small_store(folder) as store:
        setup = WalkSetup(store, lambda: FIRST_DAY)
        setup.resume()
        last = setup.get_state().visits[-1]
        setup.correct_day(last.day, last.day + timedelta(days=1))
    table = tmp_path / "sizes.csv"
    assert run(capsys, "--data", folder, "export", "wide", table)[0] == 0
    heading = next(csv.reader(table.open()))
    assert [column for column in heading if column.startswith("diam.")] == [
        "diam.2026-05-21",
        "diam.2026-05-26",
    ]
    _, output, _ = run(capsys, "--data", folder, "forecast")
    assert "2026-05-26" in output and "2026-05-25" not in output
