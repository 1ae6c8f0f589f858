"""Compositing of rendered fruit onto photos of real foliage.

A window's foreground is everything no farther away than its fruit: the fruit, stems, leaves and
tag. Boxes in the photo that the foreground partly covers become ignore regions.
"""

from pathlib import Path

import cv2
import numpy as np

from export.data.segmentation.crops import F32, CropTransform, Window, get_all_boxes, read_window
from fieldcam.types import BoolMask, ImageU8

BEHIND_PX = (5.0, 25.0)
"""How far behind the farthest fruit the foreground extends, in disparity (10 to 50 mm)."""
EDGE_SIGMA_PX = 0.7
GAINS = (0.15, 2.0)
MAX_COVERED_FRACTION = 0.2
"""The covered fraction above which a box in the photo becomes an ignore region."""


def read_foreground(path: Path, rng: np.random.Generator) -> tuple[Window, BoolMask]:
    """Read a rendered shard and its (H, W) foreground mask, which includes all its fruit."""
    window = read_window(path)
    labels = window.labels
    with np.load(path) as shard:
        disparity = shard["disparity"]
    ranges = [
        float(np.nanmedian(disparity[labels == k])) if (labels == k).any() else -np.inf
        for k in range(1, len(window.whole) + 1)
    ]
    if not any(np.isfinite(ranges)):
        return window, np.zeros(labels.shape, bool)
    farthest = min(r for r in ranges if np.isfinite(r))
    foreground = np.nan_to_num(disparity, nan=-np.inf) > farthest - rng.uniform(*BEHIND_PX)
    return window, foreground | (labels > 0)


def paste(
    window: Window, foreground: BoolMask, background: Window, rng: np.random.Generator
) -> Window:
    """Composite a window's foreground onto a photo of the same size."""
    alpha = cv2.GaussianBlur(foreground.astype(np.float32), (0, 0), EDGE_SIGMA_PX)[..., None]
    behind = _match_brightness(background.image, window.image[foreground], rng)
    image = window.image * alpha + behind * (1 - alpha)
    boxes, partly = _split_by_coverage(background.boxes, foreground)
    unknown = np.concatenate([partly, *_split_by_coverage(background.unknown, foreground)])
    return Window(
        np.clip(image, 0, 255).astype(np.uint8),
        window.labels,
        window.whole,
        boxes,
        unknown,
        background.min_labeled_px,
        window.is_calyx,
    )


def _match_brightness(image: ImageU8, foreground: ImageU8, rng: np.random.Generator) -> F32:
    gain = 1.0
    if len(foreground):
        wanted = float(foreground.mean()) * np.exp(rng.normal(-0.2, 0.5))
        gain = float(np.clip(wanted / max(float(image.mean()), 1.0), *GAINS))
    return np.asarray(np.clip(image * np.float32(gain), 0, 255), np.float32)


def _split_by_coverage(boxes: F32, foreground: BoolMask) -> tuple[F32, F32]:
    """Return the uncovered and the partly covered (N, 4) boxes, dropping occluded ones."""
    coverage = np.array(
        [
            foreground[int(y0) : max(int(np.ceil(y1)), int(y0) + 1),
                  int(x0) : max(int(np.ceil(x1)), int(x0) + 1)].mean()
            for x0, y0, x1, y1 in boxes
        ]
    ).reshape(-1)  # fmt: skip
    return boxes[coverage <= MAX_COVERED_FRACTION], boxes[
        (coverage > MAX_COVERED_FRACTION) & (coverage < 0.97)
    ]


def sample_square(window: Window, side: int, rng: np.random.Generator) -> Window:
    """Crop a random square from a photo and resize it to `side`, turning masks into boxes."""
    height, width = window.labels.shape
    source = int(rng.integers(min(side, height, width) // 2, min(2 * side, height, width) + 1))
    x, y = int(rng.integers(0, width - source + 1)), int(rng.integers(0, height - source + 1))
    square = CropTransform(x, y, source, side, 0, False)
    return Window(
        square.apply_to_image(window.image),
        np.zeros((side, side), np.uint8),
        np.zeros((0, side, side), bool),
        *_clip_to_square(
            square.apply_to_boxes(get_all_boxes(window)),
            square.apply_to_boxes(window.unknown),
            side,
        ),
        window.min_labeled_px * side / source,
    )


def _clip_to_square(boxes: F32, unknown: F32, side: int) -> tuple[F32, F32]:
    """Clip boxes to the square, turning heavily clipped ones into ignore regions."""
    both = np.concatenate([boxes, unknown])
    cut = np.clip(both, 0, side)
    area = np.prod(cut[:, 2:] - cut[:, :2], axis=1)
    kept = area / np.prod(both[:, 2:] - both[:, :2], axis=1).clip(1e-6)
    known = np.arange(len(both)) < len(boxes)
    return cut[known & (kept > 0.6)], cut[(area > 0) & ~(known & (kept > 0.6))]
