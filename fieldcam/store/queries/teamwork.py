"""Queries for reconciling several crews' work: block changes, conflicts and late corrections."""

from collections.abc import Iterator, Sequence
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows
from fieldcam.store.merging import knew
from fieldcam.store.rows.base import EntryReason, Row, from_columns
from fieldcam.store.rows.orchard import BlockMerge, BlockName
from fieldcam.types import EntryId


def find_last_block_change(database: Database) -> EntryId | None:
    """Return the latest active rename, merge or split of a block, if there is one."""
    sql = "SELECT id FROM active_entry WHERE kind IN (?, ?) ORDER BY logical_time DESC LIMIT 1"
    found = fetch_rows(database, sql, BlockName.table, BlockMerge.table)
    return found[0]["id"] if found else None


def get_split_blocks(database: Database) -> frozenset[EntryId]:
    """Return the blocks that someone has declared to be separate."""
    sql = "SELECT block FROM current_block_merge WHERE target IS NULL"
    return frozenset(row["block"] for row in fetch_rows(database, sql))


def list_answers_of_mark(database: Database, mark: EntryId) -> list[EntryId]:
    """Return the answers that name the fruitlets which a mark counts. Other rows have none."""
    sql = (
        "SELECT answer.id FROM current_missing_fruitlet AS answer JOIN entry USING (id)"
        " JOIN entry AS mark USING (device, boot, boot_ns) WHERE mark.id = ? AND mark.kind = ?"
    )
    return [row["id"] for row in fetch_rows(database, sql, mark, "fruitlet_mark")]


def find_current_copies(database: Database, row: Row, indexed_column: str) -> list[EntryId]:
    """Return the current rows that are equal to a row, looking them up by one of its columns."""
    sql = f"SELECT * FROM current_{row.table} WHERE {indexed_column} = ?"
    found = fetch_rows(database, sql, getattr(row, indexed_column))
    return [each["id"] for each in found if from_columns(type(row), each) == row]


def iter_late_changes(
    database: Database, kind: type[Row], columns: Sequence[str]
) -> Iterator[dict[str, Any]]:
    """Yield the annotations on replaced results whose last change the activation did not know.

    `change` is the ID of the annotation or of its latest undo, and `current_<column>` the result
    that replaced the one in a column.
    """
    current = ", ".join(
        f"(SELECT capture.result FROM result JOIN current_capture AS capture"
        f" ON capture.id = result.capture WHERE result.id = own.{name}) AS current_{name}"
        for name in columns
    )
    sql = (
        "SELECT own.*, entry.device, entry.seq,"
        " EXISTS (SELECT 1 FROM active_entry WHERE id = own.id) AS is_active"
        f" FROM (SELECT own.*, {current}, coalesce((SELECT undo.id FROM undo JOIN entry USING (id)"
        " WHERE undo.target = own.id ORDER BY logical_time DESC), own.id) AS change"
        f" FROM {kind.table} AS own) AS own JOIN entry ON entry.id = own.change"
        f" WHERE ({' OR '.join(f'{name} <> current_{name}' for name in columns)})"
        " AND NOT EXISTS (SELECT 1 FROM note WHERE subject = own.change AND text = ?)"
        " ORDER BY entry.logical_time"
    )
    activation = (
        "SELECT entry.* FROM result JOIN undo ON undo.target = result.id"
        " JOIN entry ON entry.id = undo.id WHERE entry.reason = ?2"
        " AND result.capture = (SELECT capture FROM result WHERE id = ?1)"
        " UNION ALL SELECT * FROM entry WHERE id = ?1 ORDER BY logical_time DESC LIMIT 1"
    )
    for row in fetch_rows(database, sql, EntryReason.TRANSFERRED):
        results = [
            row[f"current_{name}"] for name in columns if row[f"current_{name}"] != row[name]
        ]
        if all(results) and not all(
            knew(fetch_rows(database, activation, each, EntryReason.ACTIVATED)[0], row)
            for each in results
        ):
            yield row
