"""Deciding whether a missing fruitlet has fallen or was not seen.

Its position is predicted from its neighbors. Where a view shows something nearer, the fruitlet may
be occluded. Where a view shows the background, it would have been detected. The evidence of all
views is combined by Bayes' rule, and the operator's answer overrides it.
"""

from dataclasses import dataclass
from typing import Self

import numpy as np

from fieldcam.tracking.reconstruction import MIN_SEPARATION, Reconstruction
from fieldcam.tracking.tracks import F64
from fieldcam.tracking.visibility import estimate_miss_probability, measure_visible_fraction
from fieldcam.types.stored_lists import Place

POSITION_SAMPLES = 96
MIN_MISS_PROBABILITY = 0.01
"""The probability that the detector misses a fruitlet in every view, however visible."""
FALL_PER_VISIT = 0.12
"""The prior probability that a fruitlet falls between two visits."""
MIN_FALLEN_PROBABILITY = 0.65
"""The probability at which a fruitlet has clearly fallen."""


@dataclass(frozen=True, slots=True, eq=False)
class PositionEstimate:
    """A fruitlet's estimated 3D center, covariance and diameter in a reconstruction's frame."""

    center_mm: F64
    """(3,)"""
    covariance_mm2: F64
    """(3, 3)"""
    diameter_mm: float

    @classmethod
    def from_place(cls, place: Place) -> Self:
        """Return the estimate that a list has stored."""
        return cls(np.array(place.center_mm), np.array(place.covariance_mm2), place.diameter_mm)

    def to_place(self) -> Place:
        """Return the estimate as a list stores it, rounded far below its error."""
        x, y, z = self.center_mm.round(3).tolist()
        first, second, third = ((a, b, c) for a, b, c in self.covariance_mm2.round(4).tolist())
        return Place((x, y, z), (first, second, third), round(self.diameter_mm, 3))


def estimate_occlusion_probability(
    position: PositionEstimate, reconstruction: Reconstruction
) -> float:
    """Return the probability that all views would miss a fruitlet that is still on the tree.

    The result is averaged over positions that are sampled from `position`, with a fixed seed so
    that it is repeatable.
    """
    normal = np.random.default_rng(0).normal(size=(POSITION_SAMPLES, 3))
    centers_mm = position.center_mm + normal @ np.linalg.cholesky(position.covariance_mm2).T
    for landmark in reconstruction.landmarks:  # It cannot be inside another fruitlet.
        apart_mm = (
            MIN_SEPARATION * (position.diameter_mm + (landmark.sighting.diameter_mm or 0)) / 2
        )
        centers_mm = centers_mm[np.linalg.norm(centers_mm - landmark.center_mm, axis=1) > apart_mm]
    if not len(centers_mm):
        # Every sample is inside another landmark, so no view can show it empty.
        return 1.0
    missed = estimate_miss_probability(reconstruction.poses, centers_mm, position.diameter_mm, 0.0)
    return max(float(missed.mean()), MIN_MISS_PROBABILITY)


def compare_side_visibility(
    position: PositionEstimate, reconstruction: Reconstruction, direction: F64
) -> float:
    """Return on which side of a fruitlet's position the views show less occlusion, from -1 to 1.

    The positions one diameter to each side of `position` are compared. A positive value means that
    the side in the (3,) unit `direction` is more visible than the opposite side.
    """
    beside_mm = position.center_mm + np.outer((1, -1), position.diameter_mm * direction)
    sides = []
    for view, pose in reconstruction.poses.items():
        toward, opposite = measure_visible_fraction(
            view, pose.apply(beside_mm), position.diameter_mm, 0.0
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
