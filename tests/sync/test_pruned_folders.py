"""Data folders from which version 0.1.0 pruned images still open, verify, sync and recover."""

import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from support.sync import (
    Laptop,
    Office,
    give_disks,
    images,
)

from fieldcam.cli.main import main
from fieldcam.errors import ExitCode, ImageOffloadedError
from fieldcam.store.captures import read_capture
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import DATABASE_NAME, OFFLOADED_FOLDER
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.store.recovery.integrity import check_images
from fieldcam.store.recovery.repair import recover
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.recovery.verify import verify_folder
from fieldcam.store.store import Store

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def disks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Put the office's images on the same disk as its inbox."""
    beside = ("inbox", "office")
    give_disks(monkeypatch, lambda folder: "" if folder.name in beside else str(folder))


class SyncedLaptop:
    """A laptop with two captures that an office has confirmed, and a backup of them."""

    def __init__(self, folder: Path) -> None:
        self.laptop, self.office = Laptop(folder / "one"), Office(folder / "office")
        self.inbox, self.copy = folder / "inbox", folder / "copy"
        self.captures = self.laptop.walk(11, 12)
        self.laptop.send(self.inbox)
        self.office.admit(self.laptop)
        self.office.ingest(self.inbox)

    def run(self, *arguments: str) -> int:
        return main(["--data", str(self.laptop.path), *arguments])

    def prune(self) -> None:
        """Delete all images and record that, as `fieldcam prune` did in version 0.1.0."""
        deleted = sorted(self.laptop.path.glob("objects/*/*.pgm"))
        record = {
            "places": ["the office packhouse", str(self.copy)],
            "images": [image.name for image in deleted],
        }
        (self.laptop.path / "elsewhere").mkdir()
        (self.laptop.path / "elsewhere" / "0123.json").write_text(json.dumps(record))
        for image in deleted:
            image.unlink()


@pytest.fixture
def home(tmp_path: Path) -> SyncedLaptop:
    made = SyncedLaptop(tmp_path)
    assert made.run("backup", str(made.copy)) == ExitCode.OK
    return made


def flip_last_bit(file: Path) -> None:
    content = file.read_bytes()
    file.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


def test_commands_report_where_pruned_images_are(home: SyncedLaptop, capsys: Capture) -> None:
    home.prune()
    check_images(home.laptop.path)
    with home.laptop.opened() as store:
        assert not run_startup_check(store).messages
        saved = find_saved_capture(store.database, home.captures[0])
        assert saved is not None
        with pytest.raises(ImageOffloadedError, match=r"stored at the office .* and in "):
            read_capture(saved)
    capsys.readouterr()
    assert home.run("verify") == ExitCode.OK
    assert "Stored only at the office: 4 images" in capsys.readouterr().out
    assert home.run("backup", str(home.copy.with_name("late"))) == ExitCode.OK
    assert "4 images stored at the office but not in this backup" in capsys.readouterr().out
    assert home.run("sync", str(home.inbox), "--pull") == ExitCode.OK
    assert not images(home.laptop.path)
    assert home.run("sync", str(home.copy.with_name("new"))) == ExitCode.OK
    stdout = capsys.readouterr().out
    assert "4 image files missing on the remote (now stored only at the office)" in stdout
    assert "missing or corrupted" not in stdout


@pytest.mark.parametrize("harm", [Path.unlink, flip_last_bit, lambda f: f.write_bytes(b"x")])
def test_office_restores_images_that_backup_lost(
    home: SyncedLaptop, harm: Callable[[Path], object], capsys: Capture
) -> None:
    before = images(home.copy)
    home.prune()
    harm(min(home.copy.glob("objects/*/*.pgm")))
    for _ in range(2):
        capsys.readouterr()
        assert home.run("backup", str(home.copy)) == ExitCode.STORAGE
        captured = capsys.readouterr()
        assert "the local photos: 3 files, all verified" in captured.out
        assert re.search(
            r"tag 1[12] on 21 May 2026: 1 image, at the office \S+$", captured.out, re.M
        )
        assert f"`fieldcam --data OFFICE sync {home.copy}`" in captured.err
    assert main(["--data", str(home.office.path), "sync", str(home.copy)]) == ExitCode.OK
    assert home.run("backup", str(home.copy)) == ExitCode.OK
    assert images(home.copy) == before


def test_lost_database_is_rebuilt_without_images(home: SyncedLaptop) -> None:
    home.prune()
    (home.laptop.path / DATABASE_NAME).unlink()
    assert not verify_folder(home.laptop.path).is_ok
    assert recover(home.laptop.path).capture_count == 2
    with home.laptop.opened() as store:
        assert _captures(store) == set(home.captures)


def test_images_copied_back_are_local_again(home: SyncedLaptop) -> None:
    home.prune()
    shutil.copytree(home.copy / "objects", home.laptop.path / "objects", dirs_exist_ok=True)
    found = verify_folder(home.laptop.path)
    assert found.is_ok and not found.offloaded
    assert (home.laptop.path / OFFLOADED_FOLDER).is_dir()


def _captures(store: Store) -> set[str]:
    return {row["id"] for row in fetch_rows(store.database, "SELECT id FROM capture")}
