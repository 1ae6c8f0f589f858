"""Loading stored clusters for tracking, and their tracks and fruitlet lists.

Tracking takes about 50 ms per visit and imports SciPy, so the UI thread must not call it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import date
from itertools import groupby
from typing import TYPE_CHECKING, TypeVar

from sqlite_utils import Database

from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.blocks import get_tag_size_mm
from fieldcam.store.queries.calipers import list_caliper_visits
from fieldcam.store.queries.measurements import (
    StoredView,
    StoredVisit,
    list_cluster_visits,
    list_labels,
    list_match_annotations,
    list_pinned_numbers,
    list_unstored_labels,
    match_by_name,
)
from fieldcam.store.rows.fruit import FruitletLabel
from fieldcam.tracking.tracks import (
    AddedFruitlet,
    Association,
    ClusterRecords,
    ClusterVisit,
    Label,
    SizeRule,
    Track,
    View,
    get_numbers,
)
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Answer,
    CaliperVisit,
    EntryId,
    FruitletNumbers,
    FruitletRef,
    MatchAnnotation,
)
from fieldcam.types.scans import FruitletList

if TYPE_CHECKING:
    from fieldcam.tracking.tracker import Tracking

MAX_CACHED, MAX_CACHED_VIEWS = 1000, 32
_Key = TypeVar("_Key")
_Value = TypeVar("_Value")


@dataclass(frozen=True, slots=True)
class ClusterRows:
    """The stored rows of one cluster. Equality shows that nothing has changed.

    See `ClusterRecords` for the fields.
    """

    tag_id: int
    visits: tuple[StoredVisit, ...]
    matches: tuple[MatchAnnotation, ...]
    by_name: tuple[MatchAnnotation, ...] = ()
    """The matches implied by the fruit names given for calipers."""
    tag_size_mm: float = TAG_SIZE_MM
    """The block's current tag size."""
    pinned: tuple[tuple[FruitletRef, int], ...] = ()
    calipers: tuple[CaliperVisit, ...] = ()
    labels: tuple[Label, ...] = ()


_views: dict[tuple[StoredView, float], View] = {}
_tracks: dict[ClusterRows, tuple[Track, ...]] = {}
_labels: dict[ClusterRows, tuple[Label, ...]] = {}
_lists: dict[tuple[ClusterRows, date], FruitletList] = {}


def load_cluster_rows(database: Database, block: EntryId, tag_id: int) -> ClusterRows:
    """Load a cluster's finished scans and annotations, without the full results."""
    return _load_rows(database, block, tag_id, lambda visit: visit.is_finished)


def load_rows_with_unfinished(database: Database, block: EntryId, tag_id: int) -> ClusterRows:
    """Load a cluster's rows as if all its scans were finished."""
    return _load_rows(database, block, tag_id, lambda visit: True)


def load_scan_rows(database: Database, block: EntryId, tag_id: int, day: date) -> ClusterRows:
    """Load a cluster's rows as of its scan on a day, which may be open or not have begun."""
    rows = _load_rows(database, block, tag_id, lambda v: v.is_finished or v.day == day)
    labels = rows.labels
    if any(visit.day > day for visit in rows.visits):
        # A day that is imported late takes the numbers that its fruitlets have on later ones.
        labels += _load_new_labels(database, rows)
    return replace(
        rows,
        labels=labels,
        visits=tuple(visit for visit in rows.visits if visit.day <= day),
        calipers=tuple(visit for visit in rows.calipers if visit.day <= day),
    )


def load_block_rows(database: Database, block: EntryId) -> tuple[ClusterRows, ...]:
    """Load the rows of each cluster that was measured or marked on any visit, ordered by tag."""
    size_mm, calipers = get_tag_size_mm(database, block), list_caliper_visits(database, block)
    finished = (visit for visit in list_cluster_visits(database, block) if visit.is_finished)
    visits = {tag_id: tuple(each) for tag_id, each in groupby(finished, lambda visit: visit.tag_id)}
    return tuple(
        _build_rows(database, tag_id, visits.get(tag_id, ()), size_mm, calipers.get(tag_id, ()))
        for tag_id in sorted({*visits, *calipers})
    )


def load_records(database: Database, rows: ClusterRows) -> ClusterRecords:
    """Load a cluster's full results. They are large, so do not hold a whole block's at once."""
    visits = []
    for index, visit in enumerate(rows.visits):
        views = tuple(_load_view(database, each, rows.tag_size_mm) for each in visit.captures)
        counts = {kind: sum(n for given, n in visit.counts if given is kind) for kind in Answer}
        # On a first visit, an old count of hidden fruitlets meant that there were that many more.
        more = 0 if index or rows.calipers else counts.pop(Answer.HIDDEN)
        added = (*visit.added, *[AddedFruitlet()] * more)
        visits.append(ClusterVisit(visit.day, views, dict(visit.answers), added, counts))
    # Manual matches come last, so that they override those implied by names.
    matches = (*rows.by_name, *rows.matches)
    return ClusterRecords(tuple(visits), matches, rows.labels, rows.pinned, rows.calipers)


def track_records(
    records: ClusterRecords,
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> Tracking:
    """Run `track_fruitlets`, which is imported only now because the app starts without SciPy."""
    from fieldcam.tracking.tracker import track_fruitlets

    return track_fruitlets(records, method, size_rule)


def load_tracks(database: Database, rows: ClusterRows) -> tuple[Track, ...]:
    """Load a cluster's results and track them by geometry, caching the tracks in memory."""
    if not rows.visits and not rows.calipers:
        return ()
    return _cache(_tracks, rows, lambda: track_records(load_records(database, rows)).tracks)


def load_fruitlet_list(database: Database, block: EntryId, tag_id: int, day: date) -> FruitletList:
    """Return a cluster's fruitlet list and the next step of its scan on a day."""
    rows = load_scan_rows(database, block, tag_id, day)
    if not rows.visits and not rows.calipers:
        return FruitletList()
    from fieldcam.tracking.scans import list_fruitlets

    def compute() -> FruitletList:
        records = load_records(database, rows)
        return list_fruitlets(records, track_records(records), day)

    return _cache(_lists, (rows, day), compute)


def load_numbers(database: Database, block: EntryId, tag_id: int | None) -> FruitletNumbers:
    """Return the numbers of a cluster's fruitlets in all its scans, finished or not."""
    if tag_id is None:
        return {}
    return get_numbers(load_tracks(database, load_rows_with_unfinished(database, block, tag_id)))


def build_label_rows(database: Database, rows: ClusterRows) -> list[FruitletLabel]:
    """Return the rows that would store all of a cluster's numbers that are not stored yet."""
    return list_unstored_labels(database, rows.labels + _load_new_labels(database, rows))


def _load_new_labels(database: Database, rows: ClusterRows) -> tuple[Label, ...]:
    return _cache(_labels, rows, lambda: track_records(load_records(database, rows)).new_labels)


def _cache(
    known: dict[_Key, _Value], key: _Key, compute: Callable[[], _Value], limit: int = MAX_CACHED
) -> _Value:
    """Return a cached value or compute it. A full cache is emptied, which is safe in any thread."""
    if (value := known.get(key)) is None:
        if len(known) >= limit:
            known.clear()
        value = known[key] = compute()
    return value


def _load_rows(
    database: Database, block: EntryId, tag_id: int, is_wanted: Callable[[StoredVisit], bool]
) -> ClusterRows:
    visits = list(filter(is_wanted, list_cluster_visits(database, block, tag_id)))
    calipers = list_caliper_visits(database, block, tag_id).get(tag_id, ())
    return _build_rows(database, tag_id, visits, get_tag_size_mm(database, block), calipers)


def _build_rows(
    database: Database,
    tag_id: int,
    visits: Sequence[StoredVisit],
    tag_size_mm: float,
    calipers: tuple[CaliperVisit, ...],
) -> ClusterRows:
    views = [view for visit in visits for view in visit.captures]
    results = [view.result for view in views]
    return ClusterRows(
        tag_id,
        tuple(visits),
        list_match_annotations(database, results),
        match_by_name(database, results),
        tag_size_mm,
        list_pinned_numbers(database, results),
        calipers,
        list_labels(database, (view.capture for view in views)),
    )


def _load_view(database: Database, stored: StoredView, tag_size_mm: float) -> View:
    """Load a view, or return the same object as before so that its fusion is not repeated."""

    def load() -> View:
        result = _rescale_tag(fetch_result(database, stored.result), tag_size_mm)
        marks = stored.struck_out, stored.fallen
        return View(stored.result, result, *marks, stored.cluster, stored.is_kept)

    return _cache(_views, (stored, tag_size_mm), load, MAX_CACHED_VIEWS)


def _rescale_tag(result: AnalysisResult, size_mm: float) -> AnalysisResult:
    """Rescale the tag's position if the result assumed a different tag size."""
    tag, factor = result.tag, size_mm / result.settings.tag_size_mm
    if factor == 1 or tag is None or tag.translation_mm is None:
        return result
    x, y, z = tag.translation_mm
    moved = replace(tag, translation_mm=(x * factor, y * factor, z * factor))
    return replace(result, tag=moved)
