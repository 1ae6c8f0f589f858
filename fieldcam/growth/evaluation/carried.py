"""What the numbers of an evaluation do not carry, and is therefore not stated."""

from collections.abc import Collection, Iterator
from datetime import date

from fieldcam.growth.agreement import ENOUGH, MIN_CASES
from fieldcam.growth.evaluation.sizing import SizingScore
from fieldcam.words import number_of

MIN_CLUSTERS = 10
"""On which forecasts by camera and by calipers are compared: of fewer one fruitlet alone moves the
share by points."""
NEXT_DAYS = 3
"""Calipers that were read so soon before or after the pictures were meant for these."""


def refused_sizes(score: SizingScore) -> Iterator[str]:
    """Of all days' sizes; a sentence for each statement that is not made."""
    n = 0 if score.agreement is None else score.agreement.n
    shared = f"camera and calipers share {number_of(n, 'size')}"
    if n < MIN_CASES:
        yield f"No errors and no bias are stated: {shared}, and {MIN_CASES} are needed."
    if n < ENOUGH:
        yield f"No 95 % limits are stated: {shared}, and {ENOUGH} are needed."


def refused_forecasts(clusters: int) -> Iterator[str]:
    """`clusters` are those that camera and calipers share."""
    if clusters < MIN_CLUSTERS:
        yield (
            f"The forecasts by camera and by calipers are not compared: they share"
            f" {number_of(clusters, 'cluster')}, and {MIN_CLUSTERS} are needed."
        )


def refused_days(by_calipers: Collection[date], photographed: Collection[date]) -> Iterator[str]:
    """Days of calipers that have no pictures, but a walk just before or after."""
    for day in sorted(set(by_calipers) - set(photographed)):
        near = min(photographed, key=lambda other: abs(other - day), default=day)
        if 0 < abs((near - day).days) <= NEXT_DAYS:
            yield (
                f"The calipers of {day} are not compared with the pictures of {near}: fruitlets"
                " grow from day to day."
            )
