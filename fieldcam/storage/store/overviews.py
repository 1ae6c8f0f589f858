"""A cache of each block's route, visits and treatments.

Loading a season takes half a second, which is too slow for a list of ten blocks. A cached overview
is used only while its stamp matches the block's entries.
"""

from contextlib import suppress
from datetime import date
from typing import NamedTuple

import msgspec

from fieldcam.errors import StorageError
from fieldcam.storage.journal.season import Block, Season
from fieldcam.storage.store.stamps import compute_stamp
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.types import Group

_KEY = "overview of {}"


class Overview(NamedTuple):
    """A block's route, visits and treatments."""

    route: tuple[int, ...]
    days: tuple[date, ...]
    last_measured: date | None
    trees: int
    clusters: int
    """This includes those that were measured, but are no longer on the route."""
    groups: list[Group]
    unfinished: int
    """The clusters of the route that were neither measured nor skipped on `last_measured`."""
    to_review: tuple[int, ...] = ()
    """The number of lists in each rank of a review, or nothing if the lists were not loaded."""


def load_overview(store: StoreReader, block: Block) -> Overview:
    """Return a block's overview. An outdated one is stored again if the folder is writable."""
    current = compute_stamp(store, block)
    sql = "SELECT value FROM progress WHERE name = ?"
    for row in store.journal.query(sql, _KEY.format(block.id)):
        with suppress(msgspec.DecodeError):  # Another program may have changed the row.
            stamp, overview = msgspec.json.decode(str(row["value"]), type=tuple[str, Overview])
            if stamp == current:
                return overview
    season = store.load_season(block.id)
    if isinstance(store, Store):
        with suppress(StorageError):  # On a full disk, the next call folds it again.
            store.transact(save_overview, store, season, current)
    return _build_overview(season)


def save_overview(
    store: Store, season: Season, stamp: str, to_review: tuple[int, ...] = ()
) -> None:
    """Store a season's overview within the open transaction."""
    overview = _build_overview(season)._replace(to_review=to_review)
    value = msgspec.json.encode((stamp, overview)).decode()
    key = _KEY.format(season.block.id)
    store.database.execute("REPLACE INTO progress VALUES (?, ?)", [key, value])


def _build_overview(season: Season) -> Overview:
    measured = (day for day, visit in season.visits.items() if visit.scanned)
    last_measured = max(measured, default=None)
    scans = (season.get_scan(tag_id, last_measured or date.min) for tag_id in season.route)
    return Overview(
        season.route,
        tuple(season.visits),
        last_measured,
        len(season.trees),
        len(season.tree_of),
        season.groups,
        sum(not (scan.has_measurements or scan.is_skipped) for scan in scans),
    )
