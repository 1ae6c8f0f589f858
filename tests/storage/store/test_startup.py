"""The startup check finds what a crash left behind and discards nothing."""

import gc
import os
import shutil
import sqlite3
from collections.abc import Callable
from datetime import timedelta
from itertools import product
from pathlib import Path
from threading import Thread
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from support.read_only_folders import read_only
from support.walks.stored import SteppingClock, StoredWalk, flip_a_bit, raw_pair, save, small_store

from fieldcam.errors import DatabaseVersionError, StorageError, StorageFullError
from fieldcam.storage.journal.events import BlockCreated, SignedIn
from fieldcam.storage.store.connection import SCHEMA_VERSION, connect_read_only, fetch_rows
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.identity import IdentityChange
from fieldcam.storage.store.recovery import run_startup_check, verify_folder
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.types import DataKind


def test_intact_folder_gives_no_messages(tmp_path: Path) -> None:
    with small_store(tmp_path, clock := SteppingClock()) as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        assert run_startup_check(store, clock) == []


def test_temporary_files_are_removed_unless_a_writer_is_active(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        save(store, raw_pair())
        left_over = next((tmp_path / "objects").iterdir()) / f".{'0' * 32}.part"
        left_over.write_bytes(b"half")
        with small_store(tmp_path):
            assert "Another fieldcam process" in run_startup_check(store)[0]
            assert left_over.exists()
        assert run_startup_check(store) == []
        assert not left_over.exists()


@pytest.mark.parametrize(("harm", "what"), [(Path.unlink, "Missing"), (flip_a_bit, "Corrupted")])
def test_captures_with_missing_files_are_named_by_tag_and_day(
    tmp_path: Path, harm: Callable[[Path], None], what: str
) -> None:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        for days_later, tag_id in product((0, 1), made.tags):
            harm(made.take(made.visit(days_later), tag_id).left)
        (message,) = run_startup_check(store)
        assert message.startswith(f"{what} files: 8 (tag 22 on 22 May 2026, photo 1; tag 21 on")
        assert " and 3 more). Restore them" in message
        made.take(made.visit(), 11)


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


def test_every_connection_is_durable(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        settings = {"journal_mode": "wal", "synchronous": 2}
        for name, value in settings.items():
            assert fetch_rows(store.database, f"PRAGMA {name}") == [{name: value}]


def test_a_closed_store_keeps_no_file_open(tmp_path: Path) -> None:
    gc.disable()
    try:
        with small_store(tmp_path) as store:
            thread = Thread(target=lambda: store.append(SignedIn()))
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
    monkeypatch.setattr("fieldcam.storage.store.identity.get_machine_id", lambda: "another machine")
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


@pytest.mark.parametrize("kind", ["exfat", "fuseblk", "FAT32"])
def test_drive_without_inodes_keeps_its_identity_wherever_it_is_mounted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    drives = [
        SimpleNamespace(device=name, mountpoint=str(tmp_path / name), fstype=kind) for name in "EF"
    ]
    monkeypatch.setattr("psutil.disk_partitions", lambda all: drives)
    with small_store(tmp_path / "E" / "data") as store:
        device = store.identity.device
    # Copying gives new inode numbers, as another mount does.
    with small_store(shutil.copytree(tmp_path / "E", tmp_path / "F") / "data") as store:
        assert (store.identity.device, store.identity.change) == (device, None)
    with small_store(shutil.copytree(tmp_path / "F/data", tmp_path / "F/copy")) as store:
        assert store.identity.change is IdentityChange.OTHER_FILES


def test_clock_set_back_is_reported(tmp_path: Path) -> None:
    with small_store(tmp_path, clock := SteppingClock()) as store:
        save(store, raw_pair())
        clock.wall -= timedelta(days=1)
        (message,) = run_startup_check(store, clock)
        assert "24.0 h behind" in message


def test_free_space_check_and_reserve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    space = DiskSpace(tmp_path, needed=1 << 62, reserve=1 << 16)
    with open_store(tmp_path, DataKind.FIELD, space=space) as store:
        with pytest.raises(StorageFullError, match="free"):
            save(store, raw_pair())
        assert not (tmp_path / "objects").exists()
        assert run_startup_check(store)[-1].endswith(
            "Free some space before taking the next photo."
        )
    roomy = DiskSpace(tmp_path, needed=1, reserve=1 << 16)
    assert roomy.ensure_reserve()
    with open_store(tmp_path, DataKind.FIELD, space=DiskSpace(tmp_path, needed=1 << 62)) as store:
        assert len(run_startup_check(store)) == 1
    assert (tmp_path / "reserve.bin").stat().st_blocks * 512 >= 1 << 16
    assert roomy.release()
    assert not roomy.release()


def test_another_process_can_read(tmp_path: Path) -> None:
    with small_store(tmp_path) as store, open_read_only(tmp_path) as reader:
        block = store.append(BlockCreated("North"))
        assert reader.load_season(block).block.name == "North"
        with pytest.raises(StorageError, match="Cannot write"):
            reader.journal.query("INSERT INTO progress VALUES ('x', 1) RETURNING name")


def test_read_only_folder(tmp_path: Path) -> None:
    small_store(tmp_path / "data").close()
    with read_only(tmp_path / "data") as folder:
        with pytest.raises(StorageError) as found:
            small_store(folder)
        assert found.value.hint
        reader = connect_read_only(folder / "fieldcam.db")
        assert fetch_rows(reader, "SELECT count(*) AS n FROM devices") == [{"n": 1}]
        reader.close()


def test_images_of_an_interrupted_save_are_kept(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        with (
            patch.object(store, "add_capture", side_effect=KeyboardInterrupt),
            pytest.raises(KeyboardInterrupt),
        ):
            save(store, raw_pair())
        assert run_startup_check(store) == [] and len(list(store.objects.iter_paths())) == 2
    found = verify_folder(tmp_path)
    assert found.is_ok and "no photo: 2" in found.notes[0]
