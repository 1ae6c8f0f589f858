"""Tells a fisheye lens, where the lens model of this package fits badly."""

from collections.abc import Sequence

import cv2
import numpy as np

from fieldcam.calibration.boards import Pixels
from fieldcam.calibration.poses import centred

FOCAL_GUESSES = (0.45, 0.3, 0.6)
"""Initial focal lengths in image widths. The fisheye solver fails from a poor start."""
BETTER = 0.5
"""The fisheye model's error must be at most this fraction of the standard model's."""
FLAGS = cv2.CALIB_RECOMPUTE_EXTRINSIC | cv2.CALIB_USE_INTRINSIC_GUESS | cv2.CALIB_FIX_SKEW
ENDED = (cv2.TERM_CRITERIA_COUNT + cv2.TERM_CRITERIA_EPS, 30, 1e-6)


def fits_fisheye(
    boards: Sequence[Pixels], places: Sequence[Pixels], size_px: tuple[int, int], rms_px: float
) -> bool:
    """Return whether a fisheye model fits one camera's corners much better than `rms_px`.

    Args:
        boards: The (N, 3) board corners of each view.
        corners: Their (N, 2) image positions in each view.
        size_px: The image width and height.
        rms_px: The reprojection error of the standard model.
    """
    return any(
        found <= BETTER * rms_px
        for share in FOCAL_GUESSES
        if (found := _rms_px(boards, places, size_px, share * size_px[0])) is not None
    )


def _rms_px(
    boards: Sequence[Pixels], places: Sequence[Pixels], size_px: tuple[int, int], focal_px: float
) -> float | None:
    """Return the fisheye model's RMS error from this start, or None if the solver fails."""
    points = [np.asarray(board, np.float64).reshape(1, -1, 3) for board in boards]
    pixels = [np.asarray(place, np.float64).reshape(1, -1, 2) for place in places]
    try:
        found, *_ = cv2.fisheye.calibrate(
            points, pixels, size_px, centred(focal_px, size_px), np.zeros((4, 1)),
            flags=FLAGS, criteria=ENDED,
        )  # fmt: skip
    except cv2.error:
        return None
    return float(found) if np.isfinite(found) else None
