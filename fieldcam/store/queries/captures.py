"""Lookups of single rows and captures, for analysis, imports and status displays."""

from contextlib import closing
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam.errors import StorageError
from fieldcam.store.connection import connect_read_only, fetch_as, fetch_rows
from fieldcam.store.rows.walk import ObjectRole
from fieldcam.types import EntryId, LastCamera, Setting

RECENT_CAPTURES = 20
"""The number of recent captures to average."""


def get_row(database: Database, table: str, key: EntryId) -> dict[str, Any]:
    """Return the row with this ID, raising StorageError if it does not exist."""
    found = fetch_rows(database, f"SELECT * FROM {table} WHERE id = ?", key)
    if not found:
        raise StorageError(f"There is no {table} {key} in the database.")
    return found[0]


def read_tag_size_mm(database_path: Path, capture: EntryId) -> float | None:
    """Return the tag size in mm that is set for a capture's block, or None if unset."""
    sql = (
        "SELECT value FROM current_block_setting AS own JOIN visit ON visit.block = own.block"
        " JOIN capture ON capture.visit = visit.id"
        " WHERE capture.id = ? AND own.tree IS NULL AND own.name = ?"
    )
    with closing(connect_read_only(database_path)) as database:
        found = fetch_rows(database, sql, capture, Setting.TAG_SIZE_MM)
    return found[0]["value"] if found else None


def read_capture_row(database_path: Path, key: EntryId) -> dict[str, Any]:
    """Fetch a capture's row through a new read-only connection."""
    with closing(connect_read_only(database_path)) as database:
        return get_row(database, "capture", key)


@dataclass(frozen=True, slots=True)
class KnownPair:
    """An existing capture with the same two files as a pair being imported."""

    capture: EntryId
    block: EntryId | None
    block_name: str
    day: date | None
    tag_expected: int | None
    """None if the capture was recovered from orphaned files after a crash."""
    discarded: bool
    analyzed: bool

    @property
    def is_active(self) -> bool:
        """Whether the capture is assigned to a cluster and not discarded.

        Captures recovered after a crash have no cluster.
        """
        return self.tag_expected is not None and not self.discarded

    def belongs_to(self, block: EntryId, day: date, tag_id: int) -> bool:
        """Return whether the capture belongs to this cluster and day."""
        return (self.block, self.day, self.tag_expected) == (block, day, tag_id)


def find_known_pairs(database: Database, left: str, right: str) -> tuple[KnownPair, ...]:
    """Return all captures that use these left and right image file names, oldest first."""
    return fetch_as(
        database,
        KnownPair,
        "SELECT capture.id AS capture, visit.block, coalesce(block.name, '') AS block_name,"
        " visit.day, capture.tag_expected, capture.action IS 'discard' AS discarded,"
        " capture.result IS NOT NULL AS analyzed FROM current_capture AS capture"
        " LEFT JOIN current_visit AS visit ON visit.id = capture.visit"
        " LEFT JOIN block ON block.id = visit.block"
        " WHERE capture.left_file = ? AND capture.right_file = ? ORDER BY capture.logical_time",
        left,
        right,
    )


def has_calibration(database: Database, file: str) -> bool:
    """Return whether this object file is registered as a calibration."""
    sql = "SELECT 1 FROM object_file WHERE file = ? AND role = ?"
    return bool(fetch_rows(database, sql, file, ObjectRole.CALIBRATION))


def has_cluster(database: Database, block: EntryId, tag_id: int) -> bool:
    """Return whether the block has this tag."""
    sql = "SELECT 1 FROM current_cluster WHERE block = ? AND tag_id = ?"
    return bool(fetch_rows(database, sql, block, tag_id))


def is_visit_empty(database: Database, visit: EntryId) -> bool:
    """Return whether a visit has no captures or events yet."""
    sql = "SELECT 1 FROM capture WHERE visit = ? UNION SELECT 1 FROM event WHERE visit = ?"
    return not fetch_rows(database, sql, visit, visit)


def has_same_failure(database: Database, capture: EntryId, cause: str, message: str) -> bool:
    """Return whether the same analysis failure is already recorded for a capture."""
    sql = "SELECT 1 FROM analysis_failure WHERE capture = ? AND cause = ? AND message = ?"
    return bool(fetch_rows(database, sql, capture, cause, message))


def estimate_bytes_per_capture(database: Database) -> float | None:
    """Return the mean disk usage of recent captures with results, or None if there are none."""
    sql = (
        "SELECT avg(bytes) AS mean FROM (SELECT left_bytes + right_bytes"
        " + coalesce((SELECT max(length(document)) FROM result WHERE capture = capture.id), 0)"
        " AS bytes FROM capture JOIN entry USING (id) ORDER BY logical_time DESC LIMIT ?)"
    )
    mean: float | None = fetch_rows(database, sql, RECENT_CAPTURES)[0]["mean"]
    return mean


def find_last_camera(database: Database) -> LastCamera | None:
    """Return the last camera that reported serial numbers, or None if there is none."""
    sql = (
        "SELECT left_serial, right_serial, taken_at FROM capture JOIN entry USING (id)"
        " WHERE left_serial <> '' ORDER BY logical_time DESC LIMIT 1"
    )
    return next(iter(fetch_as(database, LastCamera, sql)), None)


def list_active_results(database: Database) -> tuple[EntryId, ...]:
    """Return the IDs of all active results, newest first."""
    sql = "SELECT id FROM result JOIN active_entry USING (id) ORDER BY logical_time DESC"
    return tuple(row["id"] for row in fetch_rows(database, sql))


def list_recent_results(database: Database, count: int) -> tuple[EntryId, ...]:
    """Return the IDs of the latest results with a decoded tag, newest first."""
    sql = (
        "SELECT result.id FROM result JOIN entry USING (id) WHERE tag_read IS NOT NULL"
        " ORDER BY logical_time DESC LIMIT ?"
    )
    return tuple(row["id"] for row in fetch_rows(database, sql, count))
