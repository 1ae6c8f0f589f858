"""Batch analysis of stored pairs in local processes or on a Dask cluster.

Cluster workers need fieldcam installed but have no data folder, so they receive the networks and
the complete pairs. Each process keeps its networks loaded between pairs.
"""

import os
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Executor, Future
from contextlib import contextmanager
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

from fieldcam.analysis.batch.parcels import PAIR_TIMEOUT_S, analyze_locally
from fieldcam.analysis.child import limit_resources
from fieldcam.analysis.process import describe_exit, open_log
from fieldcam.codec.readings import EncodedResult, parse_result
from fieldcam.errors import AnalysisError, AnalysisTimeoutError, FieldcamError
from fieldcam.parentage import exit_with_parent
from fieldcam.values import Expectation, SavedCapture
from fieldcam.values.status import WorkerConfig

_Given = ParamSpec("_Given")
_Result = TypeVar("_Result")


@dataclass(frozen=True, slots=True)
class Pool:
    """An executor together with the functions that submit pairs to it."""

    executor: Executor
    size: int
    """The number of pairs analyzed in parallel."""
    task: Callable[..., str]
    """The task function, called with `setup`, the output of `pack` and the expectation."""
    setup: object
    pack: Callable[[SavedCapture], object]
    explain: Callable[[BaseException], FieldcamError]
    """A function that converts an executor's exception to the pair's error."""

    def submit(self, saved: SavedCapture, expectation: Expectation) -> Future[str]:
        """Submit a pair, raising StorageError if its files are missing."""
        return self.executor.submit(self.task, self.setup, self.pack(saved), expectation)

    def outcome(self, done: Future[str]) -> EncodedResult:
        """Return a finished task's result, or raise its FieldcamError."""
        if done.cancelled():
            raise self.explain(CancelledError())
        error = done.exception()
        if error is None:
            return parse_result(done.result())
        raise error if isinstance(error, FieldcamError) else self.explain(error)


def count_cores() -> int:
    """Return the number of cores that this process may use."""
    return len(os.sched_getaffinity(0))


@contextmanager
def local_pool(setup: WorkerConfig, size: int, log: Path) -> Iterator[Pool]:
    """Run a pool of local processes whose output goes to `log`.

    A pair that crashes its process does not affect other pairs.
    """
    with _PebbleExecutor(size, log) as executor:
        yield Pool(
            executor, size, analyze_locally, setup, lambda saved: saved, _explain_local_error
        )


class _PebbleExecutor(Executor):
    """An executor around Pebble's pool, with a timeout for each task."""

    def __init__(self, size: int, log: Path) -> None:
        from pebble import ProcessPool

        # Spawn, because a fork would inherit the locks of this process's threads.
        self._pool = ProcessPool(
            size,
            initializer=_init_process,
            initargs=(os.getpid(), log),
            context=get_context("spawn"),
        )

    def submit(
        self, fn: Callable[_Given, _Result], /, *args: _Given.args, **kwargs: _Given.kwargs
    ) -> Future[_Result]:
        return self._pool.schedule(fn, args, kwargs, timeout=PAIR_TIMEOUT_S)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Abandon running tasks, which have not stored anything yet."""
        self._pool.stop()
        self._pool.join()


def _init_process(parent_pid: int, log: Path) -> None:
    """Tie a pool process to its parent, redirect its output and limit its resources."""
    exit_with_parent(parent_pid)
    with open_log(log) as output:
        for descriptor in (1, 2):
            os.dup2(output.fileno(), descriptor)
    limit_resources()


def _explain_local_error(error: BaseException) -> FieldcamError:
    if isinstance(error, TimeoutError):
        return AnalysisTimeoutError(
            f"The analysis took longer than {PAIR_TIMEOUT_S:g} s and was stopped."
        )
    code: Any = getattr(error, "exitcode", None)
    cause = type(error).__name__ if code is None else describe_exit(code)
    return AnalysisError(f"The analysis crashed ({cause}).")
