"""Nothing is written where a drive used to be, and a command whose drive fails says so."""

import errno
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office, images
from support.walks.stored import StoredWalk

from fieldcam._util import system
from fieldcam._util.atomic import SourceReadError, copy_durably
from fieldcam.errors import ExitCode, StorageError
from fieldcam.storage.journal.events import VisitNoted
from fieldcam.storage.sync.pull import pull_remote
from fieldcam.storage.sync.transport import FolderTransport

pytestmark = pytest.mark.integration


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "laptop")
    made.walk(11, 12)
    return made


@pytest.fixture
def office(tmp_path: Path, laptop: Laptop) -> Office:
    made = Office(tmp_path / "office")
    made.admit(laptop)
    return made


def unplug(stick: Path) -> None:
    """Leave an empty mount point."""
    stick.rename(stick.with_name("pocket"))
    stick.mkdir()


@pytest.mark.parametrize("folder", ["", "orchard"])
@pytest.mark.parametrize("reading", ["journal", "objects"])
def test_ingest_fails_if_its_drive_is_pulled(
    tmp_path: Path,
    laptop: Laptop,
    office: Office,
    capsys: Capture,
    monkeypatch: pytest.MonkeyPatch,
    folder: str,
    reading: str,
) -> None:
    stick = tmp_path / "stick"
    laptop.send(stick / folder)
    get = FolderTransport.get

    def get_and_unplug(self: FolderTransport, paths: Sequence[str], root: Path) -> Iterator[str]:
        if root.is_relative_to(office.path) and paths[0].startswith(reading):
            unplug(stick)
        return get(self, paths, root)

    monkeypatch.setattr(FolderTransport, "get", get_and_unplug)
    status, _, stderr = run(capsys, "--data", office.path, "office", "ingest", stick / folder)
    assert status == ExitCode.REMOTE and "disconnected" in stderr
    assert not list(stick.iterdir())


def test_ingest_stores_the_readable_files_of_a_failing_drive_and_fails(
    tmp_path: Path, laptop: Laptop, office: Office, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    laptop.send(stick := tmp_path / "stick")
    bad = min(images(stick))

    def copy(source: Path, target: Path) -> None:
        if source.name == bad:
            raise SourceReadError(errno.EIO, os.strerror(errno.EIO))
        copy_durably(source, target)

    monkeypatch.setattr("fieldcam.storage.sync.transport.copy_durably", copy)
    status, _, stderr = run(capsys, "--data", office.path, "office", "ingest", stick)
    assert status == ExitCode.REMOTE and bad in stderr
    assert images(office.path) == images(laptop.path) - {bad}


@pytest.mark.parametrize("folder", ["", "new"])
def test_empty_mount_point_gets_neither_a_sync_nor_a_data_folder(
    tmp_path: Path, laptop: Laptop, capsys: Capture, monkeypatch: pytest.MonkeyPatch, folder: str
) -> None:
    (stick := tmp_path / "media/STICK").mkdir(parents=True)
    monkeypatch.setattr(system.drives, "MEDIA_FOLDERS", (stick.parent,))
    assert run(capsys, "--data", laptop.path, "sync", stick / folder)[0] == ExitCode.REMOTE
    with pytest.raises(StorageError, match="not mounted"):
        Laptop(stick / folder).walk(11)
    assert not list(stick.iterdir())


@pytest.mark.parametrize("folder", ["", "data"])
def test_data_folder_is_not_written_again_where_its_drive_was(tmp_path: Path, folder: str) -> None:
    stick = tmp_path / "stick"
    with Laptop(stick / folder).opened() as store:
        walk = StoredWalk(store)
        visit = walk.visit()
        unplug(stick)
        with pytest.raises(StorageError, match="unplugged"):
            walk.accept(visit, 11)
        with pytest.raises(StorageError, match="unplugged"):
            store.append(VisitNoted(visit, "Windy."))
        with pytest.raises(StorageError, match="unplugged"):
            pull_remote(store, FolderTransport(tmp_path / "inbox"), lambda device: True)
    assert not list(stick.iterdir())
