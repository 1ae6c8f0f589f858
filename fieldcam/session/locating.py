"""Where a walk is, if there is a GPS receiver; one may be plugged in at any time."""

from collections.abc import Callable

from fieldcam.positioning.fixes import Source
from fieldcam.positioning.receiver import Receiver
from fieldcam.values import GpsStatus, Position, events


class GpsTracker:
    """The GPS position of a walk. A receiver may be plugged in at any time.

    A receiver error never blocks a capture. The error and the recovery are each reported once.
    """

    def __init__(
        self,
        find: Callable[[], Source | None],
        changed: Callable[[], None],
        notify: events.Listener,
    ) -> None:
        """Call `changed` from the receiver's thread whenever `poll_status` has an update."""
        self._find, self._changed, self._notify = find, changed, notify
        self._receiver: Receiver | None = None
        self._error = ""

    def get_position(self) -> Position | None:
        """Return the current position. The camera thread calls this for each capture."""
        return None if self._receiver is None else self._receiver.status().position

    def poll_status(self) -> GpsStatus | None:
        """Return the GPS status, or None if no receiver is found. Call from the walk's thread."""
        if self._receiver is None:
            if (source := self._find()) is None:
                return None
            self._receiver = Receiver(source, self._changed)
        found = self._receiver.status()
        if found.position is not None and self._error:
            self._error = ""
            self._notify(events.Done("The GPS receiver has a position again."))
        elif found.error not in ("", self._error):
            self._error = found.error
            self._notify(events.PositionLost(found.error))
        return found

    def close(self) -> None:
        """Close the receiver. Call this after the last `poll_status`."""
        if self._receiver is not None:
            self._receiver.close()
