"""Monitoring of a walk that runs in another process, by polling its store."""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from time import time

from fieldcam.commands.state import WalkState
from fieldcam.commands.visit import VisitReader, find_last_walk
from fieldcam.errors import FieldcamError
from fieldcam.session.messages import Previewed, PreviewStopped
from fieldcam.session.previews import PreviewFile, get_preview_folder
from fieldcam.store.store import StoreReader, open_read_only

POLL_S = 0.3
"""Checking for changes reads one number, so it is cheap."""
RETRY_S = 2.0
STALE_PREVIEW_S = 5.0
"""A preview this old was left by a crash."""


@dataclass(frozen=True, slots=True)
class NoWalk:
    """The reason why there is no walk to show. The monitor keeps retrying."""

    message: str


MonitorUpdate = WalkState | NoWalk | Previewed | PreviewStopped


class WalkMonitor:
    """A background thread that reports each new state until it is closed."""

    def __init__(
        self,
        data: Path,
        notify: Callable[[MonitorUpdate], None],
        poll_s: float = POLL_S,
        retry_s: float = RETRY_S,
    ) -> None:
        self._data = data
        self._notify = notify
        self._poll_s = poll_s
        self._retry_s = retry_s
        self._preview = PreviewFile(get_preview_folder(data))
        self._preview_time_s: float | None = None
        """The write time of the last reported preview, or None if there is no preview."""
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run, name="follower", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop monitoring. No updates are sent after this returns."""
        self._closed.set()
        self._thread.join()

    def _run(self) -> None:
        """Poll the data folder until closed, then report that monitoring has stopped."""
        try:
            while not self._closed.is_set():
                self._open_and_poll()
        finally:
            # The last state must not appear to be current.
            self._notify(NoWalk("Monitoring has stopped. Reload this page."))

    def _open_and_poll(self) -> None:
        """Open the data folder and poll it; on an error, report it and wait before a retry."""
        try:
            with open_read_only(self._data) as store:
                self._poll(store)
        except (FieldcamError, OSError) as error:
            self._notify(NoWalk(str(error)))
            self._closed.wait(self._retry_s)

    def _poll(self, store: StoreReader) -> None:
        """Report each change of the walk until closed or the store must be opened again.

        Raises an error if the database becomes unreadable.
        """
        reported_version = -1  # No journal has this version, so the first state is always reported.
        while not self._closed.is_set() and not store.is_outdated():
            if (version := store.journal.version) != reported_version:
                reported_version = version
                walk = find_last_walk(store)
                state = VisitReader(store, walk.visit).build_state() if walk else None
                self._notify(state or NoWalk("No walk has been started yet."))
            self._poll_preview()
            self._closed.wait(self._poll_s)

    def _poll_preview(self) -> None:
        """Report a new preview, or report once that previews have stopped.

        Previews have stopped if their file is gone, or is so old that a crash must have left it.
        """
        written_s = self._preview.get_mtime_s()
        if written_s is None or abs(time() - written_s) > STALE_PREVIEW_S:
            if self._preview_time_s is not None:
                self._preview_time_s = None
                self._notify(PreviewStopped())
        elif written_s != self._preview_time_s and (preview := self._preview.load()) is not None:
            self._preview_time_s = written_s
            self._notify(preview)
