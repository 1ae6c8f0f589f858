"""The day-by-day history of a cluster or block: captures, annotations and sizes.

Captures and sizes are selected by the same code as for the forecast, so the screens show the data
behind it.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import groupby

from sqlite_utils import Database

from fieldcam.session.over_days.growing import (
    ClusterRows,
    block_rows,
    cluster_rows,
    tracks_of,
    visits_read,
)
from fieldcam.store.queries.blocks import visits
from fieldcam.store.queries.durations import visit_times
from fieldcam.store.queries.history import cluster_history, cluster_marks, visit_captures
from fieldcam.store.queries.walks import retaken_captures, walk_route
from fieldcam.values import (
    Action,
    CaptureRecord,
    ClusterMark,
    ClusterState,
    EntryId,
    Presence,
    Sighting,
    VisitTimes,
)

MAX_KNOWN = 1000


@dataclass(frozen=True, slots=True)
class ClusterDay:
    """One visit of a cluster."""

    visit: EntryId
    day: date
    pictures: tuple[CaptureRecord, ...]
    """All captures in order, including retakes, second views and discarded ones."""
    marks: tuple[ClusterMark, ...]
    """The marks on fruitlets that no capture of this day shows."""
    counted: tuple[CaptureRecord, ...] = ()
    """The accepted captures whose sizes are used, at most two."""
    fruitlets: int = 0
    """The number of living fruitlets in them, including those added by hand."""
    sizes_mm: tuple[float, ...] = ()
    """Their diameters in ascending order."""


@dataclass(frozen=True, slots=True)
class BlockDay:
    """One visit of a block."""

    visit: EntryId
    day: date
    sizes_mm: tuple[float, ...]
    """The diameters of all accepted clusters in ascending order."""
    accepted: int
    """The number of accepted clusters."""
    retaken: int
    """Captures that were rejected or replaced by a later one."""
    skipped: int
    """The number of skipped clusters."""
    unread: int
    """The number of captures without a result."""
    times: VisitTimes


def cluster_days(database: Database, block: EntryId, tag_id: int) -> tuple[ClusterDay, ...]:
    """Return the visits on which a cluster has captures or marks, in date order."""
    pictures: dict[EntryId | None, list[CaptureRecord]] = {}
    for record in cluster_history(database, block, tag_id):
        pictures.setdefault(record.visit, []).append(record)
    marks = cluster_marks(database, block, tag_id)
    rows = cluster_rows(database, block, tag_id)
    found = []
    for visit in visits(database, block):
        here = tuple(mark for mark in marks if mark.visit == visit.id)
        if visit.id in pictures or here:
            taken = tuple(pictures.get(visit.id, ()))
            counted = _counted(rows, visit.day, taken)
            shown = _shown(database, rows, visit.day, counted)
            found.append(ClusterDay(visit.id, visit.day, taken, here, counted, *shown))
    return tuple(found)


def block_days(database: Database, block: EntryId) -> tuple[BlockDay, ...]:
    """Return a block's visits that have captures, in date order."""
    rows = {each.tag_id: each for each in block_rows(database, block)}
    taken = (visit for visit in visits(database, block) if visit.captures)
    return tuple(_block_day(database, visit.id, visit.day, rows) for visit in taken)


def _block_day(
    database: Database, visit: EntryId, day: date, rows: Mapping[int, ClusterRows]
) -> BlockDay:
    pictures = visit_captures(database, visit)
    by_tag = groupby(sorted(pictures, key=_tag), key=_tag)
    sizes: list[float] = []
    for tag_id, taken in by_tag:
        if tag_id in rows:
            counted = _counted(rows[tag_id], day, tuple(taken))
            sizes += _shown(database, rows[tag_id], day, counted)[1]
    states = [stop.state for stop in walk_route(database, visit).stops]
    return BlockDay(
        visit=visit,
        day=day,
        sizes_mm=tuple(sorted(sizes)),
        accepted=len({p.tag_id for p in pictures if p.action is Action.ACCEPT} - {None}),
        retaken=len(retaken_captures(database, visit)),
        skipped=states.count(ClusterState.SKIPPED),
        unread=sum(p.result is None and p.action is not Action.DISCARD for p in pictures),
        times=visit_times(database, visit),
    )


def _counted(
    rows: ClusterRows, day: date, pictures: Sequence[CaptureRecord]
) -> tuple[CaptureRecord, ...]:
    """Return those of one visit's captures that are used for growth on that day."""
    ids = {
        picture.capture for visit in rows.visits if visit.day == day for picture in visit.pictures
    }
    return tuple(picture for picture in pictures if picture.id in ids)


def _shown(
    database: Database, rows: ClusterRows, day: date, counted: Sequence[CaptureRecord]
) -> tuple[int, tuple[float, ...]]:
    """Return the number and sizes of the living fruitlets as the growth model sees them."""
    readings = [picture.result for picture in counted if picture.result is not None]
    if len(readings) < 2:
        living = sum(reading.living for reading in readings)
        return living, tuple(size for reading in readings for size in reading.sizes_mm)
    by_hand = max((reading.by_hand_mm for reading in readings), key=len)
    sizes = _followed(database, rows)[day]
    sized = [size for size in (*sizes, *by_hand) if size is not None]
    return len(sizes) + len(by_hand), tuple(sorted(sized))


_known: dict[ClusterRows, Mapping[date, Sequence[float | None]]] = {}
"""A cache, since rows are immutable and tracking is slow."""


def _followed(database: Database, rows: ClusterRows) -> Mapping[date, Sequence[float | None]]:
    """Return the diameter, or None, of each living fruitlet by day."""
    if rows not in _known:
        if len(_known) >= MAX_KNOWN:
            _known.clear()
        tracks = tracks_of(rows, visits_read(database, rows))
        _known[rows] = {
            visit.day: _living(
                track.visits[visit.day].sighting for track in tracks if visit.day in track.visits
            )
            for visit in rows.visits
        }
    return _known[rows]


def _living(sightings: Iterable[Sighting]) -> list[float | None]:
    here = (Presence.SIZED, Presence.SEEN)
    return [each.diameter_mm for each in sightings if each.presence in here]


def _tag(record: CaptureRecord) -> int:
    return -1 if record.tag_id is None else record.tag_id
