"""Grouping of a block's measurements into visits, and choice of the two to compare.

Rain spreads a visit over several days, and some trees may stay days behind the others for the rest
of the season. A visit is therefore not a date: each cluster has its own day in it.
"""

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace
from datetime import date, timedelta
from functools import cached_property
from statistics import median

import numpy as np

from fieldcam.errors import InputError
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource

MIN_DAYS = 3
"""Growth over a shorter interval is within caliper error (paper, Data Collection)."""
MAX_SPAN_DAYS = 6
"""The longest time from the first to the last day of one visit."""
EARLIEST_YEAR = 1990
"""An earlier year comes from a typo or a two-digit year."""
MAX_INTERVAL = timedelta(days=60)
"""The longest plausible gap between visits. Thinning and drop end within weeks of bloom."""
MAX_SEASON = timedelta(days=150)
"""A longer gap between visits means that they are in different seasons."""
MIN_CLUSTERS = 30
"""With fewer clusters, the 20 fastest fruitlets often include ones that are about to drop."""
Days = tuple[date, ...]
Schedule = tuple[Days, ...]
"""A cluster's rounds. Each is the days that it took to measure its fruitlets once."""


@dataclass(frozen=True)
class BlockVisit:
    """One round through a block's clusters, which may take several days."""

    days: tuple[date, ...]
    """In ascending order."""
    days_of: Mapping[int, tuple[date, ...]]
    """The day of each cluster that was measured, by its tag, and any on which that was repeated."""

    @cached_property
    def clusters(self) -> frozenset[int]:
        """The tags of the clusters that were measured."""
        return frozenset(self.days_of)

    @property
    def first(self) -> date:
        """The first day, which identifies the visit."""
        return self.days[0]

    def get_day(self, tag_id: int) -> date:
        """Return the day on which a cluster was measured, or the first day if it was skipped."""
        return (self.days_of.get(tag_id) or self.days)[0]

    def __str__(self) -> str:
        """Format as 2026-05-14, or as the ISO 8601 interval 2026-05-14/15."""
        first, last = self.days[0].isoformat(), self.days[-1].isoformat()
        if first == last:
            return first
        shared = 8 if first[:8] == last[:8] else 5 if first[:5] == last[:5] else 0
        return f"{first}/{last[shared:]}"

    def sighting(self, fruitlet: FruitletRecord) -> tuple[date, Sighting] | None:
        """Return a fruitlet's last size on this visit, or else its fall or its last sighting.

        A fall on a camera's list of the next day outranks the size, because that list is later.
        """
        days = self.days_of.get(fruitlet.tag_id, self.days)
        if len(days) == 1:  # Fast path for the common case.
            seen = fruitlet.sightings.get(days[0])
            return None if seen is None else (days[0], seen)
        known = [(day, fruitlet.sightings[day]) for day in days if day in fruitlet.sightings]
        sized = [entry for entry in known if entry[1].presence is Presence.SIZED]
        fallen = [entry for entry in known if entry[1].presence is Presence.FALLEN]
        if fallen and (source := fallen[-1][1].source) is not None and source.is_camera:
            return fallen[-1]
        return next(reversed(sized or fallen or known), None)


def is_same_visit(day: date, other: date) -> bool:
    """Return whether two days are too close together for a growth rate between them."""
    return abs((day - other).days) < MIN_DAYS


def group_visits(block: BlockRecord) -> tuple[BlockVisit, ...]:
    """Group a block's measurements into visits, in date order.

    The rounds that most clusters share are one visit each. The rounds of the other clusters are
    paired with those visits. One that is left over repeats the visit at that time, if there is
    one, and otherwise begins another.
    """
    schedules = _list_rounds(block)
    counts = Counter(schedules.values())
    visits: list[dict[Schedule, Days]] = []
    for schedule in sorted(
        counts, key=lambda schedule: (-counts[schedule], -len(schedule), schedule)
    ):
        spans = [sorted({day for days in visit.values() for day in days}) for visit in visits]
        paired = _pair_days([days[0] for days in schedule], spans)
        for days in schedule:
            day = days[0]
            during = [k for k, span in enumerate(spans) if span[0] <= day <= span[-1]]
            during += [k for other, k in paired.items() if is_same_visit(day, other)]
            if (index := paired.get(day, [*during, len(visits)][0])) == len(visits):
                visits.append({})
            visits[index][schedule] = (*visits[index].get(schedule, ()), *days)
        visits.sort(key=lambda visit: min(visit.values()))
    return tuple(
        BlockVisit(
            tuple(sorted({day for days in visit.values() for day in days})),
            {tag: visit[schedule] for tag, schedule in schedules.items() if schedule in visit},
        )
        for visit in visits
    )


def _list_rounds(block: BlockRecord) -> dict[int, Schedule]:
    """Return each cluster's days, joining those on which calipers sized its other fruit."""
    sized = block.sized if block.source is SizeSource.CALIPERS else {}
    rounds: dict[int, Schedule] = {}
    for day in block.visits:
        for tag in block.visited.get(day, ()):
            *earlier, last = rounds.get(tag, ((),))
            before = set[str]().union(*(sized.get((tag, last_day), ()) for last_day in last))
            now = sized.get((tag, day))
            is_rest = last and now and not before & now and (day - last[0]).days <= MIN_DAYS
            rounds[tag] = (
                (*earlier, (*last, day)) if is_rest or not last else (*earlier, last, (day,))
            )
    return rounds


def _pair_days(days: Sequence[date], visits: Sequence[Sequence[date]]) -> dict[date, int]:
    """Pair as many of a cluster's days as possible with the index of a visit, the nearest first."""
    if not visits:
        return {}
    too_far = MAX_SPAN_DAYS**2 * (len(days) + 1)
    costs = np.full((len(days), len(visits)), float(too_far))
    for row, day in enumerate(days):
        for column, visit in enumerate(visits):
            nearest = min(abs((day - visit_day).days) for visit_day in visit)
            span = (max(day, visit[-1]) - min(day, visit[0])).days
            # A cluster with only one day may be a new tag, or one that was given up.
            if span <= MAX_SPAN_DAYS and (len(days) > 1 or nearest <= MIN_DAYS):
                # In a tie, a cluster is more likely to be late than early.
                costs[row, column] = nearest**2 + 1e-3 * column / len(visits)
    rows = np.flatnonzero(costs.min(axis=1) < too_far)
    columns = costs[rows].argmin(axis=1)
    if len(set(columns)) < len(columns):  # Only competing days need this slow import.
        from scipy.optimize import linear_sum_assignment

        rows, columns = linear_sum_assignment(costs)
    is_near = costs[rows, columns] < too_far
    return {days[row]: k for row, k in zip(rows[is_near], sorted(columns[is_near]), strict=True)}


def select_interval(
    block: BlockRecord,
    start: date | None = None,
    end: date | None = None,
    baseline: date | None = None,
) -> tuple[BlockVisit, BlockVisit]:
    """Return the two visits to forecast from, given a day of each or None for the default.

    `end` defaults to the latest visit. `start` defaults to the latest one that was not cut short
    and is at least `MIN_DAYS` earlier, as far as possible, but never precedes `baseline`. A cluster
    whose own two days are closer than that starts from an earlier visit, or has no start.

    Raises:
        InputError: If there are fewer than two visits, none on a given day, or they are out of
            order.
    """
    visits = group_visits(block)
    if len(visits) < 2:
        count = f"only one visit ({visits[0]})" if visits else "no visits"
        raise InputError(
            f"Block {block.name} has {count}, but a growth forecast needs two.",
            _format_pending_hint(block) or f"Measure it {_format_next_step(visits)}.",
        )
    last = visits[-1] if end is None else find_visit(block, end)
    earliest = visits[0] if baseline is None else find_visit(block, baseline)
    earlier = [visit for visit in visits if earliest.first <= visit.first < last.first]
    if start is not None:
        first = find_visit(block, start)
        if first.first >= last.first:
            raise InputError(f"The visit on {last} is not later than the visit on {first}.")
        return _lengthen_intervals(first, last, earlier), last
    if not earlier:
        since = "" if baseline is None else f" since its baseline on {earliest}"
        raise InputError(f"Block {block.name} has no visit before {last}{since}.")
    long_ago = [visit for visit in earlier if _count_days(visit, last) >= MIN_DAYS]
    first = _drop_short_visits(block, long_ago or earlier)[-1]
    return _lengthen_intervals(first, last, earlier), last


def _count_days(start: BlockVisit, end: BlockVisit) -> float:
    """Return the median number of days between a cluster's measurements on two visits."""
    days = [(end.get_day(tag) - start.get_day(tag)).days for tag in start.clusters & end.clusters]
    return median(days) if days else (end.first - start.first).days


def _lengthen_intervals(
    start: BlockVisit, end: BlockVisit, earlier: Sequence[BlockVisit]
) -> BlockVisit:
    """Return `start` with an earlier day for each cluster that was measured again too soon.

    The noise in the rates of a few such clusters would make them the fastest of the block.
    """
    if _count_days(start, end) < MIN_DAYS:  # The forecast reports this.
        return start
    days_of = dict(start.days_of)
    for tag in start.clusters & end.clusters:
        known = [visit.days_of.get(tag, ()) for visit in earlier if visit.first < start.first]
        days = (day for visit_days in (*known, days_of[tag]) for day in visit_days)
        in_time = [day for day in days if (end.days_of[tag][-1] - day).days >= MIN_DAYS]
        if in_time[-1:] != [days_of[tag][-1]]:
            days_of[tag] = tuple(in_time[-1:])
    return replace(start, days_of=days_of)


def select_baseline(block: BlockRecord, start: BlockVisit, day: date | None = None) -> BlockVisit:
    """Return the visit whose clusters form the sample: the first that was not cut short.

    Clusters that are added later are left out, because nobody tags one that has lost its fruit.

    Raises:
        InputError: If `day`, which overrides the choice, has no visit or is later than `start`.
    """
    if day is None:
        earlier = [visit for visit in group_visits(block) if visit.first <= start.first]
        return _drop_short_visits(block, earlier)[0]
    if (visit := find_visit(block, day)).first > start.first:
        raise InputError(
            f"The baseline visit ({visit}) is later than the start of the interval ({start}).",
            "Choose an earlier baseline or a later start.",
        )
    return visit


def _drop_short_visits(block: BlockRecord, visits: Sequence[BlockVisit]) -> list[BlockVisit]:
    """Drop the visits with under half the clusters of the largest, or too few for advice."""
    bearing = {fruitlet.tag_id for fruitlet in block.fruitlets}
    counts = [len(visit.clusters & bearing) for visit in visits]
    enough = max(max(counts) / 2, MIN_CLUSTERS if max(counts) >= MIN_CLUSTERS else 0)
    return [visit for visit, count in zip(visits, counts, strict=True) if count >= enough]


def _format_pending_hint(block: BlockRecord) -> str:
    """Return a hint on how stored captures could add a visit, or an empty string."""
    if block.unanalyzed:
        return (
            f"Some clusters have photos that are not analyzed ({_format_counts(block.unanalyzed)})."
            " Run `fieldcam recover` to analyze them."
        )
    if block.undecided:
        return (
            "Some clusters have lists that do not count yet"
            f" ({_format_counts(block.undecided)}). Confirm their lists in the app's check."
        )
    return ""


def find_visit(block: BlockRecord, day: date) -> BlockVisit:
    """Return the visit that includes a day, or raise InputError if there is none."""
    visits = group_visits(block)
    for visit in visits:
        if day in visit.days:
            return visit
    days = ", ".join(map(str, visits)) or "never"
    raise InputError(f"Block {block.name} was not measured on {day}.", f"Visits: {days}.")


def extend_visit(block: BlockRecord, visit: BlockVisit) -> BlockVisit:
    """Return a visit with the clusters that it has gained since scans were added to its block."""

    def count_shared(other: BlockVisit) -> int:
        return sum(other.days_of.get(tag) == days for tag, days in visit.days_of.items())

    regrouped = max(group_visits(block), key=count_shared)
    return replace(regrouped, days_of={**regrouped.days_of, **visit.days_of})


def find_days_in_other_year(days: Set[date], others: Set[date]) -> list[date]:
    """Return the days that match one of `others` except for the year, unless any matches fully."""
    if days & others:
        return []
    without_year = {(day.month, day.day) for day in others}
    return sorted(day for day in days if (day.month, day.day) in without_year)


def _format_counts(clusters_by_day: Mapping[date, int]) -> str:
    return ", ".join(f"{count} on {day}" for day, count in sorted(clusters_by_day.items()))


def _format_next_step(visits: Sequence[BlockVisit]) -> str:
    """Return a phrase saying when to measure: once more, or twice if there are no visits."""
    if visits:
        return f"again at least {MIN_DAYS} days later"
    return f"twice, at least {MIN_DAYS} days apart"
