"""A cluster's sizes day by day."""

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.events import Resize
from textual.geometry import Size
from textual.reactive import reactive

from fieldcam.session.over_days.days import ClusterDay
from fieldcam.tui.text.history_words import format_days
from fieldcam.tui.widgets.steady_text import PlainText


class ScrollPanel(VerticalScroll, can_focus=False):
    """A scrolling panel that never takes the focus, so that the screen keeps the arrow keys."""

    room = reactive(Size())
    """The visible size in columns and rows."""

    def on_resize(self, event: Resize) -> None:
        self.room = event.size


class DaysView(ScrollPanel):
    """A cluster's sizes by day, scrolled to the last day."""

    def __init__(self) -> None:
        super().__init__(id="days")

    def compose(self) -> ComposeResult:
        yield PlainText(id="day-lines")

    def show(self, days: Sequence[ClusterDay]) -> None:
        """Display these days."""
        self.query_one("#day-lines", PlainText).update("\n".join(format_days(days)))
        self.scroll_end(animate=False)
