"""The append-only journal, and the identity of the device that writes to it.

Sequence numbers and logical times are assigned under the write lock, so a device's rows are
numbered without gaps even with several writing processes.
"""

import json
import logging
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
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
from fieldcam.store.merging import SOURCE_TABLES, clear_fruitlet_numbers, refresh_derived_tables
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
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.signing import (
    ENTRY_COLUMNS,
    SigningKey,
    compute_row_checksum,
    get_key_path,
    sign_row,
)
from fieldcam.types import EntryId

Clock = Callable[[], Moment]
SYNC_STATE_FOLDER = "sync"
"""Sync state is stored outside the database, so that it survives a loss or restore."""
STAGING_FOLDER = f"{SYNC_STATE_FOLDER}/arriving"
"""The staging folder for pulled files. It remains after they have been moved."""


def append(
    database: Database,
    author: SigningKey | EntryId,
    *rows: Row | Draft,
    who: EntryId | None = None,
    why: str | None = None,
    clock: Clock = now,
) -> tuple[EntryId, ...]:
    """Durably write rows with their journal entries in one transaction; return their IDs.

    `author` is the device's key, or only its ID in a temporary copy, whose rows are never synced.
    `who` is the operator's ID, and `why` is an optional reason that is stored with each entry.
    """
    drafts = [row if isinstance(row, Draft) else Draft(row, new_id()) for row in rows]
    key, device = (None, author) if isinstance(author, str) else (author, author.device)
    with write_transaction(database):
        known, logical_time = get_last_seqs(database), get_logical_time(database) + 1
        seq = known.pop(device, 0) + 1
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
                "reason": to_storable(why),
                "vector_clock": json.dumps(known, separators=(",", ":")) if known else None,
                **_to_time_columns(draft.at or written_at),
            }
            row = {name: to_storable(value) for name, value in to_columns(draft.row).items()}
            insert(database, "entry", sign_row(entry, row, key))
            insert(database, draft.row.table, {"id": draft.id, **row})
        clear_fruitlet_numbers(database, (draft.row.table for draft in drafts))
        if any(draft.row.table in SOURCE_TABLES for draft in drafts):
            refresh_derived_tables(database)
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


def get_last_seqs(database: Database) -> dict[EntryId, int]:
    """Return the highest sequence number of each device."""
    sql = "SELECT id, (SELECT max(seq) FROM entry WHERE device = device.id) AS last FROM device"
    return {row["id"]: row["last"] for row in fetch_rows(database, sql)}


def create_trigger(database: Database, table: str, action: str) -> None:
    """Forbid an action, UPDATE or DELETE, on a table."""
    database.execute(
        f"CREATE TRIGGER IF NOT EXISTS no_{action.lower()}_of_{table} BEFORE {action} ON {table}"
        f" BEGIN SELECT RAISE(ABORT, 'rows of {table} are never changed'); END"
    )


def iter_stored_rows(
    database: Database, tables: Iterable[str], condition: str = "TRUE"
) -> Iterator[tuple[dict[str, Any], dict[str, Any]]]:
    """Yield the entry and the columns, as far as a checksum needs them, of the tables' rows."""
    names = (*ENTRY_COLUMNS, "checksum")
    for table in tables:
        # Reading a result's large document is avoided where its own checksum covers it.
        parts = [("own.*", "TRUE")]
        if table == "result":
            parts = [("own.*", "own.sha256 IS NULL"), ("own.sha256", "own.sha256 IS NOT NULL")]
        for columns, part in parts:
            with translate_sqlite_errors(get_database_path(database)):
                cursor = database.execute(
                    f"SELECT {', '.join(f'entry.{name}' for name in names)}, {columns}"
                    f" FROM {table} AS own JOIN entry USING (id) WHERE {part} AND {condition}"
                )
                own, found = (
                    [each[0] for each in cursor.description[len(names) :]],
                    cursor.fetchall(),
                )
            for values in found:
                yield (
                    dict(zip(names, values, strict=False)),
                    dict(zip(own, values[len(names) :], strict=True)),
                )


def find_corrupt_rows(
    database: Database, tables: Iterable[str] = KIND_BY_TABLE
) -> list[dict[str, Any]]:
    """Return the entries of the rows in these tables that do not match their checksums."""
    rows = iter_stored_rows(database, tables)
    return [entry for entry, row in rows if not is_row_intact(entry, row)]


def is_row_intact(entry: dict[str, Any], row: dict[str, Any]) -> bool:
    """Return whether a row matches its checksum. Version 0.1.0 wrote none."""
    try:
        return entry.get("checksum") in (None, compute_row_checksum(entry, row))
    except TypeError:  # Corruption has turned a value into bytes.
        return False


def add_missing_checksums(database: Database, key: SigningKey | None) -> None:
    """Give each intact, unsigned row a checksum and, with a key, this device's signature."""
    if not fetch_rows(database, "SELECT 1 FROM entry WHERE signature IS NULL LIMIT 1"):
        return
    database.execute("DROP TRIGGER IF EXISTS no_update_of_entry")
    sql = "UPDATE entry SET checksum = :checksum, signature = :signature WHERE id = :id"
    for entry, row in iter_stored_rows(database, KIND_BY_TABLE, "signature IS NULL"):
        if is_row_intact(entry, row):
            database.execute(sql, sign_row(entry, row, key))
    create_trigger(database, "entry", "UPDATE")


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


class IdentityChange(Enum):
    """The evidence for which a data folder gets a new identity."""

    LOST_ROWS = "has lost records that it had already synced"
    LOST_KEY = "has lost its key"
    OTHER_MACHINE = "was last used on another computer"
    OTHER_FILES = "was copied or restored"

    @property
    def message(self) -> str:
        """The explanation for the user."""
        restore = " Run `fieldcam sync --pull` to restore them." * (self is self.LOST_ROWS)
        return (
            f"This data folder {self.value}, so it has a new fingerprint.{restore} Pair it with its"
            " office or its laptops again."
        )


@dataclass(frozen=True, slots=True)
class Identity:
    """The device that writes to this database on this machine."""

    key: SigningKey
    change: IdentityChange | None = None
    """Set if this identity has just replaced an earlier one."""

    @property
    def device(self) -> EntryId:
        """The device's ID."""
        return self.key.device


def identify(database: Database, folder: Path, clock: Clock = now) -> Identity:
    """Return the device identity whose key is in `folder`, creating one if necessary.

    A copy, or a folder that lost its last rows, gets a new key and ID. Otherwise different rows
    would get the same sequence numbers, and new rows would count as already pushed.
    """
    with write_transaction(database):
        last = fetch_rows(database, "SELECT * FROM local_device ORDER BY rowid DESC LIMIT 1")
        change = None
        if last and _lacks_rows(database, last[0]["device"]):
            change = IdentityChange.LOST_ROWS
        elif last and last[0]["origin"]:  # Version 0.1.0 had neither a key nor an origin.
            device, origin = last[0]["device"], last[0]["origin"]
            files = origin.removeprefix(f"{get_machine_id()} ")
            if (key := SigningKey.load(folder, device)) is None:
                change = IdentityChange.LOST_KEY
            elif files == origin:
                change = IdentityChange.OTHER_MACHINE
            elif files.split()[:2] != _identify_files(database, folder, device):
                change = IdentityChange.OTHER_FILES
            else:
                return Identity(key)
        key = SigningKey.create(folder)
        add_missing_checksums(database, key)
        row = Draft(Device(get_machine_id(), gethostname()), key.device)
        append(database, key, row, why=change and change.value, clock=clock)
        origin = " ".join([get_machine_id(), *_identify_files(database, folder, key.device)])
        insert(database, "local_device", {"device": key.device, "origin": origin})
    if change is not None:
        logging.getLogger(__name__).warning(change.message)
    return Identity(key, change)


def _identify_files(database: Database, folder: Path, device: EntryId) -> list[str]:
    """Return the inodes of the database and the key, which only copying them changes."""
    paths = get_database_path(database), get_key_path(folder, device)
    return [str(path.stat().st_ino) for path in paths]


def _lacks_rows(database: Database, device: EntryId) -> bool:
    """Return whether the database has lost rows that this device already pushed."""
    (here,) = fetch_rows(database, "SELECT max(seq) AS last FROM entry WHERE device = ?", device)
    return bool(here["last"] < find_last_pushed_seq(get_database_path(database).parent, device))
