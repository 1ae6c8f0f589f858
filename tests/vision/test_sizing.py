"""Diameters of synthetic fruitlets: geometry, each correction and withheld sizes."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from synthetic_fruit import CAMERA, Fruit, SyntheticScene, draw

from fieldcam.types import DisparityWindow, Flag, Region
from fieldcam.types.results import Uncertainty
from fieldcam.vision.clustering import compute_cloud
from fieldcam.vision.outline import (
    Observation,
    build_observations,
    find_true_edge,
    trace_zero_contour,
)
from fieldcam.vision.sizing import (
    SizedOutline,
    SizingParameters,
    size_by_paper,
    size_fruitlet,
)


def observed_in(drawn: SyntheticScene) -> list[Observation]:
    clouds = [compute_cloud(i.visible, drawn.window, CAMERA) for i in drawn.instances]
    return build_observations(drawn.instances, clouds, drawn.window, CAMERA)


def sizes(drawn: SyntheticScene) -> list[SizedOutline]:
    return [size_fruitlet(o) for o in observed_in(drawn)]


def scattered(count: int, seed: int = 0) -> list[Fruit]:
    """Return non-overlapping fruitlets spread over the image and the working range."""
    rng = np.random.default_rng(seed)
    fruits = []
    for k in range(count):
        z = rng.uniform(360, 520)
        column, row = 120 + 240 * (k % 6), 150 + 250 * (k // 6 % 4)
        x, y = (column - CAMERA.cx_px) * z / CAMERA.focal_px, (row - CAMERA.cy_px) * z / 1717
        axis = rng.normal(size=3)
        fruits.append(
            Fruit(
                (x, y, z), rng.uniform(5, 18), rng.uniform(1, 1.2),
                (float(axis[0]), float(axis[1]), float(axis[2])),
            )
        )  # fmt: skip
    return fruits


def errors(fruits: Sequence[Fruit], results: Sequence[SizedOutline]) -> list[float]:
    assert all(r.diameter_mm is not None for r in results)
    return [
        r.diameter_mm - f.diameter_mm
        for f, r in zip(fruits, results, strict=True)
        if r.diameter_mm is not None
    ]


def test_perfect_input_gives_the_diameter_anywhere_in_the_image() -> None:
    fruits = scattered(12)
    found = errors(fruits, sizes(draw(fruits)))
    assert abs(np.mean(found)) < 0.02
    assert np.abs(found).max() < 0.12


def test_paper_formula_is_biased_low_by_contour_and_depth() -> None:
    fruits = scattered(12)
    found = errors(fruits, [size_by_paper(o) for o in observed_in(draw(fruits))])
    # 0.9 px of contour at 0.26 mm, and 0.7 radii of depth.
    assert -0.4 < np.mean(found) < -0.15


def test_occlusion_edges_are_not_fitted() -> None:
    fruit = Fruit((0.0, 0.0, 440.0), 12.0)
    covered = draw([fruit], covers=[(Region(640, 400, 692, 600), 400.0)])
    assert covered.visible_fraction[0] == pytest.approx(0.7, abs=0.1)
    observed = observed_in(covered)[0]
    assert size_fruitlet(observed).diameter_mm == pytest.approx(12.0, abs=0.2)
    # The robust fit would also reject the cover's edge, so the size alone does not show this.
    instance = observed.instance
    outline = trace_zero_contour(instance.visible_logits, instance.visible.x0, instance.visible.y0)
    is_edge = find_true_edge(outline, instance, observed.occluders)
    is_at_cover = outline.points_px[:, 0] < 692
    assert is_edge[is_at_cover].mean() < 0.1 and is_edge[~is_at_cover].mean() > 0.8


def test_a_fruitlet_partly_behind_another_keeps_its_size() -> None:
    fruits = [Fruit((0.0, 0.0, 430.0), 12.0), Fruit((8.0, 3.0, 442.0), 11.0)]
    drawn = draw(fruits)
    assert 0.5 < drawn.visible_fraction[1] < 0.9
    found = errors(fruits, sizes(drawn))
    assert np.abs(found).max() < 0.2


def test_network_edge_bias_is_subtracted() -> None:
    fruit = Fruit((0.0, 0.0, 440.0), 12.0)
    observed = observed_in(draw([fruit]))[0]
    biased = SizingParameters(edge_bias_px=1.0)
    expected = 12.0 - 2.0 * 440.0 / CAMERA.focal_px
    assert size_fruitlet(observed, biased).diameter_mm == pytest.approx(expected, abs=0.05)


def mostly_hidden() -> SyntheticScene:
    """Draw a fruitlet of which an occluder leaves one eighth visible."""
    fruit = Fruit((0.0, 0.0, 440.0), 14.0)
    return draw([fruit], covers=[(Region(640, 400, 715, 600), 400.0)])


def without_depth() -> SyntheticScene:
    drawn = draw([Fruit((0.0, 0.0, 440.0), 12.0)])
    unknown = np.full_like(drawn.window.disparity_px, np.nan)
    return replace(drawn, window=DisparityWindow(drawn.window.region, unknown))


def at_the_border() -> SyntheticScene:
    return draw([Fruit(((3 - CAMERA.cx_px) * 440 / CAMERA.focal_px, 0.0, 440.0), 12.0)])


def a_leaf() -> SyntheticScene:
    return draw([Fruit((0.0, 0.0, 440.0), 9.0, elongation=2.5, axis=(1.0, 1.0, 0.0))])


def giant() -> SyntheticScene:
    return draw([Fruit((0.0, 0.0, 440.0), 130.0)])


@pytest.mark.parametrize(
    ("drawn", "flag"),
    [
        (mostly_hidden, Flag.HIDDEN),
        (without_depth, Flag.NO_DEPTH),
        (at_the_border, Flag.CUT_BY_BORDER),
        (a_leaf, Flag.BAD_OUTLINE),
        (giant, Flag.OUTLIER),
    ],
)
def test_unreliable_size_is_withheld(drawn: object, flag: Flag) -> None:
    assert callable(drawn)
    scene: SyntheticScene = drawn()
    (result,) = sizes(scene)
    assert result.diameter_mm is None
    assert flag in result.flags


def test_visible_fraction_is_relative_to_the_amodal_outline() -> None:
    drawn = draw([Fruit((0.0, 0.0, 440.0), 12.0)], covers=[(Region(640, 400, 692, 600), 400.0)])
    (result,) = sizes(drawn)
    assert result.visible_fraction == pytest.approx(drawn.visible_fraction[0], abs=0.04)


def test_low_confidence_detection_is_not_sized() -> None:
    drawn = draw([Fruit((0.0, 0.0, 440.0), 12.0)])
    (observed,) = observed_in(drawn)
    unsure = replace(observed, instance=replace(observed.instance, score=0.8))
    assert size_fruitlet(unsure).diameter_mm is None
    assert Flag.BAD_OUTLINE in size_fruitlet(unsure).flags
    assert size_fruitlet(observed).diameter_mm is not None


@pytest.mark.parametrize(("width_sd", "is_sized"), [(0.02, True), (0.2, False)])
def test_predicted_width_error_decides_instead_of_the_score(
    width_sd: float, is_sized: bool
) -> None:
    (observed,) = observed_in(draw([Fruit((0.0, 0.0, 440.0), 12.0)]))
    weak = replace(observed, instance=replace(observed.instance, score=0.8, width_sd=width_sd))
    parameters = SizingParameters(uncertainty=Uncertainty(of_width=1.0))
    assert (size_fruitlet(weak, parameters).diameter_mm is not None) == is_sized


@pytest.mark.parametrize(("is_detected", "flags"), [(True, ()), (False, (Flag.UNCERTAIN,))])
def test_only_undetected_fruit_has_a_stricter_error_limit(
    is_detected: bool, flags: tuple[Flag]
) -> None:
    (observed,) = observed_in(draw([Fruit((0.0, 0.0, 440.0), 8.0)]))
    instance = replace(observed.instance, width_sd=0.065, is_detected=is_detected)
    parameters = SizingParameters(uncertainty=Uncertainty(0.0, 1.0, 0.0, 0.0))
    assert size_fruitlet(replace(observed, instance=instance), parameters).flags == flags


def test_uncertainty_components_add_in_quadrature() -> None:
    uncertainty = Uncertainty(of_outline=2.0, of_width=1.0, least_mm=0.03, of_diameter=0.004)
    assert uncertainty.sd_mm(10.0, 0.06, 0.0) == pytest.approx(0.13)
    assert uncertainty.sd_mm(10.0, 0.0, 0.012) == pytest.approx(0.13)
    assert uncertainty.sd_mm(10.0, 0.0, None) == pytest.approx(0.05)


def test_low_confidence_size_is_withheld() -> None:
    sure = observed_in(draw([Fruit((0.0, 0.0, 440.0), 9.0)]))[0]
    parameters = SizingParameters(uncertainty=Uncertainty(of_width=1.0))
    unsure = replace(sure, instance=replace(sure.instance, width_sd=0.2, seen_fraction=0.5))
    size = size_fruitlet(sure, parameters)
    assert size.diameter_mm is not None
    assert size.sd_mm is not None
    assert size.sd_mm < 0.3
    withheld = size_fruitlet(unsure, parameters)
    assert withheld.diameter_mm is None
    assert withheld.flags == (Flag.HIDDEN,)
    assert withheld.visible_fraction == 0.5
