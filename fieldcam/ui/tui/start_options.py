"""The data folder behind the Start screen, and whether a camera is attached."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto
from pathlib import Path

from textual.message import Message

from fieldcam._util import system
from fieldcam.camera.discovery import check_camera_present
from fieldcam.errors import FieldcamError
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
    """The name of a stored block, or None to ask for a new one."""
    day: date | None = None
    """The visit to open, if it is not today's."""


@dataclass(frozen=True, slots=True)
class StartOptions:
    """What the app needs for its Start screen."""

    data: Path
    start_calipers: StartWalk
    opens_with_camera: bool = False
    """Whether the app skips the Start screen, and resumes the camera's walk."""


def is_camera_attached(data: Path) -> bool:
    """Return whether a stereo camera is attached, without opening it."""
    if not system.IS_LINUX:
        return False
    try:
        check_camera_present(data)
    except FieldcamError:  # The walk says what is wrong, also with camera.toml.
        return False
    return True
