"""Scripted stand-ins for the networks; a capture's key selects the worker's behavior."""

import ctypes
import os
import subprocess
import sys
from collections.abc import Callable
from threading import Event, Timer

import numpy as np

from fieldcam.errors import ImageReadError, ModelError
from fieldcam.types import AnalysisResult, Detection, Expectation, SavedCapture
from fieldcam.types.results import PointPx, SpanPx, get_center_px
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.main import serve
from support.factories.results import made_fruitlet, make_analysis_result

REPLIES = 4
"""The worker's reply descriptor, which follows the standard streams and the requests."""


def hang() -> None:
    Event().wait()


def hang_with_interpreter() -> None:
    """Hang like a native library that never releases the GIL."""
    ctypes.PyDLL(None).sleep(600)


def segfault() -> None:
    ctypes.string_at(0)


def segfault_on_provider() -> None:
    if os.environ.get("FIELDCAM_PROVIDERS"):
        segfault()


def leave() -> None:
    os._exit(0)


def fall() -> None:
    os._exit(3)


def chatter() -> None:
    """Write to stdout and stderr, both from Python and at the descriptor level."""
    sys.stdout.write("printed by a library\n")
    sys.stdout.flush()
    sys.stderr.write("a warning\n")
    os.write(1, b"written by native code\n")
    subprocess.run(["echo", "printed by a grandchild"], check=True)


def garbage() -> None:
    os.write(REPLIES, b"this is no reply")
    hang()


def huge() -> None:
    os.write(REPLIES, b"\xff\xff\xff\xff" + bytes(1000))
    hang()


def forged() -> None:
    os.write(REPLIES, b"\x00\x00\x00\x02{}")
    hang()


def gorge() -> None:
    np.ones(1 << 34, np.uint8)


def refuse() -> None:
    raise ImageReadError("The left image is empty.", "Take it again.")


def stumble() -> None:
    raise ZeroDivisionError("of all things")


def nothing() -> None:
    pass


ACTIONS: dict[str, Callable[[], None]] = {
    action.__name__: action
    for action in (
        hang, hang_with_interpreter, segfault, leave, fall, chatter, garbage, huge, forged,
        gorge, refuse, stumble, nothing, segfault_on_provider,
    )
}  # fmt: skip


class Scripted:
    """An analyzer that runs the action named by the key's first word and finds nothing.

    If the left file is a FIFO, it first writes its process ID there.
    """

    def __init__(self, setup: WorkerConfig) -> None:
        self.setup = setup

    def warm_up(self) -> None:
        pass

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        if saved.left.is_fifo():
            saved.left.write_text(str(os.getpid()))
        ACTIONS[saved.key.partition(" ")[0]]()
        return make_analysis_result([made_fruitlet(0, (100.0, 100.0))], expectation=expectation)

    def preload(self, saved: SavedCapture) -> None:
        ACTIONS[saved.key.partition(" ")[0]]()

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Detection | None:
        ACTIONS[saved.key.partition(" ")[0]]()
        return made_fruitlet(0, get_center_px(at_px))


class Untouched(Scripted):
    """An analyzer without networks."""

    def warm_up(self) -> None:
        raise ModelError("No stereo network is installed.", "Reinstall fieldcam.")

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        raise ModelError("No stereo network is installed.", "Reinstall fieldcam.")


class Falling(Scripted):
    """An analyzer that crashes during warm-up."""

    def warm_up(self) -> None:
        segfault()


class Leaving(Scripted):
    """An analyzer that exits voluntarily while idle."""

    def warm_up(self) -> None:
        Timer(0.2, leave).start()


class Waiting(Scripted):
    """An analyzer whose warm-up blocks until the file `data` (a FIFO in tests) is readable."""

    def warm_up(self) -> None:
        assert self.setup.data is not None
        self.setup.data.read_bytes()


class Deaf(Scripted):
    """An analyzer that answers the warm-up and then nothing else, not even a ping."""

    def warm_up(self) -> None:
        Timer(0.1, hang_with_interpreter).start()


WORKS = {each.__name__: each for each in (Scripted, Untouched, Falling, Leaving, Waiting, Deaf)}

if __name__ == "__main__":
    serve(WORKS[sys.argv[1]], int(sys.argv[2]))
