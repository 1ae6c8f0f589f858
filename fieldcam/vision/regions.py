"""Which part of the pair to look at, from the tag."""

import math

from fieldcam.values import BEST_RANGE_MM, Calibration, Region, TagPose

REGION_MM = 180.0
"""The side of the search square. A cluster usually hangs within 90 mm of its tag."""
MULTIPLE_PX = 32
MIN_SIDE_PX = 256
SEARCH_FRACTION = 1 / 11
"""The disparity search radius around the tag's disparity, as a fraction of the square's side.

With this value the stereo network sees every square at 352 px, whatever its range. Run time and
memory use are then constant, and fruitlets appear at the size used in training.
"""


def get_tag_region(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return a 180 mm square around the tag at its range, clipped to the image.

    Before clipping, the sides are multiples of 32 px to suit the networks.
    """
    range_mm = tag.range_mm
    if range_mm is None:
        return Region.whole(width_px, height_px)
    return _make_square(tag.center_px, range_mm, calibration, Region.whole(width_px, height_px))


def get_center_region(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the central square for an untagged capture, sized for the best working range."""
    whole = Region.whole(width_px, height_px)
    return _make_square((width_px / 2, height_px / 2), BEST_RANGE_MM[0], calibration, whole)


def compute_search_radius_px(range_mm: float, calibration: Calibration) -> float:
    """Return the disparity search radius around a tag at this range."""
    return SEARCH_FRACTION * _side_px(range_mm, calibration)


def _make_square(
    center_px: tuple[float, float], range_mm: float, calibration: Calibration, whole: Region
) -> Region:
    half = _side_px(range_mm, calibration) // 2
    x, y = round(center_px[0]), round(center_px[1])
    return Region(x - half, y - half, x + half, y + half).intersect(whole)


def _side_px(range_mm: float, calibration: Calibration) -> int:
    side = REGION_MM * calibration.px_per_mm(range_mm)
    return max(math.ceil(side / MULTIPLE_PX) * MULTIPLE_PX, MIN_SIDE_PX)
