"""The worker process analyzes saved captures exactly as the calling process would."""

import json
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest
from support.factories.results import CAMERA
from support.fake_pipeline import FakePipeline
from support.recorded_pairs import save
from support.walks.stored import raw_pair, small_store
from support.walks.stored import save as save_on_visit

from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam.errors import CalibrationError, StorageError
from fieldcam.types import Expectation, Settings, StereoPair
from fieldcam.types.serialization import dump_json
from fieldcam.types.state import WorkerConfig
from fieldcam.vision import self_test
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer, VisionBackend
from fieldcam.worker.submission import start_analysis
from fieldcam.worker.supervisor import Supervisor


def test_warm_up_uses_a_small_pair(pipeline: FakePipeline) -> None:
    VisionBackend(WorkerConfig(CAMERA)).warm_up()
    ((pair, camera, *_),) = pipeline.asked
    assert pair.size_px == (camera.width_px, camera.height_px) == (320, 240)


def test_calibration_folder_enables_rectification(tmp_path: Path, pipeline: FakePipeline) -> None:
    camera = {"image_width": 64, "image_height": 48, "distortion_model": "plumb_bob"}
    matrix = [80.0, 0, 32, 0, 80, 24, 0, 0, 1]
    for name, shift in (("left", 0.0), ("right", -4.8)):
        side: dict[str, Any] = {
            **camera, "K": matrix, "D": [0.0] * 5, "R": [1, 0, 0, 0, 1, 0, 0, 0, 1],
            "P": [80.0, 0, 32, shift, 0, 80, 24, 0, 0, 0, 1, 0],
        }  # fmt: skip
        (tmp_path / f"{name}.yml").write_text(json.dumps(side))
    image = np.full((48, 64, 3), 90, np.uint8)
    saved = save(tmp_path / "data", StereoPair(image, image))
    result = VisionBackend(WorkerConfig(tmp_path)).analyze(saved, Expectation(17))
    assert result.expectation == Expectation(17)
    ((pair, rectified, *_),) = pipeline.asked
    assert rectified.baseline_mm == pytest.approx(60)
    np.testing.assert_array_equal(pair.left, image)


def test_preloaded_pair_is_used_once(tmp_path: Path, pipeline: FakePipeline) -> None:
    images = [np.full((CAMERA.height_px, CAMERA.width_px, 3), gray, np.uint8) for gray in (90, 140)]
    first, second = (save(tmp_path, StereoPair(image, image)) for image in images)
    backend = VisionBackend(WorkerConfig(CAMERA))
    backend.preload(first)
    backend.preload(second)
    backend.analyze(second, Expectation(17))
    first.left.unlink()
    backend.analyze(first, Expectation(17))
    assert [asked.pair.left.max() for asked in pipeline.asked] == [140, 90]
    with pytest.raises(StorageError):
        backend.analyze(first, Expectation(17))
    backend.preload(first)
    with pytest.raises(StorageError):
        backend.analyze(first, Expectation(17))


def test_invalid_calibration_is_reported_at_warm_up(tmp_path: Path, pipeline: FakePipeline) -> None:
    with pytest.raises(CalibrationError):
        VisionBackend(WorkerConfig(tmp_path)).warm_up()


@pytest.mark.slow
def test_subprocess_gives_the_same_result(tmp_path: Path) -> None:
    saved = save(tmp_path, self_test.make_synthetic_pair())
    expectation = Expectation(self_test.TAG_ID, 3)
    pipeline = Pipeline.from_models(find_models())
    direct = CaptureAnalyzer(pipeline, self_test.CAMERA, Settings()).analyze(saved, expectation)
    with Supervisor(WorkerConfig(self_test.CAMERA), tmp_path / "analysis.log") as supervisor:
        apart = supervisor.submit(saved, expectation).result()
    assert dump_json(replace(apart.decoded, timing_ms={})) == dump_json(
        replace(direct, timing_ms={})
    )


@pytest.mark.parametrize(
    ("calibrated", "captured", "differs"),
    [
        (("L", "R"), ("L", "R"), False),
        (("L", "R"), ("R", "L"), True),
        (("L", "R"), ("L", "other"), True),
        (("L", "R"), ("", ""), False),
        ((), ("L", "R"), False),
    ],
)
def test_serial_numbers_are_compared_with_the_calibration(
    tmp_path: Path,
    pipeline: FakePipeline,
    calibrated: tuple[str, ...],
    captured: tuple[str, str],
    differs: bool,
) -> None:
    file = tmp_path / "camera.yml"
    projection = [80.0, 0, 32, -4.8, 0, 80, 24, 0, 0, 0, 1, 0]
    serials = dict(zip(("left_serial", "right_serial"), calibrated, strict=False))
    file.write_text(json.dumps({"width": 64, "height": 48, "P": projection, **serials}))
    raw = replace(raw_pair(shape=(48, 64)), left_serial=captured[0], right_serial=captured[1])
    with small_store(tmp_path / "data") as store:
        saved = save_on_visit(store, raw)
    VisionBackend(WorkerConfig(file)).analyze(saved, Expectation(17))
    assert pipeline.asked[0].pair.other_camera is differs


@pytest.mark.integration
@pytest.mark.parametrize("is_low_priority", [False, True])
def test_worker_yields_only_if_configured(tmp_path: Path, is_low_priority: bool) -> None:
    own = psutil.Process()
    before = set(own.children())
    saved = save(tmp_path, self_test.load_sample_pair())
    config = WorkerConfig(self_test.SAMPLE_CAMERA, is_low_priority=is_low_priority)
    with closing(start_analysis(config, tmp_path, lambda status: None)) as analysis:
        analysis.submit(saved, Expectation()).result()
        (worker,) = set(own.children()) - before
        assert worker.nice() == (
            max(own.nice(), BACKGROUND_NICENESS) if is_low_priority else own.nice()
        )
