"""Loading stored clusters as input for association, and tracking their fruitlets."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date
from itertools import groupby
from typing import Self

from sqlite_utils import Database

from fieldcam.growth.numbering import add_caliper_visits, get_numbers, renumber
from fieldcam.growth.tracks import Association, ClusterVisit, SizeRule, Track, View
from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.blocks import get_tag_size_mm
from fieldcam.store.queries.calipers import list_caliper_visits
from fieldcam.store.queries.history import find_corrected_target, list_cluster_captures
from fieldcam.store.queries.measurements import (
    AcceptedCapture,
    StoredVisit,
    list_cluster_visits,
    list_match_annotations,
    list_pinned_numbers,
    match_by_name,
)
from fieldcam.store.rows.fruit import FIRST_MANUAL_ID
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Answer,
    CaliperVisit,
    CaptureRecord,
    EntryId,
    FruitletNumbers,
    FruitletRef,
    MarkKind,
    MatchAnnotation,
    Status,
)

MAX_CACHED = 1000


@dataclass(frozen=True, slots=True)
class ClusterRows:
    """The stored rows of one cluster. Equality shows that nothing has changed."""

    tag_id: int
    visits: tuple[StoredVisit, ...]
    """The visits with an accepted capture or a mark, in date order."""
    matches: tuple[MatchAnnotation, ...]
    """The operator's manual matches, oldest first."""
    by_name: tuple[MatchAnnotation, ...] = ()
    """The matches implied by the fruit names given for calipers."""
    tag_size_mm: float = TAG_SIZE_MM
    """The block's current tag size."""
    pinned: tuple[tuple[FruitletRef, int], ...] = ()
    """The numbers that the operator gave to detections, oldest first."""
    calipers: tuple[CaliperVisit, ...] = ()
    """The days on which the whole cluster was measured with calipers, in date order."""

    def until(self, day: date) -> Self:
        """Return the rows without the visits after a day."""
        return replace(
            self,
            visits=tuple(visit for visit in self.visits if visit.day <= day),
            calipers=tuple(visit for visit in self.calipers if visit.day <= day),
        )


def load_cluster_rows(database: Database, block: EntryId, tag_id: int) -> ClusterRows:
    """Load a cluster's accepted captures and annotations, without the full results."""
    visits, size_mm = list_cluster_visits(database, block, tag_id), get_tag_size_mm(database, block)
    calipers = list_caliper_visits(database, block, tag_id).get(tag_id, ())
    return _build_rows(database, tag_id, visits, size_mm, calipers)


def load_rows_with_undecided(
    database: Database, block: EntryId, tag_id: int, since: date = date.min
) -> ClusterRows:
    """Load a cluster's records, treating undecided captures from `since` on as accepted.

    An undecided capture is analyzed and needs no retake, but the operator has not acted on it yet.
    """
    rows = load_cluster_rows(database, block, tag_id)
    by_day = {visit.day: visit for visit in rows.visits}
    for record in list_undecided_views(database, block, tag_id):
        assert record.day is not None  # It belongs to a visit.
        if record.day < since:
            continue
        visit = by_day.get(record.day, StoredVisit(tag_id, record.day, (), 0, 0))
        captures = (*visit.captures, _as_accepted(database, record))
        by_day[record.day] = replace(visit, captures=captures)
    visits = [by_day[day] for day in sorted(by_day)]
    return _build_rows(database, tag_id, visits, rows.tag_size_mm, rows.calipers)


def list_undecided(database: Database, block: EntryId, tag_id: int) -> tuple[CaptureRecord, ...]:
    """Return each visit's last capture of a cluster if it awaits the operator's decision.

    Such a capture is analyzed, its verdict is not RETAKE, and no decision is recorded for it.
    """
    return _filter_undecided(list_cluster_captures(database, block, tag_id))


def _filter_undecided(records: Sequence[CaptureRecord]) -> tuple[CaptureRecord, ...]:
    """Return each visit's last capture if it still awaits the operator's decision."""
    last = {record.visit: record for record in records}
    return tuple(filter(_is_undecided, last.values()))


def _is_undecided(record: CaptureRecord) -> bool:
    """Return whether a capture has a verdict other than RETAKE and no decision yet."""
    read = record.result is not None and record.result.status is not Status.RETAKE
    return read and record.action is None


def list_undecided_views(
    database: Database, block: EntryId, tag_id: int
) -> tuple[CaptureRecord, ...]:
    """Return a cluster's latest capture of each view that awaits the operator's decision.

    Only visits whose last capture is itself undecided are included.
    """
    records = list_cluster_captures(database, block, tag_id)
    waiting = {record.visit for record in _filter_undecided(records)}
    last = {(record.visit, record.view): record for record in records}
    return tuple(
        record for record in last.values() if record.visit in waiting and _is_undecided(record)
    )


def load_block_rows(database: Database, block: EntryId) -> tuple[ClusterRows, ...]:
    """Load the rows of each cluster that was measured or marked on any visit, ordered by tag."""
    size_mm, calipers = get_tag_size_mm(database, block), list_caliper_visits(database, block)
    by_tag = groupby(list_cluster_visits(database, block), key=lambda visit: visit.tag_id)
    visits = {tag_id: tuple(each) for tag_id, each in by_tag}
    return tuple(
        _build_rows(database, tag_id, visits.get(tag_id, ()), size_mm, calipers.get(tag_id, ()))
        for tag_id in sorted({*visits, *calipers})
    )


def load_visits(database: Database, rows: ClusterRows) -> tuple[ClusterVisit, ...]:
    """Load a cluster's full results. They are large, so do not hold a whole block's at once."""
    return tuple(_load_visit(database, visit, rows.tag_size_mm) for visit in rows.visits)


def compute_tracks(
    rows: ClusterRows,
    visits: Sequence[ClusterVisit],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> tuple[Track, ...]:
    """Track a cluster's fruitlets over its visits, by default with the method's size rule.

    This takes 10 to 100 ms and imports SciPy, so screens must call it from a worker thread.
    """
    if not any(visit.views for visit in visits):
        return _number_tracks(rows, ())
    from fieldcam.growth.tracking import track_fruitlets

    # Manual matches override those implied by names. The baseline methods do not get the names,
    # which would make them perfect.
    by_name = rows.by_name if method is Association.GEOMETRY else ()
    tracks = track_fruitlets(visits, method, (*by_name, *rows.matches), size_rule)
    return _number_tracks(rows, tracks)


def _number_tracks(rows: ClusterRows, tracks: Sequence[Track]) -> tuple[Track, ...]:
    """Apply the operator's numbers, and add the caliper visits of days without a capture."""
    photographed = {visit.day for visit in rows.visits if visit.captures}
    calipers = [visit for visit in rows.calipers if visit.day not in photographed]
    numbered = renumber(tracks, rows.pinned, calipers)
    return add_caliper_visits(numbered, calipers, (visit.day for visit in rows.visits))


_track_cache: dict[ClusterRows, tuple[Track, ...]] = {}


def load_tracks(database: Database, rows: ClusterRows) -> tuple[Track, ...]:
    """Load a cluster's results and track them by geometry, caching the tracks in memory."""
    if (tracks := _track_cache.get(rows)) is None:
        if len(_track_cache) >= MAX_CACHED:
            _track_cache.clear()
        tracks = _track_cache[rows] = compute_tracks(rows, load_visits(database, rows))
    return tracks


def load_numbers(database: Database, block: EntryId, tag_id: int | None) -> FruitletNumbers:
    """Return the numbers of a cluster's fruitlets in its accepted and undecided captures."""
    if tag_id is None:
        return {}
    return get_numbers(load_tracks(database, load_rows_with_undecided(database, block, tag_id)))


def _build_rows(
    database: Database,
    tag_id: int,
    visits: Sequence[StoredVisit],
    size_mm: float,
    calipers: tuple[CaliperVisit, ...],
) -> ClusterRows:
    """Bundle a cluster's visits with its manual and name-based fruitlet matches.

    `size_mm` is the block's tag size.
    """
    results = [capture.result for visit in visits for capture in visit.captures]
    matches, by_name = list_match_annotations(database, results), match_by_name(database, results)
    pinned = list_pinned_numbers(database, results)
    return ClusterRows(tag_id, tuple(visits), matches, by_name, size_mm, pinned, calipers)


def _load_visit(database: Database, visit: StoredVisit, size_mm: float) -> ClusterVisit:
    """Load a visit's full results and its answers about fallen and hidden fruitlets.

    `size_mm` is the block's tag size.
    """
    views = tuple(_load_view(database, capture, size_mm) for capture in visit.captures)
    by_answer = {
        answer: frozenset(ref for ref, given in visit.answers if given is answer)
        for answer in Answer
    }
    return ClusterVisit(
        visit.day,
        views,
        visit.fallen,
        visit.hidden,
        by_answer[Answer.FALLEN],
        by_answer[Answer.HIDDEN],
    )


def _load_view(database: Database, capture: AcceptedCapture, size_mm: float) -> View:
    """Load a capture's full result and marks, with the tag pose rescaled to `size_mm`."""
    return View(
        capture.result,
        _rescale_tag(fetch_result(database, capture.result), size_mm),
        capture.struck_out,
        capture.fallen,
        capture.cluster,
    )


def _as_accepted(database: Database, record: CaptureRecord) -> AcceptedCapture:
    """Convert an analyzed capture's record to an `AcceptedCapture` without storing it."""
    assert record.result is not None  # It was analyzed.
    marked = {
        kind: frozenset(seen.id for seen in record.result.fruitlets if kind in seen.marks)
        for kind in (MarkKind.NOT_A_FRUITLET, MarkKind.FALLEN)
    }
    return AcceptedCapture(
        capture=record.id,
        result=record.result.id,
        cluster=find_corrected_target(database, record.result.id),
        living=record.result.living,
        area_px=0,
        struck_out=marked[MarkKind.NOT_A_FRUITLET],
        fallen=marked[MarkKind.FALLEN],
        manual=frozenset(seen.id for seen in record.result.fruitlets if seen.id >= FIRST_MANUAL_ID),
    )


def _rescale_tag(result: AnalysisResult, size_mm: float) -> AnalysisResult:
    """Rescale the tag's position if the result assumed a different tag size."""
    tag, factor = result.tag, size_mm / result.settings.tag_size_mm
    if factor == 1 or tag is None or tag.translation_mm is None:
        return result
    x, y, z = tag.translation_mm
    moved = replace(tag, translation_mm=(x * factor, y * factor, z * factor))
    return replace(result, tag=moved)
