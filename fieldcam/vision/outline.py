"""Fruitlet outlines, and the occluders that hide parts of them.

A visible mask ends either at the fruitlet's true edge or at a leaf, stem or other fruitlet in front
of it. Only true edges may be used in a fit. Points are x, y in image pixels, with pixel centers at
integers.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    BoolMask,
    Calibration,
    DisparityWindow,
    FloatMap,
    Floats,
    Instance,
    Mask,
    Region,
)
from fieldcam.vision.clustering import FruitletCloud
from fieldcam.vision.segmentation import is_cut

MIN_COMPONENT_FRACTION = 0.05
"""Smaller components of a mask are specks rather than parts split off by an occluder."""
INSIDE_PX = 1.0
INSIDE_FRACTION = 0.03
"""A fraction of the width that is added to `INSIDE_PX`.

An edge further inside the silhouette than their sum belongs to an occluder.
"""
PROBES_PX = (1.5, 3.0, 4.5)
"""The distances outside the outline at which to probe for occluders."""
MARGIN_PX = 6
CORNER_PX = 3.0
"""The length of true edge that is discarded next to an occluded part."""
TIE_PX = 0.5
"""A neighbor whose disparity is larger by this much is in front of a fruitlet."""
FRONT_MARGIN_PX = 1.0
"""The disparity margin by which an occluder must be in front of the fruitlet's nearest point."""


@dataclass(frozen=True, slots=True, eq=False)
class Outline:
    """Points along the zero contour of a mask's logits."""

    points_px: Floats
    """(N, 2)."""
    outward: Floats
    """(N, 2) outward unit normals."""


def trace_pixel_outline(mask: Mask) -> Floats:
    """Return the paper's outline: the (N, 2) border pixels of the largest component."""
    contours, _ = cv2.findContours(
        mask.window.astype(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE
    )
    if not contours:
        return np.zeros((0, 2))
    largest = max(contours, key=cv2.contourArea)
    return np.asarray(largest.reshape(-1, 2) + np.array([mask.x0, mask.y0]), dtype=np.float64)


def trace_zero_contour(logits: FloatMap, x0: int, y0: int) -> Outline:
    """Trace a mask's subpixel outline, where its (h, w) logits cross zero.

    Crossings are interpolated linearly between pixels. `x0` and `y0` are the window's position in
    the image.
    """
    values = remove_specks(logits)
    down, across = (np.asarray(g, dtype=np.float64) for g in np.gradient(values))
    found = []
    for axis in (0, 1):
        first, second = _neighbor_pairs(values, axis)
        at = np.nonzero((first > 0) != (second > 0))
        fraction = first[at] / (first[at] - second[at])
        step = np.zeros((len(fraction), 2))
        step[:, 1 - axis] = fraction
        points = np.stack([at[1], at[0]], axis=1) + step
        slope = np.stack([_interpolate(g, axis, at, fraction) for g in (across, down)], axis=1)
        found.append((points, -slope))
    points = np.concatenate([p for p, _ in found]) + np.array([x0, y0])
    outward = np.concatenate([o for _, o in found])
    length = np.linalg.norm(outward, axis=1, keepdims=True)
    return Outline(points, outward / np.maximum(length, 1e-9))


def remove_specks(logits: FloatMap) -> Floats:
    """Return (h, w) mask logits with small disconnected blobs turned into background."""
    values = logits.astype(np.float64)
    values[values == 0] = -1e-6
    count, labels = cv2.connectedComponents((values > 0).astype(np.uint8), connectivity=4)
    if count <= 2:
        return values
    areas = np.bincount(np.asarray(labels, np.int32).ravel(), minlength=count)
    specks = np.flatnonzero(areas < MIN_COMPONENT_FRACTION * areas[1:].sum())
    return np.where(np.isin(labels, specks) & (labels > 0), -np.abs(values), values)


def find_true_edge(outline: Outline, instance: Instance, occluders: Mask | None) -> BoolMask:
    """Return an (N,) mask of the outline points that lie on the fruitlet's true edge.

    A point belongs to an occluder instead if it is inside the amodal silhouette, inside the convex
    hull of the visible part, or next to a nearer surface (`occluders`).
    """
    width = 2 * np.sqrt(instance.visible.area_px / np.pi)
    tolerance = INSIDE_PX + INSIDE_FRACTION * width
    is_edge = _depth_in_hull(outline.points_px) <= tolerance
    if instance.whole_logits is not None:
        in_window = outline.points_px - (instance.visible.x0, instance.visible.y0)
        is_edge &= _depth_in(instance.whole_logits, in_window) <= tolerance
    if occluders is not None:
        is_edge &= ~_is_next_to_occluder(outline, occluders)
    is_edge &= _nearest_distance(outline.points_px, outline.points_px[~is_edge]) > CORNER_PX
    return np.asarray(is_edge, dtype=np.bool_)


def find_occluded_arc(outline: Outline, silhouette: Outline) -> Floats:
    """Return the (M, 2) points of a fruitlet's predicted full outline that are hidden.

    These are the points of `silhouette` that are far from the visible `outline`.
    """
    return silhouette.points_px[
        _nearest_distance(silhouette.points_px, outline.points_px) > CORNER_PX
    ]


def get_occluder_region(instance: Instance) -> Region:
    """Return the mask's window with a margin in which to search for occluders."""
    return instance.visible.region.expand(MARGIN_PX)


def _is_next_to_occluder(outline: Outline, occluders: Mask) -> BoolMask:
    """Return whether at least two of three probes outside each point hit an occluder."""
    height, width = occluders.window.shape
    hits = np.zeros(len(outline.points_px), dtype=np.int64)
    for distance in PROBES_PX:
        at = np.rint(outline.points_px + distance * outline.outward).astype(np.int64)
        columns = np.clip(at[:, 0] - occluders.x0, 0, width - 1)
        rows = np.clip(at[:, 1] - occluders.y0, 0, height - 1)
        hits += occluders.window[rows, columns]
    return hits >= 2


def _depth_in(silhouette: FloatMap, points: Floats) -> Floats:
    """Return the distance in pixels of (N, 2) window points inside a silhouette's contour."""
    inside = cv2.copyMakeBorder(
        (silhouette > 0).astype(np.uint8), 1, 1, 1, 1, cv2.BORDER_CONSTANT, value=0
    )
    depth = cv2.distanceTransform(inside, cv2.DIST_L2, cv2.DIST_MASK_5)
    columns = np.clip(np.rint(points[:, 0]).astype(int) + 1, 0, inside.shape[1] - 1)
    rows = np.clip(np.rint(points[:, 1]).astype(int) + 1, 0, inside.shape[0] - 1)
    return np.asarray(depth[rows, columns] - 0.5, dtype=np.float64)


def _depth_in_hull(points: Floats) -> Floats:
    """Return the distance in pixels of each of (N, 2) points inside their convex hull."""
    if len(points) < 3:
        return np.zeros(len(points))
    hull = cv2.convexHull(points.astype(np.float32)).reshape(-1, 2).astype(np.float64)
    along = np.roll(hull, -1, axis=0) - hull
    length = np.linalg.norm(along, axis=1)
    hull = hull[length > 0]
    along = along[length > 0] / length[length > 0, None]
    offset = points[:, None] - hull[None]
    cross = along[None, :, 0] * offset[..., 1] - along[None, :, 1] * offset[..., 0]
    return np.asarray(np.abs(cross).min(axis=1), dtype=np.float64)


def _nearest_distance(points: Floats, others: Floats) -> Floats:
    """Return the distance in pixels from each of (N, 2) points to the nearest of (M, 2) others."""
    if len(points) == 0 or len(others) == 0:
        return np.full(len(points), np.inf)
    squares = (points**2).sum(axis=1)[:, None] + (others**2).sum(axis=1) - 2 * points @ others.T
    return np.asarray(np.sqrt(np.maximum(squares.min(axis=1), 0.0)), dtype=np.float64)


def _neighbor_pairs(values: Floats, axis: int) -> tuple[Floats, Floats]:
    """Return an array without its last and without its first row (axis 0) or column."""
    return (values[:-1], values[1:]) if axis == 0 else (values[:, :-1], values[:, 1:])


def _interpolate(
    values: Floats, axis: int, at: tuple[npt.NDArray[np.intp], ...], fraction: Floats
) -> Floats:
    """Interpolate from the pixels `at` toward their next neighbors along an axis."""
    first, second = _neighbor_pairs(values, axis)
    return np.asarray(first[at] * (1 - fraction) + second[at] * fraction, dtype=np.float64)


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
    """Bundle each detected fruitlet with the depth and occluder data needed to size it."""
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
    """Return a mask of everything that lies in front of the fruitlet `own`.

    This is the `nearer` fruitlets and all other nearer surfaces. `own_px` is the fruitlet's median
    disparity.
    """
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
