"""Widgets that show a capture or the live preview in terminal cells."""

from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from textwrap import wrap
from typing import ClassVar

import numpy as np
from rich.color import Color, ColorType
from rich.color_triplet import ColorTriplet
from rich.segment import Segment
from rich.style import Style
from textual import work
from textual.events import Click
from textual.filter import ANSIToTruecolor, LineFilter
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget
from textual.worker import get_current_worker

from fieldcam.errors import ImageReadError
from fieldcam.tui.appearance import ImageStyle
from fieldcam.tui.widgets.sketch import (
    Box,
    CaptureSketch,
    Label,
    Painted,
    Point,
    Sketch,
    format_image_error,
    get_target_boxes,
    paint_preview,
)
from fieldcam.types import AnalysisResult, FruitletRef, ImageU8
from fieldcam.types.events import Previewed
from fieldcam.types.state import DisplayedCapture, Zone

HALF_BLOCK = "▀"
LEVELS = np.linspace(0, 255, 32).round().astype(np.uint8).repeat(8)
"""A quantization to 32 levels per channel, so that cells repeat and can be cached."""


class CaptureView(Widget):
    """The base of widgets that draw a sketch in a worker thread."""

    CELL_PX: ClassVar[tuple[int, int]] = (1, 2)
    """The number of pixel columns and rows per cell."""
    LABEL_SIZE: ClassVar[float] = 1.0
    """The width in pixels of one character of a label."""

    class Picked(Message):
        """The message that a fruitlet was clicked."""

        def __init__(self, place: FruitletRef) -> None:
            super().__init__()
            self.place = place

    class Pointed(Message):
        """The message that a point of the image was clicked, away from the target's fruitlets."""

        def __init__(self, point_px: Point) -> None:
            super().__init__()
            self.point_px = point_px

    def __init__(self) -> None:
        super().__init__(id="capture")
        self._labels: tuple[Label, ...] = ()
        self.sketch: Sketch | None = None

    def show(self, shown: DisplayedCapture | None, chosen: int | None = None) -> None:
        """Display a capture with an optional highlighted fruitlet."""
        self.draw(None if shown is None else CaptureSketch(shown, chosen))

    def draw(self, sketch: Sketch | None) -> None:
        """Display a drawing of a capture, or nothing for None, redrawing only on a change."""
        before, self.sketch = self.sketch, sketch
        if (sketch and sketch.key) != (before and before.key):
            self._redraw()

    def on_resize(self) -> None:
        """Repaint the image for the new size."""
        self._redraw()

    def on_click(self, event: Click) -> None:
        """Report the clicked fruitlet or point, including for clicks on the child image widget."""
        columns, rows = self.CELL_PX
        x = (event.screen_x - self.content_region.x + 0.5) * columns
        y = (event.screen_y - self.content_region.y + 0.5) * rows
        on_label = (
            label.ref
            for label in self._labels
            if max(abs(label.x - x), abs(label.y - y)) <= self.LABEL_SIZE
        )
        if self.sketch is None:
            return
        found = next(on_label, None) or self.sketch.find_at(x, y, self._size_px)
        if isinstance(found, FruitletRef):
            self.post_message(self.Picked(found))
        elif found is not None:
            self.post_message(self.Pointed(found))

    def prepare(self, content: Painted | str) -> Callable[[], None]:
        """Prepare an image or error text in a worker thread, and return the function to show it."""
        return lambda: None

    @property
    def _size_px(self) -> tuple[int, int]:
        (width, height), (columns, rows) = self.size, self.CELL_PX
        return width * columns, height * rows

    def _redraw(self) -> None:
        """Start repainting in a worker thread, or clear the widget if there is no drawing.

        The widget is also cleared if it has no area.
        """
        if self.sketch is None or not all(self._size_px):
            self.workers.cancel_node(self)
            self.prepare("")()
            return
        self._draw(self.sketch, self._size_px)

    # Without a description, Textual would format the whole result, including its arrays.
    @work(thread=True, exclusive=True, group="capture", exit_on_error=False, description="still")
    def _draw(self, sketch: Sketch, size: tuple[int, int]) -> None:
        """Paint a sketch in a worker thread, then show it or its error in the UI thread."""
        content: Painted | str
        try:
            content = sketch.paint(size, self.LABEL_SIZE)
        except (OSError, ImageReadError) as error:
            content = format_image_error(error)
        apply = self.prepare(content)
        if not get_current_worker().is_cancelled:
            self._labels = () if isinstance(content, str) else content.labels
            self.call_later(apply)


class HiddenCaptureView(CaptureView):
    """A hidden view, for terminals without images."""

    def on_mount(self) -> None:
        """Hide the widget, because images are turned off."""
        self.display = False

    def draw(self, sketch: Sketch | None) -> None:
        """Do nothing."""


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
        style = Style.from_color(_make_color(0, 0, 0), _make_color(*label.background))
        for column, letter in enumerate(label.text, first):
            cells[row][column] = Segment(letter, style)
    return [Strip(line, len(line)) for line in cells]


def _make_strip(top: ImageU8, bottom: ImageU8, glyph: str) -> Strip:
    """Return a row of `glyph` cells colored by `top` (foreground) and `bottom` pixels."""
    pairs = LEVELS[np.concatenate([top, bottom], axis=1)].tolist()
    return Strip([_make_cell(glyph, *pair) for pair in pairs], len(pairs))


@lru_cache(8192)
def _make_cell(glyph: str, *channels: int) -> Segment:
    """Return a terminal cell from a glyph and six channels: foreground, background RGB."""
    return Segment(glyph, Style.from_color(_make_color(*channels[:3]), _make_color(*channels[3:])))


@lru_cache(4096)
def _make_color(*values: int) -> Color:
    # `Color.from_triplet` formats a name for each color, which triples the total time.
    return Color("", ColorType.TRUECOLOR, triplet=ColorTriplet(*values))


class PreviewView(Widget):
    """The left camera's live preview with its fruitlets marked, which is blank at first."""

    def __init__(self, image_style: ImageStyle, id: str | None = None) -> None:
        super().__init__(id=id)
        self.display = image_style is not ImageStyle.NONE
        self._halves = 1 if image_style is ImageStyle.CELLS else 2
        self._preview: Previewed | None = None
        self._around: Sequence[Box] = ()
        self._strips: list[Strip] = []

    def show(self, preview: Previewed | None, around: Sequence[Box] = ()) -> None:
        """Display a preview, cropped to its fruitlets and the `around` boxes if there are any."""
        self._preview, self._around = preview, around
        self._redraw()

    def on_resize(self) -> None:
        """Render the preview again for the new size."""
        self._redraw()

    def render_line(self, y: int) -> Strip:
        """Return one line of the preview."""
        if y < len(self._strips):
            return self._strips[y]
        return Strip.blank(self.size.width, self.rich_style)

    def _redraw(self) -> None:
        width, height = self.size
        self._strips = []
        if self._preview is not None and width and height:
            painted = paint_preview(self._preview, (width, height * self._halves), self._around)
            render = render_half_blocks if self._halves == 2 else render_full_cells
            self._strips = add_labels(render(painted.image), painted.labels, (1, self._halves))
        self.refresh()


def project_last_crop(last: AnalysisResult | None, preview: Previewed) -> Sequence[Box]:
    """Map an earlier capture's cluster boxes into the preview, for a comparable crop.

    The boxes are positioned relative to the tag. The list is empty unless the tag is in view at a
    good range.
    """
    tag, position_mm = None if last is None else last.tag, preview.cue.position_mm
    if last is None or tag is None or tag.translation_mm is None:
        return ()
    if position_mm is None or preview.cue.zone is not Zone.GOOD:
        return ()
    camera = last.calibration
    shrunk = preview.image.shape[1] / camera.width_px
    nearer = tag.translation_mm[2] / position_mm[2]
    x, y = camera.project(np.array(position_mm)) * shrunk
    at_x, at_y = tag.center_px
    scale = nearer * shrunk
    return [
        (
            x + (x0 - at_x) * scale,
            y + (y0 - at_y) * scale,
            x + (x1 - at_x) * scale,
            y + (y1 - at_y) * scale,
        )
        for x0, y0, x1, y1 in get_target_boxes(last)
    ]
