"""Linking and adjusting, on the exact outlines of balls."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from fieldcam.phone.adjustment import CORNERS, Adjustment
from fieldcam.phone.analysis import fit_pass, judge_pass, measure_fruit
from fieldcam.phone.outlines import FruitOutline, OutlinedView, place_tag
from fieldcam.phone.passes import guess_camera
from fieldcam.tracking.tracks import F64
from fieldcam.types import TAG_SIZE_MM, Calibration, Instance, Mask, ReasonCode, Sighting, TagPose
from fieldcam.vision.sizing import EllipseFit, SizedOutline

SIZE_PX = 1920, 1080
CENTERS_MM = np.array([(-12, -45, -35), (6, -38, -22), (18, -52, -40), (-2, -60, -15)], float)
DIAMETERS_MM = [7.0, 8.0, 9.5, 12.0]
LOOP = np.linspace(0, 2 * np.pi, 12, endpoint=False)


def outline_ball(camera: Calibration, center_mm: F64, diameter_mm: float) -> FruitOutline:
    x, y = camera.project(center_mm).tolist()
    radius_px = camera.focal_px * diameter_mm / center_mm[2] / 2
    mask = Mask(round(x), round(y), np.ones((1, 1), np.bool_))
    instance = Instance((x, y, x, y), 1.0, mask, np.ones((1, 1), np.float32), None)
    fit = EllipseFit((x, y), np.eye(2) / radius_px, 0.1, 0.1, 1.0)
    return FruitOutline(instance, fit, SizedOutline(10.0, 0.15, fit.ellipse, None, 1.0, ()))


def film(
    along: F64 = LOOP,
    focal_px: float = 1400,
    swing_mm: float = 0,
    drift_mm: float = 0,
    stretch: float = 1,
    tagged: Sequence[int] = range(12),
) -> list[OutlinedView]:
    """Return the views from some angles of a loop, with their outlines in a random order."""
    rng = np.random.default_rng(0)
    camera = Calibration(*SIZE_PX, focal_px, 959.5, 539.5, 0.0)
    views = []
    for index, angle in enumerate(along):
        attitude = Rotation.from_euler("xy", [25 * np.cos(angle), 45 * np.sin(angle)], degrees=True)
        translation_mm = (0, 0, 250) - attitude.apply(CENTERS_MM.mean(axis=0))
        card_mm = TAG_SIZE_MM * CORNERS + rng.normal(0, swing_mm, 3)
        card_mm[:, 0] += drift_mm * index / len(along)
        corners_px = camera.project(attitude.apply(card_mm) + translation_mm)
        corners_px[:, 1] = camera.cy_px + stretch * (corners_px[:, 1] - camera.cy_px)
        unplaced = TagPose(8, tuple(corners_px.mean(axis=0)), (), None, None, 0.0)
        tag = place_tag(unplaced, corners_px, guess_camera(SIZE_PX), TAG_SIZE_MM)
        outlines = tuple(
            outline_ball(camera, attitude.apply(CENTERS_MM[k]) + translation_mm, DIAMETERS_MM[k])
            for k in rng.permutation(len(DIAMETERS_MM))
        )
        x, y, z = attitude.as_rotvec(degrees=True) + rng.normal(0, 2, 3)
        views.append(
            OutlinedView(
                index, (x, y, z), SIZE_PX, tag if index in tagged else None, False, outlines
            )
        )
    return views


def measure(views: Sequence[OutlinedView]) -> tuple[Adjustment, list[Sighting]]:
    fitted = fit_pass(views, TAG_SIZE_MM)
    assert fitted is not None
    sizes = (
        measure_fruit(views, fitted.geometry, fruit, scale_sd)
        for fruit, scale_sd in zip(fitted.fruit, fitted.scale_sds, strict=True)
    )
    return fitted, sorted(sizes, key=lambda each: each.diameter_mm or 0)


@pytest.mark.parametrize("focal_px", [1300, 2000])
def test_sizes_do_not_depend_on_the_guessed_focal_length(focal_px: float) -> None:
    views = film(focal_px=focal_px)
    fitted, sizes = measure(views)
    assert [len(each.refs) for each in fitted.fruit] == [12] * 4
    assert [each.diameter_mm for each in sizes] == pytest.approx(DIAMETERS_MM, rel=0.005)
    assert fitted.geometry.camera.focal_px == pytest.approx(focal_px, rel=0.05)
    assert judge_pass(views, fitted) is None


@pytest.mark.integration
def test_swing_of_the_card_is_estimated_and_widens_the_error() -> None:
    calm, _ = measure(film())
    fitted, sizes = measure(film(swing_mm=4))
    assert fitted.geometry.swing_sd[1] == pytest.approx(4, rel=0.3)
    assert fitted.scale_sds.min() > 2 * calm.scale_sds.max()
    for size, true_mm in zip(sizes, DIAMETERS_MM, strict=True):
        assert size.sd_mm and size.diameter_mm == pytest.approx(true_mm, abs=2 * size.sd_mm)


@pytest.mark.integration
def test_error_of_a_one_way_arc_allows_for_the_drift_of_the_card() -> None:
    _, sizes = measure(film(np.linspace(-1.2, 1.2, 9), drift_mm=8))
    for size, true_mm in zip(sizes, DIAMETERS_MM, strict=True):
        assert size.sd_mm and size.diameter_mm == pytest.approx(true_mm, abs=2 * size.sd_mm)


@pytest.mark.integration
def test_uncertain_scale_gives_no_size() -> None:
    views = film(np.linspace(-0.35, 0.35, 4), swing_mm=5)
    fitted, sizes = measure(views)
    assert judge_pass(views, fitted) is ReasonCode.CARD_SWUNG
    assert all(each.diameter_mm is None for each in sizes)


@pytest.mark.integration
def test_views_without_a_tag_are_used_unless_too_few_have_it() -> None:
    fitted, sizes = measure(film(tagged=range(0, 12, 2)))
    assert [len(each.refs) for each in fitted.fruit] == [12] * 4
    assert [each.diameter_mm for each in sizes] == pytest.approx(DIAMETERS_MM, rel=0.01)
    assert judge_pass(film(tagged=[0, 6]), None) is ReasonCode.TAG_HIDDEN


@pytest.mark.integration
@pytest.mark.parametrize("stretch", [0.9, 1.12])
def test_stretched_picture_gives_no_size(stretch: float) -> None:
    views = film(stretch=stretch)
    assert judge_pass(views, fit_pass(views, TAG_SIZE_MM)) is ReasonCode.STRETCHED


@pytest.mark.parametrize("is_fitted", [False, True])
def test_outlines_that_are_unfit_for_a_size_are_no_fruit(is_fitted: bool) -> None:
    views = []
    for view in film(np.linspace(-0.35, 0.35, 4), swing_mm=5):
        unfit = (replace(e, rough=replace(e.rough, diameter_mm=None)) for e in view.outlines)
        views.append(replace(view, outlines=tuple(unfit)))
    fitted = fit_pass(views, TAG_SIZE_MM) if is_fitted else None
    assert judge_pass(views, fitted) is ReasonCode.NO_FRUITLETS
