"""Buttons three rows high, for gloves; each does what its key does."""

from dataclasses import dataclass

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.widgets import Button

from fieldcam.tui.keys import find_action_key
from fieldcam.tui.text.telling import Tone


@dataclass(frozen=True, slots=True)
class ButtonSpec:
    """The label, action and tone of a large button."""

    label: str
    action: str
    tone: Tone


CAPTURE = ButtonSpec("CAPTURE", "shoot", Tone.BUSY)
ACCEPT = ButtonSpec("ACCEPT", "accept", Tone.GOOD)
RETAKE = ButtonSpec("RETAKE", "retake", Tone.BAD)
FALLEN = ButtonSpec("FALLEN", "fallen", Tone.ASK)
HIDDEN = ButtonSpec("HIDDEN", "hidden", Tone.ASK)
COMPARE = ButtonSpec("TWO DAYS", "two_days", Tone.PLAIN)
DEFAULT_BUTTONS = (CAPTURE, ACCEPT, RETAKE)
QUESTION_BUTTONS = (FALLEN, HIDDEN, COMPARE, RETAKE)
"""The buttons shown for a CONFIRM question."""
ALL_BUTTONS = (CAPTURE, ACCEPT, FALLEN, HIDDEN, COMPARE, RETAKE)
"""All buttons from left to right, ordered so that RETAKE never moves."""


class BigButton(Button, can_focus=False):
    """A button three rows high, for gloves. It never takes the focus from Space and Enter."""


class KeyButton(BigButton):
    """A large button that shows its key and has the ID `do-ACTION`."""

    def __init__(self, key: ButtonSpec) -> None:
        super().__init__(key.label, id=f"do-{key.action}", action=f"screen.{key.action}")
        self.add_class(f"-{key.tone}")
        self._spec = key

    def on_mount(self) -> None:
        """Add the key to the label now, since it may be a custom one."""
        self.label = f"{self._spec.label}  {find_action_key(self.screen, self._spec.action)}"


class BigButtons(Horizontal):
    """The Walk screen's row of buttons."""

    def compose(self) -> ComposeResult:
        for key in ALL_BUTTONS:
            yield KeyButton(key)

    def show(self, question: bool) -> None:
        """Show the buttons for a CONFIRM question, or else the normal ones."""
        shown = QUESTION_BUTTONS if question else DEFAULT_BUTTONS
        for key in ALL_BUTTONS:
            self.query_one(f"#do-{key.action}").display = key in shown
