"""Repair of a data folder whose database is corrupted, lost or incomplete.

Readable rows are salvaged, and the remaining captures are rebuilt from their sidecars. The old
database is always kept next to the new one.
"""

import os
import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam.disk.durable import fsync_folder, to_storage_error
from fieldcam.errors import CorruptDatabaseError, MissingRowsError, StorageBusyError, StorageError
from fieldcam.store.connection import connect_pristine, get_wal_index_path, get_wal_path
from fieldcam.store.facts import iter_sidecars
from fieldcam.store.folder import DATABASE_NAME, DataFolder, find_database, read_data_kind
from fieldcam.store.lock import FolderLock
from fieldcam.store.objects import Objects
from fieldcam.store.recovery.integrity import FileProblem, quick_check, rehash
from fieldcam.store.recovery.lost_rows import check_file, check_rows
from fieldcam.store.recovery.rebuilding import rebuild_captures
from fieldcam.store.recovery.salvage import Salvage, open_readable_copy
from fieldcam.store.recovery.startup import StartupReport, run_startup_check
from fieldcam.store.space import DiskSpace
from fieldcam.store.store import Store, open_unchecked
from fieldcam.values import DataKind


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
    if next(Objects(path).iter_paths(), None) is None:
        raise StorageError(
            f"There is no data folder at {path}.", "Choose another folder with --data."
        )
    simulated = any(sidecar.capture.simulated for sidecar in iter_sidecars(Objects(path)))
    return DataKind.SIMULATED if simulated else DataKind.FIELD


@contextmanager
def _lock_exclusively(path: Path) -> Iterator[None]:
    with closing(FolderLock(path)) as lock, lock.try_exclusive() as acquired:
        if not acquired:
            raise StorageBusyError(
                f"Another fieldcam process has {path} open.", "Close it, then recover the folder."
            )
        yield


def _repair_database(path: Path, kind: DataKind) -> tuple[RepairCounts | None, str | None]:
    """Repair the database if needed. Return the counts and the name of the backup."""
    file = find_database(path)
    check_file(file)
    if not file.is_file():
        return None, None
    try:
        with closing(connect_pristine(file)) as database:
            quick_check(database)
        check_rows(path)
    except CorruptDatabaseError:
        return _rebuild_database(path, kind)
    except MissingRowsError:
        return None, _back_up_database(file)
    return None, None


def _rebuild_database(path: Path, kind: DataKind) -> tuple[RepairCounts, str]:
    """Build a new database, and replace the old one only once it is complete."""
    file = find_database(path)
    try:
        with TemporaryDirectory(dir=path, prefix=".recovery-") as name:
            folder = Path(name)
            (folder / "objects").symlink_to(path.resolve() / "objects")
            (folder / "old").mkdir()
            with Store(DataFolder(folder, kind), FolderLock(folder), DiskSpace(path)) as store:
                repair = _fill_database(store, file, folder / "old")
            _fsync_file(folder / DATABASE_NAME)
            backup_name = _back_up_database(file)
            for part in (get_wal_path(file), get_wal_index_path(file)):
                # SQLite would apply the old WAL to the new file.
                part.unlink(missing_ok=True)
            (folder / DATABASE_NAME).replace(file)
            fsync_folder(path)
    except OSError as error:
        raise to_storage_error(file, error) from error
    return repair, backup_name


def _fill_database(store: Store, old: Path, folder: Path) -> RepairCounts:
    with closing(open_readable_copy(old, folder)) as source:
        salvage = Salvage(source, store.database)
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
    fsync_folder(file.parent)
    return copy.name


def _fsync_file(path: Path) -> None:
    with path.open("rb") as stream:
        os.fsync(stream.fileno())
