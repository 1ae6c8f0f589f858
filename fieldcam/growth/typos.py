"""Finding wrong sizes by comparing them with what apples can do, and with the rest of their block.

A size that lost its tens digit (2.8 for 12.8) makes a fruitlet one of the fastest, raises the
reference rate and lowers the predicted set. No fixed limit in mm/day finds it, because the same
10 mm is an ordinary rate over a long interval. A wrong outline in a photo has the same effect.

A size is suspect only if it also disagrees with another size of the same fruitlet. Unusual size
alone is not enough: a block has small laterals, and late in the season its sizes are bimodal.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import date

import numpy as np

from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.rates import (
    MAX_MM_PER_DAY,
    MIN_MATCH_CONFIDENCE,
    NOISE,
    PLAUSIBLE_MM_PER_DAY,
    REFERENCE_COUNT,
    find_weakest_link,
)
from fieldcam.growth.reference import SLOW_MM_PER_DAY
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, Floats, FruitletRecord, Presence

COMPARED_VISITS = 4
"""A visit is compared with this many later ones, because a cluster may have missed some."""
MIN_SAMPLE = 10
"""Fewer sizes than this do not describe a distribution."""
FENCE_IQR = 3.0
"""Tukey's fence for far outliers, in interquartile ranges; applied to the logarithm of sizes."""
TOO_FAST = 1.5
"""A rate is suspect above this multiple of the typical rate of the fastest fruitlets..."""
TOO_FAST_SD = 5.0
"""...if it also exceeds that rate by this many standard deviations of the sizing error..."""
HEALTHY_MM_PER_DAY = 1.2
"""...and this rate."""
VIGOROUS_MM_PER_DAY = 2.0
"""The limit instead if few fruitlets grow, because an overthinned block's survivors stand out."""
FAST_FOR_A_SMALL_FRUITLET = 0.75
"""A fruitlet below the size fence is not expected to reach this fraction of the fastest rate."""
SHRIVELED_FRACTION, MAX_SHRIVELED_FRACTION = 0.25, 0.38
"""An abscising fruitlet rarely loses the first fraction of its diameter, and never the second."""
SHRIVELED_MM = 2.0
"""A smaller loss is never suspect."""
NEARLY_ALL = 0.9


@dataclass(frozen=True, slots=True)
class Size:
    """One size of one fruitlet."""

    tag_id: int
    fruitlet: str
    day: date
    diameter_mm: float


@dataclass(frozen=True, slots=True)
class Typo:
    """A size that is probably mistyped, or belongs to another fruitlet."""

    size: Size
    neighbor: Size
    """The same fruitlet's size on another visit, which it disagrees with."""
    is_certain: bool
    """False if the change is far from the block's, but within what apples can do."""
    location: str
    """The size's `Sighting.origin`."""


def find_typos(block: BlockRecord, start: BlockVisit, end: BlockVisit) -> list[Typo]:
    """Return the sizes that make growth between two visits implausible."""
    pairs = pair_sizes(block, start, end)
    if not pairs:
        return []
    before_mm, after_mm = np.array([(a.diameter_mm, b.diameter_mm) for _, a, b in pairs]).T
    days = np.array([(b.day - a.day).days for _, a, b in pairs])
    rates = (after_mm - before_mm) / days
    deviations = _compute_deviations(before_mm)
    is_tiny = deviations < -FENCE_IQR
    # However many rates are impossible, they must not set the standard for the others.
    is_impossible = rates > MAX_MM_PER_DAY
    if is_impossible.all():
        return []  # The dates or the unit are wrong, which the forecast reports.
    ordinary = np.sort(rates[~is_impossible & ~(is_tiny & (len(pairs) >= MIN_SAMPLE))])
    fastest = ordinary[-max(min(REFERENCE_COUNT, len(pairs) // 3), 1) :]
    fast = np.median(fastest) if len(fastest) else MAX_MM_PER_DAY
    is_group = (fastest >= SLOW_MM_PER_DAY).all()
    sd_mm = NOISE[block.source].growth_sd_mm(np.median(before_mm), np.median(after_mm))
    floor = max(TOO_FAST * fast, HEALTHY_MM_PER_DAY if is_group else VIGOROUS_MM_PER_DAY)
    limit = np.maximum(floor, fast + TOO_FAST_SD * sd_mm / days)
    # Without numbers, a smaller fruitlet takes the rank of one that fell, which is no error.
    lost_mm = (before_mm - after_mm) * block.is_numbered
    shriveled = np.where(lost_mm > SHRIVELED_MM, lost_mm / before_mm, 0.0)
    is_certain = (
        (rates > np.maximum(limit, PLAUSIBLE_MM_PER_DAY[1]))
        | (is_tiny & (rates > max(FAST_FOR_A_SMALL_FRUITLET * fast, PLAUSIBLE_MM_PER_DAY[0])))
        | (shriveled > MAX_SHRIVELED_FRACTION)
    )
    is_suspect = is_certain | (rates > limit) | (shriveled > SHRIVELED_FRACTION)
    oddness = np.abs([deviations, _compute_deviations(after_mm)]).T
    typos = []
    for k in np.flatnonzero(is_impossible | (is_suspect & (len(pairs) >= MIN_SAMPLE))):
        fruitlet, *sizes = pairs[int(k)]
        blame = [(_count_conflicts(fruitlet, sizes[n]), oddness[k, n]) for n in (0, 1)]
        size, neighbor = sizes if blame[0] > blame[1] else sizes[::-1]
        location = fruitlet.sightings[size.day].origin
        typos.append(Typo(size, neighbor, bool(is_certain[k] | is_impossible[k]), location))
    return typos


def find_season_typos(block: BlockRecord) -> list[Typo]:
    """Return the suspect sizes of all visits of a block, each once."""
    visits = group_visits(block)
    typos: dict[Size, Typo] = {}
    for index, start in enumerate(visits):
        for end in visits[index + 1 : index + 1 + COMPARED_VISITS]:
            typos |= {typo.size: typo for typo in find_typos(block, start, end)}
    return list(typos.values())


def find_suspect_trees(
    block: BlockRecord, start: BlockVisit, end: BlockVisit
) -> dict[str, list[Size]]:
    """Return the later sizes of each tree that grew much faster than the others, or not at all.

    A caliper that was not zeroed makes one tree supply the fastest fruitlets. A column that was
    copied from the previous visit gives a tree no growth.
    """
    rated = [
        (round((b.diameter_mm - a.diameter_mm) / (b.day - a.day).days, 9), tree, b)
        for fruitlet, a, b in pair_sizes(block, start, end)
        if (tree := block.tree_of.get(fruitlet.tag_id)) is not None
    ]
    slowest = min(sorted(rate for rate, _, _ in rated)[-REFERENCE_COUNT:], default=0.0)
    counts = Counter(tree for _, tree, _ in rated)
    fastest = Counter(tree for rate, tree, _ in rated if rate >= slowest)
    unchanged = Counter(tree for rate, tree, _ in rated if rate == 0)
    return {
        tree: [size for _, fruit_tree, size in rated if fruit_tree == tree]
        for tree, count in counts.items()
        if MIN_SAMPLE <= count <= len(rated) / 3
        and (fastest[tree] >= NEARLY_ALL * fastest.total() or unchanged[tree] >= NEARLY_ALL * count)
    }


def exclude_sizes(block: BlockRecord, sizes: Iterable[Size]) -> BlockRecord:
    """Return the block with each of these sizes replaced by "seen, but not measured"."""
    excluded: dict[tuple[int, str], list[date]] = {}
    for size in sizes:
        excluded.setdefault((size.tag_id, size.fruitlet), []).append(size.day)
    fruitlets = []
    for fruitlet in block.fruitlets:
        sightings = dict(fruitlet.sightings)
        for day in excluded.get((fruitlet.tag_id, fruitlet.fruitlet), ()):
            # The sighting remains a link between the days before and after it.
            sightings[day] = replace(
                sightings[day], presence=Presence.SEEN, diameter_mm=None, sd_mm=None
            )
        fruitlets.append(replace(fruitlet, sightings=sightings))
    return replace(block, fruitlets=tuple(fruitlets))


def pair_sizes(
    block: BlockRecord, start: BlockVisit, end: BlockVisit
) -> Sequence[tuple[FruitletRecord, Size, Size]]:
    """List the fruitlets that have a size on both visits, with those sizes.

    Those with an uncertain match are left out, because their sizes may be of two fruitlets.
    """
    pairs = []
    for fruitlet in block.fruitlets:
        sizes = [
            Size(fruitlet.tag_id, fruitlet.fruitlet, seen[0], seen[1].diameter_mm)
            for seen in (start.sighting(fruitlet), end.sighting(fruitlet))
            if seen is not None and seen[1].diameter_mm is not None
        ]
        if len(sizes) < 2 or sizes[0].day >= sizes[1].day:
            continue
        confidence, _ = find_weakest_link(fruitlet.sightings, sizes[0].day, sizes[1].day)
        if confidence >= MIN_MATCH_CONFIDENCE:
            pairs.append((fruitlet, sizes[0], sizes[1]))
    return pairs


def _compute_deviations(sizes_mm: Floats) -> Floats:
    """Return the signed distances of (N,) sizes from their quartiles, in interquartile ranges."""
    values = np.log(sizes_mm)
    low, high = np.percentile(values, [25, 75])
    # The floor keeps a very uniform block from making every difference an outlier.
    return np.asarray((values - values.clip(low, high)) / max(high - low, 0.1))


def _count_conflicts(fruitlet: FruitletRecord, size: Size) -> int:
    """Count the fruitlet's other sizes that no growth or shriveling connects with this one."""
    conflicts = 0
    for day, seen in fruitlet.sightings.items():
        if seen.diameter_mm is not None and day != size.day:
            rate = (seen.diameter_mm - size.diameter_mm) / (day - size.day).days
            smaller, larger = sorted((seen.diameter_mm, size.diameter_mm))
            has_shriveled = rate < 0 and smaller < (1 - SHRIVELED_FRACTION) * larger
            conflicts += rate > HEALTHY_MM_PER_DAY or has_shriveled
    return conflicts


def relabel_typo(typo: Typo, block: BlockRecord) -> Typo:
    """Return a typo for display, with the cluster's own number if its tag is made up."""
    size = typo.size
    if size.tag_id not in block.cluster_of:
        return typo
    cluster = block.get_cluster(size.tag_id)
    place = f"{size.day}, tree {block.tree_of.get(size.tag_id, '?')} cluster {cluster}"
    return replace(typo, size=replace(size, tag_id=cluster), location=typo.location or place)


def exclude_suspect_sizes(
    block: BlockRecord, start: BlockVisit, end: BlockVisit, assumptions: Assumptions
) -> tuple[BlockRecord, list[Typo], list[str], Choice]:
    """Return the block without its wrong sizes, then the typos and trees that were excluded."""
    trees = find_suspect_trees(block, start, end)
    on_trees = [size for sizes in trees.values() for size in sizes]
    typos = find_typos(exclude_sizes(block, on_trees), start, end)
    possible = len(on_trees) + sum(not typo.is_certain for typo in typos)
    choice = assumptions.choose([Assumption.SUSPECT_EXCLUDE, Assumption.SUSPECT_KEEP], possible)
    if choice.chosen is Assumption.SUSPECT_KEEP:
        trees = {}
        on_trees = []
        typos = [typo for typo in typos if typo.is_certain]
    cleaned = exclude_sizes(block, [*on_trees, *(typo.size for typo in typos)])
    return cleaned, typos, sorted(trees), choice
