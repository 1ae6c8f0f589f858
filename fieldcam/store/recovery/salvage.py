"""Rows of a damaged database, as far as they can be read, taken over into a new one.

SQLite's own `.recover` is tried first, where its command is installed: it reads the pages
themselves. Each row is taken over with its id and its who, when and why, in the order in
which rows were written, so that none stands without the one that it rests on.
"""

import shutil
import sqlite3
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import get_wal_path
from fieldcam.store.journal import insert
from fieldcam.store.upgrade import find_table_name, upgrade_row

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
    """Run `.recover` and return the new file, or None if it is unavailable or fails."""
    command = shutil.which(SQLITE_COMMAND)
    if command is None:
        return None
    start = [command, "-batch", "-init", "/dev/null"]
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
        with sqlite3.connect(target) as database:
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
    target: Database
    copied: int = 0
    failed: list[RawRow] = field(default_factory=list)
    """The entries that are corrupted or reference corrupted rows."""

    def copy_all(self) -> None:
        """Copy all intact rows."""
        self.copy(sorted(_iter_entries(self.source), key=lambda entry: entry["logical_time"]))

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
        self.target.execute("COMMIT")

    def _copy_entry(self, entry: RawRow) -> bool:
        row = _read_row(self.source, entry)
        if row is None:
            return False
        self._ensure_device(entry)
        if not self._has("operator", entry["operator"]):
            entry = {**entry, "operator": None}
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
            for row in map(
                upgrade_row, source.query(f"SELECT * FROM entry ORDER BY rowid {order}")
            ):
                if row["id"] in seen:
                    break
                if _is_intact(row) and isinstance(row["logical_time"], int):
                    seen.add(row["id"])
                    yield row


def _read_row(source: Database, entry: RawRow) -> RawRow | None:
    """Return an entry's row, or None if it is corrupted."""
    sql = f"SELECT * FROM {find_table_name(source, entry['kind'])} WHERE id = ?"
    with suppress(sqlite3.DatabaseError):
        found = next(iter(source.query(sql, [entry["id"]])), None)
        return upgrade_row(found) if found is not None and _is_intact(found) else None
    return None


def _is_intact(row: RawRow) -> bool:
    return all(_REPLACEMENT_CHAR not in value for value in row.values() if isinstance(value, str))
