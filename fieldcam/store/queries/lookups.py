"""Lookups of single rows and captures, for analysis, imports and status displays."""

from contextlib import closing
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam.errors import StorageError
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.values import EntryId, Setting


def get_row(database: Database, table: str, key: EntryId) -> dict[str, Any]:
    """Return the row with this ID, raising StorageError if it does not exist."""
    found = fetch_rows(database, f"SELECT * FROM {table} WHERE id = ?", key)
    if not found:
        raise StorageError(f"There is no {table} {key} in the database.")
    return found[0]


def read_tag_size_mm(database_path: Path, capture: EntryId) -> float | None:
    """Return the tag size in mm that is set for a capture's block, or None if unset."""
    sql = (
        "SELECT value FROM current_block_setting AS own JOIN visit ON visit.block = own.block"
        " JOIN capture ON capture.visit = visit.id"
        " WHERE capture.id = ? AND own.tree IS NULL AND own.name = ?"
    )
    with closing(connect_read_only(database_path)) as database:
        found = fetch_rows(database, sql, capture, Setting.TAG_SIZE_MM)
    return found[0]["value"] if found else None


def read_capture_row(database_path: Path, key: EntryId) -> dict[str, Any]:
    """Fetch a capture's row through a new read-only connection."""
    with closing(connect_read_only(database_path)) as database:
        return get_row(database, "capture", key)
