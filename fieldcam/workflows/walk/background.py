"""The background tasks of a walk: syncing, GPS, the SQL tables and verification of old files.

Each runs in a thread of its own, so that none delays input, capture or analysis.
"""

import logging
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from importlib import import_module
from pathlib import Path
from time import monotonic

from fieldcam._util import system
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam._util.crash_log import as_fieldcam_error, log_internal_error
from fieldcam._util.text import format_count
from fieldcam.camera.gps import Receiver, Source
from fieldcam.errors import CorruptDatabaseError, FieldcamError, StorageError
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.state import SyncProgress
from fieldcam.storage.store.connection import check_pages, connect_read_only
from fieldcam.storage.store.folder import DataFolder, find_database
from fieldcam.storage.store.recovery import check_file, format_file_problems
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, StoreReader, open_read_only
from fieldcam.storage.store.tables import update_tables
from fieldcam.storage.sync.push import push_folder
from fieldcam.storage.sync.remotes import open_remote
from fieldcam.storage.sync.state import list_remotes
from fieldcam.storage.sync.status import compute_sync_status
from fieldcam.types import EntryId, GpsStatus, Position
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.messages import (
    CorruptionFound,
    Listener,
    SyncEnded,
    SyncOutcome,
    SyncResult,
    TaskFailed,
)

PROGRESS_INTERVAL_S = 1.0
CLOSE_TIMEOUT_S = 3.0
TABLES_DELAY_S = 0.15
"""The delay before a table update, which lets the screen show the new data first."""
VERIFY_PAUSE_S = 0.1
VERIFY_DELAY_PAUSES = 50
"""The number of pauses before verification starts, so that it does not slow startup."""


@dataclass(frozen=True, slots=True)
class SyncSummary:
    """A summary of a data folder's sync status."""

    captures: int
    waiting: int
    """The number of captures that exist on no other disk."""
    confirmed: int
    """The number of captures confirmed by an office."""
    target: str
    """The most recently reached remote, or empty if there is none."""
    reached_at: datetime | None
    refused: tuple[str, ...]
    """The reasons why an office rejected logs."""
    records_waiting: int = 0
    """The number of records, such as caliper sizes, that exist only on this disk."""


def summarize_sync(store: StoreReader) -> SyncSummary:
    """Summarize the sync status from the saved states of the remotes."""
    status = compute_sync_status(store)
    latest_remote = status.targets[0] if status.targets else None
    return SyncSummary(
        captures=status.captures,
        waiting=status.waiting,
        confirmed=status.confirmed,
        target="" if latest_remote is None else latest_remote.target,
        reached_at=None if latest_remote is None else latest_remote.reached_at,
        refused=() if latest_remote is None else latest_remote.refused,
        records_waiting=status.records_waiting,
    )


class BackgroundSync:
    """A runner for one sync at a time, used from the walk's thread."""

    def __init__(
        self, folder: DataFolder, changed: Callable[[], None], ended: Callable[[SyncEnded], None]
    ) -> None:
        """Call `changed` on progress, at most once a second, and `ended` when a sync ends.

        Both must be safe to call from any thread.
        """
        self._folder = folder
        self._changed = changed
        self._ended = ended
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None
        self.state = SyncProgress()

    def start(self, target: str = "") -> str:
        """Start syncing to the remote `target`, or to all known ones if empty; return a message.

        Raises:
            CommandRefusedError: If a sync is running or no remote is known.
        """
        if self.state.running:
            raise CommandRefusedError("A sync is already running.")
        targets = (target,) if target else list_remotes(self._folder.path)
        if not targets:
            raise CommandRefusedError("No remote is set up yet. Run `fieldcam sync TARGET` once.")
        self.state = SyncProgress(running=True, target=targets[0])
        self._thread = threading.Thread(target=self._run, args=[targets], name="sync", daemon=True)
        self._thread.start()
        return "Sync started."

    def close(self) -> None:
        """Cancel a running sync; the next one continues after the files that have arrived."""
        self._closed.set()
        if self._thread is not None:
            # An unresponsive network would otherwise delay quitting by a minute.
            self._thread.join(CLOSE_TIMEOUT_S)
            if self._thread.is_alive():
                self._ended(SyncEnded((SyncResult(self.state.target, SyncOutcome.CANCELED),)))

    def _run(self, targets: Sequence[str]) -> None:
        """Push to each remote in the low-priority sync thread and report the results."""
        system.lower_priority(BACKGROUND_NICENESS, thread_only=True)
        results = tuple(self._try_to_send(target) for target in targets)
        errors = (f"{result.target}: {result.error}" for result in results if result.error)
        self.state = replace(self.state, running=False, error=" ".join(errors))
        self._ended(SyncEnded(results))

    def _try_to_send(self, target: str) -> SyncResult:
        """Push to one remote, returning any error as a failed result instead of raising.

        This way an unplugged drive does not block the other remotes.
        """
        try:
            return self._send(target)
        except (FieldcamError, OSError) as error:
            return SyncResult(target, SyncOutcome.FAILED, error=str(error))
        except Exception as error:  # otherwise the sync would be shown as running forever
            return SyncResult(
                target, SyncOutcome.FAILED, error=f"This is {log_internal_error(error)}"
            )

    def _send(self, target: str) -> SyncResult:
        """Push new data to one remote with progress reports, stopping early if closed."""
        if self._closed.is_set():
            return SyncResult(target, SyncOutcome.CANCELED)
        reported_s = monotonic()
        expected = 0
        sent = 0
        with open_read_only(self._folder.path) as store:
            for step in push_folder(store, open_remote(target), target):
                if self._closed.is_set():
                    return SyncResult(target, SyncOutcome.CANCELED)
                # The last step counts only the photos that arrived intact.
                expected = max(expected, step.total)
                sent = step.done
                self.state = replace(self.state, target=target, done=step.done, total=step.total)
                if monotonic() - reported_s > PROGRESS_INTERVAL_S:
                    reported_s = monotonic()
                    self._changed()
        if sent < expected:
            missing = f"{format_count(expected - sent, 'photo')} did not arrive intact."
            advice = "Run `fieldcam verify`, then sync again."
            return SyncResult(target, SyncOutcome.FAILED, error=f"{missing} {advice}")
        return SyncResult(target, SyncOutcome.SENT if sent else SyncOutcome.NO_NEW_PHOTOS, sent)


class GpsTracker:
    """The GPS position of a walk. A receiver may be plugged in at any time.

    A receiver error never blocks a capture. The error and the recovery are each reported once.
    """

    def __init__(
        self,
        find: Callable[[], Source | None],
        changed: Callable[[], None],
        notify: messages.Listener,
    ) -> None:
        """Prepare to look for a receiver, which `poll_status` does.

        Args:
            find: Returns a GPS receiver's source, or None if none is plugged in.
            changed: Is called from the receiver's thread whenever `poll_status` has an update.
            notify: Receives the messages that the position was lost or regained.
        """
        self._find = find
        self._changed = changed
        self._notify = notify
        self._receiver: Receiver | None = None
        self._error = ""
        """The error that was last reported, or empty if there has been a position since."""

    def get_position(self) -> Position | None:
        """Return the position, or None if it is unknown. The camera thread calls this."""
        return None if self._receiver is None else self._receiver.status().position

    def poll_status(self) -> GpsStatus | None:
        """Return the GPS status, or None if no receiver is found. Call from the walk's thread.

        Also report a new error, or that the position is back after one.
        """
        if self._receiver is None:
            if (source := self._find()) is None:
                return None
            self._receiver = Receiver(source, self._changed)
        status = self._receiver.status()
        if status.position is not None and self._error:
            self._error = ""
            self._notify(messages.Done("The GPS receiver has regained its position."))
        elif status.error not in ("", self._error):  # There is an error, and it is a new one.
            self._error = status.error
            self._notify(messages.PositionLost(status.error))
        return status

    def close(self) -> None:
        """Close the receiver. Call this after the last `poll_status`."""
        if self._receiver is not None:
            self._receiver.close()


class BackgroundTables:
    """A thread that keeps a block's SQL tables current, and prepares the tracking of a scan."""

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
        """Track a cluster's earlier visits in the background, as its scan begins.

        The work is cached, so that the scan's first result does not have to wait for it.
        """
        self._executor.submit(self._run, partial(season.track, tag_id))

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
            missing = entry_of_file.keys() - {path.name for path in store.objects.iter_paths()}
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
