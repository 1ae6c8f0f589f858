"""The season's progress in each stored block and spreadsheet, for the start screen."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from functools import partial
from pathlib import Path

from sqlite_utils import Database

from fieldcam.dataset.forecast import forecast_block_cached
from fieldcam.dataset.spreadsheets import Spreadsheet, forecast_table, read_spreadsheet
from fieldcam.errors import InputError
from fieldcam.growth.recommendation import Recommendation
from fieldcam.store.queries.blocks import list_blocks, list_recent_blocks, list_sprays
from fieldcam.store.queries.calipers import list_caliper_entries
from fieldcam.store.queries.walks import list_route_clusters
from fieldcam.store.read_only import run_query

MAX_BLOCKS = 6


@dataclass(frozen=True, slots=True)
class Season:
    """The progress of one block."""

    name: str
    last_visit: date | None = None
    sprayed_on: date | None = None
    """The date of the last thinning spray."""
    advice: Recommendation | None = None
    """None until there is a forecast."""
    route: tuple[tuple[str, int], ...] = ()
    """Each cluster's tree and tag, in walking order. A spreadsheet has none."""
    problem: str = ""
    """Why the measurements cannot be read."""


def load_stored_seasons(data: Path, today: date) -> tuple[Season, ...]:
    """Return the seasons of a data folder's most recently used blocks."""
    return run_query(data, partial(_query_seasons, today=today))


def _query_seasons(database: Database, today: date) -> tuple[Season, ...]:
    names, seasons = {each.id: each.name for each in list_blocks(database)}, []
    for block in list_recent_blocks(database)[:MAX_BLOCKS]:
        growth = forecast_block_cached(database, block, {}, today, lambda *_: True).growth
        advice = None if growth is None else growth.recommendation
        days = [each.day for each in list_caliper_entries(database, block)]
        days += advice.evidence.visits if advice else ()
        sprayed_on = max((each.sprayed_on for each in list_sprays(database, block)), default=None)
        route = list_route_clusters(database, block)
        seasons.append(Season(names[block], max(days, default=None), sprayed_on, advice, route))
    return tuple(seasons)


def load_spreadsheet_season(sheet: Spreadsheet, today: date) -> Season:
    """Read a spreadsheet and return its season."""
    try:
        table = read_spreadsheet(sheet)
    except InputError as error:
        return Season(sheet.name, problem=error.message)
    with suppress(InputError):  # A single visit gives no forecast.
        advice = forecast_table(table, sheet, today).report.recommendation
        return Season(sheet.name, advice.evidence.visits[1], sheet.sprayed_on, advice)
    return Season(sheet.name, max(table.observed.visits, default=None), sheet.sprayed_on)
