"""The capture view for terminals with pixel graphics."""

from collections.abc import Callable
from functools import partial

from PIL import Image
from textual.app import ComposeResult
from textual_image.widget import SixelImage, TGPImage

from fieldcam.tui.appearance import ImageStyle
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.sketch import Painted, burn_in_labels

LABEL_SCALE = 2
"""The pixels per label dot, which makes a digit about one cell high."""


class PixelCaptureView(CaptureView):
    """A view drawn by textual-image, which scales the image to its cells."""

    DEFAULT_CSS = "PixelCaptureView > .photo { width: 1fr; height: 1fr; }"
    CELL_PX = (8, 16)
    """At most the cell size of common terminals, so that no time is spent on unseen pixels."""
    LABEL_SIZE = 4.0 * LABEL_SCALE

    def __init__(self, image_style: ImageStyle) -> None:
        super().__init__()
        kind = SixelImage if image_style is ImageStyle.SIXEL else TGPImage
        self._image = kind(classes="photo")

    def compose(self) -> ComposeResult:
        """Yield the line for error text and the image widget."""
        yield PlainText(id="details")
        yield self._image

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Draw the labels into the image, or prepare the error text."""
        if isinstance(content, str):
            return partial(self._show_content, None, content)
        return partial(
            self._show_content, Image.fromarray(burn_in_labels(content, LABEL_SCALE)), ""
        )

    def _show_content(self, image: Image.Image | None, text: str) -> None:
        """Display an image, or none, and show the error `text` unless it is empty."""
        label = self.query_one("#details", PlainText)
        label.display = bool(text)
        label.update(text)
        self._image.image = image
