"""The readings of pictures, whether they count or not, and what was said of their fruitlets."""

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.rows.kinds import RESULT_COLUMNS
from fieldcam.store.rows.row import MIN_LOGICAL_TIME, EntryReason, Row
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class StoredResult:
    """One stored result of a capture."""

    id: EntryId
    capture: EntryId
    stands: bool
    """Whether it is active. A capture's last active result is its current one."""


def list_results(database: Database, captures: Iterable[EntryId]) -> tuple[StoredResult, ...]:
    """Return all results of these captures, oldest first."""
    return fetch_as(
        database,
        StoredResult,
        "SELECT result.id, capture,"
        " EXISTS (SELECT 1 FROM active_entry WHERE active_entry.id = result.id) AS stands"
        " FROM result JOIN entry ON entry.id = result.id"
        " WHERE capture IN (SELECT value FROM json_each(?))"
        " ORDER BY entry.logical_time, entry.at_utc, entry.id",
        json.dumps(list(captures)),
    )


def may_receive_result(database: Database, capture: EntryId, device: EntryId) -> bool:
    """Return whether a capture's original result may still arrive through sync.

    This applies if another device took the capture or its row was rebuilt, as long as all its local
    results were created afterward.
    """
    sql = (
        "SELECT 1 FROM entry WHERE id = ? AND (device <> ? OR reason = ?) AND NOT EXISTS ("
        " SELECT 1 FROM result JOIN active_entry USING (id)"
        f" WHERE result.capture = entry.id AND active_entry.logical_time > {MIN_LOGICAL_TIME})"
    )
    return bool(fetch_rows(database, sql, capture, device, EntryReason.REBUILT))


def iter_result_annotations(database: Database, results: Iterable[EntryId]) -> Iterator[Row]:
    """Yield the active annotations on these results, oldest first within each kind."""
    for kind, columns in RESULT_COLUMNS.items():
        named = " OR ".join(f"{column} IN here" for column in columns)
        yield from fetch_as(
            database,
            kind,
            "WITH here AS (SELECT value FROM json_each(?))"
            f" SELECT * FROM current_{kind.table} WHERE {named} ORDER BY logical_time",
            json.dumps(list(results)),
        )


def get_referenced_results(annotation: Row) -> Iterator[EntryId]:
    """Return the one or two results that an annotation references."""
    return (getattr(annotation, column) for column in RESULT_COLUMNS[type(annotation)])
