"""Conversion of ROS CameraInfo, OpenCV and Kalibr calibrations to a stereo rig.

In a ROS CameraInfo, K and P describe the whole sensor. They are adjusted here for binning and for
the region of interest (`roi`).
"""

from dataclasses import dataclass

import numpy as np

from fieldcam.calibration.formats.documents import Array, CalibrationDocument
from fieldcam.calibration.formats.lens_models import read_lens
from fieldcam.calibration.rig import RigLens

PROJECTION = ("P", "p", "projection_matrix")
CAMERA_MATRIX = ("K", "k", "camera_matrix")
DISTORTION = ("D", "d", "distortion_coefficients", "distCoeffs", "dist_coeffs")
RECTIFICATION = ("R", "r", "rectification_matrix")
MAX_BINNED = 16
NO_ENTRY = ("", "null", "none", "~")
"""Lowercase values that stand for a missing entry."""


@dataclass(frozen=True, slots=True)
class SensorWindow:
    """The region of interest and binning of a sensor."""

    x_px: int
    y_px: int
    width_px: int
    height_px: int
    """In sensor pixels."""
    binning_x: int
    binning_y: int

    @property
    def size_px(self) -> tuple[int, int]:
        """The width and height of the resulting images."""
        return self.width_px // self.binning_x, self.height_px // self.binning_y

    def apply(self, matrix: Array) -> Array:
        """Adjust a full-sensor (3, 3) camera or (3, 4) projection matrix to this window."""
        moved, finer = np.eye(3), (0.5 * (1 / np.array([self.binning_x, self.binning_y]) - 1))
        moved[0] = 1 / self.binning_x, 0, finer[0] - self.x_px / self.binning_x
        moved[1] = 0, 1 / self.binning_y, finer[1] - self.y_px / self.binning_y
        return moved @ matrix


def read_sensor_window(document: CalibrationDocument, size_px: tuple[int, int]) -> SensorWindow:
    """Read the sensor window, raising CalibrationError if it is empty or too large."""
    binning = [max(_read_integer(document, name), 1) for name in ("binning_x", "binning_y")]
    if max(binning) > MAX_BINNED:
        raise document.make_error(f"has an unsupported binning of {binning[0]} x {binning[1]}.")
    x, y, width, height = 0, 0, *size_px
    if _is_given(document, "roi"):
        roi = document.section("roi")
        x, y = _read_integer(roi, "x_offset"), _read_integer(roi, "y_offset")
        width = _read_integer(roi, "width") or size_px[0] - x
        height = _read_integer(roi, "height") or size_px[1] - y
    if x + width > size_px[0] or y + height > size_px[1] or width <= 0 or height <= 0:
        raise document.make_error(
            f"has a roi of {width} x {height} pixels at ({x}, {y}), which does not fit an"
            f" image of {size_px[0]} x {size_px[1]}."
        )
    return SensorWindow(x, y, width, height, *binning)


def check_image_size(
    document: CalibrationDocument, window: SensorWindow, size_px: tuple[int, int] | None
) -> None:
    """Reject a full-sensor image size if the file specifies binning or a region of interest.

    Camera drivers write the sensor size into the file, but some programs write the image size.
    """
    if size_px is None or size_px == window.size_px or size_px != document.size_px():
        return
    (width, height), (window_width, window_height) = size_px, window.size_px
    raise document.make_error(
        f"specifies {window.binning_x} x {window.binning_y} binning or a roi that gives images"
        f" of {window_width} x {window_height}, but this image has the full {width} x {height}.",
        "If the file's width, height, K and P already describe this image, remove"
        " binning_x, binning_y and roi.",
    )


def read_rig_lens(document: CalibrationDocument, window: SensorWindow) -> RigLens:
    """Read the lens, adjusted to the sensor window."""
    matrix, distortion = read_lens(document, CAMERA_MATRIX, DISTORTION)
    return RigLens(window.apply(matrix), distortion, document.rotation(*RECTIFICATION))


def read_projection(document: CalibrationDocument, window: SensorWindow) -> Array:
    """Read the rectified (3, 4) projection in pixels, adjusted to the sensor window."""
    return window.apply(document.matrix((3, 4), *PROJECTION))


def _is_given(document: CalibrationDocument, name: str) -> bool:
    entry = document.entries.get(name, "")
    return not (isinstance(entry, str) and entry.lower() in NO_ENTRY)


def _read_integer(document: CalibrationDocument, name: str) -> int:
    """Read a nonnegative integer that defaults to 0."""
    if not _is_given(document, name):
        return 0
    found = document.matrix((1,), name)[0]
    if found < 0 or not float(found).is_integer():
        raise document.make_error(f"has the invalid value {found:g} under {name}.")
    return int(found)
