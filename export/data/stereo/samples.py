"""Stereo training samples, with subpixel-exact resizing and augmentation.

The augmentation imitates the ways in which two real cameras differ from two rendered ones.
"""

from dataclasses import dataclass, fields, replace
from typing import Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import BoolMask, FloatMap, ImageU8

AGREEMENT_PX = 1.0
"""Ground truth is kept only where the neighboring source pixels agree within this limit."""
MISALIGNED_PX = 0.7
"""The largest vertical error of a drifted calibration, in network input pixels."""


@dataclass(frozen=True, slots=True, eq=False)
class StereoSample:
    """An equally sized pair and its ground truth; right column = left column - disparity."""

    left: ImageU8
    """(h, w, 3) RGB."""
    right: ImageU8
    disparity: FloatMap
    """(h, w) residual disparity in this pair's pixels; NaN where unknown."""
    seen: BoolMask
    """(h, w) mask of left pixels that are not occluded in the right view."""
    decided: BoolMask
    """(h, w) mask of pixels for which `seen` is known."""
    fruit: BoolMask
    """(h, w) mask of fruitlet pixels, whose disparity matters most."""

    def at(self, *index: slice | npt.NDArray[np.intp]) -> Self:
        """Return a sample with the same index applied to every array."""
        return type(self)(*(getattr(self, each.name)[index] for each in fields(self)))


def sample_columns(x: FloatMap, values: FloatMap) -> FloatMap:
    """Sample each row of (h, w) `values` linearly at the clamped (h, w) columns `x`."""
    last = values.shape[1] - 1
    x = np.clip(np.nan_to_num(x), 0, last)
    whole = np.minimum(x.astype(np.intp), last - 1)
    rows = np.arange(values.shape[0])[:, None]
    fraction = x - whole
    found = values[rows, whole] * (1 - fraction) + values[rows, whole + 1] * fraction
    return np.asarray(found, np.float32)


def _interpolation_taps(
    size: int, factor: float, limit: int
) -> tuple[npt.NDArray[np.intp], FloatMap]:
    """Return the lower source index and the interpolation weight for each output pixel."""
    at = np.clip(factor * (np.arange(size) + 0.5) - 0.5, 0, limit - 1.001)
    whole = at.astype(np.intp)
    return whole, (at - whole).astype(np.float32)


def shrink(sample: StereoSample, height: int, width: int) -> StereoSample:
    """Downscale a sample to `height` by `width`, area-averaging the images.

    The center of output pixel u is at factor * (u + 0.5) - 0.5 in both images, so disparities are
    divided by the factor. Ground truth is interpolated at that position from the four surrounding
    pixels, if they agree.
    """
    full_height, full_width = sample.disparity.shape
    factor = full_width / width
    rows, down = _interpolation_taps(height, full_height / height, full_height)
    columns, along = _interpolation_taps(width, factor, full_width)
    corners = [(i, j) for i in (0, 1) for j in (0, 1)]
    around = [sample.at(rows[:, None] + i, columns[None, :] + j) for i, j in corners]
    weights = [
        (down if i else 1 - down)[:, None] * (along if j else 1 - along)[None, :]
        for i, j in corners
    ]
    four = np.stack([each.disparity for each in around])
    spread = four.max(axis=0) - four.min(axis=0)
    mean = np.sum(four * np.stack(weights), axis=0)
    agreed = np.where(spread <= AGREEMENT_PX, mean / factor, np.nan).astype(np.float32)
    seen = np.stack([each.seen for each in around])
    everywhere: BoolMask = np.all(seen, axis=0)
    decided: BoolMask = np.all([each.decided for each in around], axis=0)
    decided &= ~np.any(seen, axis=0) | (everywhere & np.isfinite(agreed))
    return StereoSample(
        _resize_area(sample.left, height, width),
        _resize_area(sample.right, height, width),
        agreed,
        everywhere,
        decided,
        np.all([each.fruit for each in around], axis=0),
    )


def _resize_area(image: ImageU8, height: int, width: int) -> ImageU8:
    return cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA).astype(np.uint8)


def mirror_pair(sample: StereoSample) -> StereoSample:
    """Mirror a pair by swapping the images and flipping each horizontally.

    Pixels that only the right camera saw have no ground truth and unknown visibility. The right
    disparity is found by warping the left one, then refined with two iterations of x = x_right +
    disparity(x).
    """
    width = sample.disparity.shape[1]
    warped = _warp_to_right(np.where(sample.seen, sample.disparity, np.nan))
    columns = np.arange(width, dtype=np.float32)
    refined = warped
    for _ in range(2):
        refined = sample_columns(columns + refined, sample.disparity)
    steady = np.abs(refined - warped) < AGREEMENT_PX
    disparity = np.where(steady, refined, np.nan)
    fruit = sample_columns(columns + refined, sample.fruit.astype(np.float32)) > 0.5
    swapped = StereoSample(sample.right, sample.left, disparity, steady, steady, fruit & steady)
    return swapped.at(slice(None), slice(None, None, -1))


def _warp_to_right(disparity: FloatMap) -> FloatMap:
    """Warp (h, w) disparities to the right view with a z-buffer; NaN marks holes."""
    height, width = disparity.shape
    rows, columns = np.nonzero(np.isfinite(disparity))
    values = disparity[rows, columns]
    targets = np.rint(columns - values).astype(np.intp)
    inside = (targets >= 0) & (targets < width)
    flat = np.full(height * width, -np.inf, np.float32)
    np.maximum.at(flat, rows[inside] * width + targets[inside], values[inside])
    return np.where(np.isfinite(flat), flat, np.nan).reshape(height, width).astype(np.float32)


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
    both = rng.uniform(0.1, 1.2)
    extra = rng.uniform(0, 0.5)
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
    right = sample.right.copy()
    erased = np.zeros((height, width), bool)
    for _ in range(int(rng.integers(1, 3))):
        tall, wide = (int(n) for n in rng.integers(10, max(11, width // 4), 2))
        y, x = int(rng.integers(0, height - tall)), int(rng.integers(0, width - wide))
        right[y : y + tall, x : x + wide] = right.mean(axis=(0, 1))
        erased[y : y + tall, x : x + wide] = True
    columns = np.arange(width) - np.nan_to_num(sample.disparity)
    matched = np.clip(np.rint(columns), 0, width - 1).astype(np.intp)
    occluded = erased[np.arange(height)[:, None], matched] & np.isfinite(sample.disparity)
    return replace(sample, right=right, seen=sample.seen & ~occluded)
