"""What a head's own pictures say about light, and small ones to aim by. Pure numpy."""

import numpy as np

from fieldcam.images.pixels import BAYER_CELLS
from fieldcam.values import ImageU8, PixelFormat

PREVIEW_WIDTH_PX = 720
"""The maximum preview width. A tag at 60 cm is then still about 40 px wide."""
UNLIT_LEVEL = 12.0
"""The mean gray level below which an image may not have been lit by the flash."""
FLASH_GAIN = 1.5
"""An image this many times brighter than daylight alone was lit by the flash."""
PREVIEW_TARGET_LEVEL = 90.0
"""The target mean gray level of previews."""
MAX_PREVIEW_US, MIN_PREVIEW_US = 50_000.0, 20.0
_MAX_STEP = 8.0
_STRIDE = 8


def measure_brightness(image: ImageU8) -> float:
    """Return the mean gray level, 0 to 255, of a raw (H, W) or (H, W, 3) image."""
    # Sample whole Bayer cells.
    height, width = (length - length % _STRIDE for length in image.shape[:2])
    cells = image[:height, :width].reshape(height // 2, 2, width // 2, -1)
    return float(cells[:: _STRIDE // 2, :, :: _STRIDE // 2].mean())


def has_flash(mean: float, ambient: float | None) -> bool:
    """Return whether an image with this mean brightness was lit by the flash.

    `ambient` is the brightness expected from daylight alone, if known. Only a nearly black image
    counts as unlit, because rejecting a usable capture costs more than passing on a dark one for
    the verdict to reject.
    """
    return mean >= UNLIT_LEVEL or (ambient is not None and mean > FLASH_GAIN * ambient + 1)


def next_exposure_us(exposure_us: float, mean: float) -> float:
    """Return the exposure that brings the preview to the target level, unless it is close."""
    change = min(max(PREVIEW_TARGET_LEVEL / max(mean, 1.0), 1 / _MAX_STEP), _MAX_STEP)
    if 0.7 < change < 1.4:
        return exposure_us
    return min(max(exposure_us * change, MIN_PREVIEW_US), MAX_PREVIEW_US)


def make_preview_image(image: ImageU8, pixel_format: PixelFormat) -> tuple[ImageU8, int]:
    """Return an (h, w) grayscale or (h, w, 3) RGB preview and its downsampling factor."""
    # Skip whole Bayer cells to preserve the colors.
    step = 2 * max(1, -(-image.shape[1] // (2 * PREVIEW_WIDTH_PX)))
    cells = BAYER_CELLS.get(pixel_format)
    if cells is None:
        return np.ascontiguousarray(image[::step, ::step]), step
    height, width = (length - length % step for length in image.shape)
    whole = image[:height, :width]
    red, green, other, blue = (whole[row::step, column::step] for row, column in cells)
    mean_green = (green.astype(np.uint16) + other) // 2
    return np.stack([red, mean_green.astype(np.uint8), blue], axis=-1), step
