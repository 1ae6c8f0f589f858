"""Whether a picture from another side would decide what one picture leaves open."""

from collections.abc import Iterable

import numpy as np

from fieldcam.growth.grown import Growth
from fieldcam.growth.noise import NOISE, SizingNoise
from fieldcam.growth.reference import CUTOFF_FRACTION, REFERENCE_COUNT, mean_of_fastest
from fieldcam.values import SizeSource

CUTOFF_MARGIN_SD = 2.0
"""A rate within this many standard deviations of the cutoff could be on either side."""
WIDE_SD_MM = 0.25
"""A size with a larger standard deviation justifies a second view. The typical value is 0.14 mm."""


def is_near_cutoff(growth: Growth, cutoff_mm_per_day: float, noise: SizingNoise) -> bool:
    """Return whether a growth rate is within measurement error of the cutoff.

    `noise` applies to sizes that have no standard deviation of their own.
    """
    sd_mm = growth.sd_mm or noise.growth_sd_mm(growth.start_mm, growth.end_mm)
    off = abs(growth.rate_mm_per_day - cutoff_mm_per_day)
    return off < CUTOFF_MARGIN_SD * sd_mm / growth.days


def estimate_cutoff(rates_mm_per_day: Iterable[float]) -> float | None:
    """Return the provisional cutoff during a visit, or None if too few rates are known."""
    rates = np.array(list(rates_mm_per_day))
    return CUTOFF_FRACTION * mean_of_fastest(rates) if len(rates) >= REFERENCE_COUNT else None


def needs_second_view(growth: Growth, last_sd_mm: float | None, cutoff: float | None) -> bool:
    """Return whether remeasuring an imprecise size could change a fruitlet's prediction."""
    if cutoff is None or last_sd_mm is None or last_sd_mm < WIDE_SD_MM:
        return False
    return is_near_cutoff(growth, cutoff, NOISE[SizeSource.CAMERA])
