"""`fieldcam verify` reports missing, changed and extra files, and writes nothing."""

import json
import re
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from support.walks.stored import SteppingClock, StoredWalk, raw_pair, small_store

from fieldcam.cli.main import main
from fieldcam.errors import ExitCode
from fieldcam.store.folder import DATABASE_NAME, MARKER_NAME, SIDECAR_SUFFIX, Objects
from fieldcam.store.recovery.verify import verify_folder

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


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def file_of(folder: Path, suffix: str) -> Path:
    """Pick a file other than the first, because the first sidecar marks when sidecars began."""
    return max(folder.rglob(f"*{suffix}"), key=lambda path: (path.stat().st_mtime_ns, path.name))


def corrupt_file(file: Path) -> None:
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)


def run(folder: Path, *statements: str) -> None:
    """Change the database directly, bypassing the triggers, as a bad disk or program would."""
    with closing(sqlite3.connect(folder / DATABASE_NAME)) as database:
        for (name,) in database.execute("SELECT name FROM sqlite_schema WHERE type = 'trigger'"):
            database.execute(f"DROP TRIGGER {name}")
        for statement in statements:
            assert database.execute(statement).rowcount == 1
        database.commit()
        database.execute("PRAGMA journal_mode=DELETE")


LAST = "SELECT id FROM entry WHERE kind = '{}' ORDER BY logical_time DESC LIMIT 1"
LAST_CAPTURE = LAST.format("capture")
FAULTS: dict[str, tuple[Callable[[Path], object], str]] = {
    "an image is gone": (lambda f: file_of(f, ".pgm").unlink(), r"missing: .*pgm \(tag 22"),
    "an image is changed": (
        lambda f: corrupt_file(file_of(f, ".pgm")),
        r"changed: .*pgm \(tag 22",
    ),
    "a calibration is changed": (
        lambda f: corrupt_file(file_of(f, ".yml")),
        r"changed: .*yml \(a calibration\)",
    ),
    "an image that no row names": (
        lambda f: Objects(f).save(b"an image", ".pgm"),
        r"extra: .*pgm \(no photo\)",
    ),
    "images where none belong": (
        lambda f: shutil.copytree(f / "objects", f / "objects/copy"),
        r"extra: .*pgm \(no photo\)",
    ),
    "a file of somebody else": (
        lambda f: (f / "objects/notes.txt").write_text("mine"),
        r"extra: notes.txt \(no photo\)",
    ),
    "facts are gone": (
        lambda f: file_of(f, SIDECAR_SUFFIX).unlink(),
        r"missing: sidecar \(.json\) \(tag 22",
    ),
    "facts are changed": (lambda f: corrupt_file(file_of(f, SIDECAR_SUFFIX)), "changed: .*json"),
    "a size is another one": (
        lambda f: run(f, f"UPDATE result SET sizes = '[]' WHERE id = ({LAST.format('result')})"),
        "The result for tag 21 on .*, view 1 is corrupted",
    ),
    "a capture is of another tag": (
        lambda f: run(f, f"UPDATE capture SET tag_expected = 7 WHERE id = ({LAST_CAPTURE})"),
        "The record for tag 7 on .* is corrupted",
    ),
    "a decision is gone": (
        lambda f: run(f, f"DELETE FROM decision WHERE id = ({LAST.format('decision')})"),
        "The table decision is missing 1 row",
    ),
    "the database is gone": (
        lambda f: (f / DATABASE_NAME).unlink(),
        "contains 4 photos but no database",
    ),
    "the database is torn": (
        lambda f: (f / DATABASE_NAME).write_bytes((f / DATABASE_NAME).read_bytes()[:100_000]),
        "The database .* is corrupted",
    ),
}


@pytest.mark.parametrize(("harm", "expected"), FAULTS.values(), ids=FAULTS)
def test_each_fault_is_reported_and_not_repaired(
    folder: Path, capsys: Capture, harm: Callable[[Path], object], expected: str
) -> None:
    harm(folder)
    before = contents(folder)
    assert main(["--data", str(folder), "verify"]) == ExitCode.STORAGE
    out, err = capsys.readouterr()
    assert re.search(expected, out), out
    assert f"Verification of {folder} failed" in err
    assert contents(folder) == before


def test_intact_folder_is_reported_as_intact(folder: Path, capsys: Capture) -> None:
    before = contents(folder)
    assert main(["--data", str(folder), "verify", "--json"]) == ExitCode.OK
    document = json.loads(capsys.readouterr().out)
    assert document["ok"] and document["files"] == 13 and document["rows"] > 10
    assert (document["problems"], document["sentences"]) == ([], [])
    assert contents(folder) == before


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
    before = contents(crashed)
    found = verify_folder(crashed)
    assert found.is_ok and found.rows > 5
    assert contents(crashed) == before


def test_a_folder_in_use_is_checked_too(tmp_path: Path) -> None:
    with small_store(tmp_path) as store:
        walk = StoredWalk(store)
        walk.accept(walk.visit(), 11)
        assert verify_folder(tmp_path).is_ok
        walk.accept(walk.visit(), 12)
        assert verify_folder(tmp_path).is_ok
