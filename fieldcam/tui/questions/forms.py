"""Questions with several fields, or with a list to choose from."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar, TypeVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Input, Label, OptionList
from textual.widgets.option_list import Option

from fieldcam.errors import InputError
from fieldcam.tui.questions.asking import MAX_NOTE_CHARS
from fieldcam.tui.questions.dialog import PromptDialog
from fieldcam.tui.widgets.buttons import BigButton
from fieldcam.tui.widgets.steady_text import PlainText

Answer = TypeVar("Answer")


@dataclass(frozen=True, slots=True)
class Field:
    """One input field of a form."""

    label: str
    initial: str = ""
    """The initial text."""
    check: Callable[[str], object] | None = None
    """A validator that raises InputError, called when the field loses focus."""


class FormDialog(PromptDialog[Answer]):
    """A form in which Enter moves to the next field and submits from the last."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("down", "app.focus_next", "Next field", show=False),
        Binding("up", "app.focus_previous", "Previous field", show=False),
    ]

    def __init__(self, question: str, fields: Sequence[Field], make: Callable[..., Answer]) -> None:
        """Create a form. `make` receives each field's text and raises InputError if invalid."""
        super().__init__()
        self._question, self._fields, self._make = question, tuple(fields), make

    def body(self) -> ComposeResult:
        """Yield the question, fields and buttons."""
        yield PlainText(self._question)
        for field in self._fields:
            with Horizontal(classes="field"):
                yield Label(field.label, markup=False)
                yield Input(field.initial, max_length=MAX_NOTE_CHARS)
        yield PlainText(id="wrong")
        with Horizontal(classes="keys"):
            yield BigButton("NEXT  Enter", id="next", action="app.focus_next")
            yield BigButton("SAVE", id="take", action="screen.take")
            yield BigButton("BACK  Esc", action="screen.dismiss")

    def on_mount(self) -> None:
        for field in self.query(Input):
            field.cursor_blink = False

    def on_descendant_focus(self) -> None:
        """Update the buttons, since Enter submits only from the last field."""
        last = self.focused is self.query(Input).last()
        self.query_one("#next").display = not last
        self.query_one("#take", BigButton).label = "SAVE  Enter" if last else "SAVE"

    def on_input_blurred(self, event: Input.Blurred) -> None:
        """Validate a field before the operator moves on."""
        self._check(event.input)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        if event.input is self.query(Input).last():
            self.action_take()
        elif event.input is self.focused and self._check(event.input):
            self.focus_next()

    def action_take(self) -> None:
        """Validate all fields and submit the form."""
        if not all(self._check(each) for each in self.query(Input)):
            return
        try:
            answer = self._make(*(field.value for field in self.query(Input)))
        except InputError as error:
            self.query_one("#wrong", PlainText).update(str(error))
        else:
            self.dismiss(answer)

    def _check(self, line: Input) -> bool:
        """Validate a field. If it is invalid, show the error, mark the field and focus it."""
        field, problem = self._fields[list(self.query(Input)).index(line)], ""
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
        self._question, self._lines = question, tuple(lines)

    def body(self) -> ComposeResult:
        """Yield the question and the choices."""
        yield PlainText(self._question)
        yield OptionList(*(Option(line) for line in self._lines), markup=False)
        with Horizontal(classes="keys"):
            yield BigButton("BACK  Esc", action="screen.dismiss")

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self.dismiss(event.option_index)
