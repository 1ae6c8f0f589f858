"""The data folder behind the Start screen, and whether its user works with a camera."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import write_durably
from fieldcam.camera.discovery import check_camera_present
from fieldcam.errors import DeviceError, StorageError, UnsupportedSystemError
from fieldcam.session.interface import Walk
from fieldcam.session.messages import Listener
from fieldcam.store.folder import LOG_NAME, find_database

NO_CAMERA_NAME = "no-camera"
"""The file whose presence in a data folder means that its user last worked without a camera."""
StartWalk = Callable[[Listener], Walk]
"""Starts a walk that sends its messages to the listener."""


@dataclass(frozen=True, slots=True)
class StartOptions:
    """What the app needs for its Start screen."""

    data: Path
    start_calipers: StartWalk
    opens_with_camera: bool = False
    """Whether the app skips the Start screen, and resumes the camera's walk."""
    today: Callable[[], date] = date.today

    def remember_camera(self, has_camera: bool) -> None:
        """Record for the next start whether the user works with a camera."""
        marker = self.data / NO_CAMERA_NAME
        with suppress(OSError, StorageError):  # On a full disk, the advice must still open.
            if has_camera:
                marker.unlink(missing_ok=True)
            elif not marker.exists():
                write_durably(marker, b"")


def expects_camera(data: Path) -> bool:
    """Return whether a camera is attached, or was used the last time in this data folder.

    Call this before the folder is opened, which would create it.
    """
    if not system.IS_LINUX:
        return False
    is_new = not (find_database(data).exists() or (data / LOG_NAME).exists())
    if not is_new and not (data / NO_CAMERA_NAME).exists():
        return True
    try:
        check_camera_present(data)
    except (DeviceError, UnsupportedSystemError):
        return False
    return True
