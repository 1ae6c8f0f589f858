"""Image quality measurements on which the verdict is based.

They cover exposure, blur, depth coverage and stereo consistency.

Blur is measured on the tag's edges, or on all edges if there is no tag. It is the standard
deviation in pixels in the worst direction, because camera motion blurs only the edges that are
perpendicular to it.

Stereo consistency is measured by matching patches in two dimensions. In a good pair, matches lie on
the same row and further left in the right image. With swapped cameras they lie further right. In
unsynchronized images they are missing, or their row offset grows with disparity. A rotated camera
shifts all of them equally.
"""

import math

import cv2
import numpy as np

from fieldcam.images.grey import as_gray
from fieldcam.values import (
    DisparityWindow,
    Fruitlet,
    ImageU8,
    Region,
    StereoPair,
    TagPose,
)
from fieldcam.vision.judging.evidence import Quality
from fieldcam.vision.judging.eye_matches import match_patches
from fieldcam.vision.judging.sharpness import measure_edge_blur_px, measure_tag_blur_px

CLIPPED = 250
LIT = 100
"""A gray level that flash-lit surfaces reach in a good image and a night sky does not."""
WHITE_QUANTILE = 0.95
MIN_CONTRAST = 15
"""The minimum gray level range of an image that is not blank."""
CENTER_FRACTION = 0.6
"""The fraction of each image side that is evaluated if there is no tag."""


def measure_quality(
    pair: StereoPair,
    region: Region,
    tag: TagPose | None,
    window: DisparityWindow,
    fruitlets: tuple[Fruitlet, ...],
) -> Quality:
    """Measure the quality of a pair. `region` is the area that was searched for fruitlets."""
    left, right = as_gray(pair.left), as_gray(pair.right)
    evaluated = get_central_region(*pair.size_px) if tag is None else region
    around = left[evaluated.slices]
    fruit = _fruit_pixels(left, fruitlets) if fruitlets else None
    # Fruit far behind the target is dark even when the flash works.
    target = tuple(f for f in fruitlets if f.in_target)
    lit = _fruit_pixels(left, target) if target else fruit
    tag_blur = None if tag is None else measure_tag_blur_px(left, tag)
    return Quality(
        fruit_brightness=None if lit is None else float(np.median(lit)),
        white_level=measure_white_level(around),
        right_white_ratio=measure_white_level(right) / max(measure_white_level(left), 1.0),
        clipped_fraction=measure_clipped_fraction(
            around[around >= LIT] if fruit is None else fruit
        ),
        tag_blur_px=tag_blur,
        edge_blur_px=_measure_region_blur_px(around) if tag_blur is None else None,
        depth_fraction=_measure_depth_fraction(window, fruitlets),
        matches=match_patches(left, right, evaluated),
    )


def _measure_region_blur_px(around: ImageU8) -> float | None:
    """Measure edge blur, returning infinity if the image has contrast but no edges."""
    found = measure_edge_blur_px(around)
    if found is not None:
        return found
    dark, light = np.quantile(around, (1 - WHITE_QUANTILE, WHITE_QUANTILE))
    return math.inf if light - dark >= MIN_CONTRAST else None


def get_central_region(width_px: int, height_px: int) -> Region:
    """Return the central region of an image, where the operator aims."""
    x, y = (round(side * (1 - CENTER_FRACTION) / 2) for side in (width_px, height_px))
    return Region(x, y, width_px - x, height_px - y)


def measure_white_level(gray: ImageU8) -> float:
    """Return the 95th percentile of an (H, W) grayscale image."""
    counts = np.cumsum(cv2.calcHist([gray], [0], None, [256], [0, 256]), dtype=np.float64)
    return float(np.searchsorted(counts, WHITE_QUANTILE * counts[-1]))


def measure_clipped_fraction(gray: ImageU8) -> float:
    """Return the fraction of saturated pixels in an array of any shape."""
    return float((gray >= CLIPPED).mean()) if gray.size else 0.0


def _measure_depth_fraction(window: DisparityWindow, fruitlets: tuple[Fruitlet, ...]) -> float:
    depths = [window.crop_to(f.mask.region)[f.mask.window] for f in fruitlets]
    return float(np.isfinite(np.concatenate(depths)).mean()) if depths else 0.0


def _fruit_pixels(image: ImageU8, fruitlets: tuple[Fruitlet, ...]) -> ImageU8:
    parts = [image[f.mask.region.slices][f.mask.window] for f in fruitlets]
    return np.concatenate(parts)
