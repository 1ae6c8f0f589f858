"""The startup check finds what a crash left behind and discards nothing."""

import gc
import os
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from threading import Thread

import pytest
from support.read_only_folders import read_only
from support.walks.stored import FIRST_DAY, SteppingClock, StoredWalk, raw_pair, small_store

from fieldcam.errors import (
    CorruptDatabaseError,
    DatabaseVersionError,
    StorageError,
    StorageFullError,
)
from fieldcam.store.captures import load_raw
from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import DiskSpace
from fieldcam.store.journal import IdentityChange
from fieldcam.store.queries.walks import find_saved_capture, list_pending_captures
from fieldcam.store.recovery.integrity import FileFault, full_check, rehash
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.rows.annotations import Note
from fieldcam.store.schema import SCHEMA_VERSION
from fieldcam.store.store import open_store
from fieldcam.types import DataKind


def write_pair_only(path: Path, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Do what `save` does, stopping just before the transaction."""
    with small_store(path) as store, monkeypatch.context() as patch:
        patch.setattr(store, "append", lambda *entries: (_ for _ in ()).throw(KeyboardInterrupt))
        with pytest.raises(KeyboardInterrupt):
            store.save(raw_pair(seed))


def test_intact_folder_gives_no_messages(tmp_path: Path) -> None:
    clock = SteppingClock()
    with small_store(tmp_path, clock) as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        report = run_startup_check(store, clock)
        assert report.messages == ()
        assert not report.in_use
        full_check(store.database)
        assert rehash(store.database, store.objects) == ()


def test_orphaned_pair_is_adopted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with small_store(tmp_path) as store:
        known = store.save(raw_pair(1))
    write_pair_only(tmp_path, 2, monkeypatch)
    with small_store(tmp_path) as store:
        report = run_startup_check(store)
        (adopted,) = report.cleanup.captures
        saved = find_saved_capture(store.database, adopted)
        assert saved is not None
        assert (load_raw(saved).left == raw_pair(2).left).all()
        assert load_raw(saved).pixel_format == load_raw(known).pixel_format
        assert report.messages[0].startswith("Photos recovered after")
        assert [w.saved.key for w in list_pending_captures(store.database)] == [known.key, adopted]
        assert run_startup_check(store).cleanup.captures == ()


def test_orphaned_pair_waits_if_disk_is_full(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object, **__: object) -> None:
        raise StorageFullError("No room is left.")

    with small_store(tmp_path) as store:
        store.save(raw_pair(1))
    write_pair_only(tmp_path, 2, monkeypatch)
    with small_store(tmp_path) as store:
        with monkeypatch.context() as patch:
            patch.setattr(store, "append", full)
            report = run_startup_check(store)
        assert report.cleanup.postponed == 2
        assert "The disk is full. 2 images" in report.messages[0]
        assert len(run_startup_check(store).cleanup.captures) == 1


def test_unpaired_files_are_unchanged(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        single = store.objects.save(b"P5\n1 1\n255\n0", ".pgm")
        report = run_startup_check(store)
        assert report.cleanup.loose == (single.name,)
        assert run_startup_check(store).cleanup.loose == ()
        assert single.exists()
        store.objects.save(b"a calibration", ".yml")
        assert run_startup_check(store).cleanup.loose == ()
        assert run_startup_check(store).messages == ()
        single.write_bytes(b"")
        assert run_startup_check(store).problems[0].fault is FileFault.CHANGED


def test_temporary_files_are_removed_unless_a_writer_is_active(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        store.save(raw_pair())
        left_over = next((tmp_path / "objects").iterdir()) / f".{'0' * 32}.part"
        left_over.write_bytes(b"half")
        with small_store(tmp_path):
            report = run_startup_check(store)
            assert report.in_use
            assert left_over.exists()
        assert run_startup_check(store).cleanup.temp_files == 1
        assert not left_over.exists()


def test_corrupt_orphaned_file_is_left_alone(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        broken = store.objects.path("ab" + "0" * 62 + ".pgm")
        broken.parent.mkdir(parents=True)
        broken.write_bytes(b"x")
        report = run_startup_check(store)
        assert [problem.name for problem in report.cleanup.corrupt] == [broken.name]
        assert report.cleanup.loose == ()


def delete(path: Path) -> None:
    path.unlink()


def flip_a_byte(path: Path) -> None:
    content = bytearray(path.read_bytes())
    content[-1] ^= 1
    path.write_bytes(content)


@pytest.mark.parametrize(
    ("harm", "fault"),
    [(delete, FileFault.MISSING), (flip_a_byte, FileFault.CHANGED)],
)
def test_a_missing_or_changed_image_is_reported(
    tmp_path: Path, harm: Callable[[Path], None], fault: FileFault
) -> None:
    with small_store(tmp_path) as store:
        saved = store.save(raw_pair())
        harm(saved.left)
        (problem,) = run_startup_check(store).problems
        assert (problem.entry, problem.name, problem.fault) == (saved.key, saved.left.name, fault)
        assert rehash(store.database, store.objects) == (problem,)
        store.save(raw_pair(9))


@pytest.mark.parametrize(("harm", "what"), [(delete, "Missing"), (flip_a_byte, "Corrupted")])
def test_captures_with_missing_files_are_named_by_tag_and_day(
    tmp_path: Path, harm: Callable[[Path], None], what: str
) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        for tag_id in (11, 21):
            saved = made.take(made.visit(), tag_id)
            harm(saved.left)
            harm(saved.right)
        (sentence,) = run_startup_check(store).messages
    day = f"{FIRST_DAY:%d %b %Y}"
    assert sentence.startswith(f"{what} image files: 4 (tag 21 on {day}, tag 11 on")
    assert "Restore them" in sentence and saved.left.name[:8] not in sentence


def test_only_first_of_many_corrupt_files_are_named(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        for days_later in (0, 1):
            for tag_id in made.tags:
                made.take(made.visit(days_later), tag_id).left.unlink()
        store.objects.path(store.save_calibration(b"a camera")).unlink()
        (sentence,) = run_startup_check(store).messages
    assert (
        "Missing image files: 9 (a calibration, tag 22 on" in sentence
        and " and 4 more)." in sentence
    )


def test_corrupt_page_gives_one_line_error(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        for number in range(200):
            store.append(Note("x" * 500 + str(number)))
    path = tmp_path / "fieldcam.db"
    with path.open("r+b") as stream:
        stream.seek(path.stat().st_size - 3 * 4096)
        stream.write(b"\xff" * 4096)
    with small_store(tmp_path) as store, pytest.raises(CorruptDatabaseError, match="is corrupted"):
        run_startup_check(store)
    path.write_bytes(b"no database" * 1000)
    with pytest.raises(CorruptDatabaseError, match="is corrupted"):
        small_store(tmp_path)


def test_a_database_of_a_newer_version_is_rejected(tmp_path: Path) -> None:
    small_store(tmp_path).close()
    with sqlite3.connect(tmp_path / "fieldcam.db") as connection:
        connection.execute(f"PRAGMA user_version={SCHEMA_VERSION + 1}")
    connection.close()
    with pytest.raises(DatabaseVersionError, match="newer version of fieldcam"):
        small_store(tmp_path)


def test_a_database_of_another_program_is_rejected(tmp_path: Path) -> None:
    with sqlite3.connect(tmp_path / "fieldcam.db") as connection:
        connection.execute("CREATE TABLE theirs (x)")
    connection.close()
    with pytest.raises(StorageError, match="not a fieldcam database"):
        small_store(tmp_path)


def test_a_database_older_than_0_1_0_is_rejected(tmp_path: Path) -> None:
    small_store(tmp_path).close()
    with closing(sqlite3.connect(tmp_path / "fieldcam.db")) as connection:
        connection.execute("PRAGMA user_version=3")
    with pytest.raises(StorageError, match="schema 3"):
        small_store(tmp_path)


def test_every_connection_is_durable(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        settings = {"journal_mode": "wal", "synchronous": 2, "foreign_keys": 1}
        for name, value in settings.items():
            assert fetch_rows(store.database, f"PRAGMA {name}") == [{name: value}]


def test_a_closed_store_keeps_no_file_open(tmp_path: Path) -> None:
    gc.disable()
    try:
        with small_store(tmp_path) as store:
            thread = Thread(target=lambda: store.append(Note("from another thread")))
            thread.start()
            thread.join()
        links = [link for link in Path("/proc/self/fd").iterdir() if link.is_symlink()]
        opened = [str(link.readlink()) for link in links]
        assert [name for name in opened if name.startswith(str(tmp_path))] == []
    finally:
        gc.enable()


def test_cloned_disk_gets_new_device_id(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with small_store(tmp_path) as store:
        here = store.identity
    monkeypatch.setattr("fieldcam.store.journal.get_machine_id", lambda: "another machine")
    with small_store(tmp_path) as store:
        there = store.identity
    assert (here.change, there.change) == (None, IdentityChange.OTHER_MACHINE)
    assert here.device != there.device
    with small_store(tmp_path) as store:
        assert (store.identity.device, store.identity.change) == (there.device, None)


def test_only_a_copy_gets_a_new_identity_and_no_key_is_replaced(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    def identify(folder: Path) -> tuple[str, IdentityChange | None]:
        with small_store(folder) as store:
            return store.identity.device, store.identity.change

    first = identify(tmp_path / "data")
    key = tmp_path / "data" / "device.key"
    secret = key.read_bytes()
    key.chmod(0o660)
    shutil.copytree(key.parent, tmp_path / "snapshot", copy_function=os.link)
    assert identify(key.parent.rename(tmp_path / "moved")) == first and not caplog.messages
    copy = Path(shutil.copytree(tmp_path / "moved", tmp_path / "copy"))
    device, change = identify(copy)
    assert device != first[0] and caplog.messages == [IdentityChange.OTHER_FILES.message]
    assert (change, identify(copy)) == (IdentityChange.OTHER_FILES, (device, None))
    assert (copy / key.name).read_bytes() == secret


def test_clock_set_back_is_reported(tmp_path: Path) -> None:
    clock = SteppingClock()
    with small_store(tmp_path, clock) as store:
        store.append(Note("newest"))
        clock.wall -= timedelta(days=365)
        report = run_startup_check(store, clock)
        assert report.clock_behind is not None
        assert report.clock_behind > timedelta(days=364)
        assert any("clock" in sentence for sentence in report.messages)


def test_free_space_check_and_reserve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    space = DiskSpace(tmp_path, needed=1 << 62, reserve=1 << 16)
    with open_store(tmp_path, DataKind.FIELD, space=space) as store:
        with pytest.raises(StorageFullError, match="free"):
            store.save(raw_pair())
        assert not (tmp_path / "objects").exists()
        report = run_startup_check(store)
        assert not report.reserve
        assert report.messages[-1].endswith("Free some space before taking the next photo.")
    roomy = DiskSpace(tmp_path, needed=1, reserve=1 << 16)
    assert roomy.ensure_reserve()
    with open_store(tmp_path, DataKind.FIELD, space=DiskSpace(tmp_path, needed=1 << 62)) as store:
        report = run_startup_check(store)
        assert report.reserve and report.messages == (report.space_error,)
    assert (tmp_path / "reserve.bin").stat().st_blocks * 512 >= 1 << 16
    assert roomy.release()
    assert not roomy.release()


def test_another_process_can_read(tmp_path: Path) -> None:
    path = tmp_path / "fieldcam.db"
    with pytest.raises(StorageError, match="no database"):
        connect_read_only(path)
    with small_store(tmp_path) as store:
        follower = connect_read_only(path)
        store.append(Note("seen at once"))
        assert fetch_rows(follower, "SELECT text FROM note") == [{"text": "seen at once"}]
        with pytest.raises(StorageError, match="Cannot write"), follower.conn:
            fetch_rows(follower, "INSERT INTO local_device (device) VALUES ('x') RETURNING device")
        follower.close()


def test_read_only_folder(tmp_path: Path) -> None:
    small_store(tmp_path / "data").close()
    with read_only(tmp_path / "data") as folder:
        with pytest.raises(StorageError) as found:
            small_store(folder)
        assert found.value.hint
        reader = connect_read_only(folder / "fieldcam.db")
        assert fetch_rows(reader, "SELECT count(*) AS n FROM device") == [{"n": 1}]
        reader.close()
