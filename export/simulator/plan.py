"""Growth plans of simulated blocks.

Plans contain only numbers, not geometry. Everything follows from the block's seed, so a block can
be recreated from the seed stored with its captures.
"""

from dataclasses import dataclass, replace

import numpy as np

from export.simulator.cameras import CameraPreset

EARLY_DAYS = 2.0
"""Growth rates are unimodal before this day and bimodal after it."""
FIRST_TAG_ID = 8


@dataclass(frozen=True, slots=True)
class FruitletPlan:
    """The growth of one fruitlet over a season."""

    id: int
    first_diameter_mm: float
    """Equatorial diameter on day 0."""
    early_rate_mm_per_day: float
    late_rate_mm_per_day: float
    persists: bool
    falls_on_day: float
    """Infinite for a fruitlet that never falls."""
    elongation: float
    """The length divided by the diameter once it is a ball, at least 1."""

    def diameter_mm(self, day: float) -> float:
        """Return the equatorial diameter on a day, ignoring whether the fruitlet has fallen."""
        early = min(day, EARLY_DAYS)
        late = max(day - EARLY_DAYS, 0.0)
        grown = early * self.early_rate_mm_per_day + late * self.late_rate_mm_per_day
        return self.first_diameter_mm + grown

    def is_present(self, day: float) -> bool:
        """Return whether the fruitlet is still on the tree on a day."""
        return day < self.falls_on_day


@dataclass(frozen=True, slots=True)
class ClusterPlan:
    """A tagged cluster's fruitlets and the seed of its shape."""

    tag_id: int
    seed: int
    fruitlets: tuple[FruitletPlan, ...]
    is_crowded: bool = False
    """Whether other spurs are only 60 to 90 mm away, and the tag may hang on any side."""


@dataclass(frozen=True, slots=True)
class BlockPlan:
    """The tagged clusters of one variety of one orchard in one season."""

    seed: int
    clusters: tuple[ClusterPlan, ...]
    camera: CameraPreset = CameraPreset.FLASH_RIG

    @classmethod
    def plan(cls, seed: int, clusters: int, variety: Variety | None = None) -> BlockPlan:
        """Generate a simulated block's clusters and each fruitlet's growth from a seed.

        A random variety is used if none is given.
        """
        rng = np.random.default_rng([seed, 1])
        drawn = Variety.draw(rng)
        variety = variety or drawn
        seeds = rng.integers(1, 2**31, clusters)
        return cls(
            seed,
            tuple(
                ClusterPlan(
                    FIRST_TAG_ID + i, int(s), _draw_fruitlets(np.random.default_rng(s), variety)
                )
                for i, s in enumerate(seeds)
            ),
        )

    def crowd(self, every: int = 1) -> BlockPlan:
        """Return the block with close neighbors and tags on any side, at every nth cluster."""
        crowded = (
            replace(each, is_crowded=n % every == 0) for n, each in enumerate(self.clusters, 1)
        )
        return replace(self, clusters=tuple(crowded))


@dataclass(frozen=True, slots=True)
class Variety:
    """The parameters shared by a block's fruitlets in one season."""

    mean_diameter_mm: float
    persist_fraction: float
    elongation: float

    @classmethod
    def draw(cls, rng: np.random.Generator) -> Variety:
        """Randomly choose an apple variety's fruitlet size, persistence and shape."""
        return cls(rng.uniform(6.5, 11.5), rng.uniform(0.28, 0.55), rng.uniform(1.03, 1.15))


def _draw_fruitlets(rng: np.random.Generator, variety: Variety) -> tuple[FruitletPlan, ...]:
    """Randomly generate growth plans for a cluster of 3 to 7 fruitlets, king fruit first."""
    count = int(rng.choice([3, 4, 5, 6, 7], p=[0.12, 0.22, 0.32, 0.22, 0.12]))
    mean_mm = variety.mean_diameter_mm * rng.lognormal(0.0, 0.12)
    return tuple(
        _draw_fruitlet(rng, variety, i, mean_mm * (1.15 if i == 0 else 1.0)) for i in range(count)
    )


def _draw_fruitlet(
    rng: np.random.Generator, variety: Variety, index: int, mean_mm: float
) -> FruitletPlan:
    """Randomly generate one fruitlet's growth plan around the diameter `mean_mm`.

    Index 0 is the king fruit, which is larger and persists more often.
    """
    persists = bool(rng.random() < variety.persist_fraction + (0.2 if index == 0 else -0.04))
    size_factor = rng.lognormal(0.04 if persists else -0.06, 0.13)
    early = rng.normal(0.68 if persists else 0.42, 0.2)
    # A fruitlet that is about to drop stalls, and some shrivel.
    late = rng.normal(0.8, 0.17) if persists else rng.normal(0.08, 0.08)
    falls = np.inf if persists or rng.random() < 0.55 else rng.uniform(1.0, 8.0)
    return FruitletPlan(
        id=index,
        first_diameter_mm=float(np.clip(mean_mm * size_factor, 4.0, 17.0)),
        early_rate_mm_per_day=float(np.clip(early, 0.0, 1.2)),
        late_rate_mm_per_day=float(np.clip(late, 0.3 if persists else -0.2, 1.2)),
        persists=persists,
        falls_on_day=float(falls),
        elongation=float(max(1.0, rng.normal(variety.elongation, 0.025))),
    )
