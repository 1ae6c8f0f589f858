"""Previews are analyzed between captures without affecting them."""

import json
from concurrent.futures import CancelledError
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.factories.cues import make_fruitlets, make_preview
from support.factories.results import CAMERA
from support.supervisor import LONG_S, Watch, pair
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam._util.subprocesses import (
    ProtocolError,
    Wakeup,
    interrupted,
)
from fieldcam.calibration.rectification import CalibratedCamera, Rectifier
from fieldcam.calibration.rig import RigLens, StereoRig, make_camera_matrix
from fieldcam.errors import AnalysisError, ImageReadError, WorkerStoppedError
from fieldcam.simulator import BlockPlan, SimulatedCapture, render_capture
from fieldcam.types import (
    FIRST_UNTAGGED_ID,
    Calibration,
    Expectation,
    Preview,
    Settings,
    StereoPair,
)
from fieldcam.types.state import AnalysisState, AnalysisStatus, PreviewResult, WorkerConfig
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.search import AnalysisTask
from fieldcam.vision.tags import detect_tags
from fieldcam.worker.analyzer import VisionBackend
from fieldcam.worker.protocol import AnalyzePreview, decode_reply, encode_reply
from fieldcam.worker.supervisor import PreviewJob, WorkQueue

RANGE_MM = 440.0
ANY_TAG = Expectation()
OTHER_TAG = Expectation(99)
"""With this, a preview needs no network."""


def test_captures_are_analyzed_before_a_queued_preview(watch: Watch, gate: Path) -> None:
    watched = watch("Waiting", data=gate)
    order: list[str] = []
    preview = watched.supervisor.analyze_preview(make_preview(step=7), ANY_TAG)
    preview.add_done_callback(lambda _: order.append("preview"))
    capture = watched.submit(pair("nothing"), ANY_TAG)
    capture.add_done_callback(lambda _: order.append("pair"))
    gate.write_bytes(b"go")
    assert [tag.id for tag in preview.result(LONG_S).tags] == [7]
    assert order[0] == "pair"


@pytest.mark.parametrize("is_canceled", [True, False])
def test_running_preview_gives_way(watch: Watch, gate: Path, is_canceled: bool) -> None:
    """The scripted preview never ends unless it is interrupted."""
    watched = watch()
    preview = watched.supervisor.analyze_preview(make_preview(), ANY_TAG, gate)
    gate.read_text()
    if is_canceled:
        watched.supervisor.cancel_previews()
    else:
        assert watched.reads()
    with pytest.raises(CancelledError):
        preview.result(LONG_S)
    assert watched.supervisor.analyze_preview(make_preview(), ANY_TAG).result(LONG_S).tags
    assert watched.settled().restarts == 0


def test_previews_do_not_change_the_status(watch: Watch) -> None:
    watched = watch()
    watched.wait_for(AnalysisState.READY)
    for _ in range(5):
        assert watched.supervisor.analyze_preview(make_preview(), ANY_TAG).result(LONG_S)
    assert watched.listener == [AnalysisStatus(AnalysisState.READY)]


def test_preview_crash_loses_no_capture(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.analyze_preview(make_preview(), ANY_TAG, Path("segfault")).exception(
        LONG_S
    )
    assert type(error) is AnalysisError
    assert watched.reads()
    assert watched.settled().restarts == 1


def test_unreadable_preview_is_reported(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.analyze_preview(make_preview(), ANY_TAG, Path("refuse")).exception(
        LONG_S
    )
    assert isinstance(error, ImageReadError)
    assert watched.reads()


def test_closed_worker_rejects_previews(watch: Watch) -> None:
    watched = watch()
    watched.supervisor.close()
    error = watched.supervisor.analyze_preview(make_preview(), ANY_TAG).exception(LONG_S)
    assert isinstance(error, WorkerStoppedError)


def test_newer_preview_replaces_the_queued_one() -> None:
    queue = WorkQueue(Wakeup(), lambda status: None, tries=2)
    first, second, third, fourth = (
        PreviewJob(AnalyzePreview(make_preview(), Expectation(n))) for n in range(4)
    )
    queue.submit_preview(first)
    queue.submit_preview(second)
    assert first.future.cancelled()
    assert queue.take_preview() is second
    assert queue.take_preview() is None
    queue.submit_preview(third)
    queue.shut(WorkerStoppedError("The analysis has stopped."))
    assert isinstance(third.future.exception(0), WorkerStoppedError)
    queue.open()
    queue.submit_preview(fourth)
    assert not fourth.future.done()


@pytest.fixture
def preview() -> Preview:
    """A preview of tag 17 at 440 mm."""
    side_px = 27.95 * CAMERA.focal_px / RANGE_MM
    corners = IMAGE_CORNERS * side_px / 2 + (CAMERA.cx_px, CAMERA.cy_px)
    small = draw_tag(corners / 3, (CAMERA.width_px // 3, CAMERA.height_px // 3))
    return replace(make_preview(draw_tag(corners, CAMERA.size_px)), left=small)


def test_downscaled_preview_gives_the_true_range(preview: Preview) -> None:
    (tag,) = VisionBackend(WorkerConfig(CAMERA)).analyze_preview(preview, OTHER_TAG).tags
    assert tag.id == 17
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)
    assert tag.translation_mm is not None
    assert tag.translation_mm[:2] == pytest.approx((0, 0), abs=1)


def test_calibration_can_come_from_a_file(preview: Preview, tmp_path: Path) -> None:
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [760.0, 0, 320.0, -45.6, 0, 760.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    work = VisionBackend(WorkerConfig(path))
    (tag,) = work.analyze_preview(preview, OTHER_TAG).tags
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)


def test_preview_calibration_takes_precedence(preview: Preview, tmp_path: Path) -> None:
    """The worker may have been started before the camera was calibrated."""
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [1520.0, 0, 320.0, -91.2, 0, 1520.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    for camera in (None, CAMERA):
        (tag,) = VisionBackend(WorkerConfig(camera)).analyze_preview(preview, OTHER_TAG, path).tags
        assert tag.range_mm == pytest.approx(2 * RANGE_MM, rel=0.02)


def test_tag_is_detected_without_calibration(preview: Preview) -> None:
    (tag,) = VisionBackend(WorkerConfig(None)).analyze_preview(preview, OTHER_TAG).tags
    assert (tag.id, tag.range_mm) == (17, None)


@pytest.fixture(scope="module")
def cluster() -> SimulatedCapture:
    return render_capture(BlockPlan.plan(5, 1), 0, 0)


@pytest.mark.parametrize("tag_id", [None, FIRST_UNTAGGED_ID])
def test_preview_has_the_fruitlets_of_a_capture(
    cluster: SimulatedCapture, tag_id: int | None
) -> None:
    raw, expected = cluster.raw, Expectation(tag_id)
    backend = VisionBackend(WorkerConfig(cluster.calibration))
    found = backend.analyze_preview(make_preview(raw.left, raw.right), expected).fruitlets
    pipeline = Pipeline.from_models(find_models())
    result = pipeline.analyze(StereoPair(raw.left, raw.right), cluster.calibration, expected)
    target = sorted(result.target, key=lambda each: each.center_px)
    assert found is not None and len(found) >= 3
    assert [each.diameter_mm for each in found] == [each.diameter_mm for each in target]
    centers_px = np.array([each.center_px for each in found])
    np.testing.assert_allclose(3 * centers_px, [each.center_px for each in target])


@pytest.mark.integration
def test_raw_preview_is_rectified_and_marked_in_raw_pixels(
    cluster: SimulatedCapture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Use lenses without distortion whose centers are 30 px right of the rectified one."""
    ideal, raw = cluster.calibration, cluster.raw
    backend = VisionBackend(WorkerConfig(ideal))
    expected = backend.analyze_preview(make_preview(raw.left, raw.right), ANY_TAG).fruitlets
    matrix = make_camera_matrix(ideal.focal_px, ideal.cx_px + 30, ideal.cy_px)
    lens = RigLens(matrix, np.zeros(5), np.eye(3))
    camera = CalibratedCamera(ideal, Rectifier(StereoRig(lens, lens, ideal)))
    monkeypatch.setattr("fieldcam.worker.analyzer.load_cached_camera", lambda *_: camera)
    left, right = (np.roll(image, 30, axis=1) for image in (raw.left, raw.right))
    found = backend.analyze_preview(make_preview(left, right), ANY_TAG).fruitlets
    assert found and expected and len(found) == len(expected)
    for each, plain in zip(found, expected, strict=True):
        assert np.subtract(each.center_px, plain.center_px) == pytest.approx((10, 0), abs=0.5)


@pytest.mark.parametrize(("expected", "checks"), [(OTHER_TAG, 0), (ANY_TAG, 2), (ANY_TAG, 3)])
@pytest.mark.integration
def test_preview_stops_at_the_first_stage_that_is_not_needed(
    cluster: SimulatedCapture, expected: Expectation, checks: int
) -> None:
    answers = [True, False, False][:checks]
    images = StereoPair(cluster.raw.left, cluster.raw.right)
    task = AnalysisTask(images, cluster.calibration, expected, Settings())
    assert Pipeline.from_models(find_models()).find_target(task, answers.pop) is None
    assert not answers


def test_fruitlets_are_not_counted_at_another_tag_or_after_an_interruption(
    cluster: SimulatedCapture, monkeypatch: pytest.MonkeyPatch
) -> None:
    backend = VisionBackend(WorkerConfig(cluster.calibration))
    preview = make_preview(cluster.raw.left, cluster.raw.right)
    assert backend.analyze_preview(preview, OTHER_TAG).fruitlets is None
    monkeypatch.setattr(interrupted, "is_set", lambda: True)
    assert backend.analyze_preview(preview, ANY_TAG).fruitlets is None


@pytest.mark.parametrize("is_swapped", [False, True])
def test_marks_lie_on_the_raw_image_that_is_displayed(is_swapped: bool) -> None:
    matrix = make_camera_matrix(CAMERA.focal_px, CAMERA.cx_px + 15, CAMERA.cy_px - 10)
    lens = RigLens(matrix, np.array([-0.2, 0, 0, 0, 0]), np.eye(3))
    rectifier = Rectifier(StereoRig(lens, lens, CAMERA, is_swapped))
    first = np.zeros((CAMERA.height_px, CAMERA.width_px), np.uint8)
    x, y = map(round, rectifier.locate_in_first_view((500.0, 100.0), 80.0))
    first[y - 1 : y + 2, x - 1 : x + 2] = 255
    rectified = rectifier.rectify(StereoPair(first, np.zeros_like(first)))
    assert (rectified.right[100, 420] if is_swapped else rectified.left[100, 500]) > 200


@pytest.mark.parametrize("camera", [CAMERA, None])
def test_reply_round_trip(camera: Calibration | None) -> None:
    corners = IMAGE_CORNERS * 20 + 60
    found = detect_tags(draw_tag(corners, (120, 120)), camera)
    tags = PreviewResult(found, None)
    if camera is not None:
        tags = PreviewResult(found, camera.working_range, make_fruitlets(8.0, None))
    document = encode_reply(tags)
    assert found and decode_reply(document) == tags


@pytest.mark.parametrize("tags", [None, 1, [1], [{}], [{"id": 1, "center_px": [1]}]])
def test_invalid_tags_are_rejected(tags: object) -> None:
    with pytest.raises(ProtocolError):
        decode_reply(
            json.dumps(
                {"is": "preview", "tags": tags, "working_range": None, "fruitlets": None}
            ).encode()
        )
