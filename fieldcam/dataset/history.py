"""The day-by-day history of a cluster or block: captures, annotations and sizes.

Captures and sizes are selected by the same code as for the forecast, so the screens show the data
behind it.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date

from sqlite_utils import Database

from fieldcam.growth.agreement import Agreement, compute_agreement
from fieldcam.session.view import build_displayed_capture
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import (
    ClusterRows,
    load_block_rows,
    load_cluster_rows,
    load_numbers,
    load_tracks,
)
from fieldcam.store.queries.blocks import list_visits
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import (
    list_annotations,
    list_captured_tags,
    list_cluster_captures,
    list_cluster_marks,
    list_visit_captures,
)
from fieldcam.store.queries.measurements import (
    NamedFruitlet,
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.queries.walks import compute_visit_times, find_retaken_captures, load_route
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.types import (
    Action,
    ActiveAnnotation,
    CaptureRecord,
    ClusterMark,
    ClusterState,
    EntryId,
    Presence,
    VisitTimes,
)
from fieldcam.types.state import DisplayedCapture, WalkState


@dataclass(frozen=True, slots=True)
class ClusterDay:
    """One visit of a cluster."""

    visit: EntryId
    day: date
    captures: tuple[CaptureRecord, ...]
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
    unanalyzed: int
    """The number of captures without a result."""
    times: VisitTimes


def load_cluster_days(database: Database, block: EntryId, tag_id: int) -> tuple[ClusterDay, ...]:
    """Return the visits on which a cluster has captures, marks or caliper sizes, in date order."""
    captures: dict[EntryId | None, list[CaptureRecord]] = {}
    for record in list_cluster_captures(database, block, tag_id):
        captures.setdefault(record.visit, []).append(record)
    marks = list_cluster_marks(database, block, tag_id)
    rows = load_cluster_rows(database, block, tag_id)
    found = []
    for visit in list_visits(database, block):
        here = tuple(mark for mark in marks if mark.visit == visit.id)
        if visit.id in captures or here or any(each.day == visit.day for each in rows.calipers):
            taken = tuple(captures.get(visit.id, ()))
            counted = _select_counted(rows, visit.day, taken)
            shown = _collect_sizes(database, rows, visit.day, counted)
            found.append(ClusterDay(visit.id, visit.day, taken, here, counted, *shown))
    return tuple(found)


def load_block_days(database: Database, block: EntryId) -> tuple[BlockDay, ...]:
    """Return a block's visits that have captures or caliper sizes, in date order."""
    rows = {each.tag_id: each for each in load_block_rows(database, block)}
    taken = (visit for visit in list_visits(database, block) if visit.captures or visit.calipered)
    return tuple(_build_block_day(database, visit.id, visit.day, rows) for visit in taken)


def _build_block_day(
    database: Database, visit: EntryId, day: date, rows: Mapping[int, ClusterRows]
) -> BlockDay:
    """Summarize one visit to a block: its fruitlet sizes and the states of its clusters."""
    captures = list_visit_captures(database, visit)
    stops = load_route(database, visit).stops
    calipered = {stop.tag_id for stop in stops if stop.is_calipered}
    accepted = {each.tag_id for each in captures if each.action is Action.ACCEPT} | calipered
    sizes: list[float] = []
    for tag_id in rows.keys() & accepted:
        counted = _select_counted(rows[tag_id], day, captures)
        sizes += _collect_sizes(database, rows[tag_id], day, counted)[1]
    return BlockDay(
        visit=visit,
        day=day,
        sizes_mm=tuple(sorted(sizes)),
        accepted=len(accepted - {None}),
        retaken=len(find_retaken_captures(database, visit)),
        skipped=sum(stop.state is ClusterState.SKIPPED for stop in stops),
        unanalyzed=sum(p.result is None and p.action is not Action.DISCARD for p in captures),
        times=compute_visit_times(database, visit),
    )


def _select_counted(
    rows: ClusterRows, day: date, captures: Sequence[CaptureRecord]
) -> tuple[CaptureRecord, ...]:
    """Return those of one visit's captures that are used for growth on that day."""
    ids = {
        capture.capture for visit in rows.visits if visit.day == day for capture in visit.captures
    }
    return tuple(capture for capture in captures if capture.id in ids)


def _collect_sizes(
    database: Database, rows: ClusterRows, day: date, counted: Sequence[CaptureRecord]
) -> tuple[int, tuple[float, ...]]:
    """Return the number of a cluster's living fruitlets on a day and their sizes in mm.

    `counted` holds that day's captures that are used for growth. Several captures are combined by
    tracking, as in the growth model.
    """
    results = [capture.result for capture in counted if capture.result is not None]
    calipers = next((visit for visit in rows.calipers if visit.day == day), None)
    if calipers is not None and not results:
        entered = (seen.diameter_mm for _, seen in calipers.sightings)
        sizes_mm = tuple(sorted(size_mm for size_mm in entered if size_mm is not None))
        return len(sizes_mm), sizes_mm
    if len(results) < 2:
        living = sum(result.living for result in results)
        return living, tuple(size for result in results for size in result.sizes_mm)
    by_hand = max((result.by_hand_mm for result in results), key=len)
    tracks = load_tracks(database, rows)
    seen = (track.visits[day].sighting for track in tracks if day in track.visits)
    sizes = [each.diameter_mm for each in seen if each.presence in (Presence.SIZED, Presence.SEEN)]
    sized = [size for size in (*sizes, *by_hand) if size is not None]
    return len(sizes) + len(by_hand), tuple(sorted(sized))


@dataclass(frozen=True, slots=True)
class FruitName:
    """A fruitlet's name and caliper size."""

    fruit: str
    calipers_mm: float | None


@dataclass(frozen=True, slots=True)
class ClusterHistory:
    """A cluster's full history and the capture that is displayed."""

    tag_id: int | None = None
    """None if the block has no clusters."""
    tags: tuple[int, ...] = ()
    """All tags of the block."""
    days: tuple[ClusterDay, ...] = ()
    annotations: tuple[ActiveAnnotation, ...] = ()
    shown: DisplayedCapture | None = None
    names: Mapping[int, FruitName] = field(default_factory=dict)
    """The named fruitlets in the displayed capture, by ID."""
    agreement: Agreement | None = None
    """The agreement of camera and calipers over the whole block."""

    @property
    def captures(self) -> tuple[CaptureRecord, ...]:
        """All captures of the cluster in date order."""
        return tuple(capture for day in self.days for capture in day.captures)


def load_history(
    database: Database, state: WalkState, requested: int | None, capture: EntryId | None
) -> ClusterHistory:
    """Load one cluster's visits and captures, including the capture to display.

    `requested` is the tag ID; see `choose_tag` for the default. `capture` is the ID of the capture
    to display, by default the last.
    """
    block, tags = state.route.block, list_block_tags(database, state)
    tag_id = choose_tag(requested, state, tags)
    if tag_id is None:
        return ClusterHistory()
    days = load_cluster_days(database, block, tag_id)
    numbers = load_numbers(database, block, tag_id)
    shown = _load_displayed(database, days, capture)
    sizes, named = list_caliper_sizes(database, block), list_named_fruitlets(database, block)
    result = None if shown is None else shown.record.result
    pairs = pair_measurements(sizes, named)
    return ClusterHistory(
        tag_id,
        tags,
        days,
        list_annotations(database, block, tag_id, numbers),
        shown and shown.with_numbers(numbers),
        {} if result is None else _collect_names(result.id, sizes, named),
        compute_agreement([p.camera_mm for p in pairs], [p.calipers_mm for p in pairs]),
    )


def list_block_tags(database: Database, state: WalkState) -> tuple[int, ...]:
    """Return the route's tags in order, followed by the other tags that have captures."""
    route = [stop.tag_id for stop in state.route.stops]
    return tuple(dict.fromkeys([*route, *list_captured_tags(database, state.route.block)]))


def choose_tag(requested: int | None, state: WalkState, tags: tuple[int, ...]) -> int | None:
    """Return the requested tag, else the current one, else the last one on the route."""
    stops = state.route.stops
    if requested is not None or state.tag_id is not None:
        return state.tag_id if requested is None else requested
    return stops[-1].tag_id if stops else next(iter(tags), None)


def _load_displayed(
    database: Database, days: tuple[ClusterDay, ...], chosen: EntryId | None
) -> DisplayedCapture | None:
    """Load the chosen capture, or else the last one, with its full result."""
    captures = [capture for day in days for capture in day.captures]
    if not captures:
        return None
    record = next((capture for capture in captures if capture.id == chosen), captures[-1])
    result = None if record.result is None else fetch_result(database, record.result.id)
    return build_displayed_capture(database, record, result)


def _collect_names(
    result: EntryId, sizes: Iterable[CaliperSize], named: Iterable[NamedFruitlet]
) -> dict[int, FruitName]:
    """Return the names and caliper sizes of one result's fruitlets, by ID."""
    measured = {(size.tag_id, size.day, size.fruit): size.diameter_mm for size in sizes}
    return {
        seen.fruitlet: FruitName(seen.fruit, measured.get((seen.tag_id, seen.day, seen.fruit)))
        for seen in named
        if seen.result == result
    }
