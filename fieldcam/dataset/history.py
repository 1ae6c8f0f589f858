"""The day-by-day history of a cluster or block: captures, annotations and sizes.

Captures and sizes are selected by the same code as for the forecast, so the screens show the data
behind it.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date

from sqlite_utils import Database

from fieldcam.dataset.forecast import load_block_tracks
from fieldcam.session.caliper_sheet import CaliperSheet, load_caliper_sheet
from fieldcam.session.view import build_displayed_capture
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import (
    load_cluster_rows,
    load_fruitlet_list,
    load_numbers,
    load_scan_rows,
    load_tracks,
)
from fieldcam.store.queries.blocks import list_visits
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import (
    find_capture_record,
    list_annotations,
    list_captured_tags,
    list_cluster_captures,
    list_visit_captures,
)
from fieldcam.store.queries.measurements import (
    NamedFruitlet,
    StoredView,
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.queries.walks import compute_visit_times, find_retaken_captures, load_route
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.tracking.tracks import Track, TrackedCluster, TrackedVisit
from fieldcam.types import (
    Action,
    ActiveAnnotation,
    CaptureRecord,
    ClusterState,
    EntryId,
    Presence,
    VisitTimes,
)
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import DisplayedCapture, WalkState


@dataclass(frozen=True, slots=True)
class ClusterDay:
    """One visit of a cluster."""

    visit: EntryId
    day: date
    captures: tuple[CaptureRecord, ...]
    """All captures in order, including rejected and discarded ones."""
    fruitlets: tuple[TrackedVisit, ...] | None = None
    """The state of each fruitlet that had not fallen before, or None if the scan is unfinished."""

    @property
    def sizes_mm(self) -> tuple[float, ...]:
        """The diameters in ascending order."""
        return tuple(sorted(filter(None, (e.sighting.diameter_mm for e in self.fruitlets or ()))))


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
    questions: frozenset[int] = frozenset()
    """The tags of finished scans that lost sight of a fruitlet, which nobody has explained."""


def load_cluster_days(database: Database, block: EntryId, tag_id: int) -> tuple[ClusterDay, ...]:
    """Return the visits on which a cluster has captures, marks or caliper sizes, in date order."""
    records = list_cluster_captures(database, block, tag_id)
    rows = load_cluster_rows(database, block, tag_id)
    measured = {each.day for each in rows.visits} | {each.day for each in rows.calipers}
    tracks, found = load_tracks(database, rows), []
    for visit in list_visits(database, block):
        taken = tuple(record for record in records if record.visit == visit.id)
        if taken or visit.day in measured:
            fruitlets = _list_fruitlets(tracks, visit.day) if visit.day in measured else None
            found.append(ClusterDay(visit.id, visit.day, taken, fruitlets))
    return tuple(found)


def _list_fruitlets(tracks: Iterable[Track], day: date) -> tuple[TrackedVisit, ...]:
    """Return the state on a day of each fruitlet that had not fallen by the visit before."""
    found = []
    for track in tracks:
        earlier = [each.sighting.presence for on, each in track.visits.items() if on < day]
        if day in track.visits and earlier[-1:] != [Presence.FALLEN]:
            found.append(track.visits[day])
    return tuple(found)


def load_block_days(database: Database, block: EntryId) -> tuple[BlockDay, ...]:
    """Return a block's visits that have captures or caliper sizes, in date order."""
    clusters = load_block_tracks(database, block)
    taken = (visit for visit in list_visits(database, block) if visit.captures or visit.calipered)
    return tuple(_build_block_day(database, visit.id, visit.day, clusters) for visit in taken)


def _build_block_day(
    database: Database, visit: EntryId, day: date, clusters: Sequence[TrackedCluster]
) -> BlockDay:
    """Summarize one visit to a block: its fruitlet sizes and the states of its clusters."""
    captures = list_visit_captures(database, visit)
    stops = load_route(database, visit).stops
    calipered = {stop.tag_id for stop in stops if stop.is_calipered}
    accepted = {each.tag_id for each in captures if each.action is Action.ACCEPT} | calipered
    seen = [(c.tag_id, each) for c in clusters for each in _list_fruitlets(c.tracks, day)]
    sizes = filter(None, (each.sighting.diameter_mm for _, each in seen))
    lost = (tag for tag, e in seen if e.sighting.presence is Presence.NOT_SEEN and not e.answer)
    return BlockDay(
        visit=visit,
        day=day,
        sizes_mm=tuple(sorted(sizes)),
        accepted=len(accepted - {None}),
        retaken=len(find_retaken_captures(database, visit)),
        skipped=sum(stop.state is ClusterState.SKIPPED for stop in stops),
        unanalyzed=sum(p.result is None and p.action is not Action.DISCARD for p in captures),
        times=compute_visit_times(database, visit),
        questions=frozenset(lost) - calipered,
    )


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
    paired_mm: tuple[tuple[float, float], ...] = ()
    """The camera's and the calipers' diameter of each of the block's fruitlets that has both."""
    fruitlets: FruitletList = field(default_factory=FruitletList)
    """The fruitlet list on the day of the displayed capture."""
    earlier: DisplayedCapture | None = None
    """The fullest photo of the visit before that day."""

    @property
    def captures(self) -> tuple[CaptureRecord, ...]:
        """All captures of the cluster in date order."""
        return tuple(capture for day in self.days for capture in day.captures)


def load_history(
    database: Database, state: WalkState, requested: int | None, capture: EntryId | date | None
) -> ClusterHistory:
    """Load one cluster's visits and captures, including the capture to display.

    `requested` is the tag ID; see `choose_tag` for the default. `capture` is the ID of the capture
    to display, or a day for its last capture. By default it is the last of all.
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
    day = (shown and shown.record.day) or state.day
    listed, earlier = (
        load_fruitlet_list(database, block, tag_id, day),
        load_last_photo(database, block, tag_id, day),
    )
    numbers = {**numbers, **listed.numbers}
    return ClusterHistory(
        tag_id,
        tags,
        days,
        list_annotations(database, block, tag_id, numbers),
        shown and shown.with_numbers(numbers),
        {} if result is None else _collect_names(result.id, sizes, named),
        tuple((p.camera_mm, p.calipers_mm) for p in pairs),
        listed,
        earlier and earlier.with_numbers(numbers),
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
    database: Database, days: tuple[ClusterDay, ...], chosen: EntryId | date | None
) -> DisplayedCapture | None:
    """Load the chosen capture, or else the last one, with its full result."""
    captures = [capture for day in days for capture in day.captures]
    if not captures:
        return None
    record = next((each for each in captures[::-1] if chosen in (each.id, each.day)), captures[-1])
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


def load_numbered_capture(
    database: Database, block: EntryId, capture: EntryId
) -> DisplayedCapture | None:
    """Load a capture for display with its fruitlets' numbers, or None if it does not exist."""
    if (record := find_capture_record(database, capture)) is None:
        return None
    result = None if record.result is None else fetch_result(database, record.result.id)
    record = record.with_numbers(load_numbers(database, block, record.tag_id))
    return build_displayed_capture(database, record, result)


def load_sheet_and_photo(
    database: Database, block: EntryId, tag_id: int, day: date
) -> tuple[CaliperSheet, DisplayedCapture | None]:
    """Load a cluster's caliper sheet for a day, and the photo that shows its fruitlets, if any."""
    sheet = load_caliper_sheet(database, block, tag_id, day)
    photo = None if sheet.photo is None else load_numbered_capture(database, block, sheet.photo)
    return sheet, photo


def load_last_photo(
    database: Database, block: EntryId, tag_id: int, day: date
) -> DisplayedCapture | None:
    """Load the fullest photo of a cluster's last finished scan before a day, if there is one."""
    visits = load_scan_rows(database, block, tag_id, day).visits
    earlier = [visit for visit in visits if visit.day < day and visit.captures]
    return _load_view(database, earlier[-1].fullest) if earlier else None


def _load_view(database: Database, view: StoredView) -> DisplayedCapture:
    record = find_capture_record(database, view.capture)
    assert record is not None  # It was just listed.
    return build_displayed_capture(database, record, fetch_result(database, view.result))
