"""The append-only journal, and the identity of the device that writes to it.

Sequence numbers and logical times are assigned under the write lock, so a device's rows are
numbered without gaps even with several writing processes.
"""

from collections.abc import Callable
from typing import Any

from sqlite_utils import Database

from fieldcam.store.clock import Moment, format_utc, now
from fieldcam.store.connection import (
    get_database_path,
    to_storable,
    translate_sqlite_errors,
    write_transaction,
)
from fieldcam.store.rows.row import Draft, Row, new_id, to_columns
from fieldcam.values import EntryId

Clock = Callable[[], Moment]


def append(
    database: Database,
    device: EntryId,
    *rows: Row | Draft,
    who: EntryId | None = None,
    why: str | None = None,
    clock: Clock = now,
) -> tuple[EntryId, ...]:
    """Durably write rows in one transaction and return their IDs."""
    drafts = [row if isinstance(row, Draft) else Draft(row, new_id()) for row in rows]
    with write_transaction(database):
        seq, logical_time = _next_numbers(database, device)
        written_at = clock()
        for offset, draft in enumerate(drafts):
            entry = {
                "id": draft.id,
                "kind": draft.row.table,
                "device": device,
                "seq": seq + offset,
                "logical_time": logical_time + offset
                if draft.logical_time is None
                else draft.logical_time,
                "operator": who,
                "reason": why,
                **_to_time_columns(draft.at or written_at),
            }
            insert(database, "entry", entry)
            insert(database, draft.row.table, {"id": draft.id, **to_columns(draft.row)})
    return tuple(draft.id for draft in drafts)


def get_change_token(database: Database) -> tuple[int, ...]:
    """Return a token that changes whenever any connection changes the rows.

    It includes the last logical time, because a rollback changes only that.
    """
    with translate_sqlite_errors(get_database_path(database)):
        (others,) = database.execute("PRAGMA data_version").fetchone()
    return others, database.conn.total_changes, get_logical_time(database)


def get_logical_time(database: Database) -> int:
    """Return the highest logical time. Rows written later have a higher one."""
    with translate_sqlite_errors(get_database_path(database)):
        (logical_time,) = database.execute("SELECT max(logical_time) FROM entry").fetchone()
    return logical_time or 0


def insert(database: Database, table: str, values: dict[str, Any]) -> None:
    """Insert one row, given as a mapping from columns to values."""
    placeholders = ", ".join(f":{name}" for name in values)
    sql = f"INSERT INTO {table} ({', '.join(values)}) VALUES ({placeholders})"
    database.execute(sql, {name: to_storable(value) for name, value in values.items()})


def _next_numbers(database: Database, device: EntryId) -> tuple[int, int]:
    sql = "SELECT max(seq) FROM entry WHERE device = ?"
    (seq,) = database.execute(sql, [device]).fetchone()
    return (seq or 0) + 1, get_logical_time(database) + 1


def _to_time_columns(at: Moment) -> dict[str, Any]:
    return {
        "at_utc": format_utc(at.utc),
        "utc_offset_min": at.utc_offset_min,
        "boot": at.boot,
        "boot_ns": at.boot_ns,
    }
