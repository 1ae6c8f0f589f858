"""`fieldcam verify` reports missing and changed files and entries, and writes nothing."""

import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from support.walks.stored import (
    SteppingClock,
    StoredWalk,
    delete_database,
    flip_a_bit,
    raw_pair,
    read_files,
    small_store,
    tamper,
)

from fieldcam.errors import ExitCode
from fieldcam.storage.store.folder import DATABASE_NAME, LOG_NAME, MARKER_NAME
from fieldcam.storage.store.recovery import verify_folder
from fieldcam.storage.store.store import open_read_only
from fieldcam.ui.cli.main import main

Capture = pytest.CaptureFixture[str]


@pytest.fixture(scope="module")
def sound(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("sound")
    with small_store(folder, SteppingClock()) as store:
        walk = StoredWalk(store)
        for tag in (11, 12, 21):
            walk.accept(walk.visit(), tag)
        calibration = store.save_calibration(b"a calibration")
        store.save(raw_pair(90), visit=walk.visit(), tag_expected=22, calibration=calibration)
    return folder


@pytest.fixture
def folder(sound: Path, tmp_path: Path) -> Path:
    return shutil.copytree(sound, tmp_path / "data")


def file_of(folder: Path, suffix: str) -> Path:
    """Return the file with this suffix that the last capture has, or the last result."""
    with open_read_only(folder) as store:
        names = (each.name for each in store.journal.list_files())
        return store.objects.path(next(name for name in names if name.endswith(suffix)))


FAULTS: dict[str, tuple[Callable[[Path], object], str]] = {
    "an image is gone": (lambda f: file_of(f, ".pgm").unlink(), r"missing: .*pgm \(tag 22"),
    "an image is changed": (lambda f: flip_a_bit(file_of(f, ".pgm")), r"changed: .*pgm \(tag 22"),
    "a calibration is changed": (lambda f: flip_a_bit(file_of(f, ".yml")), "changed: .*yml"),
    "a result is gone": (lambda f: file_of(f, ".json").unlink(), r"missing: .*json \(tag 21"),
    "a result is changed": (lambda f: flip_a_bit(file_of(f, ".json")), "changed: .*json"),
    "a capture is of another tag": (
        lambda f: tamper(f, """UPDATE journal SET entry = replace(entry, 'ted":22', 'ted":7')"""),
        "Record .* does not match its checksum",
    ),
    "a decision is gone": (
        lambda f: tamper(f, "DELETE FROM journal WHERE kind = 'Kept'"),
        "has lost 3 records",
    ),
    "a line is changed": (lambda f: flip_a_bit(f / LOG_NAME), "lacks 1 record"),
    "the database is gone": (delete_database, "is missing"),
    "the database is torn": (
        lambda f: (f / DATABASE_NAME).write_bytes((f / DATABASE_NAME).read_bytes()[:20_000]),
        "The database .* is corrupted",
    ),
}


@pytest.mark.parametrize(("harm", "expected"), FAULTS.values(), ids=FAULTS)
def test_each_fault_is_reported_and_not_repaired(
    folder: Path, capsys: Capture, harm: Callable[[Path], object], expected: str
) -> None:
    harm(folder)
    before = read_files(folder)
    assert main(["--data", str(folder), "verify"]) == ExitCode.STORAGE
    out, err = capsys.readouterr()
    assert re.search(expected, out), out
    assert f"Verification of {folder} failed" in err
    assert read_files(folder) == before


def test_intact_folder_is_reported_as_intact(folder: Path, capsys: Capture) -> None:
    before = read_files(folder)
    assert main(["--data", str(folder), "verify", "--json"]) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    assert document["ok"] and document["files"] == 12 and document["rows"] > 10
    assert (document["problems"], document["sentences"]) == ([], [])
    assert read_files(folder) == before


def test_missing_marker_is_reported(folder: Path, capsys: Capture) -> None:
    (folder / MARKER_NAME).unlink()
    assert main(["--data", str(folder), "verify"]) == ExitCode.STORAGE
    assert MARKER_NAME in capsys.readouterr().err


@pytest.mark.parametrize("left", [("-wal",), ("-wal", "-shm")])
def test_rows_only_in_wal_are_counted(tmp_path: Path, left: tuple[str, ...]) -> None:
    """This is the state after a crash, and in a copy made then."""
    with small_store(tmp_path / "data") as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        others = {"-wal", "-shm"} - set(left)
        ignored = shutil.ignore_patterns(*(f"*{end}" for end in others))
        crashed = shutil.copytree(tmp_path / "data", tmp_path / "crashed", ignore=ignored)
    before = read_files(crashed)
    found = verify_folder(crashed)
    assert found.is_ok and found.entries > 5
    assert read_files(crashed) == before


def test_a_folder_in_use_is_checked_too(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        assert verify_folder(tmp_path).is_ok
        walk.accept(walk.visit(), 12)
        assert verify_folder(tmp_path).is_ok
