"""Image sources, and the effects of exposure, gain and light on them."""

from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

Image = npt.NDArray[np.uint8]
"""An (H, W) uint8 Bayer image in the RGGB pattern."""
SceneSource = Callable[[int], tuple[Image, Image]]
"""The left and right scenes at the nth exposure, lit by the flash for NOMINAL_US.

Returning the same arrays again avoids reprocessing them. They must not be modified.
"""

NOMINAL_US = 300.0
"""The flash duration that reproduces the source image at zero gain."""
AMBIENT = 0.02
"""Ambient light as a fraction of the flash."""
_KEPT = 16


@dataclass(frozen=True, slots=True)
class Development:
    """The parameters that convert light to pixel values."""

    brightness: float
    """A brightness factor; 1 leaves the image unchanged."""
    black_level: float = 0.0
    red: float = 1.0
    blue: float = 1.0
    """White balance, relative to green."""


class Darkroom:
    """An exposure model that caches recent images, since many exposures are identical."""

    def __init__(self) -> None:
        self._kept: OrderedDict[tuple[int, Development], tuple[Image, Image]] = OrderedDict()

    def develop(self, image: Image, development: Development) -> Image:
        key = (id(image), development)
        if key not in self._kept:
            # Keep a reference to the source too, so that its id is not reused.
            self._kept[key] = (image, _developed(image, development))
            if len(self._kept) > _KEPT:
                self._kept.popitem(last=False)
        self._kept.move_to_end(key)
        return self._kept[key][1]


def _developed(image: Image, development: Development) -> Image:
    red, green, blue = (
        _curve(development.brightness * gain, development.black_level)
        for gain in (development.red, 1.0, development.blue)
    )
    found = np.asarray(cv2.LUT(image, green), np.uint8)
    for place, curve in (((0, 0), red), ((1, 1), blue)):
        if not np.array_equal(curve, green):
            pixels = np.ascontiguousarray(image[place[0] :: 2, place[1] :: 2])
            found[place[0] :: 2, place[1] :: 2] = cv2.LUT(pixels, curve)
    found.flags.writeable = False
    return found


def _curve(gain: float, black_level: float) -> Image:
    levels = np.arange(256) * gain + black_level
    return np.asarray(np.clip(np.rint(levels), 0, 255), np.uint8)


def gradients(width_px: int, height_px: int, disparity_px: int = 96) -> SceneSource:
    """Return a source of smooth, finely textured images with a constant disparity.

    Each exposure is one gray level brighter than the previous one, modulo 8, so that exposures can
    be distinguished.
    """
    wide = _scene(width_px + disparity_px, height_px)
    kept: dict[int, tuple[Image, Image]] = {}

    def source(ordinal: int) -> tuple[Image, Image]:
        step = ordinal % 8
        if step not in kept:
            scene = wide + np.uint8(step)
            kept[step] = (
                np.ascontiguousarray(scene[:, :width_px]),
                np.ascontiguousarray(scene[:, disparity_px:]),
            )
        return kept[step]

    return source


def _scene(width_px: int, height_px: int) -> Image:
    rng = np.random.default_rng(1)
    rows, columns = np.mgrid[0:height_px, 0:width_px]
    smooth = 90 + 50 * np.sin(columns / 67) * np.cos(rows / 41)
    texture = rng.integers(-24, 25, (height_px, width_px))
    return np.asarray(np.clip(smooth + texture, 8, 200), np.uint8)


def mosaic(image: npt.NDArray[np.uint8]) -> Image:
    """Convert (H, W, 3) RGB to an (H, W) uint8 RGGB Bayer image."""
    found = image[..., 1].copy()
    found[0::2, 0::2] = image[0::2, 0::2, 0]
    found[1::2, 1::2] = image[1::2, 1::2, 2]
    return found
