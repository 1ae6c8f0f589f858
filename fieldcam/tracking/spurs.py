"""A fruitlet's stalk in 3D, from the votes for its spur in several views.

One view does not constrain the spur along its line of sight. A stalk's uncertainty is therefore
held as a precision matrix (an inverse covariance), which may be singular.
"""

from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

from fieldcam.tracking.alignment import T_DEGREES_OF_FREEDOM
from fieldcam.tracking.tracks import F64
from fieldcam.types import Calibration, Detection

MAX_VOTE_SD_MM = 10.0
"""A vote with a larger error is little more than the network's guess for any fruit."""
VIEW_SD_MM, SHARED_SD_MM = 1.0, 2.0
"""What is added to the stated error of each vote, and to that of all of a fruit's votes."""
STALK_SD_MM = 20.0
"""The offset from a fruitlet to its spur along each axis, in the paper's real frames."""
ITERATIONS = 4


@dataclass(frozen=True, slots=True, eq=False)
class Stalk:
    """The vector from a fruit's center to its spur, with its uncertainty."""

    offset_mm: F64
    """(3,)"""
    precision: F64
    """(3, 3) per mm²."""

    def rotate(self, rotation: F64) -> Stalk:
        """Return the stalk after a (3, 3) rotation."""
        return Stalk(rotation @ self.offset_mm, rotation @ self.precision @ rotation.T)


UNKNOWN_STALK = Stalk(np.zeros(3), np.zeros((3, 3)))


def observe_stalk(fruitlet: Detection, depth_mm: float, camera: Calibration) -> Stalk:
    """Return a detection's stalk in its camera's frame, given the depth of its center."""
    vote = fruitlet.spur
    if vote is None or (sd_mm := vote.sd_px / camera.px_per_mm(depth_mm)) > MAX_VOTE_SD_MM:
        return UNKNOWN_STALK
    points_px = np.array([fruitlet.center_px, vote.at_px])
    center_mm, spur_mm = camera.back_project(points_px, np.full(2, depth_mm))
    across = np.eye(3) - np.outer(spur_mm, spur_mm) / (spur_mm @ spur_mm)
    return Stalk(spur_mm - center_mm, across / (sd_mm**2 + VIEW_SD_MM**2))


def combine_stalks(stalks: Iterable[Stalk]) -> Stalk:
    """Return the robust mean of several estimates of one stalk, which are in one frame.

    Along a direction that none of them knows, the offset is 0.
    """
    if not (known := [stalk for stalk in stalks if stalk.precision.any()]):
        return UNKNOWN_STALK
    offsets_mm = np.array([stalk.offset_mm for stalk in known])
    precisions = np.array([stalk.precision for stalk in known])
    weights = np.ones(len(known))
    for _ in range(ITERATIONS):
        precision = np.einsum("v,vij->ij", weights, precisions)
        pull = np.einsum("v,vij,vj->i", weights, precisions, offsets_mm)
        offset_mm = np.linalg.solve(precision + np.eye(3) / STALK_SD_MM**2, pull)
        # Student's t gives a vote that followed the wrong stalk less weight.
        errors_mm = offsets_mm - offset_mm
        squared = np.einsum("vi,vij,vj->v", errors_mm, precisions, errors_mm)
        weights = np.minimum((T_DEGREES_OF_FREEDOM + 2) / (T_DEGREES_OF_FREEDOM + squared), 1)
    # This adds the shared variance to the inverse of the precision, which need not exist.
    return Stalk(offset_mm, precision @ np.linalg.inv(np.eye(3) + SHARED_SD_MM**2 * precision))
