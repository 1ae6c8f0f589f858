"""Typed access to the entries of a calibration file under their alternative names."""

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import numpy.typing as npt

from fieldcam.errors import CalibrationError

CALIBRATION_NAMES = ("calibration.yml", "calibration.yaml")
"""The names of a combined stereo calibration file. fieldcam writes the first."""
MAX_SIDE_PX = 20_000
UNITS = re.compile(r"(?:([0-9]{1,9}(?:\.[0-9]{1,9})?) ?)?([a-z]{1,20})", re.ASCII)

MM_PER_UNIT = {
    "m": 1000.0,
    "metre": 1000.0,  # codespell:ignore
    "metres": 1000.0,  # codespell:ignore
    "meter": 1000.0,
    "meters": 1000.0,
    "cm": 10.0,
    "mm": 1.0,
    "millimetre": 1.0,  # codespell:ignore
    "millimetres": 1.0,  # codespell:ignore
    "millimeter": 1.0,
    "millimeters": 1.0,
}

SUPPORTED_FORMATS = (
    "fieldcam reads ROS CameraInfo, OpenCV YAML, Kalibr camchains, ZED SN*.conf and depthai JSON."
)
SWAPPED = "swapped"
"""The optional key of a camera that delivers its right image first."""
SERIALS = ("left_serial", "right_serial")
"""The optional keys that identify the calibrated cameras."""

Array = npt.NDArray[np.float64]


@dataclass(frozen=True, slots=True)
class CalibrationDocument:
    """The top-level entries of a calibration file, with all scalars still strings."""

    path: Path
    entries: Mapping[str, object]

    def has(self, *names: str) -> bool:
        """Return whether any of the named entries exists."""
        return any(name in self.entries for name in names)

    def make_error(self, message: str, hint: str = "") -> CalibrationError:
        """Return an error for this file, with `message` following the file name."""
        return CalibrationError(f"{self.path} {message}", hint)

    def entry(self, *names: str) -> object:
        """Return the first of the named entries that exists, or raise CalibrationError."""
        for name in names:
            if name in self.entries:
                return self.entries[name]
        raise self.make_error(f"has no entry {' or '.join(names)}.")

    def section(self, name: str) -> CalibrationDocument:
        """Return the nested mapping `name` as a document, or raise CalibrationError."""
        entry = self.entry(name)
        if not isinstance(entry, Mapping):
            raise self.make_error(f"has an entry {name} that is not a mapping.")
        return CalibrationDocument(self.path, entry)

    def text(self, name: str) -> str:
        """Return a text entry, or "" if it is missing; raise CalibrationError if not text."""
        entry = self.entries.get(name, "")
        if not isinstance(entry, str):
            raise self.make_error(f"has a list under {name} instead of text.")
        return entry.strip()

    def numbers(self, *names: str) -> Array:
        """Return a number, list or row-major matrix as a finite (N,) float64 array."""
        entry = self.entry(*names)
        if isinstance(entry, Mapping):
            entry = entry.get("data")
        rows = entry if isinstance(entry, list) else [entry]
        items = []
        for row in rows:
            if isinstance(row, list):
                items.extend(row)
            else:
                items.append(row)
        values = np.array([_parse_number(item) for item in items], dtype=np.float64)
        if not np.isfinite(values).all():
            raise self.make_error(
                f"has an entry {names[0]} that does not consist of finite numbers."
            )
        return values

    def matrix(self, shape: tuple[int, ...], *names: str) -> Array:
        """Return the first existing entry of `names` as a float64 array of this shape.

        Raise CalibrationError if there is none or it has the wrong number of values.
        """
        values = self.numbers(*names)
        if values.size != math.prod(shape):
            raise self.make_error(
                f"has {values.size} numbers under {names[0]} instead of {math.prod(shape)}."
            )
        return values.reshape(shape)

    def rotation(self, *names: str) -> Array:
        """Return an entry as a validated (3, 3) float64 rotation matrix.

        Three numbers are a rotation vector in radians, as in OpenCV.
        """
        if (vector_rad := self.numbers(*names)).size == 3:
            return to_rotation_matrix(vector_rad)
        rotation = self.matrix((3, 3), *names)
        deviation = np.abs(rotation @ rotation.T - np.eye(3)).max()
        if deviation > 1e-3 or np.linalg.det(rotation) < 0:
            raise self.make_error(f"has an entry {names[0]} that is not a rotation matrix.")
        return rotation

    def size_px(self) -> tuple[int, int] | None:
        """Return the image width and height, or None if the file lacks them."""
        for width, height in (("image_width", "image_height"), ("width", "height")):
            if self.has(width) and self.has(height):
                return self._checked_size(self.numbers(width), self.numbers(height))
        for name in ("image_size", "imageSize", "size", "Size", "resolution"):
            if self.has(name):
                size = self.matrix((2,), name)
                return self._checked_size(size[:1], size[1:])
        return None

    def mm_per_unit(self) -> float:
        """Return the file's length unit in mm. The default unit is the meter.

        A file whose lengths are in board squares gives the square size, as in `units: 25 mm`.
        """
        units = self.text("units").lower()
        match = UNITS.fullmatch(units or "m")
        count, unit = match.groups() if match else (None, units)
        known = MM_PER_UNIT.get(unit, math.nan) * float(count or 1)
        if not (math.isfinite(known) and known > 0):
            raise self.make_error(
                f"has unknown units {units[:40]!r}.",
                "Use m, cm, mm or the length of one unit, such as 25 mm.",
            )
        return known

    def serials(self) -> tuple[str, str] | None:
        """Return the left and right serial numbers, or None if the file lacks them."""
        left, right = (self.entries.get(key) for key in SERIALS)
        if isinstance(left, str) and isinstance(right, str) and left and right:
            return left, right
        return None

    def _checked_size(self, width: Array, height: Array) -> tuple[int, int]:
        """Convert one-element width and height arrays to integers, rejecting invalid sizes."""
        if width.size != 1 or height.size != 1:
            raise self.make_error("has a list as its image width or height.")
        size = int(width[0]), int(height[0])
        if not all(0 < side <= MAX_SIDE_PX for side in size):
            raise self.make_error(f"has an invalid image size of {size[0]} x {size[1]} pixels.")
        return size


def to_rotation_matrix(vector_rad: Array) -> Array:
    """Apply Rodrigues' formula, because the UI process may load neither OpenCV nor SciPy."""
    angle = float(np.linalg.norm(vector_rad))
    cross = np.cross(np.eye(3), vector_rad)
    second_order = np.sinc(angle / 2 / np.pi) ** 2 / 2 * cross @ cross
    return np.asarray(np.eye(3) + np.sinc(angle / np.pi) * cross + second_order, np.float64)


def _parse_number(item: object) -> float:
    """Parse a number, returning NaN for anything else, such as OpenCV's `.Nan` and `-.Inf`."""
    if not isinstance(item, str):
        return math.nan
    try:
        return float(item)
    except ValueError:
        return math.nan
