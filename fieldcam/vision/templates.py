"""Finding a fruit's patch again in another (h, w, 3) video frame, by template matching."""

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from fieldcam.types import Floats

Image = cv2.typing.MatLike
FRUIT_PX = 14
"""Frames in which a typical fruit is wider are reduced, because that is faster and no worse."""
PATCH_RADIUS = 0.55
"""In widths of the fruit. A smooth fruit has nothing to match but its rim."""
MAX_DIFFERENCE = 30
"""The cap on a pixel's difference, out of 255, so that a bright background cannot drag a patch."""
LOST_DIFFERENCE = 0.6 * MAX_DIFFERENCE
"""A patch is lost if its pixels differ by more on average."""


def cut_template(frame: Image, center_px: Floats, width_px: float) -> Image:
    """Return the square patch of a fruit with a (2,) center and a width."""
    side = 2 * max(round(PATCH_RADIUS * width_px), 2) + 1
    return cv2.getRectSubPix(frame, (side, side), center_px.tolist())


def compare_template(frame: Image, template: Image, center_px: Floats, reach_px: int) -> Floats:
    """Return a round template's mean absolute difference from a frame around a (2,) position.

    The result is a square, with one value for each offset from `-reach_px` to `reach_px`.
    """
    side = len(template)
    window = cv2.getRectSubPix(frame, (side + 2 * reach_px,) * 2, center_px.tolist())
    # For each horizontal offset, copy the strip of the window that is as wide as the template. A
    # patch is then one stretch of its strip, so that the vertical offsets need no further copy.
    row_bytes = 3 * side
    strips = sliding_window_view(window.reshape(len(window), -1), row_bytes, axis=1)[:, ::3]
    strips = strips.transpose(1, 0, 2).reshape(2 * reach_px + 1, -1)
    is_in_patch = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (side, side)).repeat(3)
    templates = np.tile(template.ravel(), (len(strips), 1))
    caps = np.tile(MAX_DIFFERENCE * is_in_patch, (len(strips), 1))
    sums = []
    for top in range(len(strips)):  # Skipping any offset loses links.
        patches = strips[:, top * row_bytes : (top + side) * row_bytes]
        capped = cv2.min(cv2.absdiff(patches, templates), caps)
        sums.append(cv2.reduce(capped, 1, cv2.REDUCE_SUM, dtype=cv2.CV_32S).ravel())
    return np.array(sums) / np.count_nonzero(is_in_patch)


def find_match(differences: Floats) -> Floats | None:
    """Return the subpixel x, y of the least difference, or None if it is large or at the edge."""
    least, _, (x, y), _ = cv2.minMaxLoc(differences)
    rows, columns = differences.shape
    is_at_edge = not (0 < x < columns - 1 and 0 < y < rows - 1)
    if is_at_edge or least > LOST_DIFFERENCE:
        return None
    # The differences rise like a V around their minimum, which places it between the pixels.
    low, _, high = np.array([differences[y, x - 1 : x + 2], differences[y - 1 : y + 2, x]]).T
    fraction = (low - high) / (2 * (np.maximum(low, high) - least)).clip(min=1e-6)
    return np.asarray(np.array([x, y]) + fraction)
