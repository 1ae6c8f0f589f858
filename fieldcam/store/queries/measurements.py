"""Queries for the captures and annotations that growth is computed from."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any
from zlib import crc32

from sqlite_utils import Database

from fieldcam.growth.tracks import SizeRule
from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.queries.blocks import list_visits
from fieldcam.store.rows.base import from_columns
from fieldcam.store.rows.fruit import FIRST_MANUAL_ID, CaliperSize, ManualMatch, MissingFruitlet
from fieldcam.store.schema import sum_over_target
from fieldcam.types import (
    Answer,
    EntryId,
    FruitletRef,
    MarkKind,
    MatchAnnotation,
    is_untagged,
    parse_fruit_number,
)
from fieldcam.types.results import PointPx

MAX_VIEWS = 2
"""The number of captures per cluster and visit that are used."""
_TARGET_AREA = sum_over_target("fruitlet.area_px", "capture.id")
_MANUAL = (
    "SELECT json_group_array(fruitlet) FROM current_manual_fruitlet WHERE capture = capture.id"
)
_MARKED = (
    "SELECT json_group_array(fruitlet) FROM current_fruitlet_mark"
    " WHERE result = capture.result AND fruitlet IS NOT NULL AND mark ="
)
_ADDED = (
    "SELECT coalesce(sum(count), 0) FROM current_fruitlet_mark"
    " WHERE result = capture.result AND fruitlet IS NULL AND mark = 'added_by_hand'"
)


@dataclass(frozen=True, slots=True)
class AcceptedCapture:
    """An accepted, analyzed capture."""

    capture: EntryId
    result: EntryId
    cluster: int | None
    """The target cluster, if the operator corrected it."""
    living: int
    area_px: int
    """The visible area of the target's living fruitlets, or 0 in results of early versions."""
    struck_out: frozenset[int]
    """The detections marked as not being fruitlets."""
    fallen: frozenset[int]
    """The fruitlets marked as fallen."""
    manual: frozenset[int] = frozenset()
    """The fruitlets that the operator pointed at."""


@dataclass(frozen=True, slots=True)
class StoredVisit:
    """A cluster on a visit with an accepted capture or a mark."""

    tag_id: int
    day: date
    captures: tuple[AcceptedCapture, ...]
    """Up to two captures with the largest segmented target area, in capture order.

    See "Robot Experiment" in the paper.
    """
    fallen: int
    """The number fallen since the previous visit, excluding those marked in a capture."""
    hidden: int
    """The number present but not visible in any capture, including those added by hand."""
    answers: tuple[tuple[FruitletRef, Answer], ...] = ()
    """The fallen and hidden fruitlets that were identified in an earlier capture."""


def list_cluster_visits(
    database: Database, block: EntryId, tag_id: int | None = None
) -> tuple[StoredVisit, ...]:
    """Return the visits of one cluster or all tagged clusters, ordered by tag and day."""
    captures: dict[tuple[int, str], list[AcceptedCapture]] = {}
    added: dict[EntryId, int] = {}
    for row in _fetch_accepted(database, block, tag_id):
        key = row["tag_id"], row["day"]
        captures.setdefault(key, []).append(from_columns(AcceptedCapture, row))
        added[row["result"]] = row["added"]
    marks = _count_cluster_marks(database, block, tag_id)
    answers = _fetch_missing_answers(database, block, tag_id)
    return tuple(
        _build_stored_visit(
            *key, captures.get(key, []), marks.get(key, {}), added, answers.get(key, [])
        )
        for key in sorted({*captures, *marks})
        if not is_untagged(key[0])
    )


def list_missing_annotations(
    database: Database, visit: EntryId, tag_id: int | None = None
) -> tuple[MissingFruitlet, ...]:
    """Return a visit's active annotations of missing fruitlets, oldest first."""
    sql = (
        "SELECT * FROM current_missing_fruitlet WHERE visit = ? AND coalesce(tag_id = ?, 1) ORDER"
        " BY logical_time"
    )
    return fetch_as(database, MissingFruitlet, sql, visit, tag_id)


def count_unanalyzed_clusters(database: Database, block: EntryId) -> dict[date, int]:
    """Count the clusters with unanalyzed captures for each day, in date order.

    Each capture with an unknown tag counts as one cluster.
    """
    found = fetch_rows(
        database,
        "SELECT visit.day, count(DISTINCT coalesce(capture.tag_id, capture.id)) AS clusters"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.result IS NULL"
        " AND coalesce(capture.action, 'accept') = 'accept'"
        " GROUP BY visit.day ORDER BY visit.day",
        block,
    )
    return {date.fromisoformat(row["day"]): row["clusters"] for row in found}


def count_undecided_clusters(database: Database, block: EntryId) -> dict[date, int]:
    """Count the clusters with undecided but no accepted captures for each day, in date order.

    Only analyzed captures are considered. Each one without a tag counts as one cluster.
    """
    found = fetch_rows(
        database,
        "SELECT day, count(*) AS clusters FROM ("
        " SELECT visit.day AS day FROM current_capture AS capture"
        " JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.result IS NOT NULL"
        " GROUP BY visit.day, coalesce(capture.tag_id, capture.id)"
        " HAVING max(capture.action IS NULL) AND NOT max(capture.action IS 'accept')"
        ") GROUP BY day ORDER BY day",
        block,
    )
    return {date.fromisoformat(row["day"]): row["clusters"] for row in found}


def list_match_annotations(
    database: Database, results: Iterable[EntryId]
) -> tuple[MatchAnnotation, ...]:
    """Return the active match annotations between these results, oldest first."""
    sql = (
        "WITH here AS (SELECT value FROM json_each(?))"
        " SELECT * FROM current_fruitlet_match"
        " WHERE one_result IN here AND other_result IN here ORDER BY logical_time, id"
    )
    found = fetch_as(database, ManualMatch, sql, json.dumps(sorted(results)))
    return tuple(row.annotation for row in found)


def list_pinned_numbers(
    database: Database, results: Iterable[EntryId]
) -> tuple[tuple[FruitletRef, int], ...]:
    """Return the numbers that the operator gave to fruitlets of these results, oldest first."""
    sql = (
        "SELECT result, fruitlet, fruit FROM current_fruitlet_name"
        " WHERE result IN (SELECT value FROM json_each(?)) ORDER BY logical_time"
    )
    return tuple(
        (FruitletRef(row["result"], row["fruitlet"]), number)
        for row in fetch_rows(database, sql, json.dumps(list(results)))
        if (number := parse_fruit_number(row["fruit"])) is not None
    )


def match_by_name(database: Database, results: Sequence[EntryId]) -> tuple[MatchAnnotation, ...]:
    """Return the matches implied by equal fruit names in a time-ordered list of results."""
    sql = (
        "WITH here AS (SELECT key AS place, value FROM json_each(?))"
        " SELECT result, fruitlet, fruit FROM current_fruitlet_name"
        " JOIN here ON here.value = result ORDER BY place"
    )
    last: dict[str, FruitletRef] = {}
    found = []
    for row in fetch_rows(database, sql, json.dumps(results)):
        ref = FruitletRef(row["result"], row["fruitlet"])
        if row["fruit"] in last:
            found.append(MatchAnnotation(last[row["fruit"]], ref))
        last[row["fruit"]] = ref
    return tuple(found)


def _fetch_accepted(database: Database, block: EntryId, tag_id: int | None) -> list[dict[str, Any]]:
    """Fetch the rows of a block's accepted captures for one tag, or for all if it is None."""
    only = ""
    which: tuple[int, ...] = ()
    if tag_id is not None:
        only = (
            " AND capture.tag_id = ?"
            " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        )
        which = (tag_id, tag_id)
    sql = (
        "SELECT visit.day, capture.tag_id, capture.id AS capture, capture.result,"
        " (SELECT cluster FROM current_target_correction WHERE result = capture.result) AS cluster,"
        " (SELECT living FROM current_count WHERE capture = capture.id) AS living,"
        f" ({_TARGET_AREA}) AS area_px, ({_ADDED}) AS added, ({_MANUAL}) AS manual,"
        f" ({_MARKED} 'not_a_fruitlet') AS struck_out, ({_MARKED} 'fallen') AS fallen"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.action = 'accept'"
        f" AND capture.result IS NOT NULL AND capture.tag_id IS NOT NULL{only}"
        " ORDER BY visit.day, capture.logical_time"
    )
    return fetch_rows(database, sql, block, *which)


def _count_cluster_marks(
    database: Database, block: EntryId, tag_id: int | None
) -> dict[tuple[int, str], dict[str, int]]:
    """Count the fruitlets marked on a whole cluster, by tag, day and kind of mark."""
    sql = (
        "SELECT mark.tag_id, visit.day, mark.mark, sum(mark.count) AS fruitlets"
        " FROM current_fruitlet_mark AS mark JOIN current_visit AS visit ON visit.id = mark.visit"
        " WHERE visit.block = ? AND coalesce(mark.tag_id = ?, 1)"
        " GROUP BY mark.tag_id, visit.day, mark.mark"
    )
    found: dict[tuple[int, str], dict[str, int]] = {}
    for row in fetch_rows(database, sql, block, tag_id):
        found.setdefault((row["tag_id"], row["day"]), {})[row["mark"]] = row["fruitlets"]
    return found


def _fetch_missing_answers(
    database: Database, block: EntryId, tag_id: int | None
) -> dict[tuple[int, str], list[tuple[FruitletRef, Answer]]]:
    """Return the operator's fallen-or-hidden answers by (tag ID, ISO date)."""
    found: dict[tuple[int, str], list[tuple[FruitletRef, Answer]]] = {}
    for visit in list_visits(database, block):
        for annotation in list_missing_annotations(database, visit.id, tag_id):
            answers = FruitletRef(annotation.result, annotation.fruitlet), annotation.answer
            found.setdefault((annotation.tag_id, visit.day.isoformat()), []).append(answers)
    return found


def _build_stored_visit(
    tag_id: int,
    day: str,
    captures: Sequence[AcceptedCapture],
    marks: Mapping[str, int],
    added: Mapping[EntryId, int],
    answers: Sequence[tuple[FruitletRef, Answer]],
) -> StoredVisit:
    """Build a cluster's visit from its best `MAX_VIEWS` captures and the operator's marks.

    `marks` holds fruitlet counts by kind of mark, `added` the number of fruitlets added by hand per
    result, and `answers` the fallen-or-hidden answers about missing fruitlets.
    """
    # Later captures win ties.
    most_first = sorted(reversed(captures), key=lambda p: (-p.area_px, -p.living))
    best = most_first[:MAX_VIEWS]
    kept = tuple(capture for capture in captures if capture in best)
    by_hand = max((added[capture.result] for capture in kept), default=0)
    return StoredVisit(
        tag_id,
        date.fromisoformat(day),
        kept,
        fallen=marks.get(MarkKind.FALLEN, 0),
        hidden=marks.get(MarkKind.HIDDEN, 0) + by_hand,
        answers=tuple(answers),
    )


@dataclass(frozen=True, slots=True)
class NamedFruitlet:
    """A fruitlet in a capture's current result that has been given a name."""

    tag_id: int
    day: date
    capture: EntryId
    result: EntryId
    fruitlet: int
    fruit: str
    diameter_mm: float | None
    """The camera's measurement, or None if the fruitlet was detected but not sized."""
    sd_mm: float | None = None
    """The standard deviation of the diameter, or None if unknown."""


@dataclass(frozen=True, slots=True)
class PairedMeasurement:
    """The caliper and camera diameters of one fruit on one day."""

    tag_id: int
    day: date
    fruit: str
    calipers_mm: float
    camera_mm: float


def list_named_fruitlets(database: Database, block: EntryId) -> tuple[NamedFruitlet, ...]:
    """Return the named fruitlets of accepted or undecided captures, by cluster and day.

    Detections marked as not being fruitlets are excluded.
    """
    size = " FROM {} AS size WHERE size.capture = capture.id AND size.fruitlet = own.fruitlet"
    diameter_mm, sd_mm = (
        f"coalesce((SELECT {name}{size.format('detected_fruitlet')}),"
        f" (SELECT {name}{size.format('pointed_fruitlet')})) AS {name}"
        for name in ("diameter_mm", "sd_mm")
    )
    return fetch_as(
        database,
        NamedFruitlet,
        "SELECT capture.tag_id, visit.day, capture.id AS capture, result.id AS result,"
        f" own.fruitlet, own.fruit, {diameter_mm}, {sd_mm} FROM current_fruitlet_name AS own"
        " JOIN result ON result.id = own.result"
        " JOIN current_capture AS capture ON capture.id = result.capture"
        " AND capture.result = result.id"
        " JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.tag_id IS NOT NULL"
        " AND coalesce(capture.action, 'accept') = 'accept'"
        " AND NOT EXISTS (SELECT 1 FROM current_fruitlet_mark AS mark"
        " WHERE mark.result = result.id AND mark.fruitlet = own.fruitlet"
        " AND mark.mark = 'not_a_fruitlet')"
        " ORDER BY capture.tag_id, visit.day, capture.logical_time, own.fruit",
        block,
    )


def choose_manual_index(database: Database, capture: EntryId, center_px: PointPx) -> int:
    """Return an index for a manual fruitlet that its capture has never used.

    It comes from the position, so that two crews who add different fruitlets get different IDs.
    """
    sql = "SELECT fruitlet FROM manual_fruitlet WHERE capture = ?"
    used = {row["fruitlet"] - FIRST_MANUAL_ID for row in fetch_rows(database, sql, capture)}
    start = crc32(b"%d %d" % center_px)
    indices = ((start + step) % FIRST_MANUAL_ID for step in range(FIRST_MANUAL_ID))
    return next((index for index in indices if index not in used), 0)


def get_fruit_names(database: Database, result_id: EntryId) -> dict[int, str]:
    """Return the names of a result's fruitlets by fruitlet ID."""
    sql = "SELECT fruitlet, fruit FROM current_fruitlet_name WHERE result = ?"
    return {row["fruitlet"]: row["fruit"] for row in fetch_rows(database, sql, result_id)}


def pair_measurements(
    sizes: Iterable[CaliperSize], named: Iterable[NamedFruitlet]
) -> tuple[PairedMeasurement, ...]:
    """Pair caliper and camera sizes by fruit name, using the most precise camera size."""
    camera: dict[tuple[int, date, str], list[NamedFruitlet]] = {}
    for seen in named:
        camera.setdefault((seen.tag_id, seen.day, seen.fruit), []).append(seen)
    found = []
    for size in sizes:
        views = camera.get((size.tag_id, size.day, size.fruit), [])
        best = SizeRule.BETTER_KNOWN.choose(views)
        if best is not None and best.diameter_mm is not None:
            both = size.diameter_mm, best.diameter_mm
            found.append(PairedMeasurement(size.tag_id, size.day, size.fruit, *both))
    return tuple(found)
