"""SQLite connections with durable commits and bounded waits.

SQLite's defaults differ between builds, so the important pragmas are set and verified on each
connection.
"""

import os
import re
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import monotonic, sleep
from typing import Any
from uuid import uuid4
from weakref import WeakKeyDictionary

from sqlite_utils import Database

from fieldcam.errors import (
    CorruptDatabaseError,
    DatabaseVersionError,
    StorageBusyError,
    StorageError,
    StorageFullError,
)

APPLICATION_ID = 0x66636D31
"""`fcm1` in ASCII: marks a file as fieldcam's."""
SCHEMA_VERSION = 15
"""SQLite's `user_version`."""
FIRST_JOURNAL_VERSION = 13
"""The journal's tables have been the same since this one, which is that of format 2."""
MIN_SQLITE = (3, 37)
"""The first version with STRICT tables. Earlier ones take them for corruption."""
_LOG_HEADER_BYTES = 32
BUSY_TIMEOUT_S = 30.0
"""How long a writer waits for other writers."""
WAL_RETRY_S = 0.01
_FULL = 2
"""The `synchronous` level at which a commit waits for the disk."""
_FILES: WeakKeyDictionary[Database, Path] = WeakKeyDictionary()
_DISK_FULL_BYTES = 1 << 20
_CORRUPT = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
_CORRUPT_MESSAGES = ("Could not decode to UTF-8",)
"""Signs of corruption that have no SQLite error code."""
_UNWRITABLE = (sqlite3.SQLITE_READONLY, sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_PERM)
_BUSY = (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED)
_TRANSIENT = (*_BUSY, sqlite3.SQLITE_PROTOCOL)
"""SQLITE_PROTOCOL also occurs briefly after another process was killed."""


def get_wal_path(path: Path) -> Path:
    """Return the path of a database's write-ahead log (WAL)."""
    return path.with_name(f"{path.name}-wal")


def get_wal_index_path(path: Path) -> Path:
    """Return the path of a database's shared-memory WAL index."""
    return path.with_name(f"{path.name}-shm")


def check_sqlite() -> None:
    """Raise StorageError if the SQLite library is too old."""
    if sqlite3.sqlite_version_info < MIN_SQLITE:
        raise StorageError(
            f"The data folder needs SQLite {MIN_SQLITE[0]}.{MIN_SQLITE[1]} or later, but this"
            f" Python has {sqlite3.sqlite_version}, so install a newer Python, such as uv's."
        )


def connect(path: Path) -> Database:
    """Open a writable connection, creating the file if necessary.

    Only one thread at a time may use the connection, but any thread may close it.

    Raises:
        StorageError: If the file is not a database of this version. It is then left unchanged.
    """
    check_sqlite()
    with translate_sqlite_errors(path):
        connection = sqlite3.connect(
            path, timeout=BUSY_TIMEOUT_S, isolation_level=None, check_same_thread=False
        )
        database = Database(connection)
        try:
            _check_version(connection, path)
            _make_durable(database, path)
        except BaseException:
            database.close()
            raise
    return database


def connect_in_memory() -> Database:
    """Open an empty database that is never written to disk."""
    check_sqlite()
    return Database(sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False))


def check_disk(folder: Path) -> None:
    """Raise StorageError unless a test database with a WAL can be written in this folder."""
    path = folder / f".probe-{uuid4().hex}.db"
    try:
        database = connect(path)
        try:
            with translate_sqlite_errors(path):
                database.execute("CREATE TABLE probe (written)")
        finally:
            database.close()
    finally:
        for part in (path, get_wal_path(path), get_wal_index_path(path)):
            with suppress(OSError):
                part.unlink(missing_ok=True)


def connect_read_only(path: Path, busy_timeout_s: float = BUSY_TIMEOUT_S) -> Database:
    """Open a read-only connection, which also works on a read-only disk."""
    check_sqlite()
    with translate_sqlite_errors(path):
        try:
            return _open_read_only(path, "mode=ro", busy_timeout_s)
        except sqlite3.OperationalError:
            # SQLite cannot share a WAL without write access to the folder. If there is no WAL,
            # there is no writer, and the file can be treated as immutable.
            if _has_usable_wal(path) or not path.exists():
                raise
            return _open_read_only(path, "immutable=1", busy_timeout_s)


def _has_usable_wal(path: Path) -> bool:
    """Return whether a WAL exists, ignoring a header-only one that only a writer can open."""
    try:
        return get_wal_path(path).stat().st_size != _LOG_HEADER_BYTES
    except FileNotFoundError:
        return False


def fetch_rows(database: Database, sql: str, *parameters: object) -> list[dict[str, Any]]:
    """Fetch all rows of a query at once, so that no read keeps the WAL open."""
    with translate_sqlite_errors(get_database_path(database)):
        return list(database.query(sql, parameters))


def fetch_tuples(database: Database, sql: str, *parameters: object) -> list[Any]:
    """Fetch all rows as tuples, which takes half the time of `fetch_rows`."""
    with translate_sqlite_errors(get_database_path(database)):
        return database.execute(sql, parameters).fetchall()


@contextmanager
def write_transaction(database: Database) -> Iterator[None]:
    """Run a transaction that holds the write lock from the start, or join the open one."""
    if database.conn.in_transaction:
        yield
        return
    with translate_sqlite_errors(get_database_path(database)):
        database.execute("BEGIN IMMEDIATE")
        try:
            yield
            database.conn.commit()
        except BaseException:
            database.conn.rollback()  # This does nothing if a full disk has ended the transaction.
            raise


@contextmanager
def translate_sqlite_errors(path: Path) -> Iterator[None]:
    """Translate SQLite's file errors into StorageError."""
    try:
        yield
    except sqlite3.DatabaseError as error:
        found = _to_storage_error(path, error)
        if found is None:
            raise
        raise found from error


def get_database_path(database: Database) -> Path:
    """Return a connection's file path. It is cached because every query needs it for errors."""
    if (known := _FILES.get(database)) is not None:
        return known
    # Read as bytes because the path may not be valid UTF-8.
    sql = "SELECT CAST(file AS BLOB) FROM pragma_database_list WHERE name = 'main'"
    (name,) = database.conn.execute(sql).fetchone()
    return _FILES.setdefault(database, Path(os.fsdecode(name)))


def _check_version(connection: sqlite3.Connection, path: Path) -> None:
    """Raise StorageError unless a database is empty or of a format that this version reads."""
    sql = "SELECT *, (SELECT count(*) FROM sqlite_schema)"
    sql += " FROM pragma_application_id, pragma_user_version"
    owner, version, tables = connection.execute(sql).fetchone()
    if owner != APPLICATION_ID and (owner or tables):
        raise StorageError(
            f"{path} is not a fieldcam database.", "Choose another folder with --data."
        )
    if version and not FIRST_JOURNAL_VERSION <= version <= SCHEMA_VERSION:
        raise make_version_error(path.parent, is_newer=version > SCHEMA_VERSION)


def make_version_error(place: Path | str, *, is_newer: bool) -> DatabaseVersionError:
    """Return the error for a data folder, backup or inbox of a newer format, or of format 1."""
    if is_newer:
        return DatabaseVersionError(
            f"{place} was written by a newer version of fieldcam, so update fieldcam here."
        )
    return DatabaseVersionError(
        f"{place} has the format of fieldcam 0.4.0.",
        "Copy that version's data folder with `fieldcam upgrade OLD NEW`, and use a new location"
        " for syncs and backups.",
    )


def check_pages(database: Database, *, is_thorough: bool = False) -> None:
    """Raise CorruptDatabaseError if a page is corrupted or, if `is_thorough`, an index."""
    answer = fetch_rows(database, f"PRAGMA {'integrity' if is_thorough else 'quick'}_check(1)")
    if [list(row.values()) for row in answer] != [["ok"]]:
        raise make_corruption_error(get_database_path(database))


def _make_durable(database: Database, path: Path) -> None:
    """Enable write-ahead logging and full fsync, or raise StorageError."""
    if _fetch_with_retry(database.conn, "PRAGMA journal_mode=WAL", BUSY_TIMEOUT_S) != "wal":
        raise _make_wal_error(path)
    for pragma, wanted in (("synchronous", _FULL), ("fullfsync", 1)):
        database.execute(f"PRAGMA {pragma}={wanted}")
        if database.execute(f"PRAGMA {pragma}").fetchone()[0] != wanted:
            raise StorageError(f"SQLite did not accept the {pragma} setting for {path}.")


def _fetch_with_retry(connection: sqlite3.Connection, sql: str, busy_timeout_s: float) -> object:
    """Fetch one value, retrying on lock errors that SQLite's busy timeout does not cover."""
    deadline_s = monotonic() + busy_timeout_s
    while True:
        try:
            return connection.execute(sql).fetchone()[0]
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF not in _TRANSIENT or monotonic() > deadline_s:
                raise
            sleep(WAL_RETRY_S)


def _open_read_only(path: Path, options: str, busy_timeout_s: float) -> Database:
    """Open a query-only connection with these SQLite URI options, and test it with a read."""
    # SQLite takes the server of a Windows network path only as part of the path.
    uri = f"{re.sub('^file://(?!/)', 'file:////', path.resolve().as_uri())}?{options}"
    connection = sqlite3.connect(
        uri, uri=True, timeout=busy_timeout_s, isolation_level=None, check_same_thread=False
    )
    try:
        connection.execute("PRAGMA query_only=ON")
        _fetch_with_retry(connection, "SELECT count(*) FROM sqlite_schema", busy_timeout_s)
        _check_version(connection, path)
    except BaseException:
        connection.close()
        raise
    return Database(connection)


_NO_SHARED_MEMORY = (
    sqlite3.SQLITE_IOERR_SHMOPEN,
    sqlite3.SQLITE_IOERR_SHMSIZE,
    sqlite3.SQLITE_IOERR_SHMLOCK,
    sqlite3.SQLITE_IOERR_SHMMAP,
)


def _make_wal_error(path: Path) -> StorageError:
    """Return the error for a disk without WAL support, such as some network drives."""
    return StorageError(
        f"The disk that holds {path} does not support SQLite's write-ahead log.",
        "Use a data folder on this computer's own disk.",
    )


def _to_storage_error(path: Path, error: sqlite3.DatabaseError) -> StorageError | None:
    """Map a SQLite error to a StorageError by its primary result code (the low byte)."""
    code = getattr(error, "sqlite_errorcode", 0)
    family = code & 0xFF
    if family == sqlite3.SQLITE_FULL or (family == sqlite3.SQLITE_IOERR and _is_disk_full(path)):
        return StorageFullError(
            f"Cannot write {path}: the disk is full.", "Free some space and try again."
        )
    if code in _NO_SHARED_MEMORY or family == sqlite3.SQLITE_PROTOCOL:
        return _make_wal_error(path)
    if family in _CORRUPT or str(error).startswith("no such table"):
        return make_corruption_error(path)
    if family in _UNWRITABLE:
        return StorageError(
            f"Cannot write {path}.",
            "Check who owns the data folder, and make sure that its disk is not read-only.",
        )
    if family in _BUSY:
        return StorageBusyError(f"Another program has locked {path}.", "Close it and try again.")
    if any(sign in str(error) for sign in _CORRUPT_MESSAGES):
        return CorruptDatabaseError(
            f"A row in the database {path} is corrupted.", "Run `fieldcam recover` to repair it."
        )
    if family == sqlite3.SQLITE_IOERR:
        return StorageError(f"A disk error occurred while accessing {path}.", "Check the disk.")
    return None


def make_corruption_error(path: Path) -> CorruptDatabaseError:
    """Return the error for a database with corrupted pages."""
    return CorruptDatabaseError(
        f"The database {path} is corrupted.",
        "Run `fieldcam recover`. It keeps the old file and builds a new one from the journal.",
    )


def _is_disk_full(path: Path) -> bool:
    """Return whether the disk that holds `path` is almost full, or False if unknown."""
    with suppress(OSError):
        return shutil.disk_usage(path.parent).free < _DISK_FULL_BYTES
    return False
