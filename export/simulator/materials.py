"""The colors, gloss and procedural textures of a scene.

Colors are linear RGB reflectances. They vary widely on purpose, from hairy gray-green fruitlets
after bloom to purple ones, and from fresh to dull leaves. Textures use object-fixed coordinates.
"""

from dataclasses import dataclass

import cv2
import numpy as np
import numpy.typing as npt

from export.simulator.meshes import CARD_LENGTH_MM, CARD_MM, F32, MeshPart
from fieldcam.types import TAG_SIZE_MM, Floats, ImageU8
from fieldcam.vision.tags import render_tag_cells

_GREENS = np.array([[0.24, 0.32, 0.14], [0.19, 0.29, 0.08], [0.33, 0.42, 0.24], [0.22, 0.26, 0.19]])
_REDS = np.array([[0.33, 0.11, 0.15], [0.38, 0.20, 0.20], [0.15, 0.07, 0.12], [0.24, 0.18, 0.28]])
_LEAVES = np.array([[0.05, 0.12, 0.03], [0.10, 0.20, 0.04], [0.14, 0.23, 0.08], [0.07, 0.12, 0.08]])
_ANTHERS = np.array(
    [[0.70, 0.25, 0.08], [0.55, 0.30, 0.14], [0.25, 0.12, 0.07], [0.65, 0.45, 0.25]]
)
_TIES = np.array([[0.01, 0.16, 0.22], [0.02, 0.20, 0.12], [0.02, 0.06, 0.30], [0.5, 0.03, 0.12]])
_STICKERS = np.array([[0.9, 0.1, 0.1], [0.95, 0.8, 0.1], [0.05, 0.5, 0.25], [0.95, 0.4, 0.15]])
HAIR = np.array([0.42, 0.43, 0.42], np.float32)
_WOOD = np.array([[0.16, 0.12, 0.09], [0.24, 0.20, 0.16], [0.12, 0.10, 0.09], [0.26, 0.19, 0.12]])
_TILE = 64
_LATTICE = np.random.default_rng(36).random((_TILE, _TILE, _TILE), dtype=np.float32) * 2 - 1
_CELL_PX = 16
_CARD_PX_PER_MM = _CELL_PX * 8 / TAG_SIZE_MM


@dataclass(frozen=True, slots=True, eq=False)
class Style:
    """The appearance shared by all objects in a scene. Colors have the shape (3,)."""

    skin: F32
    blush: F32
    redness: float
    """From 0 for green fruit to 1 for fruit that is mostly blushed."""
    skin_gloss: float
    wool: float
    """From 0 for smooth skin to 1 for the dense hair of young fruitlets."""
    leaf: F32
    leaf_width: float
    leaf_teeth: float
    stem: F32
    wood: F32
    sepal: F32
    anther: F32
    openness: float
    """The typical calyx, from 0 for closed to 1 for bent back."""
    paper: F32
    tie: F32

    @classmethod
    def draw(cls, rng: np.random.Generator) -> Style:
        """Randomly choose the colors and surface traits of a tree's fruit, leaves and wood."""
        wool = rng.uniform(0.2, 1.0)
        green = _mix_palette(rng, _GREENS)
        return cls(
            skin=mix_colors(green, HAIR, 0.2 * wool),
            blush=mix_colors(_mix_palette(rng, _REDS), HAIR, 0.12 * wool),
            redness=float(np.clip(rng.uniform(-0.15, 1.0), 0, 1)),
            skin_gloss=rng.uniform(0.0, 0.3) * (1.1 - wool),
            wool=wool,
            leaf=(_mix_palette(rng, _LEAVES) * rng.uniform(0.8, 1.4)).astype(np.float32),
            leaf_width=rng.uniform(0.4, 0.68),
            leaf_teeth=rng.uniform(0.0, 0.1),
            stem=mix_colors(green * (1.15, 1.1, 0.8), HAIR, rng.uniform(0, 0.5) * wool),
            wood=_mix_palette(rng, _WOOD),
            sepal=mix_colors(green, HAIR * rng.uniform(0.8, 1.2), rng.uniform(0.3, 0.9) * wool),
            anther=_mix_palette(rng, _ANTHERS),
            openness=rng.uniform(0.25, 0.95),
            paper=np.full(3, rng.uniform(0.7, 0.92), np.float32),
            tie=rng.choice(_TIES).astype(np.float32),
        )


def mix_colors(first: Floats, second: Floats, fraction: Floats | float) -> F32:
    """Blend (3,) or (N, 3) colors by a fraction, or by (N,) fractions, of the second."""
    weight = np.asarray(fraction)[..., None]
    return np.asarray(first * (1 - weight) + second * weight, np.float32)


def _mix_palette(rng: np.random.Generator, palette: Floats) -> F32:
    """Return a random (3,) convex mix of a palette, with varied brightness."""
    weights = rng.dirichlet(np.full(len(palette), 0.6))
    return (weights @ palette * rng.uniform(0.75, 1.3)).astype(np.float32)


def jitter_color(rng: np.random.Generator, color: F32, spread: float) -> F32:
    """Return a (3,) color with slightly varied brightness and hue."""
    shift = rng.normal(0, spread, 3) * 0.5 + rng.normal(0, spread)
    return np.clip(color * np.exp(shift), 0.01, 0.95).astype(np.float32)


def smooth_noise(points: F32, period: float) -> F32:
    """Return smooth noise from -1 to 1 at (N, 3) points, with one cell per `period`."""
    from export.simulator.kernels import interpolate_lattice

    return interpolate_lattice(_LATTICE, points / period)


def blocky_noise(points: F32, period: float) -> F32:
    """Return cheap blocky noise from -1 to 1 at (N, 3) points, for fine detail."""
    i = np.floor(points / period).astype(np.int32) & (_TILE - 1)
    return np.asarray(_LATTICE.reshape(-1)[(i[:, 0] * _TILE + i[:, 1]) * _TILE + i[:, 2]])


def tag_image(tag_id: int) -> F32:
    """Return a tag's (H, H) image at `_CELL_PX` pixels per cell, with 1 white and 0 black."""
    white = np.pad(render_tag_cells(tag_id), 1, constant_values=255)
    printed = np.kron(white, np.ones((_CELL_PX, _CELL_PX), np.uint8))
    return np.asarray(printed / 255, np.float32)


def paint_card(tag_id: int) -> F32:
    """Return a card's (H, W, 3) ink from 0 to 1: its tag, number, handwriting and stickers."""
    rng = np.random.default_rng([tag_id, 12])
    tag = tag_image(tag_id)
    width, height = (round(side * _CARD_PX_PER_MM) for side in (CARD_MM, CARD_LENGTH_MM))
    card = np.full((height, width, 3), 255, np.uint8)
    font = cv2.FontFace("sans")
    origin = (width // 2 - 16 * len(str(tag_id)), round(1.35 * width))
    cv2.putText(card, str(tag_id), origin, (25, 25, 35), font, 54)
    strokes = np.cumsum(rng.normal((5, 0), (7, 9), (12, 2)), axis=0) + np.array([0.3, 1.7]) * width
    cv2.polylines(card, [strokes.astype(np.int32)], False, (190, 30, 60), 3, cv2.LINE_AA)
    for _ in range(int(rng.integers(0, 3))):
        center = (rng.uniform((0.12, 1.1), (0.88, 1.8)) * width).astype(int).tolist()
        radius = round(rng.uniform(2.5, 4.5) * _CARD_PX_PER_MM)
        color = rng.choice(_STICKERS)
        cv2.circle(card, center, radius, (255 * color).tolist(), -1, cv2.LINE_AA)
    ink = np.asarray(card / 255, np.float32)
    on_card = slice((width - len(tag)) // 2, (width + len(tag)) // 2)
    ink[on_card, on_card] = tag[..., None]
    return ink


def compute_reflectance(
    albedo: F32, local: F32, part: ImageU8, object_id: npt.NDArray[np.int32],
    style: Style, card: F32,
) -> F32:  # fmt: skip
    """Return the (N, 3) reflectance at ray hits, adding fruit, leaf, bark or tag texture.

    `albedo` is the base color, `local` the position in the object's own frame, and `part` the kind
    of surface. `card` is the result of `paint_card`.
    """
    shifted = local + (object_id % 97)[:, None].astype(np.float32) * np.float32(7.31)
    out = albedo * (1 + 0.10 * smooth_noise(shifted, 2.3))[:, None]
    out *= (1 + 0.05 * blocky_noise(shifted, 0.23))[:, None]
    for kind, paint in _TEXTURES.items():
        chosen = np.flatnonzero(part == kind)
        if len(chosen):
            out[chosen] *= paint(local[chosen], shifted[chosen], style)
    printed = np.flatnonzero(part == MeshPart.TAG)
    if len(printed):
        out[printed] *= _sample_ink(local[printed], card)
    return np.asarray(np.clip(out, 0.0, 1.0), np.float32)


def _skin(local: F32, shifted: F32, style: Style) -> F32:
    """Return (N, 3) color multipliers for fruit skin: pores, blush and fuzz."""
    dots = np.clip(smooth_noise(shifted, 0.7) - 0.62, 0, 1) * 0.8
    patches = 0.12 * smooth_noise(shifted, 5.0)
    felt = style.wool * (0.18 * blocky_noise(shifted, 0.16) + 0.12 * smooth_noise(shifted, 0.45))
    factor = (1 + dots + patches + felt)[:, None] * np.ones(3, np.float32)
    factor[:, 0] += 0.08 * smooth_noise(shifted + 31, 4.0)
    return np.asarray(np.clip(factor, 0.2, 2.0), np.float32)


def _veins(local: F32, shifted: F32, style: Style) -> F32:
    """Return the texture of a pale midrib and side veins on uneven green."""
    side = np.abs(local[:, 1])
    midrib = np.exp(-((side / 0.7) ** 2))
    phase = (local[:, 0] - 0.9 * side) / 6.5
    ridge = np.exp(-(((phase - np.round(phase)) * 6.5 / 0.45) ** 2)) * (side > 0.7)
    patches = 0.12 * smooth_noise(shifted, 9.0) + 0.07 * smooth_noise(shifted, 1.1)
    return np.asarray((1 + 0.5 * midrib + 0.25 * ridge + patches)[:, None] * np.ones(3, np.float32))


def _bark(local: F32, shifted: F32, style: Style) -> F32:
    """Return (N, 3) color multipliers that give bark a rough texture."""
    rough = 0.3 * smooth_noise(shifted, 3.5) + 0.25 * smooth_noise(
        shifted * np.array([1, 1, 3], np.float32), 1.0
    )
    return np.asarray(np.clip(1 + rough, 0.2, 2)[:, None] * np.ones(3, np.float32))


_TEXTURES = {
    MeshPart.FRUIT: _skin,
    MeshPart.SEPAL: _skin,
    MeshPart.LEAF: _veins,
    MeshPart.BARK: _bark,
}


def _sample_ink(local: F32, card: F32) -> F32:
    """Return (N, 3) color multipliers at positions in mm from the tag's center."""
    height, width = card.shape[:2]
    column, row = np.floor(local[:, :2] * _CARD_PX_PER_MM + width / 2).astype(np.int32).T
    return np.asarray(0.06 + 0.94 * card[row.clip(0, height - 1), column.clip(0, width - 1)])


def add_hair(albedo: F32, part: ImageU8, facing: F32, wool: float) -> F32:
    """Lighten (N, 3) reflectances where the line of sight grazes the hair on a fruitlet.

    `facing` holds the (N,) cosines between the surface normal and the line of sight.
    """
    is_hairy = part <= MeshPart.STEM
    return mix_colors(albedo, 1.5 * HAIR, is_hairy * 0.6 * wool * (1 - np.abs(facing)) ** 2)
