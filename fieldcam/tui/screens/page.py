"""What all full screens share: the bar on top, the footer, and a word when there is no room."""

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

from fieldcam.disk.defects import recorded
from fieldcam.errors import FieldcamError
from fieldcam.session.looking_up import Question, look_up
from fieldcam.tui.looks import PictureStyle
from fieldcam.tui.text.news import News
from fieldcam.tui.widgets.key_line import KeyLine
from fieldcam.tui.widgets.machine_view import MachineView
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values.commands import Walk
from fieldcam.values.state import WalkState

_Found = TypeVar("_Found")
MIN_SIZE = (80, 24)
"""Columns and rows that a screen needs."""
WIDE = 160
"""Columns from which on a screen may show more."""
LOW_DISK_BYTES = 1_000_000_000
"""Below it the free space is shown in MB, and as bad."""


class FullScreen(Screen[None]):
    """A full screen: its bar, its body, its footer."""

    least: ClassVar[tuple[int, int]] = MIN_SIZE
    about: ClassVar[str] = ""
    """What the screen is for, on its help page."""
    DATA_ACTIONS: ClassVar[frozenset[str]] = frozenset()
    """Names of the actions that change data without a question of their own."""

    def is_data_action(self, action: str) -> bool:
        """Return whether a binding's action, such as "match(2)", changes data at once."""
        return action.partition("(")[0] in self.DATA_ACTIONS

    def compose(self) -> ComposeResult:
        yield Words(id="small")
        with Vertical(id="page"):
            with Vertical(id="bar"):
                yield Words(id="simulated")
                yield Words(id="title")
                yield Words(id="block-name")
                yield Words(id="day")
                yield MachineView()
                yield Words(id="disk")
            yield from self.body()
            yield KeyLine(markup=False)

    def body(self) -> ComposeResult:
        """The widgets between the bar and the footer."""
        return ()

    def show_bar(self, block: str, day: date, simulated: bool, free_bytes: int) -> None:
        """What stands on top."""
        self.query_one("#simulated", Words).update("SIMULATED")
        self.query_one("#simulated").display = simulated
        self.query_one("#title", Words).update(self.TITLE or "")
        self.query_one("#block-name", Words).update(block)
        self.query_one("#block-name").display = bool(block)
        self.query_one("#day", Words).update(f"{day:%d %b %Y}")
        low = free_bytes < LOW_DISK_BYTES
        free = f"{free_bytes / 1e6:.0f} MB" if low else f"{free_bytes / 1e9:.0f} GB"
        self.query_one("#disk", Words).update(f"{free} free")
        self.query_one("#disk").set_class(low, "-bad")

    def hear(self, told: News) -> None:
        """Say what came of a command, where the screen has a line for it."""
        for line in self.query("#said").results(Words):
            line.update(told.sentence)
            line.set_class(told.bad, "-bad")

    # Without a description Textual would write out all that the question is about.
    @work(thread=True, exclusive=True, group="store", exit_on_error=False, description="look up")
    def look_up(
        self, folder: Path, question: Question[_Found], show: Callable[[_Found], None]
    ) -> None:
        """Ask the data folder in a thread of its own, then show what was found."""
        try:
            found = look_up(folder, question)
        except (FieldcamError, OSError) as error:
            told = partial(self.hear, News(str(error), bad=True))
        except Exception as error:  # the thread's edge: the screen would wait for ever
            told = partial(self.hear, News(f"This is {recorded(error)}", bad=True))
        else:
            told = partial(show, found)
        if not get_current_worker().is_cancelled:
            self.call_later(told)

    @property
    def too_small(self) -> bool:
        """Nothing of the screen is to be seen but a sentence that says so."""
        (columns, rows), (least_columns, least_rows) = self.app.size, self.least
        return columns < least_columns or rows < least_rows

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """No key does what cannot be seen."""
        return not self.too_small

    def on_resize(self, event: Resize) -> None:
        (columns, rows), (least_columns, least_rows) = event.size, self.least
        self.set_class(self.too_small, "-small")
        self.refresh_bindings()
        self.query_one("#small", Words).update(
            f"fieldcam needs a window of {least_columns}x{least_rows};"
            f" this one is {columns}x{rows}."
        )


class Page(FullScreen):
    """A full screen of the walk; `show` is called with each new state."""

    pictures: PictureStyle = PictureStyle.BLOCKS
    """How pictures are shown; to be set before the screen is opened."""

    def __init__(self, walk: Walk, state: WalkState | None = None) -> None:
        """`state` is the last one, where one is known already."""
        super().__init__()
        self.walk = walk
        self.state = state
        self.looks_at: int | None = None
        """The tag that was asked for, here or on the screen before; None: the walk's."""

    def on_mount(self) -> None:
        if self.state is not None:
            self.show(self.state)

    def on_resize(self, event: Resize) -> None:
        """Besides what every screen does."""
        was_wide = self.has_class("-wide")
        self.set_class(event.size.width >= WIDE, "-wide")
        if self.has_class("-wide") and not was_wide and self.state is not None:
            self.show(self.state)

    def show(self, state: WalkState) -> None:
        """Show this state."""
        self.state = state
        self.show_bar(state.block, state.day, state.simulated, state.free_bytes)
