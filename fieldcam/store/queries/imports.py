"""What the store knows of a pair of files that is brought to it from elsewhere."""

from dataclasses import dataclass
from datetime import date

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.rows.walk import ObjectRole
from fieldcam.values import EntryId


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
    analysed: bool

    @property
    def is_active(self) -> bool:
        """Whether it counts for a cluster, which discarded and recovered captures do not."""
        return self.tag_expected is not None and not self.discarded

    def belongs_to(self, block: EntryId, day: date, tag_id: int) -> bool:
        """Return whether the capture belongs to this cluster and day."""
        return (self.block, self.day, self.tag_expected) == (block, day, tag_id)


def find_known_pairs(database: Database, left: str, right: str) -> tuple[KnownPair, ...]:
    """Return all captures of these two files, oldest first."""
    return fetch_as(
        database,
        KnownPair,
        "SELECT capture.id AS capture, visit.block, coalesce(block.name, '') AS block_name,"
        " visit.day, capture.tag_expected, capture.action IS 'discard' AS discarded,"
        " capture.result IS NOT NULL AS analysed FROM current_capture AS capture"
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
