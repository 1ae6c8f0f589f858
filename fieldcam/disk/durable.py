"""Atomic, durable file writes and copies, and checks of output paths.

After a crash at any moment, a file is either complete under its name or absent.
"""

import errno
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from shutil import rmtree
from uuid import uuid4

from fieldcam.errors import StorageError, StorageFullError

TEMP_FILE_GLOB = ".*.part"
"""The glob pattern of temporary files left by a killed writer."""
_DISK_FULL_ERRNOS = (errno.ENOSPC, errno.EDQUOT)
_OBSTACLES = {
    errno.EEXIST: "a file",
    errno.ENOTDIR: "a file",
    errno.EISDIR: "a folder",
    errno.ENOTEMPTY: "a folder",
}
_UNPLUGGED_HINT = "If the disk was unplugged, reconnect it. Otherwise it may be damaged."
_HINTS = {
    errno.EROFS: "The disk is read-only. It may have a write-protect switch or be damaged.",
    errno.ENOENT: _UNPLUGGED_HINT,
    errno.EIO: _UNPLUGGED_HINT,
    errno.ENODEV: _UNPLUGGED_HINT,
    errno.ENXIO: _UNPLUGGED_HINT,
}
_NO_FOLDER_SYNC = (errno.EINVAL, errno.ENOTSUP)


def write_durably(path: Path, content: bytes) -> None:
    """Write a file atomically and durably, creating its folder if necessary.

    Writes a temporary file, syncs it, renames it and syncs the folder.
    """
    with translate_disk_errors(path):
        make_folder(path.parent)
        with atomic_replace(path) as temporary:
            _write_and_sync(temporary, content)
        fsync_folder(path.parent)


@contextmanager
def atomic_replace(path: Path) -> Iterator[Path]:
    """Yield a temporary path that replaces `path` on success and is removed on failure."""
    temporary = make_temp_path(path)
    try:
        yield temporary
        temporary.replace(path)
    finally:
        # If both names are hard links to the same file, the rename leaves both in place.
        with suppress(OSError):
            temporary.unlink(missing_ok=True)


def make_temp_path(path: Path) -> Path:
    """Return a new temporary path in the same folder, short enough for any file system."""
    return path.with_name(f".{uuid4().hex}.part")


def write_folder_durably(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write a new folder so that a crash leaves all of its files or none.

    The folder must not exist yet.
    """
    with atomic_folder(folder) as write:
        for name, content in files.items():
            write(name, content)


@contextmanager
def atomic_folder(folder: Path) -> Iterator[Callable[[str, bytes], None]]:
    """Create a folder atomically, yielding a function that writes one file into it.

    File names may include subfolders. An error or Ctrl+C leaves nothing behind.
    """
    temporary = make_temp_path(folder)

    def write(name: str, content: bytes) -> None:
        with translate_disk_errors(folder):
            make_folder((temporary / name).parent)
            _write_and_sync(temporary / name, content)

    try:
        with translate_disk_errors(folder):
            make_folder(temporary)
        yield write
        with translate_disk_errors(folder):
            for each in (temporary, *temporary.rglob("*/")):
                fsync_folder(each)
            temporary.rename(folder)
            fsync_folder(folder.parent)
    finally:
        rmtree(temporary, ignore_errors=True)


@contextmanager
def translate_disk_errors(path: Path) -> Iterator[None]:
    """Convert an OSError raised while writing `path` to a StorageError."""
    try:
        yield
    except OSError as error:
        raise to_storage_error(path, error) from error


def _write_and_sync(path: Path, content: bytes) -> None:
    with path.open("wb") as stream:
        stream.write(content)
        stream.flush()
        os.fsync(stream.fileno())


def make_folder(*folders: Path) -> None:
    """Create folders and their parents durably.

    Passing several folders at once syncs each parent only once.
    """
    wanted = {each for folder in folders for each in (folder, *folder.parents)}
    missing = sorted(each for each in wanted if not each.exists())
    for each in missing:
        each.mkdir(exist_ok=True)
    for parent in {each.parent for each in missing}:
        fsync_folder(parent)


def to_storage_error(path: Path, error: OSError) -> StorageError:
    """Return the StorageError that describes an OSError from writing `path`."""
    if error.errno in _DISK_FULL_ERRNOS:
        return StorageFullError(
            f"There is not enough disk space to write {path}.", "Free some space and try again."
        )
    if error.errno in _OBSTACLES:
        return StorageError(
            f"Cannot write {path}: {_OBSTACLES[error.errno]} is in the way.",
            "Move it, or choose another path.",
        )
    reason = error.strerror or str(error)
    hint = _HINTS.get(error.errno or 0, "Check the folder's permissions.")
    return StorageError(f"Cannot write {path}: {reason}.", hint)


def fsync_folder(folder: Path) -> None:
    """Flush a folder's entries to disk."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        # Some network file systems do not support syncing a folder.
        if error.errno not in _NO_FOLDER_SYNC:
            raise
    finally:
        os.close(descriptor)
