"""Deciding whether a missing fruitlet has fallen or was not seen.

Its position is predicted from its neighbors. Where a view shows something nearer, the fruitlet may
be occluded. Where a view shows the background, it would have been detected. The evidence of all
views is combined by Bayes' rule, and the operator's word overrides it.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from fieldcam.tracking.surveys import TOUCHING, Survey
from fieldcam.tracking.tracks import F64, Answered, ScanInput, Track, TrackedVisit
from fieldcam.tracking.visibility import estimate_miss_probability, measure_open_fraction
from fieldcam.types import Answer, Presence, Sighting

POSITION_SAMPLES = 96
ALWAYS_MISSED = 0.01
"""The probability that the detector misses a fruitlet in every view, however open."""
FALL_PER_VISIT = 0.12
"""The prior probability that a fruitlet falls between two visits."""
MIN_FALLEN_PROBABILITY = 0.65
"""The probability at which a fruitlet has clearly fallen."""


@dataclass(frozen=True, slots=True, eq=False)
class Whereabouts:
    """The likely position of a fruitlet in a survey's frame."""

    center_mm: F64
    """(3,)"""
    covariance_mm2: F64
    """(3, 3)"""
    diameter_mm: float


def estimate_hiding_probability(where: Whereabouts, survey: Survey) -> float:
    """Return the probability that all views of a survey would miss a fruitlet that is there."""
    normal = np.random.default_rng(0).normal(size=(POSITION_SAMPLES, 3))
    centers_mm = where.center_mm + normal @ np.linalg.cholesky(where.covariance_mm2).T
    for spot in survey.spots:  # It cannot be inside another fruitlet.
        apart_mm = TOUCHING * (where.diameter_mm + (spot.sighting.diameter_mm or 0)) / 2
        centers_mm = centers_mm[np.linalg.norm(centers_mm - spot.center_mm, axis=1) > apart_mm]
    if not len(centers_mm):
        return 1.0
    missed = estimate_miss_probability(survey.poses, centers_mm, where.diameter_mm, 0.0)
    return max(float(missed.mean()), ALWAYS_MISSED)


def estimate_open_side(where: Whereabouts, survey: Survey, direction: F64) -> float:
    """Return how much more open a place is in a (3,) unit direction than opposite, from -1 to 1."""
    beside_mm = where.center_mm + np.outer((1, -1), where.diameter_mm * direction)
    sides = []
    for view, pose in survey.poses:
        toward, opposite = measure_open_fraction(
            view, pose.apply(beside_mm), where.diameter_mm, 0.0
        )
        sides.append(toward - opposite)
    return float(np.mean(sides))


def update_fall_probability(before: float, miss_probability: float) -> float:
    """Return the probability that a fruitlet has fallen, after another visit failed to find it."""
    fallen = before + (1 - before) * FALL_PER_VISIT
    return fallen / (fallen + (1 - fallen) * miss_probability)


def settle_absences(tracks: Sequence[Track], scans: Sequence[ScanInput]) -> tuple[Track, ...]:
    """Mark each absence as fallen or not seen, by the operator's answer or else by the views.

    A fallen fruitlet stays fallen. If a later visit finds it, it had only been hidden.
    """
    numbers = {ref: track.number for track in tracks for ref in track.refs}
    answers = {
        (scan.day, numbers.get(each.detection) if each.detection in numbers else each.number): each
        for scan in scans
        for each in scan.answers
    }
    settled = []
    for track in tracks:
        visits = {
            day: _apply_answer(visit, answers.get((day, track.number)))
            for day, visit in track.visits.items()
        }
        last_seen = max((day for day, each in visits.items() if each.is_present), default=None)
        has_fallen = False
        for day, visit in visits.items():
            if visit.answer is None:
                has_fallen = has_fallen or visit.fall_probability >= MIN_FALLEN_PROBABILITY
            else:
                has_fallen = visit.answer is Answer.FALLEN
            has_fallen = has_fallen and (last_seen is None or day > last_seen)
            if has_fallen:
                visits[day] = replace(visit, sighting=Sighting(Presence.FALLEN))
        settled.append(Track(track.number, visits))
    return tuple(settled)


def _apply_answer(visit: TrackedVisit, answered: Answered | None) -> TrackedVisit:
    """Return a visit with the operator's answer, which a photo or a size outranks."""
    if answered is None:
        return visit
    sighting = visit.sighting
    if not visit.refs and sighting.diameter_mm is None:
        if answered.is_present:
            sighting = Sighting(Presence.SEEN)
        elif answered.answer is Answer.FALLEN and visit.is_present:  # It was added by hand.
            sighting = Sighting(Presence.NOT_SEEN)
    return replace(visit, sighting=sighting, answer=answered.answer)
