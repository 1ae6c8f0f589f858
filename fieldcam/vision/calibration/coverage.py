"""Board poses, the coverage of calibration views, and guidance for the next view.

Lens distortion is known only where corners were seen. The focal length needs tilted boards, and the
cameras' relative rotation needs several distances.

During guidance the camera is not yet calibrated, so distances and tilts assume a typical lens. The
working range scales with the focal length just as the board's estimated distance does, so "closer"
and "farther" are right for any lens, although the distances in centimeters are unknown.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import Calibration, ImageU8, WorkingRange
from fieldcam.vision.calibration.boards import BoardView, Pixels
from fieldcam.vision.calibration.formats.document import Array
from fieldcam.vision.calibration.rig import make_camera_matrix

TYPICAL_FOCAL_RATIO = 1.2
"""A typical focal length in image widths, used before calibration."""
TYPICAL_BASELINE_MM = 60.0
FLAT_DEG, TILTED_DEG = 10.0, 15.0
COLUMN_EDGES, ROW_EDGES = (0.0, 0.2, 0.5, 0.8, 1.0), (0.0, 0.25, 0.75, 1.0)
"""The edges of the coverage cells, as fractions of the image size.

The outer cells are narrow because distortion is greatest there. In the working range, the left
image's first column and the right image's last are outside the other camera's view.
"""
ROW_NAMES = ("upper ", "", "lower ")
COLUMN_NAMES = ("left", "center left", "center right", "right")
MIN_CORNERS = 4
"""The number of corners that a cell needs to count as covered."""
Counts = npt.NDArray[np.intp]
ENOUGH_VIEWS = 20
MIN_MOVE_FRACTION = 0.04
"""The corner movement that makes a view new, as a fraction of the image width."""
MAX_STILL_FRACTION = 0.002
"""A board is still if it moves less between two photos. A rolling shutter would distort it."""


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


TILTS = (Tilt.UPPER, Tilt.LOWER, Tilt.LEFT, Tilt.RIGHT)


class Cell(NamedTuple):
    """A coverage cell of the left or right image."""

    side: str
    """Either `left` or `right`."""
    row: int
    column: int

    @property
    def corners(self) -> Array:
        """The (4, 2) x and y of its corners, as fractions of the image size."""
        x0, x1 = COLUMN_EDGES[self.column : self.column + 2]
        y0, y1 = ROW_EDGES[self.row : self.row + 2]
        return np.array([(x0, y0), (x1, y0), (x1, y1), (x0, y1)])

    @property
    def description(self) -> str:
        """A description such as `in the upper left corner of the left image`."""
        corner = self.row != 1 and self.column in (0, len(COLUMN_NAMES) - 1)
        name = f"{ROW_NAMES[self.row]}{COLUMN_NAMES[self.column]} {'corner' if corner else 'part'}"
        return f"in the {name} of the {self.side} image"


@dataclass(frozen=True, slots=True, eq=False)
class BoardCoverage:
    """The image cells, tilts and distances that a set of views covers."""

    left: Counts
    """The corner counts in the left image, by cell row and column."""
    right: Counts
    tilts: frozenset[Tilt]
    nearest_mm: float
    """Infinity if there are no views."""
    farthest_mm: float
    working_range: WorkingRange
    """Views are needed in both its nearest and its farthest third."""
    is_calibrated: bool
    """Whether the distances are true, instead of those that a typical lens would give."""
    is_swapped: bool
    """Whether the camera delivers the right lens's image first."""

    @property
    def missing_cells(self) -> tuple[Cell, ...]:
        """The uncovered cells within the two cameras' common field of view."""
        last = len(COLUMN_NAMES) - 1
        unshared_columns = (last, 0) if self.is_swapped else (0, last)
        sides = zip(("left", "right"), (self.left, self.right), unshared_columns, strict=True)
        return tuple(
            Cell(side, int(row), int(column))
            for side, counts, unshared in sides
            for row, column in np.argwhere(counts < MIN_CORNERS)
            if column != unshared
        )

    @property
    def missing_tilts(self) -> tuple[Tilt, ...]:
        """The tilts that no view has."""
        return tuple(tilt for tilt in TILTS if tilt not in self.tilts)

    @property
    def missing_distances(self) -> tuple[str, ...]:
        """Descriptions of the distances that no view has."""
        near_mm, second_mm, third_mm, far_mm = (
            self.working_range.interpolate_mm(step / 3) for step in range(4)
        )
        parts = (
            ("closer", WorkingRange(near_mm, second_mm), self.nearest_mm > second_mm),
            ("farther away", WorkingRange(third_mm, far_mm), self.farthest_mm < third_mm),
        )
        return tuple(
            f"{hint} ({part.label})" if self.is_calibrated else hint
            for hint, part, is_missing in parts
            if is_missing
        )

    @property
    def missing_hints(self) -> tuple[str, ...]:
        """A phrase for each gap in coverage, completing `hold the board`."""
        return tuple(hint for hints in self._missing for hint in hints)

    @property
    def next_hints(self) -> tuple[str, ...]:
        """The first missing cell, distance and tilt, which one view can cover together."""
        return tuple(hints[0] for hints in self._missing if hints)

    @property
    def _missing(self) -> tuple[tuple[str, ...], ...]:
        """Hints for the uncovered image cells, distances and tilts, as three tuples."""
        return (
            tuple(cell.description for cell in self.missing_cells),
            self.missing_distances,
            tuple(f"with its {tilt}" for tilt in self.missing_tilts),
        )


@dataclass(frozen=True, slots=True, eq=False)
class PosedView:
    """The corner positions and board pose of one view."""

    left_px: Pixels
    right_px: Pixels
    pose: BoardPose


def compute_coverage(
    seen: Sequence[PosedView], size_px: tuple[int, int], camera: Calibration | None = None
) -> BoardCoverage:
    """Summarize the image regions, tilts and distances that the board views cover.

    `size_px` is the images' (width, height). Without `camera`, the poses must be those of
    `estimate_rough_pose`.
    """
    typical = Calibration(*size_px, TYPICAL_FOCAL_RATIO * size_px[0], 0, 0, TYPICAL_BASELINE_MM)
    ranges_mm = [view.pose.range_mm for view in seen]
    disparities_px = [
        float(view.left_px[:, 0].mean() - view.right_px[:, 0].mean()) for view in seen
    ]
    return BoardCoverage(
        left=_count_corners((view.left_px for view in seen), size_px),
        right=_count_corners((view.right_px for view in seen), size_px),
        tilts=frozenset(view.pose.tilt for view in seen if view.pose.tilt is not None),
        nearest_mm=min(ranges_mm, default=np.inf),
        farthest_mm=max(ranges_mm, default=0.0),
        working_range=(camera or typical).working_range,
        is_calibrated=camera is not None,
        is_swapped=sum(disparities_px) < 0,
    )


def _count_corners(views_px: Iterable[Pixels], size_px: tuple[int, int]) -> Counts:
    """Count the board corners of all views in each cell of a grid over the image."""
    counts = np.zeros((len(ROW_NAMES), len(COLUMN_NAMES)), np.intp)
    for corners_px in views_px:
        x, y = (corners_px / size_px).T
        # Use only the inner edges, so that points outside the image go to the outer cells.
        row, column = np.digitize(y, ROW_EDGES[1:-1]), np.digitize(x, COLUMN_EDGES[1:-1])
        np.add.at(counts, (row, column), 1)
    return counts


@dataclass(frozen=True, slots=True)
class BoardAdvice:
    """Whether to keep a view, with a message for the operator."""

    keep: bool
    text: str


class BoardGuide:
    """A collector of views that tells the operator how to hold the board next."""

    def __init__(self, size_px: tuple[int, int], enough: int = ENOUGH_VIEWS) -> None:
        """Require at least `enough` views, even if fewer give full coverage."""
        self._size_px = size_px
        self._enough = enough
        self._seen: list[PosedView] = []

    @property
    def kept(self) -> int:
        """The number of board image pairs accepted so far."""
        return len(self._seen)

    @property
    def coverage(self) -> BoardCoverage:
        """The image regions, tilts and distances covered by the accepted board images."""
        return compute_coverage(self._seen, self._size_px)

    @property
    def done(self) -> bool:
        """Whether there are enough views and their coverage is complete."""
        return self.kept >= self._enough and not self.coverage.missing_hints

    def consider(self, view: BoardView) -> BoardAdvice:
        """Keep a board view if it is useful, and return advice on how to hold the board next."""
        pose = estimate_rough_pose(view.board_mm, view.left_px, self._size_px)
        if pose is None:
            return BoardAdvice(False, f"Cannot estimate the board's pose. {self.instruction}")
        seen = PosedView(view.left_px, view.right_px, pose)
        after = compute_coverage([*self._seen, seen], self._size_px)
        adds = len(after.missing_hints) < len(self.coverage.missing_hints)
        if self._is_duplicate(seen) or not (adds or self.kept < self._enough):
            return BoardAdvice(
                False, f"This photo is too similar to an earlier one. {self.instruction}"
            )
        self._seen.append(seen)
        return BoardAdvice(True, f"Photo {self.kept} kept. {self.instruction}")

    @property
    def instruction(self) -> str:
        """The instruction for how to hold the board next."""
        if self.done:
            return "There are enough photos."
        parts = self.coverage.next_hints
        if not parts:
            return f"Vary the board's pose. Photos still needed: {self._enough - self.kept}."
        return f"Hold the board {', '.join(parts)}."

    def _is_duplicate(self, seen: PosedView) -> bool:
        far_px = MIN_MOVE_FRACTION * self._size_px[0]
        return any(_moved_px(seen, other) < far_px for other in self._seen)


def is_still(before: ImageU8, now: ImageU8, corners_px: Pixels) -> bool:
    """Return whether a board has changed less between two images than a small shift would do.

    Both are (H, W) or (H, W, 3), and `corners_px` are the board's (N, 2) corners in `now`.
    """
    x, y, width, height = cv2.boundingRect(corners_px.astype(np.float32))
    crops = (image[y : y + height, x : x + width] for image in (before, now))
    old, new = (crop / (crop.mean() + 1) for crop in crops)  # The exposure may have changed.
    shift_px = math.ceil(MAX_STILL_FRACTION * now.shape[1])
    return bool(np.abs(new - old).mean() < np.abs(new[:, shift_px:] - new[:, :-shift_px]).mean())


def _moved_px(seen: PosedView, other: PosedView) -> float:
    """Return how far the board moved between two views, in left-image pixels.

    This is the mean movement of the corners, or of their bounding box if the views have different
    numbers of corners.
    """
    if seen.left_px.shape == other.left_px.shape:
        return float(np.linalg.norm(seen.left_px - other.left_px, axis=1).mean())
    outlines = (
        [corners.min(axis=0), corners.max(axis=0)] for corners in (seen.left_px, other.left_px)
    )
    ours, theirs = (np.asarray(outline) for outline in outlines)
    return float(np.linalg.norm(ours - theirs, axis=1).mean())
