"""The ellipse fit's error estimates, each limit that withholds a size, and pinned sizes."""

import math
from dataclasses import astuple, replace
from typing import Any

import cv2
import numpy as np
import pytest
from support.pinned import Row, check_pinned
from synthetic_fruit import CAMERA, Fruit, draw

from fieldcam.types import Ellipse, Flag, Floats, Region
from fieldcam.vision.clustering import compute_cloud
from fieldcam.vision.outline import Observation, build_observations
from fieldcam.vision.sizing import (
    NO_POINTS,
    EllipseFit,
    FitParameters,
    SizingParameters,
    Surface,
    fit_ellipse,
    size_by_paper,
    size_fruitlet,
    size_span,
)


def fit(edge: Floats, parameters: FitParameters | None = None) -> EllipseFit:
    found = fit_ellipse(edge, NO_POINTS, parameters)
    assert found is not None
    return found


def observe(fruit: Fruit, covered_px: int = 0, noise: float = 0.0) -> Observation:
    """Draw a fruitlet that a leaf covers up to a column, with smooth noise in mask and depth."""
    covers = [(Region(0, 0, covered_px, CAMERA.height_px), 380.0)] if covered_px else []
    scene, rng = draw([fruit], wall_mm=700.0, covers=covers), np.random.default_rng(1)
    (instance,) = scene.instances
    ripple = cv2.GaussianBlur(rng.normal(0, 6 * noise, instance.visible_logits.shape), (0, 0), 2)
    logits = (instance.visible_logits + ripple).astype(np.float32)
    mask = replace(instance.visible, window=logits > 0)
    instance = replace(instance, visible=mask, visible_logits=logits)
    scene.window.disparity_px[mask.region.slices] += 0.2 * ripple
    cloud = compute_cloud(mask, scene.window, CAMERA)
    return build_observations([instance], [cloud], scene.window, CAMERA)[0]


@pytest.mark.parametrize("angle_rad", [0.0, 0.5, 1.2, 2.4])
def test_fit_recovers_an_ellipse_and_states_its_true_error(angle_rad: float) -> None:
    rng, true = np.random.default_rng(0), Ellipse((50.0, 70.0), 46.0, 40.0, angle_rad)
    independent = FitParameters(correlation_px=math.pi / 4)
    fits = [fit(true.points_px(150) + rng.normal(0, 0.2, (150, 2)), independent) for _ in range(60)]
    widths_px = [each.ellipse.minor_px for each in fits]
    assert np.mean(widths_px) == pytest.approx(40.0, abs=0.05)
    assert fits[0].minor_sd_px == pytest.approx(np.std(widths_px), rel=0.25)
    assert fits[0].residual_px == pytest.approx(0.2, rel=0.25)
    assert math.sin(fits[0].ellipse.angle_rad - angle_rad) == pytest.approx(0, abs=0.05)


@pytest.mark.parametrize("fraction", [0.4, 0.75, 1.0])
def test_coverage_is_the_fraction_of_the_circumference_with_an_edge(fraction: float) -> None:
    points = Ellipse((50.0, 70.0), 40.0, 40.0, 0.3).points_px(200)
    assert fit(points[: round(200 * fraction)]).coverage == pytest.approx(fraction, abs=0.04)


def test_degenerate_points_give_no_ellipse() -> None:
    circle = Ellipse((50.0, 70.0), 40.0, 40.0, 0.0)
    assert fit_ellipse(circle.points_px(5), circle.points_px(50)) is None
    assert fit(circle.points_px(6)).ellipse.minor_px == pytest.approx(40.0)
    assert fit_ellipse(replace(circle, major_px=1.8, minor_px=1.8).points_px(20), NO_POINTS) is None
    assert fit(replace(circle, major_px=2.2, minor_px=2.2).points_px(20)).coverage > 0.5


@pytest.mark.parametrize(
    ("limits", "flag"),
    [
        ({"min_coverage": 0.9}, Flag.HIDDEN),
        ({"min_visible_fraction": 0.9}, Flag.HIDDEN),
        ({"max_sd_mm": 0.01, "allowed_sd_fraction": 0.001}, Flag.HIDDEN),
        ({"max_sd_mm": 0.01}, None),
        ({"allowed_sd_fraction": 0.001}, None),
        ({"max_sd_fraction": 0.001}, Flag.HIDDEN),
        ({"max_residual_px": 0.01, "max_residual_fraction": 0.001}, Flag.BAD_OUTLINE),
        ({"max_residual_px": 0.01}, None),
        ({"max_residual_fraction": 0.001}, None),
        ({"min_axis_ratio": 0.95}, Flag.BAD_OUTLINE),
        ({"min_score": 0.995}, Flag.BAD_OUTLINE),
        ({"max_depth_spread_mm": 0.01, "max_depth_spread_fraction": 0.001}, Flag.OUTLIER),
        ({"max_depth_spread_mm": 0.01}, None),
        ({"max_depth_spread_fraction": 0.001}, None),
        ({"min_diameter_mm": 12.5}, Flag.OUTLIER),
        ({"max_diameter_mm": 11.5}, Flag.OUTLIER),
    ],
)
def test_each_limit_withholds_a_size(
    partly_covered: Observation, limits: dict[str, Any], flag: Flag | None
) -> None:
    sized = size_fruitlet(partly_covered, SizingParameters(**limits))
    assert sized.flags == (() if flag is None else (flag,))
    assert (sized.diameter_mm is None) == (flag is not None)


@pytest.fixture(scope="module")
def partly_covered() -> Observation:
    return observe(Fruit((0.0, 0.0, 440.0), 12.0, 1.2), covered_px=690, noise=0.3)


@pytest.mark.integration
def test_large_close_fruit_needs_the_tangent_cone() -> None:
    apple = observe(Fruit((0.0, 0.0, 300.0), 70.0))
    assert size_fruitlet(apple).diameter_mm == pytest.approx(70.0, abs=0.25)


def test_sizes_are_pinned() -> None:
    scenes = {
        "small": observe(Fruit((0.0, 0.0, 500.0), 5.0), noise=0.5),
        "oblique": observe(Fruit((120.0, -80.0, 400.0), 14.0, 1.3, (1.0, 1.0, 0.0)), noise=0.6),
        "rough": observe(Fruit((-60.0, 50.0, 420.0), 9.0, 1.1, (2.0, -1.0, 0.0)), noise=2.5),
        "covered": observe(Fruit((0.0, 0.0, 440.0), 12.0, 1.2, (1.0, 2.0, 0.0)), 692, 0.6),
        "sliver": observe(Fruit((0.0, 0.0, 440.0), 12.0), 712, 0.6),
    }
    rows: dict[str, Row] = {}
    for scene, observed in scenes.items():
        sizes = {"default": size_fruitlet(observed), "paper": size_by_paper(observed)}
        for name, each in sizes.items():
            assert each.outline is not None
            x, y = each.outline.center_px
            shape = x, y, *astuple(each.outline)[1:3], math.sin(2 * each.outline.angle_rad)
            figures = each.diameter_mm, each.sd_mm, each.disparity_px, each.visible_fraction
            rows[f"{scene}, {name}"] = *figures, *shape, " ".join(each.flags)
        x0, y0, x1, y1 = observed.instance.box_px
        span_px = x0, (y0 + y1) / 2 - 1, x1, (y0 + y1) / 2 + 1
        rows[f"{scene}, span"] = (
            size_span(span_px, Surface.from_observation(observed), CAMERA) or ()
        )
    check_pinned("sizes", rows, relative=1e-4)
