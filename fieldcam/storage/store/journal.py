"""The journal on disk: an append-only log of signed entries, and its index in SQLite.

The log has one entry per line, in the sync format. An entry is written to the log and then to the
database, which records how long the log was. If that differs from the file, as after a crash or the
loss of either one, each gets the entries that only the other has. That is all of recovery.
"""

import os
import re
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
from sqlite_utils import Database

from fieldcam._util import system
from fieldcam._util.atomic import translate_disk_errors
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, InvalidEntryError, decode_entry
from fieldcam.storage.store.connection import (
    APPLICATION_ID,
    SCHEMA_VERSION,
    fetch_rows,
    fetch_tuples,
)
from fieldcam.storage.store.folder import CALIBRATION_SUFFIX, RESULT_SUFFIX
from fieldcam.storage.store.signing import SignedEntry
from fieldcam.types import EntryId

CACHED_BLOCKS = 8
_SCHEMA = (
    """CREATE TABLE journal (
        id TEXT PRIMARY KEY,  -- the hash of `entry`
        device TEXT NOT NULL,
        seq INTEGER NOT NULL,
        logical_time INTEGER NOT NULL,
        block TEXT,
        kind TEXT NOT NULL,  -- that of its first event
        entry TEXT NOT NULL,
        signature TEXT NOT NULL
    ) STRICT""",
    "CREATE INDEX journal_by_device ON journal (device, seq)",
    "CREATE INDEX journal_by_block ON journal (block)",
    "CREATE INDEX journal_by_kind ON journal (kind, block, logical_time)",
    *(
        f"CREATE TRIGGER no_{action} BEFORE {action} ON journal"
        " BEGIN SELECT RAISE(ABORT, 'the journal is append-only'); END"
        for action in ("update", "delete")
    ),
    """CREATE TABLE devices (
        id TEXT PRIMARY KEY,
        last_seq INTEGER NOT NULL,
        entries INTEGER NOT NULL,  -- with distinct numbers
        is_cloned INTEGER NOT NULL,  -- whether two machines have used its key
        logical_time INTEGER NOT NULL
    ) STRICT""",
    """CREATE TABLE files (
        name TEXT NOT NULL,
        bytes INTEGER,  -- NULL says that the file was unreadable, and has been replaced
        entry TEXT NOT NULL,
        device TEXT NOT NULL,
        seq INTEGER NOT NULL
    ) STRICT""",
    "CREATE INDEX files_by_name ON files (name)",
    "CREATE TABLE ingested_logs (path TEXT PRIMARY KEY) STRICT",
    "CREATE TABLE progress (name TEXT PRIMARY KEY, value ANY) STRICT",
    f"PRAGMA application_id={APPLICATION_ID}",
)
_ROUTINE_EVENTS = (events.DeviceAdded, events.SignedIn, events.WalkOpened, events.Moved)
"""An entry that begins with one of these holds nobody's work, and is not counted as a record."""
_IS_RECORD = f"kind NOT IN {tuple(kind.__name__ for kind in _ROUTINE_EVENTS)}"
_REPLACED_FILES = "SELECT name FROM files WHERE bytes IS NULL"
# Text is read as bytes, because SQLite refuses to return corrupted UTF-8.
_SIGNED = "id, CAST(entry AS BLOB) AS entry, CAST(signature AS BLOB) AS signature"


class VerifiedEntry(NamedTuple):
    """An entry that may be stored, in both of its forms."""

    signed: SignedEntry
    entry: Entry


def is_image(name: str) -> bool:
    """Return whether a stored file is an image, rather than a calibration or a result."""
    return not name.endswith((CALIBRATION_SUFFIX, RESULT_SUFFIX))


class NeededFile(NamedTuple):
    """A file under `objects/`, with an entry that refers to it."""

    name: str
    bytes: int
    entry: EntryId
    device: EntryId
    seq: int


class DeviceSummary(NamedTuple):
    """What the journal has of one device."""

    last_seq: int
    entries: int
    is_cloned: bool
    logical_time: int


@dataclass(frozen=True, slots=True)
class Reconciled:
    """What the log and the database lacked."""

    into_database: int = 0
    into_log: int = 0
    damaged_lines: int = 0


@dataclass(slots=True)
class _BlockCache:
    entries: list[Entry] = field(default_factory=list)
    corrupt: int = 0
    last_row: int = 0


class Journal:
    """Reads entries from the database. Threads may share it."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._lock = threading.RLock()
        self._blocks: dict[EntryId | None, _BlockCache] = {}

    def close(self) -> None:
        """Close the database."""
        with self._lock:
            self._database.close()

    def query(self, sql: str, *parameters: object) -> list[dict[str, Any]]:
        """Fetch all rows of a query."""
        with self._lock:
            return fetch_rows(self._database, sql, *parameters)

    def _select(self, sql: str, *parameters: object) -> list[Any]:
        with self._lock:
            return fetch_tuples(self._database, sql, *parameters)

    @property
    def version(self) -> int:
        """A number that grows with every entry that any process stores."""
        return int(self.query("SELECT coalesce(max(rowid), 0) AS n FROM journal")[0]["n"])

    def get_block_version(self, block: EntryId) -> int:
        """Return a number that grows with every entry of one block, except the operator's moves."""
        sql = "SELECT rowid FROM journal WHERE block = ? AND +kind <> ? ORDER BY rowid DESC LIMIT 1"
        return sum(row["rowid"] for row in self.query(sql, block, events.Moved.__name__))

    def read(self, block: EntryId | None) -> tuple[list[Entry], int]:
        """Return one block's entries, or for None the folder's, and how many are corrupted."""
        with self._lock:
            cache = self._blocks.pop(block, None) or _BlockCache()
            sql = f"SELECT rowid, {_SIGNED} FROM journal WHERE block IS ? AND rowid > ?"
            for row in self.query(f"{sql} ORDER BY rowid", block, cache.last_row):
                entry = _decode_row(row)
                cache.last_row = row["rowid"]
                if entry is not None:
                    cache.entries.append(entry)
                cache.corrupt += entry is None
            self._blocks = dict([*self._blocks.items(), (block, cache)][-CACHED_BLOCKS:])
            return list(cache.entries), cache.corrupt

    def find(self, key: EntryId) -> Entry | None:
        """Return the entry with an ID, or None if it is absent or corrupted."""
        found = self.query(f"SELECT {_SIGNED} FROM journal WHERE id = ?", key)
        return _decode_row(found[0]) if found else None

    def read_newest(self, kind: type[events.Event], count: int) -> list[Entry]:
        """Return the entries that were stored last among those that begin with a kind of event."""
        sql = f"SELECT {_SIGNED} FROM journal WHERE +kind = ? ORDER BY rowid DESC LIMIT ?"
        return list(filter(None, map(_decode_row, self.query(sql, kind.__name__, count))))

    def get_last_visit_time(self, block: EntryId) -> int:
        """Return the logical time at which a block's last visit began, or else its creation."""
        sql = (
            "SELECT max(logical_time) AS n FROM journal WHERE kind = ?1 AND block = ?2"
            " UNION ALL SELECT logical_time FROM journal WHERE id = ?2"
        )
        return max(row["n"] or 0 for row in self.query(sql, events.VisitStarted.__name__, block))

    def list_devices(self) -> dict[EntryId, DeviceSummary]:
        """Return the devices that have written an entry."""
        return {row.pop("id"): DeviceSummary(**row) for row in self.query("SELECT * FROM devices")}

    def count_missing(self) -> int:
        """Count the entries that are absent although later ones of their device are here."""
        return sum(device.last_seq - device.entries for device in self.list_devices().values())

    def was_cut(self, blocks: Iterable[EntryId]) -> bool:
        """Return whether any of some blocks was in a damaged log from which this was rebuilt."""
        sql = (
            "SELECT 1 FROM progress JOIN journal ON journal.rowid <= value"
            " WHERE name = 'cut_after' AND block = ? LIMIT 1"
        )
        return any(self.query(sql, block) for block in blocks)

    def count_lost_rows(self) -> int:
        """Count the entries that were once stored, and that the table no longer has."""
        sql = "SELECT count(*) AS n FROM (SELECT DISTINCT device, seq FROM journal)"
        sql = f"SELECT coalesce(sum(entries), 0) - ({sql}) AS n FROM devices"
        return int(self.query(sql)[0]["n"])

    def count_captures(self, device: EntryId) -> int:
        """Count the captures that one device has taken."""
        sql = "SELECT count(*) AS n FROM journal WHERE kind = ? AND device = ?"
        return int(self.query(sql, events.Captured.__name__, device)[0]["n"])

    def find_last_time(self, device: EntryId) -> datetime | None:
        """Return the time of a device's last entry by its own clock, or None if it has none."""
        last = self.list_devices()[device].last_seq if device in self.list_devices() else 0
        return next(
            (verified.entry.moment.at for verified in self.read_range(device, last, last)), None
        )

    def list_records(self) -> list[tuple[EntryId, int]]:
        """Return the device and sequence number of each entry that holds somebody's work."""
        return self._select(f"SELECT device, seq FROM journal WHERE {_IS_RECORD}")

    def count_range(self, device: EntryId, first: int, last: int) -> tuple[int, int]:
        """Count the captures and the records among a range of a device's sequence numbers."""
        sql = (
            "SELECT count(*) AS records, total(kind = ?) AS captures FROM journal"
            f" WHERE device = ? AND seq BETWEEN ? AND ? AND {_IS_RECORD}"
        )
        (row,) = self.query(sql, events.Captured.__name__, device, first, last)
        return int(row["captures"]), row["records"]

    def read_range(self, device: EntryId, first: int, last: int) -> Iterator[VerifiedEntry]:
        """Yield a device's intact entries with sequence numbers in a range, in that order."""
        sql = f"SELECT {_SIGNED} FROM journal WHERE device = ? AND seq BETWEEN ? AND ?"
        for row in self.query(f"{sql} ORDER BY seq, id", device, first, last):
            if (entry := _decode_row(row)) is not None:
                yield VerifiedEntry(_to_signed(row), entry)

    def list_repeated_seqs(self, device: EntryId) -> list[int]:
        """Return the sequence numbers that two machines with one device's key have both used."""
        sql = "SELECT seq FROM journal WHERE device = ? GROUP BY seq HAVING count(*) > 1"
        return [row["seq"] for row in self.query(sql, device)]

    def list_files(self) -> list[NeededFile]:
        """Return the files that the entries need, once for each entry, newest first."""
        sql = (
            f"SELECT {', '.join(NeededFile._fields)} FROM files"
            f" WHERE name NOT IN ({_REPLACED_FILES}) ORDER BY rowid DESC"
        )
        return list(map(NeededFile._make, self._select(sql)))

    def list_sizes(self, device: EntryId, first: int, last: int) -> dict[str, int]:
        """Return the size by name of each file that a range of a device's entries needs."""
        sql = (
            "SELECT name, bytes FROM files WHERE device = ? AND seq BETWEEN ? AND ?"
            f" AND name NOT IN ({_REPLACED_FILES})"
        )
        return dict(self._select(sql, device, first, last))

    def group_files_of_captures(self) -> Iterator[tuple[EntryId, EntryId, int, list[str]]]:
        """Yield the ID, device, sequence number and file names of each entry that has an image."""
        sql = (
            "SELECT entry, device, seq, group_concat(name) FROM files"
            f" WHERE name NOT IN ({_REPLACED_FILES}) GROUP BY entry"
        )
        for entry, device, seq, joined in self._select(sql):
            if any(map(is_image, names := joined.split(","))):
                yield entry, device, seq, names

    def list_replaced_files(self) -> set[str]:
        """Return the names of the unreadable results that no entry needs any longer."""
        return {row["name"] for row in self.query(_REPLACED_FILES)}

    def list_ingested_logs(self) -> frozenset[str]:
        """Return the paths of the sync logs whose entries are all here."""
        return frozenset(row["path"] for row in self.query("SELECT path FROM ingested_logs"))

    def list_ids(self) -> set[EntryId]:
        """Return the IDs of all entries."""
        return {row["id"] for row in self.query("SELECT id FROM journal")}

    def iter_corrupt_ids(self) -> Iterator[EntryId]:
        """Verify every entry with its signature and its columns, and yield those that fail."""
        for row in self.query(f"SELECT {_SIGNED}, device, seq, block FROM journal"):
            with suppress(InvalidEntryError):
                entry = _to_signed(row).verify()
                if all(getattr(entry, key) == row[key] for key in ("id", "device", "seq", "block")):
                    continue
            yield row["id"]


def _to_signed(row: dict[str, Any]) -> SignedEntry:
    signature = (row["signature"] or b"").decode(errors="replace")
    return SignedEntry(msgspec.Raw(row["entry"] or b""), signature)


def _decode_row(row: dict[str, Any]) -> Entry | None:
    """Return a row's entry, or None if it does not match its ID."""
    with suppress(InvalidEntryError):
        if (entry := decode_entry(row["entry"] or b"")).id == row["id"]:
            return entry
    return None


def has_schema(database: Database) -> bool:
    """Return whether a database has been set up."""
    return bool(fetch_rows(database, "PRAGMA user_version")[0]["user_version"])


def create_schema(database: Database) -> None:
    """Create the journal's tables, unless they exist, and mark them as this version's.

    Call this within a write transaction.
    """
    if not has_schema(database):
        for statement in _SCHEMA:
            database.execute(statement)
    if database.execute("PRAGMA user_version").fetchone()[0] != SCHEMA_VERSION:
        database.execute(f"PRAGMA user_version={SCHEMA_VERSION}")


def is_reconciled(database: Database, log: Path) -> bool:
    """Return whether the log is as long as it was when the database was last written."""
    found = fetch_rows(database, "SELECT value FROM progress WHERE name = 'log_bytes'")
    return get_log_bytes(log) == (found[0]["value"] if found else 0)


def get_log_bytes(log: Path) -> int:
    """Return the size of the log, which is 0 if it is missing."""
    with translate_disk_errors(log), suppress(FileNotFoundError):
        return log.stat().st_size
    return 0


def iter_log(log: Path) -> Iterator[SignedEntry | None]:
    """Yield each line of the log, or None for one that is cut off or otherwise unreadable."""
    with translate_disk_errors(log), suppress(FileNotFoundError), log.open("rb") as lines:
        for line in filter(bytes.strip, lines):
            try:
                yield SignedEntry.parse(line)
            except InvalidEntryError:
                yield None


def iter_intact_entries(database: Database) -> Iterator[VerifiedEntry]:
    """Yield the entries of a damaged database, from both ends until a page is unreadable."""
    for order in ("ASC", "DESC"):
        with suppress(Exception):  # A corrupted file fails in many ways.
            for row in database.query(f"SELECT {_SIGNED} FROM journal ORDER BY rowid {order}"):
                with suppress(InvalidEntryError):
                    yield VerifiedEntry(signed := _to_signed(row), signed.verify())
            return


def copy_entries(source: Database | None, target: Database) -> None:
    """Index the intact entries of one database, if there is one, in another."""
    if source is not None:
        for verified in iter_intact_entries(source):
            _insert(target, verified)


def store_entries(database: Database, log: Path, entries: Iterable[VerifiedEntry]) -> int:
    """Write the entries that are new to the database and the log, and return their number.

    Call this within a write transaction, whose lock also guards the log.
    """
    new = [verified.signed for verified in entries if _insert(database, verified)]
    if new:
        _append(database, log, new)
    return len(new)


def reconcile(database: Database, log: Path, *, may_write_log: bool = True) -> Reconciled:
    """Give the database and the log the entries that only the other one has.

    Call this within a write transaction. Unreadable and forged lines stay in the log, unused.
    """
    rows = fetch_rows(database, f"SELECT {_SIGNED} FROM journal ORDER BY rowid")
    stored = {signed.id: signed for signed in map(_to_signed, rows)}
    logged = set[EntryId]()
    restored = 0
    damaged = 0
    for signed in iter_log(log):
        try:
            if signed is None:
                raise InvalidEntryError
            if stored.get(signed.id) != signed:
                restored += _insert(database, VerifiedEntry(signed, signed.verify()))
            logged.add(signed.id)
        except InvalidEntryError:
            damaged += 1
    lacking = [stored[row["id"]] for row in rows if row["id"] in stored and row["id"] not in logged]
    if damaged and not rows:  # A crash also cuts a line, but then the database lacks nothing.
        database.execute("REPLACE INTO progress SELECT 'cut_after', max(rowid) FROM journal")
    if may_write_log:
        _append(database, log, lacking)
    return Reconciled(restored, len(lacking), damaged)


def forget_cut(database: Database) -> None:
    """Note that the entries which a damaged log had lost have come back."""
    database.execute("DELETE FROM progress WHERE name = 'cut_after'")


def iter_log_copies(log: Path) -> Iterator[tuple[Path, VerifiedEntry]]:
    """Yield the intact entries of the other versions of the log beside it, each with its file.

    A cloud drive renames one version if two computers have changed the log.
    """
    for path in sorted(log.parent.glob(f"*{log.stem}*{log.suffix}*")):
        if path == log or not path.is_file():
            continue
        for signed in filter(None, iter_log(path)):
            with suppress(InvalidEntryError):
                yield path, VerifiedEntry(signed, signed.verify())


def _insert(database: Database, verified: VerifiedEntry) -> bool:
    """Index an entry, or return False if it is there already."""
    signed, entry = verified
    key = entry.id, entry.device, entry.seq
    sql = "SELECT id FROM journal WHERE device = ? AND seq = ?"
    same_seq = [row[0] for row in database.execute(sql, key[1:])]
    if entry.id in same_seq:
        return False
    kind = type(entry.events[0]).__name__ if entry.events else ""
    content = bytes(signed.entry).decode()
    database.execute(
        "INSERT INTO journal VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        [*key, entry.logical_time, entry.block, kind, content, signed.signature],
    )
    database.execute(
        "INSERT INTO devices VALUES (?1, ?2, 1, 0, ?3) ON CONFLICT DO UPDATE SET"
        " last_seq = max(last_seq, ?2), logical_time = max(logical_time, ?3),"
        " entries = entries + NOT ?4, is_cloned = is_cloned OR ?4",
        [entry.device, entry.seq, entry.logical_time, bool(same_seq)],
    )
    for event in entry.events:
        files: list[tuple[str, int | None]] = [(file.name, file.bytes) for file in event.files]
        if isinstance(event, events.Analyzed) and event.replaces:
            files.append((event.replaces, None))
        for file in files:
            database.execute("INSERT INTO files VALUES (?, ?, ?, ?, ?)", [*file, *key])
    return True


def _append(database: Database, log: Path, entries: Sequence[SignedEntry]) -> None:
    """Durably append lines to the log, and note its new length in the database."""
    with translate_disk_errors(log):
        is_new = not log.exists()
        with log.open("a+b") as stream:
            stream.seek(max(stream.seek(0, os.SEEK_END) - 1, 0))
            is_cut = stream.read(1) not in (b"", b"\n")
            line_break = b"\n" if is_cut else b""
            stream.write(line_break + b"".join(signed.line for signed in entries))
            stream.flush()
            system.flush_file(stream.fileno())
        if is_new:
            system.flush_folder(log.parent)
    database.execute("REPLACE INTO progress VALUES ('log_bytes', ?)", [get_log_bytes(log)])


def check_schema(database: Database) -> None:
    """Raise CorruptDatabaseError if one of the journal's tables is missing."""
    for name in re.findall(r"CREATE TABLE (\w+)", " ".join(_SCHEMA)):
        fetch_rows(database, f"SELECT 1 FROM {name} LIMIT 1")
