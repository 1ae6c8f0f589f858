"""An IN endpoint that fits the device's queued transfers to the host's requests."""

import errno
from collections import deque
from dataclasses import dataclass


@dataclass(slots=True)
class Outgoing:
    """One transfer from the device."""

    data: memoryview
    ready_ns: int
    error: int = 0
    """The errno that ends the transfer, or 0 on success."""


@dataclass(frozen=True, slots=True)
class Taken:
    """The result of one host request."""

    data: memoryview
    error: int = 0


_NOTHING = memoryview(b"")


class InPipe:
    """A queue of transfers; the caller holds the bus's lock."""

    def __init__(self, packet_bytes: int) -> None:
        self.packet_bytes = packet_bytes
        self.halted = False
        self._queue: deque[Outgoing] = deque()

    def __len__(self) -> int:
        return len(self._queue)

    def put(self, outgoing: Outgoing) -> None:
        self._queue.append(outgoing)

    def send(self, data: bytes, ready_ns: int) -> None:
        self.put(Outgoing(memoryview(data), ready_ns))

    def clear(self) -> None:
        self._queue.clear()

    def last_ready_ns(self) -> int:
        """The time when all queued transfers will have been sent, or 0 if there are none."""
        return self._queue[-1].ready_ns if self._queue else 0

    def waiting_bytes(self) -> int:
        return sum(len(outgoing.data) for outgoing in self._queue)

    def take(self, length: int, now_ns: int) -> Taken | None:
        """Return the response to a request for `length` bytes, or None if it must wait.

        A transfer longer than the request continues in the next request, unless a packet would not
        fit. In that case the rest is lost and the host gets EOVERFLOW (babble), as with a real
        controller.
        """
        if self.halted:
            return Taken(_NOTHING, errno.EPIPE)
        if not self._queue or self._queue[0].ready_ns > now_ns:
            return None
        first = self._queue[0]
        if first.error:
            return self._failed(self._queue.popleft(), length)
        if len(first.data) <= length:
            return Taken(self._queue.popleft().data)
        if length % self.packet_bytes:
            return Taken(self._queue.popleft().data[:length], errno.EOVERFLOW)
        taken, first.data = first.data[:length], first.data[length:]
        return Taken(taken)

    def _failed(self, outgoing: Outgoing, length: int) -> Taken:
        self.halted = outgoing.error == errno.EPIPE
        return Taken(outgoing.data[:length], outgoing.error)
