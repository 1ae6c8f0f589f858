"""One cluster over the days: every picture of it, and what was said and measured."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from sqlite_utils import Database

from fieldcam.growth.agreement import Agreement, agreement
from fieldcam.session.over_days.days import ClusterDay, cluster_days
from fieldcam.session.viewing import shown_picture
from fieldcam.store.queries.calipers import (
    NamedFruitlet,
    caliper_sizes,
    measured_twice,
    named_fruitlets,
)
from fieldcam.store.queries.history import photographed_tags, said
from fieldcam.store.readings import stored_reading
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.values import CaptureRecord, EntryId, StandingWord
from fieldcam.values.state import Shown, WalkState


@dataclass(frozen=True, slots=True)
class Called:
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
    words: tuple[StandingWord, ...] = ()
    shown: Shown | None = None
    names: Mapping[int, Called] = field(default_factory=dict)
    """The named fruitlets in the displayed capture, by ID."""
    agreement: Agreement | None = None
    """The agreement of camera and calipers over the whole block."""

    @property
    def pictures(self) -> tuple[CaptureRecord, ...]:
        """All captures of the cluster in date order."""
        return tuple(picture for day in self.days for picture in day.pictures)


def history_of(
    database: Database, state: WalkState, asked: int | None, picture: EntryId | None
) -> ClusterHistory:
    """Load the history for the requested tag and capture. See `choose_tag` for the default."""
    block, tags = state.route.block, block_tags(database, state)
    tag_id = tag_to_show(asked, state, tags)
    if tag_id is None:
        return ClusterHistory()
    days = cluster_days(database, block, tag_id)
    shown = _shown(database, days, picture)
    sizes, named = caliper_sizes(database, block), named_fruitlets(database, block)
    reading = None if shown is None else shown.record.result
    pairs = measured_twice(sizes, named)
    return ClusterHistory(
        tag_id,
        tags,
        days,
        said(database, block, tag_id),
        shown,
        {} if reading is None else _called(reading.id, sizes, named),
        agreement([p.camera_mm for p in pairs], [p.calipers_mm for p in pairs]),
    )


def block_tags(database: Database, state: WalkState) -> tuple[int, ...]:
    """Return the route's tags in order, followed by the other tags that have captures."""
    route = [stop.tag_id for stop in state.route.stops]
    return tuple(dict.fromkeys([*route, *photographed_tags(database, state.route.block)]))


def tag_to_show(asked: int | None, state: WalkState, tags: tuple[int, ...]) -> int | None:
    """Return the requested tag, else the current one, else the last one on the route."""
    stops = state.route.stops
    if asked is not None or state.tag_id is not None:
        return state.tag_id if asked is None else asked
    return stops[-1].tag_id if stops else next(iter(tags), None)


def _shown(
    database: Database, days: tuple[ClusterDay, ...], chosen: EntryId | None
) -> Shown | None:
    """Load the chosen capture, or else the last one, with its full result."""
    pictures = [picture for day in days for picture in day.pictures]
    if not pictures:
        return None
    record = next((picture for picture in pictures if picture.id == chosen), pictures[-1])
    reading = None if record.result is None else stored_reading(database, record.result.id)
    return shown_picture(database, record, reading)


def _called(
    reading: EntryId, sizes: Iterable[CaliperSize], named: Iterable[NamedFruitlet]
) -> dict[int, Called]:
    """Return the names and caliper sizes of one result's fruitlets, by ID."""
    measured = {(size.tag_id, size.day, size.fruit): size.diameter_mm for size in sizes}
    return {
        seen.fruitlet: Called(seen.fruit, measured.get((seen.tag_id, seen.day, seen.fruit)))
        for seen in named
        if seen.result == reading
    }
