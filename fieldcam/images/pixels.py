"""Image size checks, Bayer mosaics and color ratios.

This module needs only NumPy, so the UI process can import it.
"""

from collections.abc import Mapping

import numpy as np

from fieldcam.errors import PairMismatchError
from fieldcam.values import ImageU8, PixelFormat

Cell = tuple[int, int]
"""A row and column in a 2 x 2 Bayer cell."""

BAYER_CELLS: Mapping[PixelFormat, tuple[Cell, Cell, Cell, Cell]] = {
    PixelFormat.BAYER_RG8: ((0, 0), (0, 1), (1, 0), (1, 1)),
    PixelFormat.BAYER_GR8: ((0, 1), (0, 0), (1, 1), (1, 0)),
    PixelFormat.BAYER_GB8: ((1, 0), (0, 0), (1, 1), (0, 1)),
    PixelFormat.BAYER_BG8: ((1, 1), (0, 1), (1, 0), (0, 0)),
}
"""The positions of red, the two greens and blue in each cell."""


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
