"""The renderer's compiled loops, against independent solutions."""

import numpy as np
import pytest
from scipy.ndimage import map_coordinates

from export.simulator.kernels import cast_rays, interpolate_lattice, interpolate_vertices
from export.simulator.meshes import MISS, grid_triangles


@pytest.mark.integration
@pytest.mark.parametrize("aim", [(0, 0, 0), (0, 0, 6), (-5, 5, 0)])
def test_rays_in_any_direction_hit_the_nearest_triangle(aim: tuple[int, int, int]) -> None:
    rng = np.random.default_rng(0)
    corners = (rng.normal(0, 3, (80, 1, 3)) + rng.normal(0, 1.5, (80, 3, 3))).astype(np.float32)
    triangles = np.arange(240, dtype=np.int32).reshape(-1, 3)
    vertices = corners.reshape(-1, 3)
    directions = rng.normal(aim, 1, (1000, 3)).astype(np.float32)
    # A ray hits a triangle if its direction is a positive combination of the corners.
    factors = directions @ np.linalg.inv(corners.astype(np.float64))
    expected = np.where((factors > 0).all(axis=2), 1 / factors.sum(axis=2), np.inf)
    is_hit = np.isfinite(expected).any(axis=0)

    hit, weights, distances = cast_rays(vertices, triangles, directions)

    assert is_hit.any()
    assert hit.tolist() == np.where(is_hit, expected.argmin(axis=0), MISS).tolist()
    assert distances == pytest.approx(expected.min(axis=0), rel=1e-4)
    points = interpolate_vertices(vertices, triangles[hit[is_hit]], weights[is_hit])
    assert points == pytest.approx(directions[is_hit] * distances[is_hit, None], abs=1e-4)


def test_rays_through_shared_edges_and_vertices_hit() -> None:
    vertices = np.array([(x, y, 8) for y in range(5) for x in range(5)], np.float32)
    directions = np.array([(x, y, 16) for y in range(1, 8) for x in range(1, 8)], np.float32)
    _, _, distances = cast_rays(vertices, grid_triangles(5, 5), directions)
    assert distances == pytest.approx(0.5)


@pytest.mark.parametrize("rays", [0, 1])
def test_a_degenerate_triangle_is_never_hit(rays: int) -> None:
    vertices = np.array([(0, 0, 5), (1, 0, 5)], np.float32)
    hit, _, _ = cast_rays(vertices, np.array([(0, 1, 1)], np.int32), vertices[:rays])
    assert hit.tolist() == [MISS] * rays


@pytest.mark.integration
def test_noise_is_a_periodic_smoothstep_interpolation() -> None:
    rng = np.random.default_rng(0)
    lattice = rng.random((4, 4, 4), np.float32)
    points = rng.uniform(-9, 9, (200, 3)).astype(np.float32)
    cells, fractions = np.divmod(points, 1)
    eased = cells + 3 * fractions**2 - 2 * fractions**3
    expected = map_coordinates(lattice, eased.T, order=1, mode="grid-wrap")
    assert interpolate_lattice(lattice, points) == pytest.approx(expected, abs=1e-5)
