"""What is known of each fruitlet apart from its mask, above all what lies in front of it."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.values import BoolMask, Calibration, DisparityWindow, Instance, Mask
from fieldcam.vision.clouds import FruitletCloud
from fieldcam.vision.segmentation import is_cut
from fieldcam.vision.sizing.outline import get_occluder_region

TIE_PX = 0.5
"""A neighbor whose disparity is larger by this much is in front of a fruitlet."""
FRONT_MARGIN_PX = 1.0
"""The disparity margin by which an occluder must be in front of the fruitlet's nearest point."""


@dataclass(frozen=True, slots=True, eq=False)
class Observation:
    """All inputs needed to size one fruitlet."""

    instance: Instance
    window: DisparityWindow
    calibration: Calibration
    known: BoolMask
    """The pixels of the mask's window that have a reliable disparity."""
    occluders: Mask
    """The pixels around the fruitlet that belong to nearer objects."""
    is_cut: bool
    """Whether the mask touches the border of the searched region."""


def build_observations(
    instances: Sequence[Instance],
    clouds: Sequence[FruitletCloud],
    window: DisparityWindow,
    calibration: Calibration,
) -> list[Observation]:
    """Build an observation for each instance and its point cloud."""
    disparities_px = [
        _median_disparity(i, cloud, window) for i, cloud in zip(instances, clouds, strict=True)
    ]
    found = []
    for own, cloud, own_px in zip(instances, clouds, disparities_px, strict=True):
        # If either depth is unknown, each fruitlet is treated as occluding the other.
        nearer = [
            other
            for other, disparity_px in zip(instances, disparities_px, strict=True)
            if other is not own and not disparity_px <= own_px + TIE_PX
        ]
        occluders = _find_occluders(own, own_px, nearer, window, calibration)
        cut = is_cut(own, window.region)
        found.append(Observation(own, window, calibration, cloud.known, occluders, cut))
    return found


def _median_disparity(instance: Instance, cloud: FruitletCloud, window: DisparityWindow) -> float:
    """Return the median raw disparity of an instance's reliable pixels, or NaN if none."""
    values = window.crop_to(instance.visible.region)[cloud.known]
    values = values[np.isfinite(values)]
    return float(np.median(values)) if values.size else math.nan


def _find_occluders(
    own: Instance,
    own_px: float,
    nearer: Sequence[Instance],
    window: DisparityWindow,
    calibration: Calibration,
) -> Mask:
    """Return a mask of the nearer fruitlets and all other nearer surfaces."""
    region = get_occluder_region(own)
    front_px = _front_disparity(own.visible.area_px, own_px, calibration)
    blocked = window.crop_to(region) > front_px + FRONT_MARGIN_PX
    for other in nearer:
        blocked |= other.visible.crop_to(region)
    return Mask(region.x0, region.y0, blocked)


def _front_disparity(area_px: int, disparity_px: float, calibration: Calibration) -> float:
    """Return the disparity of the nearest point of a sphere with this projected area.

    Half of its visible surface lies more than 0.7 radii in front of its center.
    """
    range_mm = calibration.range_mm(disparity_px)
    radius_mm = math.sqrt(area_px / math.pi) / calibration.px_per_mm(range_mm)
    return calibration.disparity_px(range_mm - (1 - math.sqrt(0.5)) * radius_mm)
