"""2D drawing of fruit, leaves, twigs, tag cards and backdrops for synthetic windows.

Objects are sprites with antialiased outlines. Backdrops (foliage, grass, sky and posts) are never
labeled. In daylight they are as sharp and cluttered as the foreground, with pale specks that
resemble small fruit; at night only the flash lights them.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

import cv2
import numpy as np

from export.scenes.drawn_objects import F32, SUBPIXEL_BITS, Color, hsv_to_rgb

SPECK_RADIUS_PX = (1.5, 9.0)
"""Smaller than any labeled fruit in a synthetic window."""


@dataclass(frozen=True, slots=True)
class BackdropStyle:
    """The appearance of one window's backdrop."""

    daylight: bool
    leaf_hue: float
    leaf_saturation: float
    brightness: float
    """The brightness of a directly lit leaf, 0 to 1."""

    @classmethod
    def sample(cls, daylight: bool, leaf_hue: float, rng: np.random.Generator) -> BackdropStyle:
        """Sample a random backdrop style."""
        bright = rng.uniform(0.3, 1.0) if daylight else rng.uniform(0.02, 0.25)
        return cls(daylight, leaf_hue, float(rng.uniform(0.1, 0.6)), float(bright))

    def sample_leaf_color(self, rng: np.random.Generator) -> Color:
        """Sample the color of one leaf, in sun or shade."""
        value = self.brightness * float(np.exp(rng.normal(-0.3, 0.5)))
        hue, pale = self.leaf_hue + rng.normal(0, 12), float(rng.uniform(0.4, 1.3))
        return hsv_to_rgb(hue, float(np.clip(self.leaf_saturation * pale, 0, 1)), min(value, 1.0))


def draw_backdrop(side: int, style: BackdropStyle, rng: np.random.Generator) -> F32:
    """Draw a (side, side, 3) RGB backdrop with values from 0 to 255."""
    image = _draw_base_layer(side, style, rng)
    layers: list[tuple[float, Callable[[F32, BackdropStyle, np.random.Generator], None]]] = [
        (0.7, _paint_foliage), (0.35, _paint_grass), (0.4, _paint_posts), (0.6, _paint_foliage), (0.6, _paint_specks),
    ]  # fmt: skip
    for fraction, layer in layers:
        if rng.random() < fraction:
            layer(image, style, rng)
            image = _blur(image, float(np.exp(rng.uniform(-2.0, 0.9))))
    if style.daylight and rng.random() < 0.4:
        image = _add_haze(image, rng)
    if rng.random() < (0.3 if style.daylight else 0.7):
        image = _blur(image, float(rng.uniform(1.5, 9.0)))
    return image


def _draw_base_layer(side: int, style: BackdropStyle, rng: np.random.Generator) -> F32:
    """Return a smoothly varying base layer in a sky, soil or foliage color."""
    base = style.sample_leaf_color(rng)
    if style.daylight and rng.random() < 0.5:
        base = hsv_to_rgb(rng.uniform(20, 230), rng.uniform(0, 0.25), rng.uniform(0.5, 1.3))
    cells = rng.standard_normal((12, 12, 1), dtype=np.float32) * rng.uniform(0.05, 0.4) + 1.0
    tone = cv2.resize(cells, (side, side), interpolation=cv2.INTER_CUBIC)[..., None]
    return np.asarray(np.clip(base * np.clip(tone, 0.1, 3), 0, 255), np.float32)


def _paint_foliage(image: F32, style: BackdropStyle, rng: np.random.Generator) -> None:
    """Paint many small leaves, with gaps that show the layer behind."""
    side = len(image)
    dense = cv2.resize(rng.random((5, 5), dtype=np.float32), (side, side))
    gap = float(rng.uniform(-0.3, 0.7))
    length = float(np.exp(rng.uniform(np.log(3), np.log(22))))
    count = int(np.clip(rng.uniform(0.3, 2.0) * (side / length) ** 2, 60, 2500))
    for x, y in rng.uniform(0, side, (count, 2)):
        if dense[int(y), int(x)] > gap:
            axes = length * rng.uniform(0.4, 1.3), length * rng.uniform(0.15, 0.6)
            _paint_ellipse(
                image, (x, y), axes, float(rng.uniform(0, 180)), style.sample_leaf_color(rng)
            )


def _paint_grass(image: F32, style: BackdropStyle, rng: np.random.Generator) -> None:
    """Paint blades of grass in the lower part of the image."""
    side = len(image)
    top = int(side * rng.uniform(0.2, 0.9))
    reach = float(rng.uniform(8, 50))
    for _ in range(int(rng.integers(200, 900))):
        x, y = rng.uniform(0, side), rng.uniform(top, side + reach)
        tip = (int(x + rng.normal(0, 0.4) * reach), int(y - reach * rng.uniform(0.4, 1.2)))
        thick = int(rng.integers(1, 3))
        color = style.sample_leaf_color(rng).tolist()
        cv2.line(image, (int(x), int(y)), tip, color, thick, cv2.LINE_AA)


def _paint_posts(image: F32, style: BackdropStyle, rng: np.random.Generator) -> None:
    """Paint trunks, posts and wires."""
    side = len(image)
    for _ in range(int(rng.integers(1, 4))):
        x, lean = rng.uniform(0, side), rng.normal(0, 0.2) * side
        gray = hsv_to_rgb(
            rng.uniform(10, 60), rng.uniform(0, 0.4), style.brightness * rng.uniform(0.3, 1.2)
        )
        ends = (int(x), 0), (int(x + lean), side)
        cv2.line(image, *ends, gray.tolist(), int(rng.uniform(2, 36)), cv2.LINE_AA)
    if rng.random() < 0.5:
        y = rng.uniform(0, side)
        ends = (0, int(y)), (side, int(y + rng.normal(0, 10)))
        cv2.line(image, *ends, style.sample_leaf_color(rng).tolist(), 1, cv2.LINE_AA)


def _paint_specks(image: F32, style: BackdropStyle, rng: np.random.Generator) -> None:
    """Paint distant fruit, flowers and highlights that are too small to be fruitlets."""
    side = len(image)
    for _ in range(int(rng.integers(5, 90))):
        position = tuple(rng.uniform(0, side, 2))
        radius = float(np.exp(rng.uniform(*np.log(SPECK_RADIUS_PX))))
        value = min(style.brightness * float(rng.uniform(0.7, 1.9)), 1.0)
        color = hsv_to_rgb(rng.uniform(-20, 100), rng.uniform(0.0, 0.6), value)
        axes = radius, radius * float(rng.uniform(0.5, 1.0))
        angle = float(rng.uniform(0, 180))
        _paint_ellipse(image, position, axes, angle, color * 0.7)
        lit = position[0] - 0.2 * radius, position[1] - 0.25 * radius
        _paint_ellipse(image, lit, (axes[0] * 0.7, axes[1] * 0.7), angle, color)


def _paint_ellipse(
    image: F32, center: tuple[float, ...], axes: tuple[float, ...], angle: float, color: Color
) -> None:
    unit = 1 << SUBPIXEL_BITS
    fixed_center = (round(center[0] * unit), round(center[1] * unit))
    half = (round(axes[0] * unit), round(axes[1] * unit))
    cv2.ellipse(
        image, fixed_center, half, angle, 0, 360, color.tolist(), -1, cv2.LINE_AA, SUBPIXEL_BITS
    )


def _add_haze(image: F32, rng: np.random.Generator) -> F32:
    """Add veiling glare, which makes the backdrop paler than the foreground."""
    veil = hsv_to_rgb(rng.uniform(40, 230), rng.uniform(0, 0.15), rng.uniform(0.7, 1.0))
    fraction = float(rng.uniform(0.1, 0.6))
    return np.asarray(image * (1 - fraction) + veil * fraction, np.float32)


def _blur(image: F32, sigma: float) -> F32:
    return np.asarray(cv2.GaussianBlur(image, (0, 0), sigma), np.float32)
