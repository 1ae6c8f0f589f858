"""Corruption in old images is found in the background, since startup checks only new ones."""

import threading
from pathlib import Path

import pytest
from support.walks.live import open_walk_harness
from support.walks.stored import FIRST_DAY, StoredWalk, small_store

from fieldcam.storage.store.recovery import NEWEST, run_startup_check
from fieldcam.ui.views.notices import to_notice
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.background import verify_old_files


def store_many_captures(folder: Path) -> Path:
    """Store more captures than startup checks, and return the oldest left image."""
    with small_store(folder) as store:
        walk = StoredWalk(store)
        visit = walk.visit()
        oldest = walk.take(visit, 11)
        for _ in range(NEWEST + 2):
            walk.take(visit, 12)
    return oldest.left


def collect_scan_events(folder: Path) -> list[messages.Message]:
    listener: list[messages.Message] = []
    verify_old_files(folder, listener.append, threading.Event(), pause_s=0.0)
    return listener


@pytest.mark.parametrize("missing", [False, True])
def test_corruption_of_oldest_file_is_reported(tmp_path: Path, missing: bool) -> None:
    image = store_many_captures(tmp_path)
    if missing:
        image.unlink()
    else:
        content = bytearray(image.read_bytes())
        content[-1] ^= 1
        image.write_bytes(content)
        with small_store(tmp_path) as store:
            assert not any("Corrupted" in each for each in run_startup_check(store))
    (event,) = collect_scan_events(tmp_path)
    assert isinstance(event, messages.CorruptionFound)
    assert f"tag 11 on {FIRST_DAY:%d %b %Y}" in event.message
    notice = to_notice(event)
    assert notice is not None and notice.bad and not notice.unsaved


def test_intact_folder_gives_no_events(tmp_path: Path) -> None:
    store_many_captures(tmp_path)
    assert collect_scan_events(tmp_path) == []


def test_scan_stops_when_walk_ends(tmp_path: Path) -> None:
    store_many_captures(tmp_path / "before")
    with open_walk_harness(tmp_path / "before") as walk:
        walk.start()
    assert "old files" not in {thread.name for thread in threading.enumerate()}


def test_internal_error_in_the_scan_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("fieldcam.workflows.walk.background.check_file", lambda *_: 1 / 0)
    store_many_captures(tmp_path / "data")
    assert [type(event) for event in collect_scan_events(tmp_path / "data")] == [
        messages.TaskFailed
    ]
