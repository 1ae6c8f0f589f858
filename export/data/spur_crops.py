"""Random training crops for the spur network, each centered on a fruitlet or on something else."""

from collections.abc import Sequence

import cv2
import numpy as np

from export.data.render_spurs import SpurWindow
from export.data.segmentation.pen_marks import add_pen_marks
from export.data.segmentation.windows import F32, Window
from fieldcam.types import ImageU8
from fieldcam.vision.spurs import CROP_MM, CROP_PX

FOLIAGE_FRACTION, BALLS_FRACTION = 0.08, 0.07
"""The fractions of the crops that have no spur."""
NO_SPUR_SD_MM = 25.0
"""The offsets of those are random, so that the network learns to state an error of this size."""
INKED_FRACTION, GRAY_FRACTION = 0.2, 0.05
CENTER_SD_MM = 0.8
"""The error of a detection's center."""
SCALE_SD = 0.13
"""Of the log scale. It covers other stalks than the simulator's, and a range that is guessed."""
BORDER_MM = 10.0
PX_PER_MM = CROP_PX / CROP_MM


def list_fruit(windows: Sequence[SpurWindow]) -> list[tuple[SpurWindow, int]]:
    """Return the window and the index of each fruitlet that is not at its window's border."""
    fruit = []
    for window in windows:
        size_px = np.array(window.image.shape[1::-1])
        margins_px = np.minimum(window.centers_px, size_px - window.centers_px).min(axis=1)
        inside = np.flatnonzero(margins_px > BORDER_MM * window.px_per_mm)
        fruit += [(window, index) for index in inside.tolist()]
    return fruit


def draw_crop(window: SpurWindow, index: int, rng: np.random.Generator) -> tuple[ImageU8, F32]:
    """Return a random crop around a window's fruitlet, and the (2,) offset to its spur in mm.

    The crop is (`CROP_PX`, `CROP_PX`, 3) RGB. Some crops show foliage or balls instead.
    """
    kind = rng.random()
    if kind < FOLIAGE_FRACTION + BALLS_FRACTION:
        crop = crop_foliage(window, index, rng)
        if kind < BALLS_FRACTION:
            crop = add_balls(crop, rng)
        offset_mm = rng.normal(0, NO_SPUR_SD_MM, 2).astype(np.float32)
    else:
        crop, offset_mm = crop_fruit(window, index, rng)
    mixing = np.diag(rng.lognormal(0, 0.15, 3)) + rng.normal(0, 0.07, (3, 3))
    if rng.random() < GRAY_FRACTION:
        mixing = np.full((3, 3), 1 / 3)
    return np.asarray(cv2.transform(crop, mixing), np.uint8), offset_mm


def crop_fruit(window: SpurWindow, index: int, rng: np.random.Generator) -> tuple[ImageU8, F32]:
    """Return a turned, mirrored and scaled crop around a fruitlet, and its spur's offset in mm."""
    px_per_mm = window.px_per_mm[index]
    center_px = window.centers_px[index] + rng.normal(0, CENTER_SD_MM * px_per_mm, 2)
    crop, to_mm = _warp(window.image, center_px, px_per_mm, rng)
    if rng.random() < INKED_FRACTION:
        radius_px = PX_PER_MM * window.diameters_mm[index] / 2
        box = CROP_PX / 2 + radius_px * np.array([[-1, -1, 1, 1]], np.float32)
        crop = add_pen_marks(Window(crop, np.zeros_like(crop[..., 0]), boxes=box), rng)
    return crop, np.asarray(to_mm @ (window.spurs_px[index] - center_px), np.float32)


def crop_foliage(window: SpurWindow, index: int, rng: np.random.Generator) -> ImageU8:
    """Return a crop around a random point of a window that is on no fruitlet."""
    size_px = np.array(window.image.shape[1::-1])
    while True:
        center_px = rng.uniform(0.25 * size_px, 0.75 * size_px).astype(np.float32)
        gaps_mm = np.linalg.norm(window.centers_px - center_px, axis=1) / window.px_per_mm
        if (gaps_mm > 0.7 * window.diameters_mm).all():
            crop, _ = _warp(window.image, center_px, window.px_per_mm[index], rng)
            return crop


def add_balls(crop: ImageU8, rng: np.random.Generator) -> ImageU8:
    """Paint a shaded ball on a crop's center, alone or in a bunch like that of grapes."""
    radius_px = PX_PER_MM * rng.uniform(3, 13)
    counts = np.array([0, rng.integers(1, 6), rng.integers(6, 40)])
    count = int(rng.choice(counts, p=[0.2, 0.2, 0.6]))
    spread_px = radius_px * (1 + 0.45 * np.sqrt(count))
    centers_px = CROP_PX / 2 + np.vstack([rng.normal(0, spread_px, (count, 2)), [0, 0]])
    color = rng.uniform(20, 220, 3) if rng.random() < 0.5 else rng.normal([140, 160, 80], 25)
    light = rng.normal([0, -0.4, 1], 0.4)
    light /= np.linalg.norm(light)
    gloss = rng.uniform(0, 90)
    painted = crop.astype(np.float32)
    for center_px in centers_px:
        own_radius_px = radius_px * rng.lognormal(0, 0.1)
        low = (center_px - own_radius_px).astype(int).clip(0, CROP_PX)
        high = (center_px + own_radius_px + 2).astype(int).clip(0, CROP_PX)
        rows, columns = np.ogrid[low[1] : high[1], low[0] : high[0]]
        x, y = (columns - center_px[0]) / own_radius_px, (rows - center_px[1]) / own_radius_px
        z = np.sqrt((1 - x**2 - y**2).clip(0))
        lit = (light[0] * x + light[1] * y + light[2] * z).clip(0, 1)[..., None]
        shade = color * rng.lognormal(0, 0.15) * (0.45 + 0.55 * lit) + gloss * lit**20
        coverage = (own_radius_px * (1 - np.hypot(x, y))).clip(0, 1)[..., None]
        square = painted[low[1] : high[1], low[0] : high[0]]
        square += coverage * (shade - square)
    return painted.clip(0, 255).astype(np.uint8)


def _warp(
    image: ImageU8, center_px: F32, px_per_mm: float, rng: np.random.Generator
) -> tuple[ImageU8, F32]:
    """Return a random crop, and the (2, 2) map from the image's pixels to its millimeters."""
    # Most stalks point upward, which is worth knowing, but a camera may be held in any way.
    angle_rad = rng.uniform(-np.pi, np.pi) if rng.random() < 0.6 else rng.normal(0, 0.4)
    cos, sin = np.cos(angle_rad), np.sin(angle_rad)
    turn = np.array([[cos, -sin], [sin, cos]]) * (rng.choice([-1, 1]), 1)
    to_mm = turn * rng.lognormal(0, SCALE_SD) / px_per_mm
    # Warping to twice the size and then shrinking avoids aliasing.
    linear = 2 * PX_PER_MM * to_mm
    matrix = np.column_stack([linear, CROP_PX - 0.5 - linear @ center_px])
    size_px = 2 * CROP_PX, 2 * CROP_PX
    large = cv2.warpAffine(image, matrix, size_px, borderMode=cv2.BORDER_REPLICATE)
    crop = cv2.resize(large, (CROP_PX, CROP_PX), interpolation=cv2.INTER_AREA)
    return np.asarray(crop, np.uint8), to_mm
