"""Reads a file from elsewhere, no further than its kind may be long."""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from fieldcam.foreign.bounds import Bound


def read_foreign(path: Path, bound: Bound) -> bytes:
    """Read a whole file, raising the limits' error if it is missing, unreadable or too large."""
    with open_foreign(path, bound) as file:
        content = file.read(bound.most_bytes + 1)
    if len(content) > bound.most_bytes:
        raise too_large(str(path), bound)
    return content


@contextmanager
def open_foreign(path: Path, bound: Bound) -> Iterator[BinaryIO]:
    """Open a regular file for reading, with the same checks as `read_untrusted`.

    Pipes and devices are rejected because they may block or never end.
    """
    try:
        # Without O_NONBLOCK, opening a pipe blocks until there is a writer.
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        with open(descriptor, "rb") as file:  # noqa: PTH123 (it is a descriptor)
            found = os.fstat(descriptor)
            _check_kind(path, found.st_mode, bound)
            if found.st_size > bound.most_bytes:
                raise too_large(str(path), bound)
            yield file
    except FileNotFoundError as error:
        raise bound.refuse(f"The {bound.what} {path} does not exist.") from error
    except IsADirectoryError as error:
        raise _no_folder(path, bound) from error
    except OSError as error:
        raise bound.refuse(f"Cannot read {path}: {error.strerror}.") from error
    except ValueError as error:  # The path contains a NUL.
        raise bound.refuse(f"Cannot read {path}: {error}.") from error


def too_large(name: str, bound: Bound) -> Exception:
    """Return the error for a file that exceeds its size limit, such as while unpacking."""
    return bound.refuse(f"{name} is too large for {bound.one}.")


def _check_kind(path: Path, mode: int, bound: Bound) -> None:
    if stat.S_ISDIR(mode):
        raise _no_folder(path, bound)
    if not stat.S_ISREG(mode):
        raise bound.refuse(
            f"{path} is a pipe or a device, not a file.", "Save it as a regular file."
        )


def _no_folder(path: Path, bound: Bound) -> Exception:
    return bound.refuse(f"{path} is a folder, not {bound.one}.")
