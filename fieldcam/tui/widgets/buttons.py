"""Buttons three rows high, for gloves; each does what its key does."""

from dataclasses import dataclass

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widgets import Button

from fieldcam.tui.keys import key_of
from fieldcam.tui.text.telling import Tone


@dataclass(frozen=True, slots=True)
class Key:
    """The label, action and tone of a large button."""

    word: str
    action: str
    tone: Tone


CAPTURE = Key("CAPTURE", "shoot", Tone.BUSY)
ACCEPT = Key("ACCEPT", "accept", Tone.GOOD)
RETAKE = Key("RETAKE", "retake", Tone.BAD)
FALLEN = Key("FALLEN", "fallen", Tone.ASK)
HIDDEN = Key("HIDDEN", "hidden", Tone.ASK)
COMPARE = Key("TWO DAYS", "two_days", Tone.PLAIN)
USUAL = (CAPTURE, ACCEPT, RETAKE)
QUESTION = (FALLEN, HIDDEN, COMPARE, RETAKE)
"""The buttons shown for a CONFIRM question."""
ALL = (CAPTURE, ACCEPT, FALLEN, HIDDEN, COMPARE, RETAKE)
"""All buttons from left to right, ordered so that RETAKE never moves."""


class BigButton(Button, can_focus=False):
    """A button three rows high, for gloves. It never takes the focus from Space and Enter."""


class KeyButton(BigButton):
    """A large button that shows its key and has the ID `do-ACTION`."""

    def __init__(self, key: Key) -> None:
        super().__init__(key.word, id=f"do-{key.action}", action=f"screen.{key.action}")
        self.add_class(f"-{key.tone}")
        self._key = key

    def on_mount(self) -> None:
        """Add the key to the label now, since it may be a custom one."""
        self.label = f"{self._key.word}  {key_of(self.screen, self._key.action)}"


class BigButtons(Horizontal):
    """The Walk screen's row of buttons."""

    def compose(self) -> ComposeResult:
        for key in ALL:
            yield KeyButton(key)

    def show(self, question: bool) -> None:
        """Show the buttons for a CONFIRM question, or else the normal ones."""
        shown = QUESTION if question else USUAL
        for key in ALL:
            self.query_one(f"#do-{key.action}").display = key in shown
