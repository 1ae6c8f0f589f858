"""The state and summary of a walk, as read from the store."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import date

from sqlite_utils import Database

from fieldcam.session.summary import walk_summary
from fieldcam.store.journal import changes
from fieldcam.store.objects import objects_beside
from fieldcam.store.queries.blocks import trees, visits
from fieldcam.store.queries.durations import visit_times
from fieldcam.store.queries.history import capture_record, cluster_marks
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.queries.resuming import (
    Waiting,
    capture_without_tag,
    count_failed,
    count_unread,
    standing_at,
    waiting_for_analysis,
)
from fieldcam.store.queries.walks import expectation, new_number, walk_route
from fieldcam.store.read_only import ReadOnlyStore
from fieldcam.store.readings import stored_reading
from fieldcam.store.store import Store
from fieldcam.values import (
    CaptureRecord,
    ClusterMark,
    ClusterReading,
    ClusterState,
    DataKind,
    EntryId,
    Expectation,
    Stop,
    WalkRoute,
)
from fieldcam.values.state import Shown, WalkState, missing

Spot = tuple[int | None, EntryId | None]
"""A tag and a tree."""


@dataclass(slots=True)
class VisitView:
    """A view of one visit in an open store, for use by one thread."""

    store: Store | ReadOnlyStore
    visit: EntryId
    _readings: dict[EntryId, ClusterReading] = field(default_factory=dict)
    """A cache of the last result, because decoding one is slow."""
    _latest: tuple[tuple[int, ...], WalkRoute, Spot] | None = None
    """The cached route and location, with the change token at which they were read."""

    def standing(self) -> int | None:
        """Return the current tag, or None if all are done or it is not known yet."""
        return self.place()[0]

    def place(self) -> Spot:
        """Return the operator's current tag and tree."""
        return self._now()[1]

    def route(self) -> WalkRoute:
        """Return the visit's route."""
        return self._now()[0]

    def shown(self, tag_id: int | None, route: WalkRoute) -> Shown | None:
        """Return a cluster's last capture or, for None, the last capture with an unknown tag."""
        if tag_id is None:
            capture = capture_without_tag(self.store.database, self.visit)
        else:
            stop = route.stop(tag_id)
            capture = stop.captures[-1] if stop is not None and stop.captures else None
        record = None if capture is None else capture_record(self.store.database, capture)
        return None if record is None else self._shown(record)

    def state(self) -> WalkState:
        """Build the stored part of the state. The walk adds the camera and worker status."""
        database, route, (tag_id, tree) = self.store.database, self.route(), self.place()
        visit = row_of(database, "current_visit", self.visit)
        shown = self.shown(tag_id, route)
        ended = tag_id is None and shown is None and bool(route.stops) and not route.without_tags
        return WalkState(
            block=row_of(database, "block", visit["block"])["name"],
            day=date.fromisoformat(visit["day"]),
            simulated=self.store.folder.kind is DataKind.SIMULATED,
            tag_id=tag_id,
            next_tag=route.next_tag(tag_id),
            progress=None if tag_id is None else route.progress(tag_id),
            before=self.expectation(tag_id).fruitlets,
            shown=shown,
            route=route,
            folder=self.store.folder.path,
            tree=trees(database, visit["block"]).get(tree or "", ""),
            learning=tag_id is None and is_learning(route, tree),
            summary=walk_summary(database, route) if ended else None,
            marks=self.marks(tag_id),
            warnings=tuple(_warnings(shown, route)),
            seconds_per_cluster=visit_times(database, self.visit).median_s,
            free_bytes=self.store.space.free_bytes,
            waiting=count_unread(database, self.visit),
            failed=count_failed(database, self.visit),
        )

    def unread_of_block(self) -> list[tuple[Waiting, Expectation]]:
        """Return the block's pending captures with their expectations, including earlier days'."""
        database = self.store.database
        here = {visit.id for visit in visits(database, self.route().block)}
        return [
            (picture, expected_at(database, picture.visit, picture.tag_expected))
            for picture in waiting_for_analysis(database)
            if picture.visit is not None and picture.visit in here
        ]

    def expectation(self, tag_id: int | None) -> Expectation:
        """Return the expectation for a cluster from the last visit."""
        return expected_at(self.store.database, self.visit, tag_id)

    def _now(self) -> tuple[WalkRoute, Spot]:
        """Return the route and location, cached because commands and screens ask many times."""
        database = self.store.database
        before = changes(database)
        if self._latest is None or self._latest[0] != before:
            route = walk_route(database, self.visit)
            self._latest = before, route, standing_at(database, route)
        return self._latest[1:]

    def marks(self, tag_id: int | None, visit: EntryId | None = None) -> tuple[ClusterMark, ...]:
        """Return the marks for a cluster's unseen fruitlets on this visit or the given one."""
        if tag_id is None:
            return ()
        on, block = visit or self.visit, self.route().block
        found = cluster_marks(self.store.database, block, tag_id)
        return tuple(mark for mark in found if mark.visit == on)

    def _shown(self, record: CaptureRecord) -> Shown:
        reading = None if record.result is None else self._reading(record.result.id)
        return shown_picture(self.store.database, record, reading)

    def _reading(self, reading: EntryId) -> ClusterReading:
        if reading not in self._readings:
            self._readings = {reading: stored_reading(self.store.database, reading)}
        return self._readings[reading]


def expected_at(database: Database, visit: EntryId | None, tag_id: int | None) -> Expectation:
    """Return a cluster's expectation on a visit. Without a visit it holds only the tag."""
    if visit is None or tag_id is None:
        return Expectation(tag_id)
    return expectation(database, visit, tag_id)


def left_to_tell(database: Database, block: EntryId, record: CaptureRecord) -> int:
    """Count the fruitlets missing from a capture that the operator has not explained."""
    if record.tag_id is None:
        return 0
    marks = cluster_marks(database, block, record.tag_id)
    told = sum(mark.count for mark in marks if mark.visit == record.visit)
    before = expected_at(database, record.visit, record.tag_id).fruitlets
    return max(0, missing(record, before) - told)


@dataclass(slots=True)
class WalkView(VisitView):
    """A view of one visit in a writable store."""

    store: Store

    def new_number(self) -> int:
        """Return the ID for the next untagged cluster."""
        return new_number(self.store.database, self.route().block, self.store.identity.device)


def shown_picture(
    database: Database, record: CaptureRecord, reading: ClusterReading | None
) -> Shown:
    """Combine a capture and its full result for display."""
    objects = objects_beside(database)
    return Shown(record, objects.path(record.left_file), objects.path(record.right_file), reading)


def is_learning(route: WalkRoute, tree: EntryId | None) -> bool:
    """Return whether new tags are added to the route in this tree when no cluster is due."""
    return not route.planned or (
        tree is not None and all(stop.tree != tree for stop in route.stops)
    )


def _warnings(shown: Shown | None, route: WalkRoute) -> Iterator[str]:
    if shown is None:
        return
    read, tag_id = shown.wrong_tag, shown.record.tag_id
    if read is None:
        here = None if tag_id is None else route.stop(tag_id)
        if shown.record.tag_expected is None and here is not None and len(here.captures) > 1:
            yield f"Tag {tag_id} was already photographed on this visit."
        return
    stop: Stop | None = route.stop(read)
    if stop is None:
        yield f"Tag {read} is not on this route."
    elif stop.state is ClusterState.ACCEPTED:
        yield f"Tag {read} is already done."
