"""Who is using a data folder: many may write, one alone may tidy up."""

import errno
import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fieldcam.disk.durable import to_storage_error
from fieldcam.errors import StorageError

LOCK_NAME = "in-use.lock"


class FolderLock:
    """A shared lock on a data folder, which can be made exclusive for cleanup.

    The kernel releases it when the process dies.
    """

    def __init__(self, folder: Path) -> None:
        path = folder / LOCK_NAME
        try:
            self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        except OSError as error:
            if error.errno in (errno.EROFS, errno.EACCES, errno.EPERM):
                raise StorageError(
                    f"Cannot write {path}: {error.strerror}.",
                    "Check the data folder's owner and that its disk is not read-only."
                    " `fieldcam follow`, `growth`, `evaluate` and `export` work without"
                    " write access.",
                ) from error
            raise to_storage_error(path, error) from error
        # An exclusive lock is held for seconds at most.
        fcntl.flock(self._descriptor, fcntl.LOCK_SH)

    @contextmanager
    def try_exclusive(self) -> Iterator[bool]:
        """Try to hold the lock exclusively, and yield whether that succeeded."""
        try:
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            acquired = True
        except BlockingIOError:
            acquired = False
        try:
            yield acquired
        finally:
            fcntl.flock(self._descriptor, fcntl.LOCK_SH)

    def close(self) -> None:
        """Release the lock. This is idempotent."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._descriptor = -1
