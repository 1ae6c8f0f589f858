"""Corners of a tag to a fraction of a pixel, from the grey levels along its edges.

The detector fits lines through whole-pixel edges, so that a tag hanging upright
comes out up to half a pixel too large or too small on every side, which is up to
1 % of its range.
"""

import cv2
import numpy as np

from fieldcam.values import FloatMap, Floats, ImageU8

REACH_PX = 3.0
"""The search distance on either side of a coarse edge."""

MIN_TAG_SIDE_PX = 16 * REACH_PX
"""In smaller tags, the search would cover more than half of the border, which is 1/8 of the side.
"""

STEP_PX = 0.25
PASSES = 2
"""The second pass uses a centered window, which removes the bias of the first."""

MARGIN = 0.12
"""The fraction skipped at each end of an edge, where the adjacent edges distort the gradient."""


def is_refinable(corners_px: Floats) -> bool:
    """Return whether a tag with these (4, 2) corners is large enough to refine."""
    sides_px = np.linalg.norm(corners_px - np.roll(corners_px, 1, axis=0), axis=1)
    return bool(sides_px.min() >= MIN_TAG_SIDE_PX)


def refine_corners(gray: ImageU8, corners_px: Floats) -> Floats:
    """Refine (4, 2) corners by intersecting subpixel edge lines in an (H, W) image.

    The corners are returned unchanged if the tag is small or its edges cannot be traced, such as at
    the image border.
    """
    if not is_refinable(corners_px):
        return corners_px
    patch, origin = _crop_around(gray, corners_px)
    refined = corners_px - origin
    for _ in range(PASSES):
        lines = [_fit_edge(patch, refined[i], refined[(i + 1) % 4]) for i in range(4)]
        crossings = np.array([np.cross(lines[i - 1], lines[i]) for i in range(4)])
        if not (np.isfinite(crossings).all() and (crossings[:, 2] != 0).all()):
            return corners_px
        refined = crossings[:, :2] / crossings[:, 2:]
    moved_px = np.linalg.norm(refined + origin - corners_px, axis=1)
    return refined + origin if moved_px.max() < REACH_PX else corners_px


def _crop_around(gray: ImageU8, corners_px: Floats) -> tuple[FloatMap, Floats]:
    """Return a float32 crop around the tag, and the crop's origin."""
    reach = int(2 * REACH_PX) + 1
    x0, y0 = np.maximum(np.floor(corners_px.min(axis=0)).astype(int) - reach, 0)
    x1, y1 = np.ceil(corners_px.max(axis=0)).astype(int) + reach
    return gray[y0:y1, x0:x1].astype(np.float32), np.array([x0, y0], np.float64)


def _fit_edge(patch: FloatMap, start: Floats, end: Floats) -> Floats:
    """Fit a (3,) homogeneous line to a black-to-white edge, or return NaN if there is none."""
    length_px = float(np.linalg.norm(end - start))
    along = (end - start) / length_px
    outward = np.array([-along[1], along[0]])
    fractions = np.linspace(MARGIN, 1 - MARGIN, max(8, int(length_px)))
    offsets_px = np.arange(-REACH_PX, REACH_PX + STEP_PX, STEP_PX)
    bases = start + fractions[:, None] * (end - start)
    points = bases[:, None, :] + offsets_px[:, None] * outward
    rise = np.diff(_sample(patch, points), axis=1).clip(min=0)
    strength = rise.sum(axis=1)
    with np.errstate(invalid="ignore"):
        edge_px = (rise * (offsets_px[:-1] + STEP_PX / 2)).sum(axis=1) / strength
    return _fit_line(bases + edge_px[:, None] * outward, strength)


def _sample(patch: FloatMap, points: Floats) -> Floats:
    columns, rows = (np.ascontiguousarray(points[..., i], np.float32) for i in range(2))
    sampled = cv2.remap(patch, columns, rows, cv2.INTER_LINEAR)
    return np.asarray(sampled, np.float64)


def _fit_line(points: Floats, strength: Floats) -> Floats:
    """Fit a line to the strong edge points, discarding the worst 20%."""
    clear = strength > np.median(strength) / 2
    if clear.sum() < 4:
        return np.full(3, np.nan)
    line = _total_least_squares(points[clear])
    distances = np.abs(points[clear] @ line[:2] + line[2])
    return _total_least_squares(points[clear][distances <= np.quantile(distances, 0.8)])


def _total_least_squares(points: Floats) -> Floats:
    center = points.mean(axis=0)
    normal = np.linalg.svd(points - center, full_matrices=False)[2][1]
    return np.array([normal[0], normal[1], -normal @ center])
