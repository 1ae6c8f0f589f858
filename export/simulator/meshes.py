"""Triangle meshes, and builders for solids of revolution, leaves, tubes and cards.

Lengths are in millimeters, and each object has its own frame. A leaf runs from the origin along +x
with its upper face toward +z. A tag is centered in the plane z = 0 with its rows running down +y.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import IntEnum

import numpy as np
import numpy.typing as npt

from fieldcam.types import TAG_SIZE_MM, Floats, ImageU8

F32 = npt.NDArray[np.float32]
I32 = npt.NDArray[np.int32]
Rgb = F32 | tuple[float, float, float]
MISS = -1
"""The index of the triangle or the mesh for a ray that hits none."""
CARD_MM = TAG_SIZE_MM * 1.36
"""The width of a card. Its tag has equal margins on the left, right and top."""
CARD_LENGTH_MM = 2 * CARD_MM


class MeshPart(IntEnum):
    """The kind of object that a triangle belongs to, which sets its texture and label."""

    FRUIT = 0
    SEPAL = 1
    STEM = 2
    LEAF = 3
    BARK = 4
    TAG = 5
    STRING = 6


@dataclass(frozen=True, slots=True, eq=False)
class Mesh:
    """One connected object.

    `vertices_mm` and `normals` are (V, 3) in the same frame. `local` holds (V, 3) object-fixed
    texture coordinates (u and v from 0 to 1 for a leaf or tag). `albedo` is (V, 3) linear RGB.
    """

    vertices_mm: F32
    normals: F32
    local: F32
    albedo: F32
    triangles: I32
    part: MeshPart
    gloss: float = 0.0
    fruitlet: int = -1
    """The index into the scene's fruitlets for a body or calyx, or -1 for other objects."""

    def transform(self, rotation: F32, translation_mm: F32) -> Mesh:
        """Return the mesh after x -> rotation @ x + translation, with shapes (3, 3) and (3,)."""
        return replace(
            self,
            vertices_mm=(self.vertices_mm @ rotation.T + translation_mm).astype(np.float32),
            normals=(self.normals @ rotation.T).astype(np.float32),
        )


@dataclass(frozen=True, slots=True, eq=False)
class TriangleSoup:
    """All meshes of a scene concatenated. Per-triangle arrays have length T."""

    vertices_mm: F32
    normals: F32
    local: F32
    albedo: F32
    triangles: I32
    part: ImageU8
    gloss: F32
    fruitlet: npt.NDArray[np.int16]
    object_id: I32
    """The index of each triangle's source mesh, which changes at outlines."""


def join_meshes(meshes: Sequence[Mesh]) -> TriangleSoup:
    """Join meshes into the arrays that the ray caster takes."""
    starts = np.cumsum([0, *(len(m.vertices_mm) for m in meshes)])
    object_id = np.repeat(
        np.arange(len(meshes), dtype=np.int32), [len(m.triangles) for m in meshes]
    )
    return TriangleSoup(
        vertices_mm=np.concatenate([m.vertices_mm for m in meshes]).astype(np.float32),
        normals=np.concatenate([m.normals for m in meshes]).astype(np.float32),
        local=np.concatenate([m.local for m in meshes]).astype(np.float32),
        albedo=np.concatenate([m.albedo for m in meshes]).astype(np.float32),
        triangles=np.concatenate(
            [m.triangles + s for m, s in zip(meshes, starts, strict=False)]
        ).astype(np.int32),
        part=np.array([m.part for m in meshes], np.uint8)[object_id],
        gloss=np.array([m.gloss for m in meshes], np.float32)[object_id],
        fruitlet=np.array([m.fruitlet for m in meshes], np.int16)[object_id],
        object_id=object_id,
    )


def normalize(vectors: F32) -> F32:
    """Scale (N, 3) vectors to unit length."""
    length = np.sqrt(np.einsum("ij,ij->i", vectors, vectors))
    return np.asarray(vectors / np.maximum(length, 1e-6)[:, None], np.float32)


def grid_triangles(rows: int, columns: int) -> I32:
    """Return two triangles for each cell of a (rows, columns) vertex grid."""
    index = np.arange(rows * columns, dtype=np.int32).reshape(rows, columns)
    a = index[:-1, :-1]
    b = index[:-1, 1:]
    c = index[1:, :-1]
    d = index[1:, 1:]
    return np.concatenate(
        [np.stack([a, b, c], -1).reshape(-1, 3), np.stack([b, d, c], -1).reshape(-1, 3)]
    ).astype(np.int32)


def grid_normals(points: F32) -> F32:
    """Return the (V, 3) unit normals of a (rows, columns, 3) grid of points."""
    du = np.gradient(points, axis=1)
    dv = np.gradient(points, axis=0)
    return normalize(np.cross(du, dv).reshape(-1, 3))


def make_solid_of_revolution(
    z_mm: Floats, radii_mm: Floats, color: Rgb, part: MeshPart, segments: int
) -> Mesh:
    """Build a surface around the z axis from (N,) positions along it and their (N,) radii."""
    around = np.linspace(0.0, 2 * np.pi, segments + 1)
    ring = np.stack([np.cos(around), np.sin(around), np.zeros_like(around)], axis=-1)
    up = np.array([0.0, 0.0, 1.0])
    points = radii_mm[:, None, None] * ring + z_mm[:, None, None] * up
    normals = np.gradient(z_mm)[:, None, None] * ring - np.gradient(radii_mm)[:, None, None] * up
    surface = make_surface(points.astype(np.float32), color, part)
    return replace(surface, normals=normalize(normals.reshape(-1, 3)))


def make_leaf(
    length_mm: float, width_mm: float, bend_rad: float, fold_rad: float, teeth: float, color: Rgb
) -> Mesh:
    """Build a leaf blade, bent along its length and folded along its midrib."""
    rows, columns = 37, 9
    along = np.linspace(0, 1, rows, dtype=np.float32)
    outline = np.clip(np.sin(np.pi * along**0.8), 0, 1) ** 0.75
    outline = outline * (1 + teeth * (np.arange(rows) % 2 - 0.5)) + 0.01
    across = np.linspace(-1, 1, columns, dtype=np.float32)
    direction = bend_rad * along
    x = np.cumsum(np.cos(direction)) * length_mm / rows
    z = -np.cumsum(np.sin(direction)) * length_mm / rows
    half = outline[:, None] * across * width_mm / 2
    ripple = 0.04 * width_mm * np.sin(9 * along)[:, None] * across**2
    points = np.stack(
        [
            np.broadcast_to(x[:, None], half.shape),
            half * np.cos(fold_rad),
            z[:, None] + np.abs(half) * np.sin(fold_rad) + ripple,
        ],
        -1,
    ).astype(np.float32)
    v, u = np.meshgrid(across, along)
    local = np.stack([u * length_mm, v * outline[:, None] * width_mm / 2, 0 * u], -1)
    return make_surface(points, color, MeshPart.LEAF, 0.16, local)


def make_tube(path_mm: F32, radius_mm: Floats, color: Rgb, part: MeshPart, sides: int = 10) -> Mesh:
    """Build a round stem along an (N, 3) path with (N,) radii."""
    return make_tubes(path_mm[None], radius_mm, color, part, sides)


def make_tubes(paths_mm: Floats, radius_mm: Floats, color: Rgb, part: MeshPart, sides: int) -> Mesh:
    """Build one mesh of K round stems along (K, N, 3) paths that share (N,) radii."""
    count, length = paths_mm.shape[:2]
    heading = normalize(np.gradient(paths_mm, axis=1).reshape(-1, 3))
    first = normalize(np.cross(heading, [0.31, 0.77, 0.56]))
    second = np.cross(heading, first)
    angle = np.linspace(0, 2 * np.pi, sides + 1)
    normals = first[:, None] * np.cos(angle)[:, None] + second[:, None] * np.sin(angle)[:, None]
    points = paths_mm.reshape(-1, 1, 3) + normals * np.tile(radius_mm, count)[:, None, None]
    vertices = points.reshape(-1, 3).astype(np.float32)
    starts = np.arange(count, dtype=np.int32) * length * (sides + 1)
    return Mesh(
        vertices_mm=vertices,
        normals=normals.reshape(-1, 3).astype(np.float32),
        local=vertices,
        albedo=np.tile(np.asarray(color, np.float32), (len(vertices), 1)),
        triangles=(grid_triangles(length, sides + 1) + starts[:, None, None]).reshape(-1, 3),
        part=part,
        gloss=0.1,
    )


def make_arc(start_mm: F32, end_mm: F32, sag_mm: float, points: int = 12) -> F32:
    """Return an (N, 3) path from start to end that sags toward +y (gravity)."""
    t = np.linspace(0, 1, points, dtype=np.float32)[:, None]
    path = start_mm + (end_mm - start_mm) * t
    path[:, 1] += (4 * sag_mm * t * (1 - t))[:, 0]
    return np.asarray(path, dtype=np.float32)


def make_tag_card(paper: Rgb) -> Mesh:
    """Build a card whose `local` coordinates are (x, y, 0) in mm from its tag's center."""
    x, y = np.meshgrid(
        np.linspace(0, CARD_MM, 5) - CARD_MM / 2, np.linspace(0, CARD_LENGTH_MM, 9) - CARD_MM / 2
    )
    bow = 0.0004 * (x**2 - y**2)
    points = np.stack([x, y, bow], -1).astype(np.float32)
    return make_surface(points, paper, MeshPart.TAG, 0.05, np.stack([x, y, 0 * x], -1))


def make_surface(
    points: F32, color: Rgb, part: MeshPart, gloss: float = 0.0, local: Floats | None = None
) -> Mesh:
    """Build a single-color mesh from a (rows, columns, 3) grid of points.

    `local` gives texture coordinates, which default to the points.
    """
    vertices = points.reshape(-1, 3)
    return Mesh(
        vertices_mm=vertices,
        normals=grid_normals(points),
        local=vertices if local is None else local.reshape(-1, 3).astype(np.float32),
        albedo=np.tile(np.asarray(color, np.float32), (len(vertices), 1)),
        triangles=grid_triangles(points.shape[0], points.shape[1]),
        part=part,
        gloss=gloss,
    )
