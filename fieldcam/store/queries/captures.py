"""Queries for single captures and for their results, configurations and annotations."""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

from sqlite_utils import Database

from fieldcam._version import __version__
from fieldcam.errors import StorageError
from fieldcam.store.connection import connect_read_only, fetch_as, fetch_rows
from fieldcam.store.rows.base import MIN_LOGICAL_TIME, EntryReason, Row
from fieldcam.store.rows.registry import RESULT_COLUMNS
from fieldcam.store.rows.walk import AccuracyCheck, ObjectRole
from fieldcam.types import EntryId, LastCamera, Setting, Settings, cluster_name

RECENT_CAPTURES = 20
"""The number of recent captures to average."""


@dataclass(frozen=True, slots=True)
class AnalysisConfig:
    """An analysis configuration. Results with the same configuration are comparable."""

    models: Mapping[str, str]
    """The SHA-256 of each network by role."""
    settings: Settings
    """The whole-image setting is ignored, because it is only for inspection."""
    software_version: str = __version__


@dataclass(frozen=True, slots=True)
class CaptureResults:
    """A capture with its current result and a selected one, which may be the same."""

    id: EntryId
    visit: EntryId | None
    day: date | None
    tag_id: int | None
    view: int
    result: EntryId | None
    """The current result."""
    made: EntryId | None
    """The newest result that matches the query, whether active or not."""

    @property
    def name(self) -> str:
        """A label such as `tag 17 on 19 May 2026, view 1`."""
        what = "a photo without a tag" if self.tag_id is None else cluster_name(self.tag_id)
        when = "" if self.day is None else f" on {self.day:%d %b %Y}"
        return f"{what}{when}, view {self.view}"


def list_captures_by_config(
    database: Database, config: AnalysisConfig, block: EntryId | None = None
) -> tuple[CaptureResults, ...]:
    """Return captures with their results for a configuration, oldest first.

    Discarded captures are excluded. Without `block`, all blocks are included.
    """
    condition = (
        "result.software_version = ? AND result.method = ? AND result.stereo = ?"
        " AND json_extract(result.models, '$.segmentation') = ?"
        " AND json_extract(result.models, '$.stereo') = ?"
    )
    settings, models = config.settings, config.models
    return _list_capture_results(
        database,
        block,
        condition,
        config.software_version,
        settings.method,
        settings.stereo,
        models["segmentation"],
        models["stereo"],
    )


def was_followed(database: Database, capture: EntryId) -> bool:
    """Return whether a capture was analyzed with `Expectation.is_followed` before."""
    sql = (
        "SELECT 1 FROM result WHERE capture = ? AND json_valid(document)"
        " AND json_extract(document, '$.expectation.is_followed')"
    )
    return bool(fetch_rows(database, sql, capture))


def list_captures_as_first_analyzed(
    database: Database, block: EntryId | None = None
) -> tuple[CaptureResults, ...]:
    """Return captures with their original results from the walk or import.

    Those results may have any configuration. If `block` is None, all blocks are included.
    """
    return _list_capture_results(database, block, "entry.reason IS NOT ?", EntryReason.COMPARISON)


def _list_capture_results(
    database: Database, block: EntryId | None, condition: str, *parameters: str
) -> tuple[CaptureResults, ...]:
    """Return captures, each with its latest result that meets the SQL `condition`.

    That result's ID is in the `made` field. Without `block`, all blocks are included.
    """
    return fetch_as(
        database,
        CaptureResults,
        "SELECT capture.*, visit.day, ("
        " SELECT result.id FROM result JOIN entry USING (id)"
        f" WHERE result.capture = capture.id AND {condition} ORDER BY entry.logical_time DESC"
        " LIMIT 1) AS made FROM current_capture AS capture"
        " LEFT JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE capture.action IS NOT 'discard' AND coalesce(visit.block = ?, ? IS NULL)"
        " ORDER BY capture.logical_time",
        *parameters,
        block,
        block,
    )


@dataclass(frozen=True, slots=True)
class ResultTotals:
    """Totals over a set of results."""

    accept: int
    confirm: int
    retake: int
    sized: int
    """The number of target fruitlets that have a diameter."""
    mean_mm: float | None
    """Their mean diameter."""


def compute_totals(database: Database, results: Iterable[EntryId]) -> ResultTotals:
    """Count the verdicts and sized fruitlets of these results and average the diameters.

    The operator's annotations are ignored.
    """
    (found,) = fetch_as(
        database,
        ResultTotals,
        "WITH here AS (SELECT result.* FROM result"
        " WHERE id IN (SELECT value FROM json_each(?))),"
        " sizes AS (SELECT json_extract(size.value, '$.diameter_mm') AS mm"
        " FROM here, json_each(here.sizes) AS size WHERE json_extract(size.value,"
        " '$.in_target')) SELECT (SELECT count(*) FROM here WHERE status = 'accept') AS"
        " accept, (SELECT count(*) FROM here WHERE status = 'confirm') AS confirm,"
        " (SELECT count(*) FROM here WHERE status = 'retake') AS retake,"
        " count(mm) AS sized, avg(mm) AS mean_mm FROM sizes",
        json.dumps(list(results)),
    )
    return found


def count_analyzed_differently(database: Database, block: EntryId) -> int:
    """Count a block's accepted captures analyzed with other than its most common settings.

    Networks and methods are compared. Results made without a network, such as the demo season's,
    are ignored.
    """
    kinds = fetch_rows(
        database,
        "SELECT count(*) AS captures FROM current_capture AS capture"
        " JOIN current_visit AS visit ON visit.id = capture.visit"
        " JOIN result ON result.id = capture.result"
        " WHERE visit.block = ? AND capture.action = 'accept' AND result.models != '{}'"
        " GROUP BY result.models, result.method, result.stereo ORDER BY captures DESC",
        block,
    )
    return sum(kind["captures"] for kind in kinds[1:])


@dataclass(frozen=True, slots=True)
class StoredResult:
    """One stored result of a capture."""

    id: EntryId
    capture: EntryId
    stands: bool
    """Whether it is active. A capture's last active result is its current one."""


def list_results(database: Database, captures: Iterable[EntryId]) -> tuple[StoredResult, ...]:
    """Return all results of these captures, oldest first."""
    return fetch_as(
        database,
        StoredResult,
        "SELECT result.id, capture,"
        " EXISTS (SELECT 1 FROM active_entry WHERE active_entry.id = result.id) AS stands"
        " FROM result JOIN entry ON entry.id = result.id"
        " WHERE capture IN (SELECT value FROM json_each(?))"
        " ORDER BY entry.logical_time, entry.at_utc, entry.id",
        json.dumps(list(captures)),
    )


def may_receive_result(database: Database, capture: EntryId, device: EntryId) -> bool:
    """Return whether a capture's original result may still arrive through sync.

    This applies if another device took the capture or its row was rebuilt, as long as all its local
    results were created afterward.
    """
    sql = (
        "SELECT 1 FROM entry WHERE id = ? AND (device <> ? OR reason = ?) AND NOT EXISTS ("
        " SELECT 1 FROM result JOIN active_entry USING (id)"
        f" WHERE result.capture = entry.id AND active_entry.logical_time > {MIN_LOGICAL_TIME})"
    )
    return bool(fetch_rows(database, sql, capture, device, EntryReason.REBUILT))


def iter_result_annotations(database: Database, results: Iterable[EntryId]) -> Iterator[Row]:
    """Yield the active annotations on these results, oldest first within each kind."""
    for kind, columns in RESULT_COLUMNS.items():
        named = " OR ".join(f"{column} IN here" for column in columns)
        yield from fetch_as(
            database,
            kind,
            "WITH here AS (SELECT value FROM json_each(?))"
            f" SELECT * FROM current_{kind.table} WHERE {named} ORDER BY logical_time",
            json.dumps(list(results)),
        )


def get_referenced_results(annotation: Row) -> Iterator[EntryId]:
    """Return the one or two results that an annotation references."""
    return (getattr(annotation, column) for column in RESULT_COLUMNS[type(annotation)])


def get_row(database: Database, table: str, key: EntryId) -> dict[str, Any]:
    """Return the row with this ID, raising StorageError if it does not exist."""
    found = fetch_rows(database, f"SELECT * FROM {table} WHERE id = ?", key)
    if not found:
        raise StorageError(f"There is no {table} {key} in the database.")
    return found[0]


def read_tag_size_mm(database_path: Path, capture: EntryId) -> float | None:
    """Return the tag size in mm that is set for a capture's block, or None if unset."""
    sql = (
        "SELECT value FROM current_block_setting AS own"
        " JOIN current_visit AS visit ON visit.block = own.block"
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
        " LEFT JOIN current_block AS block ON block.id = visit.block"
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
        "SELECT avg(bytes) AS mean FROM (SELECT left_bytes"
        " + iif(right_file = left_file, 0, right_bytes)"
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


def find_accuracy_check(database: Database, calibration: str) -> AccuracyCheck | None:
    """Return the latest accuracy check of the calibration with this object name, if any."""
    sql = "SELECT * FROM current_accuracy_check WHERE calibration = ?"
    return next(iter(fetch_as(database, AccuracyCheck, sql, calibration)), None)


def list_accuracy_checks(database: Database, block: EntryId) -> tuple[AccuracyCheck, ...]:
    """Return the latest accuracy check of each calibration that a block's captures use."""
    sql = (
        "SELECT * FROM current_accuracy_check WHERE calibration IN (SELECT calibration FROM capture"
        " JOIN current_visit AS visit ON visit.id = capture.visit WHERE visit.block = ?)"
        " ORDER BY logical_time"
    )
    return fetch_as(database, AccuracyCheck, sql, block)
