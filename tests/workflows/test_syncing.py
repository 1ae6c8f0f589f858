"""A sync and an ingest, their pairing questions, the drives on offer, and the count."""

import io
import json
from pathlib import Path

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office, content, give_disks, give_each_folder_its_disk, images

from fieldcam._util import system
from fieldcam.storage.sync.state import read_trusted_offices
from fieldcam.storage.sync.status import Unsynced, count_unsynced
from fieldcam.workflows.syncing import find_drives

pytestmark = pytest.mark.integration


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    laptop = Laptop(tmp_path / "laptop")
    laptop.walk(11, 12)
    return laptop


def count(laptop: Laptop) -> Unsynced:
    """Return the fast count, which must agree with the full status."""
    status = laptop.get_sync_status()
    with laptop.opened() as store:
        unsynced = count_unsynced(store)
    assert unsynced == (status.waiting, status.records_waiting)
    return unsynced


def type_answer(monkeypatch: pytest.MonkeyPatch, answer: str, is_terminal: bool = True) -> None:
    keyboard = io.StringIO(f"{answer}\n")
    monkeypatch.setattr(keyboard, "isatty", lambda: is_terminal)
    monkeypatch.setattr("sys.stdin", keyboard)


def test_pairing_is_one_question_on_each_side(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    inbox, office = tmp_path / "inbox", Office(tmp_path / "office")
    _, out, _ = run(capsys, "--data", laptop.path, "sync", inbox)
    assert len(out.splitlines()) == 2 and laptop.fingerprint in out
    assert count(laptop).photos == 2  # The inbox is on the same disk.

    type_answer(monkeypatch, "y")
    _, out, asked = run(capsys, "--data", office.path, "office", "ingest", inbox)
    assert laptop.fingerprint in asked and office.fingerprint in out
    assert content(office.path) >= content(laptop.path)
    assert images(office.path) == images(laptop.path)

    type_answer(monkeypatch, "yes")
    _, out, asked = run(capsys, "--data", laptop.path, "sync")
    assert office.fingerprint in asked and len(out.splitlines()) == 2
    assert count(laptop) == (0, 0)


@pytest.mark.parametrize(("answer", "is_terminal"), [("", True), ("yes", False)])
def test_nobody_is_trusted_by_default_or_without_a_terminal(
    laptop: Laptop,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Capture,
    answer: str,
    is_terminal: bool,
) -> None:
    inbox, office = tmp_path / "inbox", Office(tmp_path / "office")
    laptop.send(inbox)
    type_answer(monkeypatch, answer, is_terminal)
    run(capsys, "--data", office.path, "office", "ingest", inbox)
    assert not images(office.path)
    type_answer(monkeypatch, answer, is_terminal)
    _, out, _ = run(capsys, "--data", laptop.path, "sync", "--json")
    assert json.loads(out)["targets"][0]["unknown_offices"] == [office.fingerprint]
    assert not read_trusted_offices(laptop.path)


def test_the_count_follows_the_photos_and_the_copies(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_each_folder_its_disk(monkeypatch)
    stick = tmp_path / "stick"
    assert count(laptop).photos == 2
    laptop.send(stick)
    assert count(laptop) == (0, 0)
    laptop.walk(13)
    assert count(laptop).photos == 1
    lost = min(images(laptop.path) - images(stick))
    kept = next(laptop.path.glob(f"objects/*/{lost}"))
    kept.rename(tmp_path / lost)
    laptop.send(stick)
    (tmp_path / lost).rename(kept)
    assert count(laptop) == (1, 0)


def test_a_drive_keeps_its_folder_and_the_data_disk_is_not_offered(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stick = tmp_path / "STICK"
    stick.mkdir()
    give_disks(monkeypatch, lambda path: "usb" if path.is_relative_to(stick) else "internal")
    monkeypatch.setattr(system, "list_media_drives", lambda: [tmp_path, stick])
    (drive,) = find_drives(laptop.path)
    assert drive.folder.parent == stick
    laptop.send(stick / "orchard")
    assert [drive.folder for drive in find_drives(laptop.path)] == [stick / "orchard"]
