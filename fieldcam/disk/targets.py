"""Files that a command was told to write; what is wrong with them is found out first."""

import errno
import os
from collections.abc import Iterable
from pathlib import Path

from fieldcam.disk.durable import to_storage_error, write_durably
from fieldcam.errors import InputError, StorageError

_BAD_PATH_ERRNOS = {
    errno.EACCES,
    errno.EISDIR,
    errno.ENAMETOOLONG,
    errno.ENOENT,
    errno.ENOTDIR,
    errno.EPERM,
}
"""Errors that a different path would avoid. All others are disk errors."""


def check_target(path: Path, suffix: str, reason: str) -> None:
    """Raise InputError unless `path` is a valid output file with the given suffix."""
    if path.suffix.lower() != suffix:
        raise InputError(f"{path} must end in {suffix}: {reason}.")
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
            raise InputError(f"{path} is given for two tables.", "Use a separate file for each.")
        seen.add(real)


def check_new_folder(path: Path) -> None:
    """Raise InputError unless `path` is an empty folder or one that can be created."""
    if os.path.lexists(path) and not _is_empty_folder(path):
        raise InputError(f"{path} already exists.", "Choose a new folder name.")
    if not path.absolute().parent.is_dir():
        raise InputError(f"Cannot create {path.name}: the folder {path.parent} does not exist.")
    _check_access(path)


def _check_access(path: Path) -> None:
    if not os.access(path.absolute().parent, os.W_OK | os.X_OK):
        raise InputError(f"Cannot write {path}: {os.strerror(errno.EACCES)}.")


def _is_empty_folder(path: Path) -> bool:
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
    cause = error if isinstance(error, OSError) else error.__cause__
    if isinstance(cause, OSError) and cause.errno in _BAD_PATH_ERRNOS:
        return InputError(f"Cannot write {path}: {cause.strerror}.")
    return to_storage_error(path, error) if isinstance(error, OSError) else error
