"""Grouping of a block's measurement days into visits, and choice of the two to compare."""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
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
_PRESENCE_ORDER = (Presence.SIZED, Presence.SEEN, Presence.NOT_SEEN, Presence.FALLEN)
"""The sort order within a cluster: sized fruitlets first and fallen ones last."""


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


def iter_intervals(visits: Sequence[BlockVisit]) -> Iterator[tuple[BlockVisit, BlockVisit]]:
    """Yield (start, end) for each visit after the first.

    The start is the latest visit at least `MIN_DAYS` earlier, or else the previous visit.
    """
    for index, end in enumerate(visits[1:], start=1):
        long_ago = [v for v in visits[:index] if (end.first - v.first).days >= MIN_DAYS]
        yield (long_ago or [visits[index - 1]])[-1], end


def select_interval(
    block: BlockRecord, start: date | None = None, end: date | None = None
) -> tuple[date, date]:
    """Return the first days of the two visits to forecast from.

    `end` defaults to the latest visit, and `start` to the best visit to compare it with.

    Raises:
        InputError: If there are fewer than two visits, or none on a given day.
    """
    visits = group_visits(block)
    if len(visits) < 2:
        raise InputError(
            f"Block {block.name} has {_format_visit_count(visits)}, but a growth forecast"
            " needs two.",
            _format_pending_hint(block) or f"Measure it {_format_next_step(visits)}.",
        )
    last = visits[-1] if end is None else find_visit(block, end)
    if start is not None:
        return find_visit(block, start).first, last.first
    if last == visits[0]:
        raise InputError(f"Block {block.name} has no visit before {last}.")
    return next(
        before.first for before, after in iter_intervals(visits) if after == last
    ), last.first


def _format_pending_hint(block: BlockRecord) -> str:
    """Return a hint on how stored captures could add a visit, or an empty string."""
    if block.unanalyzed:
        return (
            f"Some clusters have photos that are not analyzed ({_format_counts(block.unanalyzed)})."
            " Run `fieldcam recover` to analyze them."
        )
    if block.undecided:
        return (
            "Some clusters have photos that are analyzed but not accepted"
            f" ({_format_counts(block.undecided)}). Review them on the app's Cluster and Two days"
            " screens."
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
    """Format cluster counts by day, as in "3 on 2026-05-14, 2 on 2026-05-18"."""
    return ", ".join(f"{count} on {day}" for day, count in sorted(clusters_by_day.items()))


def _format_next_step(visits: Sequence[BlockVisit]) -> str:
    """Return a phrase saying when to measure: once more, or twice if there are no visits."""
    if visits:
        return f"again at least {MIN_DAYS} days later"
    return f"twice, at least {MIN_DAYS} days apart"


def _format_visit_count(visits: Sequence[BlockVisit]) -> str:
    """Describe fewer than two visits as "no visits" or "only one visit" with its date."""
    return f"only one visit ({visits[0]})" if visits else "no visits"


def rank_by_size(block: BlockRecord) -> BlockRecord:
    """Rename each cluster's fruitlets by their size rank on each day, 1 being the largest.

    Growers who do not number their fruitlets match them this way. The resulting forecast is shown
    for comparison.
    """
    clusters: dict[int, list[FruitletRecord]] = {}
    for each in block.fruitlets:
        clusters.setdefault(each.tag_id, []).append(each)
    ranked = (
        FruitletRecord(tag, str(rank), sightings)
        for tag, fruitlets in clusters.items()
        for rank, sightings in enumerate(_rank_sightings(block.visits, fruitlets), start=1)
    )
    return replace(block, fruitlets=tuple(ranked))


def _rank_sightings(
    days: Sequence[date], fruitlets: Sequence[FruitletRecord]
) -> list[dict[date, Sighting]]:
    """Reassign a cluster's sightings by daily size rank, one dict by date per rank."""
    ranks: list[dict[date, Sighting]] = [{} for _ in fruitlets]
    for day in days:
        known = [each.sightings[day] for each in fruitlets if day in each.sightings]
        for rank, sighting in zip(ranks, sorted(known, key=_rank_key), strict=False):
            # The confidence of the geometric match does not apply to this one.
            rank[day] = replace(sighting, confidence=1.0)
    return ranks


def _rank_key(sighting: Sighting) -> tuple[int, float]:
    """Return a key that sorts sightings by presence state, then by decreasing diameter."""
    return _PRESENCE_ORDER.index(sighting.presence), -(sighting.diameter_mm or 0.0)
