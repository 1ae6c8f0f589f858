"""Spreading an import over the computer's cores.

A worker is one subprocess that reads videos and one that analyzes passes, which together keep two
cores busy. The results are used in the order of the videos, whatever the number of workers.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue


class WorkerPool[Worker]:
    """Threads that run tasks in order, and lend each task one of some workers."""

    def __init__(self, workers: Sequence[Worker]) -> None:
        self._threads = ThreadPoolExecutor(len(workers))
        self._free = SimpleQueue[Worker]()
        for worker in workers:
            self._free.put(worker)

    def submit[Result](self, task: Callable[[Worker], Result]) -> Future[Result]:
        """Queue a task, which gets a worker that no other is using."""

        def run() -> Result:
            worker = self._free.get()
            try:
                return task(worker)
            finally:
                self._free.put(worker)

        return self._threads.submit(run)

    def close(self) -> None:
        """Drop the tasks that have not begun, and wait for the others."""
        self._threads.shutdown(cancel_futures=True)
