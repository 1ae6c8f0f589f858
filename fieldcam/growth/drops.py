"""Whether a block's own drop rate explains the clusters or trees that have no fruit left."""

import math
from collections.abc import Mapping, Sequence, Set
from datetime import date

import numpy as np

from fieldcam.growth.visits import BlockVisit
from fieldcam.types import Floats, FruitletRecord, Presence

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


def was_hanging(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    """Return whether a fruitlet had a size, and had not fallen, before a visit."""
    own_day = visit.get_day(fruitlet.tag_id)
    first = fruitlet.first_days
    return first.get(Presence.SIZED, date.max) < own_day <= first.get(Presence.FALLEN, date.max)


def find_last_size(fruitlet: FruitletRecord, before: date = date.max) -> tuple[date, float]:
    """Return the day and the diameter in mm of a fruitlet's last size before a day."""
    sightings = fruitlet.sightings.items()
    return max((day, mm) for day, seen in sightings if (mm := seen.diameter_mm) and day < before)


def list_losses(fruitlets: Sequence[FruitletRecord], visit: BlockVisit) -> Hanging:
    """Group fruitlets by cluster, and say which have no size on a visit or later."""
    clusters: dict[int, list[tuple[float, bool]]] = {}
    for fruitlet in fruitlets:
        day = visit.get_day(fruitlet.tag_id)
        is_gone = find_last_size(fruitlet)[0] < day
        clusters.setdefault(fruitlet.tag_id, []).append((find_last_size(fruitlet, day)[1], is_gone))
    return clusters


def find_skipped_trees(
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


def find_skipped_clusters(hanging: Hanging, vanished: Set[int]) -> tuple[set[int], float]:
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
