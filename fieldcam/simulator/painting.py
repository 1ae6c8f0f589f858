"""Paints a hung cluster: balls, a card and flat leaves, in a few milliseconds.

For pictures that stand beside sizes and that no network has to read. Depth and the things
behind the pixels come with the colours, so that whoever sizes knows what hides what.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from fieldcam.simulator.mesh import F32, I32
from fieldcam.simulator.texture import tag_image
from fieldcam.values import TAG_SIZE_MM, Calibration, Floats, ImageU8

NO_BALL = -1
BACKGROUND_MM = 650.0
"""The depth of the background."""
_LEAVES = 60
_LEAF_MM = (14.0, 45.0)
_SKIN, _LEAF, _DARK = (np.array(rgb, np.float32) for rgb in ((150, 186, 92), (58, 92, 40), 14))
_CARD_CELLS = 10
"""The width of the printed tag in cells, including its white border."""


@dataclass(frozen=True, slots=True, eq=False)
class Ball:
    """A fruitlet as a sphere in the camera frame."""

    center_mm: F32
    diameter_mm: float


@dataclass(frozen=True, slots=True, eq=False)
class PaintedView:
    """One camera's painted image, with (h, w) depth and sphere indices."""

    image: ImageU8
    """(h, w, 3)"""
    depth_mm: F32
    ball: I32
    """The index of the visible sphere, or `NO_BALL`."""


def paint(
    balls: Sequence[Ball], corners_mm: Floats, tag_id: int, camera: Calibration, seed: int
) -> PaintedView:
    """Paint spheres and a tag, given in the camera frame, over leaves drawn from `seed`.

    The tag's four corners run clockwise from the upper left.
    """
    shape = camera.height_px, camera.width_px
    canvas = _paint_leaves(camera, seed).copy()
    depth = np.full(shape, BACKGROUND_MM, np.float32)
    seen = np.full(shape, NO_BALL, np.int32)
    _paint_card(canvas, depth, camera, corners_mm, tag_id)
    for index, ball in enumerate(balls):
        _paint_ball(canvas, depth, seen, camera, index, ball)
    return PaintedView(np.clip(canvas, 0, 255).astype(np.uint8), depth, seen)


@lru_cache(maxsize=1)
def _paint_leaves(camera: Calibration, seed: int) -> F32:
    """Paint the (h, w, 3) background, which is distant enough for both cameras to share."""
    rng = np.random.default_rng(seed)
    canvas = np.empty((camera.height_px, camera.width_px, 3), np.float32)
    canvas[:] = _DARK
    px_per_mm = camera.px_per_mm(BACKGROUND_MM)
    for _ in range(_LEAVES):
        center = rng.uniform((0, 0), camera.size_px)
        length = rng.uniform(*_LEAF_MM) * px_per_mm
        color = _LEAF * rng.uniform(0.35, 1.0)
        box = (center.tolist(), (length * 2, length), float(rng.uniform(0, 180)))
        cv2.ellipse(canvas, box, color.tolist(), -1, cv2.LINE_AA)
    return canvas


def _paint_card(
    canvas: F32, depth: F32, camera: Calibration, corners_mm: Floats, tag_id: int
) -> None:
    printed = tag_image(tag_id)
    side = printed.shape[0]
    of_print = np.array([[0, 0], [side, 0], [side, side], [0, side]], np.float32) - 0.5
    onto = cv2.getPerspectiveTransform(of_print, camera.project(corners_mm).astype(np.float32))
    size = camera.size_px
    ink = cv2.warpPerspective(printed, onto, size, flags=cv2.INTER_AREA)
    card = cv2.warpPerspective(np.ones_like(printed), onto, size)
    canvas *= 1 - card[..., None]
    canvas += (225 * ink * card + 12)[..., None] * card[..., None]
    depth[card > 0.5] = float(corners_mm[:, 2].mean())


def _paint_ball(
    canvas: F32, depth: F32, seen: I32, camera: Calibration, index: int, ball: Ball
) -> None:
    x, y = camera.project(ball.center_mm)
    range_mm, radius_mm = float(ball.center_mm[2]), ball.diameter_mm / 2
    radius = radius_mm * camera.px_per_mm(range_mm)
    rows = slice(max(0, int(y - radius)), max(0, int(y + radius) + 2))
    columns = slice(max(0, int(x - radius)), max(0, int(x + radius) + 2))
    part = depth[rows, columns]
    v, u = np.mgrid[rows, columns][:, : part.shape[0], : part.shape[1]]
    across, down = (u - x) / radius, (v - y) / radius
    facing = np.sqrt(np.clip(1 - across**2 - down**2, 0, None)).astype(np.float32)
    front = range_mm - radius_mm * facing
    nearer = (facing > 0) & (front < part)
    part[nearer] = front[nearer]
    seen[rows, columns][nearer] = index
    light = 0.3 + 0.7 * facing + 0.15 * (facing > 0.97)
    canvas[rows, columns][nearer] = (light[..., None] * _SKIN)[nearer]


def card_corners_mm(center_mm: F32, rotation: F32) -> Floats:
    """Return the tag's (4, 3) corners with its white border, clockwise from the upper left."""
    half = TAG_SIZE_MM * _CARD_CELLS / 8 / 2
    corners = np.array([[-1, -1, 0], [1, -1, 0], [1, 1, 0], [-1, 1, 0]], np.float32) * half
    return np.asarray(corners @ rotation.T + center_mm)
