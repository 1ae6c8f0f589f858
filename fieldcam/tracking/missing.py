"""Deciding whether a missing fruitlet has fallen or was not seen.

Its position is predicted from its neighbors. Where a view shows something nearer, the fruitlet may
be occluded. Where a view shows the background, it would have been detected. The evidence of all
views is combined by Bayes' rule, and the operator's word overrides it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

import numpy as np

from fieldcam.tracking.surveys import TOUCHING, Survey
from fieldcam.tracking.tracks import F64, Answered, ScanInput, Track, TrackedVisit
from fieldcam.tracking.visibility import estimate_miss_probability, measure_open_fraction
from fieldcam.types import Answer, Presence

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
    """Return the probability that all views would miss a fruitlet that is still on the tree.

    The result is averaged over positions that are sampled from `where`, with a fixed seed so that
    it is repeatable.
    """
    normal = np.random.default_rng(0).normal(size=(POSITION_SAMPLES, 3))
    centers_mm = where.center_mm + normal @ np.linalg.cholesky(where.covariance_mm2).T
    for spot in survey.spots:  # It cannot be inside another fruitlet.
        apart_mm = TOUCHING * (where.diameter_mm + (spot.sighting.diameter_mm or 0)) / 2
        centers_mm = centers_mm[np.linalg.norm(centers_mm - spot.center_mm, axis=1) > apart_mm]
    if not len(centers_mm):
        return 1.0  # Other spots cover all of its positions, so no view shows the place empty.
    missed = estimate_miss_probability(survey.poses, centers_mm, where.diameter_mm, 0.0)
    return max(float(missed.mean()), ALWAYS_MISSED)


def estimate_open_side(where: Whereabouts, survey: Survey, direction: F64) -> float:
    """Return on which side of a fruitlet's position the views show less occlusion, from -1 to 1.

    The places one diameter to each side of `where` are compared. A positive value means that the
    side in the (3,) unit `direction` is more open than the opposite side.
    """
    beside_mm = where.center_mm + np.outer((1, -1), where.diameter_mm * direction)
    sides = []
    for view, pose in survey.poses:
        toward, opposite = measure_open_fraction(
            view, pose.apply(beside_mm), where.diameter_mm, 0.0
        )
        sides.append(toward - opposite)
    return float(np.mean(sides))


def update_fall_probability(before: float, miss_probability: float) -> float:
    """Return the probability that a fruitlet has fallen, after another visit failed to find it.

    This is Bayes' rule. A fallen fruitlet is always missed, and one on the tree only sometimes.

    Args:
        before: The probability that it had fallen by the previous visit.
        miss_probability: The probability that this visit would miss it if it were on the tree.
    """
    prior = before + (1 - before) * FALL_PER_VISIT
    return prior / (prior + (1 - prior) * miss_probability)


def settle_absences(tracks: Sequence[Track], scans: Sequence[ScanInput]) -> tuple[Track, ...]:
    """Mark each absence as fallen or not seen, by the operator's answer or else by the views.

    A fallen fruitlet stays fallen. If a later visit finds it, it had only been hidden.
    """
    answers = _index_answers(tracks, scans)
    settled = []
    for track in tracks:
        visits = {
            day: _apply_answer(visit, answers.get((day, track.number)))
            for day, visit in track.visits.items()
        }
        settled.append(Track(track.number, _mark_falls(visits)))
    return tuple(settled)


def _index_answers(
    tracks: Sequence[Track], scans: Sequence[ScanInput]
) -> dict[tuple[date, int], Answered]:
    """Return the operator's answers about missing fruitlets, by day and current fruitlet number."""
    numbers = {ref: track.number for track in tracks for ref in track.refs}
    answers: dict[tuple[date, int], Answered] = {}
    for scan in scans:
        for answered in scan.answers:
            number = answered.number
            if answered.detection is not None:  # Its number may have changed since the answer.
                number = numbers.get(answered.detection, number)
            answers[scan.day, number] = answered
    return answers


def _mark_falls(visits: Mapping[date, TrackedVisit]) -> dict[date, TrackedVisit]:
    """Return a fruitlet's visits, with its absences marked as fallen from the day of its fall.

    It cannot have fallen before it was last seen. After that, the operator's answer decides, or
    else a high fall probability. It then stays fallen until an answer says otherwise.
    """
    last_seen = max((day for day, visit in visits.items() if visit.is_present), default=None)
    marked = dict(visits)
    has_fallen = False
    for day, visit in visits.items():
        if last_seen is not None and day <= last_seen:
            has_fallen = False
        elif visit.answer is not None:
            has_fallen = visit.answer is Answer.FALLEN
        elif visit.fall_probability >= MIN_FALLEN_PROBABILITY:
            has_fallen = True
        if has_fallen:
            marked[day] = replace(visit, sighting=replace(visit.sighting, presence=Presence.FALLEN))
    return marked


def _apply_answer(visit: TrackedVisit, answered: Answered | None) -> TrackedVisit:
    """Return a fruitlet's visit with the operator's answer about it, if there is one.

    The answer changes the sighting only if no view shows the fruitlet and it has no size. Falls are
    marked afterward, by `_mark_falls`.
    """
    if answered is None:
        return visit
    sighting = visit.sighting
    if not visit.refs and sighting.diameter_mm is None:
        if answered.is_present:
            sighting = replace(sighting, presence=Presence.SEEN)
        elif answered.answer is Answer.FALLEN and visit.is_present:
            # It counted as seen only because it was added by hand, which would rule out a fall.
            sighting = replace(sighting, presence=Presence.NOT_SEEN)
    return replace(visit, sighting=sighting, answer=answered.answer)
