"""An occlusion model: the visibility of a 3D position in a view, from the view's depth map.

This one model says whether the other views should have shown a detection, whether a missing
fruitlet has fallen, and from which side a hidden one may show.
"""

from collections.abc import Mapping

import numpy as np

from fieldcam.tracking.alignment import Pose
from fieldcam.tracking.tracks import F64, View
from fieldcam.types import DisparityWindow, Floats

DETECTION_RATE = 0.87
"""The probability that a view detects a fruitlet that nothing covers.

On rendered loops, it fell in proportion to the part of the fruitlet that the depth map showed to be
covered.
"""
_SUNFLOWER = np.sqrt(np.linspace(0.02, 0.98, 24)) * np.exp(2.4j * np.arange(24))
_DISK = np.stack([_SUNFLOWER.real, _SUNFLOWER.imag, np.zeros(len(_SUNFLOWER))], axis=1)
"""(24, 3) points that are spread evenly over a unit disk that faces the camera."""


def estimate_miss_probability(
    poses: Mapping[View, Pose], centers_mm: F64, diameter_mm: float, clearance_mm: float
) -> F64:
    """Return the (K,) probability that all of some views would miss a fruitlet at each position.

    Args:
        poses: The views, each with the transform from the positions' frame to its own.
        centers_mm: The (K, 3) positions.
        diameter_mm: The fruitlet's diameter.
        clearance_mm: A surface occludes the fruitlet only if it is more than this far in front of
            the fruitlet's center.
    """
    missed = np.ones(len(centers_mm))
    for view, pose in poses.items():
        visible_fraction = measure_visible_fraction(
            view, pose.apply(centers_mm), diameter_mm, clearance_mm
        )
        missed *= 1 - DETECTION_RATE * visible_fraction
    return missed


def measure_visible_fraction(
    view: View, centers_mm: F64, diameter_mm: float, clearance_mm: float
) -> F64:
    """Return the (K,) fraction of a fruitlet that a view would see unoccluded at each position.

    A pixel without a disparity counts as distant background. Nothing is visible outside the depth
    map, or near a faint detection, which may be the fruitlet.

    Args:
        view: Any view. One without a depth map gives zeros.
        centers_mm: The (K, 3) positions in its camera frame.
        diameter_mm: The fruitlet's diameter.
        clearance_mm: A surface occludes the fruitlet only if it is more than this far in front of
            the fruitlet's center. Use 0 to ask whether the position is visibly empty, and more than
            the radius to keep a fruitlet that is there from occluding itself.
    """
    result = view.result
    camera = result.calibration
    if result.window is None or (centers_mm[:, 2] <= diameter_mm + clearance_mm).any():
        return np.zeros(len(centers_mm))  # No depth map, or a position is too near or behind.
    points_mm = centers_mm[:, None] + _DISK * diameter_mm / 2
    points_px = camera.project(points_mm)
    disparities_px = _sample_disparity(result.window, points_px)
    # A larger disparity is nearer. The negation makes a pixel without a disparity count as visible.
    is_visible = ~(disparities_px > camera.disparity_px(points_mm[..., 2] - clearance_mm))
    reach_px = diameter_mm * camera.px_per_mm(float(centers_mm[:, 2].mean()))
    for faint_px in result.faint_px:
        is_visible &= np.linalg.norm(points_px - faint_px, axis=-1) > reach_px
    return np.asarray(is_visible.mean(axis=1), np.float64)


def _sample_disparity(window: DisparityWindow, positions_px: Floats) -> F64:
    """Return the (...) disparities at (..., 2) image pixels, by the nearest pixel of the window.

    A pixel outside the window gets infinity, which is a surface at the camera, so that whatever is
    there counts as occluded.
    """
    region = window.region
    in_window_px = np.rint(positions_px).astype(int) - (region.x0, region.y0)
    column = in_window_px[..., 0]
    row = in_window_px[..., 1]
    inside = (column >= 0) & (column < region.width) & (row >= 0) & (row < region.height)
    disparities_px = window.disparity_px[
        row.clip(0, region.height - 1), column.clip(0, region.width - 1)
    ]
    return np.where(inside, disparities_px, np.inf)
