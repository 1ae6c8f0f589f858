"""Ingestion of rows from other devices, each as soon as the rows it references exist.

Rows are identified by ID, so ingestion is idempotent and independent of order and route. The first
version of a row wins: a later row with the same ID and different content is counted and skipped.

Two laptops that walk the same block each create it. Blocks with the same name, orchard, variety and
season are merged, and ingested rows then refer to the one that was known first.
"""

import json
import sqlite3
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from uuid import UUID, uuid5

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam._util.text import format_count
from fieldcam.store.connection import fetch_rows, write_transaction
from fieldcam.store.journal import insert
from fieldcam.store.log_rows import LogRow, is_valid_row
from fieldcam.store.queries.blocks import SAME_BLOCK
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.types import EntryId

MAX_COPIES = 20
"""The number of machines that may share a device ID, such as after cloning a disk."""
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
        if awaited := self.rows[RowOutcome.DEFERRED]:
            parts.append(
                f"{format_count(awaited, 'row')} waiting for related rows that have not arrived"
            )
        return "; ".join(parts)


def ingest_rows(database: Database, log: RowBatch) -> IngestResult:
    """Ingest the valid rows of a log file, and mark it ingested once all of them are stored."""
    found: Counter[RowOutcome] = Counter()
    invalid = []
    with write_transaction(database):
        parents = _read_referenced_tables(database, {row.kind for row in log.rows})
        named = [frozenset(_iter_references(log.device, row, parents)) for row in log.rows]
        existing = _find_existing(database, frozenset().union(*named))
        for row, references in zip(log.rows, named, strict=True):
            outcome = _ingest_row(database, log.device, row, is_resolved=references <= existing)
            found[outcome] += 1
            if outcome is RowOutcome.INVALID:
                invalid.append(row.seq)
            elif outcome is not RowOutcome.DEFERRED:
                existing.add((row.kind, row.id))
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
    """Return the references that exist in the database."""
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
    database: Database, device: EntryId, row: LogRow, *, is_resolved: bool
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
        outcome = _insert_row(database, device, row)
    except (sqlite3.IntegrityError, OverflowError):
        database.execute("ROLLBACK TO arriving")
        outcome = RowOutcome.INVALID
    database.execute("RELEASE arriving")
    return outcome


def _insert_row(database: Database, device: EntryId, row: LogRow) -> RowOutcome:
    """Insert a synced row and its journal entry, or report it as known or conflicting."""
    row = _remap_block(database, row)
    if not _add_entry(database, device, row):
        known = fetch_rows(database, f"SELECT * FROM {row.kind} WHERE id = ?", row.id)
        if known or fetch_rows(database, "SELECT 1 FROM entry WHERE id = ?", row.id):
            return RowOutcome.KNOWN if _matches(known, row) else RowOutcome.CONFLICT
        if not _add_to_clone(database, device, row):
            return RowOutcome.INVALID
    insert(database, row.kind, {"id": row.id, **row.row})
    if row.kind == "block":
        _link_duplicate_block(database, row)
    return RowOutcome.NEW


def _remap_block(database: Database, row: LogRow) -> LogRow:
    """Return the row with a reference to a duplicate block replaced by the canonical one."""
    if "block" not in row.row:
        return row
    known = fetch_rows(
        database, "SELECT canonical FROM block_alias WHERE block = ?", row.row["block"]
    )
    return replace(row, row={**row.row, "block": known[0]["canonical"]}) if known else row


def _link_duplicate_block(database: Database, block: LogRow) -> None:
    """Record a synced block as an alias of the oldest block with the same details, if any."""
    facts = (block.row[name] for name in ("name", "orchard", "variety", "season"))
    database.execute(
        "INSERT INTO block_alias SELECT ?, id FROM block JOIN active_entry USING (id)"
        f" WHERE id <> ? AND {SAME_BLOCK} ORDER BY logical_time, id LIMIT 1",
        [block.id, block.id, *facts],
    )


def _matches(known: Sequence[dict[str, object]], row: LogRow) -> bool:
    """Return whether one of the stored rows `known` has all the values of a synced row."""
    return any(all(each[name] == value for name, value in row.row.items()) for each in known)


def _add_entry(database: Database, device: EntryId, row: LogRow) -> bool:
    """Insert a journal entry. Return False if its ID or sequence number is taken."""
    names = [name for name in LogRow.__struct_fields__ if name != "row"]
    values = [device, *(getattr(row, name) for name in names)]
    placeholders = ", ".join("?" for _ in values)
    sql = (
        f"INSERT INTO entry (device, {', '.join(names)}) VALUES ({placeholders}) ON CONFLICT DO"
        " NOTHING"
    )
    return bool(database.execute(sql, values).rowcount)


def _add_to_clone(database: Database, device: EntryId, row: LogRow) -> bool:
    """Store a row whose sequence number is taken because the device's disk was cloned.

    The row is assigned to a derived device that represents the clone. Returns False if there are
    more than MAX_COPIES clones.
    """
    for number, copy in enumerate(derive_clone_ids(device), start=1):
        _register_clone(database, device, copy, number)
        if _add_entry(database, copy, row):
            return True
    return False


def derive_clone_ids(device: EntryId) -> tuple[EntryId, ...]:
    """Return the derived IDs that represent clones of a device, in order of use."""
    return tuple(str(uuid5(UUID(device), str(n))) for n in range(1, MAX_COPIES + 1))


def find_cloned_devices(database: Database) -> frozenset[EntryId]:
    """Return the devices that are known to be cloned, together with their clones."""
    known = {row["id"] for row in fetch_rows(database, "SELECT id FROM device")}
    copied = frozenset(device for device in known if derive_clone_ids(device)[0] in known)
    return copied.union(*map(derive_clone_ids, copied)) & known


def _register_clone(database: Database, device: EntryId, copy: EntryId, number: int) -> None:
    """Create the device row `copy` for clone `number` of a device, unless it exists."""
    if fetch_rows(database, "SELECT 1 FROM device WHERE id = ?", copy):
        return
    (entry,) = fetch_rows(database, "SELECT * FROM entry WHERE id = ?", device)
    (own,) = fetch_rows(database, "SELECT * FROM device WHERE id = ?", device)
    insert(database, "entry", {**entry, "id": copy, "device": copy})
    insert(database, "device", {**own, "id": copy, "name": f"{own['name']} (copy {number})"})
