"""How red a surface is beside its green, as the camera's own pixels have it."""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

CLIPPED = 250
"""Grey levels from which a channel may have been brighter than it says."""
MIN_PIXELS = 20
"""Fewer say nothing of a surface."""


@dataclass(frozen=True, slots=True)
class ColourRatio:
    """Red over green, pixel by pixel.

    The flash, the filters of the sensor and its white balance are in it, so that it compares
    pictures of one camera at one setting, and is no measure of ripeness.
    """

    median: float
    spread: float
    """Between the quarters of the pixels: the 75th less the 25th percentile."""


def red_over_green(pixels: npt.NDArray[np.uint8]) -> ColourRatio | None:
    """Of RGB pixels (N, 3); saturated and black ones are left out.

    None where too few are left, and of pictures without colours.
    """
    red, green = pixels[:, 0].astype(np.float64), pixels[:, 1].astype(np.float64)
    known = (red < CLIPPED) & (green < CLIPPED) & (green > 0)
    if known.sum() < MIN_PIXELS or (pixels == pixels[:, :1]).all():
        return None
    low, middle, high = np.percentile(red[known] / green[known], (25, 50, 75))
    return ColourRatio(float(middle), float(high - low))
