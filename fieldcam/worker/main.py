"""The entry point of the worker process: `python -m fieldcam.worker.main PARENT_PID`.

This module imports nothing heavy, so that the resource limits apply before the libraries load.
"""

from __future__ import annotations

import faulthandler
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

from fieldcam._util import subprocesses, system
from fieldcam._util.cores import BACKGROUND_NICENESS
from fieldcam.vision.providers import read_requested_providers

if TYPE_CHECKING:
    from fieldcam.types.state import WorkerConfig
    from fieldcam.worker.protocol import Backend

_MEMORY_BYTES = 4 << 30
"""Four times the memory of a whole-image run, so only a runaway process reaches it."""


def serve(open_backend: Callable[[WorkerConfig], Backend], parent_pid: int) -> None:
    """Handle requests until the app closes the pipe or dies."""
    subprocesses.prepare_child(parent_pid)
    if not read_requested_providers():  # A GPU's driver maps far more memory than it uses.
        system.limit_resources(_MEMORY_BYTES)
    system.reuse_large_buffers()
    faulthandler.enable()
    from fieldcam.worker.protocol import Service

    subprocesses.serve(Service(open_backend).answer)


def _open_vision_backend(setup: WorkerConfig) -> Backend:
    """Create the vision backend, importing its heavy libraries only now."""
    if setup.is_low_priority:  # Threads inherit this, so it comes before the networks start theirs.
        system.lower_priority(BACKGROUND_NICENESS)
    from fieldcam.worker.analyzer import VisionBackend

    return VisionBackend(setup)


if __name__ == "__main__":
    serve(_open_vision_backend, int(sys.argv[1]))
