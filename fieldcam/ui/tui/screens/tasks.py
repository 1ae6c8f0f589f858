"""The tasks for which the Start screen or the Import screen is left."""

from dataclasses import dataclass
from datetime import date
from enum import Enum, auto

from textual.message import Message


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
