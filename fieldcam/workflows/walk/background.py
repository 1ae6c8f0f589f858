"""The background tasks of a walk: the SQL tables and verification of old files.

Each runs in a thread of its own, so that none delays input, capture or analysis.
"""

import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from functools import partial
from importlib import import_module
from pathlib import Path

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import CorruptDatabaseError, FieldcamError, StorageError
from fieldcam.storage.store.connection import check_pages, connect_read_only
from fieldcam.storage.store.folder import find_database
from fieldcam.storage.store.recovery import check_file, format_file_problems
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, open_read_only
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import EntryId
from fieldcam.workflows.walk.messages import CorruptionFound, Listener, TaskFailed

TABLES_DELAY_S = 0.15
"""The delay before a table update, which lets the screen show the new data first."""
VERIFY_PAUSE_S = 0.1
VERIFY_DELAY_PAUSES = 50
"""The number of pauses before verification starts, so that it does not slow startup."""


class BackgroundTables:
    """A thread that stores a block's lists, keeps its SQL tables current, and prepares a scan."""

    def __init__(self, store: Store, notify: Listener) -> None:
        self._store = store
        self._notify = notify
        self._closed = threading.Event()
        self._executor = ThreadPoolExecutor(1, thread_name_prefix="tables")
        self._update: Future[None] | None = None

    def update(self, block: EntryId) -> None:
        """Queue an update of the tables, unless one is still waiting to begin."""
        if self._update is None or self._update.running() or self._update.done():
            self._update = self._executor.submit(self._run, partial(self._update_later, block))

    def _update_later(self, block: EntryId) -> None:
        """Update a block's tables after a pause that lets the screen redraw, unless closed."""
        if not self._closed.wait(TABLES_DELAY_S):
            update_tables(self._store, block, self._closed.is_set)

    def load_tracker(self) -> None:
        """Import the tracker in the background. SciPy would take a second from the first loop."""
        self._executor.submit(self._run, partial(import_module, "fieldcam.tracking.tracker"))

    def prepare(self, season: StoredSeason, tag_id: int) -> None:
        """Load a cluster's earlier visits in the background, as its scan begins.

        The work is cached, so that the scan's first result does not have to wait for it.
        """
        self._executor.submit(self._run, partial(season.load_scans, tag_id))

    def close(self) -> None:
        """Stop after the current cluster. The tables are completed when the store is closed."""
        self._closed.set()
        self._executor.shutdown(cancel_futures=True)

    def _run(self, task: Callable[[], object]) -> None:
        """Run a task in the tables' thread, logging an expected error and reporting any other."""
        try:
            task()
        except FieldcamError as error:  # Nothing is lost, and the walk reports a full disk itself.
            logging.getLogger(__name__).warning("The SQL tables were not updated: %s", error)
        except Exception as error:
            self._notify(TaskFailed(as_fieldcam_error(error)))


class BackgroundVerifier:
    """A thread that checks the integrity of the database and all stored files after startup."""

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
    """Check the database's pages, look for missing files, and then hash all stored files.

    Args:
        folder: The data folder.
        notify: Receives a `CorruptionFound` message for each problem.
        closed: Ends the check early when it is set.
        pause_s: The pause before each file. The check starts after `VERIFY_DELAY_PAUSES` of them.
    """
    try:
        if closed.wait(VERIFY_DELAY_PAUSES * pause_s):
            return
        with closing(connect_read_only(find_database(folder))) as database:
            check_pages(database)
        with open_read_only(folder) as store:
            entry_of_file = {file.name: file.entry for file in store.journal.list_files()}

            # Missing files need no hashing, so they are reported first, and together.
            missing = entry_of_file.keys() - set(store.objects.iter_names())
            problems = []
            for name in sorted(missing):
                entry = entry_of_file.pop(name)
                if (problem := check_file(store, name, entry)) is not None:
                    problems.append(problem)
            for message in format_file_problems(problems):
                notify(CorruptionFound(message))

            # The remaining files are hashed one at a time, with a pause before each.
            for name, entry in entry_of_file.items():
                if closed.wait(pause_s):
                    return
                if (problem := check_file(store, name, entry)) is not None:
                    notify(CorruptionFound(next(format_file_problems([problem]))))
    except CorruptDatabaseError as error:
        notify(CorruptionFound(str(error)))
    except StorageError:
        return  # The writer reports such errors.
    except Exception as error:
        notify(TaskFailed(as_fieldcam_error(error)))
