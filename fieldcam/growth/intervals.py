"""The growth and status of each fruitlet between two visits, before forecasting."""

from collections.abc import Sequence
from dataclasses import dataclass

from fieldcam.growth.rates import (
    MAX_MM_PER_DAY,
    FlaggedSize,
    Growth,
    JudgedGrowth,
    find_endpoints,
    is_present,
    judge_growth,
)
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, FruitletRecord, Presence, SizeSource


@dataclass(frozen=True, slots=True)
class FruitletInterval:
    """The status of one fruitlet over the interval between two visits."""

    fruitlet: FruitletRecord
    growth: Growth | None
    """Set if its rate counts."""
    flags: tuple[FlaggedSize, ...]
    """Flags on its growth, whether or not the growth is used."""
    has_fallen: bool
    missed_visits: int | None
    """How many visits to its cluster failed to find it since it was last seen.

    This is 0 if its cluster was skipped, and None if it was seen at the end or has fallen.
    """
    sizes_mm: tuple[float, ...]
    """Its diameter on each of the block's visits up to the later one, or 0 if it has none."""
    was_present: bool
    """Whether it was seen on the tree when its cluster was last measured before the later visit."""

    @property
    def is_present(self) -> bool:
        """Whether the later visit saw it on the tree."""
        return not self.has_fallen and self.missed_visits is None

    @property
    def rank(self) -> tuple[float, ...]:
        """A sort key that depends on the measurements but not on any names."""
        growth = self.growth
        known = () if growth is None else (growth.rate_mm_per_day, growth.days, growth.sd_mm or 0)
        missed = -1 if self.missed_visits is None else self.missed_visits
        return *self.sizes_mm, self.has_fallen, missed, *known


def summarize_interval(
    block: BlockRecord, start: BlockVisit, end: BlockVisit
) -> list[FruitletInterval]:
    """Return the growth, flags and status of each fruitlet that was seen on or before `end`."""
    visits = [visit for visit in group_visits(block) if visit.first <= end.first]
    between = visits_between(block, start, end)
    summary = []
    for fruitlet in block.fruitlets:
        sightings = [visit.sighting(fruitlet) for visit in visits]
        last = max((k for k, seen in enumerate(sightings) if is_present(seen)), default=None)
        if last is None:
            continue
        has_fallen = any(seen and seen[1].presence is Presence.FALLEN for seen in sightings[last:])
        missed = sum(fruitlet.tag_id in visit.clusters for visit in visits[last + 1 :])
        first, ended = find_endpoints(fruitlet, between)
        judged = JudgedGrowth()
        if first is not None and ended is not None:
            judged = judge_growth(fruitlet.sightings, first[0], ended[0], block.source)
        earlier = [k for k, visit in enumerate(visits[:-1]) if fruitlet.tag_id in visit.clusters]
        summary.append(
            FruitletInterval(
                fruitlet,
                judged.growth,
                judged.flags,
                has_fallen,
                None if has_fallen or last == len(visits) - 1 else missed,
                tuple((seen and seen[1].diameter_mm) or 0.0 for seen in sightings),
                was_present=bool(earlier) and is_present(sightings[earlier[-1]]),
            )
        )
    return summary


def visits_between(block: BlockRecord, start: BlockVisit, end: BlockVisit) -> Sequence[BlockVisit]:
    """Return the visits whose sizes are used for growth, including `start` and `end`.

    A fruitlet that the camera first sees later was small or occluded before, so it is judged over
    its widest known interval. A missing caliper size implies nothing of the kind.
    """
    if block.source is SizeSource.CALIPERS:
        return start, end
    middle = (visit for visit in group_visits(block) if start.first < visit.first < end.first)
    return start, *middle, end


def explain_no_growth(
    block: BlockRecord, summary: Sequence[FruitletInterval], start: BlockVisit, end: BlockVisit
) -> str:
    """Return an error message on why no fruitlet has a usable rate between two visits."""
    if any(interval.flags for interval in summary):
        return (
            f"All fruitlets of block {block.name} with sizes on both {start} and {end} grew"
            f" more than {MAX_MM_PER_DAY} mm/day. Check that the sizes are in mm and the"
            " dates are right."
        )
    fallen = sum(interval.has_fallen for interval in summary)
    all_fell = f"all {fallen} have dropped"
    some = f"{fallen} of {len(summary)} have dropped, and the others have no usable size"
    return (
        f"No fruitlet of block {block.name} has sizes on both {start} and {end}:"
        f" {all_fell if summary and fallen == len(summary) else some}."
    )
