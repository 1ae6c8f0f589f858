"""An unexpected exception in a thread of the walk is reported, and never stops it silently."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NoReturn
from unittest.mock import patch

import pytest
from support.requests import REFRESH, RESTART, SHOOT, START_PREVIEW, do
from support.screens import SMALL, AppDriver, drive
from support.walks.live import WalkHarness, make_walk_result, open_walk_harness

from fieldcam.errors import InternalError, StorageError
from fieldcam.season.commands.captures import write_note
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk import messages


def fail(*args: object, **kwargs: object) -> NoReturn:
    raise ZeroDivisionError


@pytest.fixture
def walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WalkHarness]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("fieldcam.workflows.walk.shutter.REOPEN_EVERY_S", 0.2)
    with open_walk_harness(tmp_path / "data") as found:
        yield found


def assert_shutter_works(walk: WalkHarness) -> None:
    if any(isinstance(event, messages.CameraFailed) for event in walk.listener.events):
        walk.listener.next(messages.CameraReady)
    walk.analysis.outcomes.append(make_walk_result(11))
    walk.send(SHOOT)
    walk.listener.next(VerdictReady)
    assert walk.live.is_responsive


def test_failed_command_is_reported_and_logged(walk: WalkHarness, tmp_path: Path) -> None:
    walk.start()
    failed, _ = walk.after(do(fail), messages.TaskFailed)
    assert isinstance(failed.error, InternalError)
    assert "ZeroDivisionError" in (tmp_path / "state/fieldcam/fieldcam.log").read_text()
    assert_shutter_works(walk)


def test_fallback_to_the_cpu_is_reported_once(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FIELDCAM_PROVIDERS", "CUDA")
    walk.start()
    result = replace(make_walk_result(11), providers={"stereo": "CPUExecutionProvider"})
    for _ in range(2):
        walk.analysis.outcomes.append(result)
        walk.after(SHOOT, VerdictReady)
    assert sum(isinstance(event, messages.ProviderFailed) for event in walk.listener.events) == 1


def test_capture_can_be_analyzed_after_a_failed_submission(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.analysis, "submit", fail)
        walk.after(SHOOT, messages.TaskFailed)
    walk.analysis.outcomes.append(make_walk_result(11))
    walk.after(RESTART, VerdictReady)


@pytest.mark.parametrize("methods", [("capture",), ("capture", "close")])
def test_camera_is_reopened_after_a_failed_capture(
    walk: WalkHarness, methods: tuple[str, ...]
) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        for method in methods:
            patch.setattr(walk.camera, method, fail)
        walk.send(SHOOT)
        for _ in methods:
            assert isinstance(walk.listener.next(messages.CameraFailed).error, InternalError)
    assert_shutter_works(walk)
    assert walk.camera.opened == 2


def test_failed_preview_is_reported(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.camera, "preview", fail)
        walk.after(START_PREVIEW, messages.CameraFailed)
    assert_shutter_works(walk)


def test_failed_first_open_is_reported(walk: WalkHarness) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.camera, "watch_shutter", fail)
        walk.start()
        if not any(isinstance(event, messages.CameraFailed) for event in walk.listener.events):
            walk.listener.next(messages.CameraFailed)
    assert_shutter_works(walk)


def test_failed_save_is_reported_as_not_saved(walk: WalkHarness) -> None:
    walk.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(walk.store, "save", fail)
        walk.after(SHOOT, messages.StorageFailed)
    assert_shutter_works(walk)


def test_walk_that_cannot_publish_its_state_crashes(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    walk.start()
    monkeypatch.setattr(OpenVisit, "build_state", fail)
    walk.send(REFRESH)
    assert isinstance(walk.listener.next(messages.WalkCrashed).error, InternalError)
    walk.live.close()
    assert not walk.live.is_responsive


@pytest.mark.integration
def test_app_shows_a_failed_task() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(messages.TaskFailed(InternalError("Marker.")))
        assert "Marker." in driven.text

    drive(SMALL, script)


def test_app_ends_when_the_walk_crashes() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(messages.WalkCrashed(InternalError("Marker.")))

    with pytest.raises(InternalError):
        drive(SMALL, script)


def test_storage_error_in_a_command_is_reported(walk: WalkHarness) -> None:
    walk.start()
    with patch.object(walk.store, "append", side_effect=StorageError("The disk is read-only.")):
        walk.after(do(write_note, "note"), messages.StorageFailed)
    assert_shutter_works(walk)
