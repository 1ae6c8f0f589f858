"""Where a walk is, if there is a GPS receiver; one may be plugged in at any time."""

from collections.abc import Callable

from fieldcam.positioning.fixes import Source
from fieldcam.positioning.receiver import Receiver
from fieldcam.values import GpsStatus, Position, events


class Locating:
    """A receiver's trouble stops no picture, and is said once; so is its end."""

    def __init__(
        self, find: Callable[[], Source | None], changed: Callable[[], None], tell: events.Listener
    ) -> None:
        """`changed` is called in the receiver's thread, when `status` has something to say."""
        self._find, self._changed, self._tell = find, changed, tell
        self._receiver: Receiver | None = None
        self._trouble = ""

    def position(self) -> Position | None:
        """In the camera's thread, at each shutter."""
        return None if self._receiver is None else self._receiver.status().position

    def status(self) -> GpsStatus | None:
        """In the walk's thread; None as long as no receiver is found."""
        if self._receiver is None:
            if (source := self._find()) is None:
                return None
            self._receiver = Receiver(source, self._changed)
        found = self._receiver.status()
        if found.position is not None and self._trouble:
            self._trouble = ""
            self._tell(events.Done("The GPS receiver knows where it is again."))
        elif found.trouble not in ("", self._trouble):
            self._trouble = found.trouble
            self._tell(events.Unlocated(found.trouble))
        return found

    def close(self) -> None:
        """After the last call of `status`."""
        if self._receiver is not None:
            self._receiver.close()
