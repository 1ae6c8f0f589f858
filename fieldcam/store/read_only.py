"""Read-only access to a data folder, possibly while the app is writing to it.

Nothing is created, migrated or locked. Reads are short, and in WAL mode they never block the
writer.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from sqlite_utils import Database

from fieldcam.errors import DatabaseTooNew, StorageDamaged, StorageError
from fieldcam.store.connection import connect_read_only, log_of, rows
from fieldcam.store.folder import DataFolder, database_in, known_data_folder
from fieldcam.store.migrations import check_version, is_present, version_of
from fieldcam.store.objects import Objects
from fieldcam.store.private_copy import PrivateCopy
from fieldcam.store.recovery.lost_rows import check_rows
from fieldcam.store.seals import DamagedReading, damaged_readings
from fieldcam.store.space import Space

BUSY_TIMEOUT_S = 1.0
"""Short, so that a screen can report the wait instead of freezing."""


@dataclass(frozen=True, slots=True)
class ReadOnlyStore:
    """A data folder opened by `open_read_only`, for use by one thread at a time."""

    folder: DataFolder
    objects: Objects
    space: Space
    database: Database
    damaged: tuple[DamagedReading, ...] = ()
    """The corrupted results, which queries treat as absent."""
    _copy: PrivateCopy | None = None

    def changes(self) -> int:
        """Return a number that changes whenever another connection commits."""
        return int(rows(self.database, "PRAGMA data_version")[0]["data_version"])

    def file_id(self) -> int:
        """Return a number that changes when the store must be reopened.

        That is when the file is replaced or, if a temporary copy is in use, modified. Raises
        OSError if the file is missing.
        """
        file = database_in(self.folder.path)
        if self._copy is None:
            return file.stat().st_ino
        log = log_of(file)
        files = (file, log) if log.exists() else (file,)
        return hash(tuple((each.stat().st_ino, each.stat().st_mtime_ns) for each in files))

    def close(self) -> None:
        """Close the database and delete any temporary copy."""
        self.database.close()
        if self._copy is not None:
            self._copy.close()


def open_read_only(path: Path) -> ReadOnlyStore:
    """Open a data folder read-only, raising StorageError if this version cannot read it."""
    folder, file = known_data_folder(path), database_in(path)
    check_rows(path)
    copy = None if _is_readable(file) else PrivateCopy(file)
    database = connect_read_only(file, BUSY_TIMEOUT_S) if copy is None else copy.database
    try:
        _check_form(database, file)
        damaged = damaged_readings(database)
        if damaged and copy is None:
            database.close()
            copy = PrivateCopy(file)
            database = copy.database
        if damaged and copy is not None:
            copy.leave_out(damaged)
    except BaseException:
        database.close()
        if copy is not None:
            copy.close()
        raise
    return ReadOnlyStore(folder, Objects(path), Space(path), database, damaged, copy)


@contextmanager
def reading_rows(file: Path) -> Iterator[Database]:
    """Open a database briefly, like `open_read_only` but without verifying results."""
    check_rows(file.parent)
    with ExitStack() as stack:
        if _is_readable(file):
            database = stack.enter_context(closing(connect_read_only(file)))
        else:
            database = stack.enter_context(closing(PrivateCopy(file))).database
        _check_form(database, file)
        yield database


def _check_form(database: Database, file: Path) -> None:
    check_version(database, file)
    if not is_present(database):
        raise StorageError(f"{file} is empty.", "Run `fieldcam recover` to rebuild it.")


def _is_readable(file: Path) -> bool:
    """Return False if the file can be read only through a temporary, migrated copy."""
    if not file.is_file():
        return True
    try:
        with closing(connect_read_only(file, BUSY_TIMEOUT_S)) as database:
            check_version(database, file)
            return is_present(database) or version_of(database) == 0
    except (StorageDamaged, DatabaseTooNew):
        return True
    except StorageError:
        # On a read-only disk, SQLite cannot open a file that still has a write-ahead log.
        return os.access(file.parent, os.W_OK)
