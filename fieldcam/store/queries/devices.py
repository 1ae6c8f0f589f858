"""What the rows say of the devices that wrote them, for what goes between machines."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import rows, rows_as
from fieldcam.store.logged_rows import LoggedRow
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class StoredPicture:
    """Where a picture's row is counted, and its files."""

    id: EntryId
    device: EntryId
    seq: int
    left_file: str
    right_file: str
    left_bytes: int
    right_bytes: int

    @property
    def files(self) -> tuple[str, str]:
        return self.left_file, self.right_file

    @property
    def bytes(self) -> int:
        return self.left_bytes + self.right_bytes


@dataclass(frozen=True, slots=True)
class StoredObject:
    """A file that a row rests on, and where that row is counted."""

    name: str
    bytes: int
    device: EntryId
    seq: int


@dataclass(frozen=True, slots=True)
class DeviceRows:
    """What there is of one device."""

    pictures: int
    last_at: datetime | None
    """By its own clock."""


def this_device(database: Database) -> EntryId:
    """The one that writes here."""
    found = rows(database, "SELECT device FROM local_device ORDER BY rowid DESC LIMIT 1")
    return str(found[0]["device"])


def device_names(database: Database) -> dict[EntryId, str]:
    """What the office calls the devices whose rows it takes in."""
    found = rows(database, "SELECT device, name FROM current_device_name")
    return {row["device"]: row["name"] for row in found}


def device_rows(database: Database, device: EntryId) -> DeviceRows:
    """Counted, whichever way they came."""
    sql = (
        "SELECT count(*) FILTER (WHERE kind = 'capture') AS pictures, max(at_utc) AS last_at"
        " FROM entry WHERE device = ?"
    )
    return rows_as(database, DeviceRows, sql, device)[0]


def taken_logs(database: Database) -> frozenset[str]:
    """Paths of the files of rows that were taken in."""
    return frozenset(row["path"] for row in rows(database, "SELECT path FROM ingested_log"))


def last_numbers(database: Database) -> dict[EntryId, int]:
    """How far the rows of each device count; those of others were taken in."""
    found = rows(database, "SELECT device, max(seq) AS last FROM entry GROUP BY device")
    return {row["device"]: row["last"] for row in found}


def rows_between(
    database: Database, device: EntryId, after: int, last: int, most: int, readings: int
) -> list[LoggedRow]:
    """What a device wrote after one number and up to another, the oldest first.

    No more than so many; readings are long, so fewer of them.
    """
    columns = ", ".join(name for name in LoggedRow.__struct_fields__ if name != "row")
    sql = (
        f"SELECT {columns} FROM entry WHERE device = ?1 AND seq > ?2 AND seq <= min(?3, coalesce(("
        " SELECT seq - 1 FROM entry WHERE device = ?1 AND seq > ?2 AND kind = 'result'"
        " ORDER BY seq LIMIT 1 OFFSET ?5), ?3)) ORDER BY seq LIMIT ?4"
    )
    entries = rows(database, sql, device, after, last, most, readings)
    end = entries[-1]["seq"] if entries else after
    of_kind: dict[EntryId, dict[str, Any]] = {}
    for kind in {entry["kind"] for entry in entries}:
        sql = (
            f"SELECT * FROM {kind} WHERE id IN"
            " (SELECT id FROM entry WHERE device = ? AND seq > ? AND seq <= ? AND kind = ?)"
        )
        for row in rows(database, sql, device, after, end, kind):
            of_kind[row.pop("id")] = row
    return [LoggedRow(**entry, row=of_kind[entry["id"]]) for entry in entries]


def stored_pictures(database: Database) -> tuple[StoredPicture, ...]:
    """All of them."""
    sql = (
        "SELECT id, device, seq, left_file, right_file, left_bytes, right_bytes"
        " FROM capture JOIN entry USING (id) ORDER BY logical_time"
    )
    return rows_as(database, StoredPicture, sql)


def stored_objects(database: Database) -> tuple[StoredObject, ...]:
    """All files that rows rest on, once for each row."""
    sql = (
        "SELECT left_file AS name, left_bytes AS bytes, device, seq"
        " FROM capture JOIN entry USING (id)"
        " UNION ALL SELECT right_file, right_bytes, device, seq FROM capture JOIN entry USING (id)"
        " UNION ALL SELECT file, bytes, device, seq FROM object_file JOIN entry USING (id)"
    )
    return rows_as(database, StoredObject, sql)
