"""Triangle meshes, and builders for fruitlets, leaves, stems and tags.

Lengths are in millimeters, and each object has its own frame. A fruitlet is centered at the origin
with +z from stem to calyx. A leaf runs from the origin along +x with its upper face toward +z. A
tag is in the plane z = 0 with its rows running down +y.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import IntEnum

import numpy as np
import numpy.typing as npt

from fieldcam.values import ImageU8

F32 = npt.NDArray[np.float32]
I32 = npt.NDArray[np.int32]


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
    """The index into the scene's fruitlets, or -1 for other objects."""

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
    a, b, c, d = index[:-1, :-1], index[:-1, 1:], index[1:, :-1], index[1:, 1:]
    return np.concatenate(
        [np.stack([a, b, c], -1).reshape(-1, 3), np.stack([b, d, c], -1).reshape(-1, 3)]
    ).astype(np.int32)


def grid_normals(points: F32) -> F32:
    """Return the (V, 3) unit normals of a (rows, columns, 3) grid of points."""
    du = np.gradient(points, axis=1)
    dv = np.gradient(points, axis=0)
    return normalize(np.cross(du, dv).reshape(-1, 3))
