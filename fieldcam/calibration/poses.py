"""How a board was held: how far away, and which of its edges was nearer."""

import math
from dataclasses import dataclass
from enum import StrEnum

import cv2
import numpy as np

from fieldcam.calibration.boards import Pixels
from fieldcam.calibration.formats.documents import Array
from fieldcam.calibration.rig import make_camera_matrix

TYPICAL_FOCAL_RATIO = 1.2
"""A typical focal length in image widths, used before calibration."""
FLAT_DEG, TILTED_DEG = 10.0, 15.0


class Tilt(StrEnum):
    """The edge of the board that is nearer to the camera, as seen in the image."""

    FLAT = "flat"
    UPPER = "upper edge nearer"
    LOWER = "lower edge nearer"
    LEFT = "left edge nearer"
    RIGHT = "right edge nearer"


@dataclass(frozen=True, slots=True, eq=False)
class BoardPose:
    """A board's pose in a camera frame: `rotation @ point + translation_mm`."""

    rotation: Array
    """(3, 3)"""
    translation_mm: Array
    """(3,)"""
    center_mm: Array
    """The (3,) centroid of the visible corners."""

    @property
    def range_mm(self) -> float:
        """The depth of the board's center in the left camera."""
        return float(self.center_mm[2])

    @property
    def normal(self) -> Array:
        """The (3,) unit normal, pointing toward the camera."""
        normal = self.rotation[:, 2]
        return -normal if normal @ self.center_mm > 0 else normal

    @property
    def tilt_deg(self) -> float:
        """The angle between the board's normal and the optical axis."""
        return math.degrees(math.acos(min(1.0, abs(float(self.normal[2])))))

    @property
    def tilt(self) -> Tilt | None:
        """The tilt direction, or None if the board is neither flat nor clearly tilted."""
        if self.tilt_deg < FLAT_DEG:
            return Tilt.FLAT
        if self.tilt_deg < TILTED_DEG:
            return None
        x, y, _ = self.normal
        if abs(x) > abs(y):
            return Tilt.RIGHT if x < 0 else Tilt.LEFT
        return Tilt.LOWER if y < 0 else Tilt.UPPER


def make_board_pose(board_mm: Pixels, rotation: Array, translation_mm: Array) -> BoardPose:
    """Build a pose from a rotation vector and a translation, each reshapable to (3,)."""
    matrix = np.asarray(cv2.Rodrigues(rotation.reshape(3))[0], np.float64)
    translation = translation_mm.reshape(3)
    return BoardPose(matrix, translation, matrix @ board_mm.mean(axis=0) + translation)


def find_pose(
    board_mm: Pixels, corners_px: Pixels, camera_matrix: Array, distortion: Array
) -> BoardPose | None:
    """Estimate the pose from (N, 3) corners seen at (N, 2) pixels, or return None."""
    try:
        found, rotation, translation = cv2.solvePnP(board_mm, corners_px, camera_matrix, distortion)
    except cv2.error:
        return None
    if not found:
        return None
    return make_board_pose(
        board_mm, np.asarray(rotation, np.float64), np.asarray(translation, np.float64)
    )


def estimate_rough_pose(
    board_mm: Pixels, corners_px: Pixels, size_px: tuple[int, int]
) -> BoardPose | None:
    """Estimate a rough pose from (N, 3) corners at (N, 2) pixels, assuming a typical lens."""
    matrix = make_centered_matrix(TYPICAL_FOCAL_RATIO * size_px[0], size_px)
    return find_pose(board_mm, corners_px, matrix, np.zeros(5))


def make_centered_matrix(focal_px: float, size_px: tuple[int, int]) -> Array:
    """Return a (3, 3) camera matrix with the principal point at the image center."""
    width, height = size_px
    return make_camera_matrix(focal_px, (width - 1) / 2, (height - 1) / 2)
