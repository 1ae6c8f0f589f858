"""Several files on their way at once: while one waits for a disk or a host, others are read."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import islice
from typing import Generic, TypeVar

PARALLEL_TRANSFERS = 4
Item = TypeVar("Item")


def transfer_in_parallel(transfer: Callable[[str], bool], paths: Sequence[str]) -> Iterator[str]:
    """Run `transfer` on paths in parallel, yielding those that succeed as they finish."""
    with ThreadPoolExecutor(PARALLEL_TRANSFERS) as pool:
        running = {pool.submit(transfer, path): path for path in paths}
        try:
            yield from (running[done] for done in as_completed(running) if done.result())
        finally:
            pool.shutdown(cancel_futures=True)


class Prefetcher(Iterator[Item], Generic[Item]):
    """An iterator whose items can be computed in advance during idle time."""

    def __init__(self, items: Iterator[Item], capacity: int) -> None:
        self._items, self._capacity = items, capacity
        self._buffer: deque[Item] = deque()

    def __next__(self) -> Item:
        return self._buffer.popleft() if self._buffer else next(self._items)

    def prefetch(self) -> None:
        """Compute one item in advance, unless the buffer is full or no items are left."""
        if len(self._buffer) < self._capacity:
            self._buffer.extend(islice(self._items, 1))
