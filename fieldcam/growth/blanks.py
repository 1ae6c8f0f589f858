"""What the blank cells of a caliper table mean, and trees without any fruit.

A blank after a fruitlet's last size means either fallen or not measured, and the forecast can
differ by a factor of two. Blanks mean fallen unless the table marks most of its losses in another
way. Even then, a cluster that is entirely blank may have been skipped, so the block's own drop rate
decides how many such clusters can have lost all their fruit.
"""

import math
from collections.abc import Mapping, Sequence, Set
from dataclasses import replace
from datetime import date

import numpy as np

from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, Floats, FruitletRecord, Presence, Sighting

POSSIBLE_CHI2, LIKELY_CHI2 = 1.6, 3.8
"""The likelihood ratio statistics at which skipped clusters are plausible, and are assumed.

Without any, they are exceeded on 10% and on 2.5% of the visits.
"""
EM_STEPS = 40
MIN_TREE_CLUSTERS = 3
TREE_PROBABILITY = 0.01
"""Trees without any size were skipped if so many bare trees are less likely than this."""
Hanging = Mapping[int, Sequence[tuple[float, bool]]]
"""Each cluster's fruitlets before a visit: the last diameter in mm, and whether it is now gone."""


def fill_blanks(block: BlockRecord, assumptions: Assumptions) -> tuple[BlockRecord, list[Choice]]:
    """Give a table's blank cells sightings, and return the choices that this took.

    The fruitlets of a skipped cluster get none. A block without blanks is returned unchanged.
    """
    if not block.table.clusters:
        return block, []
    visits = group_visits(block)
    blank = _choose_meaning(block, visits, assumptions)
    means_fallen = blank.chosen is Assumption.BLANK_FALLEN
    filled, count, plausible = _fill(block, visits, means_fallen, Assumption.SKIPPED_LIKELY)
    skipped = assumptions.choose(plausible, count)
    if skipped.chosen is not Assumption.SKIPPED_LIKELY:
        filled, other_count, _ = _fill(block, visits, means_fallen, skipped.chosen)
        skipped = replace(skipped, count=max(count, other_count))
    return filled, [choice for choice in (blank, skipped) if choice.count]


def exclude_bare_trees(
    block: BlockRecord, assumptions: Assumptions
) -> tuple[BlockRecord, list[str], Choice]:
    """Treat trees that alone lost every fruitlet at once as skipped, unless the user denies that.

    Frost can strip a tree, but so does a 0 in each cell of a tree that is still to be measured.

    Returns:
        The block without those losses, the names of the trees that were excluded, and the choice.
    """
    since: dict[int, date] = {}
    for visit in group_visits(block):
        clusters = visit.clusters.difference(since)
        judged = (fruitlet for fruitlet in block.fruitlets if fruitlet.tag_id in clusters)
        hanging = [fruitlet for fruitlet in judged if _was_hanging(fruitlet, visit)]
        left = {fruitlet.tag_id for fruitlet in hanging if not _has_fallen(fruitlet, visit)}
        if left and (emptied := {fruitlet.tag_id for fruitlet in hanging} - left):
            tags = _find_skipped_trees(_list_losses(hanging, visit), emptied, block.tree_of)
            since |= {tag: visit.get_day(tag) for tag in tags}
    trees = sorted({block.tree_of[tag] for tag in since})
    if Assumption.SKIPPED_NONE in assumptions.answers:  # That answer covers these losses too.
        trees = []
    if block.source.is_camera:  # A person has called each of those clusters bare.
        trees = []
    skipped = Assumption.BARE_TREES_SKIPPED
    choice = assumptions.choose([skipped, Assumption.BARE_TREES_FALLEN], len(trees))
    if not trees or choice.chosen is not skipped:
        return block, [], choice

    def is_kept(tag: int, day: date) -> bool:
        return day < since.get(tag, date.max)

    visited = {
        day: frozenset(tag for tag in tags if is_kept(tag, day))
        for day, tags in block.visited.items()
    }
    fruitlets = tuple(
        replace(
            fruitlet,
            sightings={day: s for day, s in fruitlet.seen_on if is_kept(fruitlet.tag_id, day)},
        )
        for fruitlet in block.fruitlets
    )
    return replace(block, visited=visited, fruitlets=fruitlets), trees, choice


def _has_fallen(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    seen = visit.sighting(fruitlet)
    return seen is not None and seen[1].presence is Presence.FALLEN


def _fill(
    block: BlockRecord, visits: Sequence[BlockVisit], means_fallen: bool, answer: Assumption
) -> tuple[BlockRecord, int, list[Assumption]]:
    """Return the filled block, the number of clusters in doubt, and the plausible answers."""
    likely = Assumption.SKIPPED_LIKELY
    none = Assumption.SKIPPED_NONE
    visited = dict(block.visited)
    fruitlets = list(block.fruitlets)
    unused = block.table.clusters - {tag for visit in visits for tag in visit.clusters}
    on_trees = set[int]()
    scattered = set[int]()
    chi2 = 0.0
    seen = Sighting(Presence.FALLEN if means_fallen else Presence.NOT_SEEN)
    for visit in visits:
        hanging = [k for k, fruitlet in enumerate(fruitlets) if _was_hanging(fruitlet, visit)]
        blanks = [k for k in hanging if _is_blank(fruitlets[k], visit)]
        vanished = {fruitlets[k].tag_id for k in blanks if means_fallen} - visit.clusters
        vanished -= {fruitlets[k].tag_id for k in set(hanging).difference(blanks)}
        if vanished:
            losses = _list_losses([fruitlets[k] for k in hanging], visit)
            on_trees |= _find_skipped_trees(losses, vanished, block.tree_of)
            others = {
                tag: cluster_losses for tag, cluster_losses in losses.items() if tag not in on_trees
            }
            excess, statistic = _find_skipped_clusters(others, vanished - on_trees)
            if answer is Assumption.SKIPPED_ALL:
                scattered |= vanished
            else:
                scattered |= excess
            chi2 = max(chi2, statistic)
        emptied = vanished | unused if answer is none else vanished - on_trees - scattered
        visited[visit.first] |= emptied - visit.clusters
        for k in blanks:
            if (tag := fruitlets[k].tag_id) in emptied or tag in visit.clusters:
                sightings = {**fruitlets[k].sightings, visit.get_day(tag): seen}
                fruitlets[k] = replace(fruitlets[k], sightings=sightings)
    # The fruitlets of a weak spur tend to drop together, so scattered clusters remain in doubt.
    plausible = [likely, none] if scattered or unused else [likely]
    if scattered and chi2 < LIKELY_CHI2 and not (on_trees or unused):
        plausible.reverse()
    table = replace(block.table, clusters=frozenset())
    filled = replace(block, visited=visited, fruitlets=tuple(fruitlets), table=table)
    return filled, len(on_trees | scattered | unused), plausible


def _choose_meaning(
    block: BlockRecord, visits: Sequence[BlockVisit], assumptions: Assumptions
) -> Choice:
    """Choose what blanks mean. This is open only if some losses are marked in another way."""
    marked = sum(
        any(seen.presence is Presence.FALLEN for seen in fruitlet.sightings.values())
        for fruitlet in block.fruitlets
    )
    blank = sum(
        any(_is_blank(fruitlet, visit) and _was_hanging(fruitlet, visit) for visit in visits)
        for fruitlet in block.fruitlets
    )
    meanings = [Assumption.BLANK_FALLEN]
    if marked:
        meanings.append(Assumption.BLANK_UNMEASURED)
    return assumptions.choose(meanings if blank > marked else meanings[::-1], blank)


def _was_hanging(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    own_day = visit.get_day(fruitlet.tag_id)
    first = fruitlet.first_days
    return first.get(Presence.SIZED, date.max) < own_day <= first.get(Presence.FALLEN, date.max)


def _is_blank(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    is_missing = visit.sighting(fruitlet) is None
    return is_missing and _find_last_size(fruitlet)[0] < visit.get_day(fruitlet.tag_id)


def _find_last_size(fruitlet: FruitletRecord, before: date = date.max) -> tuple[date, float]:
    sightings = fruitlet.sightings.items()
    return max((day, mm) for day, seen in sightings if (mm := seen.diameter_mm) and day < before)


def _list_losses(fruitlets: Sequence[FruitletRecord], visit: BlockVisit) -> Hanging:
    clusters: dict[int, list[tuple[float, bool]]] = {}
    for fruitlet in fruitlets:
        day = visit.get_day(fruitlet.tag_id)
        is_gone = _find_last_size(fruitlet)[0] < day
        clusters.setdefault(fruitlet.tag_id, []).append(
            (_find_last_size(fruitlet, day)[1], is_gone)
        )
    return clusters


def _find_skipped_trees(
    hanging: Hanging, vanished: Set[int], tree_of: Mapping[int, str]
) -> set[int]:
    """Return the clusters of the trees without any size, unless the drop rate explains them."""
    trees: dict[str, set[int]] = {}
    for tag in hanging.keys() & tree_of.keys():
        trees.setdefault(tree_of[tag], set()).add(tag)
    sampled = [tags for tags in trees.values() if len(tags) >= MIN_TREE_CLUSTERS]
    bare = [tags for tags in sampled if tags <= vanished]
    clusters = set[int]().union(*bare)
    chances = _Drops(hanging).fit(np.array([float(tag not in clusters) for tag in hanging]))[0]
    by_tag = dict(zip(hanging, chances, strict=True))
    expected = sum(math.prod(by_tag[tag] for tag in tags) for tags in sampled)
    terms = [math.exp(-expected)]  # The Poisson probabilities of fewer bare trees.
    for count in range(1, len(bare)):
        terms.append(terms[-1] * expected / count)
    return clusters if 1 - sum(terms) < TREE_PROBABILITY else set()


def _find_skipped_clusters(hanging: Hanging, vanished: Set[int]) -> tuple[set[int], float]:
    """Return the clusters without sizes that the drop rate may not explain, and the test statistic.

    The drop rates and the fraction of skipped clusters are fitted together by expectation
    maximization, because skipped clusters would inflate the rates and so hide themselves.
    """
    if not vanished:
        return set(), 0.0
    drops = _Drops(hanging)
    is_vanished = np.array([tag in vanished for tag in hanging])
    skipped = 0.5 * is_vanished
    for _ in range(EM_STEPS):
        fraction = skipped.mean()
        chances, patterns = drops.fit(1 - skipped)
        likelihoods = (1 - fraction) * patterns + fraction * is_vanished
        skipped = fraction * is_vanished / likelihoods
    chi2 = round(2 * float(np.log(likelihoods / drops.fit(np.ones(len(hanging)))[1]).sum()), 6)
    # Ties are broken by the sizes, so that the numbering has no effect.
    by_tag = dict(zip(hanging, chances.round(9), strict=True))
    ranked = sorted(vanished, key=lambda tag: (by_tag[tag], sorted(hanging[tag])))
    count = round(skipped.sum())  # One cluster can always be the victim of a broken spur.
    return set(ranked[:count] if count > 1 and chi2 > POSSIBLE_CHI2 else ()), chi2


class _Drops:
    """Independent drops, with one rate for each third of the sizes because small fruit drops."""

    def __init__(self, hanging: Hanging) -> None:
        sizes_mm, self._gone = np.array(
            [fruitlet for tag in hanging for fruitlet in hanging[tag]]
        ).T
        self._cluster = np.repeat(
            np.arange(len(hanging)), [len(fruitlets) for fruitlets in hanging.values()]
        )
        self._thirds = np.searchsorted(np.quantile(sizes_mm, [1 / 3, 2 / 3]), sizes_mm)

    def fit(self, weights: Floats) -> tuple[Floats, Floats]:
        """Fit the rates to (C,) weighted clusters.

        Returns:
            Each cluster's probability of losing all its fruitlets, and that of its actual losses.
        """
        own = weights[self._cluster]
        thirds = self._thirds
        rates = (np.bincount(thirds, self._gone * own) + 0.5) / (np.bincount(thirds, own) + 1)
        actual = np.where(self._gone, rates[thirds], 1 - rates[thirds])
        emptying, losses = (np.bincount(self._cluster, np.log(p)) for p in (rates[thirds], actual))
        return np.exp(emptying), np.exp(losses)
