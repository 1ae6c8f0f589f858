"""What the numbers of an evaluation do not carry, and is therefore not stated."""

from collections.abc import Collection, Iterator
from datetime import date

from fieldcam.growth.agreement import MIN_CASES, MIN_PAIRS_FOR_LIMITS
from fieldcam.growth.evaluation.sizing import SizingScore
from fieldcam.words import format_count

MIN_CLUSTERS = 10
"""The minimum for comparing forecasts. With fewer clusters, one fruitlet shifts the set by points.
"""
NEARBY_DAYS = 3
"""Caliper sizes within this many days of a walk were probably meant for comparison with it."""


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


def explain_withheld_forecasts(clusters: int) -> Iterator[str]:
    """Yield a note if the camera and calipers share too few clusters to compare forecasts."""
    if clusters < MIN_CLUSTERS:
        yield (
            "The camera and caliper forecasts are not compared: they have"
            f" {format_count(clusters, 'cluster')} in common, and {MIN_CLUSTERS} are needed."
        )


def explain_unmatched_days(
    by_calipers: Collection[date], photographed: Collection[date]
) -> Iterator[str]:
    """Yield a note for each caliper day that has no captures but is close to a walk."""
    for day in sorted(set(by_calipers) - set(photographed)):
        near = min(photographed, key=lambda other: abs(other - day), default=day)
        if 0 < abs((near - day).days) <= NEARBY_DAYS:
            yield (
                f"The caliper sizes from {day} are not compared with the photos from"
                f" {near}, because fruitlets grow from day to day."
            )
