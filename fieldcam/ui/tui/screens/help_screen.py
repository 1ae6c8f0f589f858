"""The help page, with the purpose and keys of the screen below it."""

import math
from collections.abc import Sequence
from itertools import chain

from rich.table import Table
from rich.text import Text
from textual.app import ComposeResult

from fieldcam.ui.terminal.keys import KeyCommand
from fieldcam.ui.tui.dialogs.basic import InfoDialog
from fieldcam.ui.tui.widgets.basic import PlainText, resolve_style

MAX_SINGLE_COLUMN = 15
"""The number of keys that fit in one column of the smallest window."""


class HelpScreen(InfoDialog):
    """A help page that can open over any screen."""

    TITLE = "Help"

    def __init__(self, about: str, commands: Sequence[KeyCommand]) -> None:
        """Create the page. `about` describes the screen below."""
        super().__init__()
        self._about = about
        self._commands = tuple(commands)

    def body(self) -> ComposeResult:
        """Yield the screen's purpose, and its keys. Names wrap, so that none is cut off."""
        style = resolve_style("bold $primary", self.app.theme_variables)
        cells = [
            (Text(command.key, style), Text(command.description)) for command in self._commands
        ]
        columns = 1 if len(cells) <= MAX_SINGLE_COLUMN else 2
        rows = math.ceil(len(cells) / columns)
        table = Table.grid(padding=(0, 1), expand=columns > 1)
        for _ in range(columns):
            table.add_column(justify="right", no_wrap=True)
            table.add_column()
        for row in range(rows):
            table.add_row(*chain.from_iterable(cells[row::rows]))
        yield PlainText(self._about)
        yield PlainText(table, id="keys")
