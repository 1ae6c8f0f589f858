"""Previews while aiming, camera reconnection, and the camera's own shutter button."""

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from time import monotonic, sleep
from typing import Any

import numpy as np
import pytest
from support.factories.cues import make_preview, seen, tag
from support.requests import SHOOT, STOP_PREVIEW, ask
from support.walks.live import ScriptedPreviews, WalkHarness, make_walk_result, open_walk_harness

from fieldcam.camera.autocapture.machine import Pace
from fieldcam.errors import (
    AnalysisError,
    CameraUnpluggedError,
    CaptureTimeoutError,
    FieldcamError,
    IncompleteFrameError,
)
from fieldcam.types import Preview
from fieldcam.types.aiming import Cue, Guide, ImageMotion, PreviewResult, RingSource
from fieldcam.types.state import CameraState
from fieldcam.workflows.walk import previews, shutter
from fieldcam.workflows.walk.messages import CameraFailed, CameraReady, Previewed, Saved, TaskFailed
from fieldcam.workflows.walk.previews import PreviewFeed

PREVIEW = make_preview()
MANUAL = ask("set_preview", True, False)


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WalkHarness]:
    """A walk at tag 11, with short timeouts."""
    monkeypatch.setattr(shutter, "REOPEN_EVERY_S", 0.01)
    with open_walk_harness(tmp_path / "data") as found:
        found.previews.tags = (tag(11),)
        yield found


def wait_for_cue(walk: WalkHarness) -> Previewed:
    """Return the next frame that carries an analysis."""
    while not (frame := walk.listener.next(Previewed)).cue.seen.tags:
        pass
    return frame


def test_previews_run_only_while_aiming(walk: WalkHarness) -> None:
    walk.start()
    assert walk.camera.preview_count == 0
    walk.send(MANUAL)
    frame = wait_for_cue(walk)
    assert (frame.cue.seen, frame.image.shape) == (seen(tag(11)), (6, 8))
    walk.send(STOP_PREVIEW)
    walk.shoot()
    preview_count = walk.camera.preview_count
    sleep(0.1)  # Ten frames, of which one may have been ordered already.
    assert walk.camera.preview_count <= preview_count + 1


def test_previews_continue_after_capture(walk: WalkHarness) -> None:
    walk.start()
    walk.send(MANUAL)
    walk.shoot(make_walk_result(11))
    assert wait_for_cue(walk).cue.seen.aimed == tag(11)


def test_only_the_capture_is_stored(walk: WalkHarness) -> None:
    walk.start()
    walk.send(MANUAL)
    wait_for_cue(walk)
    walk.shoot(make_walk_result(11))
    images = [path for path in walk.store.objects.iter_paths() if path.suffix != ".json"]
    assert len(images) == 2


def test_preview_is_retried_when_camera_has_no_frame(walk: WalkHarness) -> None:
    walk.camera.next_preview = None
    walk.start()
    walk.send(MANUAL)
    while walk.camera.preview_count < 3:
        pass
    walk.camera.next_preview = PREVIEW
    assert wait_for_cue(walk).cue.seen.aimed == tag(11)


def test_frames_expire_but_not_before_the_next_is_due(walk: WalkHarness) -> None:
    walk.start()
    started_s = monotonic()
    walk.send(MANUAL)
    expires_s = wait_for_cue(walk).expires_s
    assert started_s + previews.IDLE_FRAME_S < expires_s < monotonic() + 2


def test_replugged_camera_is_found(walk: WalkHarness) -> None:
    walk.start()
    walk.send(MANUAL)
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

    with monkeypatch.context() as patch:
        patch.setattr(walk.camera, "preview", fail)
        walk.send(MANUAL)
        while walk.camera.preview_count < 4:
            pass
    wait_for_cue(walk)
    assert sum(isinstance(event, CameraFailed) for event in walk.listener.events) == 1


def test_lasting_damage_of_the_previews_is_reported_once(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    walk.start()
    errors = [IncompleteFrameError("The frames are torn.")] * 12

    def refuse(deadline_s: float) -> Preview | None:
        if errors:
            raise errors.pop()
        return walk.camera.next_preview

    monkeypatch.setattr(walk.camera, "preview", refuse)
    walk.send(MANUAL)
    wait_for_cue(walk)
    (failure,) = (event for event in walk.listener.events if isinstance(event, CameraFailed))
    assert not failure.lost and walk.camera.opened == 1


def test_each_new_error_on_opening_is_reported_once(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    errors = [ERRORS["unplugged"]] * 2 + [ERRORS["slow"]] * 2

    def fail(pressed: Callable[[], None]) -> None:
        if errors:
            raise errors.pop(0)

    monkeypatch.setattr(walk.camera, "watch_shutter", fail)
    walk.start()
    walk.listener.until(lambda state: state.camera is CameraState.READY)
    failures = [event.error for event in walk.listener.events if isinstance(event, CameraFailed)]
    assert failures == list(ERRORS.values())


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

    def fail(deadline_s: float, at_s: float | None) -> Any:
        raise ERRORS[name]

    with monkeypatch.context() as patch:
        patch.setattr(walk.camera, "capture", fail)
        walk.send(SHOOT)
        assert walk.listener.next(CameraFailed).error is ERRORS[name]
    assert walk.listener.next(CameraReady).missed
    state = walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert state.shown is not None and len(state.shown.numbers) == 5
    walk.shoot(make_walk_result(11))
    assert len(walk.captures) == 2


def test_hardware_shutter_triggers_capture(walk: WalkHarness) -> None:
    walk.start()
    saved, _ = walk.after(walk.camera.press, Saved)
    assert saved.tag_id == 11


def test_preview_and_cue_are_sent_while_aiming(walk: WalkHarness) -> None:
    walk.start()
    walk.send(MANUAL)
    while (frame := wait_for_cue(walk)).cue.guide is not Guide.PRESS:
        pass
    np.testing.assert_array_equal(frame.image, PREVIEW.left)
    assert frame.cue == Cue(seen(tag(11)), Guide.PRESS)


def test_pulled_cable_is_noticed_without_previews(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(walk.camera, "preview", lambda deadline_s: None)
    walk.start()
    walk.send(MANUAL)
    walk.shoot()
    walk.camera.plugged = False
    assert walk.listener.next(CameraFailed).lost


def test_failed_analysis_keeps_the_video_and_is_reported_once(walk: WalkHarness) -> None:
    walk.previews.tags = AnalysisError("It crashed.")
    walk.start()
    walk.send(MANUAL)
    assert [walk.listener.next(Previewed).cue.seen.tags for _ in range(3)] == [()] * 3
    assert sum(isinstance(event, TaskFailed) for event in walk.listener.events) == 1


def test_video_slows_down_while_the_camera_is_put_down(monkeypatch: pytest.MonkeyPatch) -> None:
    view, later_s = (
        PreviewFeed(ScriptedPreviews(), print, lambda: 0),
        monotonic() + 2 * previews.IDLE_AFTER_S,
    )
    monkeypatch.setattr(previews, "monotonic", lambda: later_s)
    for pan, frame_s in ((0.0, previews.IDLE_FRAME_S), (0.05, previews.FRAME_S)):
        view.show(Previewed(PREVIEW.left, Cue(PreviewResult(motion=ImageMotion((pan, 0.0))))))
        assert view.choose_interval_s(Pace.FULL) == frame_s


@pytest.mark.parametrize(
    ("waiting", "indices", "has_rings"),
    [(0, range(7), True), (1, (0, 2, 4, 5, 6), True), (9, (0, 3, 5, 6), False)],
)
def test_frames_and_then_rings_are_left_out_while_the_analysis_is_behind(
    waiting: int, indices: Sequence[int], has_rings: bool
) -> None:
    shown: list[Any] = []
    analyzer = ScriptedPreviews()
    feed = PreviewFeed(analyzer, shown.append, lambda: waiting)
    feed.follow(RingSource(0.0, ()))
    assert (analyzer.source is not None) == has_rings
    guides = [*[Guide.CIRCLE] * 5, Guide.CLOSER, Guide.NOTHING]
    frames = [Previewed(PREVIEW.left, Cue(PreviewResult(), each)) for each in guides]
    for frame in frames:
        feed.show(frame)
    assert [frame.cue for frame in shown] == [frames[k].cue for k in indices]


@pytest.mark.parametrize("frame_s", [0.125, 0.14])
@pytest.mark.parametrize("waiting", [0, 9])
def test_screen_gets_its_frame_rate_however_far_the_analysis_is_behind(
    frame_s: float, waiting: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    shown: list[Any] = []
    feed = PreviewFeed(ScriptedPreviews(), shown.append, lambda: waiting)
    feed.interval_s = 0.2
    times_s = (index * frame_s for index in range(1000))
    monkeypatch.setattr("fieldcam.workflows.walk.previews.monotonic", lambda: next(times_s))
    for _ in range(round(10 / frame_s)):
        feed.show(Previewed(PREVIEW.left, Cue(PreviewResult(), Guide.CIRCLE)))
    assert len(shown) == pytest.approx(50, abs=1)
