"""Sprites of fruit, sepals, stalks and leaves, from which `clusters` composes training images.

Every outline is analytic and antialiased, so the labels are exact. A fruit's skin is a real cut-out
that is mapped onto its outline, which keeps the teacher's edge errors out of these labels.
"""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import ImageU8, Region

F32 = npt.NDArray[np.float32]
Color = npt.NDArray[np.float32]
"""(3,) RGB, 0 to 255."""
SUBPIXEL_BITS = 4
SKIN_PX = 64
"""The side of a skin texture, in which the fruit fills the inscribed circle."""
_LUMINANCE = np.array([0.3, 0.59, 0.11], np.float32)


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


@dataclass(frozen=True, slots=True, eq=False)
class FruitStyle:
    """The appearance that the fruit of one cluster shares. Strengths range from 0 to 1."""

    color: Color | None
    """The mean color, or None to keep that of the cut-out."""
    light: F32
    """The (3,) unit vector toward the light, with x right, y down and z toward the camera."""
    shading: float
    """The strength of the shading that is added to the cut-out's own."""
    gloss: float
    streaks: float
    blush: float
    fuzz: float
    elongation: float
    """The length along the stalk's axis, divided by the width."""


@dataclass(frozen=True, slots=True)
class FruitPose:
    """The position of a fruit in the image, in pixels."""

    center: tuple[float, float]
    radius: float
    angle: float
    """The direction from the center to the stalk's end of the fruit, in radians."""
    pole: float
    """The distance of the stalk's base from the center in radii, negative if it is behind."""


def draw_fruit(
    pose: FruitPose, style: FruitStyle, skin: ImageU8 | None, rng: np.random.Generator
) -> Sprite:
    """Draw a fruit with a (SKIN_PX, SKIN_PX, 3) skin texture, or with plain skin if it is None."""
    turn = np.linspace(0, 2 * np.pi, 96, endpoint=False)
    bumps = 1 + sum(
        rng.normal(0, 0.03 / k) * np.cos(k * turn + rng.uniform(0, 7)) for k in (3, 4, 5)
    )
    length = pose.radius * style.elongation * float(rng.uniform(0.95, 1.05))
    cos, sin = np.cos(pose.angle), np.sin(pose.angle)
    axes = np.array([[length * cos, length * sin], [-pose.radius * sin, pose.radius * cos]])
    outline = np.stack([bumps * np.cos(turn), bumps * np.sin(turn)], axis=1) @ axes + pose.center
    x, y, alpha = fill_outline(outline.astype(np.float32))
    offsets = np.stack(_pixel_grid(x, y, alpha.shape), axis=-1) - np.array(pose.center, np.float32)
    along, across = np.moveaxis(offsets @ np.linalg.inv(axes).astype(np.float32), -1, 0)
    height = np.sqrt(np.clip(1 - along**2 - across**2, 0, 1))
    normals = np.stack([along * cos - across * sin, along * sin + across * cos, height], axis=-1)
    color = _map_skin(skin, along, across, style, rng)
    color = _add_markings(color, along, across, pose.pole, style, rng)
    color = _add_lighting(color, normals.astype(np.float32), style, skin is None, rng)
    return Sprite(x, y, alpha, np.clip(color, 0, 255).astype(np.float32))


def _map_skin(
    skin: ImageU8 | None, along: F32, across: F32, style: FruitStyle, rng: np.random.Generator
) -> F32:
    """Return the (h, w, 3) skin color at positions given in radii from the fruit's center."""
    if skin is None:
        tone = 1 + 0.04 * _smooth_noise(along.shape, 5, rng)
        return tone[..., None] * (hsv_to_rgb(90, 0.5, 0.6) if style.color is None else style.color)
    reach = np.maximum(np.hypot(along, across), 1)  # Bumps in the outline repeat the skin's rim.
    center = (SKIN_PX - 1) / 2
    turned = np.ascontiguousarray(np.rot90(skin, int(rng.integers(4))))
    maps = ((each / reach * center + center).astype(np.float32) for each in (along, across))
    color = cv2.remap(turned, next(maps), next(maps), cv2.INTER_LINEAR).astype(np.float32)
    if style.color is None:
        return color
    luminance = color @ _LUMINANCE
    tone = (luminance / max(float(luminance.mean()), 1.0)) ** float(rng.uniform(0.5, 1.1))
    return np.asarray(tone[..., None] * style.color * rng.uniform(0.8, 1.15), np.float32)


def _add_markings(
    color: F32, along: F32, across: F32, pole: float, style: FruitStyle, rng: np.random.Generator
) -> F32:
    """Add dark streaks that radiate from the stalk, a red blush and pale lenticels."""
    shape = along.shape[0], along.shape[1]
    if style.streaks:
        from_pole = along - abs(pole), across
        meridian = np.arctan2(from_pole[1], from_pole[0]) + 0.1 * _smooth_noise(shape, 6, rng)
        bands = 0.5 + 0.5 * np.sin(meridian * int(rng.integers(5, 16)))
        shoulder = np.exp(-((np.hypot(*from_pole) / rng.uniform(0.7, 1.8)) ** 2))
        darkening = style.streaks * shoulder * (0.35 + 0.65 * bands)
        color = color * (1 - darkening[..., None] * np.array([0.75, 0.55, 0.75], np.float32))
    if style.blush:
        side = rng.uniform(0, 2 * np.pi)
        toward = along * np.cos(side) + across * np.sin(side) + 0.25 * _smooth_noise(shape, 6, rng)
        weight = np.clip(style.blush * (0.5 + toward), 0, 1)[..., None]
        red = hsv_to_rgb(rng.uniform(-12, 25), rng.uniform(0.4, 0.8), 1.0) / 200
        color = color * (1 - weight) + (color @ _LUMINANCE)[..., None] * red * weight
    if rng.random() < 0.2:
        color = color + 45 * (rng.random((*shape, 1)) < 0.015)
    return np.asarray(color, np.float32)


def _add_lighting(
    color: F32, normals: F32, style: FruitStyle, is_plain: bool, rng: np.random.Generator
) -> F32:
    """Add shading, highlights and the pale rim of hairy skin, given (h, w, 3) surface normals."""
    shape, height = (color.shape[0], color.shape[1]), normals[..., 2]
    shading = max(style.shading, 0.5) if is_plain else style.shading
    lit = 0.6 * np.clip(normals @ style.light, 0, 1) + 0.4 * height
    color = color * (1 + shading * (1.25 * lit - 0.85))[..., None]
    for _ in range(int(rng.integers(1, 4)) if style.gloss else 0):
        half = style.light + np.array([0, 0, 1]) + rng.normal(0, 0.25, 3)
        facing = np.clip(normals @ (half / np.linalg.norm(half)).astype(np.float32), 0, 1)
        glint = facing ** float(np.exp(rng.uniform(2.5, 6))) * style.gloss * rng.uniform(0.3, 1.2)
        glint = np.clip(glint * (1 + 0.2 * _smooth_noise(shape, 3, rng)), 0, 1)[..., None]
        color = color + (255 - color) * glint
    if style.fuzz:
        hairs = style.fuzz * (0.1 + 0.6 * (1 - height) ** 2) * rng.uniform(0.3, 1.7, shape)
        weight = np.clip(hairs, 0, 1).astype(np.float32)[..., None]
        color = color + (float(color.mean()) * 1.2 + 40 - color) * weight
    return np.asarray(color, np.float32)


def draw_sepal(
    root: tuple[float, float], length: float, angle: float, color: Color, rng: np.random.Generator
) -> Sprite:
    """Draw a narrow, curled sepal that tapers from its root to a point."""
    steps = np.linspace(0, 1, 8)
    heading = angle + rng.normal(0, 0.7) * steps**2
    ahead = np.stack([np.cos(heading), np.sin(heading)], axis=1)
    spine = root + (np.cumsum(ahead, axis=0) - ahead[0]) * length / 7
    half_width = max(0.8, length * rng.uniform(0.06, 0.16)) * (1 - steps**1.5)
    side = ahead[:, ::-1] * (-1, 1) * half_width[:, None]
    x, y, alpha = fill_outline(np.concatenate([spine + side, (spine - side)[::-1]]).astype("f4"))
    tone = rng.uniform(0.6, 1.3) + 0.15 * _smooth_noise(alpha.shape, 4, rng)
    return Sprite(x, y, alpha, np.clip(color * tone[..., None], 0, 255).astype(np.float32))


def draw_patch(
    center: tuple[float, float], radius: float, texture: ImageU8, rng: np.random.Generator
) -> Sprite:
    """Cut a roundish patch from an (H, W, 3) texture, as an object that is pasted but not fruit."""
    turn = np.linspace(0, 2 * np.pi, 48, endpoint=False)
    roughness = rng.uniform(0.05, 0.3)
    bumps = sum(
        rng.normal(0, roughness / k) * np.cos(k * turn + rng.uniform(0, 7)) for k in range(2, 9)
    )
    outline = np.stack([np.cos(turn), np.sin(turn)], axis=1) * radius * np.exp(bumps)[:, None]
    x, y, alpha = fill_outline((outline + center).astype(np.float32))
    return apply_texture(Sprite(x, y, alpha, np.zeros((*alpha.shape, 3), np.float32)), texture)


def apply_texture(sprite: Sprite, texture: ImageU8) -> Sprite:
    """Replace a sprite's color with an (H, W, 3) texture that is stretched over it."""
    color = cv2.resize(texture, sprite.alpha.shape[::-1], interpolation=cv2.INTER_LINEAR)
    return Sprite(sprite.x, sprite.y, sprite.alpha, color.astype(np.float32))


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


def draw_stalk(points: F32, thickness: float, color: Color, rng: np.random.Generator) -> Sprite:
    """Draw a round stalk or twig along an (N, 2) polyline."""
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
