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

from fieldcam._util.processes import exit_with_parent
from fieldcam._util.safe_path import enable_safe_path
from fieldcam.dataset.forecast import precompute_cluster
from fieldcam.errors import FieldcamError
from fieldcam.store.read_only import run_query
from fieldcam.types import ClusterState, EntryId
from fieldcam.types.events import Changed, Listener, LiveEvent
from fieldcam.types.state import WalkState

NICENESS = 15
_Request = tuple[Path, EntryId, int]
"""The data folder, block and tag."""


class Precomputer:
    """A walk listener that starts its subprocess when the first cluster is accepted."""

    def __init__(self) -> None:
        self._process: SpawnProcess | None = None
        self._requests: Connection | None = None
        self._state: WalkState | None = None

    def wrap(self, listener: Listener) -> Listener:
        """Return a listener that calls `listener` and queues newly accepted clusters to track."""

        def handle(event: LiveEvent) -> None:
            listener(event)
            if isinstance(event, Changed):
                self._handle_state(event.state)

        return handle

    def close(self) -> None:
        """Kill the subprocess. Remaining clusters are tracked when the Growth screen opens."""
        if self._process is not None:
            self._process.kill()
            self._process.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _handle_state(self, state: WalkState) -> None:
        """Request background tracking of each cluster accepted since the previous state."""
        before, self._state = self._state, state
        if before is None or before.route.visit != state.route.visit or state.route.without_tags:
            return
        for tag_id in sorted(_get_accepted_tags(state) - _get_accepted_tags(before)):
            self._send((state.folder, state.route.block, tag_id))

    def _send(self, request: _Request) -> None:
        """Send a tracking request, starting the subprocess if it is not running.

        The subprocess dies when the thread that started it ends. An OSError is ignored.
        """
        with suppress(OSError):
            if self._requests is None or self._process is None or not self._process.is_alive():
                self._start()
            assert self._requests is not None
            self._requests.send(request)

    def _start(self) -> None:
        enable_safe_path()
        context = get_context("spawn")
        receiver, self._requests = context.Pipe(duplex=False)
        self._process = context.Process(target=_serve, args=(receiver, os.getpid()), daemon=True)
        self._process.start()
        receiver.close()


def _get_accepted_tags(state: WalkState) -> set[int]:
    return {stop.tag_id for stop in state.route.stops if stop.state is ClusterState.ACCEPTED}


def _serve(requests: Connection, parent_pid: int) -> None:
    """Run the background tracking subprocess at low priority until its parent exits."""
    exit_with_parent(parent_pid)
    os.nice(NICENESS)
    process_requests(requests)


def process_requests(requests: Connection) -> None:
    """Track and cache the fruitlets of each requested cluster until the pipe closes.

    Each request is a (data folder, block ID, tag ID) tuple. A FieldcamError only skips that
    request.
    """
    with closing(requests), suppress(EOFError):
        while True:
            folder, block, tag_id = requests.recv()
            with suppress(FieldcamError):
                run_query(folder, partial(precompute_cluster, block=block, tag_id=tag_id))
