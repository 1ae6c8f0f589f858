"""A monitor sees what another process's app writes, and explains when it sees nothing."""

import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from queue import Queue

import numpy as np
import pytest
from support.factories.cues import good_cue
from support.walks.stored import StoredWalk, small_store

from fieldcam.commands.state import WalkState
from fieldcam.errors import StorageError
from fieldcam.journal.events import WalkOpened
from fieldcam.session.messages import Previewed, PreviewStopped
from fieldcam.session.monitor import MonitorUpdate, NoWalk, WalkMonitor
from fieldcam.session.previews import CUE_NAME, PreviewFile, get_preview_folder
from fieldcam.store.connection import APPLICATION_ID
from fieldcam.store.folder import DATABASE_NAME
from fieldcam.store.store import open_read_only
from fieldcam.types import EntryId
from fieldcam.types.aiming import Coverage, Cue, PreviewResult, ScanAdvice
from fieldcam.types.scans import NextStep

PATIENCE_S = 60.0


class RecordingMonitor:
    """A monitor that polls frequently, with the updates that it published."""

    def __init__(self, folder: Path) -> None:
        self._updates: Queue[MonitorUpdate] = Queue()
        self.follower = WalkMonitor(folder, self._updates.put, poll_s=0.005, retry_s=0.005)

    def until(self, right: Callable[[MonitorUpdate], bool]) -> MonitorUpdate:
        """Return the next update that satisfies the predicate."""
        while not right(view := self._updates.get(timeout=PATIENCE_S)):
            pass
        return view

    def walk(self, right: Callable[[WalkState], bool]) -> WalkState:
        found = self.until(lambda view: isinstance(view, WalkState) and right(view))
        assert isinstance(found, WalkState)
        return found

    def preview(self) -> Previewed:
        found = self.until(lambda view: isinstance(view, Previewed))
        assert isinstance(found, Previewed)
        return found

    def unseen(self, part: str) -> None:
        self.until(lambda view: isinstance(view, NoWalk) and part in view.message)


@contextmanager
def start_monitor(folder: Path) -> Iterator[RecordingMonitor]:
    found = RecordingMonitor(folder)
    with closing(found.follower):
        yield found


def open_visit(made: StoredWalk, days_later: int = 0) -> EntryId:
    made.store.append(WalkOpened(made.block, visit := made.visit(days_later)))
    return visit


def test_monitor_sees_each_step_of_a_walk(tmp_path: Path) -> None:
    with small_store(tmp_path) as store, start_monitor(tmp_path) as seen:
        seen.unseen("No walk has been started yet.")
        made = StoredWalk(store)
        visit = open_visit(made)
        seen.walk(lambda state: state.tag_id == 11 and state.shown is None)
        capture = made.take(visit, 11).key
        state = seen.walk(lambda state: state.shown is not None)
        assert state.waiting == 1 and not state.simulated and state.block == "North"
        made.read(capture, 11)
        state = seen.walk(lambda state: state.shown is not None and len(state.shown.numbers) == 5)
        assert state.shown is not None and state.shown.files.left.is_file() and state.waiting == 0
        made.accept(visit, 11, fruitlets=4)
        assert seen.walk(lambda state: state.tag_id == 12).next_tag == 21


def test_active_visit_is_monitored(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.accept(open_visit(made), 11)
        with start_monitor(tmp_path) as seen:
            first = seen.walk(lambda state: True).day
            made.take(open_visit(made, 4), 12)
            later = seen.walk(lambda state: state.tag_id == 12 and state.shown is not None)
    assert (later.day - first).days == 4


def test_preview_is_shown_until_stale(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path / "run"))
    file = PreviewFile(get_preview_folder(tmp_path))
    image = np.arange(12, dtype=np.uint8).reshape(3, 4)
    with small_store(tmp_path) as store, start_monitor(tmp_path) as seen:
        open_visit(StoredWalk(store))
        for cue in (
            good_cue(12),
            good_cue(21, 700.0),
            Cue(
                PreviewResult(),
                coverage=Coverage((9, 5), ((0, 0),)),
                advice=ScanAdvice(move=(NextStep.UP, 30)),
            ),
        ):
            file.write(image, cue)
            preview = seen.preview()
            np.testing.assert_array_equal(preview.image, image)
            assert preview.cue == cue
        file.remove()
        seen.until(lambda view: isinstance(view, PreviewStopped))
        file.write(image, good_cue(12))
        assert seen.preview().cue == good_cue(12)
        os.utime(file.folder / CUE_NAME, (1e9, 1e9))
        seen.until(lambda view: isinstance(view, PreviewStopped))


@pytest.mark.parametrize("content", [b"", b"[]", b"{}", b'{"seen": 3}'])
def test_unreadable_preview_is_skipped(content: bytes, tmp_path: Path) -> None:
    file = PreviewFile(tmp_path)
    file.write(np.zeros((3, 4), np.uint8), good_cue(12))
    (tmp_path / CUE_NAME).write_bytes(content)
    assert file.load() is None and file.get_mtime_s() is not None


def test_folder_created_later_is_found(tmp_path: Path) -> None:
    folder = tmp_path / "data"
    with start_monitor(folder) as seen:
        seen.unseen(f"There is no data folder at {folder}.")
        with small_store(folder) as store:
            open_visit(StoredWalk(store))
            seen.walk(lambda state: True)


@pytest.mark.integration
def test_monitor_waits_for_a_locked_database(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        open_visit(StoredWalk(store))
    with closing(sqlite3.connect(tmp_path / DATABASE_NAME, isolation_level=None)) as other:
        other.execute("PRAGMA locking_mode=EXCLUSIVE")
        other.execute("BEGIN EXCLUSIVE")
        with start_monitor(tmp_path) as seen:
            seen.unseen("locked")
            other.close()
            seen.walk(lambda state: True)


def test_monitor_never_blocks_writer(tmp_path: Path) -> None:
    with small_store(tmp_path) as store, start_monitor(tmp_path) as seen:
        made = StoredWalk(store)
        visit = open_visit(made)
        store.database.execute("PRAGMA busy_timeout=0")
        for _ in range(20):
            made.accept(visit, 11)
        assert store.database.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()[0] == 0
        seen.walk(lambda state: state.tag_id == 12)


def user_version(version: int) -> Callable[[Path], object]:
    def change(folder: Path) -> None:
        with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
            database.execute(f"PRAGMA application_id={APPLICATION_ID}")
            database.execute(f"PRAGMA user_version={version}")

    return change


UNREADABLE: dict[str, tuple[Callable[[Path], object], str]] = {
    "newer": (user_version(99), "newer version of fieldcam"),
    "older": (user_version(1), "0.4.0"),
    "damaged": (lambda folder: (folder / DATABASE_NAME).write_bytes(b"x" * 5000), "corrupted"),
}


@pytest.mark.parametrize(("spoil", "sentence"), UNREADABLE.values(), ids=UNREADABLE)
def test_unreadable_database_is_reported(
    spoil: Callable[[Path], object], sentence: str, tmp_path: Path
) -> None:
    small_store(tmp_path).close()
    spoil(tmp_path)
    with pytest.raises(StorageError, match=sentence):
        open_read_only(tmp_path)
    with start_monitor(tmp_path) as seen:
        seen.unseen(sentence)


def test_monitoring_writes_nothing(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.take(open_visit(made), 11)
    before = read_mtimes(tmp_path)
    with start_monitor(tmp_path) as seen:
        seen.walk(lambda state: state.shown is not None)
    assert read_mtimes(tmp_path) == before
    assert not (tmp_path / f"{DATABASE_NAME}-wal").read_bytes()


def read_mtimes(folder: Path) -> dict[Path, int]:
    """Return each file's modification time, except for SQLite's shared-memory index."""
    files = [path for path in folder.rglob("*") if path.is_file()]
    return {path: path.stat().st_mtime_ns for path in files if f"{DATABASE_NAME}-" not in path.name}


def test_end_is_reported(tmp_path: Path) -> None:
    seen = RecordingMonitor(tmp_path)
    seen.follower.close()
    seen.unseen("Monitoring has stopped. Reload")


def test_monitor_follows_a_walk_across_a_lost_database(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.take(open_visit(made), 11)
    with start_monitor(tmp_path) as seen:
        seen.walk(lambda state: state.tag_id == 11)
        for path in tmp_path.glob(f"{DATABASE_NAME}*"):
            path.unlink()
        with small_store(tmp_path) as store:
            made = StoredWalk(store)
            made.take(made.visit(), 12)
            seen.walk(lambda state: state.tag_id == 12)
