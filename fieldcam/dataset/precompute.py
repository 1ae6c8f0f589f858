"""Background tracking of each accepted cluster, so that the Growth screen opens quickly.

Tracking runs in a low-priority subprocess because it would delay key presses.
"""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Self

from fieldcam._util import system
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.dataset.forecast import precompute_cluster
from fieldcam.errors import FieldcamError
from fieldcam.store.read_only import run_query
from fieldcam.types import ClusterState, EntryId
from fieldcam.types.events import Changed, Listener, LiveEvent
from fieldcam.types.state import WalkState

NICENESS = 15


class Precomputer:
    """A walk listener that starts its subprocess when the first cluster is accepted."""

    def __init__(self) -> None:
        # The executor's one thread starts the subprocess, which dies when that thread ends.
        self._executor = ThreadPoolExecutor(1, thread_name_prefix="tracking")
        self._lock = threading.Lock()
        self._process: FunctionProcess | None = None
        self._closed = False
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
        with self._lock:
            self._closed = True
            if (process := self._process) is not None:
                process.close()
        self._executor.shutdown(cancel_futures=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _handle_state(self, state: WalkState) -> None:
        """Request background tracking of each cluster accepted since the previous state."""
        before, self._state = self._state, state
        if before is None or before.route.visit != state.route.visit:
            return
        for tag_id in sorted(_get_accepted_tags(state) - _get_accepted_tags(before)):
            with suppress(RuntimeError):  # The walk can outlive `close` by a moment.
                self._executor.submit(self._track, state.folder, state.route.block, tag_id)

    def _track(self, folder: Path, block: EntryId, tag_id: int) -> None:
        """Track a cluster in the subprocess, starting it if needed. A failure only costs time."""
        with self._lock, suppress(OSError):
            if self._process is None and not self._closed:
                self._process = FunctionProcess()
        if (process := self._process) is None:
            return
        try:
            process.call(track_cluster, folder, block, tag_id)
        except SubprocessExitedError:
            process.close()
            self._process = None


def _get_accepted_tags(state: WalkState) -> set[int]:
    return {stop.tag_id for stop in state.route.stops if stop.state is ClusterState.ACCEPTED}


def track_cluster(folder: Path, block: EntryId, tag_id: int) -> None:
    """Lower this process's priority, then track and cache the fruitlets of one cluster."""
    system.lower_priority(NICENESS)
    with suppress(FieldcamError):
        run_query(folder, partial(precompute_cluster, block=block, tag_id=tag_id))
