"""The capture views for terminals with pixel graphics."""

from collections.abc import Callable
from functools import partial
from typing import Any, cast

from PIL import Image
from rich.control import Control
from rich.segment import ControlType, Segment
from rich.style import Style
from textual.app import ComposeResult
from textual.geometry import Region
from textual.strip import Strip
from textual_image._sixel import image_to_sixels
from textual_image._terminal import get_cell_size
from textual_image.widget import TGPImage

from fieldcam.tui.widgets.basic import PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sketch import Painted, burn_in_labels

LABEL_SCALE = 2
"""The pixels per label dot, which makes a digit about one cell high."""


class PixelCaptureView(CaptureView):
    """The base of the views that show true pixels."""

    CELL_PX = (8, 16)
    """At most the cell size of common terminals, so that no time is spent on unseen pixels."""
    LABEL_SIZE = 4.0 * LABEL_SCALE

    def compose(self) -> ComposeResult:
        """Yield the line for error text."""
        yield PlainText(id="details")

    def show_text(self, text: str) -> None:
        """Show an error instead of the image, or hide the error if `text` is empty."""
        label = self.query_one("#details", PlainText)
        label.display = bool(text)
        label.update(text)


class KittyCaptureView(PixelCaptureView):
    """A view that uses the kitty graphics protocol."""

    DEFAULT_CSS = "KittyCaptureView > .photo { width: 1fr; height: 1fr; }"

    def compose(self) -> ComposeResult:
        """Yield the line for error text and the image widget."""
        yield from super().compose()
        yield TGPImage(classes="photo")

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Draw the labels into the image, or prepare the error text."""
        if isinstance(content, str):
            return partial(self._show, None, content)
        return partial(self._show, Image.fromarray(burn_in_labels(content, LABEL_SCALE)), "")

    def _show(self, image: Image.Image | None, text: str) -> None:
        self.show_text(text)
        cast(Any, self.query_one(".photo")).image = image


class SixelCaptureView(PixelCaptureView):
    """A view that uses sixel graphics.

    textual-image's own widget encodes on the UI thread, which would delay keys by 30 to 200 ms.
    """

    _sixels = ""

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Encode the image with its labels, or prepare the error text."""
        if isinstance(content, str):
            return partial(self._show, "", content)
        image, cell = Image.fromarray(burn_in_labels(content, LABEL_SCALE)), get_cell_size()
        columns, rows = image.width // self.CELL_PX[0], image.height // self.CELL_PX[1]
        # Sixels are six pixels high, and the last ones must not reach into the next line.
        size = columns * cell.width, max(6, rows * cell.height // 6 * 6)
        return partial(self._show, image_to_sixels(image.resize(size)), "")

    def render_lines(self, crop: Region) -> list[Strip]:
        """Return blank lines, the last of which also draws the image over all of them."""
        lines = list(super().render_lines(crop))
        if self._sixels and lines and self.screen.is_active:
            here, plain = self.content_region, Style()
            start = Control.move_to(here.x, here.y).segment.text
            end = Control.move_to(here.x + crop.right, here.y + crop.bottom - 1).segment.text
            # As a control code, the image takes up no cells.
            image = Segment(start + self._sixels + end, plain, [(ControlType.CURSOR_FORWARD, 0)])
            lines[-1] = Strip([*lines[-1], image], crop.width)
        return lines

    def render(self) -> str:
        """Return nothing, because a container would otherwise show its own name."""
        return ""

    def _show(self, sixels: str, text: str) -> None:
        self._sixels = sixels
        self.show_text(text)
        self.refresh()
