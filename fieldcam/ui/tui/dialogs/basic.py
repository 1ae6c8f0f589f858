"""General-purpose dialogs: approvals, notices, text input, forms and choices."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar, Literal

from textual.app import App, ComposeResult
from textual.await_complete import AwaitComplete
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.events import Key
from textual.screen import ModalScreen
from textual.widgets import Input, Label, OptionList
from textual.widgets.option_list import Option

from fieldcam.errors import InputError
from fieldcam.ui.terminal.keys import RESERVED_KEYS
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText, titled

InputKind = Literal["text", "integer", "number"]
MAX_NOTE_CHARS = 200
"""The maximum length of a note."""


class Dialog[Answer](ModalScreen[Answer]):
    """A modal dialog that is dismissed only once, however quickly input arrives.

    A second dismissal would make Textual close the screen below.
    """

    hint: ClassVar[str] = ""
    """The keys, as shown in the box's lower border."""

    def compose(self) -> ComposeResult:
        """Yield the dialog's box with the widgets from `body` inside."""
        with titled(Vertical(classes="box"), self.TITLE or "") as box:
            box.border_subtitle = self.hint
            yield from self.body()

    def body(self) -> ComposeResult:
        """Yield the widgets inside the dialog's box."""
        return ()

    def dismiss(self, result: Answer | None = None) -> AwaitComplete:
        """Close the dialog with a result, ignoring any later call."""
        if self.app.screen is not self:
            return AwaitComplete()
        return super().dismiss(result)


class PromptDialog[Answer](Dialog[Answer | None]):
    """A dialog that Escape cancels with the result None."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss", "Back")]


class InfoDialog(Dialog[None]):
    """A dialog that any key or click closes."""

    hint = "Press any key"

    def on_key(self, event: Key) -> None:
        """Close the dialog on any key, without passing the key on."""
        event.stop()
        self.dismiss()

    def on_click(self) -> None:
        """Close the dialog on any click."""
        self.dismiss()


class YesNoDialog(Dialog[bool]):
    """A yes or no question, answered with Y, or with N or Escape.

    Enter and the shutter keys are ignored because they may have been meant for the screen below.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("y", "answer(True)", "Yes"),
        Binding("n,escape", "answer(False)", "No"),
        Binding("u", "answer(False)", "Undo"),
    ]

    def __init__(self, question: str) -> None:
        super().__init__()
        self.question = question

    def body(self) -> ComposeResult:
        """Yield the question and its buttons."""
        yield PlainText(self.question)
        with Horizontal(classes="keys"):
            yield BigButton("Y  Yes", action="screen.answer(True)")
            yield BigButton("N  No", action="screen.answer(False)")

    def on_key(self, event: Key) -> None:
        """Beep at digits, so that someone who is looking at USB calipers notices the question."""
        if event.key.isdigit():
            self.app.bell()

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


class TextDialog(PromptDialog[str]):
    """A prompt for one line of text, submitted with Enter."""

    hint = "enter OK  esc Back"

    def __init__(self, question: str, kind: InputKind = "text") -> None:
        """Create the prompt. `kind` can restrict the input to integers or numbers."""
        super().__init__()
        self._question = question
        self._kind = kind

    def body(self) -> ComposeResult:
        """Yield the question and the input field."""
        yield PlainText(self._question)
        field = Input(type=self._kind, max_length=MAX_NOTE_CHARS)
        field.cursor_blink = False
        yield field

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Close the dialog with the entered text, unless it is invalid."""
        if event.validation_result is None or event.validation_result.is_valid:
            self.dismiss(event.value)


class PresetDialog(TextDialog):
    """A text prompt in which a digit typed into the empty field chooses a preset."""

    def __init__(self, question: str, presets: Sequence[str]) -> None:
        self._lines = {str(digit): line for digit, line in enumerate(presets, start=1)}
        lines = [f"{key}  {line}" for key, line in self._lines.items()]
        custom_hint = "Or type your own (begin with a space if it starts with a digit):"
        super().__init__("\n".join((question, *lines, custom_hint)))

    def get_cached(self, app: App[object]) -> PresetDialog:
        """Return the app's cached copy of this dialog, which opens twice as fast."""
        if not app.is_screen_installed(self._question):
            app.install_screen(self, self._question)
        return app.get_screen(self._question, PresetDialog)

    def on_screen_suspend(self) -> None:
        """Clear the input field once the dialog has closed, so that it can be reused."""
        if self not in self.app.screen_stack:
            for field in self.query(Input):
                field.clear()

    def on_input_changed(self, event: Input.Changed) -> None:
        """Close the dialog with a preset's text as soon as its shortcut is typed."""
        if event.value in self._lines:
            self.dismiss(self._lines[event.value])


class LearnKeyDialog(Dialog[str | None]):
    """A dialog that returns the name of the next key, or None for a reserved key."""

    hint = "esc Back"

    def body(self) -> ComposeResult:
        """Yield the instruction."""
        yield PlainText("Press the button on the remote.")

    def on_key(self, event: Key) -> None:
        """Close the dialog with the pressed key, or with None if that key is reserved."""
        event.stop()
        self.dismiss(None if event.key in RESERVED_KEYS else event.key)


@dataclass(frozen=True, slots=True)
class Field:
    """One input field of a form."""

    label: str
    initial: str = ""
    """The initial text."""
    check: Callable[[str], object] | None = None
    """A validator that raises InputError, called when the field loses focus."""


class FormDialog[Answer](PromptDialog[Answer]):
    """A form in which Enter moves to the next field and submits from the last."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("down", "app.focus_next", "Next field", show=False),
        Binding("up", "app.focus_previous", "Previous field", show=False),
    ]

    def __init__(self, question: str, fields: Sequence[Field], make: Callable[..., Answer]) -> None:
        """Create a form. `make` receives each field's text and raises InputError if invalid."""
        super().__init__()
        self._question = question
        self._fields = tuple(fields)
        self._make = make

    def body(self) -> ComposeResult:
        """Yield the question, fields and buttons."""
        yield PlainText(self._question)
        for field in self._fields:
            with Horizontal(classes="field"):
                yield Label(field.label)
                yield Input(field.initial, max_length=MAX_NOTE_CHARS)
        yield PlainText(id="wrong")
        with Horizontal(classes="keys"):
            yield BigButton("Enter  Next", id="next", action="app.focus_next")
            yield BigButton("Save", id="take", action="screen.take")
            yield BigButton("Esc  Back", action="screen.dismiss")

    def on_mount(self) -> None:
        """Turn off cursor blinking in the input fields."""
        for field in self.query(Input):
            field.cursor_blink = False

    def on_descendant_focus(self) -> None:
        """Update the buttons, since Enter submits only from the last field."""
        last = self.focused is self.query(Input).last()
        self.query_one("#next").display = not last
        self.query_one("#take", BigButton).label = "Enter  Save" if last else "Save"

    def on_input_blurred(self, event: Input.Blurred) -> None:
        """Validate a field before the operator moves on."""
        self._check(event.input)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Submit the form from the last field, or else move on if the field is valid."""
        if event.input is self.query(Input).last():
            self.action_take()
        elif event.input is self.focused and self._check(event.input):
            self.focus_next()

    def action_take(self) -> None:
        """Validate all fields and close the dialog with the answer, or show the error."""
        if not all(self._check(field) for field in self.query(Input)):
            return
        try:
            answer = self._make(*(field.value for field in self.query(Input)))
        except InputError as error:
            self.query_one("#wrong", PlainText).update(str(error))
        else:
            self.dismiss(answer)

    def _check(self, line: Input) -> bool:
        """Return whether a field is valid; if not, show the error, mark it and focus it."""
        field = self._fields[list(self.query(Input)).index(line)]
        problem = ""
        try:
            if field.check is not None:
                field.check(line.value)
        except InputError as error:
            problem = str(error)
            line.focus()
        line.set_class(bool(problem), "-wrong")
        if problem or not self.query("Input.-wrong"):
            self.query_one("#wrong", PlainText).update(problem)
        return not problem


class ChoiceDialog(PromptDialog[int]):
    """A list of choices that returns the index of the chosen one."""

    def __init__(self, question: str, lines: Sequence[str]) -> None:
        super().__init__()
        self._question = question
        self._lines = tuple(lines)

    def body(self) -> ComposeResult:
        """Yield the question and the choices."""
        yield PlainText(self._question)
        yield OptionList(*(Option(line) for line in self._lines))
        with Horizontal(classes="keys"):
            yield BigButton("Esc  Back", action="screen.dismiss")

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Close the dialog with the index of the selected choice."""
        self.dismiss(event.option_index)
