"""One visit in an open store: the state that its screen shows, and the context of a command."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import date

from fieldcam.season.commands.disk_space import check_space
from fieldcam.season.commands.errors import ApprovalRequiredError, CommandRefusedError
from fieldcam.season.commands.foreign_tags import ForeignTagError, OtherBlocks
from fieldcam.season.commands.location import VisitState
from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.types import EntryId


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
        other_visits = [visit for visit in season.visits.values() if visit.day != now.day]
        other_scans = (scan for visit in other_visits for scan in visit.scans)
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
            shown=shown,
            route=route,
            fruitlets=now.load_list(tag_id),
            tree=tree or "",
            learning=tag_id is None and now.is_learning,
            has_other_visit=any(scan.has_measurements for scan in other_scans),
            warnings=tuple(_iter_warnings(now, capture)) if capture else (),
            free_bytes=self.store.space.free_bytes,
            space_warning=check_space(self.store, route) if shown is None else "",
            waiting=len(waiting),
            failed=len(failed),
            unreadable=unreadable,
        )


@dataclass(slots=True)
class OpenVisit(VisitReader):
    """A visit that commands can change. `season/commands/` has the commands."""

    store: Store
    is_approved: bool = False
    """Whether the operator has approved the command that is running."""
    is_exposing: bool = False
    """Whether a photo of the current cluster is being taken."""
    other_blocks: OtherBlocks = field(default_factory=OtherBlocks)
    """The blocks that are in season too."""

    @property
    def possible_owners(self) -> OtherBlocks:
        """The blocks whose tags need this operator's answer, whatever another crew has said."""
        answers = self.now.visit.facts.select(events.BlockConfirmed)
        own = [said for said in answers if said.entry.device in self.now.own_devices]
        return self.other_blocks.exclude_owners([said.event.tag_id for said in own])

    def require_approval(self, question: str) -> None:
        """Stop the command to ask the operator a question, by raising ApprovalRequiredError.

        If they approve, the command runs again and this returns. An empty question asks nothing.
        """
        if question and not self.is_approved:
            raise ApprovalRequiredError(question)

    def get_id_on(self, day: date, tag_id: int) -> EntryId:
        """Return the visit ID under which to record an event about a cluster's scan on `day`.

        A day has several IDs if several crews started it. That of the scan's photos is preferred,
        because their laptop may know no other. Next come this visit's own and the oldest. Raise
        CommandRefusedError if no visit has that date any longer.
        """
        if (visit := self.now.season.visits.get(day)) is None:
            raise CommandRefusedError("The date of this visit has changed. Look at it again.")
        for capture in reversed(self.now.season.get_scan(tag_id, day).captures):
            if capture.taken.visit in visit.ids:
                return capture.taken.visit
        return self.id if self.id in visit.ids else visit.ids[0]

    def check_not_exposing(self, tag_id: int | None, day: date) -> None:
        """Raise CommandRefusedError while a photo of a scan is being taken.

        A command might otherwise apply to a photo that the operator has not seen yet.
        """
        if self.is_exposing and (tag_id, day) == (self.now.tag_id, self.now.day):
            raise CommandRefusedError(
                "A photo of this cluster is being taken. Wait until it appears."
            )

    def check_not_foreign(self, tag_id: int | None) -> None:
        """Raise ForeignTagError if the operator must first say which block a tag belongs to."""
        if (foreign := self.possible_owners.find_tag(tag_id, self.now.season)) is not None:
            raise ForeignTagError(foreign)

    def require_capture(self) -> Capture:
        """Return the capture that the Walk screen shows, or raise CommandRefusedError."""
        self.check_not_exposing(self.now.tag_id, self.now.day)
        if (capture := self.now.last_capture) is None:
            raise CommandRefusedError("This cluster has no photo yet.")
        return capture

    def move_to(self, tag_id: int | None) -> None:
        """Record a move to a tag, unless it is already the current one."""
        if self.now.tag_id != tag_id:
            self.store.append(events.Moved(self.id, tag_id))

    def advance(self, tag_id: int) -> None:
        """Record a move to the next cluster that is due after a tag.

        If none is, the operator stays at their tree, which a new tag then joins.
        """
        following = self.now.route.next_tag(tag_id)
        tree = self.now.location.tree if following is None else None
        self.store.append(events.Moved(self.id, following, tree))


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
