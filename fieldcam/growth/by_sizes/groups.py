"""Two groups behind the sizes of two walks: fruitlets that grow on, and those that have stopped.

Who is who is not known, but a size of the second walk is one of the first and what was grown
since: about 0.8 mm a day, or next to nothing. The first walk's sizes say what each group would
look like, errors of the sizes among them, so that only how large the groups are and how they grew
is left to find, by expectation maximisation (Dempster et al. 1977). Sizes are counted in bins,
which makes each step a handful of Fourier transforms for all resamples at once.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from math import ceil, log2
from typing import Self

import numpy as np
import numpy.typing as npt

from fieldcam.values import Floats

STEP_MM = 0.5
"""The bin width, which is smaller than the scatter of the sizes."""
FAST, SLOW = 0, 1
"""The indices of the two groups in (2, ...) arrays."""
USUAL_MM_PER_DAY = 0.75, 0.1
RATES_MM_PER_DAY = (0.35, 1.5), (-0.1, 0.25)
"""The bounds on each group's mean rate."""
SPREADS_MM_PER_DAY = (0.03, 0.25), (0.02, 0.15)
"""The bounds on the standard deviation of each group's rates."""
_PRIOR_ODDS = np.array([0.0, 0.8]).reshape(2, 1, 1)
"""The prior log odds of persisting at the mean initial size, and their slope per standard
deviation.

Larger fruitlets persist more often.
"""
_PRIOR_ODDS_SD = np.array([2.0, 0.4]).reshape(2, 1, 1)
"""The standard deviations of that prior."""
_FLOOR = 1e-9
Spectra = npt.NDArray[np.complex128]


@dataclass(frozen=True, slots=True, eq=False)
class SizeCounts:
    """The size histograms of two walks for R resamples. Each row sums to 1."""

    before: Floats
    """The (R, B) histogram of the first walk."""
    after: Floats
    """The (R, B) histogram of the second walk, with the same bins."""
    days: int
    """The days between the walks."""
    fruitlets: int
    """The number of sizes in the second walk."""

    @classmethod
    def from_sizes(
        cls, before: tuple[Floats, Floats], after: tuple[Floats, Floats], days: int
    ) -> Self:
        """Build the histograms from each walk's (N,) sizes in mm and (R, N) weights."""
        low = min(before[0].min(), after[0].min())
        high = max(before[0].max(), after[0].max())
        # Use at least twice the occupied bins, so that circular convolution does not wrap.
        bins = 2 ** ceil(log2(2 * (high - low) / STEP_MM + 2))
        one, other = (_histogram(mm - low, weights, bins) for mm, weights in (before, after))
        return cls(one, other, days, after[0].size)

    def select(self, resamples: slice) -> Self:
        """Return a subset of the resamples."""
        return replace(self, before=self.before[resamples], after=self.after[resamples])


def _histogram(above_mm: Floats, weights: Floats, bins: int) -> Floats:
    indices = np.rint(above_mm / STEP_MM).astype(np.int64)
    counts = weights @ np.eye(bins)[indices]
    return np.asarray(counts / counts.sum(axis=1, keepdims=True))


@dataclass(frozen=True, slots=True, eq=False)
class TwoGroups:
    """The parameters of the fast and slow groups for R resamples."""

    fraction: Floats
    """The (2, R, 1) fraction of the second walk's fruitlets in each group."""
    grown_mm: Floats
    """The (2, R, 1) mean growth between the walks."""
    sd_mm: Floats
    """The (2, R, 1) standard deviation of that growth."""
    log_odds: Floats
    """The (2, R, 1) log odds of persisting at the mean initial size, and their slope."""

    @classmethod
    def prior(cls, days: int) -> Self:
        """Return the prior parameters of a typical block."""
        grown = np.array(USUAL_MM_PER_DAY).reshape(2, 1, 1) * days
        spread = np.array(SPREADS_MM_PER_DAY).mean(axis=1).reshape(2, 1, 1) * days
        return cls(np.full((2, 1, 1), 0.5), grown, spread, _PRIOR_ODDS)


def fit_groups(counts: SizeCounts, steps: int, start: TwoGroups | None = None) -> TwoGroups:
    """Fit the groups by maximizing the likelihood of the second walk's sizes."""
    groups = start or TwoGroups.prior(counts.days)
    for _ in range(steps):
        groups = _em_step(counts, groups)
    return groups


def _em_step(counts: SizeCounts, groups: TwoGroups) -> TwoGroups:
    """Run one expectation maximization step."""
    bins = counts.before.shape[1]
    grown_mm = np.fft.fftfreq(bins, 1 / (bins * STEP_MM))
    z_scores = _standardize(counts.before)
    persists = 1 / (1 + np.exp(-groups.log_odds[0] - groups.log_odds[1] * z_scores))
    starts = counts.before * np.stack([persists, 1 - persists])
    growth = np.exp(-0.5 * ((grown_mm - groups.grown_mm) / groups.sd_mm) ** 2)
    growth /= growth.sum(axis=2, keepdims=True)
    of_starts, of_growth = _spectra(starts), _spectra(growth)
    expected = _inverse_fft((of_starts * of_growth).sum(axis=0), bins)
    wanted = _spectra(counts.after / expected)
    by_growth = growth * _inverse_fft(of_starts.conj() * wanted, bins)
    by_start = starts * _inverse_fft(of_growth.conj() * wanted, bins)
    total = by_growth.sum(axis=2, keepdims=True)
    mean = (by_growth * grown_mm).sum(axis=2, keepdims=True) / total
    spread = np.sqrt((by_growth * (grown_mm - mean) ** 2).sum(axis=2, keepdims=True) / total)
    return TwoGroups(
        fraction=total / total.sum(axis=0),
        grown_mm=_clip_to_rates(mean, RATES_MM_PER_DAY, counts.days),
        sd_mm=_clip_to_rates(spread, SPREADS_MM_PER_DAY, counts.days),
        log_odds=groups.log_odds
        + _logistic_step(groups, by_start, persists, z_scores, counts.fruitlets),
    )


def _logistic_step(
    groups: TwoGroups, by_start: Floats, persists: Floats, z_scores: Floats, fruitlets: int
) -> Floats:
    """Return the (2, R, 1) Newton step of a logistic regression on the initial size."""
    everyone = by_start.sum(axis=0)
    left = by_start[FAST] - everyone * persists
    weight = everyone * persists * (1 - persists)
    precision = 1 / fruitlets / _PRIOR_ODDS_SD**2
    pull, pull_by_size = (_PRIOR_ODDS - groups.log_odds) * precision
    known, known_by_size = precision[:, 0, 0]
    slope, slope_by_size = _sums(left, z_scores * left)
    slope, slope_by_size = slope + pull, slope_by_size + pull_by_size
    a, b, c = _sums(weight, weight * z_scores, weight * z_scores**2)
    a, c = a + known, c + known_by_size
    steps = np.stack([c * slope - b * slope_by_size, a * slope_by_size - b * slope])
    return np.asarray(steps / (a * c - b**2))


def _sums(*of_bins: Floats) -> Iterator[Floats]:
    return (each.sum(axis=1, keepdims=True) for each in of_bins)


def _standardize(counts: Floats) -> Floats:
    """Return the (R, B) bin sizes as z-scores of each histogram."""
    size = np.arange(counts.shape[1])
    mean, square = _sums(counts * size, counts * size**2)
    return np.asarray((size - mean) / np.sqrt(np.maximum(square - mean**2, _FLOOR)))


def _clip_to_rates(values: Floats, limits: tuple[tuple[float, float], ...], days: int) -> Floats:
    low, high = np.array(limits).T.reshape(2, 2, 1, 1) * days
    return np.asarray(np.clip(values, low, high))


def _spectra(of_bins: Floats) -> Spectra:
    return np.fft.rfft(of_bins)


def _inverse_fft(spectra: Spectra, bins: int) -> Floats:
    """Invert the transform, flooring the counts at a small positive value."""
    return np.maximum(np.fft.irfft(spectra, bins), _FLOOR)
