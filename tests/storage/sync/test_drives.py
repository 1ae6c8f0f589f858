"""A drive has one sync folder, which is recognized wherever the drive is mounted."""

import errno
import os
import shlex
from pathlib import Path
from unittest.mock import Mock
from uuid import uuid4

import pytest
from support.cli import Capture, run
from support.sync import Laptop, Office, Ports, images
from support.walks.stored import raw_pair, save

from fieldcam._util import system
from fieldcam._util.systemd import BACKUP, load_unit_files
from fieldcam.errors import ExitCode
from fieldcam.storage.store.store import open_store
from fieldcam.storage.sync.state import list_remotes
from fieldcam.types import DataKind
from fieldcam.workflows.syncing import DRIVE_FOLDER, find_drives

pytestmark = pytest.mark.integration


@pytest.fixture
def ports(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Ports:
    return Ports(tmp_path / "media", monkeypatch)


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "one")
    made.walk(11, 12)
    return made


@pytest.fixture
def other(tmp_path: Path) -> Laptop:
    made = Laptop(tmp_path / "two")
    made.walk(21)
    return made


@pytest.mark.parametrize("named", ["", "another"])
@pytest.mark.parametrize("folder", ["", "orchard", "farm/2026/north"])
def test_second_laptop_uses_the_folder_that_the_drive_has(
    ports: Ports, laptop: Laptop, other: Laptop, capsys: Capture, folder: str, named: str
) -> None:
    stick = ports.plug_in("STICK")
    laptop.send(stick / folder)
    (drive,) = find_drives(other.path)
    assert (drive.folder, drive.is_known) == (stick / folder, False)
    run(capsys, "--data", other.path, "sync", stick / named)
    assert not (stick / "another").exists()
    assert images(stick / folder) == images(laptop.path) | images(other.path)


def test_drive_is_one_remote_wherever_it_is_mounted(
    ports: Ports, laptop: Laptop, capsys: Capture
) -> None:
    laptop.send((stick := ports.plug_in("STICK")) / "orchard")
    moved = ports.plug_in("STICK1", ports.unplug(stick)) / "orchard"
    laptop.walk(21)
    assert [(drive.folder, drive.is_known) for drive in find_drives(laptop.path)] == [(moved, True)]
    assert run(capsys, "--data", laptop.path, "sync")[0] == ExitCode.OK
    assert images(moved) == images(laptop.path) and not list(stick.iterdir())
    assert list_remotes(laptop.path) == (str(moved),)


@pytest.mark.parametrize("named", ["", "orchard", DRIVE_FOLDER, "mistyped"])
def test_ingest_takes_every_folder_of_a_drive(
    ports: Ports, laptop: Laptop, other: Laptop, tmp_path: Path, capsys: Capture, named: str
) -> None:
    stick, office = ports.plug_in("STICK"), Office(tmp_path / "office")
    office.admit(laptop, other)
    laptop.send(stick / "orchard")
    office.ingest(stick / "orchard")
    other.send(stick / DRIVE_FOLDER)
    assert find_drives(other.path)[0].folder == stick / "orchard"
    assert run(capsys, "--data", office.path, "office", "ingest", stick / named)[0] == ExitCode.OK
    assert images(office.path) == images(laptop.path) | images(other.path)


def test_ingest_only_names_the_folder_of_another_office(
    ports: Ports, laptop: Laptop, other: Laptop, tmp_path: Path, capsys: Capture
) -> None:
    stick, ours, theirs = ports.plug_in("STICK"), Office(tmp_path / "a"), Office(tmp_path / "b")
    ours.admit(laptop)
    laptop.send(stick / "ours")
    other.send(stick / "theirs")
    theirs.ingest(stick / "theirs")
    for named in (stick, stick / "ours"):
        stderr = run(capsys, "--data", ours.path, "office", "ingest", named)[2]
        assert f"Skipped {stick / 'theirs'}" in stderr
    assert images(ours.path) == images(laptop.path)
    assert len(list(stick.glob("theirs/receipts/*"))) == 1


def test_simulated_and_deleted_folders_are_not_used(
    ports: Ports, laptop: Laptop, other: Laptop, tmp_path: Path, capsys: Capture
) -> None:
    stick = ports.plug_in("STICK")
    with open_store(tmp_path / "demo", DataKind.SIMULATED) as store:
        save(store, raw_pair(simulated=True))
    run(capsys, "--data", tmp_path / "demo", "sync", stick / DRIVE_FOLDER)
    other.send(stick / ".Trash-1000/orchard")
    (drive,) = find_drives(laptop.path)
    assert drive.folder.parent == stick and not drive.folder.exists()


def test_known_drive_comes_first_and_unusable_ones_are_named(
    ports: Ports, laptop: Laptop, monkeypatch: pytest.MonkeyPatch
) -> None:
    broken, _, locked, stick = map(ports.plug_in, ("BROKEN", "EOS_DIGITAL", "LOCKED", "STICK"))
    laptop.send(stick / "orchard")
    list_folder = Path.iterdir
    fail = Mock(side_effect=OSError(errno.EIO, os.strerror(errno.EIO)))
    monkeypatch.setattr(
        Path, "iterdir", lambda path: (fail if path == broken else list_folder)(path)
    )
    monkeypatch.setattr(system, "is_writable", lambda path: path != locked)
    drives = find_drives(laptop.path)
    assert [drive.name for drive in drives] == ["STICK", "EOS_DIGITAL", "BROKEN", "LOCKED"]
    assert "Input/output error" in drives[2].problem and "read-only" in drives[3].problem


def test_drive_with_the_data_folder_is_not_offered(ports: Ports) -> None:
    laptop = Laptop(ports.plug_in("STICK") / "data")
    laptop.walk(11)
    assert not find_drives(laptop.path)


@pytest.mark.parametrize("unit", [BACKUP, "fieldcam-sync.service"])
def test_units_copy_only_to_a_drive_that_was_used_before(
    ports: Ports, laptop: Laptop, other: Laptop, capsys: Capture, unit: str
) -> None:
    root = ports.plug_in("stick")
    (text,) = (file.text for file in load_unit_files() if file.path.name == unit)
    command = text.partition("ExecStart=fieldcam ")[2].partition("\n")[0]
    arguments = shlex.split(command.replace("/media/fieldcam/stick", str(root)))
    run(capsys, "--data", laptop.path, "backup", root / "fieldcam")
    ours = ports.unplug(root)
    laptop.walk(13)

    ports.plug_in("stick")
    run(capsys, "--data", laptop.path, *arguments)
    assert not list(root.iterdir())
    other.send(root / "fieldcam")
    run(capsys, "--data", laptop.path, *arguments)
    assert images(root / "fieldcam") == images(other.path)

    ports.unplug(root)
    ports.plug_in("stick", ours)
    assert run(capsys, "--data", laptop.path, *arguments)[0] == ExitCode.OK
    assert images(root / "fieldcam") == images(laptop.path)


def test_sync_folder_at_the_root_hides_no_other(
    ports: Ports, laptop: Laptop, other: Laptop, tmp_path: Path, capsys: Capture
) -> None:
    stick = ports.plug_in("STICK")
    laptop.send(stick)
    other.send(stick / "orchard")
    office = Office(tmp_path / "office")
    office.admit(laptop, other)
    assert run(capsys, "--data", office.path, "office", "ingest", stick)[0] == ExitCode.OK
    assert images(office.path) == images(laptop.path) | images(other.path)


def test_folder_of_format_1_is_passed_over(
    ports: Ports, laptop: Laptop, tmp_path: Path, capsys: Capture
) -> None:
    stick = ports.plug_in("STICK")
    (stick / "old/log").mkdir(parents=True)
    (stick / "old/log/1.jsonl").write_text("{}")
    (stick / "old/fieldcam-place").write_text(str(uuid4()))
    assert run(capsys, "--data", laptop.path, "sync", stick / "new")[0] == ExitCode.OK
    office = Office(tmp_path / "office")
    office.admit(laptop)
    code, _, err = run(capsys, "--data", office.path, "office", "ingest", stick)
    assert code == ExitCode.OK and "old, which is of fieldcam 0.4.0" in err
    assert images(office.path) == images(laptop.path)


def test_one_sync_repairs_a_drive_whose_files_are_all_empty(
    ports: Ports, laptop: Laptop, capsys: Capture
) -> None:
    folder = ports.plug_in("STICK") / "orchard"
    laptop.send(folder)
    for path in filter(Path.is_file, folder.rglob("*")):
        path.write_bytes(b"")
    laptop.walk(13)
    code, _, err = run(capsys, "--data", laptop.path, "sync")
    assert code != ExitCode.OK and f"`fieldcam sync {folder}`" in err
    assert run(capsys, "--data", laptop.path, "sync", folder)[0] == ExitCode.OK
    assert run(capsys, "verify", folder)[0] == ExitCode.OK


def test_no_export_is_written_where_a_drive_used_to_be(
    ports: Ports, laptop: Laptop, capsys: Capture
) -> None:
    ports.unplug(stick := ports.plug_in("STICK"))
    code, _, err = run(capsys, "--data", laptop.path, "export", "csv", stick / "sizes.csv")
    assert code != ExitCode.OK and "not mounted" in err
    assert not any(stick.iterdir())


@pytest.mark.parametrize("named", ["", "mistyped", DRIVE_FOLDER])
def test_pull_fetches_every_folder_of_a_drive_or_names_it(
    ports: Ports, laptop: Laptop, other: Laptop, tmp_path: Path, capsys: Capture, named: str
) -> None:
    stick, spare = ports.plug_in("STICK"), tmp_path / "spare"
    laptop.send(stick / DRIVE_FOLDER)
    other.send(stick / "safety-copy")
    trust = "--trust", laptop.fingerprint, "--trust", other.fingerprint
    code, _, err = run(capsys, "--data", spare, "sync", stick / named, "--pull", *trust)
    assert code == ExitCode.OK
    if named == DRIVE_FOLDER:
        assert images(spare) == images(laptop.path) and f"Skipped {stick / 'safety-copy'}" in err
        assert "safety-copy" in run(capsys, "--data", spare, "sync", "--pull")[2]
    else:
        assert images(spare) == images(laptop.path) | images(other.path) and "Skipped" not in err
