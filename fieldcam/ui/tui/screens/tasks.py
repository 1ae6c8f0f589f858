"""The tasks for which the Start screen or the Import screen is left."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from enum import Enum, auto

from textual.message import Message

from fieldcam.season.queries.checks import BlockToReview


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
    review: Sequence[BlockToReview] | None = None
    """The blocks that follow this one in a review, or None if this is no review."""

    @classmethod
    def review_first(cls, blocks: Sequence[BlockToReview]) -> Chosen:
        """Return the task of checking the first of some blocks, and then the others."""
        return cls(Task.CHECK, blocks[0].name, blocks[0].last_visit, blocks[1:])
