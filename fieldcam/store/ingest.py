"""Ingestion of rows from other devices, each as soon as the rows it references exist.

Rows are identified by ID, so ingestion is idempotent and independent of order and route. The first
version of a row wins: a later row with the same ID and different content is counted and skipped.
Rows are stored exactly as they were signed, so that they can be relayed.
"""

import json
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from enum import Enum, auto
from uuid import UUID, uuid5

from sqlite_utils import Database

from fieldcam._util.text import format_count
from fieldcam.store.connection import fetch_rows, write_transaction
from fieldcam.store.journal import insert
from fieldcam.store.log_rows import LogRow, is_valid_row
from fieldcam.store.merging import clear_fruitlet_numbers, refresh_derived_tables
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.signing import SigningKey, compute_row_checksum, find_signer, has_key, sign_row
from fieldcam.types import EntryId

MAX_FORKS = 20
"""The number of machines that may share one key, as after copying a whole disk with its system."""
RowRef = tuple[str, EntryId]
"""The table and ID of a referenced row."""


@dataclass(frozen=True, slots=True)
class RowBatch:
    """The rows of one log file."""

    path: str
    """The file's path on the remote, which identifies it."""
    device: EntryId
    rows: tuple[LogRow, ...]


class RowOutcome(Enum):
    """The outcome of ingesting a row."""

    NEW = auto()
    KNOWN = auto()
    CONFLICT = auto()
    """A different row has the same ID and is kept."""
    INVALID = auto()
    """The row is invalid."""
    DEFERRED = auto()
    """The row references rows that are missing."""
    FORGED = auto()
    """The row is not what its device signed."""
    UNTRUSTED = auto()
    """The row is of version 0.1.0, and the device that signed it since is not trusted."""


STORED = (RowOutcome.NEW, RowOutcome.KNOWN, RowOutcome.CONFLICT)
SKIP_REASONS = {
    RowOutcome.FORGED: "with an invalid signature, which means tampering or corruption",
    RowOutcome.UNTRUSTED: "of version 0.1.0 signed by a device that is not admitted",
    RowOutcome.DEFERRED: "waiting for related rows that have not arrived",
}


@dataclass(frozen=True, slots=True)
class Trust:
    """The policy that decides which devices' rows a data folder accepts."""

    admits: Callable[[EntryId], bool]
    """Tells whether the signatures of a device count."""

    def check(self, device: EntryId, row: LogRow, signer: EntryId | None) -> RowOutcome | None:
        """Return why a row of a device's log is not accepted, or None if it is.

        `signer` is the result of `find_row_signer`.
        """
        # Recovery replaces a lost device row, which says nothing about the orchard.
        needs_own_key = has_key(device) and row.kind != "device"
        if signer is None or (needs_own_key and signer != device):
            return RowOutcome.FORGED
        if self.admits(signer):
            return None
        return RowOutcome.FORGED if has_key(device) and signer != device else RowOutcome.UNTRUSTED


def find_row_signer(device: EntryId, row: LogRow) -> EntryId | None:
    """Return the device that signed a row of a device's log, or None without a valid signature."""
    checksum = compute_row_checksum(row.to_entry(device), row.row)
    return find_signer(checksum.encode(), row.signature or "")


@dataclass(frozen=True, slots=True)
class IngestResult:
    """The outcome of ingesting a log file."""

    rows: Counter[RowOutcome]
    invalid: tuple[int, ...]
    """The sequence numbers of the invalid rows."""

    @property
    def skipped(self) -> str:
        """A description of the skipped rows, or an empty string if there are none."""
        parts = []
        if self.invalid:
            others = len(self.invalid) - 1
            more = f" and {format_count(others, 'other')}" if others else ""
            parts.append(f"row {self.invalid[0]}{more}: invalid")
        for outcome, reason in SKIP_REASONS.items():
            if self.rows[outcome]:
                parts.append(f"{format_count(self.rows[outcome], 'row')} {reason}")
        return "; ".join(parts)


def ingest_rows(database: Database, key: SigningKey, log: RowBatch, trust: Trust) -> IngestResult:
    """Ingest the valid rows of a log file, and mark it ingested once all of them are stored.

    `key` signs the rows that are moved to a forked device.
    """
    found: Counter[RowOutcome] = Counter()
    invalid = []
    # Verification takes a third of the time and releases the GIL, so both cores can do it.
    with ThreadPoolExecutor(2) as threads:
        halves = log.rows[: len(log.rows) // 2], log.rows[len(log.rows) // 2 :]
        first, second = threads.map(
            lambda rows: [find_row_signer(log.device, row) for row in rows], halves
        )
    with write_transaction(database):
        parents = _read_referenced_tables(database, {row.kind for row in log.rows})
        named = [frozenset(_iter_references(log.device, row, parents)) for row in log.rows]
        existing = _find_existing(database, frozenset().union(*named))
        for row, references, signer in zip(log.rows, named, first + second, strict=True):
            if (outcome := trust.check(log.device, row, signer)) is None:
                outcome = _ingest_row(
                    database, key, log.device, row, is_resolved=references <= existing
                )
            elif outcome is not RowOutcome.FORGED and _compare(database, row) is RowOutcome.KNOWN:
                outcome = RowOutcome.KNOWN  # A signed copy arrived first.
            found[outcome] += 1
            if outcome is RowOutcome.INVALID:
                invalid.append(row.seq)
            elif outcome in STORED:
                existing.add((row.kind, row.id))
        if found[RowOutcome.NEW]:
            clear_fruitlet_numbers(database, (row.kind for row in log.rows))
            refresh_derived_tables(database)
        result = IngestResult(found, tuple(invalid))
        if not result.skipped:
            sql = "INSERT INTO ingested_log (path) VALUES (?) ON CONFLICT DO NOTHING"
            database.execute(sql, [log.path])
    return result


def _read_referenced_tables(
    database: Database, kinds: set[str]
) -> dict[str, tuple[tuple[str, str], ...]]:
    """Return each table's foreign keys as (column, referenced table) pairs."""
    return {
        kind: tuple(
            (row["from"], row["table"])
            for row in fetch_rows(database, f"PRAGMA foreign_key_list({kind})")
            if row["from"] != "id"
        )
        for kind in kinds & KIND_BY_TABLE.keys()
    }


def _iter_references(
    device: EntryId, row: LogRow, parents: dict[str, tuple[tuple[str, str], ...]]
) -> Iterator[RowRef]:
    """Yield the (table, ID) of each row that a synced row refers to.

    This includes its operator and device. `parents` holds each table's foreign keys as (column,
    referenced table) pairs.
    """
    named = [(table, row.row.get(column)) for column, table in parents.get(row.kind, ())]
    own = None if row.id == device else device
    for table, key in (*named, ("operator", row.operator), ("device", own)):
        if isinstance(key, str):
            yield table, key


def _find_existing(database: Database, named: Iterable[RowRef]) -> set[RowRef]:
    keys: dict[str, list[EntryId]] = {}
    for table, key in named:
        keys.setdefault(table, []).append(key)
    return {
        (table, row["id"])
        for table, wanted in keys.items()
        for row in fetch_rows(
            database,
            f"SELECT id FROM {table} WHERE id IN (SELECT value FROM json_each(?))",
            json.dumps(wanted),
        )
    }


def _ingest_row(
    database: Database, key: SigningKey, device: EntryId, row: LogRow, *, is_resolved: bool
) -> RowOutcome:
    """Validate and insert one synced row, and return the outcome.

    The row is deferred unless `is_resolved`, which means that all rows it refers to exist.
    """
    if not is_valid_row(device, row):
        return RowOutcome.INVALID
    if not is_resolved:
        return RowOutcome.DEFERRED
    database.execute("SAVEPOINT arriving")
    try:
        outcome = _insert_row(database, key, device, row)
    except (sqlite3.IntegrityError, OverflowError):
        database.execute("ROLLBACK TO arriving")
        outcome = RowOutcome.INVALID
    database.execute("RELEASE arriving")
    return outcome


def _insert_row(database: Database, key: SigningKey, device: EntryId, row: LogRow) -> RowOutcome:
    """Insert a synced row and its journal entry, or report it as known or conflicting."""
    entry = row.to_entry(device)
    if row.signature:
        signed = entry | {"checksum": compute_row_checksum(entry, row.row)}
    else:
        signed = sign_row(entry, row.row, key)
    if not _add_entry(database, signed):
        if (outcome := _compare(database, row)) is not None:
            return outcome
        # The sequence number is taken. The row is kept under another device, for which we sign.
        if not any(
            _add_entry(database, sign_row(entry | {"device": fork}, row.row, key))
            for fork in _iter_forks(database, key, device)
        ):
            return RowOutcome.INVALID
    insert(database, row.kind, {"id": row.id, **row.row})
    return RowOutcome.NEW


def _compare(database: Database, row: LogRow) -> RowOutcome | None:
    """Compare a synced row with the stored one of the same ID, or return None if there is none."""
    found = fetch_rows(database, "SELECT kind FROM entry WHERE id = ?", row.id)
    if not found:
        return None
    if found[0]["kind"] != row.kind or row.kind not in KIND_BY_TABLE:
        return RowOutcome.INVALID
    stored = next(iter(fetch_rows(database, f"SELECT * FROM {row.kind} WHERE id = ?", row.id)), {})
    # Version 0.1.0 replaced the block of a row when it merged blocks.
    differing = {name for name, value in row.row.items() if stored.get(name) != value} - {"block"}
    if differing & {"left_file", "right_file", "file"}:
        return RowOutcome.INVALID  # A receipt would confirm images that were never fetched.
    return RowOutcome.CONFLICT if differing else RowOutcome.KNOWN


def _add_entry(database: Database, entry: dict[str, object]) -> bool:
    """Insert a journal entry. Return False if its ID or sequence number is taken."""
    placeholders = ", ".join(f":{name}" for name in entry)
    sql = f"INSERT INTO entry ({', '.join(entry)}) VALUES ({placeholders}) ON CONFLICT DO NOTHING"
    return bool(database.execute(sql, entry).rowcount)


def _iter_forks(database: Database, key: SigningKey, device: EntryId) -> Iterator[EntryId]:
    """Yield the devices that stand for other machines with a device's key, creating each."""
    (entry,) = fetch_rows(database, "SELECT * FROM entry WHERE id = ?", device)
    for number in range(1, MAX_FORKS + 1):
        fork = _derive_fork(device, number)
        row = {"id": fork, "machine": "", "name": f"copy {number} of {device[:8]}"}
        if _add_entry(database, sign_row(entry | {"id": fork, "device": fork}, row, key)):
            insert(database, "device", row)
        yield fork


def find_forked_devices(database: Database) -> frozenset[EntryId]:
    """Return the devices whose key was used on several machines, so that their numbers repeat."""
    known = {row["id"] for row in fetch_rows(database, "SELECT id FROM device")}
    return frozenset(device for device in known if _derive_fork(device, 1) in known)


def _derive_fork(device: EntryId, number: int) -> EntryId:
    return str(uuid5(UUID(device), str(number)))
