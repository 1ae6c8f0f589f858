"""The ground truth of a simulated capture."""

import math
from dataclasses import dataclass

import cv2
import numpy as np

from export.simulator.meshes import F32
from export.simulator.render import CameraView, Renderer
from fieldcam.types import BoolMask, Ellipse, FloatMap, Floats, Mask
from fieldcam.types.results import SpanPx

SAME_PX = 0.5
"""Disparities that differ by less belong to one surface."""
NEARER_PX = 1.5
"""An object whose disparity is larger by this much is in front."""


@dataclass(frozen=True, slots=True, eq=False)
class TrueFruitlet:
    """A fruitlet that is at least partly inside the left image."""

    id: int
    """Its ID across days, or -1 if it belongs to another cluster."""
    in_target: bool
    diameter_mm: float
    center_mm: tuple[float, float, float]
    """Its center in the camera frame, behind the visible surface."""
    center_px: tuple[float, float]
    box_px: tuple[float, float, float, float]
    """The box of the visible part, or of the whole silhouette if nothing is visible."""
    visible: Mask
    """The part of `whole` that shows this fruitlet, including any of its own calyx."""
    whole: Mask
    """The silhouette of the body's core, whose minor axis is the diameter."""
    whole_area_px: int
    """The area of the whole silhouette, including any part outside the image."""
    skin_area_px: int
    """The area of `visible` in which the calyx does not hide the body."""
    outline: Ellipse
    """The exact shape of `whole`."""

    @property
    def edges_px(self) -> SpanPx:
        """The ends of the silhouette's minor axis, which an exact operator would mark."""
        (x, y), angle_rad = self.outline.center_px, self.outline.angle_rad - math.pi / 2
        dx, dy = (self.outline.minor_px / 2 * each(angle_rad) for each in (math.cos, math.sin))
        return x - dx, y - dy, x + dx, y + dy

    @property
    def range_mm(self) -> float:
        """The depth of its center."""
        return self.center_mm[2]

    @property
    def visible_fraction(self) -> float:
        """The fraction of its silhouette in which the left image shows its body."""
        return self.skin_area_px / max(self.whole_area_px, 1)


@dataclass(frozen=True, slots=True, eq=False)
class Truth:
    """The ground truth in the rectified left image."""

    tag_id: int
    tag_center_mm: tuple[float, float, float]
    fruitlets: tuple[TrueFruitlet, ...]

    @property
    def target(self) -> tuple[TrueFruitlet, ...]:
        """Fruitlets of the tagged cluster."""
        return tuple(f for f in self.fruitlets if f.in_target)


def compute_truth(renderer: Renderer, left: CameraView) -> Truth:
    """Compute the ground truth of a rendered left image."""
    x, y, z = renderer.pose.apply(renderer.scene.tag_center_mm).tolist()
    return Truth(
        tag_id=renderer.scene.tag_id,
        tag_center_mm=(x, y, z),
        fruitlets=true_fruitlets(renderer, left),
    )


def compute_disparity(renderer: Renderer, view: CameraView) -> FloatMap:
    """Return a view's (h, w) disparity, with NaN where nothing is hit."""
    c = renderer.calibration
    with np.errstate(divide="ignore"):
        found = c.range_mm(view.depth_mm)
    return np.where(np.isfinite(view.depth_mm), found, np.nan).astype(np.float32)


def compute_covisibility(renderer: Renderer, left: CameraView, right: CameraView) -> BoolMask:
    """Return an (h, w) mask of the left pixels that are visible in the right image.

    The right view's depth decides most pixels. Rays are cast only at its edges.
    """
    c = renderer.calibration
    points = renderer.points_mm(left)
    with np.errstate(invalid="ignore"):
        column = (points[..., 0] - c.baseline_mm) / points[..., 2] * c.focal_px + c.cx_px
        inside = (column >= 0) & (column <= c.width_px - 1)
    seen, conclusive = _compare_disparities(
        compute_disparity(renderer, left), compute_disparity(renderer, right), column, right
    )
    undecided = inside & ~conclusive
    seen[undecided] = renderer.is_visible_from(points[undecided], c.baseline_mm)
    return np.asarray(seen & inside)


def _compare_disparities(
    own: FloatMap, others: FloatMap, column: Floats, other: CameraView
) -> tuple[BoolMask, BoolMask]:
    """Return masks of the pixels that the other camera sees, and of where that is certain.

    `own` and `others` are the two views' disparity maps. `column` holds each pixel's x position in
    the other view.
    """
    height, width = others.shape
    start = np.floor(np.nan_to_num(column, nan=-1e6)).astype(np.int64) - other.region.x0
    rows = np.arange(height)[:, None]
    known = (start >= 0) & (start + 1 < width)
    clipped = np.clip(start, 0, width - 2)
    first, second = (np.nan_to_num(others[rows, clipped + k]) for k in (0, 1))
    nearer = np.minimum(first, second) > own + NEARER_PX
    same = (np.abs(first - own) < SAME_PX) & (np.abs(second - own) < SAME_PX)
    return same, np.asarray(known & (same | nearer))


def true_fruitlets(renderer: Renderer, view: CameraView) -> tuple[TrueFruitlet, ...]:
    """Return all fruitlets whose silhouette overlaps the left view."""
    known = []
    for index, fruitlet in enumerate(renderer.scene.fruitlets):
        vertices = renderer.pose.apply(fruitlet.core_mm)
        if vertices[:, 2].min() < 50:
            continue
        projected = renderer.calibration.project(vertices).astype(np.float32)
        outline = np.asarray(cv2.convexHull(projected).reshape(-1, 2), np.float32)
        whole = _fill_polygon(outline, view)
        if whole is None:
            continue
        in_view = whole.region.slices_in(view.region)
        window = whole.window & (view.fruitlet[in_view] == index)
        visible = Mask(whole.x0, whole.y0, window)
        center = renderer.pose.apply(fruitlet.center_mm)
        x, y = renderer.calibration.project(center)
        known.append(
            TrueFruitlet(
                id=fruitlet.id,
                in_target=fruitlet.in_target,
                diameter_mm=fruitlet.diameter_mm,
                center_mm=(float(center[0]), float(center[1]), float(center[2])),
                center_px=(float(x), float(y)),
                box_px=_box(visible if visible.area_px else whole),
                visible=visible,
                whole=whole,
                whole_area_px=round(float(cv2.contourArea(outline))),
                skin_area_px=int((window & view.is_skin[in_view]).sum()),
                outline=_fit_ellipse(outline),
            )
        )
    return tuple(known)


def _fit_ellipse(outline: F32) -> Ellipse:
    center_px, (minor_px, major_px), degrees = cv2.fitEllipse(outline)
    return Ellipse((center_px[0], center_px[1]), major_px, minor_px, math.radians(degrees + 90))


def _fill_polygon(outline: F32, view: CameraView) -> Mask | None:
    """Return the view's pixels whose centers are inside a convex polygon."""
    low = np.maximum(np.floor(outline.min(axis=0)).astype(int), [view.region.x0, view.region.y0])
    high = np.minimum(
        np.ceil(outline.max(axis=0)).astype(int) + 1, [view.region.x1, view.region.y1]
    )
    if np.any(high <= low):
        return None
    rows, columns = np.mgrid[low[1] : high[1], low[0] : high[0]].astype(np.float32)
    ahead = np.roll(outline, -1, axis=0) - outline
    side = ahead[:, 0] * (rows[..., None] - outline[:, 1]) - ahead[:, 1] * (
        columns[..., None] - outline[:, 0]
    )
    inside = np.all(side >= 0, axis=-1) | np.all(side <= 0, axis=-1)
    return Mask(int(low[0]), int(low[1]), inside) if inside.any() else None


def _box(mask: Mask) -> tuple[float, float, float, float]:
    """Return the tight bounding box of a mask as (x0, y0, x1, y1) in pixels."""
    seen = mask.tight.region
    return float(seen.x0), float(seen.y0), float(seen.x1), float(seen.y1)
