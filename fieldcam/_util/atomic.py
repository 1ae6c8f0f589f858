"""Atomic, durable file writes and copies, and checks of output paths.

After a crash at any moment, a file is either complete under its name or absent.
"""

import errno
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from hashlib import file_digest
from io import FileIO
from pathlib import Path
from shutil import rmtree
from uuid import uuid4

from fieldcam._util import system
from fieldcam._util.limits import IN_USE_HINT
from fieldcam.errors import InputError, StorageError, StorageFullError

TEMP_FILE_GLOB = f".{'[0-9a-f]' * 32}.part"
"""The glob pattern of temporary files left by a killed writer."""
_DISK_FULL_ERRNOS = (errno.ENOSPC, errno.EDQUOT)
_OBSTACLES = {
    errno.EEXIST: "a file",
    errno.ENOTDIR: "a file",
    errno.EISDIR: "a folder",
    errno.ENOTEMPTY: "a folder",
}
UNPLUGGED_HINT = "If the disk was unplugged, reconnect it. Otherwise it may be damaged."
_HINTS = {
    errno.EROFS: "The disk is read-only. It may have a write-protect switch or be damaged.",
    **dict.fromkeys((errno.ENOENT, errno.EIO, errno.ENODEV, errno.ENXIO), UNPLUGGED_HINT),
}
CHUNK_BYTES = 1 << 18
_BAD_PATH_ERRNOS = {
    errno.EACCES,
    errno.EISDIR,
    errno.ENAMETOOLONG,
    errno.ENOENT,
    errno.ENOTDIR,
    errno.EPERM,
}
"""Errors that a different path would avoid. All others are disk errors."""


def write_durably(path: Path, content: bytes, mode: int = 0o666) -> None:
    """Write a file atomically and durably, creating its folder if necessary.

    Writes a temporary file, syncs it, renames it, and syncs it again and then the folder. `mode`
    holds the file's permissions, before the umask.
    """
    with translate_disk_errors(path):
        make_folder(path.parent)
        with atomic_replace(path) as temporary:
            _write_and_sync(temporary, content, mode)
        system.flush_folder(path.parent)


@contextmanager
def atomic_replace(path: Path) -> Iterator[Path]:
    """Yield a temporary path that replaces `path` on success and is removed on failure."""
    temporary = make_temp_path(path)
    try:
        yield temporary
        system.rename(temporary, path)
    finally:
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
            for path in (temporary, *temporary.rglob("*/")):
                system.flush_folder(path)
            system.rename(temporary, folder)
            system.flush_folder(folder.parent)
    finally:
        rmtree(temporary, ignore_errors=True)


@contextmanager
def translate_disk_errors(path: Path) -> Iterator[None]:
    """Convert an OSError raised while writing `path` to a StorageError."""
    try:
        yield
    except OSError as error:
        raise to_storage_error(path, error) from error


def _write_and_sync(path: Path, content: bytes, mode: int = 0o666) -> None:
    """Write a file and flush it to disk with fsync."""
    with open(path, "wb", opener=partial(os.open, mode=mode)) as stream:
        stream.write(content)
        stream.flush()
        system.flush_file(stream.fileno())


def make_folder(*folders: Path) -> None:
    """Create folders and their parents durably.

    Passing several folders at once syncs each parent only once.
    """
    wanted = {path for folder in folders for path in (folder, *folder.parents)}
    missing = sorted(path for path in wanted if not path.exists())
    for path in missing:
        path.mkdir(exist_ok=True)
    for parent in {path.parent for path in missing}:
        system.flush_folder(parent)


def to_storage_error(path: Path, error: OSError) -> StorageError:
    """Return the StorageError that describes an OSError from writing `path`."""
    if error.errno in _DISK_FULL_ERRNOS:
        return StorageFullError(
            f"There is not enough disk space to write {path}.", "Free some space and try again."
        )
    if problem := system.find_name_problem(path):
        return StorageError(f"Cannot write {path}. {problem}", "Choose another name or folder.")
    if error.errno in _OBSTACLES:
        return StorageError(
            f"Cannot write {path}: {_OBSTACLES[error.errno]} is in the way.",
            "Move it, or choose another path.",
        )
    reason = error.strerror or str(error)
    hint = _HINTS.get(error.errno or 0, "Check the folder's permissions.")
    return StorageError(f"Cannot write {path}: {reason}.", hint)


class SourceReadError(OSError):
    """The source of a copy cannot be read. Any other OSError concerns the destination."""


def copy_durably(source: Path, target: Path) -> None:
    """Copy a file atomically and sync it, without following symbolic links.

    The new name is durable once `flush_folder` has been called on its folder.

    Raises:
        SourceReadError: If the source cannot be read.
        OSError: If the destination cannot be written.
    """
    chunk = memoryview(bytearray(CHUNK_BYTES))
    with atomic_replace(target) as temporary:
        with _translate_source_errors():
            descriptor = system.open_descriptor(source, follow_links=False)
        with os.fdopen(descriptor, "rb", buffering=0) as read, temporary.open("wb") as written:
            while size := _read_into(chunk, read):
                written.write(chunk[:size])
            written.flush()
            system.flush_file(written.fileno())


def _read_into(chunk: memoryview, stream: FileIO) -> int:
    with _translate_source_errors():
        return stream.readinto(chunk)


@contextmanager
def _translate_source_errors() -> Iterator[None]:
    """Convert an OSError inside the `with` block to SourceReadError."""
    try:
        yield
    except OSError as error:
        raise SourceReadError(*error.args) from error


def hash_from_disk(path: Path) -> str:
    """Compute a file's SHA-256 from the disk, bypassing the page cache where possible."""
    with path.open("rb") as stream:
        system.drop_cached_pages(stream.fileno())
        return file_digest(stream, "sha256").hexdigest()


def check_target(path: Path, suffix: str, reason: str) -> None:
    """Raise InputError unless `path` is a valid output file with the given suffix.

    `reason` explains in the error message why the suffix is required.
    """
    if path.suffix.lower() != suffix:
        raise InputError(f"{path} must end in {suffix}: {reason}.")
    _check_path(path)
    if path.is_dir():
        raise InputError(f"{path} is a folder.")
    if not path.parent.is_dir():
        raise InputError(f"Cannot write {path.name}: the folder {path.parent} does not exist.")


def check_new_target(path: Path, suffix: str, reason: str) -> None:
    """Raise InputError unless `path` is a valid, writable output file that does not exist."""
    check_target(path, suffix, reason)
    if path.exists():
        raise InputError(f"{path} already exists.", "Choose a new file name.")
    _check_access(path)


def check_new_targets(paths: Iterable[Path], suffix: str, reason: str) -> None:
    """Raise InputError unless all paths are valid, new and distinct output files."""
    seen: set[str] = set()
    for path in paths:
        check_new_target(path, suffix, reason)
        if (real := os.path.realpath(path)) in seen:
            raise InputError(
                f"{path} was specified for two tables.", "Use a separate file for each."
            )
        seen.add(real)


def check_new_folder(path: Path) -> None:
    """Raise InputError unless `path` is an empty folder or one that can be created."""
    _check_path(path)
    if os.path.lexists(path) and not _is_empty_folder(path):
        raise InputError(f"{path} already exists.", "Choose a new folder name.")
    if not path.absolute().parent.is_dir():
        raise InputError(f"Cannot create {path.name}: the folder {path.parent} does not exist.")
    _check_access(path)


def _check_path(path: Path) -> None:
    """Raise InputError where a drive used to be, or for a name that Windows reserves."""
    if system.is_on_absent_drive(path.absolute().parent):
        raise InputError(f"{path} is on a drive that is not mounted.", "Plug in or mount it.")
    if problem := system.find_name_problem(path):
        raise InputError(f"Cannot write {path}. {problem}", "Choose another name or folder.")


def _check_access(path: Path) -> None:
    if not os.access(path.absolute().parent, os.W_OK | os.X_OK):
        raise InputError(f"Cannot write {path}: {os.strerror(errno.EACCES)}.")


def _is_empty_folder(path: Path) -> bool:
    """Return whether a path is a readable, empty folder and not a symbolic link."""
    try:
        return not path.is_symlink() and not any(path.iterdir())
    except OSError:  # A file or an unreadable folder.
        return False


def write_target(path: Path, content: bytes) -> None:
    """Write an output file, replacing an existing one atomically.

    Raises:
        InputError: If the path is invalid.
        StorageError: If the disk fails.
    """
    _check_path(path)
    try:
        target = Path(os.path.realpath(path))
        if not target.parent.is_dir():
            raise InputError(f"Cannot write {path}: the folder {target.parent} does not exist.")
        if target.exists() and not target.is_file():
            target.write_bytes(content)  # Do not replace a pipe or device.
        else:
            write_durably(target, content)
    except (OSError, StorageError) as error:
        raise _make_write_error(path, error) from error


def _make_write_error(path: Path, error: OSError | StorageError) -> InputError | StorageError:
    """Return an InputError if a write failed due to a bad path, or else a StorageError."""
    cause = error if isinstance(error, OSError) else error.__cause__
    if isinstance(cause, OSError) and cause.errno in _BAD_PATH_ERRNOS:
        hint = IN_USE_HINT if isinstance(cause, PermissionError) and os.path.lexists(path) else ""
        return InputError(f"Cannot write {path}: {cause.strerror}.", hint)
    return to_storage_error(path, error) if isinstance(error, OSError) else error
