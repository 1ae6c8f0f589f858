"""Widgets that show a capture or the live preview in terminal cells."""

from collections.abc import Callable
from typing import ClassVar

from textual import work
from textual.events import Click
from textual.message import Message
from textual.widget import Widget
from textual.worker import get_current_worker

from fieldcam.errors import ImageUnreadable
from fieldcam.tui.widgets.picture import not_there
from fieldcam.tui.widgets.sketch import Painted, Sketch, Still
from fieldcam.values import Place
from fieldcam.values.state import Shown


class PictureView(Widget):
    """The base of widgets that draw a sketch in a worker thread."""

    CELL_PX: ClassVar[tuple[int, int]] = (1, 2)
    """The number of pixel columns and rows per cell."""

    class Picked(Message):
        """The message that a fruitlet was clicked."""

        def __init__(self, place: Place) -> None:
            super().__init__()
            self.place = place

    def __init__(self) -> None:
        super().__init__(id="picture")
        self.sketch: Sketch | None = None

    def show(self, shown: Shown | None, chosen: int | None = None) -> None:
        """Display a capture with an optional highlighted fruitlet."""
        self.draw(None if shown is None else Still(shown, chosen))

    def draw(self, sketch: Sketch | None) -> None:
        """Display a sketch, redrawing only if it has changed."""
        before, self.sketch = self.sketch, sketch
        if (sketch and sketch.key) != (before and before.key):
            self._redraw()

    def on_resize(self) -> None:
        self._redraw()

    def on_click(self, event: Click) -> None:
        """Report the clicked fruitlet, including for clicks on the child image widget."""
        columns, rows = self.CELL_PX
        x = (event.screen_x - self.content_region.x + 0.5) * columns
        y = (event.screen_y - self.content_region.y + 0.5) * rows
        if self.sketch is not None and (place := self.sketch.at(x, y, self._size_px)):
            self.post_message(self.Picked(place))

    def painting(self, seen: Painted | str) -> Callable[[], None]:
        """Prepare an image or error text in a worker thread, and return the function to show it."""
        return lambda: None

    @property
    def _size_px(self) -> tuple[int, int]:
        (width, height), (columns, rows) = self.size, self.CELL_PX
        return width * columns, height * rows

    def _redraw(self) -> None:
        if self.sketch is None or not all(self._size_px):
            self.workers.cancel_node(self)
            self.painting("")()
            return
        self._draw(self.sketch, self._size_px)

    # Without a description, Textual would format the whole result, including its arrays.
    @work(thread=True, exclusive=True, group="picture", exit_on_error=False, description="still")
    def _draw(self, sketch: Sketch, size: tuple[int, int]) -> None:
        seen: Painted | str
        try:
            seen = sketch.paint(size)
        except (OSError, ImageUnreadable) as error:
            seen = not_there(error)
        put = self.painting(seen)
        if not get_current_worker().is_cancelled:
            self.call_later(put)


class NoPicture(PictureView):
    """A hidden view, for terminals without images."""

    def on_mount(self) -> None:
        self.display = False

    def draw(self, sketch: Sketch | None) -> None:
        """Do nothing."""
