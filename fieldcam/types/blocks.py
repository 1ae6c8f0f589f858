"""Blocks, visits and routes, with the decisions and settings recorded for them."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date
from enum import StrEnum
from statistics import median

from fieldcam._util.text import fold_name

EntryId = str
"""The ID of a journal entry, and of the block, visit or capture that the entry creates."""
NO_SPRAY = "none"
"""What a user types instead of a date to say that no thinner was sprayed."""
GROUP_SEPARATOR = " / "
"""What joins the parts of a group's name, as in "Gala / NAA"."""
PAUSE_S = 300.0
"""A longer gap between two clusters is a pause, or the app was closed."""


class Action(StrEnum):
    """What became of a capture, as the tables show it. It is derived from its scan's list."""

    ACCEPT = "accept"
    """It is used in a scan whose outcome is known."""
    RETAKE = "retake"


class Answer(StrEnum):
    """The operator's reason why a fruitlet has no size."""

    FALLEN = "fallen"
    HIDDEN = "hidden"


class Setting(StrEnum):
    """A numeric setting for a block or one of its trees."""

    TARGET_FRUIT_PER_TREE = "target_fruit_per_tree"
    """The target crop load in fruit/tree."""
    BLOOM_CLUSTERS_PER_TREE = "bloom_clusters_per_tree"
    """The bloom count in flower clusters per tree."""
    TRUNK_GIRTH_MM = "trunk_girth_mm"
    """The trunk circumference at the height where it is measured every year."""
    TARGET_FRUIT_PER_CM2 = "target_fruit_per_cm2"
    """The target crop load in fruit per cm2 of trunk cross-sectional area (TCSA)."""
    TAG_SIZE_MM = "tag_size_mm"
    """The side length of the black square on the block's tags."""


class DataKind(StrEnum):
    """The kind of data in a data folder."""

    FIELD = "field"
    SIMULATED = "simulated"


@dataclass(frozen=True, slots=True)
class SprayRecord:
    """A thinning spray application."""

    sprayed_on: date
    product: str = ""
    """The product name, or empty if it was not recorded."""
    rate: str = ""
    treatments: tuple[str, ...] = ()
    """The treatments whose trees were sprayed, or none for the whole block."""


@dataclass(frozen=True, slots=True)
class Tree:
    """A sampled tree, with its place in a trial. Unknown texts are empty."""

    name: str = ""
    """As its table wrote it. Unlike a tree's label, it may recur in each treatment or replicate."""
    treatment: str = ""
    replicate: str = ""
    settings: Mapping[Setting, float] = field(default_factory=dict)
    """Its own bloom count and trunk girth."""
    plot: str = ""
    """The trees of one plot were sprayed together, so they count as one in a comparison."""
    row: str = field(default="", compare=False)
    """Its orchard row or else its plot, which tells it from another table's tree of that name."""


def fold_replicate(name: str) -> str:
    """Return a key for comparing replicates, which is the same for 3, R3 and Rep 03."""
    folded = fold_name(name)
    number = re.fullmatch(r"(?:r|rep|replicate|replication|blk|block)?[ ._#-]*0*(\d+)", folded)
    return number[1] if number else folded


@dataclass(frozen=True, slots=True)
class Group:
    """The trees that share one forecast: a whole block, or one of its treatments."""

    name: str
    block: str
    treatment: str = ""


class ScanState(StrEnum):
    """A cluster's place on the route of one visit, which follows from its scan's outcome."""

    TODO = "todo"
    """Its outcome is unknown, whether or not it has photos."""
    WAITING = "waiting"
    """Its outcome is unknown, but a photo is not analyzed yet."""
    SKIPPED = "skipped"
    MEASURED = "measured"
    BARE = "bare"
    """A person said that the cluster has no fruit, and none has been seen since."""

    @property
    def is_known(self) -> bool:
        """Whether the cluster is measured or bare."""
        return self in (ScanState.MEASURED, ScanState.BARE)

    @property
    def is_due(self) -> bool:
        """Whether the route still leads to the cluster."""
        return self is ScanState.TODO

    @property
    def is_settled(self) -> bool:
        """Whether the cluster is measured, bare or skipped."""
        return self.is_known or self is ScanState.SKIPPED


@dataclass(frozen=True, slots=True)
class Stop:
    """A cluster on the route."""

    tag_id: int
    tree: str | None
    """The tree's label, or None if the tree is unknown."""
    state: ScanState
    has_photos: bool = False
    is_calipered: bool = False
    """Whether all of its fruitlets were measured with calipers on this visit."""
    is_to_count: bool = False
    """Whether the app chose it for a count by eye on this visit."""
    is_counted: bool = False
    """Whether a person counted its fruitlets on this visit, or confirmed its list at the tree."""
    is_confirmed: bool = False
    """Whether a person has confirmed its list of this visit."""
    needs_check: bool = False
    """Whether its list of this visit does."""


@dataclass(frozen=True, slots=True)
class WalkRoute:
    """The clusters of a block in walking order, with their state on one visit."""

    stops: tuple[Stop, ...] = ()
    planned: bool = False
    """Whether the order was planned in advance rather than learned by walking."""

    @property
    def left(self) -> int:
        """The number of clusters that are still due."""
        return sum(stop.state.is_due for stop in self.stops)

    @property
    def is_complete(self) -> bool:
        """Whether every cluster is measured, bare or skipped."""
        return all(stop.state.is_settled for stop in self.stops)

    @property
    def uncounted(self) -> list[int]:
        """The tags that the app chose for a count on this visit, and that still need one."""
        return [
            stop.tag_id
            for stop in self.stops
            if stop.is_to_count
            and not (stop.is_counted or stop.is_calipered)
            and stop.state not in (ScanState.SKIPPED, ScanState.BARE)
        ]

    @property
    def unchecked(self) -> list[int]:
        """The tags whose lists of this visit need a check, which need not be at the tree."""
        return [stop.tag_id for stop in self.stops if stop.needs_check]

    @property
    def retakes(self) -> list[int]:
        """The tags that are still due although they were photographed, and need another loop."""
        begun = (stop for stop in self.stops if stop.has_photos and stop.state.is_due)
        return [stop.tag_id for stop in begun if not stop.needs_check]

    def find_stop(self, tag_id: int) -> Stop | None:
        """Return the route's entry for a tag's cluster, or None if it is not on the route."""
        return next((stop for stop in self.stops if stop.tag_id == tag_id), None)

    def get_state(self, tag_id: int | None) -> ScanState:
        """Return the state of a cluster's scan, which is TODO if it is not on the route."""
        stop = None if tag_id is None else self.find_stop(tag_id)
        return ScanState.TODO if stop is None else stop.state

    def next_tag(self, after: int | None = None) -> int | None:
        """Return the next tag that needs a capture, wrapping around, or None if all are done."""
        tags = [stop.tag_id for stop in self.stops]
        start = tags.index(after) + 1 if after in tags else 0
        ordered = self.stops[start:] + self.stops[:start]
        return next((stop.tag_id for stop in ordered if stop.state.is_due), None)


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
    trees: Mapping[str, Tree] = field(default_factory=dict)
    """What the table says about each tree, by its label."""


@dataclass(frozen=True, slots=True)
class ClusterTime:
    """The time spent on one photographed cluster."""

    tag_id: int
    at_cluster_s: float | None
    """The time from its first photo to its last, or None if the timestamps are inconsistent."""
    since_last_s: float | None
    """The time since the previous cluster's last photo, including walking. None for the first."""


@dataclass(frozen=True, slots=True)
class VisitTimes:
    """The cluster times of a visit, in the order of their last photos."""

    clusters: tuple[ClusterTime, ...]
    duration_s: float | None = None
    """The time from the first capture to the last, excluding pauses."""

    @property
    def median_s(self) -> float | None:
        """The median time per cluster, including walking and excluding pauses."""
        times = (c.since_last_s for c in self.clusters)
        known = [time_s for time_s in times if time_s is not None and not is_pause(time_s)]
        return median(known) if known else None


def is_pause(time_s: float) -> bool:
    """Return whether an interval is too long to be work on one cluster."""
    return time_s > PAUSE_S
