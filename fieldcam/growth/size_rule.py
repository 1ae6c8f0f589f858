"""Which size of a fruitlet counts where several pictures of a visit show it."""

import math
from collections.abc import Iterable
from enum import StrEnum
from typing import Protocol, TypeVar

from fieldcam.values import Presence, Sighting


class Sized(Protocol):
    """A fruitlet's size in one capture."""

    @property
    def diameter_mm(self) -> float | None:
        """The diameter, or None if the fruitlet was not sized."""

    @property
    def sd_mm(self) -> float | None:
        """The standard deviation of the diameter, or None if it is unknown."""


AnySized = TypeVar("AnySized", bound=Sized)


class SizeRule(StrEnum):
    """The rule for choosing a size if several captures of a visit show a fruitlet."""

    BETTER_KNOWN = "better-known"
    """The size with the smallest standard deviation, or the largest if none has one."""
    LARGER = "larger"
    """The largest size, as in the paper."""

    def choose(self, views: Iterable[AnySized]) -> AnySized | None:
        """Return the view whose size is used, or None if no view has a size."""
        sized = (view for view in views if view.diameter_mm is not None)
        return min(sized, key=self._sort_key, default=None)

    def _sort_key(self, view: Sized) -> tuple[float, float]:
        by_sd = self is SizeRule.BETTER_KNOWN and view.sd_mm is not None
        return (view.sd_mm or 0.0) if by_sd else math.inf, -(view.diameter_mm or 0.0)


def combine_views(views: Iterable[Sized], rule: SizeRule) -> Sighting:
    """Combine a fruitlet's views from one visit into a sighting."""
    chosen = rule.choose(views)
    if chosen is None:
        return Sighting(Presence.SEEN)
    return Sighting(Presence.SIZED, chosen.diameter_mm, sd_mm=chosen.sd_mm)
