"""Outline extraction, occlusion edges and ellipse fitting on synthetic masks."""

from dataclasses import replace

import numpy as np
import pytest

from fieldcam.types import FloatMap, Floats, Instance, Mask
from fieldcam.vision.outline import (
    find_occluded_arc,
    find_true_edge,
    trace_pixel_outline,
    trace_zero_contour,
)
from fieldcam.vision.sizing import EllipseFit, fit_ellipse

SIDE = 120
ROWS, COLUMNS = np.mgrid[0:SIDE, 0:SIDE].astype(np.float64)


def ellipse_distance(
    minor_px: float, ratio: float, angle_rad: float, center: tuple[float, float]
) -> Floats:
    """Return the first-order distance (px) inside an ellipse."""
    along = np.array([np.cos(angle_rad), np.sin(angle_rad)])
    across = np.array([-along[1], along[0]])
    shape = 2 / minor_px * (np.outer(along, along) / ratio + np.outer(across, across))
    mapped = (np.stack([COLUMNS, ROWS], axis=-1) - center) @ shape
    radius = np.maximum(np.linalg.norm(mapped, axis=-1), 1e-9)
    steep = np.linalg.norm(mapped @ shape, axis=-1) / radius
    return np.asarray((1 - radius) / np.maximum(steep, 1e-9), dtype=np.float64)


def seen(inside: Floats, covered: Floats | None = None) -> Instance:
    """Return a perfect network's output for a silhouette and an occluder (positive inside)."""
    visible = inside if covered is None else np.minimum(inside, -covered)
    logits = np.tanh(visible / 4).astype(np.float32) * 6
    whole = np.tanh(inside / 4).astype(np.float32) * 6
    return Instance((0, 0, SIDE, SIDE), 1.0, Mask(0, 0, logits > 0), logits, whole)


def fitted(instance: Instance, cover: Mask | None = None, whole: bool = True) -> EllipseFit:
    if not whole:
        instance = replace(instance, whole_logits=None)
    outline = trace_zero_contour(instance.visible_logits, 0, 0)
    own = find_true_edge(outline, instance, cover)
    hidden: Floats = np.zeros((0, 2))
    if instance.whole_logits is not None:
        hidden = find_occluded_arc(outline, trace_zero_contour(instance.whole_logits, 0, 0))
    fit = fit_ellipse(outline.points_px[own], hidden)
    assert fit is not None
    return fit


def random_ellipses(count: int, seed: int = 0) -> list[tuple[float, Floats]]:
    rng = np.random.default_rng(seed)
    drawn = []
    for _ in range(count):
        minor = rng.uniform(20, 60)
        center = (SIDE / 2 + rng.uniform(-1, 1), SIDE / 2 + rng.uniform(-1, 1))
        inside = ellipse_distance(minor, rng.uniform(1, 1.2), rng.uniform(0, np.pi), center)
        drawn.append((minor, inside))
    return drawn


def test_zero_contour_has_subpixel_accuracy() -> None:
    inside = ellipse_distance(41.3, 1.0, 0.0, (60.4, 59.7))
    outline = trace_zero_contour(seen(inside).visible_logits, 1000, 500)
    offset = outline.points_px - (1060.4, 559.7)
    assert np.abs(np.linalg.norm(offset, axis=1) - 41.3 / 2).max() < 0.05
    outward = offset / np.linalg.norm(offset, axis=1, keepdims=True)
    assert (outward * outline.outward).sum(axis=1).min() > 0.99


@pytest.mark.parametrize(
    ("estimate", "bias", "spread"),
    [("contour", -0.9, 0.15), ("default", 0.0, 0.12)],
)
def test_width_of_unoccluded_masks(estimate: str, bias: float, spread: float) -> None:
    import cv2

    errors = []
    for minor, inside in random_ellipses(40):
        instance = seen(inside)
        if estimate == "contour":
            points = trace_pixel_outline(instance.visible).astype(np.float32)
            errors.append(min(cv2.fitEllipse(points)[1]) - minor)
        else:
            errors.append(fitted(instance).ellipse.minor_px - minor)
    assert np.mean(errors) == pytest.approx(bias, abs=0.1)
    assert np.std(errors) < spread


def half_plane(inside: Floats, fraction: float, angle_rad: float) -> Floats:
    """Return the distance inside a half plane that occludes this fraction of a silhouette."""
    along = COLUMNS * np.cos(angle_rad) + ROWS * np.sin(angle_rad)
    edge = np.quantile(along[inside > 0], 1 - fraction)
    return np.asarray(along - edge, dtype=np.float64)


@pytest.mark.parametrize(("fraction", "limit_px"), [(0.1, 0.8), (0.2, 0.8), (0.4, 1.6)])
def test_occlusion_barely_changes_the_width(fraction: float, limit_px: float) -> None:
    rng = np.random.default_rng(5)
    errors = []
    for minor, inside in random_ellipses(30, seed=1):
        covered = half_plane(inside, fraction, rng.uniform(0, 2 * np.pi))
        errors.append(fitted(seen(inside, covered)).ellipse.minor_px - minor)
    assert abs(np.mean(errors)) < 0.2
    assert np.quantile(np.abs(errors), 0.9) < limit_px


def test_uncertainty_grows_with_occlusion_and_bounds_the_error() -> None:
    stated, errors = [], []
    for fraction in (0.02, 0.3, 0.6):
        fits = [
            (minor, fitted(seen(inside, half_plane(inside, fraction, 0.7))))
            for minor, inside in random_ellipses(15, seed=2)
        ]
        stated.append(np.mean([fit.minor_sd_px for _, fit in fits]))
        errors += [abs(f.ellipse.minor_px - minor) / f.minor_sd_px for minor, f in fits]
    assert stated[0] < stated[1] < stated[2]
    assert np.quantile(errors, 0.95) < 2.5


def test_occlusion_edges_are_separated_from_fruitlet_edges() -> None:
    inside = ellipse_distance(50, 1.1, 0.3, (60, 60))
    covered = half_plane(inside, 0.3, 0.0)
    instance = seen(inside, covered)
    outline = trace_zero_contour(instance.visible_logits, 0, 0)
    own = find_true_edge(outline, instance, None)
    columns = np.rint(outline.points_px).astype(int)
    on_cover = inside[columns[:, 1], columns[:, 0]] > 4
    assert not own[on_cover].any()
    assert own[~on_cover].mean() > 0.8


def test_depth_marks_the_occluder_without_an_amodal_mask() -> None:
    minor = 50.0
    inside = ellipse_distance(minor, 1.05, 0.3, (60, 60))
    covered = half_plane(inside, 0.25, 0.0)
    instance = seen(inside, covered)
    blind = fitted(instance, whole=False).ellipse.minor_px
    informed = fitted(instance, Mask(0, 0, covered > 0), whole=False).ellipse.minor_px
    assert abs(informed - minor) < 1.5
    assert abs(blind - minor) > 2 * abs(informed - minor)


def test_dent_is_not_a_fruitlet_edge() -> None:
    inside = ellipse_distance(50, 1.0, 0.0, (60, 60))
    twig = 4.0 - np.abs(COLUMNS - 60.0)
    twig[ROWS > 60] = -50.0
    fit = fitted(seen(inside, twig), whole=False)
    assert fit.ellipse.minor_px == pytest.approx(50.0, abs=0.5)


def test_a_silhouette_cut_in_two_by_a_twig_is_still_one_fruitlet() -> None:
    inside = ellipse_distance(50, 1.0, 0.0, (60, 60))
    twig = 3.0 - np.abs(COLUMNS - 63.0)
    assert fitted(seen(inside, twig)).ellipse.minor_px == pytest.approx(50.0, abs=0.5)


def test_specks_do_not_enter_the_outline() -> None:
    inside = ellipse_distance(40, 1.0, 0.0, (60, 60))
    speck = ellipse_distance(4, 1.0, 0.0, (20, 20))
    outline = trace_zero_contour(seen(np.maximum(inside, speck)).visible_logits, 0, 0)
    assert np.linalg.norm(outline.points_px - (60, 60), axis=1).max() < 21


EMPTY: FloatMap = np.full((20, 20), -1, np.float32)


@pytest.mark.parametrize("points", [0, 3, 5])
def test_too_few_points_give_no_fit(points: int) -> None:
    edge = np.random.default_rng(0).uniform(0, 40, (points, 2))
    assert fit_ellipse(edge, np.zeros((0, 2))) is None
    assert len(trace_zero_contour(EMPTY, 0, 0).points_px) == 0
    assert trace_pixel_outline(Mask(0, 0, EMPTY > 0)).shape == (0, 2)


def test_stray_points_do_not_move_the_fit() -> None:
    angle = np.linspace(0, 2 * np.pi, 200, endpoint=False)
    edge = np.stack([60 + 22 * np.cos(angle), 50 + 20 * np.sin(angle)], axis=1)
    stray = edge.copy()
    stray[:30] += 6.0
    fit = fit_ellipse(stray, np.zeros((0, 2)))
    assert fit is not None
    assert fit.ellipse.minor_px == pytest.approx(40.0, abs=0.4)
    assert fit.center_px == pytest.approx((60.0, 50.0), abs=0.4)
