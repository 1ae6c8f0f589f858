"""Previews while aiming, camera reconnection, and the camera's own shutter button."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from support.factories.cues import make_fruitlets, make_preview, seen, tag
from support.walks.live import ScriptedAnalysis, WalkHarness, make_walk_result, open_walk_harness

from fieldcam.errors import (
    CameraUnpluggedError,
    CaptureTimeoutError,
    FieldcamError,
    WorkerStoppedError,
)
from fieldcam.io.images_raw import decode_raw
from fieldcam.session import aiming, shutter
from fieldcam.session.aiming import CUE_NAME, IMAGE_NAME, Aiming, PreviewFile, get_preview_folder
from fieldcam.store.queries.history import list_visit_captures
from fieldcam.types import Expectation, Preview
from fieldcam.types.commands import Shoot, StartPreview, StopPreview
from fieldcam.types.events import (
    CameraFailed,
    CameraReady,
    LiveEvent,
    Previewed,
    PreviewStopped,
    Saved,
)
from fieldcam.types.state import CameraState

PREVIEW = make_preview()


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WalkHarness]:
    """A walk at tag 11, with short timeouts."""
    monkeypatch.setattr(shutter, "PREVIEW_EVERY_S", 0.01)
    monkeypatch.setattr(shutter, "REOPEN_EVERY_S", 0.01)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path / "run"))
    with open_walk_harness(tmp_path / "data") as found:
        found.analysis.preview_tags = [(tag(11),)]
        yield found


def test_previews_run_only_while_aiming(walk: WalkHarness) -> None:
    walk.start()
    assert walk.camera.preview_count == 0
    walk.live.submit(StartPreview())
    first, second = (walk.listener.next(Previewed) for _ in range(2))
    assert (first.cue.expected_tag, first.cue.visible_tags, first.cue.still) == (11, (11,), None)
    assert second.cue.ready
    assert second.image.shape == (6, 8)
    walk.live.submit(StopPreview())
    walk.shoot()
    preview_count = walk.camera.preview_count
    walk.shoot()
    assert walk.camera.preview_count == preview_count


def test_expected_tag_wins_among_two_in_view(walk: WalkHarness) -> None:
    """The neighboring tag is closer and appears intermittently."""
    walk.analysis.preview_tags = [(tag(12, 300.0), tag(11)), (tag(12, 300.0),), (tag(11), tag(12))]
    walk.start()
    walk.live.submit(StartPreview())
    first, second, third = (walk.listener.next(Previewed).cue for _ in range(3))
    assert (first.expected_tag, first.visible_tags, first.range_mm) == (11, (11, 12), 440.0)
    assert not second.in_view and second.range_mm is None
    assert third.in_view and third.moved_mm is None
    state = walk.shoot(make_walk_result(11))
    assert state.shown is not None and state.shown.record.tag_id == 11
    assert walk.analysis.asked[-1][1].tag_id == 11
    assert state.warnings == ()


def test_duplicate_tag_in_view_is_never_ready(walk: WalkHarness) -> None:
    walk.analysis.preview_tags = [(tag(11), tag(11, 460.0))]
    walk.start()
    walk.live.submit(StartPreview())
    cues = [walk.listener.next(Previewed).cue for _ in range(3)]
    assert not any(cue.in_view or cue.ready for cue in cues)


def test_previews_continue_after_capture(walk: WalkHarness) -> None:
    walk.start()
    walk.live.submit(StartPreview())
    walk.shoot(make_walk_result(11))
    assert walk.listener.next(Previewed).cue.visible_tags == (11,)


def test_previews_stop_when_the_camera_is_idle(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    walk.start()
    walk.live.submit(StartPreview())
    walk.listener.next(Previewed)
    with monkeypatch.context() as patch:
        patch.setattr(aiming, "IDLE_AFTER_S", -1.0)
        walk.listener.next(PreviewStopped)
    count = walk.camera.preview_count
    walk.shoot()
    assert walk.camera.preview_count == count
    assert not list(get_preview_folder(walk.store.folder.path).iterdir())
    walk.live.submit(StartPreview())
    assert walk.listener.next(Previewed).cue.visible_tags == (11,)


def test_shutter_cancels_the_preview_and_only_the_capture_is_stored(walk: WalkHarness) -> None:
    walk.analysis.preview_tags = []
    walk.start()
    walk.live.submit(StartPreview())
    while not walk.analysis.pending_previews:
        pass
    walk.shoot(make_walk_result(11))
    assert walk.analysis.pending_previews[0].cancelled()
    images = [path for path in walk.store.objects.iter_paths() if path.suffix != ".json"]
    assert len(images) == 2


def test_preview_is_retried_when_camera_has_no_frame(walk: WalkHarness) -> None:
    walk.camera.next_preview = None
    walk.start()
    walk.live.submit(StartPreview())
    while walk.camera.preview_count < 3:
        pass
    walk.camera.next_preview = PREVIEW
    assert walk.listener.next(Previewed).cue.visible_tags == (11,)


def test_replugged_camera_is_found(walk: WalkHarness) -> None:
    walk.start()
    walk.live.submit(StartPreview())
    walk.listener.next(Previewed)
    walk.camera.plugged = False
    error = walk.listener.next(CameraFailed)
    assert error.error.hint == "Plug it in."
    walk.listener.until(lambda state: state.camera is CameraState.LOST)
    walk.camera.plugged = True
    walk.listener.next(CameraReady)
    walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert walk.listener.next(Previewed).cue.visible_tags == (11,)
    assert walk.shoot(make_walk_result(11)).shown is not None


def test_camera_connected_late_is_found_automatically(walk: WalkHarness) -> None:
    walk.camera.plugged = False
    if walk.start().camera is not CameraState.LOST:
        walk.listener.until(lambda state: state.camera is CameraState.LOST)
    walk.camera.plugged = True
    walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert sum(isinstance(event, CameraFailed) for event in walk.listener.events) == 1


def test_repeated_camera_error_is_reported_once(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The camera opens, but then fails on every preview."""
    walk.start()

    def fail(deadline_s: float) -> Preview | None:
        walk.camera.preview_count += 1
        raise CaptureTimeoutError("The camera gave no preview.")

    monkeypatch.setattr(walk.camera, "preview", fail)
    walk.live.submit(StartPreview())
    while walk.camera.preview_count < 4:
        pass
    saved, _ = walk.after(Shoot(), Saved)
    before = walk.listener.events[: walk.listener.events.index(saved)]
    assert sum(isinstance(event, CameraFailed) for event in before) == 1


ERRORS: dict[str, FieldcamError] = {
    "unplugged": CameraUnpluggedError("The camera is unplugged.", "Check its cable."),
    "slow": CaptureTimeoutError(
        "The camera did not deliver a photo within 5 s.", "Retake the photo."
    ),
}


@pytest.mark.parametrize("name", ERRORS)
def test_camera_error_during_capture_loses_nothing(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))

    def fail(deadline_s: float) -> Any:  # noqa: ANN401 (it gives nothing)
        raise ERRORS[name]

    with monkeypatch.context() as patch:
        patch.setattr(walk.camera, "capture", fail)
        walk.live.submit(Shoot())
        assert walk.listener.next(CameraFailed).error is ERRORS[name]
    assert walk.listener.next(CameraReady).missed
    state = walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert state.shown is not None and state.shown.living == 5
    walk.shoot(make_walk_result(11))
    assert len(list_visit_captures(walk.store.database, walk.visit)) == 2


def test_hardware_shutter_triggers_capture(walk: WalkHarness) -> None:
    walk.start()
    saved, _ = walk.after(walk.camera.press, Saved)
    assert saved.tag_id == 11


def test_preview_and_cue_are_written_while_aiming(walk: WalkHarness, tmp_path: Path) -> None:
    folder = get_preview_folder(walk.store.folder.path)
    assert folder.is_relative_to(tmp_path / "run")
    walk.start()
    walk.live.submit(StartPreview())
    walk.listener.next(Previewed)
    walk.listener.next(Previewed)
    image = decode_raw((folder / IMAGE_NAME).read_bytes(), IMAGE_NAME)
    np.testing.assert_array_equal(image, PREVIEW.left)
    cue = json.loads((folder / CUE_NAME).read_text())
    assert cue.pop("at").endswith("+00:00")
    assert cue == {
        "due": 11,
        "place_mm": [0.0, 50.0, 440.0],
        "read": [11],
        "range_mm": 440.0,
        "working_range_mm": [300.0, 600.0],
        "zone": "good",
        "moved_mm": 0.0,
        "still": True,
        "flash_ready": True,
        "fruitlets": None,
        "previous_count": None,
        "ready": True,
        "problem": "",
    }
    walk.live.close()
    assert not list(folder.iterdir())


def test_without_a_runtime_folder_the_data_folder_is_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for configured in ("", "relative"):
        monkeypatch.setenv("XDG_RUNTIME_DIR", configured)
        assert get_preview_folder(tmp_path) == tmp_path / "runtime"
    monkeypatch.setenv("XDG_RUNTIME_DIR", "/run/user/1000")
    assert get_preview_folder(tmp_path / "a") != get_preview_folder(tmp_path / "b")


class AimingSession:
    """An aiming session at tag 11, with the events that it published."""

    def __init__(self, folder: Path) -> None:
        self.analysis, self.reported = ScriptedAnalysis(), list[Previewed]()
        self.aiming = Aiming(PreviewFile(folder), self.analysis, self._hear)
        self.aiming.expected = Expectation(11, 5)
        self.aiming.start()

    def _hear(self, event: LiveEvent) -> None:
        assert isinstance(event, Previewed)
        self.reported.append(event)


@pytest.fixture
def aimed(tmp_path: Path) -> AimingSession:
    return AimingSession(tmp_path / "run")


def test_fruitlets_are_counted_against_the_last_visit(aimed: AimingSession, tmp_path: Path) -> None:
    aimed.aiming.show(PREVIEW)
    fruitlets = make_fruitlets(8.0, None, 7.5, 9.1)
    aimed.analysis.pending_previews[0].set_result(replace(seen(tag(11)), fruitlets=fruitlets))
    cue = aimed.reported[0].cue
    assert (cue.fruitlets, cue.previous_count, cue.lacks_fruitlets) == (fruitlets, 5, True)
    monitored = PreviewFile(tmp_path / "run").load()
    assert monitored is not None and monitored.cue == cue


def test_preview_is_shown_without_cues_while_captures_are_analyzed(aimed: AimingSession) -> None:
    aimed.aiming.show(PREVIEW)
    aimed.analysis.pending_previews[0].cancel()
    assert [each.cue.problem for each in aimed.reported] == [aiming.BUSY_MESSAGE]


def test_slow_cpu_skips_previews_but_gets_ready(aimed: AimingSession) -> None:
    previews = aimed.analysis.pending_previews
    for _ in range(2):
        aimed.aiming.show(PREVIEW)
        running = previews[-1]
        for _ in range(5):
            aimed.aiming.show(PREVIEW)
            previews[-1].cancel()
        running.set_result(seen(tag(11)))
    assert [each.cue.ready for each in aimed.reported] == [False, True]


@pytest.mark.parametrize(("change", "is_idle"), [(3, True), (20, False)])
def test_camera_that_is_carried_around_is_not_idle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, change: int, is_idle: bool
) -> None:
    source = Aiming(PreviewFile(tmp_path), ScriptedAnalysis(), lambda event: None)
    for minute in range(4):
        monkeypatch.setattr(aiming, "monotonic", lambda minute=minute: 60.0 * minute)
        if minute == 0:
            source.start()
        source.show(make_preview(np.full((18, 24), 100 + change * (minute % 2), np.uint8)))
        source.stop_if_idle()
    assert source.is_live != is_idle


def test_failed_analysis_keeps_preview(aimed: AimingSession) -> None:
    aimed.aiming.show(PREVIEW)
    aimed.analysis.pending_previews[0].set_exception(
        WorkerStoppedError("It has stopped.", "Start it.")
    )
    assert aimed.reported[0].cue.problem == "It has stopped. Start it."
    assert not aimed.reported[0].cue.ready


def test_unwritable_folder_keeps_preview(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    aimed = AimingSession(tmp_path / "file" / "run")
    aimed.aiming.show(PREVIEW)
    aimed.analysis.pending_previews[0].set_result(seen(tag(11)))
    assert aimed.reported[0].cue.visible_tags == (11,)


def test_late_preview_leaves_no_files(aimed: AimingSession, tmp_path: Path) -> None:
    aimed.aiming.show(PREVIEW)
    aimed.analysis.pending_previews[0].set_running_or_notify_cancel()
    aimed.aiming.stop()
    aimed.analysis.pending_previews[0].set_result(seen(tag(11)))
    assert not list(tmp_path.glob("run/*"))
    assert not aimed.reported
