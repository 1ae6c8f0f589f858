"""How many more trees or clusters would make a confidence interval narrow enough."""

import math
from bisect import bisect_left
from dataclasses import dataclass

from fieldcam.growth.tree_variation import ASSUMED_TREES

CLUSTERS_PER_TREE = 14
"""The UMass protocol has five trees with this many clusters each."""
MAX_MORE_CLUSTERS = 400
"""Measuring more than this takes a day per visit."""
MAX_EXTRA_WORK = 2.0
"""New trees need bloom counts, so the sampled ones are preferred up to this ratio of clusters."""


@dataclass(frozen=True, slots=True)
class SampleSize:
    """The clusters and trees behind a forecast."""

    clusters: int
    trees: int | None
    """None if it is unknown."""
    tree_variance_fraction: float = 0.0
    """The part of the crop load's variance that only more trees can reduce."""


@dataclass(frozen=True, slots=True)
class Enlargement:
    """What to add to a sample."""

    clusters: int
    trees: int
    """The new trees that must bear those clusters, or 0 if the sampled trees will do."""


def enlarge_sample(sample: SampleSize, variance_ratio: float) -> Enlargement:
    """Return what multiplies the crop load's variance by a ratio that is between 0 and 1."""
    trees = sample.trees or ASSUMED_TREES
    between = sample.tree_variance_fraction
    within = 1 - between

    def reduce_variance(new_trees: int) -> float:
        clusters = sample.clusters + new_trees * CLUSTERS_PER_TREE
        return between * trees / (trees + new_trees) + within * sample.clusters / clusters

    # Each part of the variance shrinks by at least the ratio with this many new trees.
    enough = math.ceil(max(trees, sample.clusters / CLUSTERS_PER_TREE) * (1 / variance_ratio - 1))
    new_trees = 1 + bisect_left(
        range(1, enough), True, key=lambda count: reduce_variance(count) <= variance_ratio
    )
    on_new_trees = new_trees * CLUSTERS_PER_TREE
    if between < variance_ratio:
        on_same_trees = sample.clusters * (within / (variance_ratio - between) - 1)
        if on_same_trees <= MAX_EXTRA_WORK * on_new_trees:
            return Enlargement(5 * math.ceil(round(on_same_trees / 5, 9)), 0)
    return Enlargement(on_new_trees, new_trees)
