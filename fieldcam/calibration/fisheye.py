"""Tells a fisheye lens, where the lens model of this package fits badly."""

from collections.abc import Sequence

import cv2
import numpy as np

from fieldcam.calibration.boards import Pixels
from fieldcam.calibration.poses import make_centered_matrix

FISHEYE_FOCAL_GUESSES = (0.45, 0.3, 0.6)
"""Initial focal lengths in image widths. The fisheye solver fails from a poor start."""
FISHEYE_ERROR_RATIO = 0.5
"""The fisheye model's error must be at most this fraction of the standard model's."""
FISHEYE_FLAGS = cv2.CALIB_RECOMPUTE_EXTRINSIC | cv2.CALIB_USE_INTRINSIC_GUESS | cv2.CALIB_FIX_SKEW
FISHEYE_CRITERIA = (cv2.TERM_CRITERIA_COUNT + cv2.TERM_CRITERIA_EPS, 30, 1e-6)


def fits_fisheye(
    boards: Sequence[Pixels], corners: Sequence[Pixels], size_px: tuple[int, int], rms_px: float
) -> bool:
    """Return whether a fisheye model fits one camera's corners much better than `rms_px`.

    Args:
        boards: The (N, 3) board corners of each view.
        corners: Their (N, 2) image positions in each view.
        size_px: The image width and height.
        rms_px: The reprojection error of the standard model.
    """
    return any(
        found <= FISHEYE_ERROR_RATIO * rms_px
        for ratio in FISHEYE_FOCAL_GUESSES
        if (found := _fisheye_rms_px(boards, corners, size_px, ratio * size_px[0])) is not None
    )


def _fisheye_rms_px(
    boards: Sequence[Pixels], corners: Sequence[Pixels], size_px: tuple[int, int], focal_px: float
) -> float | None:
    """Return the fisheye model's RMS error from this start, or None if the solver fails."""
    points = [np.asarray(board, np.float64).reshape(1, -1, 3) for board in boards]
    pixels = [np.asarray(view, np.float64).reshape(1, -1, 2) for view in corners]
    try:
        found, *_ = cv2.fisheye.calibrate(
            points, pixels, size_px, make_centered_matrix(focal_px, size_px), np.zeros((4, 1)),
            flags=FISHEYE_FLAGS, criteria=FISHEYE_CRITERIA,
        )  # fmt: skip
    except cv2.error:
        return None
    return float(found) if np.isfinite(found) else None
