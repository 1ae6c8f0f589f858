"""Previews while aiming, camera reconnection, and the camera's own shutter button."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.ndimage import gaussian_filter
from support.factories.cues import good_cue, make_preview, seen, tag
from support.walks.live import ScriptedAnalysis, WalkHarness, make_walk_result, open_walk_harness

from fieldcam.errors import (
    CameraUnpluggedError,
    CaptureTimeoutError,
    FieldcamError,
    WorkerStoppedError,
)
from fieldcam.session import aiming, shutter
from fieldcam.session.aiming import (
    CUE_NAME,
    IMAGE_NAME,
    Aiming,
    PreviewFile,
    estimate_shift,
    get_preview_folder,
    make_thumbnail,
)
from fieldcam.session.pilot import STEADY_PER_S
from fieldcam.store.queries.history import list_visit_captures
from fieldcam.types import ImageU8, Preview
from fieldcam.types.aiming import Cue, Guide
from fieldcam.types.commands import Shoot, StartPreview, StopPreview
from fieldcam.types.events import (
    CameraFailed,
    CameraReady,
    LiveEvent,
    Previewed,
    Saved,
)
from fieldcam.types.state import CameraState

PREVIEW = make_preview()
MANUAL = StartPreview(is_automatic=False)


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WalkHarness]:
    """A walk at tag 11, with short timeouts."""
    monkeypatch.setattr(aiming, "FRAME_S", 0.01)
    monkeypatch.setattr(aiming, "CUE_EVERY_S", 0.0)
    monkeypatch.setattr(shutter, "REOPEN_EVERY_S", 0.01)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path / "run"))
    with open_walk_harness(tmp_path / "data") as found:
        found.analysis.preview_tags = [(tag(11),)]
        yield found


def wait_for_cue(walk: WalkHarness) -> Previewed:
    """Return the next frame that carries an analysis."""
    while not (frame := walk.listener.next(Previewed)).cue.seen.tags:
        pass
    return frame


def test_previews_run_only_while_aiming(walk: WalkHarness) -> None:
    walk.start()
    assert walk.camera.preview_count == 0
    walk.live.submit(MANUAL)
    frame = wait_for_cue(walk)
    assert (frame.cue.seen, frame.image.shape) == (seen(tag(11)), (6, 8))
    walk.live.submit(StopPreview())
    walk.shoot()
    preview_count = walk.camera.preview_count
    walk.shoot()
    assert walk.camera.preview_count == preview_count


def test_previews_continue_after_capture(walk: WalkHarness) -> None:
    walk.start()
    walk.live.submit(MANUAL)
    walk.shoot(make_walk_result(11))
    assert wait_for_cue(walk).cue.seen.aimed == tag(11)


def test_shutter_does_not_wait_for_a_preview_and_only_the_capture_is_stored(
    walk: WalkHarness,
) -> None:
    walk.analysis.preview_tags = []
    walk.start()
    walk.live.submit(MANUAL)
    while not walk.analysis.pending_previews:
        pass
    walk.shoot(make_walk_result(11))
    images = [path for path in walk.store.objects.iter_paths() if path.suffix != ".json"]
    assert len(images) == 2


def test_preview_is_retried_when_camera_has_no_frame(walk: WalkHarness) -> None:
    walk.camera.next_preview = None
    walk.start()
    walk.live.submit(MANUAL)
    while walk.camera.preview_count < 3:
        pass
    walk.camera.next_preview = PREVIEW
    assert wait_for_cue(walk).cue.seen.aimed == tag(11)


def test_replugged_camera_is_found(walk: WalkHarness) -> None:
    walk.start()
    walk.live.submit(MANUAL)
    walk.listener.next(Previewed)
    walk.camera.plugged = False
    error = walk.listener.next(CameraFailed)
    assert error.error.hint == "Plug it in."
    walk.listener.until(lambda state: state.camera is CameraState.LOST)
    walk.camera.plugged = True
    walk.listener.next(CameraReady)
    walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert wait_for_cue(walk).cue.seen.aimed == tag(11)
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
    walk.live.submit(MANUAL)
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
    walk.live.submit(MANUAL)
    while (shared := PreviewFile(folder).load()) is None or shared.cue.guide is not Guide.PRESS:
        walk.listener.next(Previewed)
    np.testing.assert_array_equal(shared.image, PREVIEW.left)
    assert shared.cue == Cue(seen(tag(11)), 0.0, True, Guide.PRESS)
    walk.live.close()
    assert not list(folder.iterdir())


def test_pulled_cable_is_noticed_without_previews(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(walk.camera, "preview", lambda deadline_s: None)
    walk.start()
    walk.live.submit(MANUAL)
    walk.shoot()
    walk.camera.plugged = False
    assert walk.listener.next(CameraFailed).lost


def test_without_a_runtime_folder_the_data_folder_is_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for configured in ("", "relative"):
        monkeypatch.setenv("XDG_RUNTIME_DIR", configured)
        assert get_preview_folder(tmp_path) == tmp_path / "runtime"
    monkeypatch.setenv("XDG_RUNTIME_DIR", "/run/user/1000")
    assert get_preview_folder(tmp_path / "a") != get_preview_folder(tmp_path / "b")


def make_scene(shift_px: int = 0, seed: int = 0) -> ImageU8:
    """Return a (240, 320) view of foliage-like blobs, panned to the right."""
    blobs = gaussian_filter(np.random.default_rng(seed).normal(size=(240, 400)), 14)
    image = (120 + 35 * blobs / blobs.std()).clip(0, 255)
    return np.asarray(image[:, shift_px : shift_px + 320], np.uint8)


def measure_shift(after: ImageU8) -> float:
    return estimate_shift(make_thumbnail(make_scene()), make_thumbnail(after))


@pytest.mark.parametrize("shift_px", [0, 1, 4, 10])
def test_shift_is_estimated_in_image_widths(shift_px: int) -> None:
    assert measure_shift(make_scene(shift_px)) == pytest.approx(shift_px / 320, rel=0.3)


def test_exposure_and_a_moving_leaf_are_not_motion() -> None:
    with_leaf = make_scene()
    with_leaf[:60, :160] = with_leaf[:60, 159::-1].copy()
    for image in (make_scene() // 2, with_leaf, np.dstack([make_scene()] * 3)):
        assert measure_shift(image) / aiming.FRAME_S < STEADY_PER_S


def test_another_scene_is_a_sweep() -> None:
    assert measure_shift(make_scene(seed=1)) / aiming.FRAME_S > 5 * STEADY_PER_S


class LiveView:
    """A live view on a fake clock, whose analyzed frames are published as they are."""

    def __init__(self, folder: Path) -> None:
        self.analysis, self.frames, self.cues = ScriptedAnalysis(), list[Previewed](), list[Cue]()
        self.analysis.preview_tags, self.now_s = [(tag(11),)], 0.0
        self.aiming = Aiming(PreviewFile(folder), self.analysis, self._hear, self._steer)

    def show(self, preview: Preview = PREVIEW, after_s: float = 0.1) -> Cue:
        """Show a frame, and return the cue that the screen receives with it."""
        self.now_s += after_s
        self.aiming.show(preview)
        return self.frames[-1].cue

    def _hear(self, event: LiveEvent) -> None:
        assert isinstance(event, Previewed)
        self.frames.append(event)

    def _steer(self, frame: Previewed) -> None:
        self.cues.append(frame.cue)
        self.aiming.publish(frame.image, frame.cue)


@pytest.fixture
def live(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> LiveView:
    found = LiveView(tmp_path / "run")
    monkeypatch.setattr(aiming, "monotonic", lambda: found.now_s)
    found.aiming.start()
    return found


def test_every_frame_is_shown_and_every_other_one_is_analyzed(live: LiveView) -> None:
    assert [bool(live.show().seen.tags) for _ in range(6)] == [False] + [True] * 5
    assert len(live.cues) == 3


def test_motion_between_analyzed_frames_is_not_missed(live: LiveView) -> None:
    for shift_px in (0, 8, 8, 8, 8):
        live.show(make_preview(make_scene(shift_px), step=1))
    assert [cue.motion_per_s > STEADY_PER_S for cue in live.cues] == [False, True, False]


def test_video_yields_to_the_analysis_of_a_photo_and_drops_the_old_cue(live: LiveView) -> None:
    live.show()
    live.aiming.is_yielding = True
    assert live.aiming.frame_s == aiming.BUSY_FRAME_S
    first, *_, last = (live.show(after_s=aiming.BUSY_FRAME_S) for _ in range(7))
    assert (first.seen, last.seen, len(live.cues)) == (seen(tag(11)), seen(), 1)


def test_video_slows_down_while_the_camera_is_put_down(live: LiveView) -> None:
    for _ in range(2):
        live.show(make_preview(make_scene(), step=1), aiming.IDLE_AFTER_S)
    assert live.aiming.frame_s == aiming.IDLE_FRAME_S
    live.show(make_preview(make_scene(20), step=1), aiming.IDLE_FRAME_S)
    assert live.aiming.frame_s == aiming.FRAME_S


def test_failed_or_canceled_analysis_keeps_the_video(live: LiveView) -> None:
    live.analysis.preview_tags = []
    for _ in range(2):
        live.show(after_s=1.0)
    live.analysis.pending_previews[0].cancel()
    live.analysis.pending_previews[1].set_exception(WorkerStoppedError("It has stopped."))
    live.show()
    assert (len(live.frames), live.cues) == (3, [])


def test_unwritable_folder_keeps_the_cue(live: LiveView, tmp_path: Path) -> None:
    (tmp_path / "run").touch()
    live.show()
    assert live.show().seen == seen(tag(11))


def test_late_preview_leaves_no_files(live: LiveView, tmp_path: Path) -> None:
    live.show()
    assert {path.name for path in tmp_path.glob("run/*")} == {CUE_NAME, IMAGE_NAME}
    live.aiming.stop()
    live.aiming.publish(PREVIEW.left, good_cue(11))
    assert not list(tmp_path.glob("run/*"))
