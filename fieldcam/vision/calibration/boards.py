"""Calibration boards, and detection of their corners to a few hundredths of a pixel."""

from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property, lru_cache

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.errors import InputError
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.rectification import as_gray

MARKER_FAMILIES = {
    "ArUco original": cv2.aruco.DICT_ARUCO_ORIGINAL,
    "ArUco 4x4": cv2.aruco.DICT_4X4_1000,
    "ArUco 5x5": cv2.aruco.DICT_5X5_1000,
    "ArUco 6x6": cv2.aruco.DICT_6X6_1000,
    "ArUco 7x7": cv2.aruco.DICT_7X7_1000,
    "tag16h5": cv2.aruco.DICT_APRILTAG_16h5,
    "tag25h9": cv2.aruco.DICT_APRILTAG_25h9,
    "tag36h10": cv2.aruco.DICT_APRILTAG_36h10,
    "tag36h11": cv2.aruco.DICT_APRILTAG_36h11,
    "ArUco MIP 36h12": cv2.aruco.DICT_ARUCO_MIP_36h12,
}
Pixels = npt.NDArray[np.float32]
"""(N, 2) float32: x, y."""
Ids = npt.NDArray[np.intp]
MIN_SQUARES, MAX_SQUARES = 4, 40
"""Per side. OpenCV cannot detect smaller boards."""
MARKER_CELLS, SQUARE_CELLS = 7, 9
"""A ChArUco square holds a 5x5-bit marker, its border and a one-cell white margin."""
MARKERS = (
    (50, cv2.aruco.DICT_5X5_50),
    (100, cv2.aruco.DICT_5X5_100),
    (250, cv2.aruco.DICT_5X5_250),
    (1000, cv2.aruco.DICT_5X5_1000),
)
"""Each dictionary extends the previous one, and a small one is searched 12 times faster.

None of these markers is an AprilTag.
"""
MARKER_FAMILY = "ArUco 5x5"
MIN_MARKERS, MIN_MARKER_PX = 3, 10.0
"""The evidence needed to report that an image contains a marker family."""
MIN_LINES = 3
"""The minimum number of corner columns and rows. Fewer are nearly collinear."""
MIN_CONTRAST = 0.25
"""The least difference between two adjacent squares, relative to the board's median."""
DETECTION_FLAGS = (cv2.CALIB_CB_NORMALIZE_IMAGE, 0)
"""The flags to try in turn.

Normalization finds some boards at the edge of the flash's light but misses some in even light.
"""
SUBPIXEL_CRITERIA = (cv2.TERM_CRITERIA_COUNT + cv2.TERM_CRITERIA_EPS, 40, 1e-3)
NARROWEST_PX, WIDEST_PX = 2, 11
"""The limits of half the corner refinement window."""


def count_markers(gray: ImageU8, min_side_px: float) -> dict[str, int]:
    """Count the markers of each family in an (H, W) image, ignoring small ones."""
    corners, _ids, _rejected, families = _marker_detector().detectMarkersMultiDict(gray)
    counts = dict.fromkeys(MARKER_FAMILIES, 0)
    for square, family in zip(corners, np.ravel(families) if len(corners) else (), strict=True):
        sides_px = np.linalg.norm(square[0] - np.roll(square[0], 1, axis=0), axis=1)
        counts[list(MARKER_FAMILIES)[int(family)]] += bool(sides_px.min() >= min_side_px)
    return counts


@lru_cache(maxsize=1)
def _marker_detector() -> cv2.aruco.ArucoDetector:
    """Return an ArUco detector for all known marker families, without error correction."""
    parameters = cv2.aruco.DetectorParameters()
    parameters.errorCorrectionRate = 0.0
    dictionaries = [
        cv2.aruco.getPredefinedDictionary(family) for family in MARKER_FAMILIES.values()
    ]
    return cv2.aruco.ArucoDetector(dictionaries, parameters)


class BoardKind(StrEnum):
    """The pattern on a board."""

    CHECKERBOARD = "checkerboard"
    CHARUCO = "charuco"
    """A checkerboard with markers in the white squares, which may be partly visible."""


@dataclass(frozen=True)
class Board:
    """A flat board of black and white squares. Its corners are where four squares meet."""

    kind: BoardKind
    columns: int
    """The number of squares, not corners."""
    rows: int
    square_mm: float

    def __post_init__(self) -> None:
        sides = self.columns, self.rows
        if not all(MIN_SQUARES <= side <= MAX_SQUARES for side in sides):
            raise InputError(
                f"A board of {self.columns} x {self.rows} squares cannot be used.",
                f"Use {MIN_SQUARES} to {MAX_SQUARES} squares per side.",
            )
        if self.kind is BoardKind.CHECKERBOARD and self.columns == self.rows:
            raise InputError(
                "A checkerboard with equal numbers of columns and rows has an ambiguous"
                " orientation.",
                "Use unequal numbers, such as 9x6, or a ChArUco board.",
            )

    @property
    def grid(self) -> tuple[int, int]:
        """The numbers of corner columns and rows."""
        return self.columns - 1, self.rows - 1

    @cached_property
    def corners_mm(self) -> Pixels:
        """The (N, 3) float32 corner positions in ID order, row by row, with z = 0."""
        row, column = np.divmod(np.arange(self.grid[0] * self.grid[1]), self.grid[0])
        flat = np.column_stack((column + 1, row + 1, np.zeros_like(row)))
        return np.asarray(flat * self.square_mm, np.float32)

    @cached_property
    def legacy_charuco(self) -> cv2.aruco.CharucoBoard:
        """The pattern used before OpenCV 4.6, which differs only for an even number of rows."""
        board = self._make_charuco()
        board.setLegacyPattern(True)
        return board

    @cached_property
    def charuco(self) -> cv2.aruco.CharucoBoard:
        """The OpenCV board object."""
        return self._make_charuco()

    def _make_charuco(self) -> cv2.aruco.CharucoBoard:
        marker_mm = self.square_mm * MARKER_CELLS / SQUARE_CELLS
        needed = self.columns * self.rows // 2
        family = next(family for count, family in MARKERS if count >= needed)
        dictionary = cv2.aruco.getPredefinedDictionary(family)
        size = self.columns, self.rows
        return cv2.aruco.CharucoBoard(size, self.square_mm, marker_mm, dictionary)


@dataclass(frozen=True, slots=True, eq=False)
class Corners:
    """The board corners detected in one image. Empty if no board was found."""

    ids: Ids
    """(N,)"""
    positions_px: Pixels


@dataclass(frozen=True, slots=True, eq=False)
class BoardView:
    """The board corners that are visible in both images of a pair."""

    name: str
    board_mm: Pixels
    """(N, 3) float32, z = 0."""
    left_px: Pixels
    right_px: Pixels


def find_corners(board: Board, image: ImageU8) -> Corners:
    """Detect board corners in an (H, W) or (H, W, 3) image, without undistorting them."""
    gray = as_gray(image)
    if board.kind is BoardKind.CHARUCO:
        return _find_charuco(board, gray)
    return _find_checkerboard(board, gray)


def count_squares(image: ImageU8) -> tuple[int, int] | None:
    """Return the squares along a checkerboard's long and short side, or None if there is none.

    A board that is partly hidden gives smaller numbers.
    """
    gray = as_gray(image)
    smallest = MIN_SQUARES - 1, MIN_SQUARES - 1
    for flags in DETECTION_FLAGS:
        found, positions, grid = cv2.findChessboardCornersSBWithMeta(
            gray, smallest, flags | cv2.CALIB_CB_LARGER
        )
        if found and _is_checkered(gray, np.reshape(positions, (*grid.shape, 2))):
            return max(grid.shape) + 1, min(grid.shape) + 1
    return None


def _is_checkered(gray: ImageU8, corners_px: Pixels) -> bool:
    """Return whether all squares around (rows, columns, 2) corners alternate in color.

    OpenCV may take the edge of a board for one more line of corners.
    """
    padded = np.pad(corners_px, ((1, 1), (1, 1), (0, 0)), "reflect", reflect_type="odd")
    centers_px = (padded[:-1, :-1] + padded[1:, 1:]) / 2
    levels = cv2.remap(gray, centers_px[..., 0], centers_px[..., 1], cv2.INTER_LINEAR).astype(float)
    signs = 2 * (np.indices(levels.shape).sum(axis=0) % 2) - 1
    across, down = np.diff(levels, axis=1) * signs[:, 1:], np.diff(levels, axis=0) * signs[1:]
    steps = np.concatenate([across.ravel(), down.ravel()])
    steps *= np.sign(np.median(steps))  # The first square may have either color.
    return bool(steps.min() > MIN_CONTRAST * np.median(steps))


def detect_marker_family(image: ImageU8) -> str:
    """Return the most common marker family in an image, or "" if there are too few markers."""
    gray = as_gray(image)
    counts = count_markers(gray, MIN_MARKER_PX)
    family = max(counts, key=lambda name: counts[name])
    return family if counts[family] >= MIN_MARKERS else ""


def match_corners(board: Board, name: str, left: Corners, right: Corners) -> BoardView | None:
    """Return the corners common to both images, or None if they cannot determine a pose."""
    if board.kind is BoardKind.CHECKERBOARD and _is_reversed(left, right):
        # A checkerboard has no marked first corner, so the corner order may be reversed.
        right = Corners(right.ids, np.ascontiguousarray(right.positions_px[::-1]))
    ids, of_left, of_right = np.intersect1d(left.ids, right.ids, return_indices=True)
    lines = (len(np.unique(divisor)) for divisor in np.divmod(ids, board.grid[0]))
    if min(lines) < MIN_LINES:
        return None
    return BoardView(
        name, board.corners_mm[ids], left.positions_px[of_left], right.positions_px[of_right]
    )  # fmt: skip


def _find_checkerboard(board: Board, gray: ImageU8) -> Corners:
    """Detect and refine all checkerboard corners, or return an empty set on failure."""
    for flags in DETECTION_FLAGS:
        found, positions = cv2.findChessboardCornersSB(gray, board.grid, flags=flags)
        if found:
            return _refine_corners(board, gray, np.arange(len(board.corners_mm)), positions, 5)
    return _no_corners()


def _find_charuco(board: Board, gray: ImageU8) -> Corners:
    """Detect ChArUco corners, trying the current board pattern and then the legacy one.

    Before OpenCV 4.6, boards with an even number of rows began with the other color. The result is
    empty if neither pattern is found.
    """
    for pattern in (board.charuco, board.legacy_charuco):
        positions, ids, _, _ = cv2.aruco.CharucoDetector(pattern).detectBoard(gray)
        if ids is not None and len(ids) >= MIN_LINES:
            # A wider window would include the markers.
            known = np.asarray(ids, np.intp).ravel()
            return _refine_corners(board, gray, known, positions, SQUARE_CELLS + 1)
    return _no_corners()


def _no_corners() -> Corners:
    """Return the empty set of corners that means that no board was found."""
    return Corners(np.zeros(0, np.intp), np.zeros((0, 2), np.float32))


def _is_reversed(left: Corners, right: Corners) -> bool:
    """Return whether the corner order is reversed between the two images."""
    if not (len(left.ids) and len(right.ids)):
        return False
    directions = (corners.positions_px[-1] - corners.positions_px[0] for corners in (left, right))
    return bool(np.dot(*directions) < 0)


def _spacing_px(board: Board, ids: Ids, positions: Pixels) -> float:
    """Return the smallest distance between adjacent corners, or 0 if none are adjacent."""
    at = dict(zip(ids.tolist(), positions.astype(np.float64), strict=True))
    columns = board.grid[0]
    gaps = [
        float(np.linalg.norm(at[other] - at[corner]))
        for corner in at
        for other in (corner + 1, corner + columns)
        if other in at and (other % columns or other == corner + columns)
    ]
    return min(gaps, default=0.0)


def _refine_corners(
    board: Board, gray: ImageU8, ids: Ids, positions: npt.ArrayLike, divisor: int
) -> Corners:
    """Refine each corner within a window of 1 / `divisor` of the corner spacing."""
    start = np.ascontiguousarray(np.reshape(positions, (-1, 2)), np.float32)
    half_px = _spacing_px(board, ids, start) / divisor
    half = round(min(max(half_px, NARROWEST_PX), WIDEST_PX))
    found = cv2.cornerSubPix(gray, start, (half, half), (-1, -1), SUBPIXEL_CRITERIA)
    return Corners(ids, np.asarray(found, np.float32).reshape(-1, 2))
