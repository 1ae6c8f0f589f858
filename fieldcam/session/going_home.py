"""The background tasks of a walk: syncing, GPS and verification of old images.

Syncing runs in a low-priority thread, and verification checks only a few files per second, so that
neither delays input, capture or analysis.
"""

import os
import threading
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from time import monotonic

from sqlite_utils import Database

from fieldcam.disk.defects import log_internal_error
from fieldcam.errors import FieldcamError
from fieldcam.session.doubt import CommandRefusedError
from fieldcam.store.connection import connect_read_only
from fieldcam.store.folder import DataFolder, find_database
from fieldcam.store.objects import get_objects
from fieldcam.sync.memory import list_remotes
from fieldcam.sync.sending import push_folder
from fieldcam.sync.standing import compute_sync_status
from fieldcam.sync.targets import open_remote
from fieldcam.values.events import SyncEnded, SyncOutcome, SyncResult
from fieldcam.values.state import SyncProgress
from fieldcam.words import format_count

SYNC_NICENESS = 19
PROGRESS_INTERVAL_S = 1.0
CLOSE_TIMEOUT_S = 3.0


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


def summarize_sync(database: Database) -> SyncSummary:
    """Summarize the sync status from the saved states of the remotes."""
    found = compute_sync_status(database, get_objects(database).folder)
    last = found.targets[0] if found.targets else None
    return SyncSummary(
        captures=found.pictures,
        waiting=found.waiting,
        confirmed=found.confirmed,
        target="" if last is None else last.target,
        reached_at=None if last is None else last.reached_at,
        refused=() if last is None else last.refused,
    )


class BackgroundSync:
    """A runner for one sync at a time, used from the walk's thread."""

    def __init__(
        self, folder: DataFolder, changed: Callable[[], None], ended: Callable[[SyncEnded], None]
    ) -> None:
        """Call `changed` on progress, at most once a second, and `ended` when a sync ends.

        Both must be safe to call from any thread.
        """
        self._folder, self._changed, self._ended = folder, changed, ended
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None
        self.state = SyncProgress()

    def start(self, target: str = "") -> str:
        """Start syncing to `target` or all known remotes, and return a status message.

        Raises:
            CommandRefusedError: If a sync is running or no remote is known.
        """
        if self.state.running:
            raise CommandRefusedError("A sync is already running.")
        targets = (target,) if target else list_remotes(self._folder.path)
        if not targets:
            raise CommandRefusedError("No remote is set up yet. Run `fieldcam sync TARGET` once.")
        self.state = SyncProgress(running=True, target=targets[0])
        self._thread = threading.Thread(target=self._run, args=[targets], name="home", daemon=True)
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
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), SYNC_NICENESS)
        results = tuple(self._try_to_send(target) for target in targets)
        errors = (f"{each.target}: {each.error}" for each in results if each.error)
        self.state = replace(self.state, running=False, error=" ".join(errors))
        self._ended(SyncEnded(results))

    def _try_to_send(self, target: str) -> SyncResult:
        """Return errors as a result, so that an unplugged drive does not block other remotes."""
        try:
            return self._send(target)
        except (FieldcamError, OSError) as error:
            return SyncResult(target, SyncOutcome.FAILED, error=str(error))
        except Exception as error:  # otherwise the sync would be shown as running forever
            return SyncResult(
                target, SyncOutcome.FAILED, error=f"This is {log_internal_error(error)}"
            )

    def _send(self, target: str) -> SyncResult:
        if self._closed.is_set():
            return SyncResult(target, SyncOutcome.CANCELED)
        reported_s, expected, sent = monotonic(), 0, 0
        with closing(connect_read_only(find_database(self._folder.path))) as database:
            for step in push_folder(self._folder, database, open_remote(target), target):
                if self._closed.is_set():
                    return SyncResult(target, SyncOutcome.CANCELED)
                # The last step counts only the photos that arrived intact.
                expected, sent = max(expected, step.total), step.done
                self.state = replace(self.state, target=target, done=step.done, total=step.total)
                if monotonic() - reported_s > PROGRESS_INTERVAL_S:
                    reported_s = monotonic()
                    self._changed()
        if sent < expected:
            missing = f"{format_count(expected - sent, 'photo')} did not arrive intact."
            advice = "Run `fieldcam verify`, then sync again."
            return SyncResult(target, SyncOutcome.FAILED, error=f"{missing} {advice}")
        return SyncResult(target, SyncOutcome.SENT if sent else SyncOutcome.NO_NEW_PHOTOS, sent)
