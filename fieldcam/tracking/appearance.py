"""The evidence that two fruitlets are the same one, from the detector's backbone features.

Light and viewpoint change all fruitlets alike, so each is described by how it differs from the
average of its cluster. The cosine between two such differences is the evidence.
"""

from collections.abc import Sequence

import numpy as np

from fieldcam.tracking.tracks import F64

Looks = tuple[F64, ...]
"""One fruitlet's (C,) features in each view that has them."""
NEUTRAL_COSINE = 0.1
"""The similarity that says nothing."""
VIEW_LOG_ODDS, VISIT_LOG_ODDS = 6.0, 4.0
"""The log odds per unit of cosine, between single views of one visit and of two visits.

They are a little below the slopes on rendered clusters, because real fruit may be more alike.
"""
SHRINKAGE = 2.0
"""The noise that is assumed in every direction, relative to the mean that the views show."""


def compare_views(first: Sequence[Looks], second: Sequence[Looks]) -> F64:
    """Return the (N, M) log odds, by appearance, that fruitlets in views of one visit match.

    `first` and `second` hold the feature vectors of N and M fruitlets. The log odds are 0, which is
    no evidence, for a fruitlet without features, or if a side has fewer than two with features.
    """
    first_traits = _find_traits(first, first)
    second_traits = _find_traits(second, second)
    if not (first_traits.size and second_traits.size):
        return np.zeros((len(first), len(second)))
    no_noise = np.zeros((0, first_traits.shape[1]))
    return VIEW_LOG_ODDS * _measure_similarity(first_traits, second_traits, no_noise)


def compare_visits(
    before: Sequence[Looks], now: Sequence[Looks], cluster_now: Sequence[Looks]
) -> F64:
    """Return the (N, M) log odds, by appearance, of a match between visits; 0 without features.

    The views of one fruitlet show which features depend on the angle and the light, so those count
    less (within-class covariance normalization, Hatch et al. 2006). The mean of several views is
    also less noisy than one view.

    Args:
        before: The feature vectors of the cluster's N fruitlets on earlier visits.
        now: The feature vectors of today's M candidates, which may include neighbors.
        cluster_now: The candidates that seem to be in the cluster. Their mean is today's baseline.
    """
    traits_before = _find_traits(before, before)
    traits_now = _find_traits(now, cluster_now)
    if not (traits_before.size and traits_now.size):
        return np.zeros((len(before), len(now)))
    noise = np.vstack([looks - np.mean(looks, axis=0) for looks in (*before, *now) if looks])
    similarity = _measure_similarity(traits_before, traits_now, noise)
    views_before = [len(looks) for looks in before]
    views_now = [len(looks) for looks in now]
    fewer_views = np.minimum.outer(views_before, views_now)
    return np.asarray(VISIT_LOG_ODDS * np.sqrt(fewer_views) * similarity)


def _find_traits(fruitlets: Sequence[Looks], cluster: Sequence[Looks]) -> F64:
    """Return the (N, C) differences between each fruitlet's features and the mean of `cluster`.

    A fruitlet without features gets zeros. If fewer than two of `cluster` have features, the
    differences would say nothing, and an empty (N, 0) array is returned.
    """
    known = [np.asarray(sum(each)) / len(each) for each in cluster if each]
    if len(known) < 2:
        return np.zeros((len(fruitlets), 0))
    mean = np.mean(known, axis=0)
    traits = np.zeros((len(fruitlets), len(mean)))
    for row, looks in enumerate(fruitlets):
        if looks:
            traits[row] = sum(looks) / len(looks) - mean
    return traits


def _measure_similarity(one: F64, other: F64, noise: F64) -> F64:
    """Return the (N, M) cosine similarities of two sets of traits, minus `NEUTRAL_COSINE`.

    A pair in which either row is all zeros, as for a fruitlet without features, gets 0.

    Args:
        one: (N, C) traits, as from `_find_traits`.
        other: (M, C) traits.
        noise: (K, C) samples of how one fruitlet's features vary between views. The traits are
            whitened by them, so that such variation counts less. K may be 0.
    """
    traits = np.vstack([one, other])
    products = traits @ traits.T
    if noise.any():
        # There are fewer samples than features, so the Woodbury identity saves time.
        floor = SHRINKAGE * (noise**2).sum() / noise.shape[1]
        shared = noise @ traits.T
        noise_products = noise @ noise.T + floor * np.eye(len(noise))
        products -= shared.T @ np.linalg.solve(noise_products, shared)
    lengths = np.sqrt(np.diag(products).clip(min=0))
    scales = np.outer(lengths[: len(one)], lengths[len(one) :])
    cosines = np.full(scales.shape, NEUTRAL_COSINE)
    np.divide(products[: len(one), len(one) :], scales, out=cosines, where=scales > 0)
    return cosines - NEUTRAL_COSINE
