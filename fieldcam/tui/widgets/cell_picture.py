"""The still picture in cells of the terminal: half blocks, or a background alone."""

from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from textwrap import wrap

import numpy as np
from rich.color import Color, ColorType
from rich.color_triplet import ColorTriplet
from rich.segment import Segment
from rich.style import Style
from textual.filter import ANSIToTruecolor, LineFilter
from textual.strip import Strip

from fieldcam.tui.widgets.picture_view import CaptureView
from fieldcam.tui.widgets.sketch import Label, Painted
from fieldcam.values import ImageU8

HALF_BLOCK = "▀"
LEVELS = np.linspace(0, 255, 32).round().astype(np.uint8).repeat(8)
"""A quantization to 32 levels per channel, so that cells repeat and can be cached."""


class BlockCaptureView(CaptureView):
    """A view made of half blocks, with two pixels per cell."""

    def __init__(self) -> None:
        super().__init__()
        self._strips: list[Strip] = []
        self._text_lines: list[str] = []

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Convert an image to labeled strips, or prepare the error text."""
        if isinstance(content, str):
            return partial(self._show_text, content)
        return partial(
            self._show_strips,
            add_labels(self.to_strips(content.image), content.labels, self.CELL_PX),
        )

    def to_strips(self, small: ImageU8) -> list[Strip]:
        """Convert an image to one strip per row of cells."""
        return render_half_blocks(small)

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Return the line filters, without the slow one that converts named colors."""
        return [f for f in super().get_line_filters() if not isinstance(f, ANSIToTruecolor)]

    def render_line(self, y: int) -> Strip:
        """Return one line of the image or error text."""
        if y < len(self._strips):
            return self._strips[y]
        if y < len(self._text_lines):
            # Use the current theme's colors.
            width = self.size.width
            return Strip([Segment(self._text_lines[y].ljust(width), self.rich_style)], width)
        return Strip.blank(self.size.width, self.rich_style)

    def _show_text(self, text: str) -> None:
        self._text_lines = wrap(text, max(1, self.size.width))
        self._show_strips([])

    def _show_strips(self, strips: list[Strip]) -> None:
        self._strips = strips
        self.refresh()


class CellCaptureView(BlockCaptureView):
    """A view made of background colors, for fonts without half blocks."""

    CELL_PX = (1, 1)

    def to_strips(self, small: ImageU8) -> list[Strip]:
        """Convert an image to one strip per row of pixels."""
        return render_full_cells(small)


def render_half_blocks(small: ImageU8) -> list[Strip]:
    """Render an (h, w, 3) image with two rows of pixels per row of cells."""
    return [
        _make_strip(top, bottom, HALF_BLOCK)
        for top, bottom in zip(small[::2], small[1::2], strict=True)
    ]


def render_full_cells(small: ImageU8) -> list[Strip]:
    """Render an (h, w, 3) image with one pixel per cell as its background color."""
    return [_make_strip(row, row, " ") for row in small]


def add_labels(
    strips: list[Strip], labels: Sequence[Label], cell_px: tuple[int, int]
) -> list[Strip]:
    """Write labels over the cells, keeping them inside the image."""
    cells = [list(strip) for strip in strips]
    for label in labels:
        row = min(max(0, int(label.y / cell_px[1])), len(cells) - 1)
        first = int(label.x / cell_px[0] - (len(label.text) - 1) / 2)
        first = min(max(0, first), len(cells[row]) - len(label.text))
        style = Style.from_color(_make_color(0, 0, 0), _make_color(*label.background)) + Style(
            bold=True
        )
        for column, letter in enumerate(label.text, first):
            cells[row][column] = Segment(letter, style)
    return [Strip(line, len(line)) for line in cells]


def _make_strip(top: ImageU8, bottom: ImageU8, glyph: str) -> Strip:
    pairs = LEVELS[np.concatenate([top, bottom], axis=1)].tolist()
    return Strip([_make_cell(glyph, *pair) for pair in pairs], len(pairs))


@lru_cache(8192)
def _make_cell(glyph: str, *channels: int) -> Segment:
    return Segment(glyph, Style.from_color(_make_color(*channels[:3]), _make_color(*channels[3:])))


@lru_cache(4096)
def _make_color(*values: int) -> Color:
    # `Color.from_triplet` formats a name for each color, which triples the total time.
    return Color("", ColorType.TRUECOLOR, triplet=ColorTriplet(*values))
