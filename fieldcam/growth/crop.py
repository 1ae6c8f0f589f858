"""Converting predicted fruit set into crop load (fruit per tree)."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import mean, median_low
from typing import Self

from fieldcam.growth.bootstrap import Interval, interval90, widen_to_one_cluster
from fieldcam.growth.forecast import (
    Forecast,
    compute_fruitlets_per_cluster,
    estimate_persistence,
    impute_persisting,
)
from fieldcam.growth.untagged import SizeForecast
from fieldcam.growth.warnings import ForecastWarning, OddBloom, OddTrunk
from fieldcam.types import Setting

FRUITLETS_PER_BLOOM_CLUSTER = 5
"""The convention behind a tree's "potential" crop in Malusim (Cornell)."""
UNUSUAL_FACTOR = 3.0
"""A tree that differs from the median tree by this factor may have a mistyped value."""

TreeSettings = Mapping[Setting, float]


@dataclass(frozen=True, slots=True)
class CropPlan:
    """The grower's bloom count and target, for the average tree."""

    bloom_clusters: float
    """Flower clusters per tree: all of them, not only the tagged ones."""
    target_fruit: float | None = None
    trunk_cm2: float | None = None
    """Trunk cross-sectional area (TCSA)."""
    price_per_fruit: float | None = None
    warnings: tuple[ForecastWarning, ...] = ()
    """Warnings about unusual trees that went into the averages."""
    typical: "CropPlan | None" = None
    """The same plan with each unusual value replaced by the median; None if there is none."""

    @classmethod
    def from_trees(
        cls, trees: Sequence[TreeSettings], wanted: TreeSettings, peers: Sequence[TreeSettings] = ()
    ) -> Self | None:
        """Average some trees into a plan, or return None if none has a bloom count.

        Args:
            trees: The bloom count and trunk girth of each tree, where known.
            wanted: The target and price. A target per tree takes precedence over one per cm² TCSA.
            peers: The trees that decide which values are unusual; by default `trees`.
        """
        plan = cls._average(trees, wanted)
        typical = [_with_typical_values(tree, peers or trees) for tree in trees]
        if plan is None or typical == list(trees):
            return plan
        warnings = tuple(warn_unusual_trees(peers or trees))
        return replace(plan, warnings=warnings, typical=cls._average(typical, wanted))

    @classmethod
    def _average(cls, trees: Sequence[TreeSettings], wanted: TreeSettings) -> Self | None:
        """Build a crop plan from the trees' mean bloom count and trunk area, and the target.

        The result is None if no tree has a nonzero bloom count.
        """
        bloom = _values(trees, Setting.BLOOM_CLUSTERS_PER_TREE)
        if not any(bloom):
            return None
        girths_mm = _values(trees, Setting.TRUNK_GIRTH_MM)
        area = mean(map(trunk_cm2, girths_mm)) if girths_mm else None
        target = wanted.get(Setting.TARGET_FRUIT_PER_TREE)
        density = wanted.get(Setting.TARGET_FRUIT_PER_CM2)
        if target is None and density is not None and area is not None:
            target = density * area
        return cls(mean(bloom), target, area, wanted.get(Setting.PRICE_PER_FRUIT))


def warn_unusual_trees(trees: Sequence[TreeSettings]) -> Iterator[ForecastWarning]:
    """Yield a warning for each trunk girth or bloom count that is far from the other trees'."""
    for girth_mm, usual in _find_unusual(trees, Setting.TRUNK_GIRTH_MM).items():
        yield OddTrunk(girth_mm, usual)
    if bloom := _find_unusual(trees, Setting.BLOOM_CLUSTERS_PER_TREE):
        yield OddBloom(*max(bloom.items()))


def _values(trees: Sequence[TreeSettings], setting: Setting) -> list[float]:
    """Return one setting's value for each tree that has it."""
    return [tree[setting] for tree in trees if setting in tree]


def _find_unusual(trees: Sequence[TreeSettings], setting: Setting) -> dict[float, float]:
    """Map each tree's value of a setting that is far from the median to that median.

    Far means a factor of `UNUSUAL_FACTOR`. Low bloom counts are not unusual.
    """
    values = sorted(filter(None, _values(trees, setting)))
    if not values:
        return {}
    usual = median_low(values)
    # Few flowers are normal for a tree in its off year.
    lowest = 0 if setting is Setting.BLOOM_CLUSTERS_PER_TREE else usual / UNUSUAL_FACTOR
    return {value: usual for value in values if not lowest < value <= UNUSUAL_FACTOR * usual}


def _with_typical_values(tree: TreeSettings, peers: Sequence[TreeSettings]) -> TreeSettings:
    """Replace a tree's unusual bloom count or trunk girth with the median of its peers."""
    return dict(tree) | {
        setting: _find_unusual(peers, setting).get(tree[setting], tree[setting])
        for setting in (Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM)
        if setting in tree
    }


def trunk_cm2(girth_mm: float) -> float:
    """Return the cross-sectional area of a round trunk with this circumference."""
    return girth_mm**2 / (4 * math.pi) / 100


@dataclass(frozen=True, slots=True)
class CropForecast:
    """The predicted crop load, in fruit per tree."""

    plan: CropPlan
    fruit: float
    interval90_fruit: Interval | None
    """The 90% confidence interval; None if the forecast rests on one cluster."""
    fruit_by_potential: float
    """The crop load as Malusim computes it, assuming five fruitlets in every flower cluster."""

    def scaled(self, factor: float) -> Self:
        """Return the forecast with all crop loads multiplied by a factor."""
        interval = self.interval90_fruit
        return replace(
            self,
            fruit=self.fruit * factor,
            interval90_fruit=interval and (interval[0] * factor, interval[1] * factor),
            fruit_by_potential=self.fruit_by_potential * factor,
        )

    def with_plan(self, plan: CropPlan) -> Self:
        """Return the forecast for trees with another bloom count and target."""
        return replace(self.scaled(plan.bloom_clusters / self.plan.bloom_clusters), plan=plan)


def compute_untagged_crop(forecast: SizeForecast, plan: CropPlan) -> CropForecast | None:
    """Predict the fruit per tree of an untagged block from its bloom count.

    The result is None while the sizes do not yet separate persisting from dropping fruitlets.
    """
    if forecast.undecided:
        return None
    fruit = plan.bloom_clusters * forecast.persist_per_cluster
    return CropForecast(
        plan,
        fruit=fruit,
        interval90_fruit=interval90(plan.bloom_clusters * forecast.resampled_per_cluster, fruit),
        fruit_by_potential=plan.bloom_clusters
        * FRUITLETS_PER_BLOOM_CLUSTER
        * forecast.set_pct
        / 100,
    )


def compute_crop_forecast(forecast: Forecast, plan: CropPlan) -> CropForecast | None:
    """Compute the crop load of a tagged block, or return None if its fruit set is unknown.

    The crop load is the bloom count times the persisting fruitlets per tagged cluster, which needs
    no assumption about fruitlets per cluster. Clusters that lost all their fruit count. Fruitlets
    that could not be judged are assumed to persist as often as the others.
    """
    if forecast.set_pct is None:
        return None
    return _build_crop_forecast(forecast, plan, forecast.set_pct / 100.0, forecast.missing_factor)


def compute_imputed_crop(forecast: Forecast, plan: CropPlan) -> CropForecast | None:
    """Compute the crop load with imputed outcomes for the fruitlets that have no growth rate.

    See `estimate_persistence`. The interval makes no allowance for missing fruitlets being weak.
    The result is None if the fruit set is unknown.
    """
    if forecast.set_pct is None:
        return None
    persist, total = impute_persisting(forecast.fruitlets, estimate_persistence(forecast))
    return _build_crop_forecast(forecast, plan, persist / total, missing_factor=1.0)


def _build_crop_forecast(
    forecast: Forecast, plan: CropPlan, set_fraction: float, missing_factor: float
) -> CropForecast:
    """Scale an estimate of the block's fruit set to a crop load with its interval."""
    full_set = plan.bloom_clusters * compute_fruitlets_per_cluster(forecast.fruitlets)
    fruit = set_fraction * full_set
    interval = None
    if forecast.judged_clusters > 1:
        resampled = interval90(
            plan.bloom_clusters * forecast.resampled.persist_per_cluster, fruit, missing_factor
        )
        interval = widen_to_one_cluster(resampled, fruit, full_set, forecast.judged_clusters)
    by_potential = plan.bloom_clusters * FRUITLETS_PER_BLOOM_CLUSTER * set_fraction
    return CropForecast(plan, fruit, interval, by_potential)
