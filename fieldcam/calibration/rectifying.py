"""The rectified camera that two lenses make, and how well the rows of the eyes agree in it."""

import cv2
import numpy as np

from fieldcam.calibration.boards import BoardView, Pixels
from fieldcam.calibration.formats.documents import Array
from fieldcam.calibration.rig import BASELINE_RANGE_MM, RigLens, StereoRig
from fieldcam.calibration.solving import Lens, RawStereo
from fieldcam.errors import CalibrationError
from fieldcam.values import Calibration


def compute_rectified_rig(camera: RawStereo) -> StereoRig:
    """Compute a rectification in which every pixel lies inside the raw images.

    Raises:
        CalibrationError: If the cameras are not arranged as a horizontal stereo pair.
    """
    _check_baseline(camera)
    left_rotation, right_rotation, projection, *_ = cv2.stereoRectify(
        camera.left.camera_matrix,
        camera.left.distortion,
        camera.right.camera_matrix,
        camera.right.distortion,
        camera.size_px,
        camera.rotation,
        camera.translation_mm[:, None],
        flags=cv2.CALIB_ZERO_DISPARITY,
        alpha=0,
    )
    return StereoRig(
        _make_rectified_lens(camera.left, left_rotation),
        _make_rectified_lens(camera.right, right_rotation),
        Calibration(
            width_px=camera.size_px[0],
            height_px=camera.size_px[1],
            focal_px=float(projection[0, 0]),
            cx_px=float(projection[0, 2]),
            cy_px=float(projection[1, 2]),
            baseline_mm=camera.baseline_mm,
        ),
    )


def compute_row_errors_px(rig: StereoRig, view: BoardView) -> Array:
    """Return the (N,) rectified row differences, left minus right, of a view's corners."""
    left, right = (
        _rectify_points(rig, rig.left, view.left_px),
        _rectify_points(rig, rig.right, view.right_px),
    )
    return np.asarray((left - right)[:, 1], np.float64)


def _check_baseline(camera: RawStereo) -> None:
    """Check that the left camera is at x = -baseline in the right camera's frame."""
    x_mm, y_mm, z_mm = camera.translation_mm
    if abs(x_mm) < max(abs(y_mm), abs(z_mm)):
        raise CalibrationError(
            "The cameras are not side by side in these images.",
            "Check that left and right come from the same rig and that neither is rotated.",
        )
    if x_mm > 0:
        raise CalibrationError(
            "The cameras are swapped: the left images were taken by the right camera.",
            "Check the cables or the file names.",
        )
    shortest, longest = BASELINE_RANGE_MM
    if not shortest <= camera.baseline_mm <= longest:
        raise CalibrationError(
            f"The baseline is {camera.baseline_mm:.1f} mm, outside {shortest:g} to {longest:g} mm.",
            "Measure one square of the board and pass its side with --square-mm.",
        )


def _make_rectified_lens(lens: Lens, rotation: object) -> RigLens:
    return RigLens(lens.camera_matrix, lens.distortion, np.asarray(rotation, np.float64))


def _rectify_points(rig: StereoRig, lens: RigLens, points_px: Pixels) -> Array:
    """Return the (N, 2) rectified positions of raw pixels."""
    found = cv2.undistortPoints(
        points_px, lens.camera_matrix, lens.distortion, R=lens.rotation, P=rig.projection
    )
    return np.asarray(found, np.float64).reshape(-1, 2)
