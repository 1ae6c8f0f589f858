"""From the set of fruitlets to fruit on a tree, and whether that is what was wanted."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from statistics import mean, median_low
from typing import Self

from fieldcam.growth.by_sizes.forecast import SizeForecast
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.resampling import Interval, interval90
from fieldcam.growth.warnings.warning import Warning
from fieldcam.values import Setting
from fieldcam.words import span

FRUITLETS_PER_BLOOM_CLUSTER = 5
"""What growers reckon with when they speak of a tree's potential (Malusim, Cornell)."""
ODD_TIMES = 3.0
"""A tree that differs from the median one by so many times may be a slip of point or unit."""


class CropVerdict(StrEnum):
    """The forecast against the target."""

    TOO_MANY = "too_many"
    """The whole interval lies above the target: thin again."""
    ON_TARGET = "on_target"
    """The interval holds the target."""
    TOO_FEW = "too_few"
    """The whole interval lies below the target: stop thinning."""


_AGAINST_TARGET = {
    CropVerdict.TOO_MANY: "more than the target of {:g}: thin again",
    CropVerdict.ON_TARGET: "the target of {:g} is within reach, so wait",
    CropVerdict.TOO_FEW: "fewer than the target of {:g}: do not thin any more",
}


@dataclass(frozen=True, slots=True)
class CropPlan:
    """What the grower counted and wants, per tree."""

    bloom_clusters: float
    """Mean flower clusters of a tree, all of them, not only the tagged."""
    target_fruit: float | None = None
    trunk_cm2: float | None = None
    """Cross-section of the mean trunk."""
    price_per_fruit: float | None = None
    doubts: tuple[Warning, ...] = ()
    """About single trees that went into the means."""

    @classmethod
    def of(
        cls, trees: Sequence[Mapping[Setting, float]], wanted: Mapping[Setting, float]
    ) -> Self | None:
        """For the mean of some trees; None where nobody counted their flower clusters.

        A target for each tree goes before one for each cm2 of its trunk.
        """
        bloom, girths_mm = _measured(trees)
        if not any(bloom):
            return None
        area = mean(map(trunk_cm2, girths_mm)) if girths_mm else None
        target = wanted.get(Setting.TARGET_FRUIT_PER_TREE)
        density = wanted.get(Setting.TARGET_FRUIT_PER_CM2)
        if target is None and density is not None and area is not None:
            target = density * area
        return cls(
            mean(bloom), target, area, wanted.get(Setting.PRICE_PER_FRUIT), tuple(odd_trees(trees))
        )


def odd_trees(trees: Sequence[Mapping[Setting, float]]) -> Iterator[Warning]:
    """They count all the same: a tree may be replanted. Few flowers are usual in an off year."""
    bloom, girths_mm = _measured(trees)
    for girth_mm in sorted(set(girths_mm)):
        if not 1 / ODD_TIMES < girth_mm / (usual := median_low(girths_mm)) < ODD_TIMES:
            told = f"A trunk is {girth_mm / 10:.1f} cm around, others {usual / 10:.1f}"
            yield Warning("odd_trunk", f"{told}: is that right?")
    if any(bloom) and max(bloom) > ODD_TIMES * (usual := median_low(filter(None, bloom))):
        told = f"A tree has {max(bloom):g} flower clusters, others {usual:g}"
        yield Warning("odd_bloom", f"{told}: is that right?")


def _measured(trees: Sequence[Mapping[Setting, float]]) -> Iterator[list[float]]:
    """Flower clusters, then girths in mm, of the trees of which they are known."""
    for name in (Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM):
        yield [tree[name] for tree in trees if name in tree]


def trunk_cm2(girth_mm: float) -> float:
    """Cross-section of a round trunk."""
    return girth_mm**2 / (4 * math.pi) / 100


@dataclass(frozen=True, slots=True)
class CropForecast:
    """Fruit per tree."""

    plan: CropPlan
    fruit: float
    interval90_fruit: Interval | None
    """None where one cluster is all that is known: it says nothing of the other ones."""
    fruit_by_potential: float
    """The set times FRUITLETS_PER_BLOOM_CLUSTER for each bloom cluster, as Malusim shows it;
    too high where clusters carry fewer."""
    spray_pending: bool = False
    """A spray had not yet shown its effect when the fruit was measured."""

    @property
    def verdict(self) -> CropVerdict | None:
        """None without a target, or without an interval."""
        target, interval = self.plan.target_fruit, self.interval90_fruit
        return None if target is None or interval is None else verdict_of(interval, target)

    @property
    def against_target(self) -> str:
        """The verdict for the end of a sentence; empty without one."""
        if self.verdict is None:
            return ""
        told = _AGAINST_TARGET[self.verdict].format(round(self.plan.target_fruit or 0.0, 1))
        if self.spray_pending and self.verdict is CropVerdict.TOO_MANY:
            told += " only if that holds once the last spray has worked"
        return f"{told}; but check the odd tree first" if self.plan.doubts else told

    @property
    def per_cm2(self) -> str:
        """Fruit for each cm2 of the trunk, in words; empty where no trunk was measured."""
        area = self.plan.trunk_cm2
        if area is None:
            return ""
        told = f"{self.fruit / area:.1f} fruit per cm\N{SUPERSCRIPT TWO} of trunk"
        if self.interval90_fruit is None:
            return told
        low, high = self.interval90_fruit
        return f"{told} ({span((low / area, high / area), '.1f')})"

    @property
    def off_target(self) -> str:
        """What lies between forecast and target, in fruit and in money; empty without a target."""
        target, interval = self.plan.target_fruit, self.interval90_fruit
        if target is None or interval is None:
            return ""
        low, high = (_over(end - target) for end in interval)
        told = f"{_over(self.fruit - target)} the target ({low} to {high})"
        if (price := self.plan.price_per_fruit) is None:
            return told
        money = abs(round(self.fruit - target)) * price
        return f"{told}, worth {money:.2f} a tree at {price:g} each"


def verdict_of(fruit: Interval, target: float) -> CropVerdict:
    """Of what a tree may carry against what it should."""
    low, high = fruit
    if low > target:
        return CropVerdict.TOO_MANY
    return CropVerdict.TOO_FEW if high < target else CropVerdict.ON_TARGET


def _over(fruit: float) -> str:
    return f"{abs(fruit):.0f} {'over' if fruit >= 0 else 'under'}"


def crop_by_sizes(found: SizeForecast, plan: CropPlan) -> CropForecast | None:
    """The same where nobody followed the fruitlets; None while these are undecided."""
    if found.undecided:
        return None
    fruit = plan.bloom_clusters * found.persist_per_cluster
    return CropForecast(
        plan,
        fruit=fruit,
        interval90_fruit=interval90(plan.bloom_clusters * found.resampled_per_cluster, fruit),
        fruit_by_potential=plan.bloom_clusters * FRUITLETS_PER_BLOOM_CLUSTER * found.set_pct / 100,
    )


def crop_forecast(found: Forecast, plan: CropPlan) -> CropForecast:
    """Bloom clusters of a tree times persisting fruitlets of a tagged cluster.

    That needs no guess how many fruitlets a cluster carries; clusters that lost all of
    theirs count. Fruitlets not seen, new or ignored persist as often as the others.
    """
    clusters = len({each.fruitlet.tag_id for each in found.fruitlets})
    share = found.set_pct / 100.0
    fruit = plan.bloom_clusters * share * len(found.fruitlets) / clusters
    resampled = plan.bloom_clusters * found.resampled.persist_per_cluster
    return CropForecast(
        plan,
        fruit=fruit,
        interval90_fruit=interval90(resampled, fruit) if found.judged_clusters > 1 else None,
        fruit_by_potential=plan.bloom_clusters * FRUITLETS_PER_BLOOM_CLUSTER * share,
    )
