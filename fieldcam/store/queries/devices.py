"""Queries about devices and their rows, for syncing."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.log_rows import LogRow
from fieldcam.types import EntryId


@dataclass(frozen=True, slots=True)
class StoredCapture:
    """A capture's device, sequence number and files."""

    id: EntryId
    device: EntryId
    seq: int
    left_file: str
    right_file: str
    left_bytes: int
    right_bytes: int

    @property
    def files(self) -> tuple[str, str]:
        """The names of the left and right image files."""
        return self.left_file, self.right_file

    @property
    def bytes(self) -> int:
        """The total size of both images."""
        return self.left_bytes + (self.right_bytes if self.right_file != self.left_file else 0)


@dataclass(frozen=True, slots=True)
class StoredObject:
    """An object file with the device and sequence number of the row that references it."""

    name: str
    bytes: int
    device: EntryId
    seq: int


@dataclass(frozen=True, slots=True)
class DeviceRows:
    """A summary of one device's rows."""

    captures: int
    last_at: datetime | None
    """The time of the last row, by the device's own clock."""


def get_local_device(database: Database) -> EntryId:
    """Return the ID of the device that writes to this database."""
    found = fetch_rows(database, "SELECT device FROM local_device ORDER BY rowid DESC LIMIT 1")
    return str(found[0]["device"])


def get_device_names(database: Database) -> dict[EntryId, str]:
    """Return the names that the office has given to devices."""
    found = fetch_rows(database, "SELECT device, name FROM current_device_name")
    return {row["device"]: row["name"] for row in found}


def get_admitted_devices(database: Database) -> frozenset[EntryId]:
    """Return this folder's own devices and those that it has named. Others' names do not count."""
    own = get_own_devices(database)
    return own.union(row["device"] for row in list_device_namings(database) if row["office"] in own)


def list_device_namings(database: Database) -> list[dict[str, Any]]:
    """Return the `id`, `office`, `device` and `name` of each active naming, oldest first."""
    sql = (
        "SELECT id, entry.device AS office, named.device, name FROM device_name AS named"
        " JOIN active_entry AS entry USING (id) ORDER BY logical_time"
    )
    return fetch_rows(database, sql)


def list_record_numbers(database: Database) -> list[tuple[EntryId, int]]:
    """Return the device and sequence number of each row that holds somebody's work."""
    sql = "SELECT device, seq FROM entry WHERE kind NOT IN ('device', 'operator', 'event')"
    return [(row["device"], row["seq"]) for row in fetch_rows(database, sql)]


def count_missing_rows(database: Database) -> int:
    """Return the number of rows that are absent although later rows of their device are here."""
    sql = "SELECT max(seq) - count(*) AS missing FROM entry GROUP BY device"
    return sum(row["missing"] for row in fetch_rows(database, sql))


def summarize_device(database: Database, device: EntryId) -> DeviceRows:
    """Return a device's number of captures and the time of its latest row."""
    sql = (
        "SELECT count(*) FILTER (WHERE kind = 'capture') AS captures, max(at_utc) AS last_at"
        " FROM entry WHERE device = ?"
    )
    return fetch_as(database, DeviceRows, sql, device)[0]


def get_ingested_logs(database: Database) -> frozenset[str]:
    """Return the paths of the log files that were ingested."""
    return frozenset(row["path"] for row in fetch_rows(database, "SELECT path FROM ingested_log"))


def get_own_devices(database: Database) -> frozenset[EntryId]:
    """Return the current and all earlier identities of this data folder."""
    return frozenset(
        row["device"] for row in fetch_rows(database, "SELECT device FROM local_device")
    )


def fetch_log_rows(
    database: Database, device: EntryId, after: int, last: int, most: int, max_results: int
) -> list[LogRow]:
    """Return a device's rows with `after` < seq <= `last`, oldest first.

    At most `most` rows are returned, and at most `max_results` of them are results, which are
    large.
    """
    columns = ", ".join(name for name in LogRow.__struct_fields__ if name != "row")
    sql = (
        f"SELECT {columns} FROM entry WHERE device = ?1 AND seq > ?2 AND seq <= min(?3, coalesce(("
        " SELECT seq - 1 FROM entry WHERE device = ?1 AND seq > ?2 AND kind = 'result'"
        " ORDER BY seq LIMIT 1 OFFSET ?5), ?3)) ORDER BY seq LIMIT ?4"
    )
    entries = fetch_rows(database, sql, device, after, last, most, max_results)
    end = entries[-1]["seq"] if entries else after
    of_kind: dict[EntryId, dict[str, Any]] = {}
    for kind in {entry["kind"] for entry in entries}:
        sql = (
            f"SELECT * FROM {kind} WHERE id IN"
            " (SELECT id FROM entry WHERE device = ? AND seq > ? AND seq <= ? AND kind = ?)"
        )
        for row in fetch_rows(database, sql, device, after, end, kind):
            of_kind[row.pop("id")] = row
    return [LogRow(**entry, row=of_kind[entry["id"]]) for entry in entries]


def list_stored_captures(database: Database) -> tuple[StoredCapture, ...]:
    """Return all captures in journal order."""
    sql = (
        "SELECT id, device, seq, left_file, right_file, left_bytes, right_bytes"
        " FROM capture JOIN entry USING (id) ORDER BY logical_time"
    )
    return fetch_as(database, StoredCapture, sql)


def list_stored_objects(database: Database) -> tuple[StoredObject, ...]:
    """Return all referenced object files, once per referencing row."""
    sql = (
        "SELECT left_file AS name, left_bytes AS bytes, device, seq"
        " FROM capture JOIN entry USING (id)"
        " UNION ALL SELECT right_file, right_bytes, device, seq FROM capture JOIN entry USING (id)"
        " UNION ALL SELECT file, bytes, device, seq FROM object_file JOIN entry USING (id)"
    )
    return fetch_as(database, StoredObject, sql)


def get_needed_rows(database: Database) -> frozenset[EntryId]:
    """Return the rows that a backup must hold: all but revoked results, which may be corrupted."""
    sql = "SELECT id FROM entry WHERE kind <> 'result' UNION SELECT id FROM active_entry"
    return frozenset(row["id"] for row in fetch_rows(database, sql))
