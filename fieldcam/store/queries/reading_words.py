"""The readings of pictures, whether they count or not, and what was said of their fruitlets."""

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.store.connection import rows, rows_as
from fieldcam.store.rows.kinds import ON_READINGS
from fieldcam.store.rows.row import FIRST_TURN, EntryReason, Row
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class StoredReading:
    """One reading of a picture."""

    id: EntryId
    capture: EntryId
    stands: bool
    """It was not undone; of a picture's readings that stand the last one counts."""


def readings_of(database: Database, captures: Iterable[EntryId]) -> tuple[StoredReading, ...]:
    """All that these pictures have, the oldest first."""
    return rows_as(
        database,
        StoredReading,
        "SELECT result.id, capture,"
        " EXISTS (SELECT 1 FROM active_entry WHERE active_entry.id = result.id) AS stands"
        " FROM result JOIN entry ON entry.id = result.id"
        " WHERE capture IN (SELECT value FROM json_each(?))"
        " ORDER BY entry.logical_time, entry.at_utc, entry.id",
        json.dumps(list(captures)),
    )


def may_be_read_elsewhere(database: Database, capture: EntryId, device: EntryId) -> bool:
    """Whether the reading that its walk or import gave may still come from another place.

    So it is where another device took the picture, or its row was lost, as long as all
    readings here are such as were made since.
    """
    sql = (
        "SELECT 1 FROM entry WHERE id = ? AND (device <> ? OR reason = ?) AND NOT EXISTS ("
        " SELECT 1 FROM result JOIN active_entry USING (id)"
        f" WHERE result.capture = entry.id AND active_entry.logical_time > {FIRST_TURN})"
    )
    return bool(rows(database, sql, capture, device, EntryReason.REBUILT))


def words_on(database: Database, readings: Iterable[EntryId]) -> Iterator[Row]:
    """What stands, the oldest of each kind first."""
    for kind, columns in ON_READINGS.items():
        named = " OR ".join(f"{column} IN here" for column in columns)
        yield from rows_as(
            database,
            kind,
            "WITH here AS (SELECT value FROM json_each(?))"
            f" SELECT * FROM current_{kind.table} WHERE {named} ORDER BY logical_time",
            json.dumps(list(readings)),
        )


def readings_named(word: Row) -> Iterator[EntryId]:
    """One, or two that are compared."""
    return (getattr(word, column) for column in ON_READINGS[type(word)])
