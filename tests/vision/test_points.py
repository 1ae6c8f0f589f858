"""Measuring from a point, with the bundled networks on a rendered pair."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from export.simulator import BlockPlan, SimulatedCapture, TrueFruitlet, render_capture
from fieldcam.errors import InputError, ModelError
from fieldcam.types import (
    AnalysisResult,
    Expectation,
    Flag,
    Matcher,
    Method,
    Region,
    Settings,
    Status,
    Verdict,
)
from fieldcam.types.results import PointPx, find_manual_fruitlet
from fieldcam.types.serialization import dump_json, load_result
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import Segmenter
from fieldcam.vision.stages import Stages
from fieldcam.vision.verdict import SWAPPED

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def capture() -> SimulatedCapture:
    """The demo's tag 9, whose three fruitlets are in full view."""
    block = BlockPlan.plan(1, 4)
    return render_capture(block, [each.tag_id for each in block.clusters].index(9), day=0)


@pytest.fixture(scope="module")
def pipeline() -> Pipeline:
    return Pipeline.from_models(find_models())


@pytest.fixture(scope="module")
def blind() -> Pipeline:
    """A pipeline whose detector misses everything."""
    return open_with_low_scores(max_faint_width_sd=0.0)


def open_with_low_scores(max_faint_width_sd: float | None = None) -> Pipeline:
    """Open a pipeline in which every detection is faint, by default with the bundled limit."""
    models = find_models()
    segmentation = replace(models.segmentation, score_threshold=2.0)
    if max_faint_width_sd is not None:
        segmentation = replace(segmentation, max_faint_width_sd=max_faint_width_sd)
    return Pipeline.from_models(replace(models, segmentation=segmentation))


def analyze(
    pipeline: Pipeline, capture: SimulatedCapture, points: Sequence[PointPx]
) -> AnalysisResult:
    return pipeline.analyze(capture.pair, capture.calibration, Expectation(9, 3), None, points)


def click_near(fruit: TrueFruitlet) -> PointPx:
    """Return a point that is a tenth of the fruit's width off its center."""
    off_px = 0.07 * (fruit.box_px[2] - fruit.box_px[0])
    return fruit.center_px[0] + off_px, fruit.center_px[1] - off_px


def test_certain_outlines_are_sized_although_all_scores_are_low(capture: SimulatedCapture) -> None:
    result = analyze(open_with_low_scores(), capture, [])
    assert sorted(each.diameter_mm or 0.0 for each in result.fruitlets) == pytest.approx(
        sorted(each.diameter_mm for each in capture.truth.target), rel=0.05
    )


def make_strict(stages: Stages) -> Stages:
    """Return stages for which every outline without a detection is too uncertain."""
    sizing = replace(stages.parameters.sizing, max_undetected_sd_fraction=0.001)
    return replace(stages, parameters=replace(stages.parameters, sizing=sizing))


def test_paper_method_does_not_size_an_uncertain_faint_detection(capture: SimulatedCapture) -> None:
    strict = open_with_low_scores()
    strict.stages = make_strict(strict.stages)
    settings = Settings(Method.PAPER, Matcher.SGBM)
    result = strict.analyze(capture.pair, capture.calibration, Expectation(9), settings)
    assert result.fruitlets and all(each.diameter_mm is None for each in result.fruitlets)


def test_missed_fruit_is_measured_and_counted(blind: Pipeline, capture: SimulatedCapture) -> None:
    result = analyze(blind, capture, [click_near(fruit) for fruit in capture.truth.target])
    assert len(result.target) == len(result.fruitlets) == 3
    for fruit in capture.truth.target:
        measured = find_manual_fruitlet(result.fruitlets, click_near(fruit))
        assert measured is not None and measured.flags == (Flag.MANUAL,)
        assert measured.diameter_mm == pytest.approx(fruit.diameter_mm, rel=0.05)
    assert result.verdict.status is not Status.RETAKE
    assert Flag.MANUAL in load_result(dump_json(result)).target[0].flags


def test_point_in_an_analyzed_pair_is_measured(blind: Pipeline, capture: SimulatedCapture) -> None:
    result, pair = load_result(dump_json(analyze(blind, capture, []))), capture.pair
    for fruit in capture.truth.target:
        measured = blind.measure_at(pair, result, click_near(fruit))
        assert measured is not None and measured.in_target and measured.flags == (Flag.MANUAL,)
        assert measured.diameter_mm == pytest.approx(fruit.diameter_mm, rel=0.05)
    assert blind.measure_at(pair, result, (770, 570)) is None
    swapped = replace(result, verdict=Verdict(Status.RETAKE, (SWAPPED.reason,)))
    for unusable, point_px in ((result, (-5, 5)), (swapped, (770, 570))):
        with pytest.raises(InputError):
            blind.measure_at(pair, unusable, point_px)


def test_points_on_leaves_stalks_and_background_add_nothing(
    blind: Pipeline, capture: SimulatedCapture
) -> None:
    leaves, stalk, bark, background = (
        [(510, 780), (770, 570), (860, 680)],
        (850, 755),
        (880, 580),
        (700, 900),
    )
    assert not analyze(blind, capture, [*leaves, stalk, bark, background]).fruitlets


def test_detected_fruit_is_not_duplicated(pipeline: Pipeline, capture: SimulatedCapture) -> None:
    fruit = capture.truth.target[0]
    plain = analyze(pipeline, capture, [])
    pointed = analyze(pipeline, capture, [fruit.center_px, click_near(fruit)])
    assert sum(Flag.MANUAL in each.flags for each in pointed.fruitlets) == 1
    for before, after in zip(plain.fruitlets, pointed.fruitlets, strict=True):
        assert (after.diameter_mm or 0) == pytest.approx(before.diameter_mm or 0, rel=0.02)


def test_uncertain_outline_is_counted_without_a_size(
    blind: Pipeline, capture: SimulatedCapture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(blind, "stages", make_strict(blind.stages))
    (fruitlet,) = analyze(blind, capture, [capture.truth.target[0].center_px]).target
    assert fruitlet.diameter_mm is None
    assert fruitlet.flags == (Flag.UNCERTAIN, Flag.MANUAL)


def test_papers_method_does_not_size_an_uncertain_point(
    blind: Pipeline, capture: SimulatedCapture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(blind, "stages", make_strict(blind.stages))
    paper, points = (
        Settings(method=Method.PAPER, stereo=Matcher.SGBM),
        [capture.truth.target[0].center_px],
    )
    (fruitlet,) = blind.analyze(capture.pair, capture.calibration, None, paper, points).target
    assert fruitlet.diameter_mm is None and Flag.UNCERTAIN in fruitlet.flags


def test_point_far_from_the_tag_is_measured_without_searching_the_whole_image(
    blind: Pipeline, capture: SimulatedCapture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.vision.search.get_tag_region", lambda *_: Region(0, 0, 300, 300))
    fruit = capture.truth.target[0]
    result = analyze(blind, capture, [fruit.center_px])
    assert [each.diameter_mm for each in result.target] == pytest.approx(
        [fruit.diameter_mm], rel=0.05
    )
    assert not result.settings.whole_image


def test_network_without_extra_boxes_says_so(capture: SimulatedCapture) -> None:
    imported = Segmenter(Segmenter.from_model(find_models().segmentation).network, 0.5)
    with pytest.raises(ModelError, match="from a point"):
        imported.outline_at(capture.pair.left, (700.0, 700.0))
