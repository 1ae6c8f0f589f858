"""Queries for the captures and annotations that growth is computed from."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any
from zlib import crc32

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.queries.calipers import list_caliper_entries
from fieldcam.store.rows.base import from_columns
from fieldcam.store.rows.fruit import FIRST_MANUAL_ID, CaliperSize, FruitletLabel, ManualMatch
from fieldcam.tracking.tracks import AddedFruitlet, Label, combine_views
from fieldcam.types import (
    Answer,
    EntryId,
    FruitletRef,
    MatchAnnotation,
    is_untagged,
    parse_fruit_number,
)
from fieldcam.types.results import PointPx

_MANUAL = (
    "SELECT json_group_array(fruitlet) FROM current_manual_fruitlet WHERE capture = capture.id"
)
_ADDED = (
    "SELECT json_group_array(json_array(count, diameter_mm)) FROM current_fruitlet_mark"
    " WHERE result = capture.result AND fruitlet IS NULL AND mark = 'added_by_hand'"
)
INHERITED_SERIES = "0.3.0"
_MARKED = (
    "SELECT json_group_array(fruitlet) FROM current_fruitlet_mark"
    " WHERE result = capture.result AND fruitlet IS NOT NULL AND mark ="
)


@dataclass(frozen=True, slots=True)
class StoredView:
    """An analyzed capture that was not rejected."""

    capture: EntryId
    result: EntryId
    cluster: int | None
    """The target cluster, if the operator corrected it."""
    living: int
    """The number of fruitlets that the photo alone assigns to the cluster."""
    struck_out: frozenset[int]
    """The detections marked as not being fruitlets."""
    fallen: frozenset[int]
    """The fruitlets marked as fallen."""
    manual: frozenset[int] = frozenset()
    """The fruitlets that the operator pointed at."""
    is_kept: bool = True
    """Whether it was accepted when its scan was finished."""


@dataclass(frozen=True, slots=True)
class StoredVisit:
    """The scan of a cluster on one visit. See `ClusterVisit` for the operator's statements."""

    tag_id: int
    day: date
    captures: tuple[StoredView, ...] = ()
    answers: tuple[tuple[FruitletRef | int, Answer], ...] = ()
    added: tuple[AddedFruitlet, ...] = ()
    counts: tuple[tuple[Answer, int], ...] = ()

    @property
    def is_finished(self) -> bool:
        """Whether the scan was finished, or consists only of the operator's answers."""
        return not self.captures or any(each.is_kept for each in self.captures)

    @property
    def fullest(self) -> StoredView:
        """The photo that shows the most fruitlets, preferring one that counts."""
        return max(self.captures, key=lambda each: (each.is_kept, each.living))


def list_cluster_visits(
    database: Database, block: EntryId, tag_id: int | None = None
) -> tuple[StoredVisit, ...]:
    """Return the scans of one cluster or all clusters, finished or not, ordered by tag and day."""
    parts: dict[tuple[int, str], dict[str, tuple[object, ...]]] = {}

    def collect(row: Mapping[str, Any], part: str, *values: object) -> None:
        own = parts.setdefault((row["tag_id"], row["day"]), {})
        own[part] = (*own.get(part, ()), *values)

    for row in _fetch_views(database, block, tag_id):
        collect(row, "captures", from_columns(StoredView, row))
        for count, size_mm in json.loads(row["added"]):
            collect(row, "added", *[AddedFruitlet(row["result"], size_mm)] * count)
    on_visit = (
        "AS own JOIN current_visit AS visit ON visit.id = own.visit"
        " WHERE visit.block = ? AND coalesce(own.tag_id = ?, 1) ORDER BY own.logical_time"
    )
    for row in fetch_rows(
        database, f"SELECT * FROM current_missing_fruitlet {on_visit}", block, tag_id
    ):
        collect(
            row, "answers", (FruitletRef(row["result"], row["fruitlet"]), Answer(row["answer"]))
        )
    for row in fetch_rows(
        database, f"SELECT * FROM current_fruitlet_mark {on_visit}", block, tag_id
    ):
        if row["mark"] in tuple(Answer):
            collect(row, "counts", (Answer(row["mark"]), row["count"]))
    for entry in list_caliper_entries(database, block, tag_id):
        row, number = (
            {"tag_id": entry.tag_id, "day": str(entry.day)},
            parse_fruit_number(entry.fruit),
        )
        if entry.answer and number and tuple(row.values()) in parts:
            collect(row, "answers", (number, entry.answer))
    return tuple(
        from_columns(StoredVisit, {"tag_id": tag, "day": day, **own})
        for (tag, day), own in sorted(parts.items())
        if not is_untagged(tag)
    )


def _fetch_views(database: Database, block: EntryId, tag_id: int | None) -> list[dict[str, Any]]:
    """Fetch a block's analyzed captures of one tag or all, except rejected and replaced ones."""
    only, which = "", list[int]()
    if tag_id is not None:
        only = (
            " AND capture.tag_id = ?"
            " AND capture.id IN (SELECT capture FROM tag_candidate WHERE tag_id = ?)"
        )
        which = [tag_id, tag_id]
    sql = (
        "SELECT visit.day, capture.tag_id, capture.id AS capture, capture.result,"
        " (SELECT cluster FROM current_target_correction WHERE result = capture.result) AS cluster,"
        " (SELECT living FROM current_count WHERE capture = capture.id) AS living,"
        f" capture.action IS 'accept' AS is_kept, ({_ADDED}) AS added, ({_MANUAL}) AS manual,"
        f" ({_MARKED} 'not_a_fruitlet') AS struck_out, ({_MARKED} 'fallen') AS fallen"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND (capture.action = 'accept' OR capture.action IS NULL"
        " AND NOT EXISTS (SELECT 1 FROM main.capture AS new"
        " WHERE new.visit = capture.visit AND new.retake_of = capture.id))"
        f" AND capture.result IS NOT NULL AND capture.tag_id IS NOT NULL{only}"
        " ORDER BY visit.day, capture.logical_time, capture.taken_at, capture.id"
    )
    return fetch_rows(database, sql, block, *which)


def list_labels(database: Database, captures: Iterable[EntryId]) -> tuple[Label, ...]:
    """Return the stored numbers in all results of these captures, oldest first.

    Those in replaced results are included, so that their numbers are never given out again.
    """
    sql = (
        "WITH here AS (SELECT id FROM result WHERE capture IN (SELECT value FROM json_each(?)))"
        f" SELECT result, fruitlet, '{INHERITED_SERIES}' AS series, number, 0 AS logical_time"
        " FROM inherited_number WHERE result IN here"
        " UNION ALL SELECT result, fruitlet, series, number, logical_time"
        " FROM current_fruitlet_label WHERE result IN here"
        " ORDER BY logical_time, series, result, fruitlet"
    )
    return tuple(
        Label(FruitletRef(row["result"], row["fruitlet"]), row["series"], row["number"])
        for row in fetch_rows(database, sql, json.dumps(list(captures)))
    )


def list_unstored_labels(database: Database, labels: Iterable[Label]) -> list[FruitletLabel]:
    """Return the rows for those of some labels that the journal does not have yet."""
    rows = dict.fromkeys(
        FruitletLabel(e.ref.result, e.ref.fruitlet, e.series, e.number) for e in labels
    )
    sql = "SELECT * FROM current_fruitlet_label WHERE result IN (SELECT value FROM json_each(?))"
    stored = fetch_as(database, FruitletLabel, sql, json.dumps([row.result for row in rows]))
    return [row for row in rows if row not in stored]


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
    """Count the clusters whose scan was not finished for each day, in date order.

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
    """Pair caliper and camera sizes by fruit name, using the mean of the named views."""
    camera: dict[tuple[int, date, str], list[NamedFruitlet]] = {}
    for seen in named:
        camera.setdefault((seen.tag_id, seen.day, seen.fruit), []).append(seen)
    found = []
    for size in sizes:
        views = camera.get((size.tag_id, size.day, size.fruit), [])
        if (camera_mm := combine_views(views).diameter_mm) is not None:
            both = size.diameter_mm, camera_mm
            found.append(PairedMeasurement(size.tag_id, size.day, size.fruit, *both))
    return tuple(found)
