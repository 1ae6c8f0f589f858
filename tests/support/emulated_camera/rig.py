"""The state that the cameras of a rig have in common: flash, sync wire and scene."""

from collections.abc import Callable
from typing import Protocol

from .bus import UsbBus
from .scenes import Image, SceneSource
from .shutter import Exposure

_SAME_EXPOSURE_NS = 1_000_000
"""Exposures that begin within this time of each other see the same scene."""


class Wired(Protocol):
    """A camera as seen by the others on the sync wire."""

    def edge(self, line: str, rising: bool, now_ns: int) -> None: ...


class Head:
    """The common hardware of a rig; all calls are made under the bus's lock."""

    def __init__(self, bus: UsbBus, source: SceneSource) -> None:
        self.bus = bus
        self.flashes = 0
        """The number of times that the flash has fired."""
        self._source = source
        self._wired: list[Wired] = []
        self.ordinal = -1
        self._begun_ns: int | None = None
        self._pulse_ns = (0, 0)

    def wire(self, camera: Wired) -> None:
        self._wired.append(camera)

    def now_ns(self) -> int:
        return self.bus.clock.now_ns()

    def edge(self, sender: Wired, line: str, rising: bool, now_ns: int) -> None:
        """Propagate a level change on the sync wire to all other cameras."""
        for camera in self._wired:
            if camera is not sender:
                camera.edge(line, rising, now_ns)

    def flash(self, start_ns: int, end_ns: int) -> None:
        """Fire the flash for this interval."""
        self.flashes += 1
        self._pulse_ns = (start_ns, end_ns)

    def lit_us(self, exposure: Exposure) -> float:
        """Return how long the flash overlaps an exposure."""
        start_ns = max(exposure.start_ns, self._pulse_ns[0])
        end_ns = min(exposure.end_ns, self._pulse_ns[1])
        return max(0, end_ns - start_ns) / 1000

    def look(self, exposure: Exposure) -> tuple[Image, Image]:
        """Return the left and right images, which are the same for simultaneous exposures."""
        begun_ns = self._begun_ns
        if begun_ns is None or abs(exposure.start_ns - begun_ns) > _SAME_EXPOSURE_NS:
            self.ordinal += 1
            self._begun_ns = exposure.start_ns
        return self._source(self.ordinal)

    def later(self, after_ns: int, act: Callable[[], None]) -> None:
        """Schedule an action after this delay."""
        self.bus.at(self.now_ns() + after_ns, act)
