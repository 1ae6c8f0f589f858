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

from fieldcam.disk.defects import recorded
from fieldcam.errors import FieldcamError
from fieldcam.session.doubt import NotNow
from fieldcam.store.connection import connect_read_only
from fieldcam.store.folder import DataFolder, database_in
from fieldcam.store.objects import objects_beside
from fieldcam.sync.memory import known_targets
from fieldcam.sync.sending import send
from fieldcam.sync.standing import home_standing
from fieldcam.sync.targets import open_target
from fieldcam.values.events import SyncEnded, SyncOutcome, SyncResult
from fieldcam.values.state import Homeward
from fieldcam.words import number_of

NICENESS = 19
TOLD_EVERY_S = 1.0
PATIENCE_S = 3.0


@dataclass(frozen=True, slots=True)
class HomeFacts:
    """A summary of a data folder's sync status."""

    pictures: int
    waiting: int
    """The number of captures that exist on no other disk."""
    confirmed: int
    """The number of captures confirmed by an office."""
    target: str
    """The most recently reached remote, or empty if there is none."""
    reached_at: datetime | None
    refused: tuple[str, ...]
    """The reasons why an office rejected logs."""


def home_facts(database: Database) -> HomeFacts:
    """Summarize the sync status from the saved states of the remotes."""
    found = home_standing(database, objects_beside(database).folder)
    last = found.targets[0] if found.targets else None
    return HomeFacts(
        pictures=found.pictures,
        waiting=found.waiting,
        confirmed=found.confirmed,
        target="" if last is None else last.target,
        reached_at=None if last is None else last.reached_at,
        refused=() if last is None else last.refused,
    )


class GoingHome:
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
        self.state = Homeward()

    def start(self, target: str = "") -> str:
        """Start syncing to `target` or all known remotes, and return a status message.

        Raises:
            CommandRefusedError: If a sync is running or no remote is known.
        """
        if self.state.running:
            raise NotNow("A sync is already running.")
        targets = (target,) if target else known_targets(self._folder.path)
        if not targets:
            raise NotNow("No remote is set up yet. Run `fieldcam sync TARGET` once.")
        self.state = Homeward(running=True, target=targets[0])
        self._thread = threading.Thread(target=self._run, args=[targets], name="home", daemon=True)
        self._thread.start()
        return "Sync started."

    def close(self) -> None:
        """Cancel a running sync; the next one continues after the files that have arrived."""
        self._closed.set()
        if self._thread is not None:
            # An unresponsive network would otherwise delay quitting by a minute.
            self._thread.join(PATIENCE_S)
            if self._thread.is_alive():
                self._ended(SyncEnded((SyncResult(self.state.target, SyncOutcome.CANCELED),)))

    def _run(self, targets: Sequence[str]) -> None:
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), NICENESS)
        results = tuple(self._try_to_send(target) for target in targets)
        errors = (f"{each.target}: {each.error}" for each in results if each.error)
        self.state = replace(self.state, running=False, trouble=" ".join(errors))
        self._ended(SyncEnded(results))

    def _try_to_send(self, target: str) -> SyncResult:
        """Return errors as a result, so that an unplugged drive does not block other remotes."""
        try:
            return self._send(target)
        except (FieldcamError, OSError) as error:
            return SyncResult(target, SyncOutcome.FAILED, error=str(error))
        except Exception as error:  # otherwise the sync would be shown as running forever
            return SyncResult(target, SyncOutcome.FAILED, error=f"This is {recorded(error)}")

    def _send(self, target: str) -> SyncResult:
        if self._closed.is_set():
            return SyncResult(target, SyncOutcome.CANCELED)
        told_s, expected, sent = monotonic(), 0, 0
        with closing(connect_read_only(database_in(self._folder.path))) as database:
            for step in send(self._folder, database, open_target(target), target):
                if self._closed.is_set():
                    return SyncResult(target, SyncOutcome.CANCELED)
                # The last step counts only the photos that arrived intact.
                expected, sent = max(expected, step.of), step.pictures
                self.state = replace(self.state, target=target, done=step.pictures, of=step.of)
                if monotonic() - told_s > TOLD_EVERY_S:
                    told_s = monotonic()
                    self._changed()
        if sent < expected:
            missing = f"{number_of(expected - sent, 'photo')} did not arrive intact."
            advice = "Run `fieldcam verify`, then sync again."
            return SyncResult(target, SyncOutcome.FAILED, error=f"{missing} {advice}")
        return SyncResult(target, SyncOutcome.SENT if sent else SyncOutcome.NO_NEW_PHOTOS, sent)
