"""The sensor model that turns scenes into a camera's images."""

from dataclasses import dataclass
from enum import Enum

import numpy as np

from .bootstrap import FileKind
from .models import GENERIC, Model
from .scenes import AMBIENT, NOMINAL_US, Darkroom, Development, Image
from .settings import Settings
from .shutter import Exposure


class Views(Enum):
    """The views that a camera sends as blocks."""

    LEFT = "left"
    RIGHT = "right"
    SIDE_BY_SIDE = "side by side"
    """Both views in one block, with the left view in the left half."""
    ALTERNATING = "alternating"
    """Two consecutive blocks with equal timestamps: left, then right."""


@dataclass(frozen=True, slots=True)
class Sensor:
    """The properties that differ between cameras."""

    sides: Views = Views.LEFT
    width_px: int = 1440
    """The width of one view."""
    height_px: int = 1080
    drift_ppm: float = 0.0
    file_kind: FileKind = FileKind.ZIPPED
    bytes_per_s: float | None = None
    """The link throughput, or None for the maximum at its speed."""
    ack_ms: float = 0.0
    """How long each ack takes."""
    blocks_kept: int = 32
    """The number of blocks buffered for a slow host; later blocks and their IDs are lost."""
    model: Model = GENERIC

    @property
    def size_px(self) -> tuple[int, int]:
        return self.width_px * (2 if self.sides is Views.SIDE_BY_SIDE else 1), self.height_px


class Imager:
    """The stage that applies the camera's settings to scenes."""

    def __init__(self, sensor: Sensor, settings: Settings) -> None:
        self._sensor = sensor
        self._settings = settings
        self._darkroom = Darkroom()

    def images(self, left: Image, right: Image, exposure: Exposure, lit_us: float) -> list[Image]:
        """Return the images to send as blocks, in order."""
        wanted = {
            Views.LEFT: [left],
            Views.RIGHT: [right],
            Views.SIDE_BY_SIDE: [left, right],
            Views.ALTERNATING: [left, right],
        }[self._sensor.sides]
        development = self._development(exposure, lit_us)
        found = [self._darkroom.develop(photo, development) for photo in wanted]
        if self._sensor.sides is Views.SIDE_BY_SIDE:
            found = [np.hstack(found)]
        return [self._cropped(image) for image in found]

    def region(self) -> tuple[int, int, int, int]:
        """Return x, y, width and height of the readout region, clipped to the sensor."""
        x, y, width, height = (
            self._settings.integer(name) for name in ("OffsetX", "OffsetY", "Width", "Height")
        )
        widest, highest = self._sensor.size_px
        return min(x, widest - width), min(y, highest - height), width, height

    def _development(self, exposure: Exposure, lit_us: float) -> Development:
        gain = 10 ** (self._settings.real("Gain") / 20)
        light_us = lit_us + AMBIENT * exposure.length_us
        return Development(
            gain * light_us / NOMINAL_US,
            self._settings.real("BlackLevel"),
            self._settings.real("BalanceRatio", 0),
            self._settings.real("BalanceRatio", 1),
        )

    def _cropped(self, image: Image) -> Image:
        x, y, width, height = self.region()
        return np.ascontiguousarray(image[y : y + height, x : x + width])
