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
import numpy.typing as npt

from fieldcam.types import Region

F32 = npt.NDArray[np.float32]
Color = npt.NDArray[np.float32]
"""(3,) RGB, 0 to 255."""
SUBPIXEL_BITS = 4
SPECK_RADIUS_PX = (1.5, 9.0)
"""Smaller than any labeled fruit in a synthetic window."""


@dataclass(frozen=True, slots=True, eq=False)
class Sprite:
    """A drawn object with its position, coverage and color."""

    x: int
    y: int
    alpha: F32
    """(h, w) coverage from 0 to 1."""
    color: F32
    """(h, w, 3) 0 to 255."""

    @property
    def region(self) -> Region:
        """The region of the image that the sprite covers."""
        height, width = self.alpha.shape
        return Region(self.x, self.y, self.x + width, self.y + height)


@dataclass(frozen=True, slots=True)
class Light:
    """The direction toward the light, and the fraction of ambient light."""

    x: float
    y: float
    z: float
    ambient: float


def hsv_to_rgb(hue: float, saturation: float, value: float) -> Color:
    """Convert a hue in degrees, and saturation and value from 0 to 1, to (3,) RGB."""
    hsv = np.array([[[hue % 360.0, saturation, value]]], np.float32)
    rgb = cv2.cvtColor(hsv, cv2.COLOR_HSV2RGB)[0, 0] * 255.0
    return np.asarray(np.clip(rgb, 0, 255), dtype=np.float32)


def fill_outline(points: F32, margin: int = 2) -> tuple[int, int, F32]:
    """Rasterize a closed (N, 2) outline; return its corner x, y and antialiased coverage.

    Pixel centers are at integers. The outline is supersampled 4x, so that the 50% coverage line is
    within a few hundredths of a pixel of it.
    """
    low = np.floor(points.min(axis=0)).astype(int) - margin
    high = np.ceil(points.max(axis=0)).astype(int) + margin + 1
    width, height = np.minimum(high - low, 900)
    zoom = 4
    # The center of pixel p has subpixel index zoom * p + (zoom - 1) / 2.
    scaled = (points - low) * zoom + (zoom - 1) / 2
    fixed = np.round(scaled * (1 << SUBPIXEL_BITS)).astype(np.int32)
    canvas = np.zeros((height * zoom, width * zoom), np.uint8)
    cv2.fillPoly(canvas, [fixed], 255, lineType=cv2.LINE_8, shift=SUBPIXEL_BITS)
    # fillPoly includes the whole border, overshooting by half a subpixel, so weight it by half.
    cv2.polylines(canvas, [fixed], True, 128, lineType=cv2.LINE_8, shift=SUBPIXEL_BITS)
    small = cv2.resize(canvas, (int(width), int(height)), interpolation=cv2.INTER_AREA)
    return int(low[0]), int(low[1]), small.astype(np.float32) / 255.0


def _smooth_noise(shape: tuple[int, int], cell: float, rng: np.random.Generator) -> F32:
    """Return (h, w) smooth noise with a standard deviation of about 1."""
    cells = (max(2, int(shape[0] / cell)), max(2, int(shape[1] / cell)))
    small = rng.standard_normal(cells, dtype=np.float32)
    return np.asarray(
        cv2.resize(small, (shape[1], shape[0]), interpolation=cv2.INTER_CUBIC), dtype=np.float32
    )


def _pixel_grid(x: int, y: int, shape: tuple[int, int]) -> tuple[F32, F32]:
    rows, columns = np.mgrid[0 : shape[0], 0 : shape[1]].astype(np.float32)
    return columns + x, rows + y


@dataclass(frozen=True, slots=True)
class FruitStyle:
    """The surface material of one fruit."""

    hue: float
    saturation: float
    value: float
    blush: float
    gloss: float
    roughness: float


def sample_fruit_outline(
    center: tuple[float, float], long: float, short: float, angle: float, rng: np.random.Generator
) -> F32:
    """Sample a (96, 2) slightly irregular ellipse with semi-axes `long` and `short`."""
    rotation = np.linspace(0, 2 * np.pi, 96, endpoint=False)
    radius = np.ones_like(rotation)
    for order in (2, 3, 4, 5):
        size = rng.normal(0, 0.02 / order)
        radius += size * np.cos(order * rotation + rng.uniform(0, 2 * np.pi))
    along, across = radius * long * np.cos(rotation), radius * short * np.sin(rotation)
    x = center[0] + along * np.cos(angle) - across * np.sin(angle)
    y = center[1] + along * np.sin(angle) + across * np.cos(angle)
    return np.stack([x, y], axis=1).astype(np.float32)


def draw_fruit(
    center: tuple[float, float],
    long: float,
    short: float,
    angle: float,
    style: FruitStyle,
    light: Light,
    rng: np.random.Generator,
) -> Sprite:
    """Draw a shaded fruit with skin texture and, usually, a calyx."""
    x, y, alpha = fill_outline(sample_fruit_outline(center, long, short, angle, rng))
    columns, rows = _pixel_grid(x, y, alpha.shape)
    dx, dy = columns - center[0], rows - center[1]
    along = (dx * np.cos(angle) + dy * np.sin(angle)) / long
    across = (-dx * np.sin(angle) + dy * np.cos(angle)) / short
    height = np.sqrt(np.clip(1.0 - along**2 - across**2, 0.0, 1.0))
    # The surface normal follows the gradient of the ellipse, not the radius.
    nx = along * np.cos(angle) - across * np.sin(angle)
    ny = along * np.sin(angle) + across * np.cos(angle)
    lit = np.clip(nx * light.x + ny * light.y + height * light.z, 0, 1)
    rim = rng.uniform(0.45, 0.95)
    shade = light.ambient * (rim + (1 - rim) * height) + (1 - light.ambient) * lit
    base = _draw_skin(alpha.shape, along, across, style, rng)
    color = base * shade[..., None]
    half = np.array([light.x, light.y, light.z + 1.0])
    half /= np.linalg.norm(half)
    glint = np.clip(nx * half[0] + ny * half[1] + height * half[2], 0, 1) ** style.roughness
    color += (style.gloss * 255.0 * glint)[..., None]
    if rng.random() < 0.6:
        _paint_calyx(color, along, across, min(long, short), rng)
    return Sprite(x, y, alpha, np.clip(color, 0, 255).astype(np.float32))


def _draw_skin(
    shape: tuple[int, int], along: F32, across: F32, style: FruitStyle, rng: np.random.Generator
) -> F32:
    base = hsv_to_rgb(style.hue, style.saturation, style.value)
    red = hsv_to_rgb(rng.uniform(-10, 25), min(1.0, style.saturation + 0.25), style.value * 0.9)
    side = rng.uniform(0, 2 * np.pi)
    toward = along * np.cos(side) + across * np.sin(side)
    fraction = np.clip(style.blush * (0.5 + toward + 0.25 * _smooth_noise(shape, 6, rng)), 0, 1)[
        ..., None
    ]
    color = base * (1 - fraction) + red * fraction
    color = color * (1.0 + 0.05 * _smooth_noise(shape, 4, rng)[..., None])
    if rng.random() < 0.5:
        dots = rng.random(shape) < 0.02
        color[dots] = color[dots] * 0.6 + 90.0
    return np.asarray(color, dtype=np.float32)


def _paint_calyx(
    color: F32, along: F32, across: F32, radius: float, rng: np.random.Generator
) -> None:
    """Paint a dark, star-shaped calyx at a random position on the visible side."""
    far, side = rng.uniform(0.1, 0.95), rng.uniform(0, 2 * np.pi)
    px, py = along - far * np.cos(side), across - far * np.sin(side)
    reach = np.hypot(px, py)
    spikes = 1.0 + 0.5 * np.cos(5 * np.arctan2(py, px) + rng.uniform(0, 6))
    size = rng.uniform(0.08, 0.3)
    fraction = np.clip((size * spikes - reach) / (1.5 / max(radius, 4.0)), 0, 1)[..., None]
    tone = hsv_to_rgb(rng.uniform(20, 90), rng.uniform(0.2, 0.6), rng.uniform(0.1, 0.5))
    color *= 1 - fraction
    color += tone * fraction


def _sample_leaf_outline(
    root: tuple[float, float], length: float, width: float, angle: float, rng: np.random.Generator
) -> F32:
    fraction = np.linspace(0, 1, 24)
    profile = np.sin(np.pi * fraction ** rng.uniform(0.7, 1.1)) ** rng.uniform(0.8, 1.2)
    teeth = 1 + rng.uniform(0, 0.08) * np.sin(fraction * rng.uniform(40, 90))
    bend = rng.normal(0, 0.18) * fraction**2
    up = bend + 0.5 * width * profile * teeth * rng.uniform(0.4, 1.0)
    down = bend - 0.5 * width * profile * teeth * rng.uniform(0.4, 1.0)
    along = np.concatenate([fraction, fraction[::-1]]) * length
    across = np.concatenate([up, down[::-1]]) * length
    x = root[0] + along * np.cos(angle) - across * np.sin(angle)
    y = root[1] + along * np.sin(angle) + across * np.cos(angle)
    return np.stack([x, y], axis=1).astype(np.float32)


def draw_leaf(
    root: tuple[float, float], length: float, color: Color, rng: np.random.Generator
) -> Sprite:
    """Draw a leaf with a midrib, side veins, and one half brighter than the other."""
    angle = rng.uniform(0, 2 * np.pi)
    outline = _sample_leaf_outline(root, length, rng.uniform(0.25, 0.75), angle, rng)
    x, y, alpha = fill_outline(outline)
    columns, rows = _pixel_grid(x, y, alpha.shape)
    dx, dy = (columns - root[0]) / length, (rows - root[1]) / length
    along = dx * np.cos(angle) + dy * np.sin(angle)
    across = -dx * np.sin(angle) + dy * np.cos(angle)
    tone = 1.0 + rng.uniform(-0.3, 0.3) * np.tanh(across * 12) + rng.uniform(-0.4, 0.4) * along
    tone += 0.08 * _smooth_noise(alpha.shape, length / 6, rng)
    veins = np.exp(-((across * length / 1.5) ** 2))
    ribs = np.abs(np.sin((along - np.abs(across) * 0.8) * rng.uniform(18, 34))) < 0.12
    tone += rng.uniform(-0.15, 0.35) * veins + rng.uniform(-0.05, 0.12) * ribs
    shaded = color * np.clip(tone, 0.05, 2.0)[..., None]
    return Sprite(x, y, alpha, np.clip(shaded, 0, 255).astype(np.float32))


def draw_twig(points: F32, thickness: float, color: Color, rng: np.random.Generator) -> Sprite:
    """Draw a round stem or twig along an (N, 2) polyline."""
    ahead = np.gradient(points, axis=0)
    normal = np.stack([-ahead[:, 1], ahead[:, 0]], axis=1)
    normal /= np.maximum(np.linalg.norm(normal, axis=1, keepdims=True), 1e-6)
    taper = np.linspace(1.0, rng.uniform(0.6, 1.2), len(points))[:, None] * thickness / 2
    outline = np.concatenate([points + normal * taper, (points - normal * taper)[::-1]])
    x, y, alpha = fill_outline(outline.astype(np.float32))
    depth = cv2.distanceTransform((alpha > 0.5).astype(np.uint8), cv2.DIST_L2, 3)
    tone = 0.55 + 0.6 * np.clip(depth / max(thickness / 2, 1.0), 0, 1)
    tone = tone * (1.0 + 0.12 * _smooth_noise(alpha.shape, 5, rng))
    return Sprite(x, y, alpha, np.clip(color * tone[..., None], 0, 255).astype(np.float32))


def draw_card(center: tuple[float, float], side: float, rng: np.random.Generator) -> Sprite:
    """Draw a white card with a black-and-white grid that resembles a tag."""
    cells = rng.integers(0, 2, (8, 8)).astype(np.float32)
    cells[0], cells[-1], cells[:, 0], cells[:, -1] = 0, 0, 0, 0
    pattern = np.pad(cells, 1, constant_values=1.0)
    texture = cv2.resize(pattern, (160, 160), interpolation=cv2.INTER_NEAREST)
    angle = rng.normal(0, 0.25)
    rotation = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    tilt = np.array([rng.uniform(0.7, 1.0), rng.uniform(0.8, 1.0)])
    square = np.array([[-1, -1], [1, -1], [1, 1], [-1, 1]]) * tilt * side / 2
    corners = (square @ rotation.T + center + rng.normal(0, side * 0.02, (4, 2))).astype(np.float32)
    x, y, alpha = fill_outline(corners)
    source = np.array([[0, 0], [159, 0], [159, 159], [0, 159]], np.float32)
    warp = cv2.getPerspectiveTransform(source, corners - np.array([x, y], np.float32))
    size = (alpha.shape[1], alpha.shape[0])
    drawn = cv2.warpPerspective(texture, warp, size, borderMode=cv2.BORDER_REPLICATE)
    dark, bright = rng.uniform(5, 50), rng.uniform(130, 255)
    value = dark + (bright - dark) * np.asarray(drawn)
    return Sprite(x, y, alpha, np.repeat(value[..., None], 3, axis=2).astype(np.float32))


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
        (0.7, _paint_foliage),
        (0.35, _paint_grass),
        (0.4, _paint_posts),
        (0.6, _paint_foliage),
        (0.6, _paint_specks),
    ]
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
