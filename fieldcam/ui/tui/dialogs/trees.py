"""The table in which bloom counts and trunk girths are entered tree by tree."""

from collections.abc import Callable
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Input, Label, OptionList

from fieldcam.errors import InputError
from fieldcam.types import Setting
from fieldcam.types.plausibility import format_setting_warning
from fieldcam.ui.tui.dialogs.basic import MAX_NOTE_CHARS, PromptDialog
from fieldcam.ui.tui.text.setup import TREE_HEADING, format_tree_rows
from fieldcam.ui.tui.widgets.basic import PlainText
from fieldcam.workflows.walk.setup import SetupState, TreeInfo

HINT = "Enter: save and go on    Up, Down: other tree    Esc: done"
CLEAR = "-"


class TreeTable(PromptDialog[None]):
    """A table that saves each value at once and moves to the next tree.

    Its first row holds the value for all trees that have none of their own.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("down", "move(1)", "Next tree", show=False),
        Binding("up", "move(-1)", "Previous tree", show=False),
    ]

    def __init__(
        self,
        question: str,
        setting: Setting,
        parse: Callable[[str], float],
        state: SetupState,
        save: Callable[[float | None, TreeInfo | None], object],
    ) -> None:
        """Create the table. `save` receives a value, or None for unknown, and its tree."""
        super().__init__()
        self._question = question
        self._setting = setting
        self._parse = parse
        self._state = state
        self._save = save
        self._questioned: tuple[int, float | None] | None = None
        """The row and implausible value that a second Enter approves."""

    def body(self) -> ComposeResult:
        """Yield the question, the table and the field for the selected tree."""
        yield PlainText(
            f"{self._question} Type {CLEAR} to clear a value.\n\n{TREE_HEADING}", id="top"
        )
        rows = OptionList(*format_tree_rows(self._state))
        rows.can_focus = False
        yield rows
        with Horizontal(classes="field"):
            yield Label()
            yield Input(max_length=MAX_NOTE_CHARS)
        yield PlainText(HINT, id="wrong")

    def on_mount(self) -> None:
        """Select the first row."""
        self.query_one(Input).cursor_blink = False
        self._select(0)

    def show(self, state: SetupState) -> None:
        """Display the values that are stored now."""
        self._state = state
        for rows in self.query(OptionList):
            for index, line in enumerate(format_tree_rows(state)[: rows.option_count]):
                rows.replace_option_prompt_at_index(index, line)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Select the row that was clicked."""
        self._select(event.option_index)

    def action_move(self, by: int) -> None:
        """Select the next or previous row without saving."""
        self._select((self._row + by) % (len(self._state.trees) + 1))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Save the typed value, if any, and go to the next tree or close after the last."""
        if text := event.value.strip():
            try:
                value = None if text == CLEAR else self._parse(text)
            except InputError as error:
                self._warn(str(error))
                return
            warning = format_setting_warning(self._setting, value)
            if warning and self._questioned != (self._row, value):
                self._questioned = self._row, value
                self._warn(f"{warning} Press Enter again to keep it.")
                return
            self._save(value, self._tree)
        if self._row == len(self._state.trees):
            self.dismiss(None)
        else:
            self._select(self._row + 1)

    @property
    def _tree(self) -> TreeInfo | None:
        return self._state.trees[self._row - 1] if self._row else None

    def _select(self, row: int) -> None:
        self._row = self.query_one(OptionList).highlighted = row
        self._questioned = None
        self.query_one(Label).update(
            "All trees" if self._tree is None else f"Tree {self._tree.label}"
        )
        self.query_one(Input).clear()
        self.query_one("#wrong", PlainText).update(HINT)
        self.query_one("#wrong").add_class("-hint")

    def _warn(self, message: str) -> None:
        """Show a problem, and select the text so that typing replaces it."""
        self.query_one("#wrong", PlainText).update(message)
        self.query_one("#wrong").remove_class("-hint")
        self.query_one(Input).select_all()
