"""The fastest fruitlets of a block, against which all others are judged."""

from dataclasses import dataclass

import numpy as np

from fieldcam.values import Floats

REFERENCE_COUNT = 20
"""The number of fastest fruitlets in the block that form the reference (Greene et al. 2013)."""
CUTOFF_FRACTION = 0.5
"""The cutoff as a fraction of the reference rate."""
PLAUSIBLE_MM_PER_DAY = (0.3, 1.5)
"""The range of reference rates, from a cold week to a hot one."""


@dataclass(frozen=True, slots=True)
class Reference:
    """The mean growth rate of the fastest fruitlets."""

    n: int
    """`REFERENCE_COUNT`, or the number of fruitlets with a rate if that is smaller."""
    rate_mm_per_day: float
    """The rate in use: the corrected one for a full camera reference, otherwise the measured one.
    """
    measured_mm_per_day: float
    """The rate computed directly from the sizes, which measurement error biases upward."""
    corrected_mm_per_day: float
    """The estimate from the imputed true rates, including those of unseen fruitlets."""

    @property
    def cutoff_mm_per_day(self) -> float:
        """The rate that a fruitlet must exceed to persist. It is never negative."""
        return CUTOFF_FRACTION * max(self.rate_mm_per_day, 0.0)


def mean_of_fastest(rates: Floats) -> float:
    """Return the mean of the `REFERENCE_COUNT` largest of (N,) rates, or of all if fewer."""
    return float(round(np.sort(rates)[-REFERENCE_COUNT:].mean(), 9))


def weighted_means_of_fastest(rates: Floats, weights: Floats) -> Floats:
    """Return (R,) weighted reference rates for (R, N) rates. Zero weights are excluded."""
    order = np.argsort(-rates, axis=1)
    counted = np.minimum(
        np.cumsum(np.take_along_axis(weights, order, axis=1), axis=1), REFERENCE_COUNT
    )
    used = np.diff(counted, axis=1, prepend=0.0)
    fastest = np.take_along_axis(rates, order, axis=1)
    return np.asarray((used * fastest).sum(axis=1) / used.sum(axis=1))
