"""The capture view for terminals with pixel graphics, which needs the `pictures` extra."""

from collections.abc import Callable
from functools import partial

from PIL import Image
from textual.app import ComposeResult
from textual_image.widget import SixelImage, TGPImage

from fieldcam.tui.looks import PictureStyle
from fieldcam.tui.widgets.picture_view import PictureView
from fieldcam.tui.widgets.sketch import Painted, stamped
from fieldcam.tui.widgets.steady_text import Words

LABEL_SCALE = 2
"""The pixels per label dot, which makes a digit about one cell high."""


class PixelPicture(PictureView):
    """A view drawn by textual-image, which scales the image to its cells."""

    CELL_PX = (8, 16)
    """At most the cell size of common terminals, so that no time is spent on unseen pixels."""

    def __init__(self, pictures: PictureStyle) -> None:
        super().__init__()
        self._image = SixelImage() if pictures is PictureStyle.SIXEL else TGPImage()

    def compose(self) -> ComposeResult:
        yield Words(id="words")
        yield self._image

    def painting(self, seen: Painted | str) -> Callable[[], None]:
        """Draw the labels into the image, or prepare the error text."""
        if isinstance(seen, str):
            return partial(self._put, None, seen)
        return partial(self._put, Image.fromarray(stamped(seen, LABEL_SCALE)), "")

    def _put(self, image: Image.Image | None, words: str) -> None:
        told = self.query_one("#words", Words)
        told.display = bool(words)
        told.update(words)
        self._image.image = image
