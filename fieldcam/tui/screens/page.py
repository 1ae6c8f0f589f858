"""The base classes of full screens, with the top bar, footer and minimum size check."""

from collections.abc import Callable
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar, TypeVar

from textual import work
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.events import Resize
from textual.screen import Screen
from textual.worker import get_current_worker

from fieldcam.disk.defects import log_internal_error
from fieldcam.errors import FieldcamError
from fieldcam.session.looking_up import Query, run_query
from fieldcam.tui.looks import ImageStyle
from fieldcam.tui.text.news import Notice
from fieldcam.tui.widgets.key_line import KeyLine
from fieldcam.tui.widgets.machine_view import MachineView
from fieldcam.tui.widgets.steady_text import PlainText
from fieldcam.values.commands import Walk
from fieldcam.values.state import WalkState

_Found = TypeVar("_Found")
MIN_SIZE = (80, 24)
"""The minimum number of columns and rows."""
WIDE = 160
"""The width in columns from which a screen may show more."""
LOW_DISK_BYTES = 1_000_000_000
"""Below this, the free space is shown in MB and as a warning."""


class FullScreen(Screen[None]):
    """A full screen with a top bar, a body and a footer."""

    min_size: ClassVar[tuple[int, int]] = MIN_SIZE
    about: ClassVar[str] = ""
    """The screen's description on its help page."""
    DATA_ACTIONS: ClassVar[frozenset[str]] = frozenset()
    """Names of the actions that change data without a question of their own."""

    def is_data_action(self, action: str) -> bool:
        """Return whether a binding's action, such as "match(2)", changes data at once."""
        return action.partition("(")[0] in self.DATA_ACTIONS

    def compose(self) -> ComposeResult:
        yield PlainText(id="small")
        with Vertical(id="page"):
            with Vertical(id="bar"):
                yield PlainText(id="simulated")
                yield PlainText(id="title")
                yield PlainText(id="block-name")
                yield PlainText(id="day")
                yield MachineView()
                yield PlainText(id="disk")
            yield from self.body()
            yield KeyLine(markup=False)

    def body(self) -> ComposeResult:
        """Yield the widgets between the bar and the footer."""
        return ()

    def show_bar(self, block: str, day: date, simulated: bool, free_bytes: int) -> None:
        """Update the top bar."""
        self.query_one("#simulated", PlainText).update("SIMULATED")
        self.query_one("#simulated").display = simulated
        self.query_one("#title", PlainText).update(self.TITLE or "")
        self.query_one("#block-name", PlainText).update(block)
        self.query_one("#block-name").display = bool(block)
        self.query_one("#day", PlainText).update(f"{day:%d %b %Y}")
        low = free_bytes < LOW_DISK_BYTES
        free = f"{free_bytes / 1e6:.0f} MB" if low else f"{free_bytes / 1e9:.0f} GB"
        self.query_one("#disk", PlainText).update(f"{free} free")
        self.query_one("#disk").set_class(low, "-bad")

    def show_notice(self, notice: Notice) -> None:
        """Show a status message if the screen has a line for it."""
        for line in self.query("#said").results(PlainText):
            line.update(notice.text)
            line.set_class(notice.bad, "-bad")

    # Without a description, Textual would format all of the query's arguments.
    @work(thread=True, exclusive=True, group="store", exit_on_error=False, description="look up")
    def query_store(
        self, folder: Path, query: Query[_Found], show: Callable[[_Found], None]
    ) -> None:
        """Run a database query in a worker thread and pass its result to `show`."""
        try:
            found = run_query(folder, query)
        except (FieldcamError, OSError) as error:
            notice = partial(self.show_notice, Notice(str(error), bad=True))
        except Exception as error:  # Otherwise the screen would wait forever.
            notice = partial(
                self.show_notice, Notice(f"This is {log_internal_error(error)}", bad=True)
            )
        else:
            notice = partial(show, found)
        if not get_current_worker().is_cancelled:
            self.call_later(notice)

    @property
    def too_small(self) -> bool:
        """Whether the window is too small, so that only a notice is shown."""
        (columns, rows), (least_columns, least_rows) = self.app.size, self.min_size
        return columns < least_columns or rows < least_rows

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable all actions while the screen is too small to show their effect."""
        return not self.too_small

    def on_resize(self, event: Resize) -> None:
        (columns, rows), (least_columns, least_rows) = event.size, self.min_size
        self.set_class(self.too_small, "-small")
        self.refresh_bindings()
        self.query_one("#small", PlainText).update(
            f"fieldcam needs a window of {least_columns}x{least_rows}, but this one is"
            f" {columns}x{rows}."
        )


class Page(FullScreen):
    """A full screen of a walk, whose `show` is called with each new state."""

    image_style: ImageStyle = ImageStyle.BLOCKS
    """The image style, which must be set before the screen opens."""

    def __init__(self, walk: Walk, state: WalkState | None = None) -> None:
        """Create the page with the latest state, if there is one."""
        super().__init__()
        self.walk = walk
        self.state = state
        self.selected_tag: int | None = None
        """The tag selected here or on the previous screen, or None for the walk's current tag."""

    def on_mount(self) -> None:
        if self.state is not None:
            self.show(self.state)

    def on_resize(self, event: Resize) -> None:
        """Switch to or from the wide layout."""
        was_wide = self.has_class("-wide")
        self.set_class(event.size.width >= WIDE, "-wide")
        if self.has_class("-wide") and not was_wide and self.state is not None:
            self.show(self.state)

    def show(self, state: WalkState) -> None:
        """Display a new state."""
        self.state = state
        self.show_bar(state.block, state.day, state.simulated, state.free_bytes)
