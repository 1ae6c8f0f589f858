"""Detection of torn frames, in which two parts that do not belong together meet at a row.

A camera that loses USB packets delivers the rest of an older frame, or wraps the bottom of a frame
to its top. No byte is missing, so only the seam shows it. A fruitlet on the seam gets a wrong size.

A real edge is blurred over several rows, and seldom follows one row across the image. At a seam,
the texture changes from one row to the next along the whole width.
"""

import cv2
import numpy as np

from fieldcam.types import ImageU8

SEGMENTS, SAMPLES_PER_SEGMENT = 48, 8
"""Each row is averaged down to this many samples, which removes most noise, and judged in parts."""
JPEG_ROWS, VIDEO_ROWS = 8, 16
NEIGHBORS = ((1, 2, 3), (-1, -2, -3), (JPEG_ROWS, -JPEG_ROWS), (VIDEO_ROWS, -VIDEO_ROWS))
"""The groups of rows that a seam must exceed. Codecs leave a slight seam between all blocks."""
LARGE_BLOCK_ROWS = (32, 64, 128)
"""The block heights of HEVC and AV1. A seam on a block's edge must also exceed the adjacent edges.

Other rows are not compared at these distances, because that would hide small tears.
"""
NOISE_LEVEL = 0.3
LOG_RATIO_LIMITS = (-0.2, 0.8)
"""These keep a few segments with a strong edge, such as a card's, from deciding."""
MAX_SCORE = 0.27
"""Intact photos and renders reach 0.24, and a typical tear of 8 px has 0.45."""
MARGIN_ROWS = 24
"""A seam this close to the top or bottom may be the sensor's margin."""


def has_seam(image: ImageU8) -> bool:
    """Return whether an (H, W) or (H, W, 3) image is torn along a row."""
    height, width = image.shape[:2]
    if min(width, height) <= 4 * MARGIN_ROWS:
        return False
    gray = image if image.ndim == 2 else cv2.extractChannel(image, 1)
    rows = cv2.resize(gray, (SEGMENTS * SAMPLES_PER_SEGMENT, height), interpolation=cv2.INTER_AREA)
    parts = rows.astype(np.float32).reshape(height, SEGMENTS, SAMPLES_PER_SEGMENT)
    changes = np.diff(parts, axis=0)
    # NumPy's own standard deviation is slow along so short an axis.
    mean = np.full(SAMPLES_PER_SEGMENT, 1 / SAMPLES_PER_SEGMENT, np.float32)
    variances = changes**2 @ mean - (changes @ mean) ** 2
    steps = np.sqrt(variances.clip(min=0)) + NOISE_LEVEL
    usual = np.max([np.mean([np.roll(steps, k, 0) for k in ks], 0) for ks in NEIGHBORS], axis=0)
    for size in LARGE_BLOCK_ROWS:
        edges = np.s_[size - 1 :: size]
        if len(steps[edges]) > 1:
            beside = (np.roll(steps[edges], 1, 0) + np.roll(steps[edges], -1, 0)) / 2
            usual[edges] = np.maximum(usual[edges], beside)
    ratios = np.log(steps / usual).clip(*LOG_RATIO_LIMITS)
    # The edge of a uniform border is no seam. JPEG spreads the image into one block of the border.
    is_flat = np.ptp(rows[1:], axis=1) == 0
    ratios[np.roll(is_flat, JPEG_ROWS + 1) | np.roll(is_flat, -JPEG_ROWS)] = 0
    return bool(ratios[MARGIN_ROWS:-MARGIN_ROWS].mean(axis=1).max() > MAX_SCORE)
