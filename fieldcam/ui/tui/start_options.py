"""The data folder behind the Start screen, and whether a camera is attached."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from fieldcam._util import system
from fieldcam.camera.discovery import check_camera_present
from fieldcam.errors import FieldcamError
from fieldcam.workflows.walk.interface import Walk
from fieldcam.workflows.walk.messages import Listener

StartWalk = Callable[[Listener], Walk]
"""Starts a walk that sends its messages to the listener."""


@dataclass(frozen=True, slots=True)
class StartOptions:
    """What the app needs for its Start screen."""

    data: Path
    start_calipers: StartWalk
    opens_with_camera: bool = False
    """Whether the app skips the Start screen, and resumes the camera's walk."""
    opens_review: bool = False
    """Whether it goes on from the Start screen to the review."""


def is_camera_attached(data: Path) -> bool:
    """Return whether a stereo camera is attached, without opening it."""
    if not system.IS_LINUX:
        return False
    try:
        check_camera_present(data)
    except FieldcamError:  # The walk says what is wrong, also with camera.toml.
        return False
    return True
