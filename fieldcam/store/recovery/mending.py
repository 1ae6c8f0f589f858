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

from fieldcam.disk.durable import fsync_folder, storage_error
from fieldcam.errors import RowsLost, StorageBusy, StorageDamaged, StorageError
from fieldcam.store.connection import connect_untouched, log_index_of, log_of
from fieldcam.store.facts import all_facts
from fieldcam.store.folder import DATABASE_NAME, DataFolder, database_in, kind_of
from fieldcam.store.lock import FolderLock
from fieldcam.store.objects import Objects
from fieldcam.store.recovery.integrity import FileProblem, quick_check, rehash
from fieldcam.store.recovery.lost_rows import check_file, check_rows
from fieldcam.store.recovery.rebuilding import rebuild
from fieldcam.store.recovery.salvage import Salvage, readable_copy
from fieldcam.store.recovery.startup import StartupReport, startup_check
from fieldcam.store.space import Space
from fieldcam.store.store import Store, open_unchecked
from fieldcam.values import DataKind


@dataclass(frozen=True, slots=True)
class Mended:
    """The counts from rebuilding a corrupted database."""

    salvaged: int
    """The number of rows copied."""
    lost: int
    """The number of rows that were found but could not be copied."""
    rebuilt: int
    """The number of captures rebuilt from their sidecars."""


@dataclass(frozen=True, slots=True)
class Recovered:
    """The outcome of recovering a data folder."""

    kept_as: str | None
    """The name of the old database's backup, or None if no backup was made."""
    mended: Mended | None
    """None if the database was not corrupted."""
    report: StartupReport
    files: tuple[FileProblem, ...]
    """All missing or changed files, including old ones."""

    @property
    def pictures(self) -> int:
        """The number of captures that got a new row."""
        rebuilt = 0 if self.mended is None else self.mended.rebuilt
        return rebuilt + len(self.report.taken_up.captures)


def recover(path: Path) -> Recovered:
    """Rebuild a corrupted database, and create rows for captures that have none.

    Raises:
        StorageBusyError: If another fieldcam process has the folder open.
        StorageError: If there is nothing to recover.
    """
    kind = kind_of(path) or _kind_of_pictures(path)
    with _alone(path):
        mended, kept_as = _mended(path, kind)
    with open_unchecked(path, kind) as store:
        report = startup_check(store)
        return Recovered(kept_as, mended, report, rehash(store.database, store.objects))


def _kind_of_pictures(path: Path) -> DataKind:
    """Infer the kind of a folder that has no marker from its sidecars."""
    if next(Objects(path).names(), None) is None:
        raise StorageError(
            f"There is no data folder at {path}.", "Choose another folder with --data."
        )
    simulated = any(facts.capture.simulated for facts in all_facts(Objects(path)))
    return DataKind.SIMULATED if simulated else DataKind.FIELD


@contextmanager
def _alone(path: Path) -> Iterator[None]:
    with closing(FolderLock(path)) as lock, lock.alone() as alone:
        if not alone:
            raise StorageBusy(
                f"Another fieldcam process has {path} open.", "Close it, then recover the folder."
            )
        yield


def _mended(path: Path, kind: DataKind) -> tuple[Mended | None, str | None]:
    """Repair the database if needed. Return the counts and the name of the backup."""
    file = database_in(path)
    check_file(file)
    if not file.is_file():
        return None, None
    try:
        with closing(connect_untouched(file)) as database:
            quick_check(database)
        check_rows(path)
    except StorageDamaged:
        return _made_anew(path, kind)
    except RowsLost:
        return None, _kept(file)
    return None, None


def _made_anew(path: Path, kind: DataKind) -> tuple[Mended, str]:
    """Build a new database, and replace the old one only once it is complete."""
    file = database_in(path)
    try:
        with TemporaryDirectory(dir=path, prefix=".recovery-") as name:
            folder = Path(name)
            (folder / "objects").symlink_to(path.resolve() / "objects")
            (folder / "old").mkdir()
            with Store(DataFolder(folder, kind), FolderLock(folder), Space(path)) as store:
                mended = _filled(store, file, folder / "old")
            _sync(folder / DATABASE_NAME)
            kept_as = _kept(file)
            for part in (log_of(file), log_index_of(file)):
                # SQLite would apply the old WAL to the new file.
                part.unlink(missing_ok=True)
            (folder / DATABASE_NAME).replace(file)
            fsync_folder(path)
    except OSError as error:
        raise storage_error(file, error) from error
    return mended, kept_as


def _filled(store: Store, old: Path, folder: Path) -> Mended:
    with closing(readable_copy(old, folder)) as source:
        salvage = Salvage(source, store.database)
        salvage.take_all()
        rebuilt = rebuild(store, all_facts(store.objects))
        # Retry the rows that reference rebuilt ones.
        salvage.take(salvage.left)
    return Mended(salvage.taken, len(salvage.left), len(rebuilt))


def _kept(file: Path) -> str:
    """Copy a database and its WAL to an unused name, and return that name."""
    number = 1
    while (copy := file.with_name(f"{file.name}.old-{number}")).exists():
        number += 1
    for part, target in ((file, copy), (log_of(file), log_of(copy))):
        if part.exists():
            try:
                shutil.copyfile(part, target)
                _sync(target)
            except OSError as error:
                raise storage_error(target, error) from error
    fsync_folder(file.parent)
    return copy.name


def _sync(path: Path) -> None:
    with path.open("rb") as stream:
        os.fsync(stream.fileno())
