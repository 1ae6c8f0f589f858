"""Read-only access to a data folder, possibly while the app is writing to it.

Nothing is created, migrated or locked. Reads are short, and in WAL mode they never block the
writer.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from sqlite_utils import Database

from fieldcam.errors import CorruptDatabaseError, DatabaseVersionError, StorageError
from fieldcam.store.captures import CorruptResult, find_corrupt_results
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import (
    DataFolder,
    DiskSpace,
    Objects,
    find_database,
    open_existing_folder,
)
from fieldcam.store.journal import find_corrupt_rows
from fieldcam.store.recovery.integrity import check_rows
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.schema import check_version, get_schema_version, is_schema_current
from fieldcam.store.temp_copy import TempCopy, compute_fingerprint

BUSY_TIMEOUT_S = 1.0
"""Short, so that a screen can report the wait instead of freezing."""
_QueryResult = TypeVar("_QueryResult")
Query = Callable[[Database], _QueryResult]


@dataclass(frozen=True, slots=True)
class ReadOnlyStore:
    """A data folder opened by `open_read_only`, for use by one thread at a time."""

    folder: DataFolder
    objects: Objects
    space: DiskSpace
    database: Database
    corrupt: tuple[CorruptResult, ...] = ()
    """The corrupted results, which queries treat as absent."""
    _copy: TempCopy | None = None

    def count_corrupt_rows(self) -> int:
        """Count the rows that a forecast may depend on and that do not match their checksums."""
        tables = KIND_BY_TABLE.keys() - {"event", "position", "result"}
        return len(find_corrupt_rows(self.database, tables))

    def get_data_version(self) -> int:
        """Return a number that changes whenever another connection commits."""
        return int(fetch_rows(self.database, "PRAGMA data_version")[0]["data_version"])

    def get_file_id(self) -> int:
        """Return a number that changes when the store must be reopened.

        That is when the file is replaced or, if a temporary copy is in use, modified. Raises
        OSError if the file is missing.
        """
        file = find_database(self.folder.path)
        return file.stat().st_ino if self._copy is None else compute_fingerprint(file)

    def get_loaded_file_id(self) -> int:
        """Return the `get_file_id` value of the data that this store actually reads.

        With a temporary copy, this is the value from when the copy was made.
        """
        return self.get_file_id() if self._copy is None else self._copy.source_fingerprint

    def close(self) -> None:
        """Close the database and delete any temporary copy."""
        self.database.close()
        if self._copy is not None:
            self._copy.close()


def open_read_only(path: Path) -> ReadOnlyStore:
    """Open a data folder read-only, raising StorageError if this version cannot read it."""
    folder, file = open_existing_folder(path), find_database(path)
    check_rows(path)
    copy = None if _is_readable(file) else TempCopy(file)
    database = connect_read_only(file, BUSY_TIMEOUT_S) if copy is None else copy.database
    try:
        _check_schema(database, file)
        corrupt = find_corrupt_results(database)
        if corrupt and copy is None:
            database.close()
            copy = TempCopy(file)
            database = copy.database
        if corrupt and copy is not None:
            copy.revoke(corrupt)
    except BaseException:
        database.close()
        if copy is not None:
            copy.close()
        raise
    return ReadOnlyStore(folder, Objects(path), DiskSpace(path), database, corrupt, copy)


@contextmanager
def open_database_read_only(file: Path) -> Iterator[Database]:
    """Open a database briefly, like `open_read_only` but without verifying results."""
    check_rows(file.parent)
    with ExitStack() as stack:
        if _is_readable(file):
            database = stack.enter_context(closing(connect_read_only(file)))
        else:
            database = stack.enter_context(closing(TempCopy(file))).database
        _check_schema(database, file)
        yield database


def _check_schema(database: Database, file: Path) -> None:
    """Raise StorageError if the database is empty, foreign or of an unsupported version."""
    check_version(database, file)
    if not is_schema_current(database):
        raise StorageError(f"{file} is empty.", "Run `fieldcam recover` to rebuild it.")


def _is_readable(file: Path) -> bool:
    """Return whether a database can be opened directly, without a temporary, migrated copy.

    A missing, corrupted or incompatible file also gives True, so that opening it reports the error.
    """
    if not file.is_file():
        return True
    try:
        with closing(connect_read_only(file, BUSY_TIMEOUT_S)) as database:
            check_version(database, file)
            return is_schema_current(database) or get_schema_version(database) == 0
    except (CorruptDatabaseError, DatabaseVersionError):
        return True
    except StorageError:
        # On a read-only disk, SQLite cannot open a file that still has a write-ahead log.
        return os.access(file.parent, os.W_OK)


def run_query(folder: Path, query: Query[_QueryResult]) -> _QueryResult:
    """Run a query on a new read-only connection, so that screens never hold a database.

    Raises:
        StorageError: If the database cannot be read.
    """
    with closing(connect_read_only(find_database(folder))) as database:
        return query(database)
