"""True growth rates behind measured ones, whose sizing errors are known in distribution.

The distribution of the true rates is estimated by expectation maximisation on a grid,
stopped early so that it stays smooth (Laird 1978; early stopping as in Vardi and Lee 1993),
and rates are drawn from what it and a fruitlet's own measurement say together.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from fieldcam.growth.grown import Growth
from fieldcam.growth.noise import SizingNoise
from fieldcam.values import Floats

EM_STEPS = 15
MIN_RATES, MAX_RATES = 24, 96
"""The limits on the number of grid points. Within them, the step is half a rate's typical error."""
_CHUNK = 8
MIN_SD_MM = 0.01
"""The floor on the standard deviation of a difference of two sizes."""
_FLOOR = np.float32(1e-30)
F32 = npt.NDArray[np.float32]
"""float32 is twice as fast, and its rounding is negligible next to the sampling error."""


def make_rate_grid(growth: Sequence[Growth], noise: SizingNoise) -> Floats:
    """Return (G,) evenly spaced candidate true rates in mm/day."""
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
    """Estimate (R, G) distributions of the true rates for (R, N) fruitlet weights."""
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
    """Draw (R, N) rates, uniformly within each grid cell."""
    own = distribution * likelihood
    own *= fractions / own.sum(axis=2, keepdims=True)
    cumulative = np.cumsum(np.maximum(distribution - own, _FLOOR) * likelihood, axis=2)
    drawn = rng.random(cumulative.shape[:2]) * cumulative[:, :, -1]
    indices = (cumulative < drawn[:, :, None]).sum(axis=2)
    step = grid[1] - grid[0]
    return np.asarray(grid[indices] + step * (rng.random(indices.shape) - 0.5))
