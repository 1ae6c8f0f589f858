"""A cluster's history: its visits, and what people have changed."""

from itertools import starmap

from textual.app import ComposeResult
from textual.containers import VerticalScroll

from fieldcam.season.queries.history import ClusterHistory
from fieldcam.ui.tui.dialogs.basic import PromptDialog
from fieldcam.ui.tui.text.history import DAY_HEADINGS, format_correction, format_day_row
from fieldcam.ui.tui.widgets.basic import PlainText
from fieldcam.ui.tui.widgets.table import Table


class HistoryDialog(PromptDialog[None]):
    """A row for each visit, above the changes from the newest to the oldest."""

    TITLE = "History"
    hint = "↑↓ Scroll  esc Back"

    def __init__(self, history: ClusterHistory) -> None:
        super().__init__()
        self._history = history

    def body(self) -> ComposeResult:
        """Yield the visits and the changes."""
        changes = "\n".join(map(format_correction, reversed(self._history.corrections)))
        with VerticalScroll():
            yield Table("days")
            yield PlainText(changes or "Nobody has changed this cluster.")

    def on_mount(self) -> None:
        """Fill the table of visits."""
        self.query_one(Table).fill(DAY_HEADINGS, starmap(format_day_row, self._history.days))
