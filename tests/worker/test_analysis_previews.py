"""Previews are analyzed between captures without affecting them."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.cues import make_preview
from support.factories.results import CAMERA
from support.supervisor import LONG_S, Watch, pair
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam._util.subprocesses import (
    ProtocolError,
    Wakeup,
)
from fieldcam.errors import AnalysisError, ImageReadError, WorkerStoppedError
from fieldcam.types import (
    Calibration,
    Expectation,
    Preview,
)
from fieldcam.types.aiming import PreviewResult
from fieldcam.types.state import AnalysisState, AnalysisStatus, WorkerConfig
from fieldcam.vision.tags import detect_tags
from fieldcam.worker.analyzer import VisionBackend
from fieldcam.worker.protocol import AnalyzePreview, decode_reply, encode_reply
from fieldcam.worker.supervisor import PreviewJob, WorkQueue

RANGE_MM = 440.0


def test_captures_are_analyzed_before_a_queued_preview(watch: Watch, gate: Path) -> None:
    watched = watch("Waiting", data=gate)
    order: list[str] = []
    preview = watched.supervisor.analyze_preview(make_preview(step=7))
    preview.add_done_callback(lambda _: order.append("preview"))
    capture = watched.submit(pair("nothing"), Expectation())
    capture.add_done_callback(lambda _: order.append("pair"))
    gate.write_bytes(b"go")
    assert [tag.id for tag in preview.result(LONG_S).tags] == [7]
    assert order[0] == "pair"


def test_previews_do_not_change_the_status(watch: Watch) -> None:
    watched = watch()
    watched.wait_for(AnalysisState.READY)
    for _ in range(5):
        assert watched.supervisor.analyze_preview(make_preview()).result(LONG_S)
    assert watched.listener == [AnalysisStatus(AnalysisState.READY)]


def test_preview_crash_loses_no_capture(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.analyze_preview(make_preview(), Path("segfault")).exception(LONG_S)
    assert type(error) is AnalysisError
    assert watched.reads()
    assert watched.settled().restarts == 1


def test_unreadable_preview_is_reported(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.analyze_preview(make_preview(), Path("refuse")).exception(LONG_S)
    assert isinstance(error, ImageReadError)
    assert watched.reads()


def test_closed_worker_rejects_previews(watch: Watch) -> None:
    watched = watch()
    watched.supervisor.close()
    error = watched.supervisor.analyze_preview(make_preview()).exception(LONG_S)
    assert isinstance(error, WorkerStoppedError)


def test_newer_preview_replaces_the_queued_one() -> None:
    queue = WorkQueue(Wakeup(), lambda status: None, tries=2)
    first, second, third, fourth = (PreviewJob(AnalyzePreview(make_preview())) for _ in range(4))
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
    seen = VisionBackend(WorkerConfig(CAMERA)).analyze_preview(preview)
    (tag,) = seen.tags
    assert (tag.id, seen.aimed, seen.calibration) == (17, tag, CAMERA)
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
    (tag,) = work.analyze_preview(preview).tags
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)


def test_preview_calibration_takes_precedence(preview: Preview, tmp_path: Path) -> None:
    """The worker may have been started before the camera was calibrated."""
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [1520.0, 0, 320.0, -91.2, 0, 1520.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    for camera in (None, CAMERA):
        (tag,) = VisionBackend(WorkerConfig(camera)).analyze_preview(preview, path).tags
        assert tag.range_mm == pytest.approx(2 * RANGE_MM, rel=0.02)


def test_tag_is_detected_without_calibration(preview: Preview) -> None:
    (tag,) = VisionBackend(WorkerConfig(None)).analyze_preview(preview).tags
    assert (tag.id, tag.range_mm) == (17, None)


@pytest.mark.parametrize("camera", [CAMERA, None])
def test_reply_round_trip(camera: Calibration | None) -> None:
    corners = IMAGE_CORNERS * 20 + 60
    found = detect_tags(draw_tag(corners, (120, 120)), camera)
    tags = PreviewResult(found, camera)
    document = encode_reply(tags)
    assert found and decode_reply(document) == tags


@pytest.mark.parametrize("tags", [None, 1, [1], [{}], [{"id": 1, "center_px": [1]}]])
def test_invalid_tags_are_rejected(tags: object) -> None:
    with pytest.raises(ProtocolError):
        decode_reply(json.dumps({"is": "preview", "tags": tags, "calibration": None}).encode())
