"""Files that a command was told to write; what is wrong with them is found out first."""

import errno
import os
from collections.abc import Iterable
from pathlib import Path

from fieldcam.disk.durable import storage_error, write_durably
from fieldcam.errors import BadInput, StorageError

_MISNAMED = {
    errno.EACCES,
    errno.EISDIR,
    errno.ENAMETOOLONG,
    errno.ENOENT,
    errno.ENOTDIR,
    errno.EPERM,
}
"""Errors that a different path would avoid. All others are disk errors."""


def check_target(path: Path, suffix: str, why: str) -> None:
    """Raise InputError unless `path` is a valid output file with the given suffix."""
    if path.suffix.lower() != suffix:
        raise BadInput(f"{path} must end in {suffix}: {why}.")
    if path.is_dir():
        raise BadInput(f"{path} is a folder.")
    if not path.parent.is_dir():
        raise BadInput(f"There is no folder {path.parent} to write {path.name} into.")


def check_new_target(path: Path, suffix: str, why: str) -> None:
    """Raise InputError unless `path` is a valid, writable output file that does not exist."""
    check_target(path, suffix, why)
    if path.exists():
        raise BadInput(f"{path} is there already.", "Name a file that does not exist.")
    _check_access(path)


def check_new_targets(paths: Iterable[Path], suffix: str, why: str) -> None:
    """Raise InputError unless all paths are valid, new and distinct output files."""
    seen: set[str] = set()
    for path in paths:
        check_new_target(path, suffix, why)
        if (real := os.path.realpath(path)) in seen:
            raise BadInput(f"{path} is named for two tables.", "Give each a file of its own.")
        seen.add(real)


def check_new_folder(path: Path) -> None:
    """Raise InputError unless `path` is an empty folder or one that can be created."""
    if os.path.lexists(path) and not _is_empty_folder(path):
        raise BadInput(f"{path} is there already.", "Name a folder that does not exist.")
    if not path.absolute().parent.is_dir():
        raise BadInput(f"There is no folder {path.parent} to make {path.name} in.")
    _check_access(path)


def _check_access(path: Path) -> None:
    if not os.access(path.absolute().parent, os.W_OK | os.X_OK):
        raise BadInput(f"{path} cannot be written: {os.strerror(errno.EACCES)}.")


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
            raise BadInput(f"{path} cannot be written: there is no folder {target.parent}.")
        if target.exists() and not target.is_file():
            target.write_bytes(content)  # Do not replace a pipe or device.
        else:
            write_durably(target, content)
    except (OSError, StorageError) as error:
        raise _unwritable(path, error) from error


def _unwritable(path: Path, error: OSError | StorageError) -> BadInput | StorageError:
    cause = error if isinstance(error, OSError) else error.__cause__
    if isinstance(cause, OSError) and cause.errno in _MISNAMED:
        return BadInput(f"{path} cannot be written: {cause.strerror}.")
    return storage_error(path, error) if isinstance(error, OSError) else error
