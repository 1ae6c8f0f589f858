"""What two real eyes do differently from two rendered ones."""

from dataclasses import replace

import cv2
import numpy as np

from export.stereo.sample import StereoSample
from fieldcam.types import ImageU8

MISALIGNED_PX = 0.7
"""The largest vertical error of a drifted calibration, in network input pixels."""


def augment_sample(sample: StereoSample, rng: np.random.Generator) -> StereoSample:
    """Apply random lighting, blur, noise, a vertical shift and erased patches."""
    curve = _ToneCurve(rng, 1.0)
    left, right = curve.apply(sample.left), curve.apply(sample.right)
    if rng.random() < 0.7:
        left = _ToneCurve(rng, 0.25).apply(left)
    if rng.random() < 0.5:
        right = _shift_down(right, float(rng.uniform(-MISALIGNED_PX, MISALIGNED_PX)))
    left, right = _soften(left, right, rng)
    left, right = _add_noise(left, right, rng)
    changed = replace(sample, left=left, right=right)
    return _erase_patches(changed, rng) if rng.random() < 0.4 else changed


class _ToneCurve:
    """A lookup table that combines random gamma, channel gains, contrast and offset."""

    def __init__(self, rng: np.random.Generator, strength: float) -> None:
        gamma = np.exp(strength * rng.normal(0, 0.2))
        gain = np.exp(strength * (rng.normal(0, 0.25) + rng.normal(0, 0.07, 3)))
        contrast = np.exp(strength * rng.normal(0, 0.15))
        offset = strength * rng.normal(0, 10)
        tone = 255 * (np.arange(256)[:, None] / 255) ** gamma * gain
        table = (tone - 100) * contrast + 100 + offset
        self._table = np.clip(table, 0, 255).astype(np.uint8)[None]

    def apply(self, image: ImageU8) -> ImageU8:
        return cv2.LUT(image, self._table).astype(np.uint8)


def _shift_down(image: ImageU8, rows: float) -> ImageU8:
    height, width = image.shape[:2]
    move = np.array([[1, 0, 0], [0, 1, rows]], np.float64)
    moved = cv2.warpAffine(
        image, move, (width, height), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE
    )
    return moved.astype(np.uint8)


def _soften(left: ImageU8, right: ImageU8, rng: np.random.Generator) -> tuple[ImageU8, ImageU8]:
    if rng.random() > 0.4:
        return left, right
    both, extra = rng.uniform(0.1, 1.2), rng.uniform(0, 0.5)
    return _blur(left, both), _blur(right, both + extra)


def _blur(image: ImageU8, sigma: float) -> ImageU8:
    return cv2.GaussianBlur(image, (0, 0), sigma).astype(np.uint8)


def _add_noise(left: ImageU8, right: ImageU8, rng: np.random.Generator) -> tuple[ImageU8, ImageU8]:
    sigma = abs(rng.normal(0, 3.5))
    noisy = [
        np.clip(image + sigma * rng.standard_normal(image.shape, np.float32) + 0.5, 0, 255)
        for image in (left, right)
    ]
    return noisy[0].astype(np.uint8), noisy[1].astype(np.uint8)


def _erase_patches(sample: StereoSample, rng: np.random.Generator) -> StereoSample:
    """Fill patches of the right image with one color and mark their matches as occluded."""
    height, width = sample.disparity.shape
    right, erased = sample.right.copy(), np.zeros((height, width), bool)
    for _ in range(int(rng.integers(1, 3))):
        tall, wide = (int(n) for n in rng.integers(10, max(11, width // 4), 2))
        y, x = int(rng.integers(0, height - tall)), int(rng.integers(0, width - wide))
        right[y : y + tall, x : x + wide] = right.mean(axis=(0, 1))
        erased[y : y + tall, x : x + wide] = True
    columns = np.arange(width) - np.nan_to_num(sample.disparity)
    matched = np.clip(np.rint(columns), 0, width - 1).astype(np.intp)
    occluded = erased[np.arange(height)[:, None], matched] & np.isfinite(sample.disparity)
    return replace(sample, right=right, seen=sample.seen & ~occluded)
