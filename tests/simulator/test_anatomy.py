"""Simulated fruitlets have the proportions of real ones, and the diameter that calipers read."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from export.simulator.anatomy import Anatomy, make_fruitlet
from export.simulator.materials import Style
from export.simulator.meshes import MeshPart

STYLE = Style.draw(np.random.default_rng(0))


def draw(seed: int, diameter_mm: float) -> Anatomy:
    return Anatomy.draw(np.random.default_rng(seed), diameter_mm, 1.08, 0.6)


@pytest.mark.integration
@given(seed=st.integers(0, 10**6), diameter_mm=st.floats(4, 25))
def test_diameter_is_the_greatest_width_of_the_body(seed: int, diameter_mm: float) -> None:
    body, *_ = make_fruitlet(np.random.default_rng(seed), draw(seed, diameter_mm), STYLE)
    assert body.part is MeshPart.FRUIT
    assert 2 * np.hypot(*body.vertices_mm[:, :2].T).max() == pytest.approx(diameter_mm, rel=1e-4)
    assert (np.sum(body.normals[:, :2] * body.vertices_mm[:, :2], axis=1) >= 0).all()


@pytest.mark.parametrize("view", [(0, 0, 1), (1, 0, 0), (0.6, 0.2, 0.77)])
@pytest.mark.parametrize("diameter_mm", [4.5, 8.0, 18.0])
def test_core_has_the_diameter_from_any_direction(
    view: tuple[float, float, float], diameter_mm: float
) -> None:
    axis = np.array(view) / np.linalg.norm(view)
    first = np.cross(axis, [0.3, 0.9, 0.1])
    first /= np.linalg.norm(first)
    flat = draw(3, diameter_mm).sample_core_mm() @ np.stack([first, np.cross(axis, first)], axis=1)
    widths = [np.ptp(flat @ [np.cos(a), np.sin(a)]) for a in np.linspace(0, np.pi, 360)]
    assert min(widths) == pytest.approx(diameter_mm, rel=0.004)


@pytest.mark.integration
def test_young_fruitlets_are_urns_and_older_ones_are_balls() -> None:
    def measure(diameter_mm: float) -> tuple[float, float]:
        """Return the median length of body and neck, and width of the calyx, in diameters."""
        ratios = []
        for seed in range(30):
            anatomy = draw(seed, diameter_mm)
            _, *calyx = make_fruitlet(np.random.default_rng(seed), anatomy, STYLE)
            width_mm = 2 * max(np.hypot(*each.vertices_mm[:, :2].T).max() for each in calyx)
            ratios.append((anatomy.length_mm / 2 + anatomy.top_mm, width_mm))
        length, width = np.median(ratios, axis=0) / diameter_mm
        return length, width

    (urn_length, urn_calyx), (ball_length, ball_calyx) = measure(7.0), measure(18.0)
    assert 1.3 < urn_length < 2.0 and urn_calyx > 1.0
    assert ball_length < 1.15 and ball_calyx < 0.6


def test_a_fruitlet_keeps_its_traits_as_it_grows() -> None:
    small, large, other = draw(1, 8.0), draw(1, 9.0), draw(2, 8.0)
    assert (small.stamens, small.neck_radius_mm) == (large.stamens, large.neck_radius_mm)
    assert small.neck_radius_mm != other.neck_radius_mm
