"""Queries for stored results, the configurations that produced them and their annotations."""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import date

from sqlite_utils import Database

from fieldcam import __version__
from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.rows.base import MIN_LOGICAL_TIME, EntryReason, Row
from fieldcam.store.rows.registry import RESULT_COLUMNS
from fieldcam.types import EntryId, Settings, cluster_name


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


def list_captures_as_first_analyzed(
    database: Database, block: EntryId | None = None
) -> tuple[CaptureResults, ...]:
    """Return captures with the results from their walk or import, in any configuration."""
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
        "SELECT count(*) AS pictures FROM current_capture AS capture"
        " JOIN visit ON visit.id = capture.visit JOIN result ON result.id = capture.result"
        " WHERE visit.block = ? AND capture.action = 'accept' AND result.models != '{}'"
        " GROUP BY result.models, result.method, result.stereo ORDER BY pictures DESC",
        block,
    )
    return sum(kind["pictures"] for kind in kinds[1:])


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
