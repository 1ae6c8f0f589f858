"""The truth of a simulated season: the fruit on the trees, and what the crews did about it.

This module imports nothing from fieldcam, so that a bug cannot be in both the app and its truth.
"""

import math
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import date, timedelta
from enum import Enum, auto
from random import Random

FIRST_DAY = date(2026, 5, 21)
BLOOM_CLUSTERS = 100
LARGE_BLOCK_EVERY, LARGE_BLOCK_CLUSTERS = 4, 40
"""The last of every so many seeds has a block that is large enough for advice."""
FULL_SAMPLE_EVERY, FULL_SAMPLE_CLUSTERS = 2 * LARGE_BLOCK_EVERY, 70
"""Half of those have as many clusters as the season guide asks for."""
HEAVY_DROP_EVERY = 4 * LARGE_BLOCK_EVERY
"""Such a block has everything that makes a light crop look heavy, which chance rarely combines."""
VISIT_INTERVAL_DAYS = 4
SAME_SIZE_MM = 1e-4
PLACES_MM = (0, -4, -9), (17, -7, 3), (6, 15, 8), (-13, 10, -5), (-16, -9, 6)
"""The centers of a cluster's fruitlets, relative to its spur."""
CROP_RATIOS = 0.89, 0.89, 1.0, 1.35, 1.6
"""The true crop load over the target. Most are just beyond a limit of right advice."""
CLEAR_CROP_RATIOS = 0.6, 1.6
"""A large block then gets these targets too, for which a working app gives advice."""
STRIPPED_FRACTIONS = 0.12, 0.35
"""The fraction of the clusters that lose all fruit, in a normal drop and in a heavy one."""
NEIGHBOR_FRACTIONS = 0.3, 0.9
FOREIGN_TAG = 500
"""A tag of the block in the next row."""


class Behavior(Enum):
    """An action or a fault that a seed can switch on."""

    GLANCE = auto()
    """The aim rests on any cluster, or on one in the next block."""
    BROKEN_LOOP = auto()
    PHOTOS = auto()
    BLURRED_PHOTO = auto()
    RETAKE = auto()
    EXTRA_PHOTO = auto()
    """The crew returns to a measured cluster, takes a photo, and discards it."""
    EARLY_CORRECTION = auto()
    """The crew corrects a list, and then retakes, replaces or withdraws its views."""
    SKIP = auto()
    NEXT_DAY = auto()
    UNDO = auto()
    """This includes Redo, stray touches on the picture, and keys pressed by mistake."""
    COUNT = auto()
    CALIPERS = auto()
    SHEET_BESIDE_PHOTOS = auto()
    """The crew checks the camera with calipers, under its own numbers."""
    LATE_ANSWER = auto()
    NO_ANSWER = auto()
    NO_QUESTION_ANSWERED = auto()
    TWO_CREWS = auto()
    TYPO = auto()
    """A crew ends its day with a wrong caliper size, which the other corrects after the sync."""
    UNPLUG = auto()
    """The camera is unplugged during a loop, or only stops sending frames."""
    FULL_DISK = auto()
    LAG = auto()
    """Results come late, and a pass meets a slow disk, a stalled camera or a covered lens."""
    FAILED_ANALYSIS = auto()
    NO_FRUIT = auto()
    HIDDEN_FRUITLET = auto()
    """No view detects it. In some cases, a person can still see it and measure it."""
    LEAF = auto()
    NEIGHBORS = auto()
    RESTART = auto()
    """On the second visit, the computer may also start with the first one's date."""
    MOVED_TAG = auto()
    WRONG_FIRST_VISIT = auto()
    REPEATED_IMPORT = auto()
    SPLIT_IMPORT = auto()
    CANCELED_IMPORT = auto()
    REPLACED_IMPORT = auto()
    WITHDRAWN_IMPORT = auto()
    WARNED_IMPORT = auto()
    BLIND_CONFIRMATION = auto()
    """The crew presses the large button without comparing the list with the tree."""
    EARLIER_CHECK = auto()
    """The crew checks the list of an earlier visit."""
    REPROCESSING = auto()


LARGE_BLOCK_BEHAVIORS = {
    Behavior.NO_FRUIT,
    Behavior.LATE_ANSWER,
    Behavior.NO_ANSWER,
    Behavior.NO_QUESTION_ANSWERED,
    Behavior.SKIP,
    Behavior.NEXT_DAY,
    Behavior.BLIND_CONFIRMATION,
    Behavior.EARLIER_CHECK,
    Behavior.WRONG_FIRST_VISIT,
}
"""Those that can bias the advice. The others would only make a large block slow."""


class Equipment(Enum):
    """How a season's views reach the app."""

    WALK = auto()
    STEREO_VIDEOS = auto()
    PHONE = auto()


class Expected(Enum):
    """What a cluster's scan should amount to, after what the crews did."""

    TO_DO = auto()
    MEASURED = auto()
    BARE = auto()
    SKIPPED = auto()


class TrackerError(Enum):
    """An error that the views alone cannot always prevent, with its limit in a range of seeds.

    The limit is a fraction of the scans of the clusters that are hard to track.
    """

    WRONG_RATE = "a wrong growth rate", 0.02
    FALSE_ROW = "a row of another cluster, or one fruitlet in two rows", 0.02
    MISSED_FRUIT = "no size for a visible fruitlet", 0.01
    QUESTION = "a needless question", 0.04

    def __init__(self, label: str, limit: float) -> None:
        self.label = label
        self.limit = limit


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
ScanKey = tuple[int, date]
"""A tag and a day."""


@dataclass
class Orchard:
    """One seed's block, with the record against which the app is checked."""

    seed: int
    story: list[str] = field(default_factory=list)
    expected: dict[ScanKey, Expected] = field(default_factory=dict)
    hidden: dict[ScanKey, set[Fruit]] = field(default_factory=dict)
    """The fruitlets that any view of a scan did not show."""
    repaired: set[ScanKey] = field(default_factory=set)
    shared: set[ScanKey] = field(default_factory=set)
    """The scans on which two crews worked without knowing of each other."""
    counted: dict[ScanKey, int] = field(default_factory=dict)
    mistaken: dict[ScanKey, tuple[Fruit, ...]] = field(default_factory=dict)
    """The fruit that a first visit took for the tag's cluster, which nobody noticed."""
    denied: set[ScanKey] = field(default_factory=set)
    """The scans that a crew has marked as of another cluster, on a later visit."""
    errors: dict[TrackerError, set[ScanKey]] = field(default_factory=lambda: defaultdict(set))

    def __post_init__(self) -> None:
        self.rng = rng = Random(self.seed)
        self.is_large = (self.seed + 1) % LARGE_BLOCK_EVERY == 0
        (self.equipment,) = rng.choices(list(Equipment), (11, 4, 5))
        self.behaviors = {behavior for behavior in Behavior if rng.random() < 0.5}
        visits = 3 if rng.random() < 0.3 else 2
        self.visits = [FIRST_DAY + timedelta(VISIT_INTERVAL_DAYS * k) for k in range(visits)]
        count = rng.choice((4, 4, 4, 5, 5, 6, 8))
        if self.is_large:
            is_full = (self.seed + 1) % FULL_SAMPLE_EVERY == 0
            count = FULL_SAMPLE_CLUSTERS if is_full else LARGE_BLOCK_CLUSTERS
            self.behaviors &= LARGE_BLOCK_BEHAVIORS
            self.behaviors |= {Behavior.COUNT, Behavior.HIDDEN_FRUITLET, Behavior.NEIGHBORS}
        stripped_fraction = rng.choice(STRIPPED_FRACTIONS)
        neighbor_fraction = rng.choice(NEIGHBOR_FRACTIONS)
        crop_ratio = rng.choice(CROP_RATIOS)
        if (self.seed + 1) % HEAVY_DROP_EVERY == 0:
            stripped_fraction = max(STRIPPED_FRACTIONS)
            neighbor_fraction = max(NEIGHBOR_FRACTIONS)
            crop_ratio = min(CROP_RATIOS)
            self.behaviors.add(Behavior.NO_QUESTION_ANSWERED)
        self.clusters: dict[int, list[Fruit]] = {}
        self.neighbors: dict[int, tuple[Fruit, ...]] = {}
        for tag_id in range(10, 10 + count):
            self.clusters[tag_id] = self._grow_cluster(rng.random() < stripped_fraction)
            if self.happens(Behavior.NEIGHBORS, neighbor_fraction):
                self.neighbors[tag_id] = self.grow_stranger(rng.uniform(55, 85))
        self.target = self.compute_crop_load() / crop_ratio

    def _grow_cluster(self, is_stripped: bool) -> list[Fruit]:
        rng = self.rng
        stripped_on = rng.choice(self.visits[1:]) if is_stripped else date.max
        cluster = []
        for index in range(rng.randint(4, 5)):
            is_growing = index < 2 or rng.random() < 0.3
            rate = rng.uniform(0.65, 0.75) if is_growing else 0.0
            falls_on = stripped_on
            if index == 3 and not is_growing and rng.random() < 0.5:
                falls_on = min(falls_on, rng.choice(self.visits[1:]))
            first_mm = 9.0 - 0.8 * index + rng.uniform(0, 0.2)
            cluster.append(Fruit(PLACES_MM[index], first_mm, rate, falls_on))
        return cluster

    def grow_stranger(self, distance_mm: float) -> tuple[Fruit, ...]:
        """Return the fruit of an untagged spur, whose sizes are like those of the tagged ones."""
        rng = self.rng
        angle_rad = rng.uniform(0, math.tau)
        spur_mm = distance_mm * math.cos(angle_rad), distance_mm * math.sin(angle_rad), 0.0
        count = rng.randint(2, 5)
        fruit: list[Fruit] = []
        while len(fruit) < count:
            center_mm = tuple(rng.gauss(along_mm, 10) for along_mm in spur_mm)
            if all(math.dist(center_mm, other.center_mm) > 14 for other in fruit):
                fruit.append(Fruit(center_mm, rng.uniform(5.8, 9.2), rng.choice((0.0, 0.7))))
        return tuple(fruit)

    def happens(self, behavior: Behavior, probability: float = 0.2) -> bool:
        """Draw whether a behavior occurs now, which it never does if it is switched off."""
        return behavior in self.behaviors and self.rng.random() < probability

    def list_fruit(self, tag_id: int, day: date) -> list[Fruit]:
        """Return the fruitlets that are on the tree."""
        return [fruit for fruit in self.clusters[tag_id] if day < fruit.falls_on]

    def list_objects(self, tag_id: int) -> list[Fruit]:
        """Return everything that a view of a tag can show."""
        mistaken = (fruit for (tag, _), fruit in self.mistaken.items() if tag == tag_id)
        strangers = *self.neighbors.get(tag_id, ()), *next(mistaken, ())
        return [*self.clusters[tag_id], LEAF, *OTHER_CLUSTER, *strangers]

    def is_hard(self, tag_id: int) -> bool:
        """Return whether even a perfect tracker could err on a cluster.

        It could if a neighbor is in view, if the first visit was of another cluster, or if one
        fruitlet came into view and another left it.
        """
        if tag_id in self.neighbors or any(tag == tag_id for tag, _ in self.mistaken):
            return True
        hidden = {
            fruit for (tag, _), some in self.hidden.items() if tag == tag_id for fruit in some
        }
        falling = {fruit for fruit in self.clusters[tag_id] if fruit.falls_on != date.max}
        return bool(hidden) and len(hidden | falling) > 1

    def record_error(self, error: TrackerError, tag_id: int, day: date, message: str) -> None:
        """Count an error of a cluster that is hard to track. For any other, raise the message."""
        assert self.is_hard(tag_id), message
        self.errors[error].add((tag_id, day))

    def get_expected(self, tag_id: int, day: date) -> Expected:
        """Return what a scan should amount to. A cluster that was called bare stays bare."""
        if (tag_id, day) in self.expected:
            return self.expected[tag_id, day]
        return Expected.BARE if self.was(Expected.BARE, tag_id, day) else Expected.TO_DO

    def was(self, wanted: Expected, tag_id: int, before: date) -> bool:
        """Return whether any earlier scan of a cluster had this outcome."""
        days = (day for tag, day in self.expected if tag == tag_id and day < before)
        return any(self.expected[tag_id, day] is wanted for day in days)

    def compute_crop_load(self) -> float:
        """Return the fruit per tree that are still growing on the last visit."""
        day = self.visits[-1]
        on_trees = [fruit for tag_id in self.clusters for fruit in self.list_fruit(tag_id, day)]
        growing = sum(fruit.rate_mm_per_day > 0 for fruit in on_trees)
        return BLOOM_CLUSTERS * growing / len(self.clusters)
