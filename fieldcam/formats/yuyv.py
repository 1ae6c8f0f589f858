"""Detection of damage in a side-by-side YUYV frame that has the right number of bytes.

Each function takes (H, W, 2) uint8 pixels, which are the bytes Y, U, Y, V for every two of them.
"""

import numpy as np
import numpy.typing as npt

from fieldcam.types import ImageU8

MIN_ZERO_WORDS = 16
"""Words of four bytes. A camera may use a few for data of its own."""
BANDS, ROWS_PER_BAND = 6, 8
"""The rows that are sampled. A shift may begin anywhere, so each band is judged alone."""
MIN_RATIO, NOISE_LEVEL = 3.0, 2.0
"""A difference is clearly larger than another if it exceeds this multiple by these gray levels."""


def has_zero_fill(pixels: ImageU8) -> bool:
    """Return whether lost data was replaced with zeros.

    No color has zero for both U and V. Black has 128, so a dark scene or border is not a fill.
    """
    words = np.ascontiguousarray(pixels).reshape(-1).view(np.uint32)
    return bool(words.size - np.count_nonzero(words) >= MIN_ZERO_WORDS)


def is_shifted(pixels: ImageU8) -> bool:
    """Return whether lost or extra bytes have moved the content along the rows."""
    # A shift that begins within a frame lasts to its end.
    for first_row in 0, 3 * len(pixels) // 4:
        sampled = np.linspace(first_row, len(pixels) - 1, BANDS * ROWS_PER_BAND).astype(int)
        rows = pixels[sampled].astype(np.float32)
        bands = np.split(rows, BANDS)
        if any(map(_has_swapped_channels, bands)) or _has_moved_boundary(rows[..., 0]):
            return True
    return False


def _has_swapped_channels(rows: npt.NDArray[np.float32]) -> bool:
    """Return whether color has taken the place of brightness, as after an odd number of bytes."""
    first, blue, second, red = np.ascontiguousarray(rows.reshape(-1, 4).T)
    # U and V differ, but a pixel is no less like its neighbor than like the one after that.
    if _exceeds(np.abs(first - second).mean(), np.abs(np.diff(first)).mean()):
        return True
    # In a gray scene they are equal, but vary far less than the brightness does.
    return _exceeds(min(blue.std(), red.std()), first.std())


def _has_moved_boundary(luma: npt.NDArray[np.float32]) -> bool:
    """Return whether the two images meet elsewhere than at the middle and the ends of the rows."""
    if luma[:, 0].std() < NOISE_LEVEL:  # A uniform border hides the place where they meet.
        return False
    changes = np.abs(luma - np.roll(luma, 1, axis=1))
    steps = changes.mean(axis=0).reshape(2, -1)
    column = int(steps.min(axis=0).argmax())
    # A lens blurs any real edge over several columns.
    beside = steps.take([column - 1, column + 1], axis=1, mode="wrap")
    return _exceeds(steps[:, column].min(), max(beside.mean(), steps[1, 0]))


def _exceeds(difference: np.floating, other: np.floating) -> bool:
    return bool(difference > MIN_RATIO * other + NOISE_LEVEL)
