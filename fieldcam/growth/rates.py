"""Fruitlet growth rates, their measurement error, and the rule for whether a rate counts.

The camera's error model was fitted to two rendered blocks (docs/explanation/accuracy.md).
Most sizes are within 0.2 mm, with a heavy tail from partly occluded fruitlets. The caliper error
model follows from the paper's mean ranges of five repeated measurements: 0.50 mm below 8 mm, 0.34
mm up to 12 mm and 0.71 mm above. The expected range of five normal errors is 2.326 standard
deviations.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from itertools import pairwise

import numpy as np

from fieldcam.growth.visits import BlockVisit
from fieldcam.types import Floats, FruitletRecord, Sighting, SizeSource

_DIGITS = 9
Measured = tuple[date, Sighting]
"""A sighting and its date."""
RANGE_OF_FIVE = 2.326
"""The expected range of five standard normal values (d2 in control charts)."""
REFERENCE_COUNT = 20
"""The number of fastest fruitlets in the block that form the reference (Greene et al. 2013)."""
CUTOFF_FRACTION = 0.5
"""The cutoff as a fraction of the reference rate."""
PLAUSIBLE_MM_PER_DAY = (0.3, 1.5)
"""The range of reference rates, from a cold week to a hot one."""
MIN_MATCH_CONFIDENCE = 0.7
"""A match with a lower confidence is flagged, and gives no growth rate."""
MAX_MM_PER_DAY = 2.5
"""A faster rate means that a size is wrong or that two fruitlets were confused."""
SHRUNK_SD = 3.0
"""Shrinking by this many standard deviations means that a size or the match is wrong."""


@dataclass(frozen=True, slots=True)
class Growth:
    """Two sizes of a fruitlet and the days between them."""

    start_mm: float
    end_mm: float
    days: int
    sd_mm: float | None = None
    """The standard deviation of the growth, or None if that of either size is unknown."""
    is_circled: bool = False
    """Whether a person fitted a circle for either size. The reference omits such a rate."""

    @property
    def grown_mm(self) -> float:
        """The growth, rounded to remove floating-point noise so that equal values compare equal."""
        return round(self.end_mm - self.start_mm, _DIGITS)

    @property
    def rate_mm_per_day(self) -> float:
        """The growth rate, rounded like `grown_mm`."""
        return round((self.end_mm - self.start_mm) / self.days, _DIGITS)


def find_endpoints(
    fruitlet: FruitletRecord, visits: Sequence[BlockVisit]
) -> tuple[Measured | None, Measured | None]:
    """Return a fruitlet's earliest sized sighting and its sighting on the last visit.

    If no visit before the last has a size, the first visit's sighting is the start.
    """
    seen = [visit.sighting(fruitlet) for visit in visits]
    sized = (dated for dated in seen[:-1] if dated is not None and dated[1].diameter_mm is not None)
    return next(sized, seen[0]), seen[-1]


def is_present(seen: Measured | None) -> bool:
    """Return whether a fruitlet was seen on the tree, with or without a size."""
    return seen is not None and seen[1].is_present


@dataclass(frozen=True, slots=True)
class SizingNoise:
    """A zero-mean Gaussian mixture model of sizing error that depends on the diameter."""

    weights: tuple[float, ...]
    """The mixture weights, which sum to 1."""
    limits_mm: tuple[float, ...]
    """The boundaries between size classes."""
    sds_mm: tuple[tuple[float, ...], ...]
    """The standard deviations by size class and mixture component."""
    visit_scale_sd: float = 0.0
    """The standard deviation of the relative error that all sizes of one visit share.

    More fruitlets do not reduce this error. A scale error that is the same on every visit cancels
    out of the fruit set, because the cutoff scales with the rates.
    """

    def component_sds_mm(self, diameters_mm: Floats) -> Floats:
        """Return the (N, components) standard deviations in mm for N diameters."""
        return np.array(self.sds_mm)[np.digitize(diameters_mm, self.limits_mm)]

    def growth_sd_mm(self, start_mm: float, end_mm: float) -> float:
        """Return the overall standard deviation of the difference of two sizes."""
        sds = self.component_sds_mm(np.array([start_mm, end_mm]))
        return float(np.sqrt((sds**2 @ np.array(self.weights)).sum()))

    def sample(self, rng: np.random.Generator, diameters_mm: Floats) -> Floats:
        """Draw (N,) measurement errors in mm, one per diameter."""
        components = rng.choice(len(self.weights), diameters_mm.size, p=self.weights)
        sds = self.component_sds_mm(diameters_mm)[np.arange(diameters_mm.size), components]
        return np.asarray(rng.normal(0.0, sds))


CAMERA_VISIT_SCALE_SD = 0.02
"""Calibration drift of up to 2% passes the check on the tag. Haze or soft focus adds as much."""
CAMERA_NOISE = SizingNoise((0.92, 0.08), (), ((0.165, 0.75),), CAMERA_VISIT_SCALE_SD)
"""In renders, a phone's errors are no larger than a stereo camera's."""
NOISE = {
    SizeSource.CAMERA: CAMERA_NOISE,
    SizeSource.PHONE: CAMERA_NOISE,
    SizeSource.CALIPERS: SizingNoise(
        (1.0,), (8.0, 12.0), tuple((mm / RANGE_OF_FIVE,) for mm in (0.50, 0.34, 0.71))
    ),
}


class GrowthFlag(StrEnum):
    """A reason to distrust a fruitlet's growth between two visits."""

    MATCH = "uncertain_match"
    """The match with earlier visits is uncertain."""
    GROWTH = "impossible_growth"
    """The growth rate is impossibly high."""
    SHRUNK = "shrunk"
    """The fruitlet shrank by more than the measurement error."""


def is_uncertain_match(seen: Sighting) -> bool:
    """Return whether a sighting's match with earlier visits is uncertain."""
    return seen.confidence < MIN_MATCH_CONFIDENCE


def flag_growth(growth: Growth, noise: SizingNoise) -> GrowthFlag | None:
    """Flag impossible growth. `noise` applies to sizes without their own standard deviation."""
    if growth.rate_mm_per_day > MAX_MM_PER_DAY:
        return GrowthFlag.GROWTH
    if growth.grown_mm >= 0:
        return None
    sd_mm = growth.sd_mm or noise.growth_sd_mm(growth.start_mm, growth.end_mm)
    return GrowthFlag.SHRUNK if growth.grown_mm < -SHRUNK_SD * sd_mm else None


def find_weakest_link(
    sightings: Mapping[date, Sighting], start: date, end: date
) -> tuple[float, date]:
    """Return the confidence and the day of a fruitlet's least certain match between two days.

    Each sighting is matched only to the one before it, so every day after `start` and up to `end`
    is a link, even if its size is not used. There must be a sighting on `end`.
    """
    return min((seen.confidence, day) for day, seen in sightings.items() if start < day <= end)


@dataclass(frozen=True, slots=True)
class FlaggedSize:
    """A suspicious size of a fruitlet."""

    flag: GrowthFlag
    day: date
    value: float
    """The match confidence (0 to 1), the growth in mm/day or the shrinkage in mm, by flag."""


@dataclass(frozen=True, slots=True)
class JudgedGrowth:
    """A fruitlet's growth between two days, if it counts, and the reasons to distrust it."""

    growth: Growth | None = None
    """None if a size is missing, a match is uncertain, or the rate is impossible."""
    flags: tuple[FlaggedSize, ...] = ()


def judge_growth(
    sightings: Mapping[date, Sighting], start: date, end: date, source: SizeSource
) -> JudgedGrowth:
    """Decide whether a fruitlet has a growth rate between two days.

    The fruitlet lists, and with them the screens and the tables, and the forecast all ask here. A
    rate counts if both days have a size, the weakest link between them is certain enough, and the
    rate is possible. A fruitlet that shrank is flagged, but keeps its rate, because it will drop.

    Args:
        sightings: All of the fruitlet's sightings, including those between the two days.
        start: The earlier day.
        end: The later day.
        source: The instrument, whose errors apply to sizes without a standard deviation.
    """
    before = sightings.get(start)
    after = sightings.get(end)
    if before is None or after is None or end <= start:
        return JudgedGrowth()
    if before.diameter_mm is None or after.diameter_mm is None:
        return JudgedGrowth()
    sd_mm = None
    if before.sd_mm is not None and after.sd_mm is not None:
        sd_mm = math.hypot(before.sd_mm, after.sd_mm)
    is_circled = before.is_circled or after.is_circled
    growth = Growth(before.diameter_mm, after.diameter_mm, (end - start).days, sd_mm, is_circled)

    flags = []
    confidence, linked_on = find_weakest_link(sightings, start, end)
    if confidence < MIN_MATCH_CONFIDENCE:
        flags.append(FlaggedSize(GrowthFlag.MATCH, linked_on, confidence))
    flag = flag_growth(growth, NOISE[source])
    if flag is GrowthFlag.GROWTH:
        flags.append(FlaggedSize(flag, end, growth.rate_mm_per_day))
    if flags:
        return JudgedGrowth(None, tuple(flags))
    if flag is GrowthFlag.SHRUNK:
        flags.append(FlaggedSize(flag, end, -growth.grown_mm))
    return JudgedGrowth(growth, tuple(flags))


def find_flagged_sizes(
    fruitlet: FruitletRecord, days: Sequence[date], source: SizeSource = SizeSource.CAMERA
) -> Iterator[FlaggedSize]:
    """Yield the reasons to distrust a fruitlet's growth from each size on some days to the next."""
    sightings = fruitlet.sightings
    sized_days = [day for day in days if day in sightings and sightings[day].diameter_mm]
    for start, end in pairwise(sized_days):
        yield from judge_growth(sightings, start, end, source).flags
