"""What makes the growth of one fruitlet doubtful: one rule for forecast, report, table, screen."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from enum import StrEnum

from fieldcam.growth.grown import Growth, Measured, compute_growth
from fieldcam.growth.noise import NOISE, SizingNoise
from fieldcam.values import FruitletRecord, Sighting, SizeSource

MIN_MATCH_CONFIDENCE = 0.9
"""Matches with a lower confidence are flagged and excluded from the reference."""
MAX_MM_PER_DAY = 2.5
"""A faster rate means that a size is wrong or that two fruitlets were confused."""
SHRUNK_SD = 3.0
"""Shrinking by this many standard deviations means that a size or the match is wrong."""


class GrowthFlag(StrEnum):
    """A reason to distrust a fruitlet's growth between two visits."""

    MATCH = "doubtful_match"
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


def is_reference_eligible(flags: Iterable[GrowthFlag]) -> bool:
    """Return whether a fruitlet with these flags may be part of the reference.

    Shrinking does not exclude it, because it can never be among the fastest.
    """
    return all(flag is GrowthFlag.SHRUNK for flag in flags)


def describe_flags(
    fruitlet: FruitletRecord, days: Sequence[date], source: SizeSource = SizeSource.CAMERA
) -> Iterator[str]:
    """Yield a note for each suspicious size, such as "53% sure on 2026-05-14"."""
    seen_on = [(day, seen) for day in days if (seen := fruitlet.sightings.get(day)) is not None]
    before: Measured | None = None
    for day, seen in seen_on:
        if seen.diameter_mm is None:
            continue
        if is_uncertain_match(seen):
            yield f"{seen.confidence * 100:.0f}% sure on {day}"
        growth = compute_growth(before, (day, seen))
        if growth is not None and (note := _describe_growth_flag(growth, day, NOISE[source])):
            yield note
        before = day, seen


def _describe_growth_flag(growth: Growth, day: date, noise: SizingNoise) -> str:
    match flag_growth(growth, noise):
        case GrowthFlag.GROWTH:
            return f"implausible {growth.rate_mm_per_day:.1f} mm/day up to {day}"
        case GrowthFlag.SHRUNK:
            return f"implausibly shrank {-growth.grown_mm:.1f} mm by {day}"
        case _:
            return ""
