"""Fruit set prediction for untagged blocks from the size distributions of two walks.

The method follows the Fruitlet Size Distribution model of Michigan State University (T. Einhorn and
L. Hillmann; "A random approach for measuring fruitlets", Good Fruit Grower, 2024). Each walk
measures random clusters, and fruitlets that lag behind the largest will drop. The published rule
puts the cutoff at half the weight of the day's largest 10%. This module needs no cutoff, and
reports when the groups cannot yet be separated. docs/growth.md compares both on simulated blocks.

Each size on the second walk is a size from the first walk plus either about 0.8 mm/day or almost
nothing. The first walk therefore gives the shape of both groups, including sizing error. Only their
proportions and growth remain to be fitted, by expectation maximization (Dempster et al. 1977).
Sizes are binned, so each step takes a few Fourier transforms for all resamples at once.
"""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass

import numpy as np

from fieldcam.errors import InputError
from fieldcam.growth.by_sizes.groups import FAST, SLOW, SizeCounts, fit_groups
from fieldcam.growth.by_sizes.walked import RECOMMENDED_CLUSTERS, SizeSample
from fieldcam.growth.resampling import RESAMPLES, Interval, draw_cluster_weights, interval90
from fieldcam.values import Floats
from fieldcam.words import format_count

TOP_FRACTION = 0.1
"""The fraction of a day's largest fruitlets that the published rule uses as its reference."""
HALF_WEIGHT = 0.5 ** (1 / 3)
"""The diameter ratio of a fruitlet with half the weight."""
MIN_WALK_GAP_DAYS = 7
"""The minimum days between walks.

The published method uses about eight. After 4 to 6 days, the interval covered the truth in only 75%
of simulated blocks.
"""
MIN_CLUSTERS = 20
"""The minimum number of clusters per walk."""
MIN_SEPARATION_SD = 1.0
"""The minimum separation of the groups' mean sizes, in standard deviations of the first walk."""
MAX_INTERVAL_POINTS = 30.0
"""A wider interval, in percentage points, is uninformative."""
METHOD_SD = 0.017
"""The method's own error in the persisting fraction, whatever the sample size.

In simulated blocks, the bias ranges from -0.017 to 0.023 depending on the day of the first walk.
"""
_SEED = 21
_STEPS, _RESAMPLE_STEPS = 200, 30
"""The EM iterations for the full sample, and from that solution for each resample."""


@dataclass(frozen=True, slots=True, eq=False)
class SizeForecast:
    """The predicted fruit set from the size distributions of two walks."""

    before: SizeSample
    after: SizeSample
    set_pct: float
    """The percentage of the first walk's fruitlets that will persist."""
    resampled_pct: Floats
    """The (R,) bootstrap distribution of `set_pct`."""
    persist_per_cluster: float
    """The persisting fruitlets per cluster of the first walk."""
    resampled_per_cluster: Floats
    """The (R,) bootstrap distribution of `persist_per_cluster`."""
    slow_fraction: float
    """The fraction of the second walk's fruitlets that will abscise."""
    fast_mm_per_day: float
    """The mean growth rate of the persisting group."""
    slow_mm_per_day: float
    """The mean growth rate of the abscising group."""

    @property
    def days(self) -> int:
        """The number of days between the two walks."""
        return (self.after.day - self.before.day).days

    @property
    def interval90_pct(self) -> Interval:
        """The 90% confidence interval of the block's fruit set."""
        return interval90(self.resampled_pct, self.set_pct)

    @property
    def undecided(self) -> bool:
        """Whether the groups cannot be separated yet, so that no fruit set should be reported."""
        apart_mm = (self.fast_mm_per_day - self.slow_mm_per_day) * self.days
        low, high = self.interval90_pct
        return (
            self.days < MIN_WALK_GAP_DAYS
            or apart_mm < MIN_SEPARATION_SD * self.before.diameters_mm.std()
            or high - low > MAX_INTERVAL_POINTS
        )

    @property
    def set_by_half_pct(self) -> float:
        """The percentage of the second walk's fruitlets that persist by the published rule.

        These weigh more than half as much as the largest 10% on that day.
        """
        sizes = np.sort(self.after.diameters_mm)
        largest = sizes[-max(1, round(TOP_FRACTION * len(sizes))) :].mean()
        return float(100.0 * (sizes > HALF_WEIGHT * largest).mean())


def compute_size_forecast(before: SizeSample, after: SizeSample) -> SizeForecast:
    """Compute the forecast from two walks.

    Raises:
        InputError: If a walk has too few clusters, or the walks are not in date order.
    """
    days = (after.day - before.day).days
    if days <= 0:
        raise InputError(f"The walk on {after.day} is not later than the walk on {before.day}.")
    for sample in (before, after):
        if sample.sized < MIN_CLUSTERS:
            raise InputError(
                f"The walk on {sample.day} has sizes for"
                f" {format_count(sample.sized, 'cluster')}. A forecast without tags needs at"
                f" least {MIN_CLUSTERS}, and {RECOMMENDED_CLUSTERS} are recommended."
            )
    rng = np.random.default_rng(_SEED)
    weights = _draw_weights(rng, before, after)
    counts = SizeCounts.from_sizes(
        _weighted_sizes(before, weights), _weighted_sizes(after, weights), days
    )
    one = fit_groups(counts.select(slice(0, 1)), _STEPS)
    more = fit_groups(counts.select(slice(1, None)), _RESAMPLE_STEPS, one)
    # The number of fruitlets can only decrease.
    first = _fruitlets_per_cluster(before, weights)
    remaining = np.minimum(_fruitlets_per_cluster(after, weights) / first, 1.0)
    persisting = remaining * np.concatenate([one.fraction[FAST, :, 0], more.fraction[FAST, :, 0]])
    persisting[1:] = np.clip(persisting[1:] + rng.normal(0.0, METHOD_SD, RESAMPLES), 0.0, 1.0)
    fast, slow = (float(each) / days for each in one.grown_mm[:, 0, 0])
    slow_fraction = float(one.fraction[SLOW, 0, 0])
    return SizeForecast(
        before,
        after,
        set_pct=100.0 * float(persisting[0]),
        resampled_pct=100.0 * persisting[1:],
        persist_per_cluster=float(persisting[0] * first[0]),
        resampled_per_cluster=persisting[1:] * first[1:],
        slow_fraction=slow_fraction,
        fast_mm_per_day=fast,
        slow_mm_per_day=slow,
    )


def _draw_weights(
    rng: np.random.Generator, before: SizeSample, after: SizeSample
) -> dict[Hashable, Floats]:
    """Return (1 + R,) weights per cluster: 1 for the original sample, then each resample."""
    keys = list(dict.fromkeys(each.key for sample in (before, after) for each in sample.clusters))
    drawn = draw_cluster_weights(rng, len(keys))
    weights = np.concatenate([np.ones((1, len(keys))), drawn])
    return dict(zip(keys, weights.T, strict=True))


def _weighted_sizes(
    sample: SizeSample, weights: Mapping[Hashable, Floats]
) -> tuple[Floats, Floats]:
    """Return the (N,) sizes and their (1 + R, N) weights."""
    of_sizes = [weights[each.key] for each in sample.clusters for _ in each.diameters_mm]
    return sample.diameters_mm, np.stack(of_sizes, axis=1)


def _fruitlets_per_cluster(sample: SizeSample, weights: Mapping[Hashable, Floats]) -> Floats:
    """Return the (1 + R,) mean numbers of fruitlets per cluster."""
    of_clusters = np.stack([weights[each.key] for each in sample.clusters], axis=1)
    hanging = np.array([each.hanging for each in sample.clusters])
    return np.asarray(of_clusters @ hanging / of_clusters.sum(axis=1))
