"""One visit in an open store: where the operator is, what the screen shows, and recording.

All of this is derived from the season, so a walk resumes after a restart or a pull just as it was.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import date
from functools import cached_property
from operator import itemgetter
from typing import NamedTuple

from fieldcam.season.commands.errors import (
    Alternative,
    ApprovalRequiredError,
    CommandRefusedError,
    DateChange,
)
from fieldcam.season.commands.state import DisplayedCapture, WalkState, WalkSummary
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, Visit
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.types import EntryId, ScanState, WalkRoute
from fieldcam.types.fruitlet_lists import MAX_VIEWS, FruitletList

FIRST_TREE = "1"
MAX_LISTED_TAGS = 6
"""The number of tags that fit on one line."""
UNFINISHED_LABELS = {
    ScanState.SKIPPED: "Skipped",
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
class VisitState:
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
        # Each step's sort key is whether it is this machine's, and then its logical time.
        timed: list[tuple[tuple[bool, float], events.Moved | Capture]] = []
        for move in self.visit.facts.select(events.Moved):
            is_own = move.entry.device in self.own_devices
            timed.append(((is_own, move.entry.logical_time), move.event))
        for capture in self.visit.captures:
            is_own = capture.entry.device in self.own_devices
            # A capture without a request time, such as an imported one, uses its entry's time.
            requested_at = capture.taken.requested_at or capture.entry.logical_time
            # The request came after the entry with that logical time, and before the next one.
            timed.append(((is_own, requested_at + 0.5), capture))
        return [step for _, step in sorted(timed, key=itemgetter(0))]

    @cached_property
    def location(self) -> Location:
        """The operator's tag and tree, derived from the last move or capture with a known tag.

        Before any step, and after a kept or imported capture, it is the next tag that is due.
        """
        steps = [
            step
            for step in self._steps
            if isinstance(step, events.Moved) or step.tag_id is not None
        ]
        if not steps:
            tag_id = self.route.next_tag()
            return Location(tag_id, self._get_tree(tag_id) or None)
        last = steps[-1]
        tag_id = last.tag_id
        if isinstance(last, Capture) and (last.is_kept or last.taken.source is not None):
            tag_id = self.route.next_tag(last.tag_id)
        # Without a tree for that tag, the operator is still at the last step's tree.
        tree = last.tree if isinstance(last, events.Moved) else last.taken.tree
        # A route import may have replaced or removed that tree since.
        tree = self.season.successors.get(tree or "", tree)
        if tree not in self.season.trees:
            tree = self._get_tree(last.tag_id)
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
        if self.location.tree:
            return self.location.tree
        return self.season.trees[0] if self.season.trees else FIRST_TREE

    @property
    def last_capture(self) -> Capture | None:
        """The current cluster's last capture on this visit, or None if it has none.

        Without a current cluster, it is the operator's last step if that was a capture whose tag is
        unknown.
        """
        if self.tag_id is not None:
            captures = self.season.get_scan(self.tag_id, self.day).captures
            return captures[-1] if captures else None
        last = self._steps[-1] if self._steps else None
        return last if isinstance(last, Capture) and last.tag_id is None else None

    @property
    def is_learning(self) -> bool:
        """Whether new tags join the route: if it is unplanned, or has no cluster on this tree."""
        tree = self.location.tree
        is_tree_without_stops = tree is not None and all(
            stop.tree != tree for stop in self.route.stops
        )
        return is_tree_without_stops or not self.route.planned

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
    _latest: VisitState | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self._block = self.store.find_block_of(self.id) or ""  # "" is the ID of no block.

    @property
    def now(self) -> VisitState:
        """The visit as the journal has it at this moment. It is cached until an event is stored."""
        season = self.store.load_season(self._block)
        if self._latest is None or self._latest.season is not season:
            self._latest = VisitState(season, season.days[self.id], self.store.own_devices)
        return self._latest

    def build_state(self) -> WalkState:
        """Build the stored part of the state. The walk adds the camera and worker status."""
        now = self.now
        season = now.season
        route = now.route
        tag_id, tree = now.location
        capture = now.last_capture
        shown = None if capture is None else DisplayedCapture.load(season, capture)
        is_past_last_stop = tag_id is None and shown is None
        has_ended = bool(route.stops) and (route.is_complete or is_past_last_stop)
        unanalyzed = [capture for capture in now.visit.captures if capture.result is None]
        waiting = [capture for capture in unanalyzed if capture.is_pending]
        failed = [
            capture
            for capture in unanalyzed
            if capture.failure and capture.id not in now.visit.retaken
        ]
        unreadable = () if tag_id is None else season.load_lists(tag_id).unreadable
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
            free_bytes=self.store.space.free_bytes,
            space_warning=self._check_space(route) if shown is None else "",
            waiting=len(waiting),
            failed=len(failed),
            unreadable=unreadable,
        )

    def _check_space(self, route: WalkRoute) -> str:
        """Return a warning if the scans that are left will not fit on the disk, or else ""."""
        due = sum(stop.state.is_due for stop in route.stops)
        capture_bytes = estimate_capture_bytes(self.store) or TYPICAL_CAPTURE_BYTES
        fitting = int(self.store.space.captures_left(capture_bytes) / MAX_VIEWS)
        if fitting >= due:
            return ""
        lacking_mb = (due - fitting) * MAX_VIEWS * capture_bytes / 1e6
        return (
            f"The disk has room for about {fitting} of the {due} clusters left."
            f" Free {lacking_mb:,.0f} MB before you walk."
        )


@dataclass(slots=True)
class OpenVisit(VisitReader):
    """A visit that commands can change. `season/commands/` has the commands."""

    store: Store
    is_approved: bool = False
    """Whether the operator has approved the command that is running."""
    is_exposing: bool = False
    """Whether a photo of the current cluster is being taken."""
    date_change: DateChange | None = None
    """Set if the date has changed since the visit was opened."""

    def require_approval(self, question: str) -> None:
        """Stop the command to ask the operator a question, by raising ApprovalRequiredError.

        If they approve, the command runs again and this returns. An empty question asks nothing.
        """
        if question and not self.is_approved:
            raise ApprovalRequiredError(question)

    def get_id_on(self, day: date) -> EntryId:
        """Return the visit ID under which to record an event about the block's visit on `day`.

        A day has several IDs if several crews started it. This visit's own is preferred, and
        otherwise the oldest. Raise CommandRefusedError if no visit has that date any longer.
        """
        if (visit := self.now.season.visits.get(day)) is None:
            raise CommandRefusedError("The date of this visit has changed. Look at it again.")
        return self.id if self.id in visit.ids else visit.ids[0]

    def check_not_exposing(self) -> None:
        """Raise CommandRefusedError while a photo of the current cluster is being taken.

        A command might otherwise apply to a photo that the operator has not seen yet.
        """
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
    """Return the walk that this data folder opened last, or None if there is no walk.

    A folder that has opened none, as at an office, gives the last one of any laptop. Walks whose
    block or visit is not in this folder are ignored.
    """
    catalog = store.load_catalog()
    opened = catalog.facts.select(events.WalkOpened)
    sorted_with_own_last = sorted(
        opened, key=lambda statement: statement.entry.device in store.own_devices
    )
    for statement in reversed(sorted_with_own_last):
        walk = statement.event
        if catalog.get_block(walk.block) and store.journal.find(walk.visit):
            return walk
    return None


def estimate_capture_bytes(store: StoreReader) -> float | None:
    """Estimate the disk space that one capture takes, or return None if there is none yet.

    It is the mean size of the newest captures' files plus that of the newest results.
    """
    capture_bytes = 0.0
    for kind in events.Captured, events.Analyzed:
        newest = store.journal.read_newest(kind, RECENT_CAPTURES)
        if newest:
            files = [file for entry in newest for file in entry.events[0].files]
            capture_bytes += sum(file.bytes for file in files) / len(newest)
    return capture_bytes or None


def _summarize(now: VisitState) -> WalkSummary:
    """Compute the totals of the visit, which the screen shows once no cluster is left."""
    overridden = []
    for capture in now.visit.captures:
        is_unusable = capture.result is None or capture.is_flawed
        is_kept = capture.is_kept and not capture.is_discarded
        if is_kept and is_unusable and capture.tag_id is not None:
            overridden.append(capture.tag_id)
    other_visits = [visit for visit in now.season.visits.values() if visit.day != now.day]
    return WalkSummary(
        taken=now.route.taken,
        retaken=len(now.visit.retaken),
        skipped=now.route.skipped,
        overridden_tags=tuple(dict.fromkeys(overridden)),
        visited_before=any(visit.scanned for visit in other_visits),
    )


def format_unfinished(route: WalkRoute) -> str:
    """List the unfinished clusters, as in "Skipped: tag 9.", or return an empty string."""
    sentences = []
    for state, label in UNFINISHED_LABELS.items():
        tags = [stop.tag_id for stop in route.stops if stop.state is state]
        if tags:
            sentences.append(f"{label}: {format_tags(tags)}.")
    return " ".join(sentences)


def format_tags(tags: Sequence[int]) -> str:
    """Format tags as in "tags 9, 10", truncating a long list."""
    named = ", ".join(str(tag_id) for tag_id in tags[:MAX_LISTED_TAGS])
    more = f" and {len(tags) - MAX_LISTED_TAGS} more" if len(tags) > MAX_LISTED_TAGS else ""
    noun = "tag" if len(tags) == 1 else "tags"
    return f"{noun} {named}{more}"


def _iter_warnings(now: VisitState, capture: Capture) -> Iterator[str]:
    """Yield warnings about the displayed capture's tag, such as a wrong or repeated one."""
    wrong_tag = capture.wrong_tag
    if wrong_tag is not None:
        stop = now.route.find_stop(wrong_tag)
        if stop is None:
            yield f"Tag {wrong_tag} is not on this route."
        elif stop.state.is_known:
            yield f"Tag {wrong_tag} is already done."
    elif capture.tag_id is not None and capture.taken.tag_expected is None:
        # The operator was expected to photograph a new tag, so an earlier photo of it is suspect.
        scan = now.season.get_scan(capture.tag_id, now.day)
        if len(scan.captures) > 1:
            yield f"Tag {capture.tag_id} was already photographed on this visit."
