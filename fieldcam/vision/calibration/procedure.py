"""The calibration procedure, from board images to a report and calibration files.

`left.yml` and `right.yml` are ROS CameraInfo files. `intrinsics.yml` and `extrinsics.yml` follow
OpenCV's stereo sample. `calibration.yml` combines those two and is stored with the captures. By
convention, lengths in all of these files are in meters.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from statistics import median
from typing import NoReturn

import cv2
import numpy as np
import yaml

from fieldcam.errors import CalibrationError
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.boards import (
    MARKER_FAMILY,
    Board,
    BoardKind,
    BoardView,
    count_squares,
    detect_marker_family,
    find_corners,
    match_corners,
)
from fieldcam.vision.calibration.coverage import BoardCoverage, PosedView, compute_coverage
from fieldcam.vision.calibration.formats.document import (
    CALIBRATION_NAMES,
    MM_PER_UNIT,
    SERIALS,
    SWAPPED,
    Array,
)
from fieldcam.vision.calibration.rig import NO_RANGE_WARNING, RigLens, StereoRig
from fieldcam.vision.calibration.solver import (
    RawStereo,
    ViewFit,
    compute_rectified_rig,
    compute_row_errors_px,
    solve,
)

POOR_PX, POOR_ROWS_PX = 0.5, 0.5
"""A good calibration is several times more accurate than this."""
BOARD_SIZE_VOTES = 2
"""The images that must agree on a board's size. In one, a pattern behind it may extend it."""
_MM_PER_METER = MM_PER_UNIT["m"]


@dataclass(frozen=True, slots=True, eq=False)
class BoardPair:
    """An unrectified stereo pair of a board."""

    name: str
    left: ImageU8
    right: ImageU8

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.left.shape[1], self.left.shape[0]


@dataclass(frozen=True, slots=True)
class FailedDetection:
    """A pair in which the board was not detected in both images."""

    name: str
    by_left: bool
    """Whether any part of the board was detected in the left image."""
    by_right: bool
    markers: str = ""
    """The marker family in the left image, if a ChArUco board was expected and not found."""

    @property
    def reason(self) -> str:
        """The reason for the failure, such as `only the left camera sees the board`."""
        if self.by_left and self.by_right:
            return "the two images have too few corners in common"
        if self.by_left or self.by_right:
            return f"only the {'left' if self.by_left else 'right'} camera sees the board"
        return "neither camera sees the board"


@dataclass(frozen=True, slots=True)
class BoardDetections:
    """The board detections in all pairs."""

    views: tuple[BoardView, ...]
    unseen: tuple[FailedDetection, ...]
    size_px: tuple[int, int]


@dataclass(frozen=True, slots=True, eq=False)
class ViewReport:
    """One view of the board with its reprojection and epipolar errors."""

    fit: ViewFit
    rows_px: float
    """The RMS row difference between the rectified images."""


@dataclass(frozen=True, slots=True, eq=False)
class CalibrationResult:
    """A solved calibration with its quality measures."""

    board: Board
    camera: RawStereo
    rig: StereoRig
    views: tuple[ViewReport, ...]
    unseen: tuple[FailedDetection, ...]
    coverage: BoardCoverage
    """The coverage of the views that were used."""

    @property
    def kept(self) -> tuple[ViewReport, ...]:
        """The views used in the solution."""
        return tuple(view for view in self.views if not view.fit.drop_reason)

    @property
    def rms_px(self) -> float:
        """The median over views of the worse camera's RMS reprojection error."""
        return median(view.fit.worst_px for view in self.kept)

    @property
    def rows_px(self) -> float:
        """The median epipolar error over views."""
        return median(view.rows_px for view in self.kept)

    @property
    def warnings(self) -> tuple[str, ...]:
        """Warnings about the calibration's quality. Empty if it is good."""
        return tuple(self._warnings())

    def _warnings(self) -> Iterator[str]:
        """Yield warnings about high errors, an unusable camera and missing board poses."""
        if self.rms_px > POOR_PX:
            yield (
                f"The reprojection error is {self.rms_px:.2f} px. Is the board flat, and are"
                " the images sharp?"
            )
        if self.rows_px > POOR_ROWS_PX:
            yield f"The epipolar error is {self.rows_px:.2f} px. Are the pairs synchronized?"
        if not self.rig.rectified.has_working_range:
            yield NO_RANGE_WARNING
        missing = self.coverage.missing_hints
        if missing:
            yield f"No photo shows the board {'; '.join(missing)}."


class BoardSizeCheck:
    """A check that the checkerboard in the first images has the squares that the user named.

    Otherwise, a part of a larger board would pass for the whole, and a smaller one is never found.
    """

    def __init__(self, board: Board) -> None:
        self._expected = max(board.columns, board.rows), min(board.columns, board.rows)
        self._is_settled = board.kind is not BoardKind.CHECKERBOARD
        self._votes = Counter[tuple[int, int]]()

    def add(self, image: ImageU8) -> None:
        """Count the squares in an image, and raise CalibrationError if several show more."""
        if self._is_settled or (squares := count_squares(image)) is None:
            return
        self._votes[squares] += 1
        if self._votes[squares] < BOARD_SIZE_VOTES:
            return
        self._is_settled = squares == self._expected
        if any(seen > named for seen, named in zip(squares, self._expected, strict=True)):
            self._refuse(squares)

    def finish(self) -> None:
        """Raise CalibrationError if the images agree on a smaller board, and none has the named."""
        for squares, votes in self._votes.most_common(1):
            if votes >= BOARD_SIZE_VOTES and self._expected not in self._votes:
                self._refuse(squares)

    def _refuse(self, squares: tuple[int, int]) -> NoReturn:
        columns, rows = squares
        hint = (
            f"If it is all in view, add --squares {columns}x{rows}, and --square-mm with the"
            " measured side of a square."
        )
        if columns == rows:
            hint = "Its orientation is ambiguous. Cover one row, or print ours with --print-board."
        named_columns, named_rows = self._expected
        raise CalibrationError(
            f"The board in the images has {columns} x {rows} squares, and not"
            f" {named_columns} x {named_rows}.",
            hint,
        )


def detect_board(board: Board, pair: BoardPair) -> BoardView | FailedDetection:
    """Return the board corners found in both images, or a record of the failed detection."""
    left, right = find_corners(board, pair.left), find_corners(board, pair.right)
    if view := match_corners(board, pair.name, left, right):
        return view
    by_left, by_right = bool(len(left.ids)), bool(len(right.ids))
    no_board = board.kind is BoardKind.CHARUCO and not (by_left or by_right)
    return FailedDetection(
        pair.name, by_left, by_right, detect_marker_family(pair.left) if no_board else ""
    )


def detect_boards(board: Board, pairs: Iterable[BoardPair]) -> BoardDetections:
    """Detect the board in all pairs, or raise CalibrationError if it or their sizes differ."""
    size_check = BoardSizeCheck(board)
    found: list[BoardView | FailedDetection] = []
    size_px: tuple[int, int] | None = None
    for pair in pairs:
        if size_px is not None and pair.size_px != size_px:
            raise CalibrationError(
                f"{pair.name} is {pair.size_px[0]} x {pair.size_px[1]} pixels, but the"
                f" previous pairs are {size_px[0]} x {size_px[1]}.",
                "Use images from one camera with the same settings.",
            )
        size_px = pair.size_px
        size_check.add(pair.left)
        found.append(detect_board(board, pair))
    if size_px is None:
        raise CalibrationError("There are no image pairs.")
    if not any(isinstance(detection, BoardView) for detection in found):
        size_check.finish()
    return BoardDetections(
        tuple(detection for detection in found if isinstance(detection, BoardView)),
        tuple(detection for detection in found if isinstance(detection, FailedDetection)),
        size_px,
    )


def calibrate(
    board: Board, detections: BoardDetections, any_order: bool = False
) -> CalibrationResult:
    """Calibrate from the detections, raising CalibrationError if they are insufficient.

    Swapped images are an error, unless `any_order` says that the user cannot change their order,
    as with the two halves of one frame. The calibration then records it.
    """
    if not detections.views:
        _raise_no_views(board, detections.unseen)
    solution = solve(detections.views, detections.size_px)
    if is_swapped := any_order and bool(solution.camera.translation_mm[0] > 0):
        swapped = [replace(v, left_px=v.right_px, right_px=v.left_px) for v in detections.views]
        solution = solve(swapped, detections.size_px)
    rig = replace(compute_rectified_rig(solution.camera), is_swapped=is_swapped)
    views = tuple(
        ViewReport(fit, float(np.sqrt((compute_row_errors_px(rig, fit.view) ** 2).mean())))
        for fit in solution.views
    )
    seen = [PosedView(fit.view.left_px, fit.view.right_px, fit.pose) for fit in solution.kept]
    covered = compute_coverage(seen, detections.size_px, rig.rectified)
    return CalibrationResult(board, solution.camera, rig, views, detections.unseen, covered)


def _raise_no_views(board: Board, unseen: tuple[FailedDetection, ...]) -> None:
    """Raise CalibrationError explaining why no image pair showed a usable board."""
    ever = FailedDetection(
        "", any(failure.by_left for failure in unseen), any(failure.by_right for failure in unseen)
    )
    raise CalibrationError(
        f"No pair can be used: {ever.reason}.", _format_board_hint(board, unseen)
    )


def _format_board_hint(board: Board, unseen: tuple[FailedDetection, ...]) -> str:
    """Return a hint that names the expected board, for pairs where it was not found."""
    kind = "ChArUco board" if board.kind is BoardKind.CHARUCO else "checkerboard"
    wanted = (
        f"Expected a {kind} of {board.columns} x {board.rows} squares (not"
        " corners). Specify another with --board and --squares."
    )
    families = {failure.markers for failure in unseen if failure.markers}
    if not families or families == {MARKER_FAMILY}:
        return wanted
    return (
        f"The board has {' and '.join(sorted(families))} markers, but only {MARKER_FAMILY}"
        " is supported. Print a board with --print-board, or use a checkerboard."
    )


def format_calibration_files(
    rig: StereoRig, serials: tuple[str, str] | None = None
) -> dict[str, bytes]:
    """Return the contents of the calibration files, by file name.

    Args:
        rig: The cameras and their rectification.
        serials: The left and right serial numbers, if they are known.
    """
    baseline_m = rig.rectified.baseline_mm / _MM_PER_METER
    intrinsics = {
        "M1": rig.left.camera_matrix,
        "D1": _pad_distortion(rig.left)[None],
        "M2": rig.right.camera_matrix,
        "D2": _pad_distortion(rig.right)[None],
    }
    extrinsics = {
        "R": rig.right.rotation.T @ rig.left.rotation,
        "T": -baseline_m * rig.right.rotation[:1].T,
        "R1": rig.left.rotation,
        "R2": rig.right.rotation,
        "P1": _projection(rig, 0.0),
        "P2": _projection(rig, baseline_m),
    }
    return {
        "left.yml": _format_camera_info(rig, rig.left, 0.0),
        "right.yml": _format_camera_info(rig, rig.right, baseline_m),
        "intrinsics.yml": _format_opencv_yaml(rig.size_px, intrinsics),
        "extrinsics.yml": _format_opencv_yaml(rig.size_px, extrinsics),
        CALIBRATION_NAMES[0]: _format_opencv_yaml(
            rig.size_px, {**intrinsics, **extrinsics}, serials
        )
        + (f"{SWAPPED}: 1\n".encode() if rig.is_swapped else b""),
    }


def _pad_distortion(lens: RigLens) -> Array:
    """Return at least five coefficients, because four could be mistaken for a fisheye model."""
    return np.pad(lens.distortion, (0, max(0, 5 - lens.distortion.size)))


def _projection(rig: StereoRig, baseline_m: float) -> Array:
    """Return the (3, 4) projection matrix of a camera `baseline_m` to the right."""
    offset = np.array([-rig.rectified.focal_px * baseline_m, 0.0, 0.0])
    return np.column_stack((rig.projection, offset))


def _format_camera_info(rig: StereoRig, lens: RigLens, baseline_m: float) -> bytes:
    """Format a CameraInfo as `rostopic echo` does, with row-major matrices."""
    width, height = rig.size_px
    entries = {
        "height": height,
        "width": width,
        "distortion_model": "plumb_bob" if lens.distortion.size <= 5 else "rational_polynomial",
        "D": _pad_distortion(lens).tolist(),
        "K": lens.camera_matrix.ravel().tolist(),
        "R": lens.rotation.ravel().tolist(),
        "P": _projection(rig, baseline_m).ravel().tolist(),
    }
    text: str = yaml.safe_dump(entries, sort_keys=False, default_flow_style=None, width=1000)
    return text.encode("ascii")


def _format_opencv_yaml(
    size_px: tuple[int, int],
    matrices: Mapping[str, Array],
    serials: tuple[str, str] | None = None,
) -> bytes:
    """Serialize the image size, matrices and any camera serial numbers as OpenCV YAML."""
    storage = cv2.FileStorage(".yml", cv2.FILE_STORAGE_WRITE | cv2.FILE_STORAGE_MEMORY)
    storage.write("image_width", size_px[0])
    storage.write("image_height", size_px[1])
    storage.write("units", "m")
    for name, matrix in matrices.items():
        storage.write(name, np.ascontiguousarray(matrix))
    # OpenCV escapes apostrophes in a way that is invalid YAML.
    named = "".join(f"{k}: {json.dumps(v)}\n" for k, v in zip(SERIALS, serials or (), strict=False))
    return (storage.releaseAndGetString() + named).encode("ascii")
