"""What a cluster's scan amounts to on the screen, in the tables and in the forecast."""

from datetime import date

from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.forecast import build_record, load_clusters
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import EntryId, Presence
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome
from support.walks.stored import select

Rows = dict[int, tuple[Presence, float | None]]
"""The state and the size of each fruitlet by number."""


def read_list(listed: FruitletList) -> Rows:
    return {each.number: (each.presence, each.diameter_mm) for each in listed.fruitlets}


def read_table(store: Store, tag_id: int, day: date) -> Rows:
    update_tables(store)
    sql = "SELECT number, state, diameter_mm FROM fruitlets WHERE tag = ? AND date = ?"
    rows = select(store, sql, tag_id, str(day))
    return {number: (Presence(state), size_mm) for number, state, size_mm in rows}


def read_forecast_input(store: Store, block: EntryId, tag_id: int, day: date) -> Rows:
    season = store.load_season(block)
    return {
        int(each.fruitlet): (each.sightings[day].presence, each.sightings[day].diameter_mm)
        for each in build_record(season, load_clusters(season)).fruitlets
        if each.tag_id == tag_id and day in each.sightings
    }


def read_counted(visit: OpenVisit, tag_id: int = 11) -> Rows:
    """Return the rows that count, after checking that all three places agree on them."""
    now = visit.now
    is_known = now.load_list(tag_id).outcome is not ScanOutcome.UNKNOWN
    rows = read_list(now.load_list(tag_id)) if is_known else {}
    assert read_table(visit.store, tag_id, now.day) == rows
    # A lost fruitlet that is taken to be a new one is in the forecast under that one's number.
    twice = {each.number for each in now.load_list(tag_id).fruitlets if each.found_as is not None}
    once = {number: row for number, row in rows.items() if number not in twice}
    assert read_forecast_input(visit.store, now.season.block.id, tag_id, now.day) == once
    return rows
