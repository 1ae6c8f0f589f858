"""Confidence intervals of a forecast from measurement error and cluster sampling.

The method is multiple imputation (Rubin 1987) with a Bayesian bootstrap of the clusters (Rubin
1981). Each imputation estimates the distribution of true growth rates and draws a true rate for
each fruitlet, and the scale error that all camera sizes of a visit share. Each resample reweights
the clusters rather than the fruitlets, because those of one cluster are correlated.

The distribution of true rates is deconvolved from the measured rates by expectation maximization on
a grid (Laird 1978), stopped early to keep it smooth (Vardi and Lee 1993).
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt
from threadpoolctl import threadpool_limits

from fieldcam.growth.rates import Growth, SizingNoise
from fieldcam.types import Floats

EM_STEPS = 60
"""Fewer steps leave the distribution too wide when growth is slow, and so the crop load too low."""
MIN_RATES, MAX_RATES = 24, 96
"""The limits on the number of grid points. Within them, the step is half a rate's typical error."""
MAX_CLASSES, MIN_CLASS_RATES = 3, 60
_CHUNK = 8
MIN_SD_MM = 0.01
"""The floor on the standard deviation of a difference of two sizes."""
_FLOOR = np.float32(1e-30)
F32 = npt.NDArray[np.float32]
"""float32 is twice as fast, and its rounding is negligible next to the sampling error."""
IMPUTATIONS, RESAMPLES_PER_IMPUTATION = 50, 40
RESAMPLES = IMPUTATIONS * RESAMPLES_PER_IMPUTATION
SEED = 20
Interval = tuple[float, float]


def make_rate_grid(growth: Sequence[Growth], noise: SizingNoise) -> Floats:
    """Return evenly spaced candidate true rates, in mm/day, from the lowest to the highest rate.

    `noise` sets the spacing, and so the number G of candidates.
    """
    rates = np.array([fruit.rate_mm_per_day for fruit in growth])
    sds, fractions = _rate_errors(growth, noise)
    steps = int(np.clip(2.0 * np.ptp(rates) / np.median(sds @ fractions), MIN_RATES, MAX_RATES))
    return np.linspace(rates.min(), rates.max(), steps)


def compute_likelihoods(growth: Sequence[Growth], noise: SizingNoise, grid: Floats) -> F32:
    """Return the (N, G) likelihood of each measured rate per true rate, scaled to peak at 1."""
    off = np.array([fruit.rate_mm_per_day for fruit in growth])[:, None] - grid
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
    before = noise.component_sds_mm(np.array([fruit.start_mm for fruit in growth]))
    after = noise.component_sds_mm(np.array([fruit.end_mm for fruit in growth]))
    fitted = np.hypot(before[:, :, None], after[:, None, :]).reshape(len(growth), -1)
    own = np.array([[np.nan if fruit.sd_mm is None else fruit.sd_mm] for fruit in growth])
    sds = np.where(np.isnan(own), fitted, np.maximum(own, MIN_SD_MM))
    days = np.array([[fruit.days] for fruit in growth])
    return sds / days, np.outer(fractions, fractions).ravel()


def estimate_distributions(likelihood: F32, weights: Floats) -> F32:
    """Estimate the distribution of true growth rates by expectation-maximization.

    `likelihood` is (N, G), for N fruitlets and G candidate rates. `weights` is (R, N), for R
    bootstrap resamples. The result is (R, G).
    """
    weight = weights.astype(np.float32)
    steps = likelihood.shape[1]
    found = np.full((len(weight), steps), 1.0 / steps, np.float32)
    with threadpool_limits(1, "blas"):  # More threads would mostly spin between these products.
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


def impute_true_rates(
    rng: np.random.Generator,
    growth: Sequence[Growth],
    clusters: npt.NDArray[np.intp],
    noise: SizingNoise,
) -> Floats:
    """Draw (IMPUTATIONS, N) true rates in mm/day, given N fruitlets' growth and cluster indices."""
    weights = draw_cluster_weights(rng, int(clusters.max()) + 1, IMPUTATIONS)[:, clusters]
    grid = make_rate_grid(growth, noise)
    likelihoods = compute_likelihoods(growth, noise, grid)
    rates = np.empty(weights.shape)
    # Large fruitlets grow faster and have larger errors, so each size class has a distribution of
    # its own. The error of the sum of two sizes is independent of that of their difference.
    order = np.argsort([fruit.start_mm + fruit.end_mm for fruit in growth], kind="stable")
    for part in np.array_split(order, np.clip(len(order) // MIN_CLASS_RATES, 1, MAX_CLASSES)):
        own = weights[:, part]
        likelihood = likelihoods[part]
        distribution = estimate_distributions(likelihood, own)
        fractions = own / own.sum(1)[:, None]
        rates[:, part] = draw_rates(rng, distribution, likelihood, fractions, grid)
    return rates


def draw_shared_errors(
    rng: np.random.Generator, growth: Sequence[Growth], noise: SizingNoise
) -> Floats:
    """Draw the (IMPUTATIONS, N) errors of rates, in mm/day, from each visit's scale error."""
    # All rates end on the same visit, so their number of days identifies their first visit.
    spans, first_visit = np.unique([fruit.days for fruit in growth], return_inverse=True)
    half = rng.normal(size=(IMPUTATIONS // 2, len(spans) + 1))
    half /= np.sqrt((half**2).mean(axis=0))
    scales = noise.visit_scale_sd * np.concatenate([half, -half])  # Pairs keep the mean at zero.
    start_mm, end_mm = np.array([(fruit.start_mm, fruit.end_mm) for fruit in growth]).T
    errors_mm = scales[:, -1:] * end_mm - scales[:, first_visit] * start_mm
    return np.asarray(errors_mm / spans[first_visit])


def interval90(values: Floats, forecast: float) -> Interval:
    """Return the 5% to 95% quantiles of (R,) values, extended to contain the forecast.

    Sizing errors bias a forecast, but the values are corrected for them.
    """
    low, high = np.quantile(values, [0.05, 0.95]).tolist()
    return min(low, forecast), max(high, forecast)


def unite_intervals(interval: Interval, other: Interval | None) -> Interval:
    """Widen an interval so that it contains another, if that is known."""
    return interval if other is None else (min(interval[0], other[0]), max(interval[1], other[1]))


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


def draw_cluster_weights(rng: np.random.Generator, count: int, resamples: int) -> Floats:
    """Draw (resamples, count) random cluster weights with a mean of 1, one row per resample.

    They vary slightly more than in Rubin's Bayesian bootstrap, so that a weighted mean has the
    unbiased sample variance.
    """
    return rng.dirichlet(np.full(count, max(count - 2, 1) / count), resamples) * count
