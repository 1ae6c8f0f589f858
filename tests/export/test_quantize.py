"""INT8 networks give the same results as FP32 networks."""

from pathlib import Path

import numpy as np
import pytest

from export.convert.quantization import MAX_STEPS, compute_second_moments, quantize, round_gptq
from export.convert.segmentation import draw_parity_images
from fieldcam.vision.model_registry import Precision, find_models
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.stereo import SIGNATURE

pytestmark = pytest.mark.export


def test_quantized_stereo_network_finds_the_same_disparity(tmp_path: Path) -> None:
    images = [each.numpy()[None, :, :224, :224] for each in draw_parity_images()]
    inputs = [{"left": each, "right": np.roll(each, -6, axis=3)} for each in images]
    exact, rough = find_models(named=Precision.FLOAT32.folder).stereo.path, tmp_path / "int8.onnx"

    quantize(exact, inputs, rough)

    for each in inputs:
        before, after = (OnnxModel(p, SIGNATURE).run(each)["disparity"] for p in (exact, rough))
        assert np.median(before) == pytest.approx(6, abs=0.3)
        assert np.median(np.abs(after - before)) < 0.15
    assert rough.stat().st_size < 0.4 * exact.stat().st_size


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
