"""Board poses, the coverage of calibration views, and guidance for the next view.

Lens distortion is known only where corners were seen. The focal length needs tilted boards, and the
cameras' relative rotation needs several distances.

During guidance the camera is not yet calibrated, so distances and tilts assume a typical lens. That
is accurate enough to say closer or farther.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from fieldcam.calibration.boards import Pixels
from fieldcam.calibration.poses import BoardPose, Tilt
from fieldcam.values import FARTHEST_MM, NEAREST_MM

COLUMN_EDGES, ROW_EDGES = (0.0, 0.2, 0.5, 0.8, 1.0), (0.0, 0.25, 0.75, 1.0)
"""The edges of the coverage cells, as fractions of the image size.

The outer cells are narrow because distortion is greatest there. In the working range, the left
image's first column and the right image's last are outside the other camera's view.
"""
ROW_NAMES = ("upper ", "", "lower ")
COLUMN_NAMES = ("left", "center left", "center right", "right")
MIN_CORNERS = 4
"""The number of corners that a cell needs to count as covered."""
THIRD_MM = (FARTHEST_MM - NEAREST_MM) / 3
NEAR_MM, FAR_MM = NEAREST_MM + THIRD_MM, FARTHEST_MM - THIRD_MM
"""The working range in thirds. Views are needed in both the nearest and the farthest third."""
TILTS = (Tilt.UPPER, Tilt.LOWER, Tilt.LEFT, Tilt.RIGHT)

Counts = npt.NDArray[np.intp]


class Cell(NamedTuple):
    """A coverage cell of the left or right image."""

    side: str
    """Either `left` or `right`."""
    row: int
    column: int

    @property
    def description(self) -> str:
        """A description such as `in the upper left corner of the left image`."""
        corner = self.row != 1 and self.column in (0, len(COLUMN_NAMES) - 1)
        name = f"{ROW_NAMES[self.row]}{COLUMN_NAMES[self.column]} {'corner' if corner else 'part'}"
        return f"in the {name} of the {self.side} image"


@dataclass(frozen=True, slots=True, eq=False)
class Coverage:
    """The image cells, tilts and distances that a set of views covers."""

    left: Counts
    """The corner counts in the left image, by cell row and column."""
    right: Counts
    tilts: frozenset[Tilt]
    nearest_mm: float
    """Infinity if there are no views."""
    farthest_mm: float

    @property
    def missing_cells(self) -> tuple[Cell, ...]:
        """The uncovered cells within the two cameras' common field of view."""
        return tuple(
            Cell(side, int(row), int(column) + first)
            for side, counts, first in (
                ("left", self.left[:, 1:], 1),
                ("right", self.right[:, :-1], 0),
            )
            for row, column in np.argwhere(counts < MIN_CORNERS)
        )

    @property
    def missing_tilts(self) -> tuple[Tilt, ...]:
        """The tilts that no view has."""
        return tuple(tilt for tilt in TILTS if tilt not in self.tilts)

    @property
    def missing_distances(self) -> tuple[str, ...]:
        """Descriptions of the distances that no view has."""
        near = f"closer ({NEAREST_MM / 10:.0f} to {NEAR_MM / 10:.0f} cm)"
        far = f"farther away ({FAR_MM / 10:.0f} to {FARTHEST_MM / 10:.0f} cm)"
        missing = (near, self.nearest_mm > NEAR_MM), (far, self.farthest_mm < FAR_MM)
        return tuple(hints for hints, is_missing in missing if is_missing)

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


def compute_coverage(seen: Sequence[PosedView], size_px: tuple[int, int]) -> Coverage:
    """Compute the coverage of views in images of the given (width, height)."""
    ranges_mm = [each.pose.range_mm for each in seen]
    return Coverage(
        left=_count_corners((each.left_px for each in seen), size_px),
        right=_count_corners((each.right_px for each in seen), size_px),
        tilts=frozenset(each.pose.tilt for each in seen if each.pose.tilt is not None),
        nearest_mm=min(ranges_mm, default=np.inf),
        farthest_mm=max(ranges_mm, default=0.0),
    )


def _count_corners(views_px: Iterable[Pixels], size_px: tuple[int, int]) -> Counts:
    counts = np.zeros((len(ROW_NAMES), len(COLUMN_NAMES)), np.intp)
    for corners_px in views_px:
        x, y = (corners_px / size_px).T
        # Use only the inner edges, so that points outside the image go to the outer cells.
        row, column = np.digitize(y, ROW_EDGES[1:-1]), np.digitize(x, COLUMN_EDGES[1:-1])
        np.add.at(counts, (row, column), 1)
    return counts
