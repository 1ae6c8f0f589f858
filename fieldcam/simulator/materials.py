"""The colors, gloss and procedural textures of a scene.

Colors are linear RGB reflectances. They vary widely on purpose, from fuzzy gray-green fruitlets
after bloom to red ones, and from fresh to dull leaves. Textures use object-fixed coordinates.
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fieldcam.simulator.meshes import F32, MeshPart
from fieldcam.types import TAG_SIZE_MM, Floats, ImageU8
from fieldcam.vision.tags import render_tag_cells

_GREENS = np.array([[0.34, 0.42, 0.20], [0.22, 0.33, 0.10], [0.45, 0.50, 0.28], [0.30, 0.36, 0.24]])
_REDS = np.array([[0.42, 0.12, 0.10], [0.50, 0.24, 0.16], [0.30, 0.08, 0.09], [0.48, 0.34, 0.16]])
_LEAVES = np.array([[0.10, 0.20, 0.05], [0.16, 0.28, 0.08], [0.22, 0.34, 0.12], [0.12, 0.18, 0.10]])
_WOOD = np.array([[0.16, 0.12, 0.09], [0.24, 0.20, 0.16], [0.12, 0.10, 0.09], [0.26, 0.19, 0.12]])
_TILE = 64
_LATTICE = np.random.default_rng(36).random((_TILE, _TILE, _TILE), dtype=np.float32) * 2 - 1
_CELL_PX = 16


@dataclass(frozen=True, slots=True, eq=False)
class Style:
    """The appearance shared by all objects in a scene."""

    skin: F32
    """(3, 3): reflectance at the stem end, the equator and the calyx end."""
    skin_spread: float
    skin_gloss: float
    wool: float
    """From 0 for smooth skin to 1 for the fuzz of young fruitlets."""
    leaf: F32
    leaf_width: float
    leaf_teeth: float
    stem: F32
    wood: F32
    sepal: F32
    sepal_spread: float
    paper: F32
    dirt: float

    @classmethod
    def draw(cls, rng: np.random.Generator) -> Style:
        """Randomly choose the colors and surface traits of a tree's fruit, leaves and wood."""
        green = _mix_palette(rng, _GREENS)
        blush = _mix_palette(rng, _REDS)
        redness = float(
            rng.choice([0.0, rng.uniform(0, 0.35), rng.uniform(0.3, 1.0)], p=[0.45, 0.35, 0.2])
        )
        calyx_end = green * (1 - 0.6 * redness) + blush * 0.6 * redness
        equator = green * (1 - redness) + blush * redness
        leaf = _mix_palette(rng, _LEAVES)
        return cls(
            skin=np.stack([green * rng.uniform(0.8, 1.2), equator, calyx_end]).astype(np.float32),
            skin_spread=rng.uniform(0.02, 0.12),
            skin_gloss=rng.uniform(0.0, 0.5) ** 1.5,
            wool=float(rng.choice([0.0, rng.uniform(0.2, 1.0)], p=[0.6, 0.4])),
            leaf=(leaf * rng.uniform(0.7, 1.8)).astype(np.float32),
            leaf_width=rng.uniform(0.4, 0.68),
            leaf_teeth=rng.uniform(0.0, 0.16),
            stem=(green * 0.6 + leaf * 0.6 + blush * rng.uniform(0, 0.3)).astype(np.float32),
            wood=_mix_palette(rng, _WOOD),
            sepal=(leaf * rng.uniform(0.6, 1.2) + _mix_palette(rng, _WOOD) * 0.7).astype(
                np.float32
            ),
            sepal_spread=rng.uniform(0.1, 1.0),
            paper=np.full(3, rng.uniform(0.55, 0.85), np.float32),
            dirt=rng.uniform(0, 1),
        )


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
    scaled = points / period
    low = np.floor(scaled)
    t = (scaled - low).astype(np.float32)
    t = t * t * (3 - 2 * t)
    i = low.astype(np.int32) & (_TILE - 1)
    j = (i + 1) & (_TILE - 1)
    flat = _LATTICE.reshape(-1)
    out = np.zeros(len(points), np.float32)
    for corner in range(8):
        x = j[:, 0] if corner & 1 else i[:, 0]
        y = j[:, 1] if corner & 2 else i[:, 1]
        z = j[:, 2] if corner & 4 else i[:, 2]
        weight = (
            (t[:, 0] if corner & 1 else 1 - t[:, 0])
            * (t[:, 1] if corner & 2 else 1 - t[:, 1])
            * (t[:, 2] if corner & 4 else 1 - t[:, 2])
        )
        out += weight * flat[(x * _TILE + y) * _TILE + z]
    return out


def blocky_noise(points: F32, period: float) -> F32:
    """Return cheap blocky noise from -1 to 1 at (N, 3) points, for fine detail."""
    i = np.floor(points / period).astype(np.int32) & (_TILE - 1)
    return np.asarray(_LATTICE.reshape(-1)[(i[:, 0] * _TILE + i[:, 1]) * _TILE + i[:, 2]])


def tag_image(tag_id: int) -> F32:
    """Return a tag's (H, H) image at `_CELL_PX` pixels per cell, with 1 white and 0 black."""
    white = np.pad(render_tag_cells(tag_id), 1, constant_values=255)
    printed = np.kron(white, np.ones((_CELL_PX, _CELL_PX), np.uint8))
    return np.asarray(printed / 255, np.float32)


def compute_reflectance(
    albedo: F32, local: F32, part: ImageU8, object_id: npt.NDArray[np.int32],
    style: Style, tag_print: F32,
) -> F32:  # fmt: skip
    """Return the (N, 3) reflectance at ray hits, adding fruit, leaf, bark or tag texture.

    `albedo` is the base color, `local` the position in the object's own frame, and `part` the kind
    of surface.
    """
    shifted = local + (object_id % 97)[:, None].astype(np.float32) * np.float32(7.31)
    out = albedo * (1 + 0.10 * smooth_noise(shifted, 2.3))[:, None]
    out *= (1 + 0.05 * blocky_noise(shifted, 0.23))[:, None]
    for kind, paint in ((MeshPart.FRUIT, _skin), (MeshPart.LEAF, _veins), (MeshPart.BARK, _bark)):
        chosen = np.flatnonzero(part == kind)
        if len(chosen):
            out[chosen] *= paint(local[chosen], shifted[chosen], style)
    printed = np.flatnonzero(part == MeshPart.TAG)
    if len(printed):
        out[printed] *= _tag_ink(local[printed], tag_print)
    return np.asarray(np.clip(out, 0.0, 1.0), np.float32)


def _skin(local: F32, shifted: F32, style: Style) -> F32:
    """Return (N, 3) color multipliers for fruit skin: pores, blush and fuzz."""
    dots = np.clip(smooth_noise(shifted, 0.7) - 0.62, 0, 1) * 1.6
    patches = 0.12 * smooth_noise(shifted, 5.0)
    felt = style.wool * (0.22 * blocky_noise(shifted, 0.16) + 0.16 * smooth_noise(shifted, 0.45))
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


def _tag_ink(local: F32, tag_print: F32) -> F32:
    """Return the tag's ink pattern, leaving the card's margin white."""
    bit_mm = TAG_SIZE_MM / 8
    size = tag_print.shape[0]
    position = (local[:, :2] / bit_mm + 5) * _CELL_PX
    column, row = np.floor(position).astype(np.int32).T
    inside = (column >= 0) & (column < size) & (row >= 0) & (row < size)
    ink = np.ones(len(local), np.float32)
    ink[inside] = tag_print[row[inside], column[inside]]
    return np.asarray((0.06 + 0.94 * ink)[:, None] * np.ones(3, np.float32))
