"""Brings the pictures home while the app runs, and says how far they are.

In a thread that gives way to all others, so that no key, picture or reading waits for it.
"""

import os
import threading
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from time import monotonic

from sqlite_utils import Database

from fieldcam.errors import FieldcamError
from fieldcam.session.doubt import NotNow
from fieldcam.store.connection import connect_read_only
from fieldcam.store.folder import DataFolder, database_in
from fieldcam.store.objects import objects_beside
from fieldcam.sync.memory import known_targets
from fieldcam.sync.sending import send
from fieldcam.sync.standing import home_standing
from fieldcam.sync.targets import open_target
from fieldcam.values.state import Homeward

NICENESS = 19
TOLD_EVERY_S = 1.0
PATIENCE_S = 3.0


@dataclass(frozen=True, slots=True)
class HomeFacts:
    """What of a data folder lies elsewhere."""

    pictures: int
    waiting: int
    """That lie on no other disk."""
    confirmed: int
    """By an office."""
    target: str
    """That was reached last; empty: none yet."""
    reached_at: datetime | None
    refused: tuple[str, ...]
    """Why an office left something out."""


def home_facts(database: Database) -> HomeFacts:
    """By what each target said when it was last reached."""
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
    """One sync at a time, to all places that were synced to before; used by the walk's thread."""

    def __init__(self, folder: DataFolder, changed: Callable[[], None]) -> None:
        """`changed` is called from the sync's thread, at most once a second and at the end."""
        self._folder, self._changed = folder, changed
        self._closed = threading.Event()
        self._thread: threading.Thread | None = None
        self.state = Homeward()

    def start(self, target: str = "") -> str:
        """What was begun, to this place or to all that are known; raises NotNow without any."""
        if self.state.running:
            raise NotNow("The pictures are on their way already.")
        targets = (target,) if target else known_targets(self._folder.path)
        if not targets:
            raise NotNow("No place is known yet: run `fieldcam sync TARGET` once.")
        self.state = Homeward(running=True, target=targets[0])
        self._thread = threading.Thread(target=self._run, args=[targets], name="home", daemon=True)
        self._thread.start()
        return f"Bringing the pictures to {', '.join(targets)}."

    def close(self) -> None:
        """What has arrived stays there; the next sync goes on from it."""
        self._closed.set()
        if self._thread is not None:
            # A network that went silent would hold up whoever leaves for a minute.
            self._thread.join(PATIENCE_S)

    def _run(self, targets: Sequence[str]) -> None:
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), NICENESS)
        for target in targets:
            try:
                self._send(target)
            except FieldcamError as error:
                # One place that is not there, as a stick in a pocket, holds up no other.
                self.state = replace(self.state, trouble=f"{target}: {error}")
        self.state = replace(self.state, running=False)
        if not self._closed.is_set():
            self._changed()

    def _send(self, target: str) -> None:
        told_s = monotonic()
        with closing(connect_read_only(database_in(self._folder.path))) as database:
            for step in send(self._folder, database, open_target(target), target):
                if self._closed.is_set():
                    return
                self.state = replace(self.state, target=target, done=step.pictures, of=step.of)
                if monotonic() - told_s > TOLD_EVERY_S:
                    told_s = monotonic()
                    self._changed()
