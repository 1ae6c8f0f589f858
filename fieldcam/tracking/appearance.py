"""Re-identification of fruitlets by their embeddings from the detector's backbone.

Light and viewpoint change all fruitlets alike, so each is described by how it differs from the
average of its cluster. The cosine between two such differences is the evidence.
"""

from collections.abc import Sequence

import numpy as np

from fieldcam.tracking.tracks import F64

Embeddings = tuple[F64, ...]
"""One fruitlet's (C,) appearance embedding from each view that has one."""
NEUTRAL_COSINE = 0.1
"""The cosine similarity at which a match is neither more nor less likely."""
VIEW_LOG_ODDS, VISIT_LOG_ODDS = 6.0, 4.0
"""The log odds per unit of cosine, between single views of one visit and of two visits.

They are a little below the slopes on rendered clusters, because real fruit may be more alike.
"""
SHRINKAGE = 2.0
"""The noise that is assumed in every direction, relative to the mean that the views show."""


def compare_views(first: Sequence[Embeddings], second: Sequence[Embeddings]) -> F64:
    """Return the (N, M) log odds, by appearance, that fruitlets in views of one visit match.

    `first` and `second` hold the embeddings of N and M fruitlets. The log odds are 0, which is
    no evidence, for a fruitlet without features, or if a side has fewer than two with features.
    """
    first_centered = _center_embeddings(first, first)
    second_centered = _center_embeddings(second, second)
    if not (first_centered.size and second_centered.size):
        return np.zeros((len(first), len(second)))
    no_noise = np.zeros((0, first_centered.shape[1]))
    return VIEW_LOG_ODDS * _measure_similarity(first_centered, second_centered, no_noise)


def compare_visits(
    before: Sequence[Embeddings], now: Sequence[Embeddings], cluster_now: Sequence[Embeddings]
) -> F64:
    """Return the (N, M) log odds, by appearance, of a match between visits; 0 without features.

    The views of one fruitlet show which features depend on the angle and the light, so those count
    less (within-class covariance normalization, Hatch et al. 2006). The mean of several views is
    also less noisy than one view.

    Args:
        before: The embeddings of the cluster's N fruitlets on earlier visits.
        now: The embeddings of today's M candidates, which may include neighbors.
        cluster_now: The candidates that seem to be in the cluster. Their mean is today's baseline.
    """
    centered_before = _center_embeddings(before, before)
    centered_now = _center_embeddings(now, cluster_now)
    if not (centered_before.size and centered_now.size):
        return np.zeros((len(before), len(now)))
    noise = np.vstack(
        [embeddings - np.mean(embeddings, axis=0) for embeddings in (*before, *now) if embeddings]
    )
    similarity = _measure_similarity(centered_before, centered_now, noise)
    views_before = [len(embeddings) for embeddings in before]
    views_now = [len(embeddings) for embeddings in now]
    fewer_views = np.minimum.outer(views_before, views_now)
    return np.asarray(VISIT_LOG_ODDS * np.sqrt(fewer_views) * similarity)


def _center_embeddings(fruitlets: Sequence[Embeddings], cluster: Sequence[Embeddings]) -> F64:
    """Return the (N, C) differences between each fruitlet's features and the mean of `cluster`.

    A fruitlet without features gets zeros. If fewer than two of `cluster` have features, the
    differences would say nothing, and an empty (N, 0) array is returned.
    """
    known = [np.asarray(sum(embeddings)) / len(embeddings) for embeddings in cluster if embeddings]
    if len(known) < 2:
        return np.zeros((len(fruitlets), 0))
    mean = np.mean(known, axis=0)
    centered = np.zeros((len(fruitlets), len(mean)))
    for row, embeddings in enumerate(fruitlets):
        if embeddings:
            centered[row] = sum(embeddings) / len(embeddings) - mean
    return centered


def _measure_similarity(one: F64, other: F64, noise: F64) -> F64:
    """Return the (N, M) cosine similarities of centered embeddings, minus `NEUTRAL_COSINE`.

    A pair in which either row is all zeros, as for a fruitlet without features, gets 0.

    Args:
        one: (N, C) centered embeddings, as from `_center_embeddings`.
        other: (M, C) centered embeddings.
        noise: (K, C) samples of how one fruitlet's features vary between views. The centered
            embeddings are whitened by them, so that such variation counts less. K may be 0.
    """
    centered = np.vstack([one, other])
    products = centered @ centered.T
    if noise.any():
        # There are fewer samples than features, so the Woodbury identity saves time.
        floor = SHRINKAGE * (noise**2).sum() / noise.shape[1]
        shared = noise @ centered.T
        noise_products = noise @ noise.T + floor * np.eye(len(noise))
        products -= shared.T @ np.linalg.solve(noise_products, shared)
    lengths = np.sqrt(np.diag(products).clip(min=0))
    scales = np.outer(lengths[: len(one)], lengths[len(one) :])
    cosines = np.full(scales.shape, NEUTRAL_COSINE)
    np.divide(products[: len(one), len(one) :], scales, out=cosines, where=scales > 0)
    return np.asarray(cosines - NEUTRAL_COSINE)
