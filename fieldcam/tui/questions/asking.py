"""Questions that take one key, or one short text."""

from collections.abc import Sequence
from typing import ClassVar, Literal

from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.events import Key
from textual.widgets import Input

from fieldcam.tui.keys import RESERVED_KEYS
from fieldcam.tui.questions.dialog import Dialog, InfoDialog, PromptDialog
from fieldcam.tui.ready_words import PRESET_KEYS, Presets
from fieldcam.tui.widgets.buttons import BigButton
from fieldcam.tui.widgets.steady_text import PlainText

InputKind = Literal["text", "integer", "number"]
MAX_NOTE_CHARS = 200
"""The maximum length of a note."""


class ConfirmDialog(Dialog[bool]):
    """A yes or no question, answered with Y, or with N or Escape.

    Enter and the shutter keys are ignored because they may have been meant for the screen below.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer(True)", "Yes"),
        Binding("n,escape", "answer(False)", "No"),
    ]

    def __init__(self, question: str) -> None:
        super().__init__()
        self._question = question

    def body(self) -> ComposeResult:
        """Yield the question and its buttons."""
        yield PlainText(self._question)
        with Horizontal(classes="keys"):
            yield BigButton("YES  Y", action="screen.answer(True)")
            yield BigButton("NO  N", action="screen.answer(False)")

    def action_answer(self, yes: bool) -> None:
        """Close the dialog with an answer."""
        self.dismiss(yes)


class NoticeDialog(InfoDialog):
    """A list of messages that the operator must acknowledge."""

    def __init__(self, messages: Sequence[str]) -> None:
        super().__init__()
        self._lines = tuple(messages)

    def body(self) -> ComposeResult:
        """Yield the messages."""
        for message in self._lines:
            yield PlainText(message)
        yield PlainText("Press any key to continue")


class TextDialog(PromptDialog[str]):
    """A prompt for one line of text, submitted with Enter."""

    def __init__(self, question: str, kind: InputKind = "text") -> None:
        """Create the prompt. `kind` can restrict the input to integers or numbers."""
        super().__init__()
        self._question, self._kind = question, kind

    def body(self) -> ComposeResult:
        """Yield the question and the input field."""
        yield PlainText(self._question)
        field = Input(type=self._kind, max_length=MAX_NOTE_CHARS)
        field.cursor_blink = False
        yield field
        yield PlainText("Enter: OK      Escape: back")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.validation_result is None or event.validation_result.is_valid:
            self.dismiss(event.value)


class PresetDialog(TextDialog):
    """A text prompt in which a digit typed into the empty field chooses a preset."""

    def __init__(self, question: str, presets: Presets) -> None:
        self._lines = dict(zip(PRESET_KEYS, presets.lines, strict=False))
        lines = [f"{key}  {line}" for key, line in self._lines.items()]
        custom_hint = "Or type your own (begin with a space if it starts with a digit):"
        super().__init__("\n".join(filter(None, (question, *lines, presets.problem, custom_hint))))

    def get_cached(self, app: App[object]) -> "PresetDialog":
        """Return the app's cached copy of this dialog, which opens twice as fast."""
        if not app.is_screen_installed(self._question):
            app.install_screen(self, self._question)
        return app.get_screen(self._question, PresetDialog)

    def on_screen_suspend(self) -> None:
        if self not in self.app.screen_stack:
            for field in self.query(Input):
                field.clear()

    def on_input_changed(self, event: Input.Changed) -> None:
        if event.value in self._lines:
            self.dismiss(self._lines[event.value])


class LearnKeyDialog(Dialog[str | None]):
    """A dialog that returns the name of the next key, or None for a reserved key."""

    def body(self) -> ComposeResult:
        """Yield the instruction."""
        yield PlainText("Press the button on the remote.      Escape: back")

    def on_key(self, event: Key) -> None:
        event.stop()
        self.dismiss(None if event.key in RESERVED_KEYS else event.key)
