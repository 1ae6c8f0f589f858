"""INT8 networks give the same detections as FP32 networks."""

from pathlib import Path

import numpy as np
import pytest

from export.convert.quantization import MAX_STEPS, compute_second_moments, quantize, round_gptq
from export.data.segmentation.clusters import draw_window
from fieldcam.vision.model_registry import Precision, find_models
from fieldcam.vision.onnx_session import OnnxModel, to_network_input
from fieldcam.vision.segmentation import SIGNATURE, Segmenter

pytestmark = pytest.mark.export


def test_a_quantized_network_finds_the_same_fruit(tmp_path: Path) -> None:
    windows = [draw_window(np.random.default_rng(seed)).image for seed in range(3)]
    first = find_models(named=Precision.FLOAT32.folder).segmentation

    quantize(first.path, [{"image": to_network_input(w)} for w in windows], tmp_path / "int8.onnx")

    exact, rough = (
        Segmenter(OnnxModel(path, SIGNATURE), 0.9) for path in (first.path, tmp_path / "int8.onnx")
    )
    found = [(exact.segment(w).instances, rough.segment(w).instances) for w in windows]
    assert sum(len(fruit) for fruit, _ in found) > 3
    for before, after in found:
        middles = np.array([instance.visible.center_px for instance in after])
        gaps = [np.hypot(*(middles - i.visible.center_px).T).min() for i in before]
        assert np.median(gaps) < 0.5
    assert (tmp_path / "int8.onnx").stat().st_size < 0.31 * first.path.stat().st_size


def test_rounding_errors_cancel_for_correlated_inputs() -> None:
    rng = np.random.default_rng(0)
    given = (rng.normal(size=(600, 4)) @ rng.normal(size=(4, 48))).astype(np.float32)
    steps = rng.uniform(-MAX_STEPS, MAX_STEPS, (8, 48)).astype(np.float32)

    whole = round_gptq(steps, compute_second_moments(given[:300], ()))

    ours, nearest = (np.std(given[300:] @ (each - steps).T) for each in (whole, np.rint(steps)))
    assert ours < 0.5 * nearest
    assert np.abs(whole).max() <= MAX_STEPS


def test_layer_without_calibration_data_rounds_to_nearest() -> None:
    nothing = compute_second_moments(np.zeros((0, 2), np.float32), ())
    assert round_gptq(np.array([[1.4, -2.6]], np.float32), nothing).tolist() == [[1, -3]]


def test_patches_follow_kernel_weight_order() -> None:
    given = np.arange(12, dtype=np.float32).reshape(1, 2, 2, 3)
    assert np.array_equal(compute_second_moments(given, (2, 3)), np.outer(given, given))
