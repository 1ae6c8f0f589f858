"""The renderer's inner loops, compiled by Numba.

Import this module inside a function, so that the commands can print their help without the render
extra.

All rays of a cast share their origin, which is a camera or a light. So they are binned by
direction, and each triangle is tested against the bins that it covers. This irregular z-buffer
(Johnson et al., ACM TOG 2005) needs no bounding volume hierarchy, which a video would have to
rebuild for every frame.
"""

import math
from typing import NamedTuple

import numpy as np
from numba import njit

from export.simulator.meshes import F32, I32, MISS
from fieldcam.types import Floats

Vector = tuple[float, float, float]
MIN_BINS = 200**2
"""Even a few rays get a fine grid, so that most triangles cover none."""
# As in NumPy, a division by zero gives NaN, so that a degenerate triangle is never hit.
compiled = njit(cache=True, error_model="numpy")


class RayGrid(NamedTuple):
    """Rays in `side` x `side` bins of their tangents. Numba does not take dataclasses."""

    x_range: tuple[float, float]
    y_range: tuple[float, float]
    side: int
    rays: I32
    """The (n,) indices of the rays, in the row-major order of their bins."""
    starts: I32
    """The (side * side + 1,) offsets of the bins in `rays`."""


def cast_rays(vertices: F32, triangles: I32, directions: F32) -> tuple[I32, F32, F32]:
    """Find where rays from the origin first hit either side of a triangle.

    Args:
        vertices: (V, 3) positions relative to the origin.
        triangles: (T, 3) indices of vertices.
        directions: (N, 3) vectors of any length but zero.

    Returns:
        The (N,) triangles or `MISS`, the (N, 3) barycentric weights, and the (N,) distances in
        units of each direction. A miss is infinitely far.
    """
    count = len(directions)
    hits = (
        np.full(count, MISS, np.int32),
        np.zeros((count, 3), np.float32),
        np.full(count, np.inf, np.float32),
    )
    faces, tangents = _project_onto_cube(directions)
    for face in np.flatnonzero(np.bincount(faces)).tolist():
        axis, is_negative = divmod(face, 2)
        axes = [(axis + 1) % 3, (axis + 2) % 3, axis]
        turned = vertices.take(axes, axis=1).astype(np.float64)
        if is_negative:
            turned = -turned
        rays = np.flatnonzero(faces == face).astype(np.int32)
        _rasterize(turned, triangles, tangents, _bin_rays(tangents, rays), hits)
    return hits


@compiled
def _project_onto_cube(directions: F32) -> tuple[I32, F32]:
    """Return the (N,) faces of a cube map, and the (N, 3) x/z, y/z and z in each face's frame."""
    faces = np.empty(len(directions), np.int32)
    tangents = np.empty_like(directions)
    for ray in range(len(directions)):
        axis = 2
        for other in range(2):
            if abs(directions[ray, other]) > abs(directions[ray, axis]):
                axis = other
        z = directions[ray, axis]
        faces[ray] = 2 * axis + (z < 0)
        tangents[ray, 0] = directions[ray, (axis + 1) % 3] / z
        tangents[ray, 1] = directions[ray, (axis + 2) % 3] / z
        tangents[ray, 2] = abs(z)
    return faces, tangents


@compiled
def _bin_rays(tangents: F32, rays: I32) -> RayGrid:
    """Sort the (n,) rays of one face into a grid, by a counting sort."""
    side = int(math.sqrt(MIN_BINS + len(rays)))
    x_range = _find_range(tangents, rays, 0)
    y_range = _find_range(tangents, rays, 1)
    bins = np.empty_like(rays)
    starts = np.zeros(side * side + 1, np.int32)
    for index, ray in enumerate(rays):
        row = _find_bin(tangents[ray, 1], y_range, side)
        bins[index] = row * side + _find_bin(tangents[ray, 0], x_range, side)
        starts[bins[index]] += 1
    for bin_index in range(side * side):
        starts[bin_index + 1] += starts[bin_index]
    binned = np.empty_like(rays)
    for index, bin_index in enumerate(bins):
        starts[bin_index] -= 1
        binned[starts[bin_index]] = rays[index]
    return RayGrid(x_range, y_range, side, binned, starts)


@compiled
def _rasterize(
    vertices: Floats, triangles: I32, tangents: F32, grid: RayGrid, hits: tuple[I32, F32, F32]
) -> None:
    """Test each triangle against the rays in its bounding box, and keep the nearest hits."""
    hit_triangles, weights, distances = hits
    _, _, side, binned, starts = grid
    outcodes, boxes = _locate_vertices(vertices, grid)
    for triangle in range(len(triangles)):
        i, j, k = triangles[triangle, 0], triangles[triangle, 1], triangles[triangle, 2]
        if outcodes[i] & outcodes[j] & outcodes[k]:
            continue
        left = min(boxes[i, 0], boxes[j, 0], boxes[k, 0])
        top = min(boxes[i, 1], boxes[j, 1], boxes[k, 1])
        right = max(boxes[i, 2], boxes[j, 2], boxes[k, 2])
        bottom = max(boxes[i, 3], boxes[j, 3], boxes[k, 3])
        a = vertices[i, 0], vertices[i, 1], vertices[i, 2]
        b = vertices[j, 0], vertices[j, 1], vertices[j, 2]
        c = vertices[k, 0], vertices[k, 1], vertices[k, 2]
        # Neighbors get exactly opposite normals for their shared edge, so no ray slips between.
        opposite_a = _cross(b, c)
        opposite_b = _cross(c, a)
        opposite_c = _cross(a, b)
        determinant = _dot(a, opposite_a)
        for row in range(top, bottom):
            for index in range(starts[row * side + left], starts[row * side + right]):
                ray = binned[index]
                x, y, z = tangents[ray, 0], tangents[ray, 1], tangents[ray, 2]
                u = _dot((x, y, 1.0), opposite_a) * determinant
                v = _dot((x, y, 1.0), opposite_b) * determinant
                w = _dot((x, y, 1.0), opposite_c) * determinant
                total = u + v + w
                if u < 0 or v < 0 or w < 0:
                    continue
                distance = determinant**2 / (total * z)
                if distance < distances[ray]:
                    distances[ray] = distance
                    hit_triangles[ray] = triangle
                    weights[ray, 0] = u / total
                    weights[ray, 1] = v / total
                    weights[ray, 2] = w / total


@compiled
def _find_range(tangents: F32, rays: I32, axis: int) -> tuple[float, float]:
    """Return an interval of positive length that contains the rays' tangents along an axis."""
    low, high = 1.0, -1.0
    for ray in rays:
        low = min(low, tangents[ray, axis])
        high = max(high, tangents[ray, axis])
    return low, high + 1e-6


@compiled
def _find_bin(tangent: float, limits: tuple[float, float], count: int) -> int:
    low, high = limits
    position = (tangent - low) / (high - low) * count
    return int(min(max(position, 0.0), count - 1.0))


@compiled
def _locate_vertices(vertices: Floats, grid: RayGrid) -> tuple[I32, I32]:
    """Return the (V,) outcodes, and the (V, 4) left, top, right and bottom of each vertex's bin.

    An outcode has one bit for each plane of the rays' frustum that the vertex is outside of. A
    vertex behind the origin gets all bins, because the projection of its triangles is unbounded.
    """
    x_range, y_range, side, _, _ = grid
    outcodes = np.empty(len(vertices), np.int32)
    boxes = np.empty((len(vertices), 4), np.int32)
    for vertex in range(len(vertices)):
        x, y, z = vertices[vertex, 0], vertices[vertex, 1], vertices[vertex, 2]
        across = (x < x_range[0] * z) | (x > x_range[1] * z) << 1
        down = (y < y_range[0] * z) | (y > y_range[1] * z) << 1
        outcodes[vertex] = across | down << 2 | (z <= 0) << 4
        if z > 0:
            column = _find_bin(x / z, x_range, side)
            row = _find_bin(y / z, y_range, side)
            boxes[vertex] = column, row, column + 1, row + 1
        else:
            boxes[vertex] = 0, 0, side, side
    return outcodes, boxes


# These use tuples, because NumPy's versions would allocate an array for each ray.


@compiled
def _cross(a: Vector, b: Vector) -> Vector:
    return a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]


@compiled
def _dot(a: Vector, b: Vector) -> float:
    return a[0] * b[0] + a[1] * b[1] + a[2] * b[2]


@compiled
def interpolate_vertices(values: F32, corners: I32, weights: F32) -> F32:
    """Return (N, 3) blends of (V, 3) values, given (N, 3) vertex indices and their weights."""
    blended = np.zeros_like(weights)
    for hit in range(len(corners)):
        for corner in range(3):
            for axis in range(3):
                blended[hit, axis] += values[corners[hit, corner], axis] * weights[hit, corner]
    return blended


@compiled
def interpolate_lattice(lattice: F32, points: F32) -> F32:
    """Return (N,) smoothly interpolated values of a periodic lattice at (N, 3) points, in cells.

    The lattice is a cube whose side is a power of two.
    """
    mask = len(lattice) - 1
    values = np.empty(len(points), np.float32)
    for index in range(len(points)):
        x, x_weights = _split_coordinate(points[index, 0])
        y, y_weights = _split_coordinate(points[index, 1])
        z, z_weights = _split_coordinate(points[index, 2])
        total = 0.0
        for i in range(2):
            for j in range(2):
                for k in range(2):
                    weight = x_weights[i] * y_weights[j] * z_weights[k]
                    total += weight * lattice[(x + i) & mask, (y + j) & mask, (z + k) & mask]
        values[index] = total
    return values


@compiled
def _split_coordinate(coordinate: float) -> tuple[int, tuple[float, float]]:
    """Return a coordinate's cell, and the smoothstep weights of the cell's start and end."""
    cell = math.floor(coordinate)
    fraction = coordinate - cell
    eased = fraction * fraction * (3 - 2 * fraction)
    return cell, (1 - eased, eased)
