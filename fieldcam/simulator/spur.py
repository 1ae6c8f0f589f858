"""One cluster: fruitlets on stems around a spur, with the spur's own leaves.

Frame: origin at the spur, x right, y down (gravity), z away from the operator,
millimetres.
"""

from dataclasses import dataclass

import numpy as np
from scipy.spatial.transform import Rotation

from fieldcam.simulator import shapes
from fieldcam.simulator.mesh import F32, Mesh, MeshPart
from fieldcam.simulator.style import Style, jitter_color
from fieldcam.values import Floats


@dataclass(frozen=True, slots=True)
class TrueSize:
    """The size of one fruitlet on one day."""

    diameter_mm: float
    elongation: float


@dataclass(frozen=True, slots=True, eq=False)
class PlacedFruitlet:
    """A fruitlet's (3,) center in mm and (3,) unit axis from stem to calyx."""

    size: TrueSize
    center_mm: F32
    axis: F32


def draw_spur_direction(rng: np.random.Generator) -> F32:
    """Draw a spur's (3,) direction, which points mostly toward the operator."""
    toward = np.array([rng.normal(0, 0.6), rng.normal(0.1, 0.6), -1.0])
    return _unit(toward)


def draw_stem_directions(rng: np.random.Generator, count: int, along: F32) -> F32:
    """Draw (count, 3) stem directions, with the king along the spur and the others around it."""
    first, second = _orthonormal_frame(along)
    start = rng.uniform(0, 2 * np.pi)
    directions = [_unit(along + 0.2 * rng.normal(size=3))]
    for i in range(1, count):
        angle = start + 2 * np.pi * i / max(count - 1, 1) + rng.normal(0, 0.25)
        lean = rng.uniform(0.7, 1.35)
        ring = first * np.cos(angle) + second * np.sin(angle)
        directions.append(_unit(along * np.cos(lean) + ring * np.sin(lean)))
    return np.stack(directions).astype(np.float32)


def place_fruitlets(
    rng: np.random.Generator, sizes: list[TrueSize], directions: F32, stems_mm: Floats, sag: float
) -> list[PlacedFruitlet]:
    """Place fruitlets at the ends of their stems, let them sag and push them apart.

    The stems have (N, 3) `directions` and (N,) lengths.
    """
    down = np.array([0, 1.0, 0])
    bent = np.stack(
        [_unit(d + sag * s.diameter_mm / 12 * down) for d, s in zip(directions, sizes, strict=True)]
    )
    radii = np.array([s.diameter_mm / 2 * s.elongation for s in sizes])
    centers = bent * (stems_mm + radii)[:, None]
    for _ in range(40):
        gap = centers[:, None] - centers[None]
        distance = np.linalg.norm(gap, axis=-1) + np.eye(len(sizes)) * 1e6
        overlap = np.clip(radii[:, None] + radii[None] + 0.4 - distance, 0, None)
        if overlap.max() <= 0:
            break
        centers += (gap / distance[..., None] * overlap[..., None]).sum(axis=1) * 0.55
    axes = [_unit(c + rng.normal(0, 0.18, 3) * np.linalg.norm(c)) for c in centers]
    return [
        PlacedFruitlet(s, c.astype(np.float32), a)
        for s, c, a in zip(sizes, centers, axes, strict=True)
    ]


def fruitlet_meshes(
    rng: np.random.Generator,
    placed: PlacedFruitlet,
    style: Style,
    index: int,
    skin: F32,
    segments: int,
) -> list[Mesh]:
    """Build a fruitlet with its calyx and stem in the spur's frame. `skin` is (3,) RGB."""
    size = placed.size
    rotation = _rotation_to_axis(placed.axis, rng.uniform(0, 2 * np.pi))
    parts = [
        shapes.make_fruitlet(
            size.diameter_mm, size.elongation, skin, style.skin_gloss, index, segments
        )
    ]
    withered = float(np.clip((11 - size.diameter_mm) / 6, 0, 1))
    lobe_mm = size.diameter_mm * rng.uniform(0.16, 0.3) + withered * rng.uniform(0.5, 2.5)
    color = jitter_color(rng, style.sepal, 0.15)
    parts += shapes.make_sepals(
        size.diameter_mm,
        size.elongation,
        lobe_mm,
        style.sepal_spread * rng.uniform(0.5, 1.2),
        color,
    )
    if rng.random() < 0.7 * withered:
        dried = jitter_color(rng, np.array([0.35, 0.25, 0.15], np.float32), 0.3)
        parts += shapes.make_sepals(
            size.diameter_mm,
            size.elongation,
            lobe_mm * rng.uniform(0.8, 1.6),
            0.15,
            dried,
            count=9,
        )
    moved = [m.transform(rotation, placed.center_mm) for m in parts]
    neck = placed.center_mm - placed.axis * size.diameter_mm / 2 * size.elongation * 0.86
    path = shapes.make_arc(np.zeros(3, np.float32), neck.astype(np.float32), rng.uniform(-1.5, 2.5))
    radius = np.linspace(1.1, 0.75, len(path)) * rng.uniform(0.8, 1.3)
    return [
        *moved,
        shapes.make_tube(path, radius, jitter_color(rng, style.stem, 0.1), MeshPart.STEM),
    ]


def leaf_meshes(rng: np.random.Generator, style: Style, along: F32, count: int) -> list[Mesh]:
    """Build leaves on petioles around the spur, leaning away from its (3,) direction."""
    first, second = _orthonormal_frame(along)
    meshes = []
    for _ in range(count):
        angle, lean = rng.uniform(0, 2 * np.pi), rng.uniform(0.9, 2.2)
        ring = first * np.cos(angle) + second * np.sin(angle)
        direction = _unit(along * np.cos(lean) + ring * np.sin(lean))
        foot = (direction * rng.uniform(14, 42)).astype(np.float32)
        petiole = shapes.make_arc(np.zeros(3, np.float32), foot, rng.uniform(-4, 4))
        meshes.append(
            shapes.make_tube(petiole, np.full(len(petiole), 0.8), style.stem, MeshPart.STEM, 6)
        )
        meshes.append(make_blade(rng, style, foot, direction))
    return meshes


def make_blade(
    rng: np.random.Generator, style: Style, foot_mm: F32, direction: F32, scale: float = 1.0
) -> Mesh:
    """Build one leaf blade from a (3,) point along a (3,) direction."""
    length = rng.uniform(30, 75) * scale
    mesh = shapes.make_leaf(
        length,
        length * style.leaf_width * rng.uniform(0.8, 1.2),
        rng.uniform(-0.3, 1.2),
        rng.uniform(0.0, 0.6),
        style.leaf_teeth,
        jitter_color(rng, style.leaf, 0.2),
    )
    side = _unit(np.cross(direction, _unit(rng.normal(size=3))))
    up = np.cross(direction, side)
    return mesh.transform(np.stack([direction, side, up], axis=1).astype(np.float32), foot_mm)


def _unit(vector: Floats) -> F32:
    return np.asarray(vector / max(float(np.linalg.norm(vector)), 1e-9), dtype=np.float32)


def _orthonormal_frame(along: F32) -> tuple[F32, F32]:
    """Return two unit vectors that form an orthonormal frame with a direction."""
    first = _unit(np.cross(along, [0.3, 0.5, 0.81]))
    return first, _unit(np.cross(along, first))


def _rotation_to_axis(axis: F32, twist_rad: float) -> F32:
    """Return a rotation that twists about +z and then maps +z to an axis."""
    first, second = _orthonormal_frame(axis)
    basis = np.stack([first, second, axis], axis=1)
    if np.linalg.det(basis) < 0:
        basis[:, 1] *= -1
    return (basis @ Rotation.from_rotvec([0, 0, twist_rad]).as_matrix()).astype(np.float32)
