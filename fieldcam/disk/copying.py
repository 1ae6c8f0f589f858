"""Files copied so that what lies on the other disk is known, and not what memory holds of it."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import file_digest
from io import FileIO
from pathlib import Path

from fieldcam.disk.durable import atomic_replace

CHUNK_BYTES = 1 << 18


class SourceReadError(OSError):
    """The source of a copy cannot be read. Any other OSError concerns the destination."""


def copy_durably(source: Path, target: Path) -> None:
    """Copy a file atomically and sync it, without following symbolic links.

    The new name is durable once `fsync_folder` has been called on its folder.

    Raises:
        SourceReadError: If the source cannot be read.
        OSError: If the destination cannot be written.
    """
    chunk = memoryview(bytearray(CHUNK_BYTES))
    with atomic_replace(target) as temporary:
        with _translate_source_errors():
            descriptor = os.open(source, os.O_RDONLY | os.O_NOFOLLOW)
        with os.fdopen(descriptor, "rb", buffering=0) as read, temporary.open("wb") as written:
            while size := _read_into(chunk, read):
                written.write(chunk[:size])
            written.flush()
            os.fsync(written.fileno())


def _read_into(chunk: memoryview, stream: FileIO) -> int:
    with _translate_source_errors():
        return stream.readinto(chunk)


@contextmanager
def _translate_source_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise SourceReadError(*error.args) from error


def link_or_copy(source: Path, target: Path) -> None:
    """Hard-link a file if both paths are on the same file system, or else copy it."""
    try:
        with atomic_replace(target) as temporary:
            os.link(source, temporary, follow_symlinks=False)
    except OSError:
        copy_durably(source, target)


def hash_from_disk(path: Path) -> str:
    """Compute a file's SHA-256 from the disk, bypassing the page cache where possible."""
    with path.open("rb") as stream:
        os.posix_fadvise(stream.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return file_digest(stream, "sha256").hexdigest()
