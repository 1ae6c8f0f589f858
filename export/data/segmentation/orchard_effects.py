"""Augmentations for what an orchard adds to a photo: pen marks, haze, and sky behind the cluster.

All of them mix linear light, as a lens does, and leave the labels as they are.
"""

import cv2
import numpy as np

from export.data.segmentation.crops import F32, Sample
from fieldcam.types import BoolMask, ImageU8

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


def add_pen_marks(sample: Sample, rng: np.random.Generator) -> ImageU8:
    """Return a crop's image with random strokes or dots of one ink on most of its fruit."""
    side_px = len(sample.image)
    coverage = np.zeros((side_px, side_px), np.float32)
    for index, box in enumerate(sample.boxes[: sample.certain]):
        if rng.random() > MARKED_FRACTION:
            continue
        mark = _draw_mark(side_px, (box[:2] + box[2:]) / 2, float(min(box[2:] - box[:2])), rng)
        if index < len(sample.masks):
            mark *= sample.masks[index, 2] / np.float32(255)
        coverage = np.maximum(coverage, mark)
    for center_px in rng.uniform(0, side_px, (DECOYS, 2)).astype(np.float32):
        coverage = np.maximum(coverage, _draw_mark(side_px, center_px, DECOY_PX, rng))
    opacity = cv2.GaussianBlur(coverage, (0, 0), rng.uniform(0.4, 1.0)) * rng.uniform(0.9, 1.0)
    ink = rng.choice(np.array(list(INKS), np.float32), p=list(INKS.values()))
    return _to_gamma(_LINEAR[sample.image] * (1 - opacity[..., None] * (1 - ink)))


def _draw_mark(side_px: int, center_px: F32, width_px: float, rng: np.random.Generator) -> F32:
    """Return the (side_px, side_px) coverage of one scribble or dot on a fruit of some width."""
    reach_px = width_px * rng.uniform(0.15, 0.42, 2)
    line_px = width_px * rng.uniform(0.03, 0.17)
    if rng.random() < DOT_FRACTION:
        reach_px *= 0.05
        line_px *= 1.8
    points_px = center_px + rng.normal(0, 0.1 * width_px, 2)
    points_px = points_px + reach_px * rng.uniform(-1, 1, (rng.integers(2, 9), 2))
    path = (points_px * 2**SUBPIXEL_BITS).astype(np.int32)
    mark = np.zeros((side_px, side_px), np.uint8)
    cv2.polylines(mark, [path], False, 255, max(round(line_px), 1), cv2.LINE_AA, SUBPIXEL_BITS)
    return np.asarray(mark / np.float32(255), np.float32)


def add_haze(image: ImageU8, rng: np.random.Generator) -> ImageU8:
    """Scatter some of an (H, W, 3) image's light, as dew on the lens does."""
    light = _LINEAR[image]
    reach_px = 2 * int(rng.integers(20, 80)) + 1
    glow = cv2.blur(light, (reach_px, reach_px))
    return _to_gamma(np.asarray(light + rng.uniform(0.05, 0.55) * (glow - light), np.float32))


def add_sky(
    image: ImageU8, boxes: F32, rng: np.random.Generator, foreground: BoolMask | None = None
) -> ImageU8:
    """Cut random patches of sky into an (H, W, 3) image, and underexpose the rest.

    Args:
        image: The RGB image.
        boxes: The (N, 4) boxes of fruit, which the sky leaves alone with a margin for the calyx.
        rng: The source of randomness.
        foreground: The (H, W) mask of whatever else is in front of the sky, which it may touch.
    """
    cells = int(rng.integers(4, 22))
    noise = rng.standard_normal((cells, cells), dtype=np.float32)
    field = cv2.resize(noise, image.shape[1::-1], interpolation=cv2.INTER_CUBIC)
    is_sky = field > rng.uniform(-0.3, 1.0)
    for box in boxes:
        margin_px = 0.4 * (box[2:] - box[:2])
        x0, y0, x1, y1 = np.r_[box[:2] - margin_px, box[2:] + margin_px].clip(0).astype(int)
        is_sky[y0:y1, x0:x1] = False
    if foreground is not None:
        is_sky &= ~foreground
    alpha = cv2.GaussianBlur(is_sky.astype(np.float32), (0, 0), rng.uniform(0.5, 0.9))[..., None]
    sky = rng.uniform(0.6, 1.6) * (1 - rng.random() * np.array([0.55, 0.3, 0], np.float32))
    light = rng.uniform(0.3, 1.0) * _LINEAR[image] * (1 - alpha) + sky * alpha
    return _to_gamma(light + rng.uniform(0, 0.08) * cv2.blur(light, (61, 61)))


def _to_gamma(light: F32) -> ImageU8:
    return np.asarray(255 * light.clip(0, 1) ** (1 / GAMMA) + 0.5, np.uint8)
