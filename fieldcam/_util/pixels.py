"""Image size checks, Bayer mosaics and color ratios.

This module needs only NumPy, so the UI process can import it.
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.errors import PairMismatchError
from fieldcam.types import ImageU8, PixelFormat

Cell = tuple[int, int]
"""A row and column in a 2 x 2 Bayer cell."""
BAYER_CELLS: Mapping[PixelFormat, tuple[Cell, Cell, Cell, Cell]] = {
    PixelFormat.BAYER_RG8: ((0, 0), (0, 1), (1, 0), (1, 1)),
    PixelFormat.BAYER_GR8: ((0, 1), (0, 0), (1, 1), (1, 0)),
    PixelFormat.BAYER_GB8: ((1, 0), (0, 0), (1, 1), (0, 1)),
    PixelFormat.BAYER_BG8: ((1, 1), (0, 1), (1, 0), (0, 0)),
}
"""The positions of red, the two greens and blue in each cell."""
CLIPPED = 250
"""The level at which a channel may be saturated."""
MIN_PIXELS = 20
"""The minimum number of pixels for a meaningful color ratio."""


def as_rgb(image: ImageU8) -> ImageU8:
    """Expand an (H, W) image to (H, W, 3). An RGB image is returned unchanged."""
    return image if image.ndim == 3 else np.repeat(image[..., None], 3, axis=2)


def to_bayer(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Sample an (H, W, 3) RGB image through a Bayer filter, returning (H, W)."""
    kept = np.empty(image.shape[:2], np.uint8)
    for (row, column), channel in zip(BAYER_CELLS[pixel_format], (0, 1, 1, 2), strict=True):
        kept[row::2, column::2] = image[row::2, column::2, channel]
    return kept


def check_size(size_px: tuple[int, int], calibrated_px: tuple[int, int]) -> None:
    """Raise PairMismatchError if an image's size differs from that of its calibration."""
    if size_px != calibrated_px:
        actual, expected = (f"{width} x {height}" for width, height in (size_px, calibrated_px))
        raise PairMismatchError(
            f"The image is {actual} pixels, but the calibration is for {expected}.",
            "Use the calibration of the camera that took the image.",
        )


@dataclass(frozen=True, slots=True)
class ColorRatio:
    """Statistics of the per-pixel ratio of red to green.

    The ratio depends on the flash, the sensor's filters and the white balance. It is comparable
    only for one camera at one setting, and does not measure ripeness.
    """

    median: float
    spread: float
    """The interquartile range."""


def compute_red_green_ratio(pixels: npt.NDArray[np.uint8]) -> ColorRatio | None:
    """Compute the red/green ratio of (N, 3) RGB pixels, ignoring saturated and black ones.

    Returns:
        The ratio, or None if too few pixels remain or the image is monochrome.
    """
    red, green = pixels[:, 0].astype(np.float64), pixels[:, 1].astype(np.float64)
    known = (red < CLIPPED) & (green < CLIPPED) & (green > 0)
    if known.sum() < MIN_PIXELS or (pixels == pixels[:, :1]).all():
        return None
    low, median, high = np.percentile(red[known] / green[known], (25, 50, 75))
    return ColorRatio(float(median), float(high - low))
