"""One visit in an open store: where the operator is, what the screen shows, and recording.

All of this is derived from the season, so a walk resumes after a restart or a pull just as it was.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import date
from functools import cached_property
from typing import NamedTuple

from fieldcam.journal import events
from fieldcam.journal.season import Capture, Visit
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.messages import Alternative, DateChange
from fieldcam.session.state import DisplayedCapture, WalkState, WalkSummary
from fieldcam.store.seasons import StoredSeason
from fieldcam.store.store import Store, StoreReader
from fieldcam.types import Action, EntryId, ScanState, WalkRoute
from fieldcam.types.scans import MAX_VIEWS, FruitletList

FIRST_TREE = "1"
MAX_LISTED_TAGS = 6
"""The number of tags that fit on one line."""
UNFINISHED_LABELS = {
    ScanState.SKIPPED: "Skipped",
    ScanState.OPEN: "Unfinished",
    ScanState.WAITING: "Not analyzed",
}
TYPICAL_CAPTURE_BYTES = 3.3e6
"""The size of a raw 1440x1080 pair with its result, which is assumed until there is a capture."""
RECENT_CAPTURES = 20


class Location(NamedTuple):
    """Where the operator is. Either part may be unknown."""

    tag_id: int | None = None
    tree: str | None = None


@dataclass(frozen=True, eq=False)
class Standpoint:
    """A visit as this machine's operator sees it, for one state of the season."""

    season: StoredSeason
    day: date
    own_devices: Sequence[EntryId]

    @property
    def visit(self) -> Visit:
        """The visit, with the work of all crews."""
        return self.season.visits[self.day]

    @cached_property
    def route(self) -> WalkRoute:
        """The route, with each cluster's state."""
        return self.season.build_route(self.day)

    @cached_property
    def _steps(self) -> list[events.Moved | Capture]:
        """The moves and captures in the order of the operator's requests.

        This machine's come last, so that a pull does not move the operator to another crew.
        """
        timed: list[tuple[bool, float, events.Moved | Capture]] = [
            (each.entry.device in self.own_devices, each.entry.logical_time, each.event)
            for each in self.visit.facts.select(events.Moved)
        ]
        for each in self.visit.captures:
            requested_at = each.taken.requested_at or each.entry.logical_time
            timed.append((each.entry.device in self.own_devices, requested_at + 0.5, each))
        return [step for *_, step in sorted(timed, key=lambda each: each[:2])]

    @cached_property
    def location(self) -> Location:
        """The place of the last move or capture, or the next one if that capture was accepted."""
        steps = (
            s for s in reversed(self._steps) if isinstance(s, events.Moved) or s.tag_id is not None
        )
        if (last := next(steps, None)) is None:
            tag_id = self.route.next_tag()
            tree = None
        else:
            is_done = isinstance(last, Capture) and last.action is Action.ACCEPT
            tag_id = self.route.next_tag(last.tag_id) if is_done else last.tag_id
            tree = last.tree if isinstance(last, events.Moved) else last.taken.tree
            tree = self.season.successors.get(tree or "", tree)
            tree = tree if tree in self.season.trees else self._get_tree(last.tag_id)
        return Location(tag_id, self._get_tree(tag_id) or tree)

    def _get_tree(self, tag_id: int | None) -> str | None:
        return None if tag_id is None else self.season.tree_of.get(tag_id)

    @property
    def tag_id(self) -> int | None:
        """The current tag, or None if all are done or it is not known yet."""
        return self.location.tag_id

    @property
    def tree_for_new_tag(self) -> str:
        """The tree that a new tag would join: the current one, or else the block's first."""
        return self.location.tree or next(iter(self.season.trees), FIRST_TREE)

    @property
    def last_capture(self) -> Capture | None:
        """The current cluster's last capture or, between clusters, one whose tag is unknown."""
        if self.tag_id is not None:
            return next(reversed(self.season.get_scan(self.tag_id, self.day).captures), None)
        last = self._steps[-1] if self._steps else None
        return last if isinstance(last, Capture) and last.tag_id is None else None

    @property
    def is_learning(self) -> bool:
        """Whether new tags join the route: if it is unplanned, or has no cluster on this tree."""
        tree = self.location.tree
        is_bare = tree is not None and all(stop.tree != tree for stop in self.route.stops)
        return is_bare or not self.route.planned

    def load_list(self, tag_id: int | None) -> FruitletList:
        """Return a cluster's fruitlet list and next step on this visit."""
        return self.season.load_list(tag_id, self.day)

    def format_nothing_due(self) -> str:
        """Explain why no cluster is next: list the unfinished ones or say that all are done."""
        return format_unfinished(self.route) or "All clusters are done."


@dataclass(slots=True)
class VisitReader:
    """One visit in an open store, for use by one thread."""

    store: StoreReader
    id: EntryId
    _block: EntryId = field(init=False)
    _latest: Standpoint | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self._block = self.store.find_block_of(self.id) or ""

    @property
    def now(self) -> Standpoint:
        """The visit as the journal has it at this moment."""
        season = self.store.load_season(self._block)
        if self._latest is None or self._latest.season is not season:
            self._latest = Standpoint(season, season.days[self.id], self.store.own_devices)
        return self._latest

    def build_state(self) -> WalkState:
        """Build the stored part of the state. The walk adds the camera and worker status."""
        now = self.now
        season = now.season
        route = now.route
        tag_id, tree = now.location
        capture = now.last_capture
        shown = None if capture is None else DisplayedCapture.load(season, capture)
        has_ended = bool(route.stops) and (route.is_complete or (tag_id is None and shown is None))
        pending = [each for each in now.visit.captures if each.result is None]
        unreadable = () if tag_id is None else season.load_lists(tag_id, now.day).unreadable
        return WalkState(
            season=season,
            day=now.day,
            tag_id=tag_id,
            next_tag=route.next_tag(tag_id),
            progress=None if tag_id is None else route.progress(tag_id),
            shown=shown,
            route=route,
            fruitlets=now.load_list(tag_id),
            tree=tree or "",
            learning=tag_id is None and now.is_learning,
            summary=_summarize(now) if has_ended else None,
            warnings=tuple(_iter_warnings(now, capture)) if capture else (),
            seconds_per_cluster=now.visit.compute_times().median_s,
            free_bytes=self.store.space.free_bytes,
            space_warning=self._check_space(route) if shown is None else "",
            waiting=sum(not each.failure for each in pending),
            failed=sum(bool(each.failure) and each.id not in now.visit.retaken for each in pending),
            unreadable=unreadable,
        )

    def _check_space(self, route: WalkRoute) -> str:
        """Return a warning if the scans that are left will not fit on the disk, or else ""."""
        left = sum(stop.state.is_due for stop in route.stops)
        each = estimate_capture_bytes(self.store) or TYPICAL_CAPTURE_BYTES
        fitting = int(self.store.space.captures_left(each) / MAX_VIEWS)
        if fitting >= left:
            return ""
        return (
            f"The disk has room for about {fitting} of the {left} clusters left."
            f" Free {(left - fitting) * MAX_VIEWS * each / 1e6:,.0f} MB before you walk."
        )


@dataclass(slots=True)
class OpenVisit(VisitReader):
    """A visit that commands can change. `actions/` has the commands."""

    store: Store
    is_confirmed: bool = False
    """Whether the operator has confirmed the command that is running."""
    is_exposing: bool = False
    """Whether a photo of the current cluster is being taken."""
    date_change: DateChange | None = None
    """Set if the date has changed since the visit was opened."""

    def confirm(self, question: str) -> None:
        """Raise ConfirmationRequiredError, unless the question is empty or has been confirmed."""
        if question and not self.is_confirmed:
            raise ConfirmationRequiredError(question)

    def get_id_on(self, day: date) -> EntryId:
        """Return the ID under which to record something about any of the block's visits."""
        if (visit := self.now.season.visits.get(day)) is None:
            raise CommandRefusedError("The date of this visit has changed. Look at it again.")
        return self.id if self.id in visit.ids else visit.ids[0]

    def check_not_exposing(self) -> None:
        """Raise CommandRefusedError if a command would be about a photo that is not shown yet."""
        if self.is_exposing:
            raise CommandRefusedError(
                "A photo of this cluster is being taken. Wait until it appears."
            )

    def require_tag(self) -> int:
        """Return the current tag, raising CommandRefusedError if there is none."""
        now = self.now
        if now.tag_id is not None:
            return now.tag_id
        if now.last_capture is not None:
            message = "This photo's tag is not known yet."
            raise CommandRefusedError(message, Alternative.SET_TAG_OR_RETAKE)
        if now.is_learning:
            raise CommandRefusedError("Take a photo first. Its tag will be added to the route.")
        raise CommandRefusedError(
            f"{now.format_nothing_due()} Select a cluster on the route to return to it."
        )

    def require_capture(self) -> Capture:
        """Return the capture that the Walk screen shows, or raise CommandRefusedError."""
        self.check_not_exposing()
        if (capture := self.now.last_capture) is None:
            raise CommandRefusedError("This cluster has no photo yet.")
        return capture

    def move_to(self, tag_id: int | None) -> None:
        """Record a move to a tag, unless it is already the current one."""
        if self.now.tag_id != tag_id:
            self.store.append(events.Moved(self.id, tag_id))

    def advance(self, tag_id: int) -> None:
        """Move to the next cluster that needs a capture, if `tag_id` is still the current one."""
        if self.now.tag_id == tag_id:
            self.move_to(self.now.route.next_tag(tag_id))


def find_last_walk(store: StoreReader) -> events.WalkOpened | None:
    """Return the walk that this folder opened last or, at an office, that any laptop did."""
    catalog = store.load_catalog()
    opened = catalog.facts.select(events.WalkOpened)
    for each in sorted(opened, key=lambda each: each.entry.device in store.own_devices)[::-1]:
        if catalog.get_block(each.event.block) and store.journal.find(each.event.visit):
            return each.event
    return None


def estimate_capture_bytes(store: StoreReader) -> float | None:
    """Return the mean disk usage of the newest captures with a result, or None without any."""
    means = []
    for kind in events.Captured, events.Analyzed:
        newest = store.journal.read_newest(kind, RECENT_CAPTURES)
        means.append(sum(f.bytes for e in newest for f in e.events[0].files) / max(len(newest), 1))
    return sum(means) or None


def _summarize(now: Standpoint) -> WalkSummary:
    accepted = (each for each in now.visit.captures if each.action is Action.ACCEPT)
    overridden = (each.tag_id for each in accepted if each.result is None or each.is_flawed)
    others = (each for each in now.season.visits.values() if each.day != now.day)
    return WalkSummary(
        taken=now.route.taken,
        retaken=len(now.visit.retaken),
        skipped=now.route.skipped,
        overridden_tags=tuple(tag for tag in dict.fromkeys(overridden) if tag is not None),
        visited_before=any(each.finished for each in others),
    )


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


def _iter_warnings(now: Standpoint, capture: Capture) -> Iterator[str]:
    """Yield warnings about the displayed capture's tag, such as a wrong or repeated one."""
    if (read := capture.wrong_tag) is None:
        is_found = capture.tag_id is not None and capture.taken.tag_expected is None
        if is_found and now.season.get_scan(capture.tag_id or 0, now.day).captures[1:]:
            yield f"Tag {capture.tag_id} was already photographed on this visit."
    elif (stop := now.route.find_stop(read)) is None:
        yield f"Tag {read} is not on this route."
    elif stop.state.is_finished:
        yield f"Tag {read} is already done."
