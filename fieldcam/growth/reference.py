"""The reference growth rate, and the test of whether the fastest fruitlets are one group.

The published reference is the mean rate of the 20 fastest fruitlets. In an overthinned block, fewer
than 20 still grow. The others in the reference then pull the cutoff down among the stalled
fruitlets, and the model predicts a heavy crop, which is the costliest mistake that it can make.
"""

from dataclasses import dataclass

import numpy as np

from fieldcam.growth.assumptions import Assumption
from fieldcam.growth.rates import CUTOFF_FRACTION, REFERENCE_COUNT
from fieldcam.types import Floats

LEADERS = 5
GROUP_FRACTION = 0.55
"""A fruitlet grows normally above this fraction of the mean rate of the `LEADERS` fastest."""
NORMAL_MM_PER_DAY = 0.75
"""The rate of a healthy fruitlet in ordinary weather. It only limits who counts as growing."""
SLOW_MM_PER_DAY = 0.55
"""Cold weather gives a slower reference rate, but so do stalled fruitlets and measurement error."""
GROUP_CONTRAST = 1.35
"""Slow fruitlets are a group if this many times as many are well above the cutoff as near it."""
_CANDIDATES = 10 * REFERENCE_COUNT
"""No resample reaches further down the ranking than this."""


@dataclass(frozen=True, slots=True)
class Reference:
    """The mean growth rate of the fastest fruitlets."""

    n: int
    """The number of those fruitlets, at most `REFERENCE_COUNT`."""
    rate_mm_per_day: float
    """The rate in use: the corrected one for a full camera sample, otherwise the measured one."""
    measured_mm_per_day: float
    """The rate computed directly from the sizes, which measurement error biases upward."""
    corrected_mm_per_day: float
    """The estimate from the imputed true rates."""

    @property
    def cutoff_mm_per_day(self) -> float:
        """The rate that a fruitlet must exceed to persist. It is never negative."""
        return float(compute_cutoffs(self.rate_mm_per_day))


def compute_cutoffs(reference_rates: Floats | float) -> Floats:
    """Return the rates to exceed for (...) reference rates in mm/day (Greene et al. 2013)."""
    return np.asarray(CUTOFF_FRACTION * np.maximum(reference_rates, 0.0))


def compute_reference_rates(
    rates: Floats, weights: Floats, rule: Assumption
) -> tuple[Floats, Floats]:
    """Compute the reference rate of each sample of fruitlets.

    Args:
        rates: (..., N) growth rates in mm/day; N >= 1.
        weights: (..., N) numbers of fruitlets that they stand for, broadcastable with `rates`.
        rule: An answer to `Question.REFERENCE`.

    Returns:
        The (...) reference rates in mm/day, and the numbers of fruitlets behind them. A rate is
        NaN if no fruitlet qualifies, so that none is above the cutoff.
    """
    order = np.argsort(-rates, axis=-1, kind="stable")[..., :_CANDIDATES]
    rates, weights = (np.take_along_axis(values, order, axis=-1) for values in (rates, weights))
    if rule is Assumption.REFERENCE_GROWING:
        leading = np.maximum(_average_first(rates, weights, LEADERS)[0], NORMAL_MM_PER_DAY)
        weights = weights * (rates > GROUP_FRACTION * leading[..., None])
    return _average_first(rates, weights, REFERENCE_COUNT)


def _average_first(rates: Floats, weights: Floats, count: int) -> tuple[Floats, Floats]:
    """Average the first rates until their weights sum to `count`; return the means and the sums."""
    used = np.diff(np.minimum(np.cumsum(weights, axis=-1), count), axis=-1, prepend=0.0)
    total = used.sum(axis=-1)
    means = (used * rates).sum(axis=-1) / np.where(total > 0, total, 1.0)
    return np.where(total > 0, means, np.nan).round(9), total


def list_plausible_rules(rates: Floats) -> list[Assumption]:
    """Return the plausible answers to `Question.REFERENCE`, best first, for (N,) rates in mm/day.

    If the published reference is right, a group of fruitlets lies well above its cutoff. If that
    cutoff is among stalled fruitlets, their number only falls from there on. In doubt, only the
    growing fruitlets count, because the published model can be twenty times too high.
    """
    top20 = Assumption.REFERENCE_TOP20
    growing = Assumption.REFERENCE_GROWING
    fastest = np.sort(rates)[-REFERENCE_COUNT:]
    cutoff = compute_cutoffs(float(fastest.mean()))
    if cutoff <= 0:
        return [top20]
    near, above = np.histogram(rates, cutoff * np.array([0.75, 1.25, 1.75]))[0]
    if fastest[0] < GROUP_FRACTION * fastest[-LEADERS:].mean():
        return [growing, top20] if above > near else [growing]
    is_in_doubt = fastest.mean() < SLOW_MM_PER_DAY and above < GROUP_CONTRAST * near
    return [growing, top20] if is_in_doubt else [top20]
