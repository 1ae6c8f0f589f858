"""The state and summary of a walk, as read from the store."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date

from sqlite_utils import Database

from fieldcam.calibration.history import find_current_calibration
from fieldcam.errors import StorageError
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import load_fruitlet_list
from fieldcam.store.connection import get_database_path
from fieldcam.store.folder import get_objects
from fieldcam.store.journal import get_change_token
from fieldcam.store.queries.blocks import get_trees, list_visits
from fieldcam.store.queries.captures import estimate_bytes_per_capture, get_row
from fieldcam.store.queries.history import (
    find_capture_record,
    list_cluster_captures,
    list_visit_captures,
)
from fieldcam.store.queries.walks import (
    PendingCapture,
    compute_visit_times,
    count_failed,
    count_pending,
    find_capture_without_tag,
    find_current_stop,
    find_retaken_captures,
    list_pending_captures,
    load_route,
)
from fieldcam.store.read_only import ReadOnlyStore
from fieldcam.store.store import Store
from fieldcam.types import (
    OPEN_STATES,
    Action,
    AnalysisResult,
    CaptureRecord,
    ClusterState,
    DataKind,
    EntryId,
    ResultSummary,
    Status,
    Stop,
    WalkRoute,
)
from fieldcam.types.results import HARMLESS_FLAWS
from fieldcam.types.scans import MAX_VIEWS, FruitletList
from fieldcam.types.state import DisplayedCapture, WalkState, WalkSummary

Location = tuple[int | None, EntryId | None]
"""A tag and a tree."""
VIEWS_PER_SCAN = MAX_VIEWS
"""The number of photos to allow disk space for."""
TYPICAL_CAPTURE_BYTES = 3.3e6
"""The size of a raw 1440x1080 pair with its result, which is assumed until there is a capture."""


def summarize_walk(database: Database, route: WalkRoute) -> WalkSummary:
    """Summarize the route's visit."""
    captures = list_visit_captures(database, route.visit)
    accepted = [record for record in captures if record.action is Action.ACCEPT]
    others = (v for v in list_visits(database, route.block) if v.id != route.visit)
    return WalkSummary(
        taken=route.taken,
        retaken=len(find_retaken_captures(database, route.visit)),
        skipped=route.skipped,
        overridden_tags=tuple(
            dict.fromkeys(
                record.tag_id
                for record in accepted
                if record.tag_id is not None and _is_overridden(record)
            )
        ),
        visited_before=any(v.accepted or v.calipered for v in others),
    )


def _is_overridden(record: CaptureRecord) -> bool:
    """Return whether an accepted capture is one that a scan would not have used by itself."""
    if record.result is None:
        return True
    return record.result.status is Status.RETAKE and not HARMLESS_FLAWS.issuperset(
        record.result.reasons
    )


MAX_LISTED_TAGS = 6
"""The number of tags that fit on one line."""


UNFINISHED_LABELS = {
    ClusterState.SKIPPED: "Skipped",
    ClusterState.UNDECIDED: "Unfinished",
    ClusterState.WAITING: "Not analyzed",
}


def format_unfinished(route: WalkRoute) -> str:
    """List the unfinished clusters, as in "Skipped: tag 9.", or return an empty string."""
    found = {
        label: [stop.tag_id for stop in route.stops if stop.state is state]
        for state, label in UNFINISHED_LABELS.items()
    }
    return " ".join(f"{label}: {format_tags(tags)}." for label, tags in found.items() if tags)


def format_tags(tags: Sequence[int]) -> str:
    """Format tags as in "tags 9, 10", truncating a long list."""
    named = ", ".join(str(tag_id) for tag_id in tags[:MAX_LISTED_TAGS])
    more = f" and {len(tags) - MAX_LISTED_TAGS} more" if len(tags) > MAX_LISTED_TAGS else ""
    return f"{'tag' if len(tags) == 1 else 'tags'} {named}{more}"


@dataclass(slots=True)
class VisitView:
    """A view of one visit in an open store, for use by one thread."""

    store: Store | ReadOnlyStore
    visit: EntryId
    _results: dict[ResultSummary, AnalysisResult] = field(default_factory=dict)
    """A cache of the last result, because decoding one is slow.

    The key is the summary, which changes when the operator adds a fruitlet.
    """
    _latest: tuple[tuple[int, ...], WalkRoute, Location] | None = None
    """The cached route and location, with the change token at which they were read."""

    def get_current_tag(self) -> int | None:
        """Return the current tag, or None if all are done or it is not known yet."""
        return self.get_location()[0]

    def get_location(self) -> Location:
        """Return the operator's current (tag ID, tree ID), either of which may be None."""
        return self._load_current()[1]

    def get_route(self) -> WalkRoute:
        """Return the visit's route."""
        return self._load_current()[0]

    def get_displayed(self, tag_id: int | None, route: WalkRoute) -> DisplayedCapture | None:
        """Return a cluster's last capture or, for None, the last capture with an unknown tag."""
        if tag_id is None:
            capture = find_capture_without_tag(self.store.database, self.visit)
        elif (stop := route.find_stop(tag_id)) is not None:
            capture = stop.captures[-1] if stop.captures else None
        else:  # A new tag joins the route only with a usable photo.
            taken = list_cluster_captures(self.store.database, route.block, tag_id)
            capture = next((each.id for each in taken[::-1] if each.visit == self.visit), None)
        record = None if capture is None else find_capture_record(self.store.database, capture)
        if record is None:
            return None
        result = None if record.result is None else self._load_result(record.result)
        return build_displayed_capture(self.store.database, record, result)

    def build_state(self) -> WalkState:
        """Build the stored part of the state. The walk adds the camera and worker status."""
        version = get_change_token(self.store.database)
        database, route, (tag_id, tree) = self.store.database, self.get_route(), self.get_location()
        visit = get_row(database, "current_visit", self.visit)
        shown, listed = self.get_displayed(tag_id, route), self.get_list(tag_id)
        ended = bool(route.stops) and (route.is_complete or (tag_id is None and shown is None))
        return WalkState(
            block=get_row(database, "block", visit["block"])["name"],
            day=date.fromisoformat(visit["day"]),
            simulated=self.store.folder.kind is DataKind.SIMULATED,
            tag_id=tag_id,
            next_tag=route.next_tag(tag_id),
            progress=None if tag_id is None else route.progress(tag_id),
            shown=shown and shown.with_numbers(listed.numbers),
            route=route,
            fruitlets=listed,
            folder=self.store.folder.path,
            tree=get_trees(database, visit["block"]).get(tree or "", ""),
            learning=tag_id is None and is_learning(route, tree),
            summary=summarize_walk(database, route) if ended else None,
            warnings=tuple(_iter_warnings(shown, route)),
            seconds_per_cluster=compute_visit_times(database, self.visit).median_s,
            free_bytes=self.store.space.free_bytes,
            space_warning=self._check_space(route) if shown is None else "",
            waiting=count_pending(database, self.visit),
            failed=count_failed(database, self.visit),
            records_version=version,
        )

    def list_pending(self) -> list[PendingCapture]:
        """Return the block's unanalyzed captures, including those of earlier days."""
        database = self.store.database
        here = {visit.id for visit in list_visits(database, self.get_route().block)}
        return [
            pending
            for pending in list_pending_captures(database)
            if pending.visit is not None and pending.visit in here
        ]

    def get_day(self) -> date:
        """Return the visit's date."""
        return date.fromisoformat(get_row(self.store.database, "current_visit", self.visit)["day"])

    def get_list(self, tag_id: int | None) -> FruitletList:
        """Return a cluster's fruitlet list and next step on this visit."""
        if tag_id is None:
            return FruitletList()
        block = self.get_route().block
        return load_fruitlet_list(self.store.database, block, tag_id, self.get_day())

    def _check_space(self, route: WalkRoute) -> str:
        """Return a warning if the scans that are left will not fit on the disk, or else ""."""
        left = sum(stop.state in OPEN_STATES for stop in route.stops)
        each = estimate_bytes_per_capture(self.store.database) or TYPICAL_CAPTURE_BYTES
        fitting = int(self.store.space.captures_left(each) / VIEWS_PER_SCAN)
        if fitting >= left:
            return ""
        return (
            f"The disk has room for about {fitting} of the {left} clusters left."
            f" Free {(left - fitting) * VIEWS_PER_SCAN * each / 1e6:,.0f} MB before you walk."
        )

    def _load_current(self) -> tuple[WalkRoute, Location]:
        """Return the route and location, cached because commands and screens ask many times."""
        database = self.store.database
        before = get_change_token(database)
        if self._latest is None or self._latest[0] != before:
            route = load_route(database, self.visit)
            self._latest = before, route, find_current_stop(database, route)
        return self._latest[1:]

    def _load_result(self, result: ResultSummary) -> AnalysisResult:
        """Load a full analysis result, caching only the most recent one."""
        if result not in self._results:
            self._results = {result: fetch_result(self.store.database, result.id)}
        return self._results[result]


@dataclass(slots=True)
class WalkView(VisitView):
    """A view of one visit in a writable store."""

    store: Store


def build_displayed_capture(
    database: Database, record: CaptureRecord, result: AnalysisResult | None
) -> DisplayedCapture:
    """Combine a capture and its full result for display."""
    objects = get_objects(database)
    left, right = objects.path(record.left_file), objects.path(record.right_file)
    calibration = None
    if record.calibration is not None:
        calibration = objects.path(record.calibration)
    elif not record.simulated:  # It was taken before the camera was calibrated.
        with suppress(StorageError):  # The walk reports unreadable calibrations itself.
            calibration = find_current_calibration(get_database_path(database).parent)
    return DisplayedCapture(record, left, right, result, calibration=calibration)


def is_learning(route: WalkRoute, tree: EntryId | None) -> bool:
    """Return whether unknown tags photographed in this tree are added to the route.

    This is so if the route was not planned in advance or has no clusters in the tree.
    """
    return not route.planned or (
        tree is not None and all(stop.tree != tree for stop in route.stops)
    )


def _iter_warnings(shown: DisplayedCapture | None, route: WalkRoute) -> Iterator[str]:
    """Yield warnings about the displayed capture's tag, such as a wrong or repeated one."""
    if shown is None:
        return
    decoded_tag, tag_id = shown.wrong_tag, shown.record.tag_id
    if decoded_tag is None:
        here = None if tag_id is None else route.find_stop(tag_id)
        if shown.record.tag_expected is None and here is not None and len(here.captures) > 1:
            yield f"Tag {tag_id} was already photographed on this visit."
        return
    stop: Stop | None = route.find_stop(decoded_tag)
    if stop is None:
        yield f"Tag {decoded_tag} is not on this route."
    elif stop.state is ClusterState.ACCEPTED:
        yield f"Tag {decoded_tag} is already done."
