"""Training images in which clusters of real fruit are pasted onto photos of real foliage.

The photos show mature fruit that hangs alone. Fruitlets grow in touching clusters, have sepals, and
are crossed by stalks. This module recolors cut-outs of real fruit and arranges them that way
(copy-paste augmentation, Ghiasi et al. 2021). It also pastes leaves and patches of foliage, so that
the network cannot learn that everything pasted is fruit.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import cv2
import numpy as np

from export.data.segmentation.compositing import remove_covered_labels
from export.data.segmentation.crops import F32, Window, infer_amodal_mask
from export.data.segmentation.sprites import (
    SKIN_PX,
    Color,
    FruitPose,
    FruitStyle,
    Sprite,
    apply_texture,
    draw_fruit,
    draw_leaf,
    draw_patch,
    draw_sepal,
    draw_stalk,
    hsv_to_rgb,
)
from fieldcam.types import BoolMask, ImageU8, Region

WINDOW_PX = 288
RADIUS_PX = (12.0, 42.0)
"""The range of a cluster's mean fruit radius. A 12 mm fruitlet at 440 mm has about 23 px."""
MIN_SKIN_PX = 28
"""A narrower cut-out is too blurred when it is enlarged."""
SKIN_MARGIN = 0.9
"""The fraction of a cut-out's radius that is used, which excludes the background at its rim."""
MIN_VISIBLE_FRACTION = 0.4
"""Pasted fruit often has the color of the leaves, so a smaller part of it can't be recognized."""
Point = tuple[float, float]


def cut_skins(windows: Iterable[Window | None]) -> list[ImageU8]:
    """Cut a (SKIN_PX, SKIN_PX, 3) skin texture from each fruit whose mask is a whole ellipse."""
    skins = []
    for window in filter(None, windows):
        for label in range(1, len(window.whole) + 1):
            mask = (window.labels == label).astype(np.uint8) * 255
            if not mask.any() or not infer_amodal_mask(mask).any():
                continue
            points = np.argwhere(mask)[:, ::-1]
            variances, directions = np.linalg.eigh(np.cov(points.T))
            semi_axes = 2 * np.sqrt(variances)
            if 2 * semi_axes.min() >= MIN_SKIN_PX:
                linear = directions * semi_axes * SKIN_MARGIN / (SKIN_PX / 2)
                shift = points.mean(axis=0) - linear.sum(axis=1) * (SKIN_PX - 1) / 2
                matrix, flags = np.column_stack([linear, shift]), cv2.WARP_INVERSE_MAP
                skin = cv2.warpAffine(
                    window.image, matrix, (SKIN_PX,) * 2, flags=flags | cv2.INTER_CUBIC
                )
                skins.append(np.asarray(skin, np.uint8))
    return skins


@dataclass(slots=True, eq=False)
class Canvas:
    """An image that is being painted from back to front."""

    image: F32
    labels: ImageU8
    front: BoolMask
    """(H, W) mask of the pixels painted over the backdrop."""
    whole: list[BoolMask] = field(default_factory=list)

    @property
    def region(self) -> Region:
        """The region that covers the whole canvas."""
        return Region.whole(self.image.shape[1], self.image.shape[0])

    def paint_shadow(self, sprite: Sprite, dx: int, dy: int, depth: float) -> None:
        """Paint a sprite's drop shadow, offset by (dx, dy) pixels."""
        soft = cv2.GaussianBlur(np.pad(sprite.alpha, 6), (0, 0), 2.5)
        cast = Sprite(sprite.x - 6 + dx, sprite.y - 6 + dy, np.asarray(soft), sprite.color)
        overlap = cast.region.intersect(self.region)
        self.image[overlap.slices] *= (
            1.0 - depth * cast.alpha[overlap.slices_in(cast.region)][..., None]
        )

    def paint(self, sprite: Sprite, fruit: bool = False) -> None:
        """Composite a sprite onto the image, giving it the next label if it is a fruit."""
        overlap = sprite.region.intersect(self.region)
        shown = overlap.slices_in(sprite.region)
        alpha = sprite.alpha[shown]
        area = self.image[overlap.slices]
        area += (sprite.color[shown] - area) * alpha[..., None]
        covered = alpha > 0.5
        if fruit and covered.any():
            outline = np.zeros(self.labels.shape, bool)
            outline[overlap.slices] = covered
            self.whole.append(outline)
        label = len(self.whole) if fruit else 0
        self.labels[overlap.slices][covered] = label
        self.front[overlap.slices] |= covered


def draw_window(rng: np.random.Generator, side_px: int = WINDOW_PX) -> Window:
    """Draw a cluster without any photos, as a test image with exact labels."""
    cells = rng.uniform(0.3, 1.3, (6, 6, 1)) * hsv_to_rgb(100, 0.5, 0.35)
    image = cv2.resize(cells.astype(np.uint8), (side_px, side_px), interpolation=cv2.INTER_CUBIC)
    labels, whole = np.zeros((side_px,) * 2, np.uint8), np.zeros((0, side_px, side_px), bool)
    return paste_clusters(Window(np.asarray(image, np.uint8), labels, whole), (), rng)


def paste_clusters(backdrop: Window, skins: Sequence[ImageU8], rng: np.random.Generator) -> Window:
    """Paste one or two clusters, with leaves and stalks, onto a square photo that has no masks.

    Args:
        backdrop: The photo. Its boxes remain labels unless they are covered.
        skins: Textures from `cut_skins`. Without any, the fruit has plain skin.
        rng: The source of all random choices.
    """
    painter = _Painter(backdrop, skins, rng)
    for _ in range(int(rng.integers(0, 7))):
        painter.paint_leaf_or_patch(painter.sample_point())
    for _ in range(int(rng.integers(0, 4))):
        painter.paint_stalk(painter.sample_point(), painter.sample_point(), rng.uniform(0.1, 0.6))
    for _ in range(int(rng.choice([0, 1, 2], p=[0.02, 0.53, 0.45]))):
        painter.paint_cluster()
    canvas = painter.canvas
    boxes, unknown = remove_covered_labels(backdrop, canvas.front)
    whole = np.array(canvas.whole, bool).reshape(-1, *canvas.labels.shape)
    image = np.clip(canvas.image, 0, 255).astype(np.uint8)
    limits = backdrop.min_labeled_px, MIN_VISIBLE_FRACTION
    return Window(image, canvas.labels, whole, boxes, unknown, *limits)


class _Painter:
    """A canvas with the colors, light and fruit size that all objects on it share."""

    def __init__(
        self, backdrop: Window, skins: Sequence[ImageU8], rng: np.random.Generator
    ) -> None:
        self._backdrop, self._skins, self._rng = backdrop, skins, rng
        image = backdrop.image.astype(np.float32)
        if rng.random() < 0.3:  # A close-up has a background that is out of focus.
            image = np.asarray(cv2.GaussianBlur(image, (0, 0), rng.uniform(0.7, 2.2)), np.float32)
        if rng.random() < 0.3:  # A flash, or the inside of a canopy, leaves it dark.
            image *= rng.uniform(0.25, 0.8)
        shape = backdrop.labels.shape
        self.canvas = Canvas(image, np.zeros(shape, np.uint8), np.zeros(shape, bool))
        self._radius = float(np.exp(rng.uniform(*np.log(RADIUS_PX))))
        self._leaf_color = self._sample_leaf_color()
        green = hsv_to_rgb(rng.uniform(60, 120), rng.uniform(0.3, 0.8), rng.uniform(0.25, 0.75))
        brown = hsv_to_rgb(rng.uniform(0, 45), rng.uniform(0.2, 0.6), rng.uniform(0.15, 0.6))
        self._stalk_color = (green, self._leaf_color, brown)[rng.choice(3, p=[0.5, 0.35, 0.15])]

    def sample_point(self) -> Point:
        """Sample a position on the canvas or just outside it."""
        x, y = self._rng.uniform(-0.1, 1.1, 2) * len(self.canvas.image)
        return float(x), float(y)

    def paint_cluster(self) -> None:
        """Paint one to eight fruit on stalks from a common spur, and what lies in front of them."""
        rng, style = self._rng, self._sample_style()
        centers, radii = self._arrange_fruit(int(rng.integers(1, 9 if self._radius < 28 else 6)))
        heading = rng.uniform(0, 2 * np.pi)
        spur = _move(tuple(centers.mean(axis=0)), self._radius * rng.uniform(0, 4), heading)
        sepal_length = float(
            rng.choice([0.0, rng.uniform(0.2, 0.5), rng.uniform(0.5, 1.5)], p=[0.15, 0.35, 0.5])
        )
        for index in rng.permutation(len(radii)):
            center = float(centers[index, 0]), float(centers[index, 1])
            angle = np.arctan2(spur[1] - center[1], spur[0] - center[0]) + rng.normal(0, 0.5)
            pole = rng.uniform(0.1, 1.0) ** 0.5 * rng.choice([-1, 1], p=[0.35, 0.65])
            pose = FruitPose(center, float(radii[index]), float(angle), float(pole))
            self._paint_fruit(pose, style, spur, sepal_length)
            if rng.random() < 0.12:
                self.paint_leaf_or_patch(_move(center, pose.radius * 2.2, rng.uniform(0, 7)))
        for _ in range(int(rng.integers(0, 4))):
            through = tuple(rng.choice(centers) + rng.normal(0, 0.5 * self._radius, 2))
            heading, reach = rng.uniform(0, np.pi), self._radius * rng.uniform(1.5, 6, 2)
            ends = _move(through, reach[0], heading), _move(through, -reach[1], heading)
            self.paint_stalk(*ends, rng.uniform(0.08, 0.38))

    def paint_stalk(self, start: Point, end: Point, width_radii: float) -> None:
        """Paint a slightly bent stalk whose width is given in mean fruit radii."""
        rng, steps = self._rng, np.linspace(0, 1, 14)[:, None]
        span = np.subtract(end, start)
        if np.hypot(*span) < 3:
            return
        bend = rng.normal(0, 0.08, 2) * np.hypot(*span) * np.sin(np.pi * steps)
        path = (start + span * steps + bend).astype(np.float32)
        color = self._stalk_color * np.float32(rng.uniform(0.6, 1.35))
        self._paint(draw_stalk(path, max(1.5, width_radii * self._radius), color, rng), 0.5)

    def paint_leaf_or_patch(self, at: Point) -> None:
        """Paint something that is not fruit: a drawn leaf, or a piece of the photo's foliage."""
        rng, kind = self._rng, self._rng.random()
        length = float(np.clip(self._radius * rng.uniform(1.5, 5), 25, 170))
        texture = self._sample_foliage() if kind < 0.6 else None
        if texture is not None and kind < 0.25:
            sprite = draw_patch(at, self._radius * rng.uniform(0.6, 1.3), texture, rng)
        else:
            sprite = draw_leaf(
                at, length, self._leaf_color * np.float32(rng.uniform(0.5, 1.4)), rng
            )
            sprite = sprite if texture is None else apply_texture(sprite, texture)
        self._paint(sprite, 0.5)

    def _paint(self, sprite: Sprite, shadow_chance: float, fruit: bool = False) -> None:
        if self._rng.random() < shadow_chance:
            dx, dy = self._rng.integers(-4, 5, 2)
            self.canvas.paint_shadow(sprite, int(dx), int(dy), self._rng.uniform(0.1, 0.6))
        self.canvas.paint(sprite, fruit)

    def _paint_fruit(
        self, pose: FruitPose, style: FruitStyle, spur: Point, sepal_length: float
    ) -> None:
        """Paint a fruit with its stalk and calyx. `sepal_length` is in radii, and 0 for none.

        Short sepals are at the far end from the stalk, as on an apple. Long ones are around the
        stalk, as on a tomato.
        """
        rng = self._rng
        skin = None
        if self._skins and (style.color is None or rng.random() < 0.85):
            skin = self._skins[int(rng.integers(len(self._skins)))]
        reach = abs(pose.pole) * pose.radius * style.elongation
        base, tip = (_move(pose.center, side * reach, pose.angle) for side in (1, -1))
        is_apple = sepal_length < 0.5

        def paint_attachments(in_front: bool) -> None:
            stalk_in_front = pose.pole > 0
            if sepal_length and (stalk_in_front != is_apple) == in_front:
                self._paint_calyx(tip if is_apple else base, sepal_length * pose.radius)
            if stalk_in_front == in_front:
                self.paint_stalk(base, spur, rng.uniform(0.1, 0.26))

        paint_attachments(in_front=False)
        self._paint(draw_fruit(pose, style, skin, rng), 0.6, fruit=True)
        paint_attachments(in_front=True)

    def _paint_calyx(self, root: Point, length_px: float) -> None:
        rng = self._rng
        color, first = self._stalk_color * np.float32(rng.uniform(0.45, 1.15)), rng.uniform(0, 7)
        for angle in first + np.arange(5) * 2 * np.pi / 5 + rng.normal(0, 0.25, 5):
            length = max(3.0, length_px * rng.uniform(0.6, 1.2))
            self._paint(draw_sepal(root, length, angle, color, rng), 0.15)

    def _arrange_fruit(self, count: int) -> tuple[F32, F32]:
        """Return the (N, 2) centers and (N,) radii of fruit that mostly touch or overlap."""
        rng = self._rng
        radii = self._radius * np.clip(rng.lognormal(0, 0.17, count), 0.6, 1.4)
        centers = [tuple(rng.uniform(0.2, 0.8, 2) * len(self.canvas.image))]
        for radius in radii[1:]:
            for _ in range(8):
                other = int(rng.integers(len(centers)))
                gap = (radius + radii[other]) * rng.uniform(0.65, 1.35)
                center = _move(centers[other], gap, rng.uniform(0, 2 * np.pi))
                if np.linalg.norm(np.subtract(centers, center), axis=1).min() > 1.1 * radius:
                    break
            centers.append(center)
        return np.array(centers, np.float32), radii.astype(np.float32)

    def _sample_style(self) -> FruitStyle:
        rng = self._rng

        def strength(chance: float, low: float, high: float) -> float:
            return float(rng.uniform(low, high)) if rng.random() < chance else 0.0

        colors = (
            None,
            hsv_to_rgb(rng.uniform(58, 135), rng.uniform(0.12, 0.8), rng.uniform(0.2, 0.85)),
            self._leaf_color * np.float32(rng.uniform(0.8, 1.5)),
            hsv_to_rgb(rng.uniform(-40, 60), rng.uniform(0.05, 0.85), rng.uniform(0.2, 0.9)),
        )
        light = rng.normal((0, -0.4, 0.8), (0.5, 0.45, 0.15))
        return FruitStyle(
            color=colors[rng.choice(4, p=[0.15, 0.52, 0.25, 0.08])],
            light=(light / np.linalg.norm(light)).astype(np.float32),
            shading=strength(0.7, 0.1, 0.8),
            gloss=strength(0.55, 0.15, 1.0),
            streaks=strength(0.3, 0.25, 0.9),
            blush=strength(0.2, 0.3, 1.0),
            fuzz=strength(0.22, 0.2, 0.9),
            elongation=float(np.clip(rng.lognormal(0.05, 0.11), 0.82, 1.4)),
        )

    def _sample_leaf_color(self) -> Color:
        """Return the color of a green pixel of the backdrop, or a typical leaf color."""
        pixels = self._backdrop.image[::8, ::8].reshape(-1, 3).astype(np.float32)
        green = pixels[(pixels[:, 1] > pixels[:, [0, 2]].max(axis=1) + 5) & (pixels[:, 1] > 45)]
        return self._rng.choice(green) if len(green) else hsv_to_rgb(100, 0.5, 0.4)

    def _sample_foliage(self) -> ImageU8 | None:
        """Return a random square of the backdrop, or None if the one drawn touches a fruit."""
        backdrop = self._backdrop
        side = int(self._rng.integers(20, 80))
        x, y = self._rng.integers(0, len(backdrop.image) - side, 2)
        x0, y0, x1, y1 = np.concatenate([backdrop.boxes, backdrop.unknown]).T
        if ((x0 < x + side) & (x1 > x) & (y0 < y + side) & (y1 > y)).any():
            return None
        return backdrop.image[y : y + side, x : x + side]


def _move(point: Sequence[float], distance: float, angle: float) -> Point:
    return float(point[0] + distance * np.cos(angle)), float(point[1] + distance * np.sin(angle))
