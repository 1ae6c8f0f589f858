"""The help page, with the purpose and keys of the screen below it."""

from collections.abc import Sequence
from itertools import zip_longest

from textual.app import ComposeResult

from fieldcam.ui.tui.dialogs.basic import InfoDialog
from fieldcam.ui.tui.keys import KeyCommand
from fieldcam.ui.tui.widgets.basic import Cell, PlainText, Table


class HelpScreen(InfoDialog):
    """A help page that can open over any screen."""

    TITLE = "Help"

    def __init__(self, about: str, commands: Sequence[KeyCommand]) -> None:
        """Create the page. `about` describes the screen below."""
        super().__init__()
        self._about = about
        self._commands = tuple(commands)

    def body(self) -> ComposeResult:
        """Yield the screen's purpose, and its keys in two columns."""
        half = (len(self._commands) + 1) // 2
        cells: list[list[Cell]] = [
            [(command.key, "bold $primary"), command.name] for command in self._commands
        ]
        pairs = zip_longest(cells[:half], cells[half:], fillvalue=["", ""])
        table = Table("keys")
        table.show_header = False
        self.call_after_refresh(table.fill, ("", "<", "", "<"), [[*a, *b] for a, b in pairs])
        yield PlainText(self._about)
        yield table
