"""Grouping of a block's measurement days into visits, and choice of the two to compare."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from datetime import date, timedelta

from fieldcam.errors import InputError
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting

MIN_DAYS = 3
"""Growth over a shorter interval is within caliper error (paper, Data Collection)."""
MAX_REPEATED = 0.5
"""If this fraction of clusters or more is measured again the next day, it is a new visit."""
EARLIEST_YEAR = 1990
"""An earlier year comes from a typo or a two-digit year."""
MAX_INTERVAL = timedelta(days=60)
"""The longest plausible gap between visits. Thinning and drop end within weeks of bloom."""
MAX_SEASON = timedelta(days=150)
"""A longer gap between visits means that they are in different seasons."""
MIN_CLUSTERS = 30
"""With fewer clusters, the 20 fastest fruitlets often include ones that are about to drop."""


@dataclass(frozen=True, slots=True)
class BlockVisit:
    """One pass through a block's clusters, on one day or on consecutive days."""

    days: tuple[date, ...]
    """Consecutive days in ascending order."""
    clusters: frozenset[int]

    @property
    def first(self) -> date:
        """The first day, which identifies the visit."""
        return self.days[0]

    def __str__(self) -> str:
        """Format as 2026-05-14, or as the ISO 8601 interval 2026-05-14/15."""
        first, last = self.days[0].isoformat(), self.days[-1].isoformat()
        if first == last:
            return first
        shared = 8 if first[:8] == last[:8] else 5 if first[:5] == last[:5] else 0
        return f"{first}/{last[shared:]}"

    def sighting(self, fruitlet: FruitletRecord) -> tuple[date, Sighting] | None:
        """Return a fruitlet's last sized sighting on this visit, or else its last sighting."""
        if len(self.days) == 1:  # Fast path for the common case.
            (day,) = self.days
            seen = fruitlet.sightings.get(day)
            return None if seen is None else (day, seen)
        known = [(day, fruitlet.sightings[day]) for day in self.days if day in fruitlet.sightings]
        sized = [entry for entry in known if entry[1].presence is Presence.SIZED]
        return next(reversed(sized or known), None)


def group_visits(block: BlockRecord) -> tuple[BlockVisit, ...]:
    """Group a block's measurement days into visits, in date order.

    A day continues the previous day's visit if few of their clusters are the same.
    """
    visits: list[BlockVisit] = []
    for day in block.visits:
        clusters = block.visited.get(day, frozenset())
        if visits and _is_continuation(visits[-1], day, clusters):
            before = visits.pop()
            visits.append(BlockVisit((*before.days, day), before.clusters | clusters))
        elif clusters:
            visits.append(BlockVisit((day,), clusters))
    return tuple(visits)


def _is_continuation(visit: BlockVisit, day: date, clusters: frozenset[int]) -> bool:
    """Return whether `day` continues a visit: the next day, with mostly other clusters."""
    again = len(clusters & visit.clusters)
    fewer = min(len(clusters), len(visit.clusters))
    return day - visit.days[-1] == timedelta(days=1) and again < MAX_REPEATED * max(fewer, 1)


def select_interval(
    block: BlockRecord,
    start: date | None = None,
    end: date | None = None,
    baseline: date | None = None,
) -> tuple[BlockVisit, BlockVisit]:
    """Return the two visits to forecast from, given a day of each or None for the default.

    `end` defaults to the latest visit. `start` defaults to the latest one that was not cut short
    and is at least `MIN_DAYS` earlier, as far as possible, but never precedes `baseline`.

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
    if start is not None:
        first = find_visit(block, start)
        if first.first >= last.first:
            raise InputError(f"The visit on {last} is not later than the visit on {first}.")
        return first, last
    earlier = [each for each in visits if earliest.first <= each.first < last.first]
    if not earlier:
        since = "" if baseline is None else f" since its baseline on {earliest}"
        raise InputError(f"Block {block.name} has no visit before {last}{since}.")
    long_ago = [each for each in earlier if (last.first - each.first).days >= MIN_DAYS]
    return _drop_short_visits(block, long_ago or earlier)[-1], last


def select_baseline(block: BlockRecord, start: BlockVisit, day: date | None = None) -> BlockVisit:
    """Return the visit whose clusters form the sample: the first that was not cut short.

    Clusters that are added later are left out, because nobody tags one that has lost its fruit.

    Raises:
        InputError: If `day`, which overrides the choice, has no visit or is later than `start`.
    """
    if day is None:
        earlier = [each for each in group_visits(block) if each.first <= start.first]
        return _drop_short_visits(block, earlier)[0]
    if (visit := find_visit(block, day)).first > start.first:
        raise InputError(
            f"The baseline visit ({visit}) is later than the start of the interval ({start}).",
            "Choose an earlier baseline or a later start.",
        )
    return visit


def _drop_short_visits(block: BlockRecord, visits: Sequence[BlockVisit]) -> list[BlockVisit]:
    """Drop the visits with under half the clusters of the largest, or too few for advice."""
    bearing = {each.tag_id for each in block.fruitlets}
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
            "Some clusters have scans that were not finished"
            f" ({_format_counts(block.undecided)}). Finish them on the app's Cluster screen."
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
