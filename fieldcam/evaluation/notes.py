"""The notes that explain why parts of a comparison with calipers are missing."""

from collections.abc import Collection, Iterator, Set
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.evaluation.agreement import (
    MIN_CASES,
    MIN_PAIRS_FOR_LIMITS,
    SizingScore,
    find_nearby_days,
)
from fieldcam.growth.visits import find_days_in_other_year


def explain_withheld_sizes(score: SizingScore) -> Iterator[str]:
    """Yield a note for each overall sizing statistic that is withheld for lack of data."""
    n = 0 if score.agreement is None else score.agreement.n
    shared = f"the camera and calipers have {format_count(n, 'size')} in common"
    if n < MIN_CASES:
        yield f"Errors and bias are not reported: {shared}, and {MIN_CASES} are needed."
    if n < MIN_PAIRS_FOR_LIMITS:
        yield (
            f"The 95% limits of agreement are not reported: {shared}, and {MIN_PAIRS_FOR_LIMITS}"
            " are needed."
        )


def explain_unmatched_days(
    by_calipers: Collection[date], photographed: Collection[date]
) -> Iterator[str]:
    """Yield a note for each caliper day without photos that is near a day with photos."""
    for day, near in find_nearby_days(by_calipers, photographed):
        yield (
            f"The caliper sizes from {day} are not compared with the photos from"
            f" {near}, because fruitlets grow from day to day."
        )


def format_year_hint(by_calipers: Set[date], photographed: Set[date]) -> str:
    """Return a hint if two sets of dates match only when the year is ignored, or else ""."""
    days = find_days_in_other_year(by_calipers, photographed)
    if not days:
        return ""
    return (
        f"Except for the year, {', '.join(map(str, days))} would match the photos"
        f" ({max(photographed).year}). Is the year right?"
    )
