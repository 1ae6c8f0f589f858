"""Matching a visit's reconstruction to the fruitlets of earlier visits.

Between visits, stalks bend, the spur turns, the card swings and every fruitlet grows, stalls or
shrivels. The match is by arrangement, plausible growth and appearance. All landmarks of the
reconstruction compete, so the cluster that matches is chosen even if a neighbor is nearer to the
tag.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Self

import numpy as np
from scipy.special import betaln, expit, gammaln

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import (
    MANUAL_LOG_ODDS,
    Matching,
    MotionPrior,
    PointSet,
    Pose,
    compute_t_log_density,
    match_points,
)
from fieldcam.tracking.appearance import Embeddings, compare_visits
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.missing import FALL_PER_VISIT
from fieldcam.tracking.reconstruction import (
    SIZE_SPREAD_MM,
    Landmark,
    Reconstruction,
    list_sizes_mm,
)
from fieldcam.tracking.tracks import F64, View
from fieldcam.tracking.visibility import DETECTION_RATE
from fieldcam.types import DetectionRef, Sighting, TagPose

BENT_SD_MM = 3.8
"""The movement of a fruitlet relative to its cluster between two visits, along each axis."""
BETWEEN_VISITS = MotionPrior((0,), 0.42, 0.3, 0.42, 18.0)
SPREAD_PER_DAY = 0.03
"""The relative daily growth of the distances between fruitlet centers, give or take half."""
GROWTH_MM_PER_DAY = ((0.5, 0.18, 0.15), (0.5, 0.7, 0.22))
"""The weight, mean and standard deviation of the rates of stalled and of growing fruitlets."""
NEW_PER_MM3, NEIGHBOR_PER_MM3, POINTED_PER_MM3 = 1.2e-6, 6e-5, 1e-7
"""The density of unknown fruitlets in the cluster, around it, and where the operator points."""
CHANCE_PER_MM3 = 8e-6
"""The density of each fruitlet of an unrelated cluster, whose spread is about 12 mm."""
SURVIVAL_BETA = 3.0, 1.0
"""The beta distribution of the fraction of a cluster's fruitlets that the next visit finds."""
SAME_CLUSTER_LOG_ODDS = 8.0
"""The prior log odds that two visits show one cluster."""
MAX_NEIGHBORS_LOG_ODDS = 4.0
"""The limit on the neighbors' evidence, because real neighbors change more than rendered ones."""


@dataclass(frozen=True, slots=True, eq=False)
class ExpectedFruitlet:
    """A track's predicted position, last size and embeddings, for matching it to a new visit."""

    center_mm: F64
    """The (3,) position in the frame of the last reconstruction."""
    covariance_mm2: F64
    """The (3, 3) uncertainty of that position."""
    size: Sighting
    """Its latest size, if it ever had one."""
    days: int
    """The age of that size."""
    fall_probability: float
    was_present: bool
    """Whether the last visit saw it on the tree."""
    embeddings: Embeddings

    @classmethod
    def from_landmark(cls, landmark: Landmark, days: int) -> Self:
        """Return what to expect of a landmark that was seen some days ago."""
        place = landmark.center_mm, landmark.covariance_mm2
        return cls(*place, landmark.sighting, days, 0.0, True, landmark.embeddings)


@dataclass(frozen=True, slots=True, eq=False)
class VisitMatching:
    """The match of a cluster's known fruitlets to a reconstruction's landmarks."""

    probabilities: F64
    """As in `Matching`. They assume that the reconstruction is of the same cluster."""
    pose: Pose
    same_cluster: float
    """The probability that the reconstruction shows the same cluster as the earlier visits."""
    log_evidence: float
    """As in `Matching`."""


def match_visit(
    predicted: Sequence[ExpectedFruitlet],
    tag: TagPose | None,
    reconstruction: Reconstruction,
    days: int,
    stated: Mapping[int, int | None],
    hidden_count: int = 0,
) -> VisitMatching:
    """Match the tracks' predictions to a reconstruction's landmarks.

    Args:
        predicted: At least one fruitlet.
        tag: The tag in the frame of their positions.
        reconstruction: Today's reconstruction.
        days: The time since the reconstruction in which they were placed.
        stated: The operator's matches, from a landmark's index to a prediction's index. None
            means that the landmark is a new fruitlet, which must not be matched.
        hidden_count: The fruitlets that were on the tree, but that no view has shown yet. Each may
            be any of the landmarks, so it competes with the predictions.
    """
    landmarks = reconstruction.landmarks
    before = PointSet(
        np.array([fruitlet.center_mm for fruitlet in predicted]),
        np.array([fruitlet.covariance_mm2 for fruitlet in predicted]) + BENT_SD_MM**2 * np.eye(3),
        tag,
    )
    now = PointSet(
        np.reshape([landmark.center_mm for landmark in landmarks], (-1, 3)),
        np.reshape([landmark.covariance_mm2 for landmark in landmarks], (-1, 3, 3)),
        reconstruction.tag,
    )
    new_per_mm3 = NEW_PER_MM3 + hidden_count * CHANCE_PER_MM3
    densities = np.array(
        [_get_density_per_mm3(landmark, reconstruction, new_per_mm3) for landmark in landmarks]
    )
    prior_odds = np.outer(_compute_redetection_odds(predicted, reconstruction), 1 / densities)
    log_odds = _compute_growth_log_odds(predicted, landmarks) + np.log(prior_odds)
    log_odds += compare_visits(
        [fruitlet.embeddings for fruitlet in predicted],
        [landmark.embeddings for landmark in landmarks],
        [landmark.embeddings for landmark in reconstruction.target],
    )
    # A stated match rules out all other matches of its landmark (column) and its prediction
    # (row).
    for column, row in stated.items():
        log_odds[:, column] = -np.inf
        if row is not None:
            log_odds[row] = -np.inf
            log_odds[row, column] = MANUAL_LOG_ODDS
    # The fruitlets move apart as they grow. The limit keeps a mistyped year from overflowing
    # the scale.
    spread = min(SPREAD_PER_DAY * days, 0.7)
    motion = replace(BETWEEN_VISITS, log_scale=spread, log_scale_sd=0.015 + spread / 2)
    matching = match_points(before, now, log_odds, motion)
    if reconstruction.target and matching.probabilities.sum() < 0.5:
        same_cluster = 0.0  # Only the prior would speak for fruit of which none is recognized.
    elif hidden_count:
        # A density would let a few hidden fruitlets explain all the fruit of another cluster.
        same_cluster = match_visit(predicted, tag, reconstruction, days, stated).same_cluster
    else:
        same_cluster = _compute_same_cluster_probability(matching, predicted, reconstruction)
    return VisitMatching(matching.probabilities, matching.pose, same_cluster, matching.log_evidence)


def weigh_neighbors(
    members: Sequence[ExpectedFruitlet],
    neighbors: Sequence[ExpectedFruitlet],
    tag: TagPose | None,
    reconstruction: Reconstruction,
    days: int,
) -> float:
    """Return what the fruit around a cluster adds to the log odds that a visit shows it again.

    A few fruitlets fit another cluster's by chance, but their neighbors then do not. The other
    arguments are as for `match_visit`.
    """
    alone, together = (
        match_visit(expected, tag, reconstruction, days, stated={}).log_evidence
        for expected in (members, [*members, *neighbors])
    )
    return min(together - alone, MAX_NEIGHBORS_LOG_ODDS)


@lru_cache(maxsize=8)
def match_discarded_pass(
    discarded: tuple[View, ...], views: tuple[View, ...]
) -> dict[DetectionRef, DetectionRef]:
    """Map each detection of a discarded pass to the first one of the same fruit in other views.

    A later caliper sheet names its fruitlets in that pass, and must stay with them. The two passes
    are matched like two visits without any growth between them. A detection is left out if its
    match is uncertain, or if the views may show another cluster.
    """
    before = fuse_views(discarded)
    now = fuse_views(views)
    if not before.target or not now.landmarks:
        return {}
    predicted = [ExpectedFruitlet.from_landmark(landmark, 0) for landmark in before.target]
    matching = match_visit(predicted, before.tag, now, days=0, stated={})
    followed = {}
    for landmark, probabilities in zip(before.target, matching.probabilities, strict=True):
        if matching.same_cluster * probabilities.max() >= MIN_MATCH_CONFIDENCE:
            first = now.landmarks[probabilities.argmax()].refs[0]
            followed.update(dict.fromkeys(landmark.refs, first))
    return followed


def _compute_redetection_odds(
    predicted: Sequence[ExpectedFruitlet], reconstruction: Reconstruction
) -> F64:
    """Return the (N,) odds that each known fruitlet is on the tree and detected in some view."""
    missed_by_all = (1 - DETECTION_RATE) ** len(reconstruction.poses)
    seen_again = (1 - FALL_PER_VISIT) * (1 - missed_by_all)
    # The floor lets a fruitlet that seemed to have fallen be found again.
    probability = np.array(
        [seen_again * max(1 - fruitlet.fall_probability, 1e-3) for fruitlet in predicted]
    )
    return np.asarray(probability / (1 - probability))


def _compute_same_cluster_probability(
    matching: Matching, predicted: Sequence[ExpectedFruitlet], reconstruction: Reconstruction
) -> float:
    """Return the probability that a reconstruction shows the tracked cluster and not another.

    Args:
        matching: Its evidence is against today's fruitlets all being new in the same cluster.
        predicted: The known fruitlets.
        reconstruction: Today's reconstruction. One without any fruit in the cluster is no evidence
            either way.
    """
    was_present = np.array([fruitlet.was_present for fruitlet in predicted])
    is_found = matching.probabilities.sum(axis=1) * was_present
    if not reconstruction.target and is_found.sum() < 0.5:
        return 1.0
    # Fruitlets fall together, so the odds for each one give way to one unknown rate for all.
    seen_again_odds = _compute_redetection_odds(predicted, reconstruction)
    log_odds = matching.log_evidence - is_found @ np.log(seen_again_odds)
    matched_count = is_found.sum()
    stay, fall = SURVIVAL_BETA
    log_odds += betaln(stay + matched_count, fall + was_present.sum() - matched_count) - betaln(
        stay, fall
    )
    # An unrelated cluster would have had its fruitlets close together too, in any order.
    members = sum(reconstruction.membership.values())
    log_odds -= members * math.log(CHANCE_PER_MM3 / NEW_PER_MM3) + gammaln(members + 1)
    return float(expit(log_odds + SAME_CLUSTER_LOG_ODDS))


def _get_density_per_mm3(
    landmark: Landmark, reconstruction: Reconstruction, new_per_mm3: float
) -> float:
    """Return the density of unknown fruitlets at a landmark, against which a match must compete.

    A lower density makes a match likelier. It is lowest where the operator pointed. Elsewhere, it
    is the harmonic mean of the densities inside and around the cluster, weighted by the probability
    that the landmark belongs to the cluster.
    """
    if landmark.is_manual:
        return POINTED_PER_MM3
    membership = reconstruction.membership.get(landmark, 0.0)
    return 1 / (membership / new_per_mm3 + (1 - membership) / NEIGHBOR_PER_MM3)


def _compute_growth_log_odds(
    predicted: Sequence[ExpectedFruitlet], landmarks: Sequence[Landmark]
) -> F64:
    """Return the (N, M) log odds, by size, that each known fruitlet grew into each landmark.

    The density of that growth, under a mixture of stalled and growing fruitlets, is compared with
    that of an unrelated size, 1 / `SIZE_SPREAD_MM`. A missing size gives 0, which is no evidence.
    """
    before_mm, before_sd = list_sizes_mm([fruitlet.size for fruitlet in predicted])
    now_mm, now_sd = list_sizes_mm([landmark.sighting for landmark in landmarks])
    grown_mm = now_mm - before_mm[:, None]
    days = np.array([[fruitlet.days] for fruitlet in predicted])
    density = np.zeros(grown_mm.shape)
    for weight, mean, sd in GROWTH_MM_PER_DAY:
        variance = np.add.outer(before_sd**2, now_sd**2) + (sd * days) ** 2
        squared = (grown_mm - mean * days) ** 2 / variance
        density += weight * np.exp(compute_t_log_density(squared, variance, 1))
    return np.asarray(np.nan_to_num(np.log(density) + math.log(SIZE_SPREAD_MM)))
