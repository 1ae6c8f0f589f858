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
    """One stored result of a capture."""

    id: EntryId
    capture: EntryId
    stands: bool
    """Whether it is active. A capture's last active result is its current one."""


def readings_of(database: Database, captures: Iterable[EntryId]) -> tuple[StoredReading, ...]:
    """Return all results of these captures, oldest first."""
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
    """Return whether a capture's original result may still arrive through sync.

    This applies if another device took the capture or its row was rebuilt, as long as all its local
    results were created afterward.
    """
    sql = (
        "SELECT 1 FROM entry WHERE id = ? AND (device <> ? OR reason = ?) AND NOT EXISTS ("
        " SELECT 1 FROM result JOIN active_entry USING (id)"
        f" WHERE result.capture = entry.id AND active_entry.logical_time > {FIRST_TURN})"
    )
    return bool(rows(database, sql, capture, device, EntryReason.REBUILT))


def words_on(database: Database, readings: Iterable[EntryId]) -> Iterator[Row]:
    """Yield the active annotations on these results, oldest first within each kind."""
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
    """Return the one or two results that an annotation references."""
    return (getattr(word, column) for column in ON_READINGS[type(word)])
