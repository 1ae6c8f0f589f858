"""Calibration drift computed from the tag sizes in stored results."""

from dataclasses import replace

import pytest
from support.factories.evidence import codes, evidence, in_right, make_tag
from support.factories.results import make_analysis_result

from fieldcam.types import TAG_SIZE_MM, AnalysisResult, Settings
from fieldcam.types.serialization import dump_json, load_result
from fieldcam.vision.calibration.drift import TAG_SIZE_BIAS, TagSizes, collect_tag_sizes


def make_tag_result(error: float | None, printed_mm: float = TAG_SIZE_MM) -> AnalysisResult:
    return replace(
        make_analysis_result(), tag_size_error=error, settings=Settings(tag_size_mm=printed_mm)
    )


@pytest.mark.parametrize(
    "wider", [-0.06, -0.041, -0.03, -0.02, -0.0055, 0.0, 0.01, 0.014, 0.016, 0.03, 0.06, 0.2]
)
def test_device_and_verdict_agree(wider: float) -> None:
    found = evidence(right_tag=in_right(make_tag(), wider=wider))
    assert found.tag_size_error == pytest.approx(wider, abs=1e-6)
    drifted = collect_tag_sizes([make_tag_result(found.tag_size_error)] * 3).drifted
    assert drifted == bool(codes(found) & {"calibration_drift", "mispaired"})


def test_result_stores_the_tag_size_error() -> None:
    for error in (None, -0.0123):
        assert load_result(dump_json(make_tag_result(error))).tag_size_error == error


def test_results_without_a_tag_size_are_excluded() -> None:
    assert collect_tag_sizes([make_tag_result(None), make_tag_result(None)]) == TagSizes(())
    assert TagSizes(()).measured_mm is None and TagSizes(()).drift is None


def test_different_tag_sizes_are_not_mixed() -> None:
    found = collect_tag_sizes(
        [make_tag_result(0.01, 30.0), make_tag_result(0.07), make_tag_result(0.03, 30.0)]
    )
    assert found == TagSizes((0.01, 0.03), 30.0)
    assert found.measured_mm == pytest.approx(30.6)


def test_drift_is_the_median_of_enough_captures() -> None:
    assert TagSizes((0.05, 0.05)).drift is None and not TagSizes((0.05, 0.05)).drifted
    assert not TagSizes((TAG_SIZE_BIAS, TAG_SIZE_BIAS, 0.05)).drifted
    assert TagSizes((0.05, 0.04, TAG_SIZE_BIAS)).drifted
    assert TagSizes((0.0, 0.1, 0.0)).measured_mm == TAG_SIZE_MM
