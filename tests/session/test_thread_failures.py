"""An unexpected exception in a thread of the walk is reported, and never stops it silently."""

from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

import pytest
from support.screens import SMALL, AppDriver, drive
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness

from fieldcam.errors import CorruptResultError, InternalError, StorageError
from fieldcam.session.view import WalkView
from fieldcam.types import events
from fieldcam.types.commands import Refresh, RestartAnalysis, Shoot, StartPreview, WriteNote


def fail(*args: object, **kwargs: object) -> NoReturn:
    raise ZeroDivisionError


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WalkHarness]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("fieldcam.session.shutter.REOPEN_EVERY_S", 0.2)
    with open_walk_harness(tmp_path / "data") as found:
        yield found


def assert_shutter_works(walk: WalkHarness) -> None:
    if any(isinstance(event, events.CameraFailed) for event in walk.listener.events):
        walk.listener.next(events.CameraReady)
    walk.analysis.outcomes.append(make_walk_result(11))
    walk.live.submit(Shoot())
    walk.listener.next(events.VerdictReady)
    assert walk.live.is_responsive


def test_failed_command_is_reported_and_logged(walk: WalkHarness, tmp_path: Path) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("fieldcam.session.walk.apply_command", fail)
        failed, _ = walk.after(WriteNote("note"), events.TaskFailed)
    assert isinstance(failed.error, InternalError)
    assert "ZeroDivisionError" in (tmp_path / "state/fieldcam/fieldcam.log").read_text()
    assert_shutter_works(walk)


def test_capture_can_be_analyzed_after_a_failed_submission(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.analysis, "submit", fail)
        walk.after(Shoot(), events.TaskFailed)
    walk.analysis.outcomes.append(make_walk_result(11))
    walk.after(RestartAnalysis(), events.VerdictReady)


def test_storage_error_while_repairing_a_result_is_reported(walk: WalkHarness) -> None:
    def raise_damaged(*args: object) -> NoReturn:
        raise CorruptResultError("Damaged.", result_id="reading")

    def raise_storage_error(*args: object, **kwargs: object) -> NoReturn:
        raise StorageError("The disk is read-only.")

    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("fieldcam.session.walk.apply_command", raise_damaged)
        patch.setattr(walk.store, "undo", raise_storage_error)
        walk.after(WriteNote("note"), events.StorageFailed)
    assert_shutter_works(walk)


@pytest.mark.parametrize("methods", [("capture",), ("capture", "close")])
def test_camera_is_reopened_after_a_failed_capture(
    walk: WalkHarness, methods: tuple[str, ...]
) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        for method in methods:
            patch.setattr(walk.camera, method, fail)
        walk.live.submit(Shoot())
        for _ in methods:
            assert isinstance(walk.listener.next(events.CameraFailed).error, InternalError)
    assert_shutter_works(walk)
    assert walk.camera.opened == 2


def test_failed_preview_is_reported(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.camera, "preview", fail)
        walk.after(StartPreview(), events.CameraFailed)
    assert_shutter_works(walk)


def test_failed_first_open_is_reported(walk: WalkHarness) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.camera, "watch_shutter", fail)
        walk.start()
        if not any(isinstance(event, events.CameraFailed) for event in walk.listener.events):
            walk.listener.next(events.CameraFailed)
    assert_shutter_works(walk)


def test_failed_save_is_reported_as_not_saved(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.store, "save", fail)
        walk.after(Shoot(), events.StorageFailed)
    assert_shutter_works(walk)


def test_walk_that_cannot_publish_its_state_crashes(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    walk.start()
    monkeypatch.setattr(WalkView, "build_state", fail)
    walk.live.submit(Refresh())
    assert isinstance(walk.listener.next(events.WalkCrashed).error, InternalError)
    walk.live.close()
    assert not walk.live.is_responsive


def test_app_shows_a_failed_task() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(events.TaskFailed(InternalError("Marker.")))
        assert "Marker." in driven.text

    drive(SMALL, script)


def test_app_ends_when_the_walk_crashes() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(events.WalkCrashed(InternalError("Marker.")))

    with pytest.raises(InternalError):
        drive(SMALL, script)
