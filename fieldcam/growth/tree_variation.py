"""The variation between trees, which more clusters on the same trees do not average out.

Each tree's true value differs from the block's by a normal error (a one-way random-effects model).
A few trees estimate its standard deviation badly, so their restricted likelihood is combined with a
weak log-normal prior (Gelman 2006). Without two trees to compare, the prior decides alone.
"""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import NormalDist

import numpy as np

from fieldcam.types import Floats

ORDINARY_SD, AT_SET = 0.08, 0.4
"""The prior's median standard deviation of a tree's set, in a block whose set is `AT_SET`."""
PRIOR_LOG_SD = 0.7
"""With this spread, the prior puts 90% between a third and three times its median."""
MIN_SET = 0.05
"""Trees still differ in a block in which none or all of the sampled fruit sets."""
ASSUMED_TREES = 4
"""Clusters without a tree count as coming from one tree fewer than the usual five."""
MIN_COMPARED_TREES = 3
"""Fewer trees say next to nothing about their variation, and the report says so."""
_LEVELS = (np.arange(64) + 0.5) / 64
_PRIOR_FACTORS = np.exp(PRIOR_LOG_SD * np.array([NormalDist().inv_cdf(level) for level in _LEVELS]))


@dataclass(frozen=True, slots=True)
class SampledCluster:
    """The outcome of one cluster that was measured on both visits."""

    tree: str | None
    persisting: float
    initial: int


def count_trees(clusters: Sequence[SampledCluster]) -> int | None:
    """Count the sampled trees, or return None if most clusters have no tree."""
    named = [cluster.tree for cluster in clusters if cluster.tree is not None]
    return len(set(named)) if 2 * len(named) > len(clusters) else None


def draw_tree_errors(
    rng: np.random.Generator, clusters: Sequence[SampledCluster], count: int
) -> tuple[Floats, Floats]:
    """Draw the errors from the choice of trees, beyond those that resampling clusters gives.

    Returns:
        The (count,) errors of the fruit set in percent, and of the persisting fruit per cluster.
    """
    persisting = np.array([cluster.persisting for cluster in clusters])
    initial = np.array([cluster.initial for cluster in clusters], float)
    trees = [cluster.tree for cluster in clusters]
    fraction = np.clip(persisting.sum() / max(initial.sum(), 1), MIN_SET, 1 - MIN_SET)
    # A constant intraclass correlation makes trees more alike where the set is near 0 or 100%.
    set_sd = ORDINARY_SD * math.sqrt(fraction * (1 - fraction) / (AT_SET * (1 - AT_SET)))
    levels = rng.random(count)
    deviates = rng.normal(size=count)

    def draw(units: Floats, ordinary_sd: float) -> Floats:
        sds = ordinary_sd * _PRIOR_FACTORS
        posterior = _weigh_sds(sds, persisting, units, trees)
        drawn_sds = np.interp(levels, np.cumsum(posterior) - posterior / 2, sds)
        return np.asarray(deviates * drawn_sds * math.sqrt(_compute_concentration(units, trees)))

    return 100 * draw(initial, set_sd), draw(np.ones(len(clusters)), set_sd * initial.mean())


def _compute_concentration(units: Floats, trees: Sequence[str | None]) -> float:
    """Return the fraction of the trees' variance that is in the mean but not in the bootstrap.

    It is 1/5 - 1/70 for five trees of 14 equal clusters, and 0 if each cluster has its own tree.
    """
    weights = units / max(float(units.sum()), 1)
    by_tree: dict[str | None, float] = dict.fromkeys(trees, 0.0)
    for tree, weight in zip(trees, weights, strict=True):
        by_tree[tree] += weight
    unknown = by_tree.pop(None, 0.0) ** 2 / ASSUMED_TREES
    known = sum(weight**2 for weight in by_tree.values())
    return max(round(known + unknown - float(weights @ weights), 9), 0.0)


def _weigh_sds(
    sds: Floats, persisting: Floats, units: Floats, trees: Sequence[str | None]
) -> Floats:
    """Return the (G,) probabilities of standard deviations that are equally likely beforehand.

    Args:
        sds: (G,) candidates for the standard deviation of the trees' true `persisting / units`.
        persisting: (C,) persisting fruitlets of each cluster.
        units: (C,) denominators, such as the clusters' initial fruitlets.
        trees: The tree of each cluster.
    """
    is_used = np.array([tree is not None for tree in trees]) & (units > 0)
    sizes = Counter(tree for tree, used in zip(trees, is_used, strict=True) if used)
    freedom = sizes.total() - len(sizes)
    if len(sizes) < 2 or not freedom:
        return np.full(len(sds), 1 / len(sds))
    is_on_tree = np.array([[tree == name for tree in trees] for name in sizes]) & is_used
    totals = is_on_tree @ units
    means = is_on_tree @ persisting / totals
    residuals = (persisting - (means @ is_on_tree) * units)[is_used]
    sampling = residuals @ residuals / freedom * is_on_tree.sum(axis=1) / totals**2

    precisions = 1 / (sds[:, None] ** 2 + sampling)
    block_means = precisions @ means / precisions.sum(axis=1)
    squares = precisions * (means - block_means[:, None]) ** 2
    deviances = (squares - np.log(precisions)).sum(axis=1) + np.log(precisions.sum(axis=1))
    # Rounding keeps the order of the trees out of the result.
    likelihoods = np.exp(-0.5 * (deviances - deviances.min()).round(6))
    return np.asarray(likelihoods / likelihoods.sum())
