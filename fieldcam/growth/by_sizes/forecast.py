"""What will stay by the sizes of two walks alone, for blocks that nobody tagged.

After the Fruitlet Size Distribution model of Michigan State University (T. Einhorn and
L. Hillmann; "A random approach for measuring fruitlets", Good Fruit Grower, 2024): random clusters
are measured on each walk instead of the same fruitlets, and those that lag behind the largest
will fall. The published rule draws the line at half of the largest tenth of the day. Here the
first walk's sizes say what each group has to look like on the second, so that the line is not
needed, and what cannot be told apart yet is said to be so (docs/growth.md has both on simulated
blocks).
"""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass

import numpy as np

from fieldcam.errors import BadInput
from fieldcam.growth.by_sizes.groups import FAST, SLOW, SizeCounts, fitted
from fieldcam.growth.by_sizes.walked import ENOUGH_CLUSTERS, SizeSample
from fieldcam.growth.resampling import RESAMPLES, Interval, cluster_weights, interval90
from fieldcam.values import Floats
from fieldcam.words import number_of

MAX_SHARE = 0.1
"""Of a day's fruitlets, which the published rule compares all others with."""
HALF_WEIGHT = 0.5 ** (1 / 3)
"""Diameter of a fruitlet of half the weight, in diameters of the whole."""
ENOUGH_DAYS = 7
"""Between the walks; the published answer takes about eight. After 4 to 6 days the interval held
the truth in 75 % of simulated blocks."""
MIN_CLUSTERS = 20
"""On each walk; fewer say nothing of the others."""
MIN_APART = 1.0
"""Between the mean sizes of the two groups, in standard deviations of the first walk's sizes."""
WIDEST_POINTS = 30.0
"""An interval that is wider says no more than that some will fall."""
METHOD_SD = 0.017
"""Of the share that stays: what the method is off by however many clusters are met. On simulated
blocks its mean error goes from -0.017 to 0.023 with the day of the first walk."""
_SEED = 21
_STEPS, _STEPS_AGAIN = 200, 30
"""To fit all clusters, and from there each resample."""


@dataclass(frozen=True, slots=True, eq=False)
class SizeForecast:
    """What two walks say together."""

    before: SizeSample
    after: SizeSample
    set_pct: float
    """Of the fruitlets that hung there on the first walk, those that will stay."""
    resampled_pct: Floats
    """(R,) the same for other clusters that might have been measured."""
    persist_per_cluster: float
    """Fruitlets that will stay, of a cluster of the first walk."""
    resampled_per_cluster: Floats
    """(R,) the same for other clusters."""
    slow_share: float
    """Of the second walk's fruitlets, those that will fall."""
    fast_mm_per_day: float
    """Mean growth of those that stay."""
    slow_mm_per_day: float
    """Mean growth of those that will fall."""

    @property
    def days(self) -> int:
        """Between the two walks."""
        return (self.after.day - self.before.day).days

    @property
    def interval90_pct(self) -> Interval:
        """Of the set on all trees: which clusters were measured, and how."""
        return interval90(self.resampled_pct, self.set_pct)

    @property
    def undecided(self) -> bool:
        """Whether the sizes do not tell yet who stays, so that no share is to be named."""
        apart_mm = (self.fast_mm_per_day - self.slow_mm_per_day) * self.days
        low, high = self.interval90_pct
        return (
            self.days < ENOUGH_DAYS
            or apart_mm < MIN_APART * self.before.diameters_mm.std()
            or high - low > WIDEST_POINTS
        )

    @property
    def set_by_half_pct(self) -> float:
        """By the published rule, of those that hung there on the second walk: who weighs more
        than half as much as the largest tenth of that day."""
        sizes = np.sort(self.after.diameters_mm)
        largest = sizes[-max(1, round(MAX_SHARE * len(sizes))) :].mean()
        return float(100.0 * (sizes > HALF_WEIGHT * largest).mean())


def size_forecast(before: SizeSample, after: SizeSample) -> SizeForecast:
    """Raises BadInput where a walk has too few clusters, or is not after the other."""
    days = (after.day - before.day).days
    if days <= 0:
        raise BadInput(f"The walk of {after.day} is not after that of {before.day}.")
    for sample in (before, after):
        if sample.sized < MIN_CLUSTERS:
            raise BadInput(
                f"The walk of {sample.day} has sizes of {number_of(sample.sized, 'cluster')};"
                f" without tags a forecast needs {MIN_CLUSTERS}, and better {ENOUGH_CLUSTERS}."
            )
    rng = np.random.default_rng(_SEED)
    weights = _weights(rng, before, after)
    counts = SizeCounts.of(_sized(before, weights), _sized(after, weights), days)
    one = fitted(counts.only(slice(0, 1)), _STEPS)
    more = fitted(counts.only(slice(1, None)), _STEPS_AGAIN, one)
    # Fruitlets fall, and none appears.
    first = _hanging(before, weights)
    left = np.minimum(_hanging(after, weights) / first, 1.0)
    stay = left * np.concatenate([one.share[FAST, :, 0], more.share[FAST, :, 0]])
    stay[1:] = np.clip(stay[1:] + rng.normal(0.0, METHOD_SD, RESAMPLES), 0.0, 1.0)
    fast, slow = (float(each) / days for each in one.grown_mm[:, 0, 0])
    slow_share = float(one.share[SLOW, 0, 0])
    return SizeForecast(
        before,
        after,
        set_pct=100.0 * float(stay[0]),
        resampled_pct=100.0 * stay[1:],
        persist_per_cluster=float(stay[0] * first[0]),
        resampled_per_cluster=stay[1:] * first[1:],
        slow_share=slow_share,
        fast_mm_per_day=fast,
        slow_mm_per_day=slow,
    )


def _weights(
    rng: np.random.Generator, before: SizeSample, after: SizeSample
) -> dict[Hashable, Floats]:
    """(1 + R,) of each cluster: as it was measured, then for each resample."""
    keys = list(dict.fromkeys(each.key for sample in (before, after) for each in sample.clusters))
    drawn = cluster_weights(rng, len(keys))
    weights = np.concatenate([np.ones((1, len(keys))), drawn])
    return dict(zip(keys, weights.T, strict=True))


def _sized(sample: SizeSample, weights: Mapping[Hashable, Floats]) -> tuple[Floats, Floats]:
    """Sizes (N,), and their weights (1 + R, N)."""
    of_sizes = [weights[each.key] for each in sample.clusters for _ in each.diameters_mm]
    return sample.diameters_mm, np.stack(of_sizes, axis=1)


def _hanging(sample: SizeSample, weights: Mapping[Hashable, Floats]) -> Floats:
    """(1 + R,) fruitlets per cluster."""
    of_clusters = np.stack([weights[each.key] for each in sample.clusters], axis=1)
    hanging = np.array([each.hanging for each in sample.clusters])
    return np.asarray(of_clusters @ hanging / of_clusters.sum(axis=1))
