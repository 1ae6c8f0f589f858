"""The growth and status of each fruitlet between two visits, before forecasting."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import TypeVar

import numpy as np

from fieldcam.growth.grown import Growth, ends_of, growth_of, hangs
from fieldcam.growth.noise import NOISE
from fieldcam.growth.visits import BlockVisit, visits_of
from fieldcam.growth.warnings.doubts import Doubt, growth_doubt, is_doubtful, may_be_reference
from fieldcam.values import BlockRecord, FruitletRecord, Presence, SizeSource

OUTLIER_Z = 3.0
"""The z-score within a visit at which a size is excluded (paper, "Fruitlet Sizing")."""
Key = tuple[int, str]
"""A fruitlet's tag and name."""
AnyKey = TypeVar("AnyKey")


@dataclass(frozen=True, slots=True)
class FollowedFruitlet:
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
    hangs: bool
    """Whether it was seen at the end of the interval."""
    sized_at_start: bool
    doubts: tuple[Doubt, ...] = ()
    """Flags on its growth, whether or not the growth is used."""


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
        return self.visits[0]

    @property
    def end(self) -> BlockVisit:
        return self.visits[-1]


def follow(block: BlockRecord, start: BlockVisit, end: BlockVisit) -> tuple[FollowedFruitlet, ...]:
    """Summarize the interval for every fruitlet that has a sighting by `end`."""
    visits = visits_between(block, start, end)
    interval = _Interval(
        block,
        visits_of(block)[0],
        visits,
        tuple(_outliers(block, visit) for visit in visits),
        _missed(block, start) | _missed(block, end),
    )
    return tuple(
        _followed(fruitlet, interval)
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
    return tuple(v for v in visits_of(block) if start.first <= v.first <= end.first)


def _followed(fruitlet: FruitletRecord, interval: _Interval) -> FollowedFruitlet:
    by_camera = interval.block.source is SizeSource.CAMERA
    missed = fruitlet.tag_id in interval.missed
    fallen = not missed and _fell_by(fruitlet, interval.end.days[-1])
    growth = None if fallen or missed else growth_of(*ends_of(fruitlet, interval.visits))
    doubts = tuple(_doubts(fruitlet, growth, interval))
    wrong = Doubt.GROWTH in doubts or _is_outlier(fruitlet, interval)
    late = not _hung(fruitlet, interval.first)
    return FollowedFruitlet(
        fruitlet,
        growth=None if wrong else growth,
        late=late,
        new=late and not (by_camera and fruitlet.tag_id in interval.first.clusters),
        ignored=wrong or not (by_camera or _sized_by(fruitlet, interval.start.days[-1])),
        fallen=fallen,
        hangs=_hung(fruitlet, interval.end),
        sized_at_start=_size(fruitlet, interval.start) is not None,
        doubts=doubts,
    )


def _doubts(
    fruitlet: FruitletRecord, growth: Growth | None, interval: _Interval
) -> Iterator[Doubt]:
    ended = interval.end.sighting(fruitlet)
    if growth is None or ended is None:
        return
    if is_doubtful(ended[1]):
        yield Doubt.MATCH
    if doubt := growth_doubt(growth, NOISE[interval.block.source]):
        yield doubt


def _is_outlier(fruitlet: FruitletRecord, interval: _Interval) -> bool:
    """Return whether the fruitlet's starting size or its final size is an outlier."""
    key = fruitlet.tag_id, fruitlet.fruitlet
    odd = [key in outliers for outliers in interval.outliers]
    if not any(odd):  # The usual case.
        return False
    sized = (_size(fruitlet, visit) is not None for visit in interval.visits)
    return odd[-1] or odd[[*sized].index(True)]


def growth_of_sure(followed: Sequence[FollowedFruitlet]) -> list[Growth]:
    """Return the growth of the fruitlets that are eligible for the reference rate.

    Uncertain matches are excluded unless all matches are uncertain.
    """
    known = [(each.growth, each.doubts) for each in followed if each.growth is not None]
    sure = [growth for growth, doubts in known if may_be_reference(doubts)]
    return sure or [growth for growth, _ in known]


def _size(fruitlet: FruitletRecord, visit: BlockVisit) -> float | None:
    found = visit.sighting(fruitlet)
    return None if found is None else found[1].diameter_mm


def _hung(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    return hangs(visit.sighting(fruitlet))


def _sized_by(fruitlet: FruitletRecord, day: date) -> bool:
    return any(
        seen.presence is Presence.SIZED for on, seen in fruitlet.sightings.items() if on <= day
    )


def _missed(block: BlockRecord, visit: BlockVisit) -> frozenset[int]:
    """Return the clusters that were not visited although they may still have had fruit.

    Only their earlier losses are known, which would bias the sample.
    """
    return frozenset(
        each.tag_id
        for each in block.fruitlets
        if each.tag_id not in visit.clusters and not _fell_by(each, visit.days[-1])
    )


def _fell_by(fruitlet: FruitletRecord, day: date) -> bool:
    return _last_certain(fruitlet, day) is Presence.FALLEN


def _last_certain(fruitlet: FruitletRecord, day: date) -> Presence | None:
    """Return the last known presence up to a day, ignoring NOT_SEEN."""
    certain = [
        (on, seen.presence)
        for on, seen in fruitlet.sightings.items()
        if on <= day and seen.presence is not Presence.NOT_SEEN
    ]
    return max(certain)[1] if certain else None


def _outliers(block: BlockRecord, visit: BlockVisit) -> frozenset[Key]:
    """Return the fruitlets with outlying camera sizes. Caliper sizes are trusted."""
    if block.source is not SizeSource.CAMERA:
        return frozenset()
    sizes = {
        (each.tag_id, each.fruitlet): size
        for each in block.fruitlets
        if (size := _size(each, visit)) is not None
    }
    return outliers(sizes)


def outliers(sizes_mm: Mapping[AnyKey, float]) -> frozenset[AnyKey]:
    """Return the keys of sizes at least `OUTLIER_Z` standard deviations from the mean."""
    if not sizes_mm:
        return frozenset()
    values = np.array(list(sizes_mm.values()))
    middle, far = values.mean(), OUTLIER_Z * values.std()
    return frozenset(key for key, mm in sizes_mm.items() if far > 0.0 and abs(mm - middle) >= far)
