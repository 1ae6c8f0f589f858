"""Finding mistyped caliper sizes by comparing them with the rest of their block.

A size that lost its tens digit (2.8 for 12.8) makes a fruitlet one of the fastest, raises the
reference rate and lowers the predicted set. No fixed limit in mm/day finds it, because the same
10 mm is an ordinary rate over a long interval.

A size is suspect only if it also disagrees with another size of the same fruitlet. Unusual size
alone is not enough: a block has small laterals, and late in the season its sizes are bimodal.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date
from functools import cache
from itertools import pairwise

import numpy as np

from fieldcam.growth.forecast import Forecast
from fieldcam.growth.rates import NOISE, PLAUSIBLE_MM_PER_DAY, REFERENCE_COUNT
from fieldcam.growth.visits import group_visits
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource

MIN_SAMPLE = 10
"""Fewer sizes than this do not describe a distribution."""
FENCE_IQR = 3.0
"""Tukey's fence for far outliers, in interquartile ranges; applied to the logarithm of sizes."""
TOO_FAST = 1.5
"""A rate is an outlier above this multiple of the typical rate of the fastest fruitlets..."""
TOO_FAST_SD = 5.0
"""...if it also exceeds that rate by this many standard deviations of the caliper error."""
FAST_FOR_A_SMALL_FRUITLET = 0.75
"""A fruitlet below the size fence is not expected to reach this fraction of the fastest rate."""
SHRUNK_FRACTION = 0.25
"""An abscising fruitlet may shrivel, but not by this fraction of its diameter..."""
SHRUNK_MM = 2.0
"""...and this much."""
NEARLY_ALL = 0.9
MAX_TYPO_FRACTION = 0.05
"""If more of the fruitlets have a suspect size, a date or a whole column is probably wrong."""

SizeKey = tuple[int, str, date]
"""Cluster number, fruitlet name and day."""


@dataclass(frozen=True, slots=True)
class Size:
    """One caliper size of one fruitlet."""

    tag_id: int
    fruitlet: str
    day: date
    diameter_mm: float

    @property
    def key(self) -> SizeKey:
        """The cell of the table that holds this size."""
        return self.tag_id, self.fruitlet, self.day


@dataclass(frozen=True, slots=True)
class Typo:
    """A size that is probably mistyped."""

    size: Size
    neighbor: Size
    """The same fruitlet's size on the previous or next visit, which it disagrees with."""
    is_certain: bool
    """False if the growth is far above the block's, but within what apples can do."""
    lost_tens_digit: bool
    """True if the size would agree with the fruitlet's others if it were 10 mm larger."""


def find_typos(block: BlockRecord) -> tuple[Typo, ...]:
    """Return the sizes of a caliper block that are probably mistyped; none for a camera block."""
    if block.source is not SizeSource.CALIPERS:
        return ()
    distribution = _Distribution(block)
    return tuple(typo for each in block.fruitlets for typo in _typos(_sizes(each), distribution))


def without_typos(block: BlockRecord, typos: Iterable[Typo]) -> BlockRecord:
    """Return the block with each mistyped size replaced by "seen, but not measured"."""
    return _replace_sizes(block, {typo.size.key: Sighting(Presence.SEEN) for typo in typos})


def with_best_guesses(block: BlockRecord, typos: Iterable[Typo]) -> BlockRecord:
    """Return the block with each suspected typo replaced by its most likely meaning.

    A size that lost its tens digit gets 10 mm added. Other certain typos become unmeasured, and
    uncertain ones are kept. Excluding all typos would not be neutral: only large fruitlets can lose
    a tens digit, and they persist.
    """
    guesses = {
        typo.size.key: Sighting(Presence.SIZED, typo.size.diameter_mm + 10)
        if typo.lost_tens_digit
        else Sighting(Presence.SEEN)
        for typo in typos
        if typo.lost_tens_digit or typo.is_certain
    }
    return _replace_sizes(block, guesses)


def find_suspect_trees(found: Forecast) -> list[str]:
    """Return the trees that grew suspiciously faster than the others, or not at all.

    A caliper that was not zeroed makes one tree supply the fastest fruitlets. A column that was
    copied from the previous visit gives a tree no growth.
    """
    rates = [
        (each.rate_mm_per_day, tree)
        for each in found.fruitlets
        if each.rate_mm_per_day is not None
        and (tree := found.block.tree_of.get(each.fruitlet.tag_id)) is not None
    ]
    counts = Counter(tree for _, tree in rates)
    fastest = Counter(tree for _, tree in sorted(rates)[-REFERENCE_COUNT:])
    unchanged = Counter(tree for rate, tree in rates if rate == 0)
    return [
        tree
        for tree, count in counts.items()
        if MIN_SAMPLE <= count <= len(rates) / 3
        and (fastest[tree] >= NEARLY_ALL * REFERENCE_COUNT or unchanged[tree] >= NEARLY_ALL * count)
    ]


def _replace_sizes(block: BlockRecord, replacements: Mapping[SizeKey, Sighting]) -> BlockRecord:
    """Return a copy of the block with sightings replaced by (tag, fruitlet, day) key."""

    def corrected(each: FruitletRecord) -> FruitletRecord:
        sightings = {
            day: replacements.get((each.tag_id, each.fruitlet, day), seen)
            for day, seen in each.sightings.items()
        }
        return replace(each, sightings=sightings)

    return replace(block, fruitlets=tuple(map(corrected, block.fruitlets)))


class _Distribution:
    """The sizes of a block on each visit, and the rate of its fastest fruitlets between visits."""

    def __init__(self, block: BlockRecord) -> None:
        self._visit_of = {day: visit.first for visit in group_visits(block) for day in visit.days}
        self._fruitlets: list[Mapping[date, Size]] = [
            {self._visit_of[size.day]: size for size in _sizes(each)} for each in block.fruitlets
        ]
        self._quartiles: dict[date, tuple[float, float]] = {}
        for visit in set(self._visit_of.values()):
            sizes_mm = [each[visit].diameter_mm for each in self._fruitlets if visit in each]
            if len(sizes_mm) >= MIN_SAMPLE:
                low, high = np.percentile(np.log(sizes_mm), [25, 75])
                self._quartiles[visit] = float(low), float(high)
        self._fast_rate = cache(self._compute_fast_rate)

    def deviation(self, size: Size) -> float:
        """Return a size's signed distance from its visit's quartiles, in interquartile ranges."""
        if (quartiles := self._quartiles.get(self._visit_of[size.day])) is None:
            return 0.0
        low, high = quartiles
        value = float(np.log(size.diameter_mm))
        # The floor keeps a very uniform block from making every difference an outlier.
        return (value - min(max(value, low), high)) / max(high - low, 0.1)

    def check(self, before: Size, after: Size) -> bool | None:
        """Check whether the change between two sizes of a fruitlet indicates a typo.

        Returns:
            None if the sizes agree, True if a typo is certain, and False if it is only suspected.
        """
        growth_mm, days = after.diameter_mm - before.diameter_mm, (after.day - before.day).days
        if growth_mm < -max(SHRUNK_MM, SHRUNK_FRACTION * before.diameter_mm):
            return True
        fast_rate = self._fast_rate(self._visit_of[before.day], self._visit_of[after.day])
        if fast_rate is None:
            return None
        fast_mm = fast_rate * days
        if self.deviation(before) < -FENCE_IQR and growth_mm > FAST_FOR_A_SMALL_FRUITLET * fast_mm:
            return True
        sd_mm = NOISE[SizeSource.CALIPERS].growth_sd_mm(before.diameter_mm, after.diameter_mm)
        if growth_mm > max(TOO_FAST * fast_mm, fast_mm + TOO_FAST_SD * sd_mm):
            return growth_mm / days > PLAUSIBLE_MM_PER_DAY[1]
        return None

    def _compute_fast_rate(self, start: date, end: date) -> float | None:
        """Return the median rate of the fastest fruitlets in mm/day; a few typos don't move it."""
        pairs = [
            (each[start], each[end]) for each in self._fruitlets if start in each and end in each
        ]
        if start == end or len(pairs) < MIN_SAMPLE:
            return None
        rates = sorted(
            (after.diameter_mm - before.diameter_mm) / (after.day - before.day).days
            for before, after in pairs
            if self.deviation(before) >= -FENCE_IQR
        )
        rate = float(np.median(rates[-min(REFERENCE_COUNT, len(pairs) // 3) :] or [0.0]))
        # If nearly all fruitlets have stopped, the few that still grow are not typos.
        return rate if rate >= PLAUSIBLE_MM_PER_DAY[0] else None


def _sizes(fruitlet: FruitletRecord) -> list[Size]:
    """List a fruitlet's measured diameters with their tag, name and day."""
    return [
        Size(fruitlet.tag_id, fruitlet.fruitlet, day, seen.diameter_mm)
        for day, seen in fruitlet.seen_on
        if seen.diameter_mm is not None
    ]


def _typos(sizes: list[Size], distribution: _Distribution) -> Iterator[Typo]:
    """Yield the sizes of one fruitlet that must be dropped for the rest to be consistent."""

    def conflicts(series: list[Size]) -> list[tuple[Size, Size, bool]]:
        checked = ((*pair, distribution.check(*pair)) for pair in pairwise(series))
        return [(before, after, sure) for before, after, sure in checked if sure is not None]

    def blame(size: Size) -> tuple[int, float]:
        remaining = conflicts([each for each in sizes if each != size])
        return -len(remaining), abs(distribution.deviation(size))

    while found := conflicts(sizes):
        before, after, is_certain = found[0]
        neighbor, suspect = sorted((before, after), key=blame)
        restored = replace(suspect, diameter_mm=suspect.diameter_mm + 10)
        fits = not conflicts([restored if each == suspect else each for each in sizes])
        yield Typo(suspect, neighbor, is_certain, suspect.diameter_mm < 10 and fits)
        sizes = [each for each in sizes if each != suspect]
