"""Which part of the pair to look at, from the tag."""

import math

from fieldcam.values import BEST_RANGE_MM, Calibration, Region, TagPose

REGION_MM = 180.0
"""Side of the square around the tag: its cluster mostly hangs within 90 mm of it."""
MULTIPLE_PX = 32
MIN_SIDE_PX = 256
SEARCH_SHARE = 1 / 11
"""Disparities are looked for this share of the square's side around the tag's.

The stereo network sees each square with 352 px a side then, near or far: it takes the same time for
all, holds memory for one size, and finds fruitlets as large as it learnt them.
"""


def around_tag(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """A square of 180 mm at the tag's range around the tag, clipped to the image.

    Its sides are multiples of 32 px before clipping, as the networks like them.
    """
    range_mm = tag.range_mm
    if range_mm is None:
        return Region.whole(width_px, height_px)
    return _square(tag.center_px, range_mm, calibration, Region.whole(width_px, height_px))


def in_the_middle(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Where the cluster is that a picture without a tag is of, as large as from the best range."""
    whole = Region.whole(width_px, height_px)
    return _square((width_px / 2, height_px / 2), BEST_RANGE_MM[0], calibration, whole)


def search_px(range_mm: float, calibration: Calibration) -> float:
    """How far from the disparity of a tag at this range others are looked for."""
    return SEARCH_SHARE * _side_px(range_mm, calibration)


def _square(
    center_px: tuple[float, float], range_mm: float, calibration: Calibration, whole: Region
) -> Region:
    half = _side_px(range_mm, calibration) // 2
    x, y = round(center_px[0]), round(center_px[1])
    return Region(x - half, y - half, x + half, y + half).overlap(whole)


def _side_px(range_mm: float, calibration: Calibration) -> int:
    side = REGION_MM * calibration.px_per_mm(range_mm)
    return max(math.ceil(side / MULTIPLE_PX) * MULTIPLE_PX, MIN_SIDE_PX)
