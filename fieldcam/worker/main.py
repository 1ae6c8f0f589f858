"""The entry point of the worker process: `python -m fieldcam.worker.main PARENT_PID`.

Requests arrive on standard input and replies go to standard output. Both are first moved to other
descriptors, so that output from native libraries goes to the log.
"""

from __future__ import annotations

import faulthandler
import os
import resource
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING

from fieldcam._util.processes import exit_with_parent

if TYPE_CHECKING:
    from fieldcam.types.state import WorkerConfig
    from fieldcam.worker.protocol import Backend, Request

NICENESS = 10
"""The networks keep two cores busy, and the UI's response to a key must take priority."""
_MEMORY_BYTES = 4 << 30
"""Four times the memory of a whole-image run, so only a runaway process reaches it."""


def serve(open_backend: Callable[[WorkerConfig], Backend], parent_pid: int) -> None:
    """Handle requests until the app closes the pipe or dies."""
    exit_with_parent(parent_pid)
    limit_resources()
    # Import these only now, because the app could die while they load.
    from fieldcam.worker.protocol import Service

    requests, replies = _detach_pipes()
    waiting: SimpleQueue[Request] = SimpleQueue()
    threading.Thread(target=_read_requests, args=(requests, waiting), daemon=True).start()
    service = Service(open_backend)
    while True:
        _write_reply(replies, service.answer(waiting.get()))


def limit_resources() -> None:
    """Ignore Ctrl+C, lower the priority and limit the memory of this process."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.nice(NICENESS)
    faulthandler.enable()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    limit = resource.getrlimit(resource.RLIMIT_DATA)[1]
    if limit == resource.RLIM_INFINITY or limit > _MEMORY_BYTES:
        resource.setrlimit(resource.RLIMIT_DATA, (_MEMORY_BYTES, limit))
    with suppress(OSError):
        # If memory still runs out, the kernel should kill this process first.
        Path("/proc/self/oom_score_adj").write_text("800")


def _detach_pipes() -> tuple[int, int]:
    """Move the app's pipes off stdin and stdout; return the request and reply descriptors.

    Afterward stdin is empty and stdout goes to the log.
    """
    requests, replies = os.dup(0), os.dup(1)
    devnull = os.open(os.devnull, os.O_RDONLY)
    os.dup2(devnull, 0)
    os.dup2(2, 1)
    os.close(devnull)
    return requests, replies


def _read_requests(requests: int, waiting: SimpleQueue[Request]) -> None:
    """Queue the app's requests, and exit immediately when the app is gone."""
    from fieldcam.worker.protocol import read_requests

    with os.fdopen(requests, "rb") as stream:
        for request in read_requests(stream):
            waiting.put(request)
    os._exit(0)


def _write_reply(replies: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(replies, rest) :]


def _open_vision_backend(setup: WorkerConfig) -> Backend:
    from fieldcam.worker.analyzer import VisionBackend

    return VisionBackend(setup)


if __name__ == "__main__":
    serve(_open_vision_backend, int(sys.argv[1]))
