"""Fruitlet growth rates, their measurement error and the reference rate.

The camera's error model was fitted to two rendered blocks (docs/growth-quality.md). Most sizes are
within 0.2 mm, with a heavy tail from partly occluded fruitlets. The caliper error model follows
from the paper's mean ranges of five repeated measurements: 0.50 mm below 8 mm, 0.34 mm up to 12 mm
and 0.71 mm above. The expected range of five normal errors is 2.326 standard deviations.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam.growth.visits import BlockVisit
from fieldcam.values import FruitletRecord, Presence, Sighting

_DIGITS = 9
Measured = tuple[date, Sighting]
"""A sighting and its date."""


@dataclass(frozen=True, slots=True)
class Growth:
    """Two sizes of a fruitlet and the days between them."""

    start_mm: float
    end_mm: float
    days: int
    sd_mm: float | None = None
    """The standard deviation of the growth, or None if that of either size is unknown."""

    @property
    def grown_mm(self) -> float:
        """The growth, rounded to remove floating-point noise so that equal values compare equal."""
        return round(self.end_mm - self.start_mm, _DIGITS)

    @property
    def rate_mm_per_day(self) -> float:
        """The growth rate, rounded like `grown_mm`."""
        return round((self.end_mm - self.start_mm) / self.days, _DIGITS)


def compute_growth(before: Measured | None, after: Measured | None) -> Growth | None:
    """Return the growth between two sightings, or None if either has no size."""
    if before is None or after is None:
        return None
    (start, one), (end, other) = before, after
    if one.diameter_mm is None or other.diameter_mm is None:
        return None
    sd_mm = sd_of_difference(one.sd_mm, other.sd_mm)
    return Growth(one.diameter_mm, other.diameter_mm, (end - start).days, sd_mm)


def find_endpoints(
    fruitlet: FruitletRecord, visits: Sequence[BlockVisit]
) -> tuple[Measured | None, Measured | None]:
    """Return a fruitlet's earliest sized sighting and its sighting on the last visit.

    If no visit before the last has a size, the first visit's sighting is the start.
    """
    seen = [visit.sighting(fruitlet) for visit in visits]
    sized = (each for each in seen[:-1] if each is not None and each[1].diameter_mm is not None)
    return next(sized, seen[0]), seen[-1]


def is_present(seen: Measured | None) -> bool:
    """Return whether a fruitlet was seen on the tree, with or without a size."""
    return seen is not None and seen[1].presence in (Presence.SIZED, Presence.SEEN)


def sd_of_difference(one_mm: float | None, other_mm: float | None) -> float | None:
    """Return the standard deviation of a difference, or None if either input is unknown."""
    return None if one_mm is None or other_mm is None else math.hypot(one_mm, other_mm)
