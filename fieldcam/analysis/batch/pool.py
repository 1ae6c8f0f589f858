"""Many processes that read saved pairs, here or on other machines."""

import os
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Executor, Future
from contextlib import contextmanager
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

from fieldcam.analysis.batch.parcels import PAIR_S, read_here
from fieldcam.analysis.child import behave
from fieldcam.analysis.process import ending, open_log
from fieldcam.codec.readings import EncodedReading, parse_reading
from fieldcam.errors import AnalysisFailed, AnalysisTimeout, FieldcamError
from fieldcam.parentage import die_with
from fieldcam.values import Expectation, SavedCapture
from fieldcam.values.status import Setup

_Given = ParamSpec("_Given")
_Result = TypeVar("_Result")


@dataclass(frozen=True, slots=True)
class Pool:
    """An executor, and how it is given pairs."""

    executor: Executor
    size: int
    """Pairs that are read at the same time."""
    read: Callable[..., str]
    """Takes `setup`, what `pack` makes of a pair, and what is expected there."""
    setup: object
    pack: Callable[[SavedCapture], object]
    explain: Callable[[BaseException], FieldcamError]
    """Of an error of the executor's own, what it means for the pair."""

    def submit(self, saved: SavedCapture, expectation: Expectation) -> Future[str]:
        """Raises StorageError where the pair's files are gone."""
        return self.executor.submit(self.read, self.setup, self.pack(saved), expectation)

    def outcome(self, done: Future[str]) -> EncodedReading:
        """Raises FieldcamError where a pair has no reading."""
        if done.cancelled():
            raise self.explain(CancelledError())
        error = done.exception()
        if error is None:
            return parse_reading(done.result())
        raise error if isinstance(error, FieldcamError) else self.explain(error)


def cores() -> int:
    """Those that this process may use."""
    return len(os.sched_getaffinity(0))


@contextmanager
def local_pool(setup: Setup, size: int, log: Path) -> Iterator[Pool]:
    """Processes of this machine; a pair that ends one of them costs only itself.

    What they print goes to the log.
    """
    with _Processes(size, log) as executor:
        yield Pool(executor, size, read_here, setup, lambda saved: saved, _explained)


class _Processes(Executor):
    """Pebble's pool, as an executor with a deadline for each task."""

    def __init__(self, size: int, log: Path) -> None:
        from pebble import ProcessPool

        # Spawned: a fork would take over the threads' locks of this process.
        self._pool = ProcessPool(
            size, initializer=_begin, initargs=(os.getpid(), log), context=get_context("spawn")
        )

    def submit(
        self, fn: Callable[_Given, _Result], /, *args: _Given.args, **kwargs: _Given.kwargs
    ) -> Future[_Result]:
        return self._pool.schedule(fn, args, kwargs, timeout=PAIR_S)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """What is still being read is given up: nothing of it was stored."""
        self._pool.stop()
        self._pool.join()


def _begin(parent_pid: int, log: Path) -> None:
    """Leave the terminal, and the memory of others, alone, and end with the parent."""
    die_with(parent_pid)
    with open_log(log) as output:
        for descriptor in (1, 2):
            os.dup2(output.fileno(), descriptor)
    behave()


def _explained(error: BaseException) -> FieldcamError:
    if isinstance(error, TimeoutError):
        return AnalysisTimeout(f"It took longer than {PAIR_S:g} s and was ended.")
    code: Any = getattr(error, "exitcode", None)
    how = type(error).__name__ if code is None else ending(code)
    return AnalysisFailed(f"The analysis ended in the middle of it ({how}).")
