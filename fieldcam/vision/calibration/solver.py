"""The stereo calibration solver and the computation of the rectified rig.

Each camera is solved separately and then both jointly, which gives their relative pose. Outlier
views are dropped and the rest solved again until all agree, because one view in which the board
moved would distort the whole solution.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from statistics import median

import cv2
import numpy as np

from fieldcam.errors import CalibrationError
from fieldcam.types import Calibration
from fieldcam.vision.calibration.boards import BoardView, Pixels
from fieldcam.vision.calibration.coverage import (
    BoardPose,
    estimate_rough_pose,
    find_pose,
    make_board_pose,
    make_centered_matrix,
)
from fieldcam.vision.calibration.formats.document import Array
from fieldcam.vision.calibration.rig import BASELINE_RANGE_MM, RigLens, StereoRig

FISHEYE_FOCAL_GUESSES = (0.45, 0.3, 0.6)
"""Initial focal lengths in image widths. The fisheye solver fails from a poor start."""
FISHEYE_ERROR_RATIO = 0.5
"""The fisheye model's error must be at most this fraction of the standard model's."""
FISHEYE_FLAGS = cv2.CALIB_RECOMPUTE_EXTRINSIC | cv2.CALIB_USE_INTRINSIC_GUESS | cv2.CALIB_FIX_SKEW
FISHEYE_CRITERIA = (cv2.TERM_CRITERIA_COUNT + cv2.TERM_CRITERIA_EPS, 30, 1e-6)
MIN_VIEWS = 8
MIN_TILT_SPREAD_DEG = 12.0
"""The minimum angle between the two most differently tilted views.

Less cannot determine the focal length.
"""
FLOOR_PX, TIMES_MEDIAN = 0.3, 3.0
"""A view is dropped if its error exceeds both this floor and this multiple of the median."""
MAX_ROUNDS = 10
MAX_RMS_PX = 1.5
"""A larger median reprojection error means that the views are inconsistent."""
SUSPECT_RMS_PX, GOOD_PX = 0.4, 0.25
"""Upper limits on the reprojection error of a normal lens, for the stereo and single-camera fits.
"""
MAX_FOCAL_SD = 0.01
"""The largest acceptable relative standard deviation of the focal length."""
INCONSISTENT_VIEWS_HINT = (
    "Is the board flat and mounted on something rigid, and are the pairs synchronized?"
)
SOLVER_CRITERIA = (cv2.TERM_CRITERIA_COUNT + cv2.TERM_CRITERIA_EPS, 30, 1e-7)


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
    """Fit a fisheye model starting from `focal_px` and return its RMS error in pixels.

    The result is None if the solver fails.
    """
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


# A 45-degree lens cannot constrain three radial terms: the third would absorb the other two.
LENS_FLAGS = cv2.CALIB_FIX_K3
STEREO_FLAGS = LENS_FLAGS | cv2.CALIB_USE_INTRINSIC_GUESS


@dataclass(frozen=True, slots=True, eq=False)
class Lens:
    """The intrinsics of one unrectified camera."""

    camera_matrix: Array
    """(3, 3), px."""
    distortion: Array
    """(5,): k1, k2, p1, p2, k3 of the plumb-bob model."""
    focal_sigma_px: float
    """The focal length's standard deviation from the single-camera calibration."""


@dataclass(frozen=True, slots=True, eq=False)
class RawStereo:
    """Two cameras and their relative pose."""

    left: Lens
    right: Lens
    rotation: Array
    """(3, 3). A left-frame point is `rotation @ point + translation_mm` in the right frame."""
    translation_mm: Array
    """(3,)"""
    size_px: tuple[int, int]
    """The image width and height."""

    @property
    def baseline_mm(self) -> float:
        """The distance between the cameras."""
        return float(np.linalg.norm(self.translation_mm))


@dataclass(frozen=True, slots=True, eq=False)
class ViewFit:
    """One view and its reprojection errors."""

    view: BoardView
    pose: BoardPose
    """The board's pose in the left camera's frame."""
    left_rms_px: float
    right_rms_px: float
    drop_reason: str = ""
    """The reason why the view was dropped, or empty if it was used."""

    @property
    def worst_px(self) -> float:
        """The RMS reprojection error of the worse camera."""
        return max(self.left_rms_px, self.right_rms_px)


@dataclass(frozen=True, slots=True, eq=False)
class Solution:
    """The solved camera and all views in their input order."""

    camera: RawStereo
    views: tuple[ViewFit, ...]

    @property
    def kept(self) -> tuple[ViewFit, ...]:
        """The views used in the solution."""
        return tuple(fit for fit in self.views if not fit.drop_reason)


def solve(views: Sequence[BoardView], size_px: tuple[int, int]) -> Solution:
    """Solve for the stereo camera from views of one board.

    Raises:
        CalibrationError: If the views are too few, too similar or inconsistent, or if the lens is a
            fisheye.
    """
    _check_variety(views, size_px)
    try:
        found = _solve_without_outliers(views, size_px)
    except CalibrationError as error:
        if _is_fisheye(views, size_px):
            raise _make_fisheye_error() from error
        raise
    if median(fit.worst_px for fit in found.kept) > SUSPECT_RMS_PX and _is_fisheye(views, size_px):
        raise _make_fisheye_error()
    return found


def _is_fisheye(views: Sequence[BoardView], size_px: tuple[int, int]) -> bool:
    """Return whether the left lens fits a fisheye model but not the standard model."""
    boards = [view.board_mm for view in views]
    left = [view.left_px for view in views]
    try:
        rms_px, *_ = cv2.calibrateCamera(
            boards,
            left,
            size_px,
            np.eye(3),
            np.zeros(5),
            flags=LENS_FLAGS,
            criteria=SOLVER_CRITERIA,
        )
    except cv2.error:
        return False
    return rms_px > GOOD_PX and fits_fisheye(boards, left, size_px, rms_px)


def _make_fisheye_error() -> CalibrationError:
    return CalibrationError(
        "The lens has fisheye distortion, which fieldcam cannot calibrate.",
        "More images will not help. Use a lens with a narrower field of view.",
    )


def _solve_without_outliers(views: Sequence[BoardView], size_px: tuple[int, int]) -> Solution:
    """Calibrate repeatedly, dropping views whose reprojection error is far above median."""
    kept = tuple(range(len(views)))
    for _ in range(MAX_ROUNDS):
        camera, fits = _solve_and_evaluate(views, kept, size_px)
        limit_px = max(FLOOR_PX, TIMES_MEDIAN * median(fits[i].worst_px for i in kept))
        agreeing = tuple(i for i, fit in enumerate(fits) if fit.worst_px <= limit_px)
        if agreeing == kept:
            break
        _check_count(len(agreeing), len(views))
        kept = agreeing
    _check_camera(camera, median(fits[i].worst_px for i in kept))
    dropped = set(range(len(views))) - set(kept)
    return Solution(
        camera,
        tuple(
            replace(fit, drop_reason=_explain_outlier(camera, fit.view, limit_px))
            if i in dropped
            else fit
            for i, fit in enumerate(fits)
        ),
    )


def _check_variety(views: Sequence[BoardView], size_px: tuple[int, int]) -> None:
    """Raise CalibrationError if the views are too few or the board's tilt barely varies."""
    _check_count(len(views), len(views))
    poses = (estimate_rough_pose(view.board_mm, view.left_px, size_px) for view in views)
    normals = [pose.normal for pose in poses if pose is not None]
    least = min((float(a @ b) for a, b in combinations(normals, 2)), default=1.0)
    if least > np.cos(np.radians(MIN_TILT_SPREAD_DEG)):
        raise CalibrationError(
            "The board is tilted the same way in all photos.",
            "Tilt it by 20 to 40 degrees, with a different edge toward the camera each time.",
        )


def _check_count(agreeing: int, total: int) -> None:
    """Raise CalibrationError if fewer than `MIN_VIEWS` of the `total` views are usable."""
    if agreeing >= MIN_VIEWS:
        return
    if total >= MIN_VIEWS:
        raise CalibrationError(
            f"Only {agreeing} of {total} photos agree with each other; {MIN_VIEWS} are needed.",
            INCONSISTENT_VIEWS_HINT,
        )
    raise CalibrationError(
        f"Both cameras see the board in {total} of the pairs. At least {MIN_VIEWS} are needed,"
        " and 20 are recommended.",
        "Take more photos with the board visible to both cameras.",
    )


def _solve_and_evaluate(
    views: Sequence[BoardView], kept: Sequence[int], size_px: tuple[int, int]
) -> tuple[RawStereo, list[ViewFit]]:
    """Calibrate from the views indexed by `kept`; return the camera and every view's fit."""
    camera, poses = _solve_all([views[i] for i in kept], size_px)
    known = dict(zip(kept, poses, strict=True))
    return camera, [
        _evaluate_view(
            camera, view, known.get(i) or _require_pose(camera.left, view.board_mm, view.left_px)
        )
        for i, view in enumerate(views)
    ]


def _solve_all(
    views: Sequence[BoardView], size_px: tuple[int, int]
) -> tuple[RawStereo, tuple[BoardPose, ...]]:
    """Solve with all given views, returning the camera and each view's board pose."""
    boards = [view.board_mm for view in views]
    sides = [view.left_px for view in views], [view.right_px for view in views]
    try:
        left, right = (_solve_lens(boards, corners, size_px) for corners in sides)
        _, k1, d1, k2, d2, rotation, translation, _, _, rotations, translations, _ = (
            cv2.stereoCalibrateExtended(
                boards, *sides, left.camera_matrix, left.distortion, right.camera_matrix,
                right.distortion, size_px, np.eye(3), np.zeros((3, 1)),
                flags=STEREO_FLAGS, criteria=SOLVER_CRITERIA,
            )
        )  # fmt: skip
    except cv2.error as error:
        raise _make_solver_error() from error
    camera = RawStereo(
        _make_lens(k1, d1, left.focal_sigma_px),
        _make_lens(k2, d2, right.focal_sigma_px),
        np.asarray(rotation, np.float64),
        np.asarray(translation, np.float64).reshape(3),
        size_px,
    )
    poses = zip(boards, rotations, translations, strict=True)
    return camera, tuple(make_board_pose(b, np.asarray(t), np.asarray(m)) for b, t, m in poses)


def _solve_lens(
    boards: Sequence[Pixels], corners: Sequence[Pixels], size_px: tuple[int, int]
) -> Lens:
    _, matrix, distortion, _, _, sigmas, _, _ = cv2.calibrateCameraExtended(
        boards, corners, size_px, np.eye(3), np.zeros(5), flags=LENS_FLAGS, criteria=SOLVER_CRITERIA
    )
    return _make_lens(matrix, distortion, float(np.ravel(sigmas)[0]))


def _make_lens(matrix: object, distortion: object, focal_sigma_px: float) -> Lens:
    """Build a Lens from OpenCV's output, raising CalibrationError if it is not finite.

    `focal_sigma_px` is the standard deviation of the estimated focal length.
    """
    arrays = np.asarray(matrix, np.float64), np.asarray(distortion, np.float64).ravel()
    if not all(np.isfinite(numbers).all() for numbers in arrays):
        raise _make_solver_error()
    return Lens(*arrays, focal_sigma_px)


def _make_solver_error() -> CalibrationError:
    """Build the error saying that no camera model fits the board images."""
    return CalibrationError(
        "The solver found no camera model that fits these photos.",
        "Check the number of squares per side, and tilt the board differently in each photo.",
    )


def _check_camera(camera: RawStereo, rms_px: float) -> None:
    """Raise CalibrationError if the solution is too inaccurate to use."""
    if rms_px > MAX_RMS_PX:
        raise CalibrationError(
            f"The photos are inconsistent: the best reprojection error is {rms_px:.1f} px.",
            INCONSISTENT_VIEWS_HINT,
        )
    for name, lens in (("left", camera.left), ("right", camera.right)):
        focal_px = float(lens.camera_matrix[0, 0])
        if lens.focal_sigma_px > MAX_FOCAL_SD * focal_px:
            raise CalibrationError(
                f"The {name} camera's focal length is too uncertain: {focal_px:.0f} ±"
                f" {lens.focal_sigma_px:.0f} px.",
                "Take more photos with the board tilted by 20 to 40 degrees.",
            )


def _evaluate_view(camera: RawStereo, view: BoardView, pose: BoardPose) -> ViewFit:
    """Compute a view's reprojection error in both cameras from the board's left pose."""
    right = BoardPose(
        camera.rotation @ pose.rotation,
        camera.rotation @ pose.translation_mm + camera.translation_mm,
        camera.rotation @ pose.center_mm + camera.translation_mm,
    )
    return ViewFit(
        view,
        pose,
        _rms_px(camera.left, view.board_mm, view.left_px, pose),
        _rms_px(camera.right, view.board_mm, view.right_px, right),
    )


def _explain_outlier(camera: RawStereo, view: BoardView, limit_px: float) -> str:
    """Explain why a view was dropped by fitting each camera's corners separately."""
    sides = (camera.left, view.left_px), (camera.right, view.right_px)
    for lens, corners in sides:
        pose = _require_pose(lens, view.board_mm, corners)
        if _rms_px(lens, view.board_mm, corners, pose) > limit_px:
            return "the corners do not fit a flat board (blurred, occluded or bent)"
    return "the board moved between the left and right images"


def _require_pose(lens: Lens, board_mm: Pixels, corners_px: Pixels) -> BoardPose:
    """Estimate the board's pose as seen through `lens`, or raise CalibrationError."""
    pose = find_pose(board_mm, corners_px, lens.camera_matrix, lens.distortion)
    if pose is None:
        raise _make_solver_error()
    return pose


def _rms_px(lens: Lens, board_mm: Pixels, corners_px: Pixels, pose: BoardPose) -> float:
    expected, _ = cv2.projectPoints(
        board_mm,
        cv2.Rodrigues(pose.rotation)[0],
        pose.translation_mm,
        lens.camera_matrix,
        lens.distortion,
    )
    off = np.asarray(expected, np.float64).reshape(-1, 2) - corners_px
    return float(np.sqrt((off**2).sum(axis=1).mean()))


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
            "Check that the left and right images come from the same rig and that neither"
            " is rotated.",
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
            "Measure one square of the board and pass its side length with --square-mm.",
        )


def _make_rectified_lens(lens: Lens, rotation: object) -> RigLens:
    """Combine a lens's intrinsics with its (3, 3) rectifying rotation."""
    return RigLens(lens.camera_matrix, lens.distortion, np.asarray(rotation, np.float64))


def _rectify_points(rig: StereoRig, lens: RigLens, points_px: Pixels) -> Array:
    """Return the (N, 2) rectified positions of raw pixels."""
    found = cv2.undistortPoints(
        points_px, lens.camera_matrix, lens.distortion, R=lens.rotation, P=rig.projection
    )
    return np.asarray(found, np.float64).reshape(-1, 2)
