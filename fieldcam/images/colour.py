"""How red a surface is beside its green, as the camera's own pixels have it."""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

CLIPPED = 250
"""The level at which a channel may be saturated."""
MIN_PIXELS = 20
"""The minimum number of pixels for a meaningful color ratio."""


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
