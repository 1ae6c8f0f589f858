"""Confidence intervals of a forecast from measurement error and cluster sampling.

The method is multiple imputation (Rubin 1987) over a Bayesian bootstrap of the clusters (Rubin
1981). Each resample reweights the clusters, estimates the distribution of true growth rates and
draws a true rate for each fruitlet. A fruitlet with an unknown fate falls or grows like the others.
Clusters are weighted instead of fruitlets because the fruitlets of one cluster are correlated. The
seed is fixed, so equal sizes give equal intervals.

The distribution of true rates is deconvolved from the measured rates by expectation maximization on
a grid (Laird 1978), stopped early to keep it smooth (Vardi and Lee 1993).
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.growth.between_visits import FollowedFruitlet
from fieldcam.growth.deconvolution import (
    distributions,
    drawn_rates,
    likelihoods,
    rate_grid,
)
from fieldcam.growth.noise import SizingNoise
from fieldcam.growth.reference import PERSISTS_ABOVE, weighted_means_of_fastest
from fieldcam.growth.warnings.doubts import may_be_reference
from fieldcam.values import BoolMask, Floats

RESAMPLES = 200
_SEED = 20
_FALLEN = -np.inf
_OUTSIDE = 0.1

Interval = tuple[float, float]


@dataclass(frozen=True, slots=True, eq=False)
class Resampled:
    """The bootstrap distributions, with one value per resample."""

    set_of_tagged_pct: Floats
    """The fruit set of the measured clusters, which varies only with measurement error."""
    set_of_trees_pct: Floats
    """The fruit set of the population of clusters."""
    persist_per_cluster: Floats
    """The persisting fruitlets per cluster in that population."""
    reference_mm_per_day: float
    """The reference rate of the imputed true rates, averaged over the resamples."""


def resample(followed: Sequence[FollowedFruitlet], noise: SizingNoise) -> Resampled:
    """Bootstrap the forecast. At least one fruitlet must have a growth rate."""
    rng = np.random.default_rng(_SEED)
    tags, cluster = np.unique([each.fruitlet.tag_id for each in followed], return_inverse=True)
    rates, stands_for = _imputed(rng, followed, cluster_weights(rng, len(tags))[:, cluster], noise)
    # Draw new weights. Reusing those of the imputation would count an unusual cluster twice.
    clusters = cluster_weights(rng, len(tags))[:, cluster] * stands_for
    total = stands_for.sum(axis=1, keepdims=True)
    weights = clusters * total / clusters.sum(axis=1, keepdims=True)
    sure = _in_reference(followed)
    of_tagged = _set_shares(rates, stands_for, sure)
    of_trees = _set_shares(rates, weights, sure)
    return Resampled(
        set_of_tagged_pct=100.0 * of_tagged,
        set_of_trees_pct=100.0 * of_trees,
        persist_per_cluster=of_trees * clusters.sum(axis=1) / len(tags),
        reference_mm_per_day=round(float(_references(rates, stands_for * sure).mean()), 9),
    )


def interval90(values: Floats, forecast: float) -> Interval:
    """Return the 5% to 95% quantiles of (R,) values, shifted to contain the forecast.

    Sizing errors bias a forecast, so it need not be at the center of the distribution. The shifted
    interval still contains 90% of the values.
    """
    below, above = float((values < forecast).mean()), float((values > forecast).mean())
    first = min(below, _OUTSIDE / 2) if below < above else max(_OUTSIDE - above, _OUTSIDE / 2)
    # Do not interpolate, because a fraction of whole fruitlets takes only discrete values.
    low = np.quantile(values, first, method="lower")
    high = np.quantile(values, min(first + 1.0 - _OUTSIDE, 1.0), method="higher")
    return min(float(low), forecast), max(float(high), forecast)


def widen_to_one_cluster(interval: Interval, value: float, full: float, clusters: int) -> Interval:
    """Widen an interval so that it allows for at least one cluster that differs from the sample.

    A bootstrap has no spread if all sampled clusters are alike, for example if none sets fruit.

    Args:
        interval: The bootstrap interval around `value`.
        value: The estimate.
        full: What the estimate would be if every fruitlet persisted.
        clusters: The number of clusters in the sample.
    """
    margin = full / clusters
    return min(interval[0], max(value - margin, 0.0)), max(interval[1], min(value + margin, full))


def cluster_weights(rng: np.random.Generator, count: int) -> Floats:
    """Draw (R, count) cluster weights with a mean of 1.

    They vary slightly more than Rubin's, so that a weighted mean has the unbiased sample variance.
    """
    return rng.dirichlet(np.full(count, max(count - 2, 1) / count), RESAMPLES) * count


def _imputed(
    rng: np.random.Generator,
    followed: Sequence[FollowedFruitlet],
    weights: Floats,
    noise: SizingNoise,
) -> tuple[Floats, Floats]:
    """Return (R, N) imputed rates, -inf if fallen, and how many fruitlets each represents.

    A late fruitlet without a rate represents all those that were missed at first, because the ones
    that have fallen since never appear. A late fruitlet with a rate represents only itself: over
    its shorter interval, slow fruitlets have slowed further, which compensates for those that fell
    (docs/growth-quality.md).
    """
    growth = [each.growth for each in followed if each.growth is not None]
    grid = rate_grid(growth, noise)
    likelihood = likelihoods(growth, noise, grid)
    grown = np.array([each.growth is not None for each in followed])
    fallen = np.array([each.fallen for each in followed])
    unknown = np.array([each.new for each in followed]) | ~(grown | fallen)
    late = np.array([each.late for each in followed]) & unknown
    hangs = np.array([each.hangs for each in followed]) & ~late
    distribution = distributions(likelihood, weights[:, grown])
    rates = np.full(weights.shape, _FALLEN)
    shares = weights[:, grown] / weights[:, grown].sum(axis=1, keepdims=True)
    rates[:, grown] = drawn_rates(rng, distribution, likelihood, shares, grid)
    anything = np.ones((int(unknown.sum()), grid.size), np.float32)
    none = np.zeros((len(weights), len(anything)))
    rates[:, unknown] = drawn_rates(rng, distribution, anything, none, grid)
    share_fallen = _share_fallen(followed, weights)[:, None]
    rates[(rng.random(weights.shape) < share_fallen) & unknown & ~hangs] = _FALLEN
    return rates, np.where(late, 1.0 / (1.0 - share_fallen), 1.0)


def _share_fallen(followed: Sequence[FollowedFruitlet], weights: Floats) -> Floats:
    """Return the (R,) fraction of the fruitlets sized at the start that have since fallen."""
    sized = np.array([each.sized_at_start for each in followed])
    fallen = _sum_where(weights, sized & np.array([each.fallen for each in followed]))
    grown = _sum_where(weights, np.array([each.growth is not None for each in followed]))
    return fallen / (fallen + grown)


def _sum_where(weights: Floats, chosen: BoolMask) -> Floats:
    return np.asarray(weights[:, chosen].sum(axis=1))


def _in_reference(followed: Sequence[FollowedFruitlet]) -> BoolMask:
    """Return an (N,) mask of the certain matches, or of all if no certain one has a rate."""
    sure = np.array([may_be_reference(each.doubts) for each in followed])
    grown = np.array([each.growth is not None for each in followed])
    return sure if (sure & grown).any() else np.ones(len(followed), np.bool_)


def _set_shares(rates: Floats, weights: Floats, in_reference: BoolMask) -> Floats:
    """Return the (R,) weighted fraction that persists, recomputing the reference each time."""
    cutoffs = PERSISTS_ABOVE * np.maximum(_references(rates, weights * in_reference), 0.0)
    return np.asarray((weights * (rates > cutoffs[:, None])).sum(axis=1) / weights.sum(axis=1))


def _references(rates: Floats, weights: Floats) -> Floats:
    """Return the (R,) reference rates, excluding fallen fruitlets."""
    hanging = np.isfinite(rates)
    return weighted_means_of_fastest(np.where(hanging, rates, 0.0), np.where(hanging, weights, 0.0))
