"""Widgets that show a capture or the live preview in terminal cells."""

from collections.abc import Callable
from typing import ClassVar

from textual import work
from textual.events import Click
from textual.message import Message
from textual.widget import Widget
from textual.worker import get_current_worker

from fieldcam.errors import ImageReadError
from fieldcam.tui.widgets.picture import format_image_error
from fieldcam.tui.widgets.sketch import CaptureSketch, Painted, Sketch
from fieldcam.values import FruitletRef
from fieldcam.values.state import DisplayedCapture


class CaptureView(Widget):
    """The base of widgets that draw a sketch in a worker thread."""

    CELL_PX: ClassVar[tuple[int, int]] = (1, 2)
    """The number of pixel columns and rows per cell."""

    class Picked(Message):
        """The message that a fruitlet was clicked."""

        def __init__(self, place: FruitletRef) -> None:
            super().__init__()
            self.place = place

    def __init__(self) -> None:
        super().__init__(id="picture")
        self.sketch: Sketch | None = None

    def show(self, shown: DisplayedCapture | None, chosen: int | None = None) -> None:
        """Display a capture with an optional highlighted fruitlet."""
        self.draw(None if shown is None else CaptureSketch(shown, chosen))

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
        if self.sketch is not None and (place := self.sketch.find_at(x, y, self._size_px)):
            self.post_message(self.Picked(place))

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Prepare an image or error text in a worker thread, and return the function to show it."""
        return lambda: None

    @property
    def _size_px(self) -> tuple[int, int]:
        (width, height), (columns, rows) = self.size, self.CELL_PX
        return width * columns, height * rows

    def _redraw(self) -> None:
        if self.sketch is None or not all(self._size_px):
            self.workers.cancel_node(self)
            self.prepare("")()
            return
        self._draw(self.sketch, self._size_px)

    # Without a description, Textual would format the whole result, including its arrays.
    @work(thread=True, exclusive=True, group="picture", exit_on_error=False, description="still")
    def _draw(self, sketch: Sketch, size: tuple[int, int]) -> None:
        content: Painted | str
        try:
            content = sketch.paint(size)
        except (OSError, ImageReadError) as error:
            content = format_image_error(error)
        apply = self.prepare(content)
        if not get_current_worker().is_cancelled:
            self.call_later(apply)


class HiddenCaptureView(CaptureView):
    """A hidden view, for terminals without images."""

    def on_mount(self) -> None:
        self.display = False

    def draw(self, sketch: Sketch | None) -> None:
        """Do nothing."""
