"""Queries for the captures, annotations and caliper sizes that growth is computed from."""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Any

from sqlite_utils import Database

from fieldcam.store.connection import rows, rows_as
from fieldcam.store.queries.blocks import visits
from fieldcam.store.rows.fruit import AssociationWord, MissingWord
from fieldcam.store.rows.row import from_columns
from fieldcam.values import Answer, EntryId, MarkKind, MatchWord, Place

MAX_VIEWS = 2
"""The number of captures per cluster and visit that are used."""
_TARGET_AREA = (
    "SELECT coalesce(sum(json_extract(size.value, '$.area_px')), 0)"
    " FROM result, json_each(result.sizes) AS size"
    " JOIN current_fruitlet AS fruitlet ON fruitlet.capture = capture.id"
    " AND fruitlet.fruitlet = json_extract(size.value, '$.id')"
    " WHERE result.id = capture.result AND fruitlet.in_target AND fruitlet.living"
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
class CountedPicture:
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


@dataclass(frozen=True, slots=True)
class CountedVisit:
    """A cluster on a visit with an accepted capture or a mark."""

    tag_id: int
    day: date
    pictures: tuple[CountedPicture, ...]
    """Up to two captures with the largest segmented target area, in capture order.

    See "Robot Experiment" in the paper.
    """
    fallen: int
    """The number fallen since the previous visit, excluding those marked in a capture."""
    hidden: int
    """The number present but not visible in any capture, including those added by hand."""
    told: tuple[tuple[Place, Answer], ...] = ()
    """The fallen and hidden fruitlets that were identified in an earlier capture."""


def counted_visits(
    database: Database, block: EntryId, tag_id: int | None = None
) -> tuple[CountedVisit, ...]:
    """Return the visits of one cluster or all clusters, ordered by tag and day."""
    pictures: dict[tuple[int, str], list[CountedPicture]] = {}
    added: dict[EntryId, int] = {}
    for row in _accepted(database, block, tag_id):
        key = row["tag_id"], row["day"]
        pictures.setdefault(key, []).append(from_columns(CountedPicture, row))
        added[row["result"]] = row["added"]
    marks = _cluster_marks(database, block, tag_id)
    told = _told(database, block, tag_id)
    return tuple(
        _visit(*key, pictures.get(key, []), marks.get(key, {}), added, told.get(key, []))
        for key in sorted({*pictures, *marks})
    )


def missing_words(
    database: Database, visit: EntryId, tag_id: int | None = None
) -> tuple[MissingWord, ...]:
    """Return a visit's active annotations of missing fruitlets, oldest first."""
    sql = (
        "SELECT * FROM current_missing_fruitlet WHERE visit = ? AND coalesce(tag_id = ?, 1) ORDER"
        " BY logical_time"
    )
    return rows_as(database, MissingWord, sql, visit, tag_id)


def unread_clusters(database: Database, block: EntryId) -> dict[date, int]:
    """Count the clusters with unanalyzed captures for each day, in date order.

    Each capture with an unknown tag counts as one cluster.
    """
    found = rows(
        database,
        "SELECT visit.day, count(DISTINCT coalesce(capture.tag_id, capture.id)) AS clusters"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.result IS NULL"
        " AND coalesce(capture.action, 'accept') = 'accept'"
        " GROUP BY visit.day ORDER BY visit.day",
        block,
    )
    return {date.fromisoformat(row["day"]): row["clusters"] for row in found}


def undecided_clusters(database: Database, block: EntryId) -> dict[date, int]:
    """Count the clusters with undecided but no accepted captures for each day, in date order.

    Only analyzed captures are considered. Each one without a tag counts as one cluster.
    """
    found = rows(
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


def match_words(database: Database, readings: Iterable[EntryId]) -> tuple[MatchWord, ...]:
    """Return the active match annotations between these results, oldest first."""
    sql = (
        "WITH here AS (SELECT value FROM json_each(?))"
        " SELECT * FROM current_fruitlet_match"
        " WHERE one_result IN here AND other_result IN here ORDER BY logical_time, id"
    )
    found = rows_as(database, AssociationWord, sql, json.dumps(sorted(readings)))
    return tuple(row.word for row in found)


def words_by_name(database: Database, readings: Sequence[EntryId]) -> tuple[MatchWord, ...]:
    """Return the matches implied by equal fruit names in a time-ordered list of results."""
    sql = (
        "WITH here AS (SELECT key AS place, value FROM json_each(?))"
        " SELECT result, fruitlet, fruit FROM current_fruitlet_name"
        " JOIN here ON here.value = result ORDER BY place"
    )
    last: dict[str, Place] = {}
    found = []
    for row in rows(database, sql, json.dumps(readings)):
        place = Place(row["result"], row["fruitlet"])
        if row["fruit"] in last:
            found.append(MatchWord(last[row["fruit"]], place))
        last[row["fruit"]] = place
    return tuple(found)


def _accepted(database: Database, block: EntryId, tag_id: int | None) -> list[dict[str, Any]]:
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
        f" ({_TARGET_AREA}) AS area_px, ({_ADDED}) AS added,"
        f" ({_MARKED} 'not_a_fruitlet') AS struck_out, ({_MARKED} 'fallen') AS fallen"
        " FROM current_capture AS capture JOIN current_visit AS visit ON visit.id = capture.visit"
        " WHERE visit.block = ? AND capture.action = 'accept'"
        f" AND capture.result IS NOT NULL AND capture.tag_id IS NOT NULL{only}"
        " ORDER BY visit.day, capture.logical_time"
    )
    return rows(database, sql, block, *which)


def _cluster_marks(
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
    for row in rows(database, sql, block, tag_id):
        found.setdefault((row["tag_id"], row["day"]), {})[row["mark"]] = row["fruitlets"]
    return found


def _told(
    database: Database, block: EntryId, tag_id: int | None
) -> dict[tuple[int, str], list[tuple[Place, Answer]]]:
    """Return the answers about missing fruitlets by tag and day."""
    found: dict[tuple[int, str], list[tuple[Place, Answer]]] = {}
    for visit in visits(database, block):
        for word in missing_words(database, visit.id, tag_id):
            told = Place(word.result, word.fruitlet), word.answer
            found.setdefault((word.tag_id, visit.day.isoformat()), []).append(told)
    return found


def _visit(
    tag_id: int,
    day: str,
    pictures: Sequence[CountedPicture],
    marks: Mapping[str, int],
    added: Mapping[EntryId, int],
    told: Sequence[tuple[Place, Answer]],
) -> CountedVisit:
    """Build a cluster visit. `added` is the number of fruitlets added by hand per result."""
    # Later captures win ties.
    most_first = sorted(reversed(pictures), key=lambda p: (-p.area_px, -p.living))
    best = most_first[:MAX_VIEWS]
    kept = tuple(picture for picture in pictures if picture in best)
    by_hand = max((added[picture.result] for picture in kept), default=0)
    return CountedVisit(
        tag_id,
        date.fromisoformat(day),
        kept,
        fallen=marks.get(MarkKind.FALLEN, 0),
        hidden=marks.get(MarkKind.HIDDEN, 0) + by_hand,
        told=tuple(told),
    )
