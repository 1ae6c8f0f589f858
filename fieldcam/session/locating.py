"""Where a walk is, if there is a GPS receiver; one may be plugged in at any time."""

from collections.abc import Callable

from fieldcam.positioning.fixes import Source
from fieldcam.positioning.receiver import Receiver
from fieldcam.values import GpsStatus, Position, events


class Locating:
    """The GPS position of a walk. A receiver may be plugged in at any time.

    A receiver error never blocks a capture. The error and the recovery are each reported once.
    """

    def __init__(
        self, find: Callable[[], Source | None], changed: Callable[[], None], tell: events.Listener
    ) -> None:
        """Call `changed` from the receiver's thread whenever `poll_status` has an update."""
        self._find, self._changed, self._tell = find, changed, tell
        self._receiver: Receiver | None = None
        self._trouble = ""

    def position(self) -> Position | None:
        """Return the current position. The camera thread calls this for each capture."""
        return None if self._receiver is None else self._receiver.status().position

    def status(self) -> GpsStatus | None:
        """Return the GPS status, or None if no receiver is found. Call from the walk's thread."""
        if self._receiver is None:
            if (source := self._find()) is None:
                return None
            self._receiver = Receiver(source, self._changed)
        found = self._receiver.status()
        if found.position is not None and self._trouble:
            self._trouble = ""
            self._tell(events.Done("The GPS receiver has a position again."))
        elif found.trouble not in ("", self._trouble):
            self._trouble = found.trouble
            self._tell(events.Unlocated(found.trouble))
        return found

    def close(self) -> None:
        """Close the receiver. Call this after the last `poll_status`."""
        if self._receiver is not None:
            self._receiver.close()
