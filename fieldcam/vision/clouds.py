"""Point clouds of fruitlets (paper Section III-E, "Fruitlet Clustering").

Disparity is smoothed and depth edges are removed only within each fruitlet's window.
"""

from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import BoolMask, Calibration, DisparityWindow, FloatMap, Mask, Points, Region

NO_POINTS: Points = np.zeros((0, 3), dtype=np.float32)
FAR_PX = 50.0
"""Unknown disparities are set this far below the others, so that the filter ignores them."""
NEIGHBORS_PX = 2
"""The margin around a mask that the filters use. More distant pixels belong to other surfaces."""


@dataclass(frozen=True, slots=True)
class CloudParameters:
    """Filter settings, using the authors' values where they are known."""

    bilateral_diameter_px: int = 15
    bilateral_color_px: float = 1.0
    bilateral_space_px: float = 10.0
    jump_ratio: float = 0.004
    """The relative depth difference between neighbors that counts as an edge."""
    min_points: int = 60
    max_from_median_mm: float = 20.0
    max_range_iqr_mm: float = 20.0
    """A cloud with a larger interquartile depth range is smeared, and its median is unreliable."""
    max_view_axis: float = 1.0
    """A cloud is smeared if the cosine between its longest axis and the line of sight exceeds this.

    The authors' 0.8 also rejects small fruitlets whose median is accurate to a pixel. 1 disables
    the test.
    """
    grid_mm: float = 1.0


PAPER_CLOUDS = CloudParameters(min_points=100, max_range_iqr_mm=np.inf, max_view_axis=0.8)


@dataclass(frozen=True, slots=True, eq=False)
class FruitletCloud:
    """The visible surface of one fruitlet, which is empty if its depth is unusable."""

    points_mm: Points
    """The points, downsampled to the grid."""
    centroid_mm: tuple[float, float, float] | None
    """The median point before downsampling."""
    known: BoolMask
    """The pixels of the mask's window that have a reliable disparity."""


def compute_cloud(
    mask: Mask,
    window: DisparityWindow,
    calibration: Calibration,
    parameters: CloudParameters | None = None,
) -> FruitletCloud:
    """Compute the points of one fruitlet's visible surface in the camera frame."""
    parameters = parameters or CloudParameters()
    tight = mask.tight
    region = tight.region.expand(NEIGHBORS_PX)
    smooth = filter_bilateral(window.crop_to(region), parameters)
    smooth[find_depth_edges(smooth, parameters.jump_ratio)] = np.nan
    inner = smooth[NEIGHBORS_PX:-NEIGHBORS_PX, NEIGHBORS_PX:-NEIGHBORS_PX]
    inside = np.where(tight.window, inner, np.nan)
    points, pixels = back_project(inside, tight.region, calibration)
    kept = find_inliers(points, parameters)
    known = np.zeros(mask.window.shape, dtype=np.bool_)
    if kept is None:
        return FruitletCloud(NO_POINTS, None, known)
    known[pixels[0][kept] + tight.y0 - mask.y0, pixels[1][kept] + tight.x0 - mask.x0] = True
    x, y, z = (float(v) for v in np.median(points[kept], axis=0))
    return FruitletCloud(downsample(points[kept], parameters.grid_mm), (x, y, z), known)


def filter_bilateral(disparity: FloatMap, parameters: CloudParameters) -> FloatMap:
    """Apply a bilateral filter to an (H, W) disparity map, ignoring unknown pixels."""
    known = np.isfinite(disparity)
    if not known.any():
        return disparity.copy()
    low, high = float(disparity[known].min()), float(disparity[known].max())
    # The filter tabulates its weights over the whole value range, so clip outliers first.
    median = float(np.median(disparity[known]))
    low, high = max(low, median - 2 * FAR_PX), min(high, median + 2 * FAR_PX)
    filled = np.where(known, np.clip(disparity, low, high), low - FAR_PX).astype(np.float32)
    smooth = cv2.bilateralFilter(
        filled,
        parameters.bilateral_diameter_px,
        parameters.bilateral_color_px,
        parameters.bilateral_space_px,
        borderType=cv2.BORDER_REPLICATE,
    )
    return np.where(known, smooth, np.nan).astype(np.float32)


def find_depth_edges(disparity: FloatMap, jump_ratio: float) -> BoolMask:
    """Return an (H, W) mask of depth discontinuities, ignoring unknown neighbors."""
    known = np.isfinite(disparity)
    depth = (1.0 / np.where(known, disparity, 1.0)).astype(np.float32)
    kernel = np.ones((3, 3), np.uint8)
    highest = cv2.dilate(np.where(known, depth, -np.inf).astype(np.float32), kernel)
    lowest = cv2.erode(np.where(known, depth, np.inf).astype(np.float32), kernel)
    jump = np.maximum(np.abs(highest - depth), np.abs(depth - lowest)) / depth
    edges = (known & (jump > jump_ratio)).astype(np.uint8)
    return cv2.morphologyEx(edges, cv2.MORPH_CLOSE, kernel) > 0


def back_project(
    disparity: FloatMap, region: Region, calibration: Calibration
) -> tuple[Points, tuple[npt.NDArray[np.intp], npt.NDArray[np.intp]]]:
    """Return the (N, 3) points in mm of a region's known pixels, with their rows and columns."""
    rows, columns = np.nonzero(disparity > 0)
    positions = np.stack([columns + region.x0, rows + region.y0], axis=1).astype(np.float64)
    range_mm = calibration.range_mm(disparity[rows, columns])
    return calibration.back_project(positions, range_mm).astype(np.float32), (rows, columns)


def find_inliers(points: Points, parameters: CloudParameters) -> BoolMask | None:
    """Return an (N,) mask of the points on one compact surface, or None if there is none."""
    if len(points) < parameters.min_points:
        return None
    median = np.median(points, axis=0)
    near = np.linalg.norm(points - median, axis=1) <= parameters.max_from_median_mm
    if near.sum() < parameters.min_points:
        return None
    quartiles = np.percentile(points[:, 2], [25, 75])
    if quartiles[1] - quartiles[0] > parameters.max_range_iqr_mm:
        return None
    view = median / np.linalg.norm(median)
    _, axes = np.linalg.eigh(np.cov(points[near].T))
    smeared = abs(float(axes[:, -1] @ view)) > parameters.max_view_axis
    return None if smeared else np.asarray(near, dtype=np.bool_)


def downsample(points: Points, grid_mm: float) -> Points:
    """Return the (M, 3) means of the occupied cells of a voxel grid in the camera frame."""
    if len(points) == 0:
        return NO_POINTS
    cells = np.floor(points / grid_mm).astype(np.int64)
    cells -= cells.min(axis=0)
    extent = cells.max(axis=0) + 1
    keys = (cells[:, 0] * extent[1] + cells[:, 1]) * extent[2] + cells[:, 2]
    _, cell, count = np.unique(keys, return_inverse=True, return_counts=True)
    sums = [np.bincount(cell, weights=points[:, axis]) for axis in range(3)]
    return (np.stack(sums, axis=1) / count[:, None]).astype(np.float32)
