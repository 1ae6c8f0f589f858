"""Real and simulated clocks for the emulated cameras."""

from threading import Condition
from time import monotonic_ns
from typing import Protocol


class Clock(Protocol):
    """A nanosecond clock with an arbitrary epoch."""

    def now_ns(self) -> int: ...

    def wait(self, changed: Condition, longest_ns: int) -> None:
        """Wait up to this long, or until `changed` (held by the caller) is notified."""
        ...


class MachineClock:
    """A real-time clock."""

    def now_ns(self) -> int:
        return monotonic_ns()

    def wait(self, changed: Condition, longest_ns: int) -> None:
        changed.wait(longest_ns / 1e9)


class SteppedClock:
    """A single-threaded clock that jumps ahead on each wait, so timeouts are instant."""

    def __init__(self) -> None:
        self._now_ns = 1_000_000_000

    def now_ns(self) -> int:
        return self._now_ns

    def wait(self, changed: Condition, longest_ns: int) -> None:
        self._now_ns += longest_ns


class DeviceClock:
    """A camera's counter, which starts at 0 on power-up and drifts slightly."""

    def __init__(self, started_ns: int, drift_ppm: float = 0.0) -> None:
        self._started_ns = started_ns
        self._rate = 1.0 + drift_ppm * 1e-6

    def at(self, now_ns: int) -> int:
        """Return the counter's value at this host time."""
        return round((now_ns - self._started_ns) * self._rate)
