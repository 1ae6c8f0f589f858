"""Previews are analyzed between captures without affecting them."""

import json
from pathlib import Path

import numpy as np
import pytest
from support.factories.results import CAMERA
from support.supervisor import LONG_S, Watch, pair
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam._util.subprocesses import FrameDecoder, ProtocolError, Wakeup, encode_frame
from fieldcam.errors import AnalysisError, ImageReadError, WorkerStoppedError
from fieldcam.io.images_raw import encode_raw
from fieldcam.types import Calibration, Expectation
from fieldcam.types.state import AnalysisState, AnalysisStatus, PreviewTags, WorkerConfig
from fieldcam.vision.tags import detect_tags
from fieldcam.worker.analyzer import VisionBackend
from fieldcam.worker.protocol import FindTags, decode_reply, encode_reply
from fieldcam.worker.supervisor import PreviewJob, WorkQueue

RANGE_MM = 440.0


def test_preview_is_analyzed_before_queued_captures(watch: Watch, gate: Path) -> None:
    watched = watch("Waiting", data=gate)
    order: list[str] = []
    future = watched.submit(pair("nothing"), Expectation())
    future.add_done_callback(lambda _: order.append("pair"))
    glance = watched.supervisor.find_tags(Path("nothing.pnm"), 7)
    glance.add_done_callback(lambda _: order.append("preview"))
    gate.write_bytes(b"go")
    future.result(LONG_S)
    assert [tag.id for tag in glance.result(LONG_S).tags] == [7]
    assert order == ["preview", "pair"]


def test_previews_do_not_change_the_status(watch: Watch) -> None:
    watched = watch()
    watched.wait_for(AnalysisState.READY)
    for number in range(5):
        assert watched.supervisor.find_tags(Path("nothing.pnm"), number).result(LONG_S)
    assert watched.heard == [AnalysisStatus(AnalysisState.READY)]


def test_preview_crash_loses_no_capture(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.find_tags(Path("segfault.pnm"), 1).exception(LONG_S)
    assert type(error) is AnalysisError
    assert watched.reads()
    assert watched.settled().restarts == 1


def test_unreadable_preview_is_reported(watch: Watch) -> None:
    watched = watch()
    error = watched.supervisor.find_tags(Path("refuse.pnm"), 1).exception(LONG_S)
    assert isinstance(error, ImageReadError)
    assert watched.reads()


def test_closed_worker_rejects_previews(watch: Watch) -> None:
    watched = watch()
    watched.supervisor.close()
    error = watched.supervisor.find_tags(Path("nothing.pnm"), 1).exception(LONG_S)
    assert isinstance(error, WorkerStoppedError)


def test_newer_preview_replaces_the_queued_one() -> None:
    queue = WorkQueue(Wakeup(), lambda status: None, tries=2)
    first, second, third, fourth = (PreviewJob(FindTags(Path("p"), n)) for n in range(4))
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
def preview(tmp_path: Path) -> Path:
    """An image of tag 17 at 440 mm, at one third of CAMERA's resolution."""
    side_px = 27.95 * CAMERA.focal_px / RANGE_MM / 3
    middle = np.array([CAMERA.cx_px / 3, CAMERA.cy_px / 3])
    corners = IMAGE_CORNERS * side_px / 2 + middle
    path = tmp_path / "preview.pnm"
    path.write_bytes(encode_raw(draw_tag(corners, (CAMERA.width_px // 3, CAMERA.height_px // 3))))
    return path


def test_downscaled_preview_gives_the_true_range(preview: Path) -> None:
    (tag,) = VisionBackend(WorkerConfig(CAMERA)).find_tags(preview, 3).tags
    assert tag.id == 17
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)
    assert tag.translation_mm is not None
    assert tag.translation_mm[:2] == pytest.approx((0, 0), abs=1)


def test_calibration_can_come_from_a_file(preview: Path, tmp_path: Path) -> None:
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [760.0, 0, 320.0, -45.6, 0, 760.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    work = VisionBackend(WorkerConfig(path))
    (tag,) = work.find_tags(preview, 3).tags
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)


def test_preview_calibration_takes_precedence(preview: Path, tmp_path: Path) -> None:
    """The worker may have been started before the camera was calibrated."""
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [1520.0, 0, 320.0, -91.2, 0, 1520.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    for camera in (None, CAMERA):
        (tag,) = VisionBackend(WorkerConfig(camera)).find_tags(preview, 3, path).tags
        assert tag.range_mm == pytest.approx(2 * RANGE_MM, rel=0.02)


def test_tag_is_detected_without_calibration(preview: Path) -> None:
    (tag,) = VisionBackend(WorkerConfig(None)).find_tags(preview, 3).tags
    assert (tag.id, tag.range_mm) == (17, None)


def test_missing_preview_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ImageReadError):
        VisionBackend(WorkerConfig(CAMERA)).find_tags(tmp_path / "gone.pnm", 3)


@pytest.mark.parametrize("camera", [CAMERA, None])
def test_tags_round_trip(camera: Calibration | None) -> None:
    corners = IMAGE_CORNERS * 20 + 60
    found = detect_tags(draw_tag(corners, (120, 120)), camera)
    tags = PreviewTags(found, None if camera is None else camera.working_range)
    (document,) = FrameDecoder().feed(encode_frame(encode_reply(tags)))
    assert found and decode_reply(document) == tags


@pytest.mark.parametrize("tags", [None, 1, [1], [{}], [{"id": 1, "center_px": [1]}]])
def test_invalid_tags_are_rejected(tags: object) -> None:
    with pytest.raises(ProtocolError):
        decode_reply(json.dumps({"is": "tags", "tags": tags}).encode())
