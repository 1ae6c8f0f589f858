"""One cluster over the days: every picture of it, and what was said and measured."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from sqlite_utils import Database

from fieldcam.growth.agreement import Agreement, compute_agreement
from fieldcam.session.over_days.days import ClusterDay, load_cluster_days
from fieldcam.session.viewing import build_displayed_capture
from fieldcam.store.queries.calipers import (
    NamedFruitlet,
    list_caliper_sizes,
    list_named_fruitlets,
    pair_measurements,
)
from fieldcam.store.queries.history import list_annotations, list_captured_tags
from fieldcam.store.readings import fetch_result
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.values import ActiveAnnotation, CaptureRecord, EntryId
from fieldcam.values.state import DisplayedCapture, WalkState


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
    """Load the history for the requested tag and capture. See `choose_tag` for the default."""
    block, tags = state.route.block, list_block_tags(database, state)
    tag_id = choose_tag(requested, state, tags)
    if tag_id is None:
        return ClusterHistory()
    days = load_cluster_days(database, block, tag_id)
    shown = _load_displayed(database, days, capture)
    sizes, named = list_caliper_sizes(database, block), list_named_fruitlets(database, block)
    result = None if shown is None else shown.record.result
    pairs = pair_measurements(sizes, named)
    return ClusterHistory(
        tag_id,
        tags,
        days,
        list_annotations(database, block, tag_id),
        shown,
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
