"""The append-only journal, and the identity of the device that writes to it.

Sequence numbers and logical times are assigned under the write lock, so a device's rows are
numbered without gaps even with several writing processes.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from socket import gethostname
from typing import Any

import msgspec
from sqlite_utils import Database

from fieldcam.store.connection import (
    fetch_rows,
    get_database_path,
    to_storable,
    translate_sqlite_errors,
    write_transaction,
)
from fieldcam.store.rows.base import (
    Draft,
    Moment,
    Row,
    format_utc,
    get_machine_id,
    new_id,
    now,
    to_columns,
)
from fieldcam.store.rows.orchard import Device
from fieldcam.types import EntryId

Clock = Callable[[], Moment]
SYNC_STATE_FOLDER = "sync"
"""Sync state is stored outside the database, so that it survives a loss or restore."""
STAGING_FOLDER = f"{SYNC_STATE_FOLDER}/arriving"
"""The staging folder for pulled files. It remains after they have been moved."""


def append(
    database: Database,
    device: EntryId,
    *rows: Row | Draft,
    who: EntryId | None = None,
    why: str | None = None,
    clock: Clock = now,
) -> tuple[EntryId, ...]:
    """Durably write rows with their journal entries in one transaction; return their IDs.

    `who` is the operator's ID, and `why` is an optional reason that is stored with each entry.
    """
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
    """Return the device's next sequence number and the database's next logical time."""
    sql = "SELECT max(seq) FROM entry WHERE device = ?"
    (seq,) = database.execute(sql, [device]).fetchone()
    return (seq or 0) + 1, get_logical_time(database) + 1


def _to_time_columns(at: Moment) -> dict[str, Any]:
    """Convert a clock reading to a journal entry's UTC, time zone and boot time columns."""
    return {
        "at_utc": format_utc(at.utc),
        "utc_offset_min": at.utc_offset_min,
        "boot": at.boot,
        "boot_ns": at.boot_ns,
    }


class _PushedLogs(msgspec.Struct):
    """The part of a remote's sync state that lists the pushed logs."""

    sent: tuple[str, ...] = ()
    """The paths of the log files. Each name contains its first and last sequence number."""


def find_last_pushed_seq(data: Path, device: EntryId) -> int:
    """Return a device's highest pushed sequence number, or 0 if none is known."""
    name = re.compile(rf"log/{device}/\d+-(\d+)-")
    found = (name.match(path) for path in _iter_pushed_logs(data))
    return max((int(each[1]) for each in found if each), default=0)


def _iter_pushed_logs(data: Path) -> Iterator[str]:
    """Yield the paths of the log files that were pushed to any remote."""
    for path in data.glob(f"{SYNC_STATE_FOLDER}/*.json"):
        with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
            yield from msgspec.json.decode(path.read_bytes(), type=_PushedLogs).sent


@dataclass(frozen=True, slots=True)
class Identity:
    """The device that writes to this database on this machine."""

    device: EntryId
    copied: bool
    """Whether the database came from another machine or a cloned disk."""
    lacks_rows: bool = False
    """Whether the database has fewer rows than were pushed, as after recovery or a restore."""


def identify(database: Database, machine: str | None = None, clock: Clock = now) -> Identity:
    """Return this machine's device identity, creating one if necessary.

    A copied database, or one that lost its last rows, gets a new device ID. Otherwise different
    rows would get the same sequence numbers, and new rows would count as already pushed.
    """
    machine = machine or get_machine_id()
    with write_transaction(database):
        known = fetch_rows(
            database,
            "SELECT device.id, device.machine FROM local_device JOIN device ON device.id ="
            " local_device.device ORDER BY local_device.rowid DESC",
        )
        copied = bool(known) and known[-1]["machine"] != machine
        local = next((row["id"] for row in known if row["machine"] == machine), None)
        if local is not None and not _lacks_rows(database, local):
            return Identity(local, copied)
        device = new_id()
        append(database, device, Draft(Device(machine, gethostname()), device), clock=clock)
        database.execute("INSERT INTO local_device (device) VALUES (?)", [device])
    return Identity(device, copied, lacks_rows=local is not None)


def _lacks_rows(database: Database, device: EntryId) -> bool:
    """Return whether the database has lost rows that this device already pushed."""
    (here,) = fetch_rows(database, "SELECT max(seq) AS last FROM entry WHERE device = ?", device)
    return bool(here["last"] < find_last_pushed_seq(get_database_path(database).parent, device))
