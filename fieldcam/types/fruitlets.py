"""The input of the growth model: each fruitlet of a block on each visit.

Caliper and camera measurements are both converted to these types.
"""

import re
from collections.abc import Hashable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from functools import cached_property

from fieldcam.types.blocks import Tree

CLUSTERS_TO_COUNT = 20
"""The number of clusters that the app chooses for a count by eye on a later visit."""


class Presence(StrEnum):
    """The state of a fruitlet on one visit."""

    SIZED = "sized"
    SEEN = "seen"
    """Present but not measured."""
    FALLEN = "fallen"
    """Its position was visible and empty, or the operator marked it as fallen."""
    NOT_SEEN = "not_seen"
    """Its position was occluded, or its cluster was not photographed."""


class SizeSource(StrEnum):
    """The instrument that measured the sizes."""

    CAMERA = "camera"
    """A stereo camera."""
    CALIPERS = "calipers"
    PHONE = "phone"

    @property
    def is_camera(self) -> bool:
        """Whether it takes photos, in which fruitlets must be found and matched."""
        return self is not SizeSource.CALIPERS

    @property
    def shows_falls(self) -> bool:
        """Whether it can tell a fallen fruitlet from a hidden one, which takes a depth map."""
        return self is not SizeSource.PHONE


@dataclass(frozen=True, slots=True)
class Sighting:
    """An observation of one fruitlet on one visit."""

    presence: Presence
    diameter_mm: float | None = None
    """Set if and only if `presence` is SIZED."""
    confidence: float = 1.0
    """The probability that this is the same fruitlet as on earlier visits."""
    sd_mm: float | None = None
    """The standard deviation of the diameter, or None if it is unknown."""
    source: SizeSource | None = field(default=None, compare=False)
    """The instrument that gave the diameter or the state, if that can differ from the block's."""
    is_circled: bool = False
    """Whether the diameter is that of a circle which a person fitted to a photo."""
    origin: str = field(default="", compare=False, repr=False)
    """Where a person can correct the size, such as "gala.csv, line 3", if its source says so."""

    @property
    def is_present(self) -> bool:
        """Whether the fruitlet was seen on the tree, with or without a size."""
        return self.presence in (Presence.SIZED, Presence.SEEN)


@dataclass(frozen=True)
class FruitletRecord:
    """All observations of one fruitlet of a tagged cluster."""

    tag_id: int
    fruitlet: str
    """The name within the cluster: "1", "2" and so on, or the name from the caliper table."""
    sightings: Mapping[date, Sighting]

    @property
    def seen_on(self) -> Sequence[tuple[date, Sighting]]:
        """The sightings in date order."""
        return sorted(self.sightings.items(), key=lambda entry: entry[0])

    @cached_property
    def first_days(self) -> Mapping[Presence, date]:
        """The first day on which it had each of its states."""
        return {seen.presence: day for day, seen in reversed(self.seen_on)}


def parse_fruit_number(name: str) -> int | None:
    """Return the number that a fruit name stands for, or None for a name such as `king`."""
    name = normalize_fruit_name(name)
    return int(name) if re.fullmatch(r"[1-9][0-9]{0,2}", name) else None


def normalize_fruit_name(text: str) -> str:
    """Normalize a fruitlet name, so that `fl3` (authors' workbooks) and `3.0` become `3`."""
    number = _NUMBERED.fullmatch(text.strip())
    return str(int(number[1])) if number else text.strip()


_NUMBERED = re.compile(r"(?:fl[._ ]?)?(\d{1,9})(?:\.0)?", re.ASCII | re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class ClusterCount:
    """A person's count of the fruitlets that one cluster has on the tree on one visit."""

    fruitlets: int
    is_chosen: bool = False
    """Whether the app chose the cluster for counting, so that it is part of a random sample."""


@dataclass(frozen=True)
class BlockRecord:
    """All tagged clusters of one variety of one orchard in one season."""

    name: str
    source: SizeSource
    visits: tuple[date, ...]
    """The dates in ascending order. A visit that takes several days has several dates."""
    visited: Mapping[date, frozenset[int]]
    """The tags measured on each visit, including clusters that have lost all their fruitlets."""
    fruitlets: tuple[FruitletRecord, ...]
    tree_of: Mapping[int, str] = field(default_factory=dict)
    """The tree label for each tag whose tree is known."""
    unanalyzed: Mapping[date, int] = field(default_factory=dict)
    """The number of clusters with stored but unanalyzed captures, by date."""
    undecided: Mapping[date, int] = field(default_factory=dict)
    """The number of clusters whose scan has views but no outcome, by date."""
    methods: Mapping[tuple[int, date], frozenset[Hashable]] = field(default_factory=dict)
    """The networks and methods that analyzed each scan's views, by tag and day."""
    disputed: frozenset[tuple[int, date]] = frozenset()
    """The scans about which two crews disagree, or whose visit is only partly recalibrated."""
    counts: Mapping[tuple[int, date], ClusterCount] = field(default_factory=dict)
    """The counts at the tree, by tag and day."""
    unaided: Mapping[tuple[int, date], int | None] = field(default_factory=dict)
    """As in `FruitletList`, by tag and day. A list that is not here has had no repair."""
    empty_scans: frozenset[tuple[int, date]] = frozenset()
    """The tag and day of each empty or ambiguous scan that nobody has called bare."""
    is_numbered: bool = field(default=True, compare=False)
    """False if the fruitlets have no names, and so are matched by size rank."""
    trees: Mapping[str, Tree] = field(default_factory=dict, compare=False)
    """The sampled trees by their labels, if more than those is known."""
    cluster_of: Mapping[int, int] = field(default_factory=dict)
    """The number that a table gave to each cluster whose tag fieldcam made up."""

    @cached_property
    def sized(self) -> Mapping[tuple[int, date], Set[str]]:
        """The names of the fruitlets that have a size, by tag and day."""
        names: dict[tuple[int, date], set[str]] = {}
        for fruitlet in self.fruitlets:
            for day, seen in fruitlet.sightings.items():
                if seen.diameter_mm is not None:
                    names.setdefault((fruitlet.tag_id, day), set()).add(fruitlet.fruitlet)
        return names

    def get_tree(self, tag_id: int) -> Tree:
        """Return a cluster's tree, which has no name if it is unknown."""
        label = self.tree_of.get(tag_id, "")
        return self.trees.get(label) or Tree(label)

    def get_cluster(self, tag_id: int) -> int:
        """Return the number by which the user knows a cluster."""
        return self.cluster_of.get(tag_id, tag_id)

    def name_cluster(self, tag_id: int) -> str:
        """Return a name such as "14 of tree 5", for a cluster whose number is not unique."""
        return f"{self.get_cluster(tag_id)} of tree {self.tree_of.get(tag_id, '?')}"

    def restrict_to(self, tags: Set[int]) -> BlockRecord:
        """Return the block restricted to the given clusters."""
        return replace(
            self,
            visited={day: frozenset(visited & tags) for day, visited in self.visited.items()},
            fruitlets=tuple(fruitlet for fruitlet in self.fruitlets if fruitlet.tag_id in tags),
            empty_scans=frozenset(scan for scan in self.empty_scans if scan[0] in tags),
        )
