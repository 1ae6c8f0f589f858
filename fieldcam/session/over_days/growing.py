"""Loading stored clusters as input for association, and tracking their fruitlets."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date
from itertools import groupby

from sqlite_utils import Database

from fieldcam.growth.places import Association, ClusterVisit, Track, View
from fieldcam.growth.size_rule import SizeRule
from fieldcam.store.queries.blocks import tag_size_mm
from fieldcam.store.queries.counted import (
    CountedPicture,
    CountedVisit,
    counted_visits,
    match_words,
    words_by_name,
)
from fieldcam.store.queries.history import cluster_history, corrected_target
from fieldcam.store.readings import stored_reading
from fieldcam.values import (
    TAG_SIZE_MM,
    Answer,
    CaptureRecord,
    ClusterReading,
    EntryId,
    MarkKind,
    MatchWord,
    Status,
)


@dataclass(frozen=True, slots=True)
class ClusterRows:
    """The stored rows of one cluster. Equality shows that nothing has changed."""

    tag_id: int
    visits: tuple[CountedVisit, ...]
    """The visits with an accepted capture or a mark, in date order."""
    words: tuple[MatchWord, ...]
    """The operator's manual matches, oldest first."""
    by_name: tuple[MatchWord, ...] = ()
    """The matches implied by the fruit names given for calipers."""
    tag_size_mm: float = TAG_SIZE_MM
    """The block's current tag size."""


def cluster_rows(database: Database, block: EntryId, tag_id: int) -> ClusterRows:
    """Load the rows of one cluster."""
    size_mm = tag_size_mm(database, block)
    return _with_words(database, tag_id, counted_visits(database, block, tag_id), size_mm)


def rows_with_undecided(
    database: Database, block: EntryId, tag_id: int, since: date = date.min
) -> ClusterRows:
    """Load a cluster's rows as if its undecided captures from `since` on were accepted."""
    rows = cluster_rows(database, block, tag_id)
    by_day = {visit.day: visit for visit in rows.visits}
    for record in undecided_views(database, block, tag_id):
        assert record.day is not None  # It belongs to a visit.
        if record.day < since:
            continue
        visit = by_day.get(record.day, CountedVisit(tag_id, record.day, (), 0, 0))
        pictures = (*visit.pictures, _as_counted(database, record))
        by_day[record.day] = replace(visit, pictures=pictures)
    visits = [by_day[day] for day in sorted(by_day)]
    return _with_words(database, tag_id, visits, rows.tag_size_mm)


def undecided(database: Database, block: EntryId, tag_id: int) -> tuple[CaptureRecord, ...]:
    """Return each visit's last capture of a cluster if it is analyzed and undecided."""
    return _undecided(cluster_history(database, block, tag_id))


def _undecided(records: Sequence[CaptureRecord]) -> tuple[CaptureRecord, ...]:
    last = {record.visit: record for record in records}
    return tuple(filter(_is_undecided, last.values()))


def _is_undecided(record: CaptureRecord) -> bool:
    read = record.result is not None and record.result.status is not Status.RETAKE
    return read and record.action is None


def undecided_views(database: Database, block: EntryId, tag_id: int) -> tuple[CaptureRecord, ...]:
    """Return the captures of `list_undecided`, each after its visit's other undecided views."""
    records = cluster_history(database, block, tag_id)
    waiting = {record.visit for record in _undecided(records)}
    last = {(record.visit, record.view): record for record in records}
    return tuple(
        record for record in last.values() if record.visit in waiting and _is_undecided(record)
    )


def block_rows(database: Database, block: EntryId) -> tuple[ClusterRows, ...]:
    """Load the rows of each cluster that has an accepted capture or a mark, ordered by tag."""
    visits, size_mm = counted_visits(database, block), tag_size_mm(database, block)
    return tuple(
        _with_words(database, tag_id, tuple(counted), size_mm)
        for tag_id, counted in groupby(visits, key=lambda visit: visit.tag_id)
    )


def visits_read(database: Database, rows: ClusterRows) -> tuple[ClusterVisit, ...]:
    """Load a cluster's full results. They are large, so do not hold a whole block's at once."""
    return tuple(_visit(database, visit, rows.tag_size_mm) for visit in rows.visits)


def tracks_of(
    rows: ClusterRows,
    visits: Sequence[ClusterVisit],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> tuple[Track, ...]:
    """Track a cluster's fruitlets over its visits, by default with the method's size rule.

    This takes 10 to 100 ms and imports SciPy, so screens must call it from a worker thread.
    """
    from fieldcam.growth.tracking import track

    # Manual matches override those implied by names. The baseline methods do not get the names,
    # which would make them perfect.
    by_name = rows.by_name if method is Association.GEOMETRY else ()
    return track(visits, method, (*by_name, *rows.words), size_rule)


def _with_words(
    database: Database, tag_id: int, visits: Sequence[CountedVisit], size_mm: float
) -> ClusterRows:
    readings = [picture.result for visit in visits for picture in visit.pictures]
    words, by_name = match_words(database, readings), words_by_name(database, readings)
    return ClusterRows(tag_id, tuple(visits), words, by_name, size_mm)


def _visit(database: Database, visit: CountedVisit, size_mm: float) -> ClusterVisit:
    views = tuple(_view(database, picture, size_mm) for picture in visit.pictures)
    said = {
        answer: frozenset(place for place, told in visit.told if told is answer)
        for answer in Answer
    }
    return ClusterVisit(
        visit.day, views, visit.fallen, visit.hidden, said[Answer.FALLEN], said[Answer.HIDDEN]
    )


def _view(database: Database, picture: CountedPicture, size_mm: float) -> View:
    return View(
        picture.result,
        _with_cards_of(stored_reading(database, picture.result), size_mm),
        picture.struck_out,
        picture.fallen,
        picture.cluster,
    )


def _as_counted(database: Database, record: CaptureRecord) -> CountedPicture:
    assert record.result is not None  # It was analyzed.
    marked = {
        kind: frozenset(seen.id for seen in record.result.fruitlets if kind in seen.marks)
        for kind in (MarkKind.NOT_A_FRUITLET, MarkKind.FALLEN)
    }
    return CountedPicture(
        capture=record.id,
        result=record.result.id,
        cluster=corrected_target(database, record.result.id),
        living=record.result.living,
        area_px=0,
        struck_out=marked[MarkKind.NOT_A_FRUITLET],
        fallen=marked[MarkKind.FALLEN],
    )


def _with_cards_of(reading: ClusterReading, size_mm: float) -> ClusterReading:
    """Rescale the tag's position if the result assumed a different tag size."""
    tag, factor = reading.tag, size_mm / reading.settings.tag_size_mm
    if factor == 1 or tag is None or tag.translation_mm is None:
        return reading
    x, y, z = tag.translation_mm
    moved = replace(tag, translation_mm=(x * factor, y * factor, z * factor))
    return replace(reading, tag=moved)
