"""Spreading an import over the computer's cores.

A lane is one subprocess that reads videos and one that analyzes passes, which together keep two
cores busy. The results are used in the order of the videos, so the number of lanes changes nothing.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from typing import Generic, TypeVar

from fieldcam._util import system

_Tool = TypeVar("_Tool")
_Result = TypeVar("_Result")
LANE_CORES, LANE_BYTES = 2, 1_500_000_000


def count_lanes(videos: int) -> int:
    """Return how many lanes the cores and the free memory allow, and some videos can use."""
    by_memory = system.measure_free_memory_bytes() // LANE_BYTES
    return max(min(system.count_cores() // LANE_CORES, by_memory, videos), 1)


class ToolPool(Generic[_Tool]):
    """Threads that run tasks in order, and lend each task one of some tools."""

    def __init__(self, tools: Sequence[_Tool]) -> None:
        self._threads = ThreadPoolExecutor(len(tools))
        self._free = SimpleQueue[_Tool]()
        for each in tools:
            self._free.put(each)

    def submit(self, task: Callable[[_Tool], _Result]) -> Future[_Result]:
        """Queue a task, which gets a tool that no other is using."""

        def run() -> _Result:
            tool = self._free.get()
            try:
                return task(tool)
            finally:
                self._free.put(tool)

        return self._threads.submit(run)

    def close(self) -> None:
        """Drop the tasks that have not begun, and wait for the others."""
        self._threads.shutdown(cancel_futures=True)
