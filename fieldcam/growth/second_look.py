"""Whether a picture from another side would decide what one picture leaves open."""

from collections.abc import Iterable

import numpy as np

from fieldcam.growth.grown import Growth
from fieldcam.growth.noise import NOISE, SizingNoise
from fieldcam.growth.reference import FASTEST, PERSISTS_ABOVE, mean_of_fastest
from fieldcam.values import SizeSource

NEAR_SD = 2.0
"""A rate within this many standard deviations of the cutoff could be on either side."""
WIDE_SD_MM = 0.25
"""A size with a larger standard deviation justifies a second view. The typical value is 0.14 mm."""


def may_cross(growth: Growth, cutoff_mm_per_day: float, noise: SizingNoise) -> bool:
    """Return whether a growth rate is within measurement error of the cutoff.

    `noise` applies to sizes that have no standard deviation of their own.
    """
    sd_mm = growth.sd_mm or noise.growth_sd_mm(growth.start_mm, growth.end_mm)
    off = abs(growth.rate_mm_per_day - cutoff_mm_per_day)
    return off < NEAR_SD * sd_mm / growth.days


def cutoff_so_far(rates_mm_per_day: Iterable[float]) -> float | None:
    """Return the provisional cutoff during a visit, or None if too few rates are known."""
    rates = np.array(list(rates_mm_per_day))
    return PERSISTS_ABOVE * mean_of_fastest(rates) if len(rates) >= FASTEST else None


def worth_another_size(growth: Growth, last_sd_mm: float | None, cutoff: float | None) -> bool:
    """Return whether remeasuring an imprecise size could change a fruitlet's prediction."""
    if cutoff is None or last_sd_mm is None or last_sd_mm < WIDE_SD_MM:
        return False
    return may_cross(growth, cutoff, NOISE[SizeSource.CAMERA])
