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

from fieldcam.store.connection import log_of
from fieldcam.store.journal import insert
from fieldcam.store.upgrade import find_table_name, upgrade_row

COMMAND = "sqlite3"
DEADLINE_S = 600.0
_REPLACED = "\ufffd"
"""The replacement character for invalid UTF-8."""
Row = dict[str, Any]


def readable_copy(damaged: Path, folder: Path) -> Database:
    """Open a copy of a corrupted database in `folder`, without touching the original.

    SQLite's `.recover`, which reads the pages directly, is used if the `sqlite3` command is
    installed.
    """
    copy = folder / damaged.name
    for path in (damaged, log_of(damaged)):
        if path.exists():
            shutil.copyfile(path, folder / path.name)
    recovered = _recovered(copy, folder / "recovered.db")
    connection = sqlite3.connect(recovered or copy, isolation_level=None)
    # Decode corrupted text leniently. The row checks reject it later.
    connection.text_factory = lambda content: content.decode("utf-8", errors="replace")
    return Database(connection)


def _recovered(copy: Path, target: Path) -> Path | None:
    """Run `.recover` and return the new file, or None if it is unavailable or fails."""
    command = shutil.which(COMMAND)
    if command is None:
        return None
    start = [command, "-batch", "-init", "/dev/null"]
    try:
        told = subprocess.run(
            [*start, str(copy), ".recover"], capture_output=True, timeout=DEADLINE_S, check=False
        )
        subprocess.run(
            [*start, str(target)],
            input=told.stdout, capture_output=True, timeout=DEADLINE_S, check=False,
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
    taken: int = 0
    left: list[Row] = field(default_factory=list)
    """The entries that are corrupted or reference corrupted rows."""

    def take_all(self) -> None:
        """Copy all intact rows."""
        self.take(sorted(_entries(self.source), key=lambda entry: entry["logical_time"]))

    def take(self, entries: Iterable[Row]) -> None:
        """Copy the entries that are intact and whose references exist."""
        self.left = []
        kinds = set(self.target.table_names())
        self.target.execute("BEGIN IMMEDIATE")
        for entry in entries:
            if entry["kind"] in kinds and self._took(entry):
                self.taken += 1
            else:
                self.left.append(entry)
        self.target.execute("COMMIT")

    def _took(self, entry: Row) -> bool:
        row = _row(self.source, entry)
        if row is None:
            return False
        self._name_device(entry)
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

    def _name_device(self, entry: Row) -> None:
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


def _entries(source: Database) -> Iterator[Row]:
    """Read entries from both ends of the table until a page is unreadable."""
    seen = set()
    for order in ("ASC", "DESC"):
        with suppress(sqlite3.DatabaseError):
            for row in map(
                upgrade_row, source.query(f"SELECT * FROM entry ORDER BY rowid {order}")
            ):
                if row["id"] in seen:
                    break
                if _is_whole(row) and isinstance(row["logical_time"], int):
                    seen.add(row["id"])
                    yield row


def _row(source: Database, entry: Row) -> Row | None:
    """Return an entry's row, or None if it is corrupted."""
    sql = f"SELECT * FROM {find_table_name(source, entry['kind'])} WHERE id = ?"
    with suppress(sqlite3.DatabaseError):
        found = next(iter(source.query(sql, [entry["id"]])), None)
        return upgrade_row(found) if found is not None and _is_whole(found) else None
    return None


def _is_whole(row: Row) -> bool:
    return all(_REPLACED not in value for value in row.values() if isinstance(value, str))
