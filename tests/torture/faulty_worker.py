"""An analysis that hangs, crashes or returns garbage, depending on the capture's content."""

import sys

from support.scripted_worker import ACTIONS
from support.walks.live import make_walk_result

from fieldcam._util.subprocesses import PYTHON
from fieldcam.types import AnalysisResult, Expectation, SavedCapture
from fieldcam.worker.main import serve

TREACHEROUS = (*PYTHON, "-m", "torture.faulty_worker", "12")
"""The command for a worker that fails on one capture in twelve."""
HOPELESS = (*TREACHEROUS[:-1], "1")
FAULTS = (
    "segfault", "hang", "hang_with_interpreter", "fall", "garbage", "huge", "forged", "stumble",
)  # fmt: skip


def fault_of(saved: SavedCapture, one_in: int) -> str:
    """Return the fault that a capture triggers; one capture in `one_in` triggers one."""
    number = int(saved.left.name[:12], 16)
    return FAULTS[number // one_in % len(FAULTS)] if number % one_in == 0 else "nothing"


class Treacherous:
    """An analysis that fails on one capture in `one_in`."""

    def __init__(self, one_in: int) -> None:
        self.one_in = one_in

    def warm_up(self) -> None:
        pass

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult:
        ACTIONS[fault_of(saved, self.one_in)]()
        return make_walk_result(expectation.tag_id or 0)

    def preload(self, saved: SavedCapture) -> None:
        pass

    def measure_at(self, *_: object) -> None:
        return None


if __name__ == "__main__":
    serve(lambda setup: Treacherous(int(sys.argv[1])), int(sys.argv[2]))
