"""Several files on their way at once: while one waits for a disk or a host, others are read."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import islice
from typing import Generic, TypeVar

AT_ONCE = 4
Item = TypeVar("Item")


def placed(place: Callable[[str], bool], paths: Sequence[str]) -> Iterator[str]:
    """Run `transfer` on paths in parallel, yielding those that succeed as they finish."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        running = {pool.submit(place, path): path for path in paths}
        try:
            yield from (running[done] for done in as_completed(running) if done.result())
        finally:
            pool.shutdown(cancel_futures=True)


class Ahead(Iterator[Item], Generic[Item]):
    """An iterator whose items can be computed in advance during idle time."""

    def __init__(self, items: Iterator[Item], most: int) -> None:
        self._items, self._most = items, most
        self._made: deque[Item] = deque()

    def __next__(self) -> Item:
        return self._made.popleft() if self._made else next(self._items)

    def make_one(self) -> None:
        """Compute one item in advance, unless the buffer is full or no items are left."""
        if len(self._made) < self._most:
            self._made.extend(islice(self._items, 1))
