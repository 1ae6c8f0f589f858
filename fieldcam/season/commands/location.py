"""Where the operator is on a visit, and which walk was opened last.

Both are derived from the journal, so a walk resumes after a restart or a pull just as it was.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from functools import cached_property
from operator import itemgetter
from typing import NamedTuple

from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, Visit
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import StoreReader
from fieldcam.types import EntryId, WalkRoute
from fieldcam.types.fruitlet_lists import FruitletList

FIRST_TREE = "1"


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

        Before any step, and after an imported capture, it is the next tag that is due.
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
        if isinstance(last, Capture) and last.taken.source is not None:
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
