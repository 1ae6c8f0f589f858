"""What the blank cells of a caliper table mean.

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

MAX_EXCESS_SD = 2.0
"""More standard deviations above the expected number of emptied clusters suggest skipped ones."""
MIN_TREE_CLUSTERS = 3
TREE_PROBABILITY = 0.001
"""A tree without any size was skipped if the loss of all its fruit is less likely than this."""
Hanging = Mapping[int, Sequence[tuple[float, bool]]]
"""Each cluster's fruitlets before a visit: the last diameter in mm, and whether it is now gone."""


def fill_blanks(block: BlockRecord, assumptions: Assumptions) -> tuple[BlockRecord, list[Choice]]:
    """Give a table's blank cells sightings, and return the choices that this took.

    The fruitlets of a skipped cluster get none. A block without blanks is returned unchanged.
    """
    if not block.table.clusters:
        return block, []
    visits, visited = group_visits(block), dict(block.visited)
    fruitlets = [replace(each, sightings=dict(each.sightings)) for each in block.fruitlets]
    blank = _choose_meaning(block, visits, assumptions)
    means_fallen = blank.chosen is Assumption.BLANK_FALLEN
    answer = assumptions.choose([Assumption.SKIPPED_LIKELY], 0).chosen
    unused = block.table.clusters - {tag for each in visits for tag in each.clusters}
    skipped, doubtful = set(unused), set(unused)
    for visit in visits:
        hanging = [k for k, each in enumerate(fruitlets) if _was_hanging(each, visit)]
        blanks = [k for k in hanging if _is_blank(fruitlets[k], visit)]
        vanished = {fruitlets[k].tag_id for k in blanks} - visit.clusters
        vanished -= {fruitlets[k].tag_id for k in set(hanging).difference(blanks)}
        if means_fallen:
            losses = _list_losses([fruitlets[k] for k in hanging if vanished], visit)
            on_trees, scattered = _find_skipped(losses, vanished, block.tree_of)
            skipped |= vanished if answer is Assumption.SKIPPED_ALL else on_trees | scattered
            doubtful |= scattered
            emptied = vanished | unused
            if answer is not Assumption.SKIPPED_NONE:
                emptied -= skipped
            visited[visit.days[-1]] |= emptied
        seen = Sighting(Presence.FALLEN if means_fallen else Presence.NOT_SEEN)
        for k in blanks:
            each = fruitlets[k]
            added = {day: seen for day in visit.days if each.tag_id in visited[day]}
            fruitlets[k] = replace(each, sightings={**each.sightings, **added})
    others = [Assumption.SKIPPED_NONE] if doubtful and means_fallen else []
    choices = blank, assumptions.choose([Assumption.SKIPPED_LIKELY, *others], len(skipped))
    table = replace(block.table, clusters=frozenset())
    filled = replace(block, visited=visited, fruitlets=tuple(fruitlets), table=table)
    return filled, [each for each in choices if each.count]


def _choose_meaning(
    block: BlockRecord, visits: Sequence[BlockVisit], assumptions: Assumptions
) -> Choice:
    """Choose what blanks mean. This is open only if some losses are marked in another way."""
    marked = sum(
        any(seen.presence is Presence.FALLEN for seen in each.sightings.values())
        for each in block.fruitlets
    )
    blank = sum(
        any(_is_blank(each, visit) and _was_hanging(each, visit) for visit in visits)
        for each in block.fruitlets
    )
    meanings = [Assumption.BLANK_FALLEN, Assumption.BLANK_UNMEASURED][: 2 if marked else 1]
    return assumptions.choose(meanings if blank > marked else meanings[::-1], blank)


def _was_hanging(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    earlier = {seen.presence for day, seen in fruitlet.sightings.items() if day < visit.first}
    return Presence.SIZED in earlier and Presence.FALLEN not in earlier


def _is_blank(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    return visit.sighting(fruitlet) is None and _find_last_size(fruitlet)[0] < visit.first


def _find_last_size(fruitlet: FruitletRecord, before: date = date.max) -> tuple[date, float]:
    sightings = fruitlet.sightings.items()
    return max((day, mm) for day, seen in sightings if (mm := seen.diameter_mm) and day < before)


def _list_losses(fruitlets: Sequence[FruitletRecord], visit: BlockVisit) -> Hanging:
    clusters: dict[int, list[tuple[float, bool]]] = {}
    for each in fruitlets:
        is_gone = _find_last_size(each)[0] < visit.first
        clusters.setdefault(each.tag_id, []).append(
            (_find_last_size(each, visit.first)[1], is_gone)
        )
    return clusters


def _find_skipped(
    hanging: Hanging, vanished: Set[int], tree_of: Mapping[int, str]
) -> tuple[set[int], set[int]]:
    """Return the clusters without sizes that the drop rate cannot explain.

    Returns:
        The clusters of whole trees, and the scattered ones. The second set is less certain, because
        the fruitlets of a weak spur tend to drop together.
    """
    if not vanished:
        return set(), set()
    trees: dict[str, set[int]] = {}
    for tag in hanging.keys() & tree_of.keys():
        trees.setdefault(tree_of[tag], set()).add(tag)
    whole = [tags for tags in trees.values() if len(tags) >= MIN_TREE_CLUSTERS and tags <= vanished]
    chances = _estimate_chances_of_emptying(hanging, set(hanging).difference(*whole))
    on_trees = set[int]().union(
        *(tags for tags in whole if math.prod(map(chances.__getitem__, tags)) < TREE_PROBABILITY)
    )
    counted, scattered = set(hanging) - on_trees, set[int]()
    limit_sd = MAX_EXCESS_SD
    while candidates := counted & vanished:
        chances = _estimate_chances_of_emptying(hanging, counted)
        expected = np.sort([chances[tag] for tag in counted])
        sd = math.sqrt(expected @ (1 - expected) + 1)
        if len(candidates) <= expected.sum() + limit_sd * sd + 0.5:
            break
        # Once the excess is significant, all of it counts as skipped. Ties are broken by the sizes,
        # so that the numbering has no effect.
        least_likely = min(candidates, key=lambda tag: (chances[tag], sorted(hanging[tag])))
        counted.remove(least_likely)
        scattered.add(least_likely)
        limit_sd = 0.0
    return on_trees, scattered


def _estimate_chances_of_emptying(hanging: Hanging, counted: Set[int]) -> dict[int, float]:
    """Return each cluster's probability of losing all fruitlets, from the `counted` clusters.

    Small fruitlets drop more often, so each third of the sizes has its own drop rate.
    """
    sizes_mm, gone = np.array([each for cluster in hanging.values() for each in cluster]).T
    cluster = np.repeat(np.arange(len(hanging)), [len(each) for each in hanging.values()])
    thirds = np.searchsorted(np.quantile(sizes_mm, [1 / 3, 2 / 3]), sizes_mm)
    weights: Floats = np.array([float(tag in counted) for tag in hanging])[cluster]
    rates = (np.bincount(thirds, gone * weights) + 0.5) / (np.bincount(thirds, weights) + 1)
    chances = np.exp(np.bincount(cluster, np.log(rates[thirds])))
    return dict(zip(hanging, chances.round(9).tolist(), strict=True))
