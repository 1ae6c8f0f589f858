"""The help page, with the purpose and keys of the screen below it."""

from collections.abc import Iterator, Sequence
from itertools import zip_longest

from textual.app import ComposeResult
from textual.containers import Vertical

from fieldcam.tui.dialogs.basic import InfoDialog
from fieldcam.tui.keys import KeyCommand
from fieldcam.tui.widgets.basic import PlainText

KEY_WIDTH, COLUMN = 7, 38
CLOSE_HINT = "Press any key to close this page."


class HelpScreen(InfoDialog):
    """A help page that can open over any screen."""

    CSS_PATH = "help_screen.tcss"

    def __init__(self, about: str, commands: Sequence[KeyCommand]) -> None:
        """Create the page. `about` describes the screen below."""
        super().__init__()
        self._about, self._commands = about, tuple(commands)

    def compose(self) -> ComposeResult:
        """Yield the help text with the screen's purpose and keys."""
        with Vertical(id="keys"):
            yield PlainText("\n".join(format_help(self._about, self._commands)))


def format_help(about: str, commands: Sequence[KeyCommand]) -> Iterator[str]:
    """Yield the description, followed by the keys in two columns."""
    lines = [f"{command.key:{KEY_WIDTH}}{command.name}" for command in commands]
    half = (len(lines) + 1) // 2
    yield about
    yield ""
    for left, right in zip_longest(lines[:half], lines[half:], fillvalue=""):
        yield f"{left:{COLUMN}}{right}".rstrip()
    yield ""
    yield CLOSE_HINT
