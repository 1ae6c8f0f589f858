"""Confidence intervals of a forecast from measurement error and cluster sampling.

The method is multiple imputation (Rubin 1987) over a Bayesian bootstrap of the clusters (Rubin
1981). Each resample reweights the clusters, estimates the distribution of true growth rates and
draws a true rate for each fruitlet. A fruitlet with an unknown fate falls or grows like the others.
Clusters are weighted instead of fruitlets because the fruitlets of one cluster are correlated. Each
resample also draws the scale error that all camera sizes of a visit share. The seed is fixed, so
equal sizes give equal intervals.

The distribution of true rates is deconvolved from the measured rates by expectation maximization on
a grid (Laird 1978), stopped early to keep it smooth (Vardi and Lee 1993).
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.growth.intervals import FruitletInterval
from fieldcam.growth.rates import (
    CUTOFF_FRACTION,
    Growth,
    SizingNoise,
    is_reference_eligible,
    weighted_means_of_fastest,
)
from fieldcam.types import BoolMask, Floats

EM_STEPS = 15
MIN_RATES, MAX_RATES = 24, 96
"""The limits on the number of grid points. Within them, the step is half a rate's typical error."""
_CHUNK = 8
MIN_SD_MM = 0.01
"""The floor on the standard deviation of a difference of two sizes."""
_FLOOR = np.float32(1e-30)
F32 = npt.NDArray[np.float32]
"""float32 is twice as fast, and its rounding is negligible next to the sampling error."""
RESAMPLES = 200
_SEED = 20
_FALLEN = -np.inf
_OUTSIDE = 0.1
Interval = tuple[float, float]


def make_rate_grid(growth: Sequence[Growth], noise: SizingNoise) -> Floats:
    """Return evenly spaced candidate true rates, in mm/day, from the lowest to the highest rate.

    `noise` sets the spacing, and so the number G of candidates.
    """
    rates = np.array([each.rate_mm_per_day for each in growth])
    sds, fractions = _rate_errors(growth, noise)
    steps = int(np.clip(2.0 * np.ptp(rates) / np.median(sds @ fractions), MIN_RATES, MAX_RATES))
    return np.linspace(rates.min(), rates.max(), steps)


def compute_likelihoods(growth: Sequence[Growth], noise: SizingNoise, grid: Floats) -> F32:
    """Return the (N, G) likelihood of each measured rate per true rate, scaled to peak at 1."""
    off = np.array([each.rate_mm_per_day for each in growth])[:, None] - grid
    sds, fractions = _rate_errors(growth, noise)
    total = np.zeros(off.shape)
    for sd, fraction in zip(sds.T[:, :, None], fractions, strict=True):
        total += fraction / sd * np.exp(-0.5 * (off / sd) ** 2)
    relative = total / total.max(axis=1, keepdims=True)
    return np.asarray(np.maximum(relative, _FLOOR), np.float32)


def _rate_errors(growth: Sequence[Growth], noise: SizingNoise) -> tuple[Floats, Floats]:
    """Return (N, P) standard deviations of the rates in mm/day and (P,) mixture weights.

    For sizes that have their own standard deviation, all components are equal.
    """
    fractions = np.array(noise.weights)
    before = noise.component_sds_mm(np.array([each.start_mm for each in growth]))
    after = noise.component_sds_mm(np.array([each.end_mm for each in growth]))
    fitted = np.hypot(before[:, :, None], after[:, None, :]).reshape(len(growth), -1)
    own = np.array([[np.nan if each.sd_mm is None else each.sd_mm] for each in growth])
    sds = np.where(np.isnan(own), fitted, np.maximum(own, MIN_SD_MM))
    days = np.array([[each.days] for each in growth])
    return sds / days, np.outer(fractions, fractions).ravel()


def estimate_distributions(likelihood: F32, weights: Floats) -> F32:
    """Estimate the distribution of true growth rates by expectation-maximization.

    `likelihood` is (N, G), for N fruitlets and G candidate rates. `weights` is (R, N), for R
    bootstrap resamples. The result is (R, G).
    """
    weight, steps = weights.astype(np.float32), likelihood.shape[1]
    found = np.full((len(weight), steps), 1.0 / steps, np.float32)
    for _ in range(EM_STEPS):
        found *= (weight / (found @ likelihood.T)) @ likelihood
        found /= found.sum(axis=1, keepdims=True)
    return found


def draw_rates(
    rng: np.random.Generator,
    distribution: F32,
    likelihood: F32,
    fractions: Floats,
    grid: Floats,
) -> Floats:
    """Draw (R, N) true rates from (R, G) distributions and (N, G) likelihoods.

    `fractions` holds each fruitlet's (R, N) fraction of the weight behind the distribution. Its own
    contribution is removed, so that its error does not reinforce itself.
    """
    fraction = fractions.astype(np.float32)
    return np.concatenate(
        [
            _draw_chunk(rng, distribution[part, None, :], likelihood, fraction[part, :, None], grid)
            for part in (slice(at, at + _CHUNK) for at in range(0, len(distribution), _CHUNK))
        ]
    )


def _draw_chunk(
    rng: np.random.Generator, distribution: F32, likelihood: F32, fractions: F32, grid: Floats
) -> Floats:
    """Draw (R, N) true growth rates for a subset of the resamples; see `draw_rates`.

    Rates are uniform within each grid cell.
    """
    own = distribution * likelihood
    own *= fractions / own.sum(axis=2, keepdims=True)
    cumulative = np.cumsum(np.maximum(distribution - own, _FLOOR) * likelihood, axis=2)
    drawn = rng.random(cumulative.shape[:2]) * cumulative[:, :, -1]
    indices = (cumulative < drawn[:, :, None]).sum(axis=2)
    step = grid[1] - grid[0]
    return np.asarray(grid[indices] + step * (rng.random(indices.shape) - 0.5))


@dataclass(frozen=True, slots=True, eq=False)
class Bootstrap:
    """The bootstrap distributions, with one value per resample."""

    set_of_tagged_pct: Floats
    """The fruit set of the measured clusters, which varies only with measurement error."""
    set_of_trees_pct: Floats
    """The fruit set of the population of clusters."""
    persist_per_cluster: Floats
    """The persisting fruitlets per cluster in that population."""
    reference_mm_per_day: float
    """The reference rate of the imputed true rates, averaged over the resamples."""


def resample(fruitlets: Sequence[FruitletInterval], noise: SizingNoise) -> Bootstrap:
    """Simulate the forecast's uncertainty by redrawing clusters and true growth rates.

    The random seed is fixed. At least one fruitlet must have a growth rate.
    """
    rng = np.random.default_rng(_SEED)
    tags, cluster = np.unique([each.fruitlet.tag_id for each in fruitlets], return_inverse=True)
    rates, multiplicity = _impute_rates(
        rng, fruitlets, draw_cluster_weights(rng, len(tags))[:, cluster], noise
    )
    # The shared errors have a mean of zero, so they are left out of the reference rate.
    shifted = rates + _draw_shared_errors(fruitlets, noise)
    # Draw new weights. Reusing those of the imputation would count an unusual cluster twice.
    clusters = draw_cluster_weights(rng, len(tags))[:, cluster] * multiplicity
    total = multiplicity.sum(axis=1, keepdims=True)
    weights = clusters * total / clusters.sum(axis=1, keepdims=True)
    eligible = _reference_mask(fruitlets)
    of_tagged = _persisting_fractions(shifted, multiplicity, eligible)
    of_trees = _persisting_fractions(shifted, weights, eligible)
    return Bootstrap(
        set_of_tagged_pct=100.0 * of_tagged,
        set_of_trees_pct=100.0 * of_trees,
        persist_per_cluster=of_trees * clusters.sum(axis=1) / len(tags),
        reference_mm_per_day=round(
            float(_reference_rates(rates, multiplicity * eligible).mean()), 9
        ),
    )


def interval90(values: Floats, forecast: float, missing_factor: float = 1.0) -> Interval:
    """Return the 5% to 95% quantiles of (R,) values, shifted to contain the forecast.

    Sizing errors bias a forecast, so it need not be at the center of the distribution. The shifted
    interval still contains 90% of the values.

    The values assume that missing fruitlets are average, and `missing_factor` scales them to the
    case that none persists. The data cannot tell these cases apart, so the lower limit comes from
    an equal mixture of both. Coverage is then at least 90% in either case (compare Imbens and
    Manski 2004).
    """
    mixture = values.copy()
    if missing_factor < 1:
        # After an early drop, the values can lie well above the forecast that the factor refers to.
        lowest = float(np.quantile(values, _OUTSIDE / 2))
        mixture[::2] *= missing_factor * (forecast / lowest if forecast < lowest else 1.0)
    below, above = float((values < forecast).mean()), float((values > forecast).mean())
    first = min(below, _OUTSIDE / 2) if below < above else max(_OUTSIDE - above, _OUTSIDE / 2)
    # Do not interpolate, because a fraction of whole fruitlets takes only discrete values.
    low = np.quantile(mixture, first, method="lower")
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


def draw_cluster_weights(rng: np.random.Generator, count: int) -> Floats:
    """Draw (R, count) random cluster weights with a mean of 1, one row per resample.

    They vary slightly more than in Rubin's Bayesian bootstrap, so that a weighted mean has the
    unbiased sample variance.
    """
    return rng.dirichlet(np.full(count, max(count - 2, 1) / count), RESAMPLES) * count


def _impute_rates(
    rng: np.random.Generator,
    fruitlets: Sequence[FruitletInterval],
    weights: Floats,
    noise: SizingNoise,
) -> tuple[Floats, Floats]:
    """Return (R, N) imputed rates, -inf if fallen, and how many fruitlets each represents.

    A late fruitlet without a rate represents all those that were missed at first, because the ones
    that have fallen since never appear. A late fruitlet with a rate represents only itself: over
    its shorter interval, slow fruitlets have slowed further, which compensates for those that fell
    (docs/explanation/forecast-accuracy.md).
    """
    growth = [each.growth for each in fruitlets if each.growth is not None]
    grid = make_rate_grid(growth, noise)
    likelihood = compute_likelihoods(growth, noise, grid)
    grown = np.array([each.growth is not None for each in fruitlets])
    fallen = np.array([each.fallen for each in fruitlets])
    unknown = np.array([each.new for each in fruitlets]) | ~(grown | fallen)
    late = np.array([each.late for each in fruitlets]) & unknown
    present = np.array([each.present_at_end for each in fruitlets]) & ~late
    distribution = estimate_distributions(likelihood, weights[:, grown])
    rates = np.full(weights.shape, _FALLEN)
    weight_fractions = weights[:, grown] / weights[:, grown].sum(axis=1, keepdims=True)
    rates[:, grown] = draw_rates(rng, distribution, likelihood, weight_fractions, grid)
    flat_likelihood = np.ones((int(unknown.sum()), grid.size), np.float32)
    none = np.zeros((len(weights), len(flat_likelihood)))
    rates[:, unknown] = draw_rates(rng, distribution, flat_likelihood, none, grid)
    fallen_fraction = _estimate_fallen_fraction(fruitlets, weights)[:, None]
    rates[(rng.random(weights.shape) < fallen_fraction) & unknown & ~present] = _FALLEN
    return rates, np.where(late, 1.0 / (1.0 - fallen_fraction), 1.0)


def _draw_shared_errors(fruitlets: Sequence[FruitletInterval], noise: SizingNoise) -> Floats:
    """Draw the (R, N) errors of the rates, in mm/day, that each visit's scale error causes.

    A fruitlet without a rate gets the mean error, because its rate is imputed from the others.
    """
    growth = [each.growth for each in fruitlets if each.growth is not None]
    # All rates end on the same visit, so their number of days identifies their first visit.
    spans, first_visit = np.unique([each.days for each in growth], return_inverse=True)
    half = np.random.default_rng(_SEED + 1).normal(size=(RESAMPLES // 2, len(spans) + 1))
    scales = noise.visit_scale_sd * np.concatenate([half, -half])  # Pairs keep the mean at zero.
    start_mm, end_mm = np.array([(each.start_mm, each.end_mm) for each in growth]).T
    known = (scales[:, -1:] * end_mm - scales[:, first_visit] * start_mm) / spans[first_visit]
    errors = np.repeat(known.mean(axis=1, keepdims=True), len(fruitlets), axis=1)
    errors[:, [each.growth is not None for each in fruitlets]] = known
    return np.asarray(errors)


def _estimate_fallen_fraction(fruitlets: Sequence[FruitletInterval], weights: Floats) -> Floats:
    """Return the (R,) fraction of the fruitlets sized at the start that have since fallen."""
    sized = np.array([each.sized_at_start for each in fruitlets])
    fallen = _sum_where(weights, sized & np.array([each.fallen for each in fruitlets]))
    grown = _sum_where(weights, np.array([each.growth is not None for each in fruitlets]))
    return fallen / (fallen + grown)


def _sum_where(weights: Floats, chosen: BoolMask) -> Floats:
    """Return the (R,) sums of (R, N) resample weights over the N-element mask `chosen`."""
    return np.asarray(weights[:, chosen].sum(axis=1))


def _reference_mask(fruitlets: Sequence[FruitletInterval]) -> BoolMask:
    """Return an (N,) mask of the fruitlets that may set the reference growth rate.

    These are the ones without a disqualifying flag, or all if none of those has a rate.
    """
    eligible = np.array([is_reference_eligible(each.flags) for each in fruitlets])
    grown = np.array([each.growth is not None for each in fruitlets])
    return eligible if (eligible & grown).any() else np.ones(len(fruitlets), np.bool_)


def _persisting_fractions(rates: Floats, weights: Floats, in_reference: BoolMask) -> Floats:
    """Return each resample's weighted fraction of fruitlets that grow fast enough to stay.

    The cutoff is recomputed per resample from the fastest fruitlets in the mask `in_reference`.
    """
    cutoffs = CUTOFF_FRACTION * np.maximum(_reference_rates(rates, weights * in_reference), 0.0)
    return np.asarray((weights * (rates > cutoffs[:, None])).sum(axis=1) / weights.sum(axis=1))


def _reference_rates(rates: Floats, weights: Floats) -> Floats:
    """Return each resample's mean growth rate of the fastest fruitlets, excluding fallen."""
    hanging = np.isfinite(rates)
    return weighted_means_of_fastest(np.where(hanging, rates, 0.0), np.where(hanging, weights, 0.0))
