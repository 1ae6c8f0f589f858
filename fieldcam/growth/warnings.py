"""The type of forecast warnings, and warnings about implausible visit dates."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from datetime import date, timedelta
from itertools import pairwise

from fieldcam._util.text import format_count
from fieldcam.types import SprayRecord

EARLIEST_YEAR = 1990
"""An earlier year comes from a typo or a two-digit year."""
MAX_INTERVAL = timedelta(days=60)
"""The longest plausible gap between visits. Thinning and drop end within weeks of bloom."""
MAX_SEASON = timedelta(days=150)
"""A longer gap between visits means that they are in different seasons."""


@dataclass(frozen=True, slots=True)
class ForecastWarning:
    """A warning with a stable `code` and a `text` for the grower."""

    code: str
    text: str


def warn_implausible_dates(
    days: Sequence[date], today: date | None = None
) -> Iterator[ForecastWarning]:
    """Yield warnings about implausible dates, given in ascending order."""
    later = [] if today is None else [day for day in days if day > today]
    if later:
        yield ForecastWarning(
            "future_dates",
            f"{_format_dates(later)} {'is' if len(later) == 1 else 'are'} in the future (this"
            f" computer's date is {today}). Is the year right?",
        )
    early = [day for day in days if day.year < EARLIEST_YEAR]
    if early:
        text = (
            f"{_format_dates(early)} {'is' if len(early) == 1 else 'are'} far in the past. Is the"
            " year right?"
        )
        yield ForecastWarning("odd_year", text)
    for before, after in pairwise(days):
        if after - before > MAX_SEASON:
            text = f"{_format_gap(before, after)}, but a block covers one season. Is a year wrong?"
            yield ForecastWarning("two_seasons", text)
        elif after - before > MAX_INTERVAL:
            text = (
                f"{_format_gap(before, after)}, but fruitlets drop within weeks. Is a date wrong?"
            )
            yield ForecastWarning("long_interval", text)


def format_year_hint(days: Set[date], others: Set[date]) -> str:
    """Return a hint if two sets of dates match only when the year is ignored, or else ""."""
    if days & others:
        return ""
    without_year = {(day.month, day.day) for day in others}
    shared = sorted(day for day in days if (day.month, day.day) in without_year)
    if not shared:
        return ""
    years = sorted({day.year for day in others})
    return (
        f"Except for the year, {_format_dates(shared)} would match the photos ({years[-1]}). Is"
        " the year right?"
    )


def _format_gap(before: date, after: date) -> str:
    between = format_count((after - before).days, "day")
    return f"The visits on {before} and {after} are {between} apart"


def _format_dates(days: Sequence[date]) -> str:
    return ", ".join(map(str, days))


def find_last_spray(sprays: Sequence[SprayRecord], until: date) -> SprayRecord | None:
    """Return the last spray on or before a day, or None if there was none."""
    past = [spray for spray in sprays if spray.sprayed_on <= until]
    return max(past, key=lambda spray: spray.sprayed_on, default=None)
