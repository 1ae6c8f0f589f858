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
from fieldcam.store.folder import find_database
from fieldcam.store.objects import Objects
from fieldcam.store.recovery.integrity import FileProblem, rehash_old
from fieldcam.store.recovery.startup import RESTORE_HINT
from fieldcam.values.events import CorruptionFound, Listener, TaskFailed

VERIFY_PAUSE_S = 0.1


class BackgroundVerifier:
    """A thread that verifies the older images once, because startup has no time for them."""

    def __init__(self, folder: Path, notify: Listener) -> None:
        self._closed = threading.Event()
        self._thread = threading.Thread(
            target=verify_old_files,
            args=(folder, notify, self._closed),
            name="old files",
            daemon=True,
        )
        self._thread.start()

    def close(self) -> None:
        """Stop verifying, which waits for one file at most."""
        self._closed.set()
        self._thread.join()


def verify_old_files(
    folder: Path, notify: Listener, closed: threading.Event, pause_s: float = VERIFY_PAUSE_S
) -> None:
    """Report each corrupted or missing old file, until all are checked or `closed` is set."""
    try:
        with closing(connect_read_only(find_database(folder))) as database:
            for found in rehash_old(database, Objects(folder)):
                if closed.wait(pause_s):
                    return
                if found is not None:
                    notify(CorruptionFound(_format_problem(found)))
    except StorageError:
        return  # The writer reports database errors.
    except Exception as error:
        notify(TaskFailed(as_fieldcam_error(error)))


def _format_problem(problem: FileProblem) -> str:
    return f"An old image file ({problem.belongs_to}) is {problem.fault}. {RESTORE_HINT}"
