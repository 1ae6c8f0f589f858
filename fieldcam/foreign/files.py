"""Reads a file from elsewhere, no further than its kind may be long."""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from fieldcam.foreign.bounds import FileLimits


def read_untrusted(path: Path, limits: FileLimits) -> bytes:
    """Read a whole file, raising the limits' error if it is missing, unreadable or too large."""
    with open_untrusted(path, limits) as file:
        content = file.read(limits.max_bytes + 1)
    if len(content) > limits.max_bytes:
        raise make_size_error(str(path), limits)
    return content


@contextmanager
def open_untrusted(path: Path, limits: FileLimits) -> Iterator[BinaryIO]:
    """Open a regular file for reading, with the same checks as `read_untrusted`.

    Pipes and devices are rejected because they may block or never end.
    """
    try:
        # Without O_NONBLOCK, opening a pipe blocks until there is a writer.
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        with open(descriptor, "rb") as file:  # noqa: PTH123 (it is a descriptor)
            status = os.fstat(descriptor)
            _check_regular_file(path, status.st_mode, limits)
            if status.st_size > limits.max_bytes:
                raise make_size_error(str(path), limits)
            yield file
    except FileNotFoundError as error:
        raise limits.make_error(f"The {limits.name} {path} does not exist.") from error
    except IsADirectoryError as error:
        raise _make_folder_error(path, limits) from error
    except OSError as error:
        raise limits.make_error(f"Cannot read {path}: {error.strerror}.") from error
    except ValueError as error:  # The path contains a NUL.
        raise limits.make_error(f"Cannot read {path}: {error}.") from error


def make_size_error(name: str, limits: FileLimits) -> Exception:
    """Return the error for a file that exceeds its size limit, such as while unpacking."""
    return limits.make_error(f"{name} is too large for {limits.name_with_article}.")


def _check_regular_file(path: Path, mode: int, limits: FileLimits) -> None:
    if stat.S_ISDIR(mode):
        raise _make_folder_error(path, limits)
    if not stat.S_ISREG(mode):
        raise limits.make_error(
            f"{path} is a pipe or a device, not a file.", "Save it as a regular file."
        )


def _make_folder_error(path: Path, limits: FileLimits) -> Exception:
    return limits.make_error(f"{path} is a folder, not {limits.name_with_article}.")
