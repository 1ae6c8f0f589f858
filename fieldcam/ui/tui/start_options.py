"""The data folder behind the Start screen, and whether its user works with a camera."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto
from pathlib import Path

from textual.message import Message

from fieldcam._util import system
from fieldcam.camera.discovery import check_camera_present
from fieldcam.errors import DeviceError, UnsupportedSystemError
from fieldcam.storage.store.folder import LOG_NAME, NO_CAMERA_NAME, find_database
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Listener

StartWalk = Callable[[Listener], Walk]
"""Starts a walk that sends its messages to the listener."""


class Task(Enum):
    """What the Start screen is left for. The first five are for a block, without the camera."""

    MEASURE = auto()
    ADVICE = auto()
    SET_UP = auto()
    ROUTE = auto()
    CHECK = auto()
    CAMERA = auto()
    DEMO = auto()


@dataclass
class Chosen(Message):
    """The user chose a task that is done on other screens."""

    task: Task
    block: str | None = None
    """The name of a stored block, if the task is about one."""
    day: date | None = None
    """The visit to open, if it is not today's."""


@dataclass(frozen=True, slots=True)
class StartOptions:
    """What the app needs for its Start screen."""

    data: Path
    start_calipers: StartWalk
    opens_with_camera: bool = False
    """Whether the app skips the Start screen, and resumes the camera's walk."""
    today: Callable[[], date] = date.today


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
