"""Stereo images, the rectified camera model, and regions and masks within an image.

Images are RGB uint8 arrays of shape (H, W, 3), with pixel centers at integer coordinates. The
camera frame is that of the rectified left camera: x right, y down, z forward, in millimeters.
`range_mm` is z. Disparity is positive: the right-image column is the left-image column minus the
disparity.
"""

from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from pathlib import Path
from typing import Any, TypeVar

import numpy as np
import numpy.typing as npt

ImageU8 = npt.NDArray[np.uint8]
"""(H, W, 3) uint8 RGB, or (H, W) uint8 for one channel."""


BoolMask = npt.NDArray[np.bool_]
"""(h, w) bool."""


FloatMap = npt.NDArray[np.float32]
"""(H, W) float32; NaN where unknown."""


Points = npt.NDArray[np.float32]
"""(N, 3) float32 in the camera frame, mm."""


Floats = npt.NDArray[np.floating[Any]]


_Lengths = TypeVar("_Lengths", float, Floats)


class PixelFormat(StrEnum):
    """The pixel format of a raw image."""

    RGB8 = "rgb8"
    MONO8 = "mono8"
    BAYER_RG8 = "bayer_rg8"
    BAYER_GB8 = "bayer_gb8"
    BAYER_GR8 = "bayer_gr8"
    BAYER_BG8 = "bayer_bg8"


REPLAY_SERIALS = ("replay-left", "replay-right")
"""Placeholders for a replayed recording, whose cameras are unknown."""


@dataclass(frozen=True, slots=True, eq=False)
class RawPair:
    """One synchronized exposure of both cameras, unprocessed."""

    left: ImageU8
    """(H, W, 3) for RGB8, otherwise (H, W)."""
    right: ImageU8
    pixel_format: PixelFormat
    taken_at: datetime
    """Host time of the exposure, timezone-aware."""
    left_timestamp_ns: int
    """The left camera's own timestamp, or 0 if it has no clock."""
    right_timestamp_ns: int
    left_serial: str
    right_serial: str
    trigger_ordinal: int
    """The trigger count since the rig was opened, shared by both cameras."""
    simulated: bool = False

    @property
    def serials(self) -> tuple[str, str] | None:
        """The serial numbers of the left and right camera, or None if they are unknown."""
        serials = self.left_serial, self.right_serial
        return serials if all(serials) and serials != REPLAY_SERIALS else None


@dataclass(frozen=True, slots=True, eq=False)
class StereoPair:
    """A rectified pair, in which corresponding points lie on the same row."""

    left: ImageU8
    right: ImageU8
    torn: tuple[str, ...] = ()
    """The sides, `left` or `right`, whose stored image is incomplete."""
    other_camera: bool = False
    """Whether the cameras' serial numbers differ from those in the calibration file."""

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.left.shape[1], self.left.shape[0]


@dataclass(frozen=True, slots=True)
class Calibration:
    """A rectified stereo camera with one focal length and one principal point.

    Both rectified cameras share `cx_px`, so disparity is zero at infinity.
    """

    width_px: int
    height_px: int
    focal_px: float
    cx_px: float
    cy_px: float
    baseline_mm: float

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.width_px, self.height_px

    def range_mm(self, disparity_px: _Lengths) -> _Lengths:
        """Convert a disparity, or an array of them, to depth z."""
        return self.focal_px * self.baseline_mm / disparity_px

    def disparity_px(self, range_mm: _Lengths) -> _Lengths:
        """Convert a depth z, or an array of them, to disparity."""
        return self.focal_px * self.baseline_mm / range_mm

    def px_per_mm(self, range_mm: float) -> float:
        """Return the image scale at depth z."""
        return self.focal_px / range_mm

    def project(self, points_mm: Floats) -> Floats:
        """Project (..., 3) points to (..., 2) x, y in the rectified left image."""
        x, y, z = (points_mm[..., axis] for axis in range(3))
        columns, rows = x / z * self.focal_px + self.cx_px, y / z * self.focal_px + self.cy_px
        return np.stack([columns, rows], axis=-1)

    def back_project(self, positions_px: Floats, range_mm: Floats) -> Floats:
        """Back-project (..., 2) image x, y at (...) depths z to (..., 3) points."""
        x = (positions_px[..., 0] - self.cx_px) * range_mm / self.focal_px
        y = (positions_px[..., 1] - self.cy_px) * range_mm / self.focal_px
        return np.stack([x, y, range_mm], axis=-1)


@dataclass(frozen=True, slots=True)
class SavedCapture:
    """A raw pair that is durably stored on disk."""

    key: str
    """The UUID assigned when the capture was saved."""
    left: Path
    right: Path
    record: Path
    """The database that holds the capture's metadata."""
    calibration: Path | None = None
    """The calibration file of an imported capture. None selects that of the current camera."""
