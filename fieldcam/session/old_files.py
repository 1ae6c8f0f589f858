"""Looks at all stored images once while the app runs: a start has no time for old ones.

In a thread of its own, which takes its time: a few files a second, so that neither a key
nor the analysis waits for it.
"""

import threading
from contextlib import closing
from pathlib import Path

from fieldcam.disk.defects import as_fieldcam_error
from fieldcam.errors import StorageError
from fieldcam.store.connection import connect_read_only
from fieldcam.store.folder import database_in
from fieldcam.store.objects import Objects
from fieldcam.store.recovery.integrity import FileProblem, rehash_old
from fieldcam.store.recovery.startup import TO_DO
from fieldcam.values.events import Damaged, Listener, TaskFailed

PAUSE_S = 0.1


class OldFiles:
    """A thread that verifies the older images once, because startup has no time for them."""

    def __init__(self, folder: Path, tell: Listener) -> None:
        self._closed = threading.Event()
        self._thread = threading.Thread(
            target=tell_old_damage, args=(folder, tell, self._closed), name="old files", daemon=True
        )
        self._thread.start()

    def close(self) -> None:
        """Stop verifying, which waits for one file at most."""
        self._closed.set()
        self._thread.join()


def tell_old_damage(
    folder: Path, tell: Listener, closed: threading.Event, pause_s: float = PAUSE_S
) -> None:
    """Report each corrupted or missing old file, until all are checked or `closed` is set."""
    try:
        with closing(connect_read_only(database_in(folder))) as database:
            for found in rehash_old(database, Objects(folder)):
                if closed.wait(pause_s):
                    return
                if found is not None:
                    tell(Damaged(_sentence(found)))
    except StorageError:
        return  # The writer reports database errors.
    except Exception as error:
        tell(TaskFailed(as_fieldcam_error(error)))


def _sentence(problem: FileProblem) -> str:
    return f"An old image file ({problem.belongs_to}) is {problem.fault}. {TO_DO}"
