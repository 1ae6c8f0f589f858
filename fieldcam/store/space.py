"""Room on the disk: asked for before a capture, and a reserve for the last rows."""

import os
from contextlib import suppress
from pathlib import Path

from fieldcam.disk.durable import to_storage_error
from fieldcam.errors import StorageFullError

NEEDED_BYTES = 64 << 20
"""The free space required to start a capture, enough for about ten with results."""
RESERVE_BYTES = 8 << 20
RESERVE_NAME = "reserve.bin"


class DiskSpace:
    """The free space of a data folder, with a reserve file for writing rows on a full disk."""

    def __init__(
        self, folder: Path, needed: int = NEEDED_BYTES, reserve: int = RESERVE_BYTES
    ) -> None:
        self._folder = folder
        self._needed = needed
        self._reserve_bytes = reserve
        self._reserve = folder / RESERVE_NAME

    @property
    def free_bytes(self) -> int:
        """The space available to an unprivileged process."""
        found = os.statvfs(self._folder)
        return found.f_bavail * found.f_frsize

    @property
    def reserve_bytes(self) -> int:
        """The current size of the reserve file."""
        try:
            return self._reserve.stat().st_size
        except OSError:
            return 0

    def captures_left(self, bytes_each: float) -> int:
        """Return how many more captures fit."""
        return max(0, int((self.free_bytes - self._needed) // bytes_each) + 1)

    def check(self) -> None:
        """Raise StorageFullError if there is too little space for a capture."""
        found = os.statvfs(self._folder)
        free = found.f_bavail * found.f_frsize
        out_of_inodes = found.f_files > 0 and found.f_favail == 0
        if free < self._needed or out_of_inodes:
            raise StorageFullError(
                f"Only {free / 1e6:.0f} MB is free for {self._folder}.",
                "Free some space before taking the next photo.",
            )

    def ensure_reserve(self) -> bool:
        """Create the reserve file if there is space, and return whether it exists."""
        if self._reserve.exists():
            return True
        if self.free_bytes < self._needed + self._reserve_bytes:
            return False
        try:
            self._allocate()
        except FileExistsError:
            return True  # Another process created it.
        except OSError as error:
            with suppress(OSError):
                self._reserve.unlink(missing_ok=True)
            found = to_storage_error(self._reserve, error)
            if isinstance(found, StorageFullError):
                return False
            raise found from error
        return True

    def release(self) -> bool:
        """Delete the reserve file, and return whether there was one."""
        try:
            self._reserve.unlink()
        except OSError:
            return False
        return True

    def _allocate(self) -> None:
        descriptor = os.open(self._reserve, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644)
        try:
            os.posix_fallocate(descriptor, 0, self._reserve_bytes)
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
