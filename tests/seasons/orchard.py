"""The truth of a simulated season: the fruit on the trees, and what the crews did about it."""

from dataclasses import dataclass, field
from datetime import date, timedelta
from enum import Enum, auto
from random import Random

from support.factories.clusters import FIRST_DAY, RING

BLOOM_CLUSTERS = 100
LARGE_BLOCK_EVERY, LARGE_BLOCK_CLUSTERS = 50, 70
"""The last of every so many seeds has a block that is large enough for advice."""
VISIT_INTERVAL_DAYS = 4
SAME_SIZE_MM = 1e-4


class Behavior(Enum):
    """An action or a fault that a seed can switch on."""

    GLANCE = auto()
    BROKEN_LOOP = auto()
    PHOTOS = auto()
    RETAKE = auto()
    SKIP = auto()
    NEXT_DAY = auto()
    UNDO = auto()
    COUNT = auto()
    CALIPERS = auto()
    LATE_ANSWER = auto()
    NO_ANSWER = auto()
    TWO_CREWS = auto()
    UNPLUG = auto()
    FULL_DISK = auto()
    LAG = auto()
    FAILED_ANALYSIS = auto()
    NO_FRUIT = auto()
    HIDDEN_FRUITLET = auto()
    LEAF = auto()
    RESTART = auto()
    MOVED_TAG = auto()
    REPEATED_IMPORT = auto()
    SPLIT_IMPORT = auto()
    CANCELED_IMPORT = auto()
    REPLACED_IMPORT = auto()
    WITHDRAWN_IMPORT = auto()


class Expected(Enum):
    """What a cluster's scan should amount to, after what the crews did."""

    TO_DO = auto()
    MEASURED = auto()
    BARE = auto()
    SKIPPED = auto()


@dataclass(frozen=True, slots=True)
class Fruit:
    """A fruitlet, or a leaf that looks like one. Its exact size on any day identifies it."""

    center_mm: tuple[float, ...]
    first_mm: float
    rate_mm_per_day: float = 0.0
    falls_on: date = date.max

    def get_size_mm(self, day: date) -> float:
        return self.first_mm + self.rate_mm_per_day * (day - FIRST_DAY).days

    def has_size(self, size_mm: float | None, day: date) -> bool:
        return size_mm is not None and abs(self.get_size_mm(day) - size_mm) < SAME_SIZE_MM


LEAF = Fruit((3.0, -22.0, 6.0), 4.3)
OTHER_CLUSTER = tuple(
    Fruit((11.0 * index - 28, 26.0 * (index % 2) - 13, 20.0 * (index % 3) - 20), 3.1 + index / 10)
    for index in range(6)
)
"""The cluster that a moved tag hangs on. No fruitlet can have shrunk to these sizes."""


@dataclass
class Orchard:
    """One seed's block, with the record against which the app is checked."""

    seed: int
    story: list[str] = field(default_factory=list)
    expected: dict[tuple[int, date], Expected] = field(default_factory=dict)
    hidden: dict[tuple[int, date], set[Fruit]] = field(default_factory=dict)
    """The fruitlets that any view of a scan did not show."""
    repaired: set[tuple[int, date]] = field(default_factory=set)
    counted: dict[tuple[int, date], int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.rng = rng = Random(self.seed)
        self.is_large = (self.seed + 1) % LARGE_BLOCK_EVERY == 0
        self.is_filmed = not self.is_large and rng.random() < 0.4
        self.behaviors = {behavior for behavior in Behavior if rng.random() < 0.5}
        visits = 3 if rng.random() < 0.3 and not self.is_large else 2
        self.visits = [FIRST_DAY + timedelta(VISIT_INTERVAL_DAYS * k) for k in range(visits)]
        count = rng.choice((4, 4, 4, 5, 5, 6, 8))
        if self.is_large:
            count = LARGE_BLOCK_CLUSTERS
            self.behaviors &= {Behavior.NO_FRUIT, Behavior.LATE_ANSWER, Behavior.SKIP}
            self.behaviors |= {Behavior.COUNT, Behavior.HIDDEN_FRUITLET}
        self.clusters = {tag_id: self._grow_cluster() for tag_id in range(10, 10 + count)}

    def _grow_cluster(self) -> list[Fruit]:
        rng = self.rng
        stripped_on = rng.choice(self.visits[1:]) if rng.random() < 0.12 else date.max
        cluster = []
        for index in range(rng.randint(4, 5)):
            is_growing = index < 2 or rng.random() < 0.3
            rate = rng.uniform(0.65, 0.75) if is_growing else 0.0
            falls_on = stripped_on
            if index == 3 and not is_growing and rng.random() < 0.5:
                falls_on = min(falls_on, rng.choice(self.visits[1:]))
            first_mm = 9.0 - 0.8 * index + rng.uniform(0, 0.2)
            cluster.append(Fruit(tuple(RING[index]), first_mm, rate, falls_on))
        return cluster

    def happens(self, behavior: Behavior, probability: float = 0.2) -> bool:
        """Draw whether a behavior occurs now, which it never does if it is switched off."""
        return behavior in self.behaviors and self.rng.random() < probability

    def list_fruit(self, tag_id: int, day: date) -> list[Fruit]:
        """Return the fruitlets that are on the tree."""
        return [fruit for fruit in self.clusters[tag_id] if day < fruit.falls_on]

    def choose_hidden(self, tag_id: int) -> Fruit:
        """Return the one fruitlet of a cluster that leaves can hide: the first to fall, if any is.

        If one fruitlet disappears as another appears, the tracker often takes them for one. That
        is a limit of the matching, and this simulation tests the bookkeeping.
        """
        return min(self.clusters[tag_id][1:], key=lambda fruit: fruit.falls_on)

    def identify(self, tag_id: int, day: date, size_mm: float | None) -> Fruit | None:
        """Return what had this size under a tag on a day, or None if nothing had."""
        candidates = *self.clusters[tag_id], LEAF, *OTHER_CLUSTER
        return next((fruit for fruit in candidates if fruit.has_size(size_mm, day)), None)

    def get_expected(self, tag_id: int, day: date) -> Expected:
        """Return what a scan should amount to. A cluster that was called bare stays bare."""
        if (tag_id, day) in self.expected:
            return self.expected[tag_id, day]
        return Expected.BARE if self.was(Expected.BARE, tag_id, day) else Expected.TO_DO

    def was(self, wanted: Expected, tag_id: int, before: date) -> bool:
        """Return whether any earlier scan of a cluster had this outcome."""
        days = (day for tag, day in self.expected if tag == tag_id and day < before)
        return any(self.expected[tag_id, day] is wanted for day in days)

    def compute_crop_load(self, day: date) -> float:
        """Return the fruit per tree that are growing on a day."""
        on_trees = [fruit for tag_id in self.clusters for fruit in self.list_fruit(tag_id, day)]
        growing = sum(fruit.rate_mm_per_day > 0 for fruit in on_trees)
        return BLOOM_CLUSTERS * growing / len(self.clusters)
