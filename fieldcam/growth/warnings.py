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
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState
from fieldcam.growth.intervals import visits_between
from fieldcam.growth.rates import REFERENCE_COUNT, GrowthFlag, find_endpoints, is_present
from fieldcam.growth.typos import pair_sizes
from fieldcam.growth.visits import EARLIEST_YEAR, MAX_INTERVAL, group_visits
from fieldcam.types import BlockRecord, Setting

MAX_SHRUNK_MM = 1.0
"""A larger shrinkage of a cluster's median fruitlet exceeds any measurement error."""
CLEARLY_SHRUNK_MM, MAX_SHRUNK_FRACTION = 0.5, 0.1
"""Typos and caliper errors make fewer of the larger fruitlets shrink by this much."""
MIN_COMPARED = 100
MIN_FRUITLETS = 2
"""The minimum number of fruitlets for a conclusion about a whole cluster."""
CHANCE_MATCH_FRACTION = 0.25
"""If two visits share at most this fraction of a cluster's fruitlets, the matches may be chance."""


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
    # Each of the others prevents a recommendation.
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
    yield from warn_of(WarningCode.IMPOSSIBLE_SIZES, block.table.impossible)
    yield from warn_of(WarningCode.EMPTY_SCANS, sorted({tag for tag, _ in block.empty_scans}))
    yield from check_tree_settings(plan.unusual if plan else {})
    yield from warn_of_count(WarningCode.ANALYZED_DIFFERENTLY, block.analyzed_differently)
    for code, clusters in (
        (WarningCode.UNANALYZED_CAPTURES, block.unanalyzed),
        (WarningCode.UNDECIDED_CAPTURES, block.undecided),
    ):
        if clusters:
            yield ForecastWarning(code, tuple(sorted(clusters)), sum(clusters.values()))


def check_measurements(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Warn about sizes and clusters of the forecast's interval that the user should check."""
    if forecast.tally is not None:
        yield from warn_of_count(WarningCode.COUNTS_DIFFER, abs(forecast.tally.check.unrepaired))
    yield from warn_of(WarningCode.BARE_TREE, forecast.bare_trees)
    yield from warn_of(WarningCode.SUSPECT_TREE, forecast.suspect_trees)
    yield from warn_of(WarningCode.SUSPECTED_TYPO, forecast.typos)
    block = forecast.block
    start = forecast.start
    end = forecast.end
    clusters = forecast.by_tag
    mixed_up = [
        tag
        for tag, fruitlets in clusters.items()
        if (block.table.is_numbered and _has_shrunk(fruitlets))
        or (block.source.is_camera and _shows_other_fruit(fruitlets, forecast))
    ]
    yield from warn_of(WarningCode.MIXED_UP_CLUSTERS, mixed_up)
    earlier = {tag for v in group_visits(block) if v.first < end.first for tag in v.clusters}
    is_replaced = 2 * len(end.clusters - earlier) >= len(earlier)
    is_missing = any(_was_emptied(fruitlets, forecast) for fruitlets in clusters.values())
    if is_replaced or is_missing or start.clusters - end.clusters:
        yield from warn_of(WarningCode.TAGS_CHANGED, sorted(end.clusters - earlier))
    visits = visits_between(block, start, end)
    mixed = set()
    for fruitlet in forecast.fruitlets:
        if fruitlet.growth and any(seen.source for seen in fruitlet.fruitlet.sightings.values()):
            ends = filter(None, find_endpoints(fruitlet.fruitlet, visits))
            if len({seen.source or block.source for _, seen in ends}) > 1:
                mixed.add(fruitlet.fruitlet.tag_id)
    yield from warn_of(WarningCode.MIXED_INSTRUMENTS, sorted(mixed))


def _has_shrunk(fruitlets: Sequence[FruitletForecast]) -> bool:
    """Return whether a cluster's fruitlets shrank too much to be the same fruitlets."""
    grown_mm = [fruitlet.growth.grown_mm for fruitlet in fruitlets if fruitlet.growth is not None]
    shrunk = sum(GrowthFlag.SHRUNK in fruitlet.flags for fruitlet in fruitlets)
    if len(grown_mm) < MIN_FRUITLETS:
        return False
    return shrunk >= max(MIN_FRUITLETS, len(grown_mm) / 2) or median(grown_mm) < -MAX_SHRUNK_MM


def _shows_other_fruit(fruitlets: Sequence[FruitletForecast], forecast: Forecast) -> bool:
    """Return whether a cluster's two visits share no more fruitlets than chance matches would."""
    before, after = (
        {
            fruitlet.fruitlet.fruitlet
            for fruitlet in fruitlets
            if is_present(visit.sighting(fruitlet.fruitlet))
        }
        for visit in (forecast.start, forecast.end)
    )
    fewer = min(len(before), len(after))
    return fewer >= MIN_FRUITLETS and len(before & after) <= CHANCE_MATCH_FRACTION * fewer


def _was_emptied(fruitlets: Sequence[FruitletForecast], forecast: Forecast) -> bool:
    before = [
        fruitlet for fruitlet in fruitlets if is_present(forecast.start.sighting(fruitlet.fruitlet))
    ]
    return len(before) >= MIN_FRUITLETS and all(f.state is FruitletState.FALLEN for f in before)
