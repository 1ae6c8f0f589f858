"""Linking and adjusting, on the exact outlines of balls."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from support.phone_loops import DIAMETERS_MM, film

from fieldcam.types import TAG_SIZE_MM, ReasonCode
from fieldcam.types.pass_results import OutlineRef, PassFruit
from fieldcam.vision.monocular.adjustment import Adjustment
from fieldcam.vision.monocular.analysis import find_pass_flaw, measure_fruit
from fieldcam.vision.monocular.linking import fit_pass
from fieldcam.vision.monocular.outlines import OutlinedView
from fieldcam.vision.monocular.template_tracking import track_outlines


def fit(views: Sequence[OutlinedView]) -> Adjustment | None:
    return fit_pass(views, track_outlines(views, []), TAG_SIZE_MM)


def measure(views: Sequence[OutlinedView]) -> tuple[Adjustment, list[PassFruit]]:
    fitted = fit(views)
    assert fitted is not None
    sizes = (measure_fruit(views, fitted.geometry, each) for each in fitted.fruit)
    return fitted, sorted(sizes, key=lambda each: each.diameter_mm or 0)


@pytest.mark.integration
@pytest.mark.parametrize("focal_px", [1300, 2000])
def test_sizes_do_not_depend_on_the_guessed_focal_length(focal_px: float) -> None:
    views = film(focal_px=focal_px)
    fitted, sizes = measure(views)
    assert [len(each.track) for each in fitted.fruit] == [12] * 4
    assert [each.diameter_mm for each in sizes] == pytest.approx(DIAMETERS_MM, rel=0.005)
    assert fitted.geometry.camera.focal_px == pytest.approx(focal_px, rel=0.05)
    assert find_pass_flaw(views, fitted) is None


@pytest.mark.integration
def test_swing_of_the_card_is_estimated_and_widens_the_error() -> None:
    calm, _ = measure(film())
    fitted, sizes = measure(film(swing_mm=4))
    assert fitted.geometry.swing_sd[1] == pytest.approx(4, rel=0.3)
    assert min(e.scale_sd for e in fitted.fruit) > 2 * max(e.scale_sd for e in calm.fruit)
    for size, true_mm in zip(sizes, DIAMETERS_MM, strict=True):
        assert size.sd_mm and size.diameter_mm == pytest.approx(true_mm, abs=min(2 * size.sd_mm, 1))


@pytest.mark.integration
def test_error_of_a_one_way_arc_allows_for_the_drift_of_the_card() -> None:
    _, sizes = measure(film(np.linspace(-1.2, 1.2, 9), drift_mm=8))
    for size, true_mm in zip(sizes, DIAMETERS_MM, strict=True):
        assert size.sd_mm and size.diameter_mm == pytest.approx(true_mm, abs=min(2 * size.sd_mm, 1))


@pytest.mark.integration
def test_uncertain_scale_gives_no_size() -> None:
    views = film(np.linspace(-0.35, 0.35, 4), swing_mm=5)
    fitted, sizes = measure(views)
    assert find_pass_flaw(views, fitted) is ReasonCode.CARD_SWUNG
    assert all(each.diameter_mm is None for each in sizes)


@pytest.mark.integration
def test_views_without_a_tag_are_used_unless_too_few_have_it() -> None:
    fitted, sizes = measure(film(tagged=range(0, 12, 2)))
    assert [len(each.track) for each in fitted.fruit] == [12] * 4
    assert [each.diameter_mm for each in sizes] == pytest.approx(DIAMETERS_MM, rel=0.01)
    assert find_pass_flaw(film(tagged=[0, 6]), None) is ReasonCode.TAG_HIDDEN


@pytest.mark.integration
@pytest.mark.parametrize("stretch", [0.9, 1.12])
def test_stretched_picture_gives_no_size(stretch: float) -> None:
    views = film(stretch=stretch)
    assert find_pass_flaw(views, fit(views)) is ReasonCode.STRETCHED


@pytest.mark.parametrize("is_fitted", [False, True])
def test_outlines_that_are_unfit_for_a_size_are_no_fruit(is_fitted: bool) -> None:
    views = []
    for view in film(np.linspace(-0.35, 0.35, 4), swing_mm=5):
        unfit = (replace(e, rough=replace(e.rough, diameter_mm=None)) for e in view.outlines)
        views.append(replace(view, outlines=tuple(unfit)))
    fitted = fit(views) if is_fitted else None
    assert find_pass_flaw(views, fitted) is ReasonCode.NO_FRUITLETS


def shake(
    views: Sequence[OutlinedView], tracks: Sequence[Sequence[OutlineRef]], reach_px: float
) -> list[OutlinedView]:
    """Move each outline of some tracks in a random direction."""
    rng = np.random.default_rng(0)
    shaken = list(views)
    for view, index in (ref for track in tracks for ref in track):
        outlines = list(shaken[view].outlines)
        ellipse = outlines[index].fit
        assert ellipse is not None
        angle = rng.uniform(0, 2 * np.pi)
        x, y = ellipse.center_px + reach_px * np.array([np.cos(angle), np.sin(angle)])
        outlines[index] = replace(outlines[index], fit=replace(ellipse, center_px=(x, y)))
        shaken[view] = replace(shaken[view], outlines=tuple(outlines))
    return shaken


@pytest.mark.integration
def test_fruit_that_fits_no_ball_gets_no_size() -> None:
    tracks = [each.track for each in measure(film())[1]]
    views = shake(film(), tracks[:1], 4)
    fitted = fit_pass(views, tracks, TAG_SIZE_MM)
    assert fitted is not None and find_pass_flaw(views, fitted) is None
    sizes_mm = [measure_fruit(views, fitted.geometry, each).diameter_mm for each in fitted.fruit]
    assert len(sizes_mm) == 4
    assert sorted(filter(None, sizes_mm)) == pytest.approx(DIAMETERS_MM[1:], rel=0.02)


@pytest.mark.integration
def test_pass_that_fits_badly_gets_a_reason() -> None:
    tracks = [each.track for each in measure(film())[1]]
    views = shake(film(), tracks, 3)
    assert find_pass_flaw(views, fit_pass(views, tracks, TAG_SIZE_MM)) is ReasonCode.BAD_FIT


@pytest.mark.integration
def test_followed_link_that_the_fit_contradicts_is_undone() -> None:
    first, second, *others = true = [each.track for each in measure(film())[1]]
    jumped = [first[:9] + second[9:], second[:9], first[9:], *others]
    fitted = fit_pass(film(), jumped, TAG_SIZE_MM)
    assert fitted is not None and {each.track for each in fitted.fruit} == set(true)
