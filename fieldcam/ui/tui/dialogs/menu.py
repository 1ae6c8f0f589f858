"""The menu, which lists a screen's commands that have no key.

Textual's command palette searches in the background, so an early Enter could run another command.
"""

from collections.abc import Sequence
from typing import ClassVar

from rich.text import Text
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import Input, OptionList

from fieldcam.ui.terminal.keys import KeyCommand
from fieldcam.ui.tui.dialogs.basic import PromptDialog

NAME_CHARS = 22


def find_commands(commands: Sequence[KeyCommand], text: str) -> list[KeyCommand]:
    """Return the commands that a typed text may mean, best first.

    A command with a key is found only by its name, which must not run another command.
    """
    typed = text.strip().lower()
    keyless = [command for command in commands if not command.key]
    if not typed:
        return keyless
    named = [command for command in commands if command.name.lower().startswith(typed)]
    named.sort(key=lambda command: len(command.name))
    described = [
        command
        for command in keyless
        if command not in named and typed in f"{command.name} {command.description}".lower()
    ]
    return named + described


class MenuDialog(PromptDialog[KeyCommand]):
    """A list of commands, which typing narrows down."""

    TITLE = "Menu"
    hint = "↑↓ Select  enter Run  esc Back"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up", "move(-1)", "Up"),
        Binding("down", "move(1)", "Down"),
    ]

    def __init__(self, commands: Sequence[KeyCommand]) -> None:
        super().__init__()
        self._commands = commands
        self._listed: list[KeyCommand] = []
        self._options = OptionList()
        self._options.can_focus = False

    def body(self) -> ComposeResult:
        """Yield the search field and the list."""
        field = Input(placeholder="Type a command's name")
        field.cursor_blink = False
        self._list_commands("")
        yield field
        yield self._options

    def _list_commands(self, text: str) -> None:
        self._listed = find_commands(self._commands, text)
        self._options.clear_options()
        for command in self._listed:
            name = f"{command.name} ({command.key})" if command.key else command.name
            line = Text.assemble((name.ljust(NAME_CHARS), "bold"), command.description)
            self._options.add_option(line)
        self._options.highlighted = 0 if self._listed else None

    def on_input_changed(self, event: Input.Changed) -> None:
        """List the commands that match the text."""
        self._list_commands(event.value)

    def action_move(self, by: int) -> None:
        """Select the previous or the next command."""
        if self._options.highlighted is not None:
            self._options.highlighted = (self._options.highlighted + by) % len(self._listed)

    def on_input_submitted(self) -> None:
        """Close the menu with the selected command, if there is one."""
        if self._options.highlighted is not None:
            self.dismiss(self._listed[self._options.highlighted])

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Close the menu with the command that was clicked."""
        self.dismiss(self._listed[event.option_index])
