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

from fieldcam.store.connection import rows, writing
from fieldcam.store.journal import insert
from fieldcam.store.logged_rows import LoggedRow, is_ours
from fieldcam.store.queries.blocks import SAME_BLOCK
from fieldcam.store.rows.kinds import KIND_OF
from fieldcam.values import EntryId
from fieldcam.words import number_of

MAX_COPIES = 20
"""The number of machines that may share a device ID, such as after cloning a disk."""
Named = tuple[str, EntryId]
"""The table and ID of a referenced row."""


@dataclass(frozen=True, slots=True)
class RowBatch:
    """The rows of one log file."""

    path: str
    """The file's path on the remote, which identifies it."""
    device: EntryId
    rows: tuple[LoggedRow, ...]


class Arrival(Enum):
    """The outcome of ingesting a row."""

    NEW = auto()
    KNOWN = auto()
    CONTRADICTS = auto()
    """A different row has the same ID and is kept."""
    REFUSED = auto()
    """The row is invalid."""
    AWAITED = auto()
    """The row references rows that are missing."""


@dataclass(frozen=True, slots=True)
class Arrived:
    """The outcome of ingesting a log file."""

    rows: Counter[Arrival]
    refused: tuple[int, ...]
    """The sequence numbers of the invalid rows."""

    @property
    def left_out(self) -> str:
        """A description of the skipped rows, or an empty string if there are none."""
        said = []
        if self.refused:
            others = len(self.refused) - 1
            more = f" and {number_of(others, 'other')}" if others else ""
            said.append(f"row {self.refused[0]}{more}: invalid")
        if awaited := self.rows[Arrival.AWAITED]:
            said.append(f"{number_of(awaited, 'row')}: referenced rows are missing")
        return "; ".join(said)


def add_rows(database: Database, log: RowBatch) -> Arrived:
    """Ingest the valid rows of a log file, and mark it ingested once all of them are stored."""
    found: Counter[Arrival] = Counter()
    refused = []
    with writing(database):
        parents = _parents(database, {row.kind for row in log.rows})
        named = [frozenset(_named(log.device, row, parents)) for row in log.rows]
        there = _there(database, frozenset().union(*named))
        for row, rests_on in zip(log.rows, named, strict=True):
            became = _arrive(database, log.device, row, stands=rests_on <= there)
            found[became] += 1
            if became is Arrival.REFUSED:
                refused.append(row.seq)
            elif became is not Arrival.AWAITED:
                there.add((row.kind, row.id))
        arrived = Arrived(found, tuple(refused))
        if not arrived.left_out:
            sql = "INSERT INTO ingested_log (path) VALUES (?) ON CONFLICT DO NOTHING"
            database.execute(sql, [log.path])
    return arrived


def _parents(database: Database, kinds: set[str]) -> dict[str, tuple[tuple[str, str], ...]]:
    """Return each table's foreign keys as (column, referenced table) pairs."""
    return {
        kind: tuple(
            (row["from"], row["table"])
            for row in rows(database, f"PRAGMA foreign_key_list({kind})")
            if row["from"] != "id"
        )
        for kind in kinds & KIND_OF.keys()
    }


def _named(
    device: EntryId, row: LoggedRow, parents: dict[str, tuple[tuple[str, str], ...]]
) -> Iterator[Named]:
    """Yield the references in a row's text columns."""
    named = [(table, row.row.get(column)) for column, table in parents.get(row.kind, ())]
    own = None if row.id == device else device
    for table, key in (*named, ("operator", row.operator), ("device", own)):
        if isinstance(key, str):
            yield table, key


def _there(database: Database, named: Iterable[Named]) -> set[Named]:
    """Return the references that exist in the database."""
    keys: dict[str, list[EntryId]] = {}
    for table, key in named:
        keys.setdefault(table, []).append(key)
    return {
        (table, row["id"])
        for table, wanted in keys.items()
        for row in rows(
            database,
            f"SELECT id FROM {table} WHERE id IN (SELECT value FROM json_each(?))",
            json.dumps(wanted),
        )
    }


def _arrive(database: Database, device: EntryId, row: LoggedRow, *, stands: bool) -> Arrival:
    if not is_ours(device, row):
        return Arrival.REFUSED
    if not stands:
        return Arrival.AWAITED
    database.execute("SAVEPOINT arriving")
    try:
        became = _add(database, device, row)
    except (sqlite3.IntegrityError, OverflowError):
        database.execute("ROLLBACK TO arriving")
        became = Arrival.REFUSED
    database.execute("RELEASE arriving")
    return became


def _add(database: Database, device: EntryId, row: LoggedRow) -> Arrival:
    row = _in_known_block(database, row)
    if not _add_entry(database, device, row):
        known = rows(database, f"SELECT * FROM {row.kind} WHERE id = ?", row.id)
        if known or rows(database, "SELECT 1 FROM entry WHERE id = ?", row.id):
            return Arrival.KNOWN if _says(known, row) else Arrival.CONTRADICTS
        if not _add_to_copy(database, device, row):
            return Arrival.REFUSED
    insert(database, row.kind, {"id": row.id, **row.row})
    if row.kind == "block":
        _find_same_block(database, row)
    return Arrival.NEW


def _in_known_block(database: Database, row: LoggedRow) -> LoggedRow:
    if "block" not in row.row:
        return row
    known = rows(database, "SELECT canonical FROM block_alias WHERE block = ?", row.row["block"])
    return replace(row, row={**row.row, "block": known[0]["canonical"]}) if known else row


def _find_same_block(database: Database, block: LoggedRow) -> None:
    facts = (block.row[name] for name in ("name", "orchard", "variety", "season"))
    database.execute(
        "INSERT INTO block_alias SELECT ?, id FROM block JOIN active_entry USING (id)"
        f" WHERE id <> ? AND {SAME_BLOCK} ORDER BY logical_time, id LIMIT 1",
        [block.id, block.id, *facts],
    )


def _says(known: Sequence[dict[str, object]], row: LoggedRow) -> bool:
    return any(all(each[name] == value for name, value in row.row.items()) for each in known)


def _add_entry(database: Database, device: EntryId, row: LoggedRow) -> bool:
    """Insert a journal entry. Return False if its ID or sequence number is taken."""
    names = [name for name in LoggedRow.__struct_fields__ if name != "row"]
    values = [device, *(getattr(row, name) for name in names)]
    places = ", ".join("?" for _ in values)
    sql = f"INSERT INTO entry (device, {', '.join(names)}) VALUES ({places}) ON CONFLICT DO NOTHING"
    return bool(database.execute(sql, values).rowcount)


def _add_to_copy(database: Database, device: EntryId, row: LoggedRow) -> bool:
    """Store a row whose sequence number is taken because the device's disk was cloned.

    The row is assigned to a derived device that represents the clone. Returns False if there are
    more than MAX_COPIES clones.
    """
    for number, copy in enumerate(copies_of(device), start=1):
        _name_copy(database, device, copy, number)
        if _add_entry(database, copy, row):
            return True
    return False


def copies_of(device: EntryId) -> tuple[EntryId, ...]:
    """Return the derived IDs that represent clones of a device, in order of use."""
    return tuple(str(uuid5(UUID(device), str(n))) for n in range(1, MAX_COPIES + 1))


def copied_devices(database: Database) -> frozenset[EntryId]:
    """Return the devices that are known to be cloned, together with their clones."""
    known = {row["id"] for row in rows(database, "SELECT id FROM device")}
    copied = frozenset(device for device in known if copies_of(device)[0] in known)
    return copied.union(*map(copies_of, copied)) & known


def _name_copy(database: Database, device: EntryId, copy: EntryId, number: int) -> None:
    if rows(database, "SELECT 1 FROM device WHERE id = ?", copy):
        return
    (entry,) = rows(database, "SELECT * FROM entry WHERE id = ?", device)
    (own,) = rows(database, "SELECT * FROM device WHERE id = ?", device)
    insert(database, "entry", {**entry, "id": copy, "device": copy})
    insert(database, "device", {**own, "id": copy, "name": f"{own['name']} (copy {number})"})
