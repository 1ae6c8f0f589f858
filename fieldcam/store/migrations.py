"""Creating the database schema, and bringing an existing database up to date.

`schema.sql` creates the tables of a new database. `fieldcam.store.upgrade` converts one that
version 0.1.0 wrote. SQLite's `user_version` holds the schema version.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from importlib.resources import files
from pathlib import Path

from sqlite_utils import Database

from fieldcam.disk.durable import fsync_folder, translate_disk_errors
from fieldcam.errors import DatabaseVersionError, StorageError
from fieldcam.store import upgrade
from fieldcam.store.connection import (
    APPLICATION_ID,
    check_application_id,
    translate_sqlite_errors,
    write_transaction,
)
from fieldcam.store.views import find_stale_views, renew_views

SCHEMA_VERSION = 10


def migrate(database: Database, path: Path, *, keep_copy: bool = True) -> None:
    """Create or upgrade the schema in one transaction, and then update the views.

    Args:
        database: A connection that may write.
        path: The database file.
        keep_copy: Whether to copy a database of version 0.1.0 to `<name>.0.1.0` before upgrading.

    Raises:
        StorageError: If the file is not a database that this version can use, or the disk is full.
    """
    check_version(database, path)
    if get_schema_version(database) < SCHEMA_VERSION:
        with write_transaction(database):
            # Another process may have migrated the file while this one waited for the lock.
            version = get_schema_version(database)
            if version == upgrade.OLD_SCHEMA_VERSION and keep_copy:
                _copy_database(path, path.with_name(path.name + upgrade.COPY_SUFFIX))
            if version < SCHEMA_VERSION:
                _build_schema(database, is_new=version == 0)
    renew_views(database)


def check_version(database: Database, path: Path) -> None:
    """Raise `StorageError` if a database is another program's, too new, or older than 0.1.0."""
    with translate_sqlite_errors(path):
        check_application_id(database, path)
        version = get_schema_version(database)
    if version > SCHEMA_VERSION:
        raise DatabaseVersionError(
            f"{path} was written by a newer fieldcam (schema version {version};"
            f" this one supports up to {SCHEMA_VERSION}).",
            "Update fieldcam on this machine.",
        )
    if 0 < version < upgrade.OLD_SCHEMA_VERSION:
        raise StorageError(
            f"{path} was written by a development version of fieldcam (schema version {version}).",
            "Open it once with fieldcam 0.1.0, and then with this version.",
        )


def get_schema_version(database: Database) -> int:
    """Return the schema version of a database, which is 0 for an empty one."""
    return int(database.execute("PRAGMA user_version").fetchone()[0])


def is_schema_current(database: Database) -> bool:
    """Return True if a database has this version's tables and views."""
    return get_schema_version(database) >= SCHEMA_VERSION and not find_stale_views(database)


def _build_schema(database: Database, *, is_new: bool) -> None:
    script = (files("fieldcam.store") / "schema.sql").read_text(encoding="utf-8")
    if not is_new:
        upgrade.upgrade_tables(database)
    for statement in _split_statements(script):
        if is_new or statement.lstrip().startswith("CREATE INDEX"):
            database.execute(statement)
    for table in database.table_names():
        for action in ("UPDATE", "DELETE"):
            database.execute(
                f"CREATE TRIGGER no_{action.lower()}_of_{table} BEFORE {action} ON {table} BEGIN"
                f" SELECT RAISE(ABORT, 'rows of {table} are never changed'); END"
            )
    database.execute(f"PRAGMA application_id={APPLICATION_ID}")
    database.execute(f"PRAGMA user_version={SCHEMA_VERSION}")


def _split_statements(script: str) -> Iterator[str]:
    """Yield the statements of a script; `executescript` would commit the open transaction."""
    pending = ""
    for line in script.splitlines(keepends=True):
        pending += line
        if sqlite3.complete_statement(pending):
            yield pending
            pending = ""


def _copy_database(source: Path, target: Path) -> None:
    """Copy a database atomically, including rows that are only in its write-ahead log."""
    partial = target.with_name(f".{target.name}.part")
    with translate_disk_errors(target), translate_sqlite_errors(target):
        try:
            partial.unlink(missing_ok=True)
            with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(partial)) as new:
                old.backup(new)
            partial.replace(target)
            fsync_folder(target.parent)
        finally:
            partial.unlink(missing_ok=True)
