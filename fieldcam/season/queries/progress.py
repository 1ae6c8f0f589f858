"""The season's progress in each stored block and spreadsheet, for the start screen."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from pathlib import Path

from fieldcam.errors import InputError
from fieldcam.growth.recommendation import Recommendation
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.season.queries.spreadsheets import Spreadsheet, forecast_table, read_spreadsheet
from fieldcam.storage.store.store import open_read_only

MAX_BLOCKS = 6


@dataclass(frozen=True, slots=True)
class BlockProgress:
    """A block's last visit, last spray and current advice, for the start screen."""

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
    last_photos: date | None = None
    """The last visit that has photos, if any has."""
    variety: str = ""
    visits: int = 0
    """The number of visits on which something was measured."""
    groups: int = 1
    """With several treatments, the block has no advice of its own."""


def list_block_names(data: Path) -> list[str]:
    """Return the names of all blocks, the most recently used first, without any forecast."""
    with open_read_only(data) as store:
        return [block.label for block in store.list_recent_blocks()]


def load_stored_progress(data: Path) -> tuple[BlockProgress, ...]:
    """Return the progress of a data folder's most recently used blocks."""
    progress = []
    with open_read_only(data) as store:
        for block in store.list_recent_blocks()[:MAX_BLOCKS]:
            season = store.load_season(block.id)
            advice = None
            with suppress(InputError):  # A single visit gives no forecast, nor does a trial.
                advice = forecast_block(season).report.recommendation
            visits = season.visits.values()
            days = [
                v.day for v in visits if any(s.caliper_sheet or s.has_measurements for s in v.scans)
            ]
            sprayed_on = season.sprays[-1].sprayed_on if season.sprays else None
            route = tuple((season.tree_of.get(tag_id) or "", tag_id) for tag_id in season.route)
            last_photos = max((visit.day for visit in visits if visit.captures), default=None)
            progress.append(
                BlockProgress(
                    block.label,
                    max(days, default=None),
                    sprayed_on,
                    advice,
                    route,
                    last_photos=last_photos,
                    variety=block.variety,
                    visits=len(days),
                    groups=len(season.groups),
                )
            )
    return tuple(progress)


def load_spreadsheet_progress(sheet: Spreadsheet, today: date) -> BlockProgress:
    """Read a spreadsheet and return its progress."""
    try:
        table = read_spreadsheet(sheet)
    except InputError as error:
        return BlockProgress(sheet.name, problem=error.message)
    days = table.observed.visits
    last_visit = max(days, default=None)
    advice = None
    with suppress(InputError):  # A single visit gives no forecast.
        advice = forecast_table(table, sheet, today).report.recommendation
        last_visit = advice.evidence.visits[1]
    return BlockProgress(sheet.name, last_visit, sheet.sprayed_on, advice, visits=len(days))
