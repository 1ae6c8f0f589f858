"""Widgets that show a sketch: in true pixels, in colored cells, or as a diagram."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from itertools import count
from textwrap import wrap
from typing import Any, cast

import numpy as np
from rich.color import Color, ColorType
from rich.color_triplet import ColorTriplet
from rich.segment import Segment
from rich.style import Style
from textual import work
from textual.events import Click
from textual.filter import ANSIToTruecolor, LineFilter
from textual.geometry import Region
from textual.message import Message
from textual.strip import Strip
from textual.widget import Widget

from fieldcam.errors import ImageReadError
from fieldcam.report.canvas import INK, Canvas, Point, Rect, Size
from fieldcam.report.photos import (
    Crop,
    Patch,
    Placed,
    draw_rings,
    find_placed,
    list_extremes,
    place_labels,
)
from fieldcam.types import DetectionRef, EntryId, ImageU8
from fieldcam.ui.tui.appearance import Appearance, ImageStyle
from fieldcam.ui.tui.base_app import BaseApp
from fieldcam.ui.tui.contrast import Readable
from fieldcam.ui.tui.pixels import encode_kitty, encode_sixel, erase_kitty
from fieldcam.ui.tui.terminal import LINK, PROBE
from fieldcam.ui.tui.widgets.sketch import (
    LiveSketch,
    PhotoSketch,
    Sketch,
    draw_sketch,
    format_image_error,
)
from fieldcam.ui.tui.widgets.strip import StripSketch

LEVELS = np.linspace(0, 255, 32).round().astype(np.uint8).repeat(8)
"""A quantization to 32 levels per channel, so that cells repeat and can be cached."""
KITTY_CELL_PX = (8, 16)
"""The terminal scales these pictures, so no time is spent on the pixels of a sharp display."""
COARSE_ZOOM = 2
CONSOLE_DELAY_S = 0.05
"""How long the console takes to draw its text, which would erase a picture."""
Cells = tuple[int, int]
"""A number of columns and rows."""
_image_ids = count(1)


@dataclass(frozen=True, slots=True, eq=False)
class Drawn:
    """A sketch that is ready to show."""

    strips: Sequence[Strip] = ()
    pixels: str | ImageU8 | None = None
    """An encoded picture, or an image for the framebuffer."""
    placed: Sequence[Placed] = ()
    crop: Crop | None = None
    """None if a click beside the rings means nothing."""
    text: str = ""
    """What to say instead of a picture."""
    cards: Mapping[int, Rect] = field(default_factory=dict)
    """The area of each fruitlet's card in a strip, by number."""


class Picture(Widget):
    """The base of the widgets that draw a sketch, one at a time and in a worker thread."""

    cell_px = (1, 2)
    """The columns and rows of picture pixels per cell."""

    @dataclass
    class Picked(Message):
        """The message that a fruitlet was clicked."""

        view: "Picture"
        ref: DetectionRef

    @dataclass
    class CardPicked(Message):
        """The message that a fruitlet's card in a strip was clicked."""

        number: int

    @dataclass
    class Pointed(Message):
        """The message that a point of a photo was clicked."""

        capture: EntryId
        point_px: Point

    def __init__(self, id: str) -> None:
        super().__init__(id=id)
        self.sketch: Sketch | StripSketch | None = None
        self._drawn = Drawn()
        self._placeholder = ""
        self._in_progress: Sketch | StripSketch | None = None
        """The sketch that the worker thread is drawing."""
        self._is_outdated = False
        self._was_dropped = False
        """Whether the last picture never reached the terminal, so that a repeat must be drawn."""
        self._cells: Cells = (0, 0)

    @property
    def can_show_strip(self) -> bool:
        """Whether it has the true pixels that a strip needs."""
        return False

    def draw(self, sketch: Sketch | StripSketch | None, placeholder: str = "") -> None:
        """Display a sketch, or for None the placeholder, redrawing only on a change."""
        before = self.sketch and self.sketch.key, self._placeholder
        self.sketch = sketch
        self._placeholder = placeholder
        if (sketch and sketch.key, placeholder) != before or self._was_dropped:
            self._was_dropped = False
            self._redraw()

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Draw a sketch. This runs in a worker thread."""
        raise NotImplementedError

    def prepare_strip(self, strip: StripSketch, cells: Cells) -> Drawn:
        """Draw a strip or, without true pixels, its fallback. This runs in a worker thread."""
        if strip.fallback is None:
            return Drawn(text=self._placeholder)
        return self.prepare(strip.fallback, cells)

    def present(self, before: Drawn) -> None:
        """Show the new drawing in place of the one `before`."""
        self.refresh()

    def on_resize(self) -> None:
        """Draw the sketch for the new size. At its old size, it would cover other widgets."""
        if self.size != self._cells:
            self._cells = self.size
            self._show(Drawn())
            self._redraw()

    def on_hide(self) -> None:
        """Forget the size, so that a sketch that comes meanwhile is drawn when it is shown."""
        self._cells = 0, 0

    def on_click(self, event: Click) -> None:
        """Report the card, the ring or the point that was clicked."""
        point = (event.x + 0.5) * self.cell_px[0], (event.y + 0.5) * self.cell_px[1]
        for number, area in self._drawn.cards.items():
            if area.contains(point):
                self.post_message(self.CardPicked(number))
                return
        # Clicks are known only to the cell.
        ring = find_placed(self._drawn.placed, point, self.cell_px[1] / 2)
        target = None if ring is None else ring.target
        if target is None and self._drawn.crop is not None:
            target = self._drawn.crop.to_image(*point)
        if isinstance(target, DetectionRef):
            self.post_message(self.Picked(self, target))
        elif target is not None and isinstance(self.sketch, PhotoSketch):
            self.post_message(self.Pointed(self.sketch.shown.id, target))

    def render_line(self, y: int) -> Strip:
        """Return one line of the drawing, or of the text that replaces it."""
        width, height = self.size
        style = self.rich_style
        if y < len(self._drawn.strips):
            return self._drawn.strips[y].apply_style(style).adjust_cell_length(width, style)
        lines = wrap(self._drawn.text, max(1, width - 2))
        index = y - (height - len(lines)) // 2
        text = lines[index] if 0 <= index < len(lines) else ""
        return Strip([Segment(text.center(width), style)], width)

    def _redraw(self) -> None:
        """Start drawing. A frame that comes meanwhile waits, and replaces one that was waiting."""
        self._is_outdated = self._in_progress is not None
        if self._is_outdated:
            return
        if self.sketch is None or not all(self.size):
            self._show(Drawn(text=self._placeholder))
        else:
            self._in_progress = self.sketch
            self._draw(self.size)

    # Without a description, Textual would format the arguments for every frame.
    @work(thread=True, group="picture", exit_on_error=False, description="picture")
    def _draw(self, cells: Cells) -> None:
        # A finished Textual worker is in a reference cycle. If the sketch were its argument, every
        # live frame would stay in memory until the garbage collector ran.
        sketch = self._in_progress
        assert sketch is not None
        drawn = Drawn(text="This picture cannot be shown.")
        try:
            if isinstance(sketch, StripSketch):
                drawn = self.prepare_strip(sketch, cells)
            else:
                drawn = self.prepare(sketch, cells)
        except (OSError, ImageReadError) as error:
            drawn = Drawn(text=format_image_error(error))
        finally:
            self.call_later(self._finish, drawn, cells)

    def _finish(self, drawn: Drawn, cells: Cells) -> None:
        self._in_progress = None
        if cells == self.size and self.sketch is not None:
            self._show(drawn)
        if self._is_outdated:
            self._redraw()

    def _show(self, drawn: Drawn) -> None:
        before = self._drawn
        self._drawn = drawn
        self.present(before)


class DiagramPicture(Picture):
    """A diagram of the fruitlets and their tag, for terminals without graphics."""

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Put each fruitlet's number where it is, and a box where the tag is."""
        marks = sketch.marks
        columns, rows = cells
        points = [*list_extremes(marks.rings), *(marks.tag.corners_px if marks.tag else ())]
        if not points:
            is_live = isinstance(sketch, LiveSketch)
            return Drawn(text="No tag is in view." if is_live else "No fruitlets to show.")
        crop = Crop.around(points, (columns, 2 * rows), 1.3 if marks.rings else 4.0)
        grid = [[Segment(" ")] * columns for _ in range(rows)]
        placed = list[Placed]()
        if marks.tag is not None:
            x, y = crop.to_picture(np.mean(marks.tag.corners_px, axis=0))
            inside = f" {marks.tag.id} ".center(5)
            for down, line in enumerate(("╭{}╮", "│{}│", "╰{}╯"), -1):
                filling = "─" * len(inside) if down else inside
                _write(grid, line.format(filling), (x, y + 2 * down), Style())
        for ring in marks.rings:
            x, y = crop.to_picture(ring.outline.center_px)
            # One fruitlet may be right behind another, but each number must be readable.
            places = ((x + across, y + down) for across in (0, 5, -5) for down in (0, 2, -2))
            x, y = next(
                (position for position in places if _is_free(position, placed, rows)), (x, y)
            )
            placed.append(Placed(ring, Patch(x, y, 1.5), Patch(x, y, 1.5)))
            style = Style(color=ring.shown_color, bgcolor=INK, bold=True, reverse=True)
            _write(grid, f"{'>' if ring.is_chosen else ' '}{ring.text:2}", (x, y), style)
        return Drawn([Strip(line, columns).simplify() for line in grid], placed=placed)

    def present(self, before: Drawn) -> None:
        """Repaint only if the diagram has changed, which most live frames do not make it."""
        if (before.strips, before.text) != (self._drawn.strips, self._drawn.text):
            self.refresh()


def _is_free(point: Point, placed: Sequence[Placed], rows: int) -> bool:
    x, y = point
    is_taken = any(
        y // 2 == label.fruit.y // 2 and abs(x - label.fruit.x) < 4.5 for label in placed
    )
    return 0 <= y < 2 * rows and not is_taken


class MosaicPicture(Picture):
    """A photo in colored cells, with two pixels in each or, without half blocks, with one."""

    def __init__(self, id: str, has_half_blocks: bool) -> None:
        super().__init__(id)
        self._has_half_blocks = has_half_blocks

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Render the photo at two pixels per cell, and write its labels as text."""
        size = cells[0], 2 * cells[1]
        image, crop = sketch.render(size)
        canvas = Canvas(image)
        draw_rings(canvas, sketch.marks.rings, crop, 1.0)
        sketch.marks.draw_pointer(canvas, crop, 1.0)
        image = canvas.to_array()
        glyph = "▀" if self._has_half_blocks else " "
        pairs = LEVELS[np.concatenate([image[::2], image[1::2]], axis=2)].tolist()
        grid = [[_make_cell(glyph, *colors) for colors in row] for row in pairs]
        placed = place_labels(sketch.marks.rings, crop, size, 3.0)
        for label in placed:
            style = Style(color=INK, bgcolor=label.ring.shown_color)
            _write(grid, label.ring.text, (label.label.x, label.label.y), style)
        return Drawn([Strip(line, cells[0]) for line in grid], placed=placed, crop=crop)

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Return the line filters, without those for text, which are slow on a photo."""
        return [
            f for f in super().get_line_filters() if not isinstance(f, ANSIToTruecolor | Readable)
        ]


def _write(grid: list[list[Segment]], text: str, center: Point, style: Style) -> None:
    """Write text into rows of cells, centered on a picture pixel but always inside."""
    row = grid[min(max(int(center[1] / 2), 0), len(grid) - 1)]
    first = max(min(round(center[0] - len(text) / 2), len(row) - len(text)), 0)
    row[first : first + len(text)] = [Segment(letter, style) for letter in text[: len(row)]]


@lru_cache(8192)
def _make_cell(glyph: str, *channels: int) -> Segment:
    """Return a terminal cell from a glyph and six channels: foreground, background RGB."""
    return Segment(glyph, Style.from_color(_make_color(*channels[:3]), _make_color(*channels[3:])))


@lru_cache(4096)
def _make_color(*values: int) -> Color:
    # `Color.from_triplet` formats a name for each color, which triples the total time.
    return Color("", ColorType.TRUECOLOR, triplet=ColorTriplet(*values))


class PixelPicture(DiagramPicture):
    """A picture in true pixels, or the diagram while the link to the terminal is slow.

    Textual draws only blank cells here. Pictures go to the terminal directly, so that video does
    not flicker, and are sent again whenever Textual has painted over them.
    """

    def __init__(self, id: str, appearance: Appearance, needs_photo: bool = False) -> None:
        super().__init__(id)
        self._needs_photo = needs_photo
        self._appearance = appearance
        self._image_id = next(_image_ids)
        self._is_kitty = appearance.image_style is ImageStyle.KITTY
        self._true_cell_px = KITTY_CELL_PX if self._is_kitty else appearance.cell_px
        self._is_due = False

    def on_mount(self) -> None:
        """Watch for screens that cover this one, a theme that recolors a strip, and a new font."""
        self.app.theme_changed_signal.subscribe(self, lambda _: self._redraw())
        self.app.screen_change_signal.subscribe(self, lambda _: self._erase_if_covered())
        self._owner.cell_px_signal.subscribe(self, self._rescale)
        if (screen := self._appearance.framebuffer) is not None:
            width, height = screen.size_px
            columns, rows = self.app.size
            self._true_cell_px = max(width // columns, 1), max(height // rows, 1)

    def _rescale(self, cell_px: tuple[int, int]) -> None:
        self._true_cell_px = cell_px
        self._show(Drawn())
        self._redraw()

    @property
    def can_show_strip(self) -> bool:
        """Whether the link to the terminal is fast enough for pixels."""
        return not self._is_too_slow

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Render and encode the picture with all its marks."""
        if self._is_too_slow:
            return super().prepare(sketch, cells)
        zoom = COARSE_ZOOM if isinstance(sketch, LiveSketch) and sketch.is_coarse else 1
        width_px, height_px = self._measure_px(cells)
        size = width_px // zoom, height_px // zoom
        image, crop, placed = draw_sketch(sketch, size, self._true_cell_px[1] / zoom)
        pixels = self._encode(image, cells, zoom)
        return Drawn(pixels=pixels, placed=placed, crop=crop) if zoom == 1 else Drawn(pixels=pixels)

    def prepare_strip(self, strip: StripSketch, cells: Cells) -> Drawn:
        """Render and encode a strip in the theme's colors."""
        if self._is_too_slow:
            return super().prepare_strip(strip, cells)
        line_px = self._true_cell_px[1]
        image, cards = strip.render(self._measure_px(cells), line_px, self.app.theme_variables)
        return Drawn(pixels=self._encode(image, cells), cards=cards)

    def _measure_px(self, cells: Cells) -> Size:
        size = cells[0] * self._true_cell_px[0], cells[1] * self._true_cell_px[1]
        if limit_px := self._appearance.max_px:
            return min(size[0], limit_px[0]), min(size[1], limit_px[1])
        return size

    def _encode(self, image: ImageU8, cells: Cells, zoom: int = 1) -> str | ImageU8:
        if self._is_kitty:
            return encode_kitty(image, self._image_id, cells)
        if self._appearance.framebuffer is None:
            return encode_sixel(image, self._appearance.sixel_colors, zoom)
        return image.repeat(zoom, axis=0).repeat(zoom, axis=1)

    def present(self, before: Drawn) -> None:
        """Send the picture, or repaint the cells if there is or was text."""
        self.cell_px = Picture.cell_px if self._drawn.strips else self._true_cell_px
        if self._drawn.pixels is None and before.pixels is None:
            super().present(before)
            if LINK.needs_probe:
                self._owner.write_pixels(PROBE, may_drop=True)
        elif self._drawn.pixels is None or before.pixels is None:
            self._erase()
            self.refresh()
        else:
            self._send(may_drop=isinstance(self.sketch, LiveSketch))

    def render_lines(self, crop: Region) -> list[Strip]:
        """Return the blank cells, and arrange for the picture to be drawn over them."""
        if self._drawn.pixels is not None:
            self._owner.paint_callbacks[self._send_again] = self.region
        return super().render_lines(crop)

    def _send_again(self) -> None:
        if not self._is_due:
            self._is_due = True
            is_console = self._appearance.framebuffer is not None
            later = partial(self.set_timer, CONSOLE_DELAY_S) if is_console else self.call_later
            later(self._send)

    def _send(self, may_drop: bool = False) -> None:
        self._is_due = False
        pixels = self._drawn.pixels
        (x, y, width, _) = self.region
        if pixels is None or not width or not self.screen.is_active:
            return
        if self._is_too_slow:
            self._redraw()
        elif isinstance(pixels, str):
            placed = f"\x1b7\x1b[{y + 1};{x + 1}H{pixels}\x1b8"
            self._was_dropped = not self._owner.write_pixels(placed, may_drop)
        elif self._appearance.framebuffer is not None:
            self._appearance.framebuffer.draw(pixels, x * self.cell_px[0], y * self.cell_px[1])

    def _erase_if_covered(self) -> None:
        if not self.screen.is_active:
            self._erase()

    def _erase(self) -> None:
        if self._is_kitty:
            self._owner.write_pixels(erase_kitty(self._image_id))

    on_hide = on_unmount = _erase

    @property
    def _is_too_slow(self) -> bool:
        return LINK.is_slow and not self._needs_photo

    @property
    def _owner(self) -> BaseApp[Any]:
        return cast(BaseApp[Any], self.app)


def create_picture(appearance: Appearance, id: str, needs_photo: bool = False) -> Picture:
    """Create the best view for a terminal. Without pixels, a mosaic is the last resort."""
    if appearance.image_style.has_pixels:
        return PixelPicture(id, appearance, needs_photo)
    if needs_photo:
        return MosaicPicture(id, appearance.image_style is ImageStyle.BLOCKS)
    return DiagramPicture(id)
