"""Background tracking of each accepted cluster, so that the Growth screen opens quickly.

Tracking runs in a low-priority subprocess because it would delay key presses.
"""

import os
from contextlib import closing, suppress
from functools import partial
from multiprocessing import get_context
from multiprocessing.connection import Connection
from multiprocessing.context import SpawnProcess
from pathlib import Path
from typing import Self

from fieldcam.errors import FieldcamError
from fieldcam.parentage import die_with
from fieldcam.safe_path import keep_children_safe
from fieldcam.session.looking_up import look_up
from fieldcam.session.over_days.remembered import follow_and_remember
from fieldcam.values import ClusterState, EntryId
from fieldcam.values.events import Changed, Listener, LiveEvent
from fieldcam.values.state import WalkState

NICENESS = 15
_Wanted = tuple[Path, EntryId, int]
"""The data folder, block and tag."""


class FollowingAhead:
    """A walk listener that starts its subprocess when the first cluster is accepted."""

    def __init__(self) -> None:
        self._process: SpawnProcess | None = None
        self._orders: Connection | None = None
        self._state: WalkState | None = None

    def beside(self, listener: Listener) -> Listener:
        """Return a listener that calls `listener` and then checks for accepted clusters."""

        def hear(event: LiveEvent) -> None:
            listener(event)
            if isinstance(event, Changed):
                self._hear(event.state)

        return hear

    def close(self) -> None:
        """Kill the subprocess. Remaining clusters are tracked when the Growth screen opens."""
        if self._process is not None:
            self._process.kill()
            self._process.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _hear(self, state: WalkState) -> None:
        before, self._state = self._state, state
        if before is None or before.route.visit != state.route.visit or state.route.without_tags:
            return
        for tag_id in sorted(_accepted(state) - _accepted(before)):
            self._order((state.folder, state.route.block, tag_id))

    def _order(self, wanted: _Wanted) -> None:
        """Send a request, restarting the subprocess, which exits with the thread that started it."""
        with suppress(OSError):
            if self._orders is None or self._process is None or not self._process.is_alive():
                self._begin()
            assert self._orders is not None
            self._orders.send(wanted)

    def _begin(self) -> None:
        keep_children_safe()
        context = get_context("spawn")
        theirs, self._orders = context.Pipe(duplex=False)
        self._process = context.Process(target=_serve, args=(theirs, os.getpid()), daemon=True)
        self._process.start()
        theirs.close()


def _accepted(state: WalkState) -> set[int]:
    return {stop.tag_id for stop in state.route.stops if stop.state is ClusterState.ACCEPTED}


def _serve(orders: Connection, parent_pid: int) -> None:
    die_with(parent_pid)
    os.nice(NICENESS)
    follow_ordered(orders)


def follow_ordered(orders: Connection) -> None:
    """Track the requested clusters until the connection closes."""
    with closing(orders), suppress(EOFError):
        while True:
            folder, block, tag_id = orders.recv()
            with suppress(FieldcamError):
                look_up(folder, partial(follow_and_remember, block=block, tag_id=tag_id))
