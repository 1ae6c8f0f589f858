"""Matching a visit's survey to the fruitlets of earlier visits.

Between visits, stalks bend, the spur turns, the card swings and every fruitlet grows, stalls or
shrivels. The match is by arrangement, plausible growth and appearance. All spots of the survey
compete, so the cluster that matches is chosen even if a neighbor is nearer to the tag.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from fieldcam.tracking.alignment import (
    MANUAL_LOG_ODDS,
    UNMATCHED,
    Matching,
    Motion,
    PointSet,
    compute_t_log_density,
    match_points,
)
from fieldcam.tracking.appearance import Looks, compare_visits
from fieldcam.tracking.missing import FALL_PER_VISIT
from fieldcam.tracking.surveys import (
    SIZE_SPREAD_MM,
    Spot,
    Survey,
    list_sizes_mm,
)
from fieldcam.tracking.tracks import F64
from fieldcam.tracking.visibility import DETECTION_RATE
from fieldcam.types import Sighting, TagPose

BENT_SD_MM = 3.8
"""The movement of a fruitlet relative to its cluster between two visits, along each axis."""
BETWEEN_VISITS = Motion((0,), 0.42, 0.3, 0.42, 18.0)
SPREAD_PER_DAY = 0.03
"""The relative daily growth of the distances between fruitlet centers, give or take half."""
GROWTH_MM_PER_DAY = ((0.5, 0.18, 0.15), (0.5, 0.7, 0.22))
"""The weight, mean and standard deviation of the rates of stalled and of growing fruitlets."""
NEW_PER_MM3, NEIGHBOR_PER_MM3, POINTED_PER_MM3 = 1.2e-6, 6e-5, 1e-7
"""The density of unknown fruitlets in the cluster, around it, and where the operator points."""
CHANCE_PER_MM3, MIN_FIT_LOG_ODDS = 9e-6, 1.5
"""The density of another cluster's fruitlets, and the odds that a visit needs against that one."""


@dataclass(frozen=True, slots=True, eq=False)
class Prediction:
    """Where a track expects its fruitlet today, and what that should look like."""

    center_mm: F64
    """The (3,) position in the frame of the last survey."""
    covariance_mm2: F64
    """The (3, 3) uncertainty of that position."""
    size: Sighting
    """Its latest size, if it ever had one."""
    days: int
    """The age of that size."""
    fall_probability: float
    looks: Looks


def match_visit(
    predicted: Sequence[Prediction],
    tag: TagPose | None,
    survey: Survey,
    days: int,
    confirmed: Mapping[int, int | None],
) -> Matching:
    """Match the tracks' predictions to a survey's spots.

    Args:
        predicted: At least one fruitlet.
        tag: The tag in the frame of their positions.
        survey: Today's survey.
        days: The time since the survey in which they were placed.
        confirmed: The operator's matches, from a spot's index to a prediction's index. None means
            that the spot is a new fruitlet, which must not be matched.
    """
    spots = survey.spots
    before = PointSet(
        np.array([each.center_mm for each in predicted]),
        np.array([each.covariance_mm2 for each in predicted]) + BENT_SD_MM**2 * np.eye(3),
        tag,
    )
    now = PointSet(
        np.reshape([each.center_mm for each in spots], (-1, 3)),
        np.reshape([each.covariance_mm2 for each in spots], (-1, 3, 3)),
        survey.tag,
    )
    prior_odds = _compute_prior_odds(predicted, survey)
    log_odds = _compute_growth_log_odds(predicted, spots) + np.log(prior_odds)
    log_odds += compare_visits(
        [each.looks for each in predicted],
        [spot.looks for spot in spots],
        [spot.looks for spot in survey.chosen],
    )
    # A confirmed match rules out all other matches of its spot (column) and its prediction (row).
    for column, row in confirmed.items():
        log_odds[:, column] = -np.inf
        if row is not None:
            log_odds[row] = -np.inf
            log_odds[row, column] = MANUAL_LOG_ODDS
    # The fruitlets move apart as they grow. The limit keeps a mistyped year from overflowing
    # the scale.
    spread = min(SPREAD_PER_DAY * days, 0.7)
    motion = replace(BETWEEN_VISITS, log_scale=spread, log_scale_sd=0.015 + spread / 2)
    return match_points(before, now, log_odds, motion)


def _compute_prior_odds(predicted: Sequence[Prediction], survey: Survey) -> F64:
    """Return the (N, M) prior odds that each predicted fruitlet is each of a survey's spots.

    They are the odds that the known fruitlet is still on the tree and is detected in some view,
    divided by the density of unknown fruitlets at the spot.
    """
    missed_by_all = (1 - DETECTION_RATE) ** len(survey.poses)
    seen_again = (1 - FALL_PER_VISIT) * (1 - missed_by_all)
    # The floor lets a fruitlet that seemed to have fallen be found again.
    detection_probability = np.array(
        [seen_again * max(1 - each.fall_probability, 1e-3) for each in predicted]
    )
    densities = np.array([_get_density_per_mm3(spot, survey) for spot in survey.spots])
    return np.outer(detection_probability / (1 - detection_probability), 1 / densities)


def is_same_cluster(matching: Matching, expected: int, survey: Survey) -> bool:
    """Return whether a survey fits the earlier fruitlets better than another cluster would.

    All clusters look much alike, so the survey is presumed to fit unless both visits have at least
    two fruitlets, and at least two of one visit have no match.

    Args:
        matching: The match of the earlier fruitlets to the survey's spots.
        expected: The number of fruitlets that the previous visit saw on the tree.
        survey: Today's survey.
    """
    matched = int((matching.partners != UNMATCHED).sum())
    counts = expected, len(survey.chosen)
    unmatched = max(counts) - matched
    if min(counts) < 2 or unmatched < 2:
        return True
    # One view cannot show that the missing ones have fallen, so they count against it.
    compared = max(matched, expected) if len(survey.poses) == 1 else matched
    chance_log_evidence = compared * math.log(CHANCE_PER_MM3 / NEW_PER_MM3)
    return matching.log_evidence - chance_log_evidence >= MIN_FIT_LOG_ODDS


def _get_density_per_mm3(spot: Spot, survey: Survey) -> float:
    """Return the density of unknown fruitlets at a spot, against which a match must compete.

    A lower density makes a match likelier. It is lowest where the operator pointed. Elsewhere, it
    is the harmonic mean of the densities inside and around the cluster, weighted by the probability
    that the spot belongs to the cluster.
    """
    if spot.is_manual:
        return POINTED_PER_MM3
    membership = survey.membership.get(spot, 0.0)
    return 1 / (membership / NEW_PER_MM3 + (1 - membership) / NEIGHBOR_PER_MM3)


def _compute_growth_log_odds(predicted: Sequence[Prediction], spots: Sequence[Spot]) -> F64:
    """Return the (N, M) log odds, by size, that each predicted fruitlet has grown into each spot.

    The density of that growth, under a mixture of stalled and growing fruitlets, is compared with
    that of an unrelated size, 1 / `SIZE_SPREAD_MM`. A missing size gives 0, which is no evidence.
    """
    before_mm, before_sd = list_sizes_mm([each.size for each in predicted])
    now_mm, now_sd = list_sizes_mm([spot.sighting for spot in spots])
    grown_mm = now_mm - before_mm[:, None]
    days = np.array([[each.days] for each in predicted])
    density = np.zeros(grown_mm.shape)
    for weight, mean, sd in GROWTH_MM_PER_DAY:
        variance = np.add.outer(before_sd**2, now_sd**2) + (sd * days) ** 2
        squared = (grown_mm - mean * days) ** 2 / variance
        density += weight * np.exp(compute_t_log_density(squared, variance, 1))
    return np.asarray(np.nan_to_num(np.log(density) + math.log(SIZE_SPREAD_MM)))
