"""The growth and status of each fruitlet between two visits, before forecasting."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import TypeVar

import numpy as np

from fieldcam.growth.rates import (
    NOISE,
    Growth,
    GrowthFlag,
    compute_growth,
    find_endpoints,
    flag_growth,
    is_present,
    is_reference_eligible,
    is_uncertain_match,
)
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, FruitletRecord, Presence, SizeSource

OUTLIER_Z = 3.0
"""The z-score within a visit at which a size is excluded (paper, "Fruitlet Sizing")."""
Key = tuple[int, str]
"""A fruitlet's tag and name."""
AnyKey = TypeVar("AnyKey")


@dataclass(frozen=True, slots=True)
class FruitletInterval:
    """The status of one fruitlet over the interval between two visits."""

    fruitlet: FruitletRecord
    growth: Growth | None
    """Set if both sizes are known, neither is an outlier and the rate is plausible."""
    late: bool
    """Whether it was not seen on the block's first visit."""
    new: bool
    """Whether it is excluded from the initial fruitlets.

    This happens if nothing shows that it was present on the first visit, or if its cluster was
    tagged later.
    """
    ignored: bool
    """Whether its sizes are unusable.

    It has an outlier or impossible growth or, for calipers, no size by the start of the interval.
    """
    fallen: bool
    """Always False in a missed cluster, whose fruitlets are all excluded from the counts."""
    present_at_end: bool
    """Whether it was seen at the end of the interval."""
    sized_at_start: bool
    flags: tuple[GrowthFlag, ...] = ()
    """Flags on its growth, whether or not the growth is used."""
    missing: bool = False
    """Whether the last visit's photos of its cluster show neither it nor that it has fallen.

    Such fruitlets are weaker than average, because small ones are hidden more often and a drop
    behind a leaf cannot be confirmed.
    """


@dataclass(frozen=True, slots=True)
class _Interval:
    """Two visits of a block, with the data shared by all its fruitlets."""

    block: BlockRecord
    first: BlockVisit
    """The block's first visit."""
    visits: tuple[BlockVisit, ...]
    """The visits that supply sizes, from the start to the end of the interval."""
    outliers: tuple[frozenset[Key], ...]
    """The outliers of each of these visits."""
    missed: frozenset[int]
    """The tags of the missed clusters."""

    @property
    def start(self) -> BlockVisit:
        """The earlier of the two visits being compared."""
        return self.visits[0]

    @property
    def end(self) -> BlockVisit:
        """The later of the two visits being compared."""
        return self.visits[-1]


def summarize_interval(
    block: BlockRecord, start: BlockVisit, end: BlockVisit
) -> tuple[FruitletInterval, ...]:
    """Return each fruitlet's growth, flags and status between two visits.

    Fruitlets without any sighting by `end` are omitted.
    """
    visits = visits_between(block, start, end)
    interval = _Interval(
        block,
        group_visits(block)[0],
        visits,
        tuple(_find_visit_outliers(block, visit) for visit in visits),
        _find_missed_clusters(block, start) | _find_missed_clusters(block, end),
    )
    return tuple(
        _summarize_fruitlet(fruitlet, interval)
        for fruitlet in block.fruitlets
        if any(day <= end.days[-1] for day in fruitlet.sightings)
    )


def visits_between(
    block: BlockRecord, start: BlockVisit, end: BlockVisit
) -> tuple[BlockVisit, ...]:
    """Return the visits whose sizes are used for growth, including `start` and `end`.

    A fruitlet that the camera first sees later was small or occluded before, so it is judged over
    its widest known interval. A blank cell in a caliper table implies nothing of the kind.
    """
    if block.source is SizeSource.CALIPERS:
        return start, end
    return tuple(v for v in group_visits(block) if start.first <= v.first <= end.first)


def _summarize_fruitlet(fruitlet: FruitletRecord, interval: _Interval) -> FruitletInterval:
    """Work out one fruitlet's growth, flags and fallen status between two visits."""
    by_camera = interval.block.source is SizeSource.CAMERA
    missed = fruitlet.tag_id in interval.missed
    fallen = not missed and _has_fallen_by(fruitlet, interval.end.days[-1])
    growth = (
        None if fallen or missed else compute_growth(*find_endpoints(fruitlet, interval.visits))
    )
    flags = tuple(_find_flags(fruitlet, growth, interval))
    wrong = GrowthFlag.GROWTH in flags or _is_outlier(fruitlet, interval)
    late = not _was_present(fruitlet, interval.first)
    new = late and not (by_camera and fruitlet.tag_id in interval.first.clusters)
    present_at_end = _was_present(fruitlet, interval.end)
    return FruitletInterval(
        fruitlet,
        growth=None if wrong else growth,
        late=late,
        new=new,
        ignored=wrong or not (by_camera or _was_sized_by(fruitlet, interval.start.days[-1])),
        fallen=fallen,
        present_at_end=present_at_end,
        sized_at_start=_get_size(fruitlet, interval.start) is not None,
        flags=flags,
        missing=by_camera and not (present_at_end or fallen or missed or new or wrong),
    )


def _find_flags(
    fruitlet: FruitletRecord, growth: Growth | None, interval: _Interval
) -> Iterator[GrowthFlag]:
    """Yield a fruitlet's flags for an uncertain match and for implausible growth."""
    ended = interval.end.sighting(fruitlet)
    if growth is None or ended is None:
        return
    if is_uncertain_match(ended[1]):
        yield GrowthFlag.MATCH
    if flag := flag_growth(growth, NOISE[interval.block.source]):
        yield flag


def _is_outlier(fruitlet: FruitletRecord, interval: _Interval) -> bool:
    """Return whether the fruitlet's starting size or its final size is an outlier."""
    key = fruitlet.tag_id, fruitlet.fruitlet
    odd = [key in outliers for outliers in interval.outliers]
    if not any(odd):  # The usual case.
        return False
    sized = (_get_size(fruitlet, visit) is not None for visit in interval.visits)
    return odd[-1] or odd[[*sized].index(True)]


def select_reference_growth(fruitlets: Sequence[FruitletInterval]) -> list[Growth]:
    """Return the growth of the fruitlets that are eligible for the reference rate.

    Uncertain matches are excluded unless all matches are uncertain.
    """
    known = [(each.growth, each.flags) for each in fruitlets if each.growth is not None]
    eligible = [growth for growth, flags in known if is_reference_eligible(flags)]
    return eligible or [growth for growth, _ in known]


def _get_size(fruitlet: FruitletRecord, visit: BlockVisit) -> float | None:
    """Return a fruitlet's diameter in mm on a visit, or None if it was not measured."""
    found = visit.sighting(fruitlet)
    return None if found is None else found[1].diameter_mm


def _was_present(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    """Return whether a fruitlet was seen on the tree on a visit, with or without a size."""
    return is_present(visit.sighting(fruitlet))


def _was_sized_by(fruitlet: FruitletRecord, day: date) -> bool:
    """Return whether a fruitlet's diameter was measured on or before `day`."""
    return any(
        seen.presence is Presence.SIZED for on, seen in fruitlet.sightings.items() if on <= day
    )


def _find_missed_clusters(block: BlockRecord, visit: BlockVisit) -> frozenset[int]:
    """Return the clusters that were not visited although they may still have had fruit.

    Only their earlier losses are known, which would bias the sample.
    """
    return frozenset(
        each.tag_id
        for each in block.fruitlets
        if each.tag_id not in visit.clusters and not _has_fallen_by(each, visit.days[-1])
    )


def _has_fallen_by(fruitlet: FruitletRecord, day: date) -> bool:
    """Return whether a fruitlet's last known state on or before `day` is fallen."""
    return _last_known_presence(fruitlet, day) is Presence.FALLEN


def _last_known_presence(fruitlet: FruitletRecord, day: date) -> Presence | None:
    """Return the last known presence up to a day, ignoring NOT_SEEN."""
    certain = [
        (on, seen.presence)
        for on, seen in fruitlet.sightings.items()
        if on <= day and seen.presence is not Presence.NOT_SEEN
    ]
    return max(certain)[1] if certain else None


def _find_visit_outliers(block: BlockRecord, visit: BlockVisit) -> frozenset[Key]:
    """Return the fruitlets with outlying camera sizes. Caliper sizes are trusted."""
    if block.source is not SizeSource.CAMERA:
        return frozenset()
    sizes = {
        (each.tag_id, each.fruitlet): size
        for each in block.fruitlets
        if (size := _get_size(each, visit)) is not None
    }
    return find_outliers(sizes)


def find_outliers(sizes_mm: Mapping[AnyKey, float]) -> frozenset[AnyKey]:
    """Return the keys of sizes at least `OUTLIER_Z` standard deviations from the mean."""
    if not sizes_mm:
        return frozenset()
    values = np.array(list(sizes_mm.values()))
    mean, limit = values.mean(), OUTLIER_Z * values.std()
    return frozenset(key for key, mm in sizes_mm.items() if limit > 0.0 and abs(mm - mean) >= limit)
