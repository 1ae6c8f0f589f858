"""Output files are written completely or left unchanged."""

import errno
import os
import stat
import threading
from pathlib import Path

import pytest

from fieldcam._util.atomic import write_target
from fieldcam.errors import ExitCode, FieldcamError, InputError, StorageError, StorageFullError


def fail_with(monkeypatch: pytest.MonkeyPatch, number: int) -> None:
    """Make every file write fail at the point where it is flushed to disk."""

    def fail(descriptor: int) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(os, "fsync", fail)


@pytest.mark.parametrize("before", [None, b"old"])
@pytest.mark.parametrize(
    ("number", "error"),
    [
        (errno.ENOSPC, StorageFullError),
        (errno.EDQUOT, StorageFullError),
        (errno.EFBIG, StorageError),
        (errno.EIO, StorageError),
        (errno.EROFS, StorageError),
        (errno.EACCES, InputError),
    ],
)
def test_failed_write_keeps_the_old_file(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    number: int,
    error: type[FieldcamError],
    before: bytes | None,
) -> None:
    path = tmp_path / "out.csv"
    if before is not None:
        path.write_bytes(before)
    fail_with(monkeypatch, number)
    with pytest.raises(error) as raised:
        write_target(path, b"new")
    full = number in (errno.ENOSPC, errno.EDQUOT)
    assert (
        raised.value.exit_code == (ExitCode.BAD_INPUT if error is InputError else ExitCode.STORAGE)
        and ("not enough disk space" in str(raised.value)) is full
    )
    left = {each.name: each.read_bytes() for each in tmp_path.iterdir()}
    assert left == ({} if before is None else {"out.csv": before})


def test_missing_folder_is_not_created(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="does not exist"):
        write_target(tmp_path / "missing/out.csv", b"new")
    assert list(tmp_path.iterdir()) == []


def test_symlink_is_preserved(tmp_path: Path) -> None:
    (tmp_path / "real.csv").write_bytes(b"old")
    (tmp_path / "link.csv").symlink_to("real.csv")
    write_target(tmp_path / "link.csv", b"new")
    assert (tmp_path / "link.csv").is_symlink()
    assert (tmp_path / "real.csv").read_bytes() == b"new"


def test_named_pipe_is_preserved(tmp_path: Path) -> None:
    pipe, listener = tmp_path / "out.csv", []
    os.mkfifo(pipe)
    reader = threading.Thread(target=lambda: listener.append(pipe.read_bytes()))
    reader.start()
    write_target(pipe, b"new")
    reader.join(timeout=60)
    assert listener == [b"new"] and stat.S_ISFIFO(pipe.stat().st_mode)


def test_the_longest_name_can_be_written(tmp_path: Path) -> None:
    write_target(tmp_path / f"{'x' * 251}.csv", b"new")
    with pytest.raises(InputError, match="too long"):
        write_target(tmp_path / f"{'x' * 252}.csv", b"new")


def test_network_drive_without_directory_fsync_works(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    sync = os.fsync

    def only_files(descriptor: int) -> None:
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
        sync(descriptor)

    monkeypatch.setattr(os, "fsync", only_files)
    write_target(tmp_path / "out.csv", b"new")
    assert (tmp_path / "out.csv").read_bytes() == b"new"
