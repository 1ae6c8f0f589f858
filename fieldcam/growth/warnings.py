"""The problems that can accompany a forecast or prevent a recommendation, and their checks.

`fieldcam.report.growth_warnings` has the message for each code.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from itertools import pairwise
from statistics import median

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.rates import REFERENCE_COUNT
from fieldcam.growth.typos import pair_sizes, relabel_typo
from fieldcam.growth.visits import EARLIEST_YEAR, MAX_INTERVAL, group_visits
from fieldcam.types import BlockRecord, Setting

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
CLEARLY_SHRUNK_MM, MAX_SHRUNK_FRACTION = 0.5, 0.1
"""Typos and caliper errors make fewer of the larger fruitlets shrink by this much."""
MIN_COMPARED = 100


class WarningCode(StrEnum):
    """A kind of problem, from the most to the least important. The values appear in JSON."""

    UNREAD = "unread"
    UNREAD_FIGURES = "unread_figures"
    CORRUPT_RECORDS = "corrupt_records"
    CUT_LOG = "cut_log"
    MISSING_RECORDS = "missing_records"
    UNKNOWN_RECORDS = "unknown_records"
    CORRUPT_RESULTS = "corrupt_results"
    CONFLICTS = "conflicts"
    FUTURE_DATES = "future_dates"
    ODD_YEAR = "odd_year"
    LONG_INTERVAL = "long_interval"
    ANALYZED_DIFFERENTLY = "analyzed_differently"
    MIXED_CALIBRATIONS = "mixed_calibrations"
    UNANALYZED_CAPTURES = "unanalyzed_captures"
    UNDECIDED_CAPTURES = "undecided_captures"
    UNANSWERED_QUESTIONS = "unanswered_questions"
    EMPTY_SCANS = "empty_scans"
    REJECTED_FIRST_LIST = "rejected_first_list"
    UNMATCHED_CALIPERS = "unmatched_calipers"
    COUNTS_DIFFER = "counts_differ"
    BARE_TREE = "bare_tree"
    IMPOSSIBLE_SIZES = "impossible_sizes"
    SUSPECT_TREE = "suspect_tree"
    SUSPECTED_TYPO = "suspected_typo"
    ODD_BLOOM = "odd_bloom"
    ODD_TRUNK = "odd_trunk"
    MIXED_UP_CLUSTERS = "mixed_up_clusters"
    TAGS_CHANGED = "tags_changed"
    MIXED_INSTRUMENTS = "mixed_instruments"
    # Each of the others always prevents a recommendation.
    NO_BLOOM_COUNT = "no_bloom_count"
    NO_TARGET = "no_target"
    NO_FORECAST = "no_forecast"
    TOO_FEW_CLUSTERS = "too_few_clusters"
    TOO_FEW_FRUITLETS = "too_few_fruitlets"
    TOO_FEW_RATES = "too_few_rates"
    DATES_OUT_OF_ORDER = "dates_out_of_order"
    OTHER_FRUIT = "other_fruit"
    SHORT_INTERVAL = "short_interval"
    SMALL_FRUITLETS = "small_fruitlets"
    UNKNOWN_REFERENCE = "unknown_reference"
    IMPLAUSIBLE_REFERENCE = "implausible_reference"
    OPEN_QUESTION = "open_question"
    SPRAY_IN_OTHER_SEASON = "spray_in_other_season"
    SPRAY_PENDING = "spray_pending"
    UNKNOWN_SPRAY = "unknown_spray"
    TOO_FEW_COUNTS = "too_few_counts"
    WIDE_INTERVAL = "wide_interval"
    WIDE_INTERVAL_TOO_LATE = "wide_interval_too_late"


@dataclass(frozen=True, slots=True)
class ForecastWarning:
    """One kind of problem, with everything that it concerns."""

    code: WarningCode
    items: tuple[object, ...] = ()
    """The dates, tags, trees or typos concerned."""
    value: float | None = None
    limit: float | None = None
    """The limit that `value` misses."""


def warn_of(code: WarningCode, items: Sequence[object]) -> list[ForecastWarning]:
    """Return a warning about some items, or none if there are no items."""
    return [ForecastWarning(code, tuple(items), len(items))] if items else []


def warn_of_count(code: WarningCode, count: int) -> list[ForecastWarning]:
    """Return a warning about a number of items, or none if it is zero."""
    return [ForecastWarning(code, value=count)] if count else []


def check_dates(days: Sequence[date], today: date | None) -> Iterator[ForecastWarning]:
    """Warn about implausible dates, given in ascending order. `today` is None if simulated."""
    yield from warn_of(WarningCode.FUTURE_DATES, [day for day in days if today and day > today])
    yield from warn_of(WarningCode.ODD_YEAR, [day for day in days if day.year < EARLIEST_YEAR])
    gaps = (pair for pair in pairwise(days) if pair[1] - pair[0] > MAX_INTERVAL)
    yield from warn_of(WarningCode.LONG_INTERVAL, sorted({day for gap in gaps for day in gap}))


def check_shrinkage(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Yield an obstacle if the dates are out of order, or two visits measured other fruit."""
    block = forecast.block
    first = forecast.baseline.first
    last = forecast.end.first
    for before, after in pairwise(v for v in group_visits(block) if first <= v.first <= last):
        pairs = [(a.diameter_mm, b.diameter_mm) for _, a, b in pair_sizes(block, before, after)]
        largest = sorted(pairs, key=sum)[-REFERENCE_COUNT:]
        if len(largest) == REFERENCE_COUNT and median(a - b for a, b in largest) > MAX_SHRUNK_MM:
            yield ForecastWarning(WarningCode.DATES_OUT_OF_ORDER, (before.first, after.first))
            return
        if _are_unrelated(pairs):
            yield ForecastWarning(WarningCode.OTHER_FRUIT, (before.first, after.first))
            return


def _are_unrelated(pairs_mm: Sequence[tuple[float, float]]) -> bool:
    """Return whether pairs of earlier and later sizes regress to the mean, as unrelated ones do.

    Real fruitlets can shrivel too, but those are mostly the small ones.
    """
    has_shrunk = [before - after > CLEARLY_SHRUNK_MM for before, after in sorted(pairs_mm)]
    half = len(has_shrunk) // 2
    smaller = sum(has_shrunk[:half])
    larger = sum(has_shrunk[half:])
    return len(pairs_mm) >= MIN_COMPARED and larger > max(MAX_SHRUNK_FRACTION * half, 2 * smaller)


def check_tree_settings(unusual: Mapping[Setting, Sequence[float]]) -> Iterator[ForecastWarning]:
    """Warn about the bloom counts and trunk girths in `CropPlan.unusual`."""
    yield from warn_of(WarningCode.ODD_BLOOM, unusual.get(Setting.BLOOM_CLUSTERS_PER_TREE, ()))
    girths_cm = [mm / 10 for mm in unusual.get(Setting.TRUNK_GIRTH_MM, ())]
    yield from warn_of(WarningCode.ODD_TRUNK, girths_cm)


def check_inputs(
    block: BlockRecord, plan: CropPlan | None, today: date | None
) -> Iterator[ForecastWarning]:
    """Warn about a block's dates, tree settings and excluded captures."""
    yield from check_dates(block.visits, today)
    yield from warn_of(WarningCode.EMPTY_SCANS, sorted({tag for tag, _ in block.empty_scans}))
    yield from check_tree_settings(plan.unusual if plan else {})
    for code, clusters in (
        (WarningCode.UNANALYZED_CAPTURES, block.unanalyzed),
        (WarningCode.UNDECIDED_CAPTURES, block.undecided),
    ):
        if clusters:
            yield ForecastWarning(code, tuple(sorted(clusters)), sum(clusters.values()))


def check_measurements(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about sizes and clusters of the forecast's interval that the user should check."""
    if (check := forecast.count_check) is not None:
        yield from warn_of_count(WarningCode.COUNTS_DIFFER, abs(check.unrepaired))
    yield from warn_of(WarningCode.BARE_TREE, forecast.bare_trees)
    yield from warn_of(WarningCode.SUSPECT_TREE, forecast.suspect_trees)
    typos = [relabel_typo(typo, forecast.block) for typo in forecast.typos]
    yield from warn_of(WarningCode.SUSPECTED_TYPO, typos)
