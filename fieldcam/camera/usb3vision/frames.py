"""Received blocks and the memory that they lie in."""

import weakref
from collections import deque
from dataclasses import dataclass

import numpy as np

from fieldcam.camera.usb3vision.leaders import Leader
from fieldcam.camera.usb3vision.transport import Bytes


@dataclass(frozen=True, slots=True, eq=False)
class UsbFrame:
    """A complete block, in the buffer that the kernel filled."""

    leader: Leader
    payload: Bytes
    """The valid bytes according to the trailer."""


class FramePool:
    """A pool of frame buffers, each reused once nothing refers to its frame.

    Fresh memory costs a page fault per 4 KiB, which is about as slow as filling it.
    """

    def __init__(self, capacity: int, count: int) -> None:
        self._count = count
        self._capacity = capacity
        # Touch the memory now, so that no page fault occurs during a transfer.
        self._free = deque(bytearray(b"\1") * capacity for _ in range(count))

    def take(self) -> Bytes:
        """Return a (capacity,) byte array, allocating a new one rather than waiting."""
        block = self._free.popleft() if self._free else bytearray(self._capacity)
        # Every view refers to this base array, so it lives as long as any of them.
        array = np.frombuffer(block, np.uint8)
        weakref.finalize(array, self._give_back, block).atexit = False
        return array

    def _give_back(self, block: bytearray) -> None:
        if len(self._free) < self._count:
            self._free.append(block)
