"""Limits on the type, size and parsing cost of untrusted files."""

import os
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from fieldcam._util.limits import CALIBRATION, MIB, FileLimits, read_in_subprocess, read_untrusted
from fieldcam.camera.rig.settings import load_settings
from fieldcam.errors import CalibrationError, FieldcamError, InputError
from fieldcam.storage.store.folder import read_data_kind
from fieldcam.vision.model_registry import find_models

SMALL = FileLimits("note", 10)
HERE = Path(__file__).resolve().parent
TIGHT = FileLimits("note", 10, max_cpu_s=1, max_memory_bytes=100 * MIB)


@pytest.fixture(autouse=True)
def readers_of_this_module(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make this module's readers importable in a subprocess."""
    folders = (HERE.parents[1], HERE.parent, HERE)
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(map(str, folders)))


def test_file_is_read_completely(tmp_path: Path) -> None:
    path = tmp_path / "note"
    path.write_bytes(b"0123456789")
    assert read_untrusted(path, SMALL) == b"0123456789"


def test_oversized_file_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "note"
    path.write_bytes(b"0123456789a")
    with pytest.raises(InputError, match=r"too large to be a note\. The limit is 10 bytes"):
        read_untrusted(path, SMALL)


def test_non_regular_file_is_rejected_immediately(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    cases = {
        Path("/dev/zero"): "pipe or a device",
        pipe: "pipe or a device",
        tmp_path: "is a folder, not a calibration file",
        tmp_path / "none": "does not exist",
        tmp_path / "a\0b": "Cannot read",
        tmp_path / ("n" * 300): "Cannot read",
    }
    for path, sentence in cases.items():
        with pytest.raises(CalibrationError, match=sentence):
            read_untrusted(path, CALIBRATION)


DEEP = "[" * 100_000 + "]" * 100_000


@pytest.mark.parametrize(
    ("name", "content", "read"),
    [
        ("fieldcam-data.json", DEEP, read_data_kind),
        ("manifest.json", DEEP, lambda folder: find_models(None, folder)),
        ("camera.toml", ".".join("a" * 20_000) + " = 1", load_settings),
    ],
    ids=["marker", "manifest", "settings"],
)
def test_deeply_nested_file_is_refused(
    tmp_path: Path, name: str, content: str, read: Callable[[Path], object]
) -> None:
    (tmp_path / name).write_text(content)
    with pytest.raises(FieldcamError, match=f"{name}.*(Stack overflow|too large)"):
        read(tmp_path)


def length_of(path: Path) -> int:
    sys.stdout.write("what a library prints is no answer")
    sys.stdout.flush()
    return len(path.read_bytes())


def refuses(path: Path) -> int:
    raise InputError(f"{path.name} is none.", "Give another.")


def never_ends(path: Path) -> int:
    while True:
        pass


def hoards(path: Path) -> int:
    return len(b"x" * (200 * MIB))


def breaks(path: Path) -> int:
    os.abort()


@pytest.mark.integration
def test_subprocess_returns_the_readers_result(tmp_path: Path) -> None:
    path = tmp_path / "note"
    path.write_bytes(b"12345")
    assert read_in_subprocess(length_of, path, SMALL) == 5
    with pytest.raises(InputError) as caught:
        read_in_subprocess(refuses, path, SMALL)
    assert (caught.value.message, caught.value.hint) == ("note is none.", "Give another.")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("reader", "sentence"),
    [
        (never_ends, "too long to read"),
        (hoards, "too large to be"),
        (breaks, "corrupted: the parser crashed"),
    ],
)
def test_reader_that_exceeds_its_limits_is_killed(
    reader: Callable[[Path], int], sentence: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Only the CPU limit may end the reader: the wall-clock limit depends on machine load.
    monkeypatch.setattr("fieldcam._util.limits.WAIT_PER_CPU_S", 300)
    with pytest.raises(InputError, match=sentence):
        read_in_subprocess(reader, tmp_path / "note", TIGHT)


@pytest.mark.integration
def test_module_next_to_the_file_is_not_imported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pickle.py").write_text("raise SystemExit(9)")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "note").write_bytes(b"1")
    assert read_in_subprocess(length_of, Path("note"), SMALL) == 1
