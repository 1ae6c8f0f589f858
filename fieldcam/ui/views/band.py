"""The band at the top of a screen or the page: the state and next action, in color and sound."""

from dataclasses import dataclass
from enum import StrEnum


class Tone(StrEnum):
    """The kind of a state."""

    GOOD = "good"
    ASK = "ask"
    BAD = "bad"
    BUSY = "busy"
    PLAIN = "plain"


FILLS = {
    Tone.GOOD: "#4ade80",
    Tone.ASK: "#fbbf24",
    Tone.BAD: "#f87171",
    Tone.BUSY: "#7dd3fc",
    Tone.PLAIN: "#d4d4d8",
}


class Tune(StrEnum):
    """A sound to play."""

    LEFT = "left"
    RIGHT = "right"
    UP = "up"
    DOWN = "down"
    CLOSER = "closer"
    FARTHER = "farther"
    PHOTO = "photo"
    CIRCLE = "circle"
    STOP = "stop"
    DONE = "done"
    QUESTION = "question"
    ERROR = "error"


@dataclass(frozen=True, slots=True)
class Band:
    """A state and what to do about it."""

    tone: Tone
    headline: str
    """A symbol and a word or two."""
    sentence: str
    badge: str = ""
    """What the picture shows in large letters."""
    tune: Tune | None = None
    speech: str = ""
    is_result: bool = False
    """Whether the scan needs no more views, so that the operator can check its fruitlets."""


@dataclass(frozen=True, slots=True)
class ControlNames:
    """What a front end calls the controls that a band mentions, each after the word "press"."""

    photo: str
    count: str
    skip: str
    next_tree: str
    next_list: str
    resume: str
    answer: str
    keyboard: str
    """What follows a key that has no button, to say where it is."""

    def format_menu_hint(self, name: str) -> str:
        """Return how to run a command that has no key, such as "Press / and choose Device"."""
        return f"Press /{self.keyboard} and choose {name}"


KEYS = ControlNames("Space", "#", "K", "X", "Tab", "/ and choose Pause", "A to answer", "")
BUTTONS = ControlNames(
    "Photo", "Count", "Skip", "Next tree", "Next list", "Resume", "Answer", " on the laptop"
)
