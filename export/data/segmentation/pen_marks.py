"""Pen marks like those with which people number fruitlets. They leave the labels as they are."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

import cv2
import numpy as np

from export.data.segmentation.windows import F32, Part, Window, get_all_boxes
from fieldcam.types import ImageU8

INKED_FRACTION = 0.2
GAMMA = 2.2
INKS = {
    (0.04, 0.04, 0.05): 0.6,
    (0.7, 0.07, 0.09): 0.18,
    (0.05, 0.1, 0.55): 0.18,
    (0.05, 0.35, 0.15): 0.04,
}
"""The probability of black, red, blue and green ink, by the RGB fractions that it transmits."""
MARKED_FRACTION, DOT_FRACTION = 0.8, 0.2
DECOYS = 2
"""The marks that land anywhere in a crop, so that ink alone is no evidence of a fruit."""
DECOY_PX = 30.0
SUBPIXEL_BITS = 4
_LINEAR = np.linspace(0, 1, 256, dtype=np.float32) ** GAMMA


def mark_some(windows: Iterable[Window], seed: int) -> Iterator[Window]:
    """Yield the windows, some of them with pen marks."""
    rng = np.random.default_rng(seed)
    for window in windows:
        is_inked = rng.random() < INKED_FRACTION
        yield replace(window, image=add_pen_marks(window, rng)) if is_inked else window


def add_pen_marks(window: Window, rng: np.random.Generator) -> ImageU8:
    """Return a window's image with random strokes or dots of one ink on most of its fruit."""
    shape = window.labels.shape
    coverage = np.zeros(shape, np.float32)
    for number, box in enumerate(get_all_boxes(window), 1):
        if rng.random() > MARKED_FRACTION:
            continue
        mark = _draw_mark(shape, (box[:2] + box[2:]) / 2, float(min(box[2:] - box[:2])), rng)
        if number <= len(window.cores):
            mark *= (window.labels == number) & (window.parts != Part.CALYX)
        coverage = np.maximum(coverage, mark)
    for center_px in rng.uniform(0, shape[::-1], (DECOYS, 2)).astype(np.float32):
        coverage = np.maximum(coverage, _draw_mark(shape, center_px, DECOY_PX, rng))
    opacity = cv2.GaussianBlur(coverage, (0, 0), rng.uniform(0.4, 1.0)) * rng.uniform(0.9, 1.0)
    ink = rng.choice(np.array(list(INKS), np.float32), p=list(INKS.values()))
    light = _LINEAR[window.image] * (1 - opacity[..., None] * (1 - ink))
    return np.asarray(255 * light.clip(0, 1) ** (1 / GAMMA) + 0.5, np.uint8)


def _draw_mark(
    shape: tuple[int, ...], center_px: F32, width_px: float, rng: np.random.Generator
) -> F32:
    """Return the (H, W) coverage of one scribble or dot on a fruit of some width."""
    reach_px = width_px * rng.uniform(0.15, 0.42, 2)
    line_px = width_px * rng.uniform(0.03, 0.17)
    if rng.random() < DOT_FRACTION:
        reach_px *= 0.05
        line_px *= 1.8
    points_px = center_px + rng.normal(0, 0.1 * width_px, 2)
    points_px = points_px + reach_px * rng.uniform(-1, 1, (rng.integers(2, 9), 2))
    path = (points_px * 2**SUBPIXEL_BITS).astype(np.int32)
    mark = np.zeros(shape, np.uint8)
    cv2.polylines(mark, [path], False, 255, max(round(line_px), 1), cv2.LINE_AA, SUBPIXEL_BITS)
    return np.asarray(mark / np.float32(255), np.float32)
