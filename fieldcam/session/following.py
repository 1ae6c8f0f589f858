"""Monitoring of a walk that runs in another process, by polling its store."""

import threading
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from time import time

from fieldcam.errors import FieldcamError
from fieldcam.session.aim.preview_file import PreviewFile, preview_folder
from fieldcam.session.viewing import VisitView
from fieldcam.store.queries.resuming import resume
from fieldcam.store.read_only import ReadOnlyStore, open_read_only
from fieldcam.values.events import Previewed
from fieldcam.values.state import WalkState

POLL_S = 0.3
"""Checking for changes reads no database page, so it is cheap."""
RETRY_S = 2.0
OLD_S = 5.0
"""A preview this old was left by a crash."""


@dataclass(frozen=True, slots=True)
class NothingToFollow:
    """The reason why there is no walk to show. The monitor keeps retrying."""

    sentence: str


@dataclass(frozen=True, slots=True)
class NotAiming:
    """The notice that the preview has stopped."""


Sight = WalkState | NothingToFollow | Previewed | NotAiming


class Follower:
    """A background thread that reports each new state until it is closed."""

    def __init__(
        self,
        data: Path,
        tell: Callable[[Sight], None],
        poll_s: float = POLL_S,
        retry_s: float = RETRY_S,
    ) -> None:
        self._data, self._tell = data, tell
        self._poll_s, self._retry_s = poll_s, retry_s
        self._preview = PreviewFile(preview_folder(data))
        self._looked_s: float | None = None
        """The write time of the last reported preview, or None if there is no preview."""
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run, name="follower", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop monitoring. No updates are sent after this returns."""
        self._closed.set()
        self._thread.join()

    def _run(self) -> None:
        try:
            while not self._closed.is_set():
                self._try()
        finally:
            # The last state must not appear to be current.
            self._tell(NothingToFollow("Monitoring has stopped. Reload this page."))

    def _try(self) -> None:
        try:
            with closing(open_read_only(self._data)) as store:
                self._follow(store)
        except (FieldcamError, OSError) as error:
            self._tell(NothingToFollow(str(error)))
            self._closed.wait(self._retry_s)

    def _follow(self, store: ReadOnlyStore) -> None:
        """Poll until the database file is replaced, raising if it becomes unreadable."""
        file, seen = store.file_id(), -1
        view: VisitView | None = None
        while not self._closed.is_set() and store.file_id() == file:
            if (changes := store.changes()) != seen:
                seen, view = changes, _view(store, view)
                self._tell(
                    NothingToFollow("No walk has been started yet.")
                    if view is None
                    else view.state()
                )
            self._look()
            self._closed.wait(self._poll_s)

    def _look(self) -> None:
        """Report a new preview, or report once that previews have stopped."""
        written_s = self._preview.written_s()
        if written_s is None or abs(time() - written_s) > OLD_S:
            if self._looked_s is not None:
                self._looked_s = None
                self._tell(NotAiming())
        elif written_s != self._looked_s and (seen := self._preview.load()) is not None:
            self._looked_s = written_s
            self._tell(seen)


def _view(store: ReadOnlyStore, before: VisitView | None) -> VisitView | None:
    """Return a view of the current visit, reusing the old one and its decoded result."""
    found = resume(store.database)
    if found is None:
        return None
    same = before is not None and before.visit == found.visit
    return before if same else VisitView(store, found.visit)
