"""The clusters of a block in walking order, and how far each is."""

from dataclasses import dataclass
from enum import StrEnum

from fieldcam.values.journal import EntryId


class ClusterState(StrEnum):
    """The progress of a cluster on the current visit."""

    TODO = "todo"
    WAITING = "waiting"
    """Saved but not yet analyzed."""
    UNDECIDED = "undecided"
    """Analyzed and waiting for the operator's decision."""
    RETAKE = "retake"
    """A retake is needed: the operator chose it, or the verdict is RETAKE and there is no decision.
    """
    ACCEPTED = "accepted"
    SKIPPED = "skipped"


OPEN_STATES = (ClusterState.TODO, ClusterState.RETAKE)
"""The states in which a cluster still needs a capture."""


TAKEN_STATES = (ClusterState.WAITING, ClusterState.UNDECIDED, ClusterState.ACCEPTED)
"""The states in which a cluster has a usable capture."""


SETTLED_STATES = (ClusterState.ACCEPTED, ClusterState.SKIPPED)
"""The states in which no further action is needed."""


@dataclass(frozen=True, slots=True)
class Stop:
    """A cluster on the route."""

    tag_id: int
    tree: EntryId | None
    tree_label: str
    """The tree's label, or empty if the tree is unknown."""
    state: ClusterState
    captures: tuple[EntryId, ...]
    """This visit's captures, except discarded ones. The last one determines the state."""


@dataclass(frozen=True, slots=True)
class Progress:
    """The position of a cluster on the route, counted from 1."""

    tree: int
    trees: int
    cluster: int
    """The position within the tree."""
    clusters: int


@dataclass(frozen=True, slots=True)
class WalkRoute:
    """The clusters of a block in walking order, with their state on one visit."""

    block: EntryId
    visit: EntryId
    stops: tuple[Stop, ...]
    planned: bool = False
    """Whether the order was planned in advance rather than learned by walking."""
    without_tags: bool = False
    """Whether the block is untagged. The stops are then the clusters captured so far."""

    @property
    def taken(self) -> int:
        """The number of clusters with a capture that needs no retake."""
        return sum(stop.state in TAKEN_STATES for stop in self.stops)

    @property
    def skipped(self) -> int:
        """The number of clusters skipped on this visit."""
        return sum(stop.state is ClusterState.SKIPPED for stop in self.stops)

    @property
    def is_complete(self) -> bool:
        """Whether every cluster was accepted or skipped."""
        return all(stop.state in SETTLED_STATES for stop in self.stops)

    def find_stop(self, tag_id: int) -> Stop | None:
        """Return the stop for a tag, or None if the tag is not on the route."""
        return next((stop for stop in self.stops if stop.tag_id == tag_id), None)

    def next_tag(self, after: int | None = None) -> int | None:
        """Return the next tag that needs a capture, wrapping around, or None if all are done."""
        tags = [stop.tag_id for stop in self.stops]
        start = tags.index(after) + 1 if after in tags else 0
        ordered = self.stops[start:] + self.stops[:start]
        return next((stop.tag_id for stop in ordered if stop.state in OPEN_STATES), None)

    def progress(self, tag_id: int) -> Progress | None:
        """Return a tag's position (tree 4 of 10, cluster 3 of 7), or None if it is off route."""
        here = self.find_stop(tag_id)
        if here is None:
            return None
        trees = list(dict.fromkeys(stop.tree for stop in self.stops))
        same = [stop.tag_id for stop in self.stops if stop.tree == here.tree]
        return Progress(trees.index(here.tree) + 1, len(trees), same.index(tag_id) + 1, len(same))


@dataclass(frozen=True, slots=True)
class PlannedStop:
    """A cluster on a planned route."""

    tree: str
    """The tree's label."""
    tag_id: int


@dataclass(frozen=True, slots=True)
class PlannedRoute:
    """The clusters in walking order, with a note for each assumption made while parsing."""

    stops: tuple[PlannedStop, ...]
    notes: tuple[str, ...]
