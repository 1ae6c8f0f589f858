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
        confirmed: The operator's matches: by a spot's index, its prediction's, or None for none.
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
    missed_by_all = (1 - DETECTION_RATE) ** len(survey.poses)
    seen_again = (1 - FALL_PER_VISIT) * (1 - missed_by_all)
    seen = np.array([seen_again * max(1 - each.fall_probability, 1e-3) for each in predicted])
    densities = np.array([_get_density_per_mm3(spot, survey) for spot in spots])
    prior_odds = np.outer(seen / (1 - seen), 1 / densities)
    log_odds = _compute_growth_log_odds(predicted, spots) + np.log(prior_odds)
    log_odds += compare_visits(
        [each.looks for each in predicted],
        [spot.looks for spot in spots],
        [spot.looks for spot in survey.chosen],
    )
    for column, row in confirmed.items():
        log_odds[:, column] = -np.inf
        if row is not None:
            log_odds[row] = -np.inf
            log_odds[row, column] = MANUAL_LOG_ODDS
    # The limit keeps a mistyped year from overflowing the scale.
    spread = min(SPREAD_PER_DAY * days, 0.7)
    motion = replace(BETWEEN_VISITS, log_scale=spread, log_scale_sd=0.015 + spread / 2)
    return match_points(before, now, log_odds, motion)


def is_same_cluster(matching: Matching, expected: int, survey: Survey) -> bool:
    """Return whether a survey fits the `expected` fruitlets better than another cluster would.

    All clusters look much alike, so this is asked only if at least two fruitlets have no match.
    """
    matched = int((matching.partners != UNMATCHED).sum())
    counts = expected, len(survey.chosen)
    if min(counts) < 2 or max(counts) - matched < 2:
        return True
    # One view cannot show that the missing ones have fallen, so they count against it.
    compared = max(matched, expected) if len(survey.poses) == 1 else matched
    by_chance = compared * math.log(CHANCE_PER_MM3 / NEW_PER_MM3)
    return matching.log_evidence - by_chance >= MIN_FIT_LOG_ODDS


def _get_density_per_mm3(spot: Spot, survey: Survey) -> float:
    """Return the density of unknown fruitlets at a spot, against which a match must compete."""
    if spot.is_manual:
        return POINTED_PER_MM3
    own = survey.membership.get(spot, 0.0)
    return 1 / (own / NEW_PER_MM3 + (1 - own) / NEIGHBOR_PER_MM3)


def _compute_growth_log_odds(predicted: Sequence[Prediction], spots: Sequence[Spot]) -> F64:
    """Return the (N, M) log odds of a match by size, which are 0 where a size is missing."""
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
