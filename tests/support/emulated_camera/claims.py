"""Interface claims by open device files, following the kernel's rules."""

import threading

from .bus import Plugged
from .descriptors import (
    CONTROL_IN,
    CONTROL_INTERFACE,
    CONTROL_OUT,
    EVENT_IN,
    EVENT_INTERFACE,
    STREAM_IN,
    STREAM_INTERFACE,
)

INTERFACES = {
    CONTROL_OUT: CONTROL_INTERFACE,
    CONTROL_IN: CONTROL_INTERFACE,
    EVENT_IN: EVENT_INTERFACE,
    STREAM_IN: STREAM_INTERFACE,
}
"""The interface of each endpoint."""


class Claims:
    """The claims of all files on a bus; thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._holders: dict[tuple[Plugged, int], object] = {}

    def take(self, plugged: Plugged, interface: int, file: object) -> bool:
        """Claim an interface and return whether this file now holds it."""
        with self._lock:
            return self._holders.setdefault((plugged, interface), file) is file

    def release(self, plugged: Plugged, interface: int, file: object) -> bool:
        """Release an interface and return whether this file held it."""
        with self._lock:
            if self._holders.get((plugged, interface)) is not file:
                return False
            del self._holders[plugged, interface]
            return True

    def is_held(self, plugged: Plugged, interface: int) -> bool:
        with self._lock:
            return (plugged, interface) in self._holders

    def others_hold(self, plugged: Plugged, file: object) -> bool:
        """Return whether another file holds any interface of the device."""
        with self._lock:
            return any(
                each is plugged and holder is not file
                for (each, _), holder in self._holders.items()
            )

    def drop(self, file: object) -> None:
        """Release all claims of a closed file."""
        with self._lock:
            self._holders = {key: one for key, one in self._holders.items() if one is not file}
