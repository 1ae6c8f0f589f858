"""Fruit set prediction for untagged blocks from the size distributions of two walks.

The method follows the Fruitlet Size Distribution model of Michigan State University (T. Einhorn and
L. Hillmann; "A random approach for measuring fruitlets", Good Fruit Grower, 2024). Each walk
measures random clusters, and fruitlets that lag behind the largest will drop. The published rule
puts the cutoff at half the weight of the day's largest 10%. This module needs no cutoff, and
reports when the groups cannot yet be separated. docs/explanation/method.md compares both on
simulated blocks.

Each size on the second walk is a size from the first walk plus either about 0.8 mm/day or almost
nothing. The first walk therefore gives the shape of both groups, including sizing error. Only their
proportions and growth remain to be fitted, by expectation maximization (Dempster et al. 1977).
Sizes are binned, so each step takes a few Fourier transforms for all resamples at once.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from itertools import chain
from math import ceil, log2
from typing import Self

import numpy as np
import numpy.typing as npt

from fieldcam.errors import InputError
from fieldcam.growth.bootstrap import Interval, draw_cluster_weights, interval90
from fieldcam.types import Floats

RECOMMENDED_CLUSTERS = 120
"""The published recommendation per walk."""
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
_SEED, RESAMPLES = 21, 400
_STEPS, _RESAMPLE_STEPS = 200, 30
"""The EM iterations for the full sample, and from that solution for each resample."""


@dataclass(frozen=True, slots=True)
class SampledCluster:
    """One cluster of a walk."""

    key: Hashable
    """An identifier that is shared between walks only if the cluster is the same, such as its tag.
    """
    diameters_mm: tuple[float, ...]
    """The diameters of its sized fruitlets."""
    hanging: int
    """The number of fruitlets, including unsized ones."""


@dataclass(frozen=True, slots=True)
class SizeSample:
    """The clusters measured on one walk."""

    day: date
    """The walk's first day."""
    clusters: tuple[SampledCluster, ...]

    @property
    def sized(self) -> int:
        """The number of clusters with at least one size."""
        return sum(bool(each.diameters_mm) for each in self.clusters)

    @property
    def diameters_mm(self) -> Floats:
        """The (N,) diameters of all fruitlets, cluster by cluster."""
        return np.array([*chain.from_iterable(each.diameters_mm for each in self.clusters)])


def merge_consecutive_walks(samples: Sequence[SizeSample]) -> tuple[SizeSample, ...]:
    """Merge samples from the same or consecutive days, since a walk can take two days."""
    found: list[SizeSample] = []
    last: date | None = None
    for sample in samples:
        if last is not None and sample.day - last <= timedelta(days=1):
            found[-1] = replace(found[-1], clusters=found[-1].clusters + sample.clusters)
        else:
            found.append(sample)
        last = sample.day
    return tuple(found)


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
    """Return (R, bins) normalized size histograms, one per row of (R, N) weights.

    `above_mm` holds the (N,) sizes relative to the first bin.
    """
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
    """Fit a fast-growing and a slow-growing group of fruitlets to two walks' histograms.

    This runs `steps` expectation-maximization steps on the likelihood of the second walk's sizes,
    from `start` or else from the prior.
    """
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
    """Return the (2, R, 1) Newton step for the log odds that a fruitlet persists.

    The two parameters are the intercept and slope of a logistic regression on the initial size.
    """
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
    """Yield each (R, B) array summed over its histogram bins, as (R, 1)."""
    return (each.sum(axis=1, keepdims=True) for each in of_bins)


def _standardize(counts: Floats) -> Floats:
    """Return the (R, B) bin sizes as z-scores of each histogram."""
    size = np.arange(counts.shape[1])
    mean, square = _sums(counts * size, counts * size**2)
    return np.asarray((size - mean) / np.sqrt(np.maximum(square - mean**2, _FLOOR)))


def _clip_to_rates(values: Floats, limits: tuple[tuple[float, float], ...], days: int) -> Floats:
    """Clip both groups' growth in mm to their (low, high) daily `limits` times `days`."""
    low, high = np.array(limits).T.reshape(2, 2, 1, 1) * days
    return np.asarray(np.clip(values, low, high))


def _spectra(of_bins: Floats) -> Spectra:
    """Return the real Fourier transform of histograms along their bin axis."""
    return np.fft.rfft(of_bins)


def _inverse_fft(spectra: Spectra, bins: int) -> Floats:
    """Invert the transform, flooring the counts at a small positive value."""
    return np.maximum(np.fft.irfft(spectra, bins), _FLOOR)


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
        """Whether fast and slow growers cannot be told apart yet, so no set is reported."""
        apart_mm = (self.fast_mm_per_day - self.slow_mm_per_day) * self.days
        low, high = self.interval90_pct
        return (
            self.days < MIN_WALK_GAP_DAYS
            or apart_mm < MIN_SEPARATION_SD * self.before.diameters_mm.std()
            or high - low > MAX_INTERVAL_POINTS
        )


def compute_size_forecast(before: SizeSample, after: SizeSample) -> SizeForecast:
    """Predict fruit set from how the size distribution changed between two walks.

    No fruitlet needs to be identified on both walks.

    Raises:
        InputError: If a walk has too few clusters, or the walks are not in date order.
    """
    days = (after.day - before.day).days
    if days <= 0:
        raise InputError(f"The walk on {after.day} is not later than the walk on {before.day}.")
    for sample in (before, after):
        if sample.sized < MIN_CLUSTERS:
            raise InputError(
                f"The walk on {sample.day} has too few clusters with sizes ({sample.sized}). A"
                f" forecast without tags needs at least {MIN_CLUSTERS}, and {RECOMMENDED_CLUSTERS}"
                " are recommended."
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
    # Sorting by the sizes keeps the order of the photos from affecting the result.
    clusters = (
        each
        for sample in (before, after)
        for each in sorted(sample.clusters, key=lambda each: (each.diameters_mm, each.hanging))
    )
    keys = list(dict.fromkeys(each.key for each in clusters))
    drawn = draw_cluster_weights(rng, len(keys), RESAMPLES)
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
