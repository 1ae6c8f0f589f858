"""Repair of a data folder whose database is corrupted, lost or incomplete.

Readable rows are salvaged, and the remaining captures are rebuilt from their sidecars. The old
database is always kept next to the new one.
"""

import os
import shutil
import sqlite3
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from sqlite_utils import Database

from fieldcam._util import system
from fieldcam._util.atomic import to_storage_error
from fieldcam._util.text import format_count
from fieldcam.errors import CorruptDatabaseError, MissingRowsError, StorageBusyError, StorageError
from fieldcam.store.captures import iter_sidecars
from fieldcam.store.connection import (
    connect_pristine,
    get_wal_index_path,
    get_wal_path,
    make_corruption_error,
)
from fieldcam.store.folder import (
    DATABASE_NAME,
    DataFolder,
    DiskSpace,
    FolderLock,
    Objects,
    check_not_remote,
    find_database,
    read_data_kind,
)
from fieldcam.store.journal import add_missing_checksums, find_corrupt_rows, insert, is_row_intact
from fieldcam.store.merging import refresh_derived_tables
from fieldcam.store.recovery.integrity import (
    FileProblem,
    check_file,
    check_rows,
    quick_check,
    rehash,
)
from fieldcam.store.recovery.orphans import rebuild_captures
from fieldcam.store.recovery.startup import StartupReport, run_startup_check
from fieldcam.store.rows.base import Draft, EntryReason
from fieldcam.store.rows.orchard import Operator
from fieldcam.store.store import Store, open_unchecked
from fieldcam.store.temp_copy import open_pristine
from fieldcam.types import DataKind

SQLITE_COMMAND = "sqlite3"
RECOVER_TIMEOUT_S = 600.0
_REPLACEMENT_CHAR = "\ufffd"
"""The replacement character for invalid UTF-8."""
RawRow = dict[str, Any]


def open_readable_copy(corrupt: Path, folder: Path) -> Database:
    """Open a copy of a corrupted database in `folder`, without touching the original.

    SQLite's `.recover`, which reads the pages directly, is used if the `sqlite3` command is
    installed.
    """
    copy = folder / corrupt.name
    for path in (corrupt, get_wal_path(corrupt)):
        if path.exists():
            shutil.copyfile(path, folder / path.name)
    recovered = _run_sqlite_recover(copy, folder / "recovered.db")
    connection = sqlite3.connect(recovered or copy, isolation_level=None)
    # Decode corrupted text leniently. The row checks reject it later.
    connection.text_factory = lambda content: content.decode("utf-8", errors="replace")
    return Database(connection)


def _run_sqlite_recover(copy: Path, target: Path) -> Path | None:
    """Salvage the database `copy` into `target` with the SQLite shell's `.recover`.

    Return the new file, or None if the shell is unavailable or fails.
    """
    command = shutil.which(SQLITE_COMMAND)
    if command is None:
        return None
    start = [command, "-batch", "-init", os.devnull]
    try:
        dump = subprocess.run(
            [*start, str(copy), ".recover"],
            capture_output=True,
            timeout=RECOVER_TIMEOUT_S,
            check=False,
        )
        subprocess.run(
            [*start, str(target)],
            input=dump.stdout, capture_output=True, timeout=RECOVER_TIMEOUT_S, check=False,
        )  # fmt: skip
        with closing(sqlite3.connect(target)) as database:
            found = database.execute("SELECT count(*) FROM entry").fetchone()[0]
    except (subprocess.TimeoutExpired, sqlite3.DatabaseError, OSError):
        return None
    return target if found else None


@dataclass(slots=True)
class Salvage:
    """A single-threaded copier of intact rows from one database to another.

    Rows keep their ID, author, time and reason. They are copied in journal order, so that
    referenced rows come first.
    """

    source: Database
    store: Store
    copied: int = 0
    failed: list[RawRow] = field(default_factory=list)
    """The entries that are corrupted or reference corrupted rows."""

    @property
    def target(self) -> Database:
        """The new database."""
        return self.store.database

    def copy_all(self) -> None:
        """Copy all intact rows."""
        self.copy(sorted(_iter_entries(self.source), key=lambda entry: entry["logical_time"]))
        with suppress(sqlite3.DatabaseError):  # These numbers are not in the journal.
            for row in self.source.query("SELECT * FROM inherited_number"):
                insert(self.target, "inherited_number", row)

    def copy(self, entries: Iterable[RawRow]) -> None:
        """Copy the entries that are intact and whose references exist."""
        self.failed = []
        kinds = set(self.target.table_names())
        self.target.execute("BEGIN IMMEDIATE")
        for entry in entries:
            if entry["kind"] in kinds and self._copy_entry(entry):
                self.copied += 1
            else:
                self.failed.append(entry)
        add_missing_checksums(self.target, self.store.identity.key)
        refresh_derived_tables(self.target)
        self.target.execute("COMMIT")

    def _copy_entry(self, entry: RawRow) -> bool:
        """Copy one journal entry and its row to the new database; return whether it worked."""
        row = _read_row(self.source, entry)
        if row is None or not is_row_intact(entry, row):
            return False
        self._ensure_device(entry)
        if entry["operator"] is not None and not self._has("operator", entry["operator"]):
            self.store.append(
                Draft(Operator("unknown"), entry["operator"]), why=EntryReason.REBUILT
            )
        self.target.execute("SAVEPOINT one")
        try:
            insert(self.target, "entry", entry)
            insert(self.target, entry["kind"], row)
        except sqlite3.DatabaseError:
            self.target.execute("ROLLBACK TO one")
            return False
        finally:
            self.target.execute("RELEASE one")
        return True

    def _ensure_device(self, entry: RawRow) -> None:
        """Create an unnamed device row if the original is lost."""
        device = entry["device"]
        if entry["id"] == device or self._has("device", device):
            return
        self.target.execute("SAVEPOINT device")
        try:
            own = {
                **entry,
                "id": device,
                "kind": "device",
                "seq": 1,
                "logical_time": 0,
                "operator": None,
                "checksum": None,
                "signature": None,
            }
            insert(self.target, "entry", own)
            insert(self.target, "device", {"id": device, "machine": "", "name": ""})
        except sqlite3.DatabaseError:
            self.target.execute("ROLLBACK TO device")
        finally:
            self.target.execute("RELEASE device")

    def _has(self, table: str, key: str | None) -> bool:
        sql = f"SELECT 1 FROM {table} WHERE id = ?"
        return self.target.execute(sql, [key]).fetchone() is not None


def _iter_entries(source: Database) -> Iterator[RawRow]:
    """Read entries from both ends of the table until a page is unreadable."""
    seen = set()
    for order in ("ASC", "DESC"):
        with suppress(sqlite3.DatabaseError):
            for row in source.query(f"SELECT * FROM entry ORDER BY rowid {order}"):
                if row["id"] in seen:
                    break
                if _is_intact(row) and isinstance(row["logical_time"], int):
                    seen.add(row["id"])
                    yield row


def _read_row(source: Database, entry: RawRow) -> RawRow | None:
    sql = f"SELECT * FROM {entry['kind']} WHERE id = ?"
    with suppress(sqlite3.DatabaseError):
        found = next(iter(source.query(sql, [entry["id"]])), None)
        return found if found is not None and _is_intact(found) else None
    return None


def _is_intact(row: RawRow) -> bool:
    """Return whether a salvaged row's text is free of Unicode replacement characters."""
    return all(_REPLACEMENT_CHAR not in value for value in row.values() if isinstance(value, str))


@dataclass(frozen=True, slots=True)
class RepairCounts:
    """The counts from rebuilding a corrupted database."""

    salvaged: int
    """The number of rows copied."""
    lost: int
    """The number of rows that were found but could not be copied."""
    rebuilt: int
    """The number of captures rebuilt from their sidecars."""


@dataclass(frozen=True, slots=True)
class RecoveryResult:
    """The outcome of recovering a data folder."""

    backup_name: str | None
    """The name of the old database's backup, or None if no backup was made."""
    repair: RepairCounts | None
    """None if the database was not corrupted."""
    report: StartupReport
    files: tuple[FileProblem, ...]
    """All missing or changed files, including old ones."""

    @property
    def capture_count(self) -> int:
        """The number of captures that got a new row."""
        rebuilt = 0 if self.repair is None else self.repair.rebuilt
        return rebuilt + len(self.report.cleanup.captures)


def recover(path: Path) -> RecoveryResult:
    """Rebuild a corrupted database, and create rows for captures that have none.

    Raises:
        StorageBusyError: If another fieldcam process has the folder open.
        StorageError: If there is nothing to recover.
    """
    kind = read_data_kind(path) or _infer_data_kind(path)
    with _lock_exclusively(path):
        repair, backup_name = _repair_database(path, kind)
    with open_unchecked(path, kind) as store:
        report = run_startup_check(store)
        return RecoveryResult(backup_name, repair, report, rehash(store.database, store.objects))


def _infer_data_kind(path: Path) -> DataKind:
    """Infer the kind of a folder that has no marker from its sidecars."""
    check_not_remote(path)
    if next(Objects(path).iter_paths(), None) is None:
        raise StorageError(
            f"There is no data folder at {path}.", "Choose another folder with --data."
        )
    simulated = any(sidecar.capture.simulated for sidecar in iter_sidecars(Objects(path)))
    return DataKind.SIMULATED if simulated else DataKind.FIELD


@contextmanager
def _lock_exclusively(path: Path) -> Iterator[None]:
    """Hold the data folder's lock exclusively, raising StorageBusyError if it is in use."""
    with closing(FolderLock(path)) as lock, lock.try_exclusive() as acquired:
        if not acquired:
            raise StorageBusyError(
                f"Another fieldcam process has {path} open.", "Close it, then recover the folder."
            )
        yield


def _repair_database(path: Path, kind: DataKind) -> tuple[RepairCounts | None, str | None]:
    """Rebuild a corrupted database, or back up one that lacks rows for its images.

    Returns the rebuild's row counts and the backup's file name. Each is None if that step was not
    needed.
    """
    file = find_database(path)
    check_file(file)
    if not file.is_file():
        return None, None
    try:
        with closing(connect_pristine(file)) as database:
            quick_check(database)
        check_rows(path)
        with open_pristine(file) as database:
            if find_corrupt_rows(database):
                raise make_corruption_error(file)
    except CorruptDatabaseError:
        return _rebuild_database(path, kind)
    except MissingRowsError:
        return None, _back_up_database(file)
    return None, None


def _rebuild_database(path: Path, kind: DataKind) -> tuple[RepairCounts, str]:
    """Build a new database from the salvageable rows; return the counts and backup name.

    The old database is replaced only once the new one is complete.
    """
    file = find_database(path)
    try:
        with TemporaryDirectory(dir=path, prefix=".recovery-") as name:
            folder = Path(name)
            (folder / "old").mkdir()
            new, space = DataFolder(folder, kind), DiskSpace(path)
            with Store(new, FolderLock(folder), space, destination=path) as store:
                repair = _fill_database(store, file, folder / "old")
            _fsync_file(folder / DATABASE_NAME)
            backup_name = _back_up_database(file)
            for part in (get_wal_path(file), get_wal_index_path(file)):
                # SQLite would apply the old WAL to the new file.
                part.unlink(missing_ok=True)
            system.rename(folder / DATABASE_NAME, file)
            system.flush_folder(path)
    except OSError as error:
        raise to_storage_error(file, error) from error
    return repair, backup_name


def _fill_database(store: Store, old: Path, folder: Path) -> RepairCounts:
    """Fill a new store with the readable rows of the database `old` and from sidecars.

    `folder` is a scratch folder for the copy of the old database.
    """
    with closing(open_readable_copy(old, folder)) as source:
        salvage = Salvage(source, store)
        salvage.copy_all()
        rebuilt = rebuild_captures(store, iter_sidecars(store.objects))
        # Retry the rows that reference rebuilt ones.
        salvage.copy(salvage.failed)
    return RepairCounts(salvage.copied, len(salvage.failed), len(rebuilt))


def _back_up_database(file: Path) -> str:
    """Copy a database and its WAL to an unused name, and return that name."""
    number = 1
    while (copy := file.with_name(f"{file.name}.old-{number}")).exists():
        number += 1
    for part, target in ((file, copy), (get_wal_path(file), get_wal_path(copy))):
        if part.exists():
            try:
                shutil.copyfile(part, target)
                _fsync_file(target)
            except OSError as error:
                raise to_storage_error(target, error) from error
    system.flush_folder(file.parent)
    return copy.name


def _fsync_file(path: Path) -> None:
    with path.open("r+b") as stream:
        system.flush_file(stream.fileno())


def format_recovery(result: RecoveryResult) -> Iterator[str]:
    """Yield the messages about a recovery, including the findings of the startup check."""
    if result.backup_name is not None:
        yield f"The old database was saved as {result.backup_name}."
    if result.repair is not None:
        yield _format_salvage(result.repair)
    elif not result.capture_count and not result.report.cleanup.loose:
        yield "The database is intact."
    if result.capture_count:
        yield (
            f"Rebuilt the records of {format_count(result.capture_count, 'photo')} from"
            " their files. Review them again on the Walk screen."
        )
    yield from result.report.other_messages
    for file in result.files:
        if file not in result.report.problems:
            yield f"{file.name} ({file.belongs_to}) is {file.fault}."


def _format_salvage(repair: RepairCounts) -> str:
    """Say how many records were recovered from a corrupted database and how many lost."""
    if repair.salvaged == 0:
        return (
            "The corrupted database was unreadable. All decisions, notes, marks and"
            " entered values are lost."
        )
    counts = f"Records in the corrupted database: {repair.salvaged} recovered, {repair.lost} lost."
    return counts + " `fieldcam sync --pull` restores those that were synced." * bool(repair.lost)
