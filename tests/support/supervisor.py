"""A scripted worker process, and a recorder for its supervisor's status updates."""

import threading
from datetime import UTC, datetime
from pathlib import Path
from typing import Protocol

from fieldcam._util.subprocesses import PYTHON
from fieldcam.errors import FieldcamError
from fieldcam.types import Expectation, Exposure, PixelFormat, SavedCapture
from fieldcam.types.state import AnalysisState, AnalysisStatus, WorkerConfig, WorkerLimits
from fieldcam.worker.supervisor import Supervisor

TESTS = Path(__file__).resolve().parents[1]
LONG_S = 60.0
"""A timeout that is reached only if there is a bug."""
PATIENT = WorkerLimits(pair_s=LONG_S, first_pair_s=LONG_S)
HASTY = WorkerLimits(pair_s=0.3, first_pair_s=LONG_S)


def scripted(work: str) -> tuple[str, ...]:
    """Return the command for a worker that runs a class from `scripted_worker`."""
    return (*PYTHON, "-m", "support.scripted_worker", work)


def pair(key: str, left: Path = Path("left.pgm")) -> SavedCapture:
    return SavedCapture(
        key, left, Path("right.pgm"), Exposure(PixelFormat.BAYER_RG8, datetime.now(UTC))
    )


class Watched:
    """A supervisor and the status updates that its listener received."""

    def __init__(self, setup: WorkerConfig, log: Path, limits: WorkerLimits, work: str) -> None:
        self._news = threading.Condition()
        self.listener: list[AnalysisStatus] = []
        self.supervisor = Supervisor(setup, log, self._hear, limits, scripted(work))
        self.submit = self.supervisor.submit

    def _hear(self, status: AnalysisStatus) -> None:
        with self._news:
            self.listener.append(status)
            self._news.notify_all()

    def wait_for(self, state: AnalysisState, times: int = 1) -> AnalysisStatus:
        """Wait until this state is entered for the nth time and return that status."""
        with self._news:
            assert self._news.wait_for(lambda: len(self._in(state)) >= times, LONG_S), self.listener
            return self._in(state)[times - 1]

    def settled(self) -> AnalysisStatus:
        """Wait until the latest status is READY and return it."""
        with self._news:
            ready = self._news.wait_for(
                lambda: self.listener[-1].state is AnalysisState.READY, LONG_S
            )
            assert ready, self.listener
            return self.listener[-1]

    def _in(self, state: AnalysisState) -> list[AnalysisStatus]:
        return [status for status in self.listener if status.state is state]

    def error(self, key: str, again: bool = False) -> FieldcamError:
        error = self.submit(pair(key), Expectation(), again=again).exception(LONG_S)
        assert isinstance(error, FieldcamError)
        assert error.message.endswith(".") and error.hint
        return error

    def reads(self, key: str = "nothing") -> bool:
        result = self.submit(pair(key), Expectation(7, 4)).result(LONG_S)
        return result.decoded.expectation == Expectation(7, 4) and len(result.decoded.target) == 1


class Watch(Protocol):
    def __call__(
        self, work: str = ..., limits: WorkerLimits = ..., data: Path | None = ...
    ) -> Watched: ...
