"""Widgets that show a sketch: in true pixels, in colored cells, or as a diagram."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import count, product
from textwrap import wrap
from time import monotonic
from typing import Any, cast

import numpy as np
from rich.color import ColorSystem
from rich.console import COLOR_SYSTEMS
from rich.segment import Segment
from rich.style import Style
from textual import work
from textual.events import Click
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
    Ring,
    draw_rings,
    find_placed,
    list_extremes,
)
from fieldcam.types import EntryId, ImageU8
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.terminal.base_app import BaseApp
from fieldcam.ui.terminal.capabilities import LINK, PROBE
from fieldcam.ui.terminal.mosaic import Mosaic, stretch_contrast
from fieldcam.ui.terminal.pixels import encode_kitty, encode_sixel, erase_kitty
from fieldcam.ui.tui.widgets.pairs import PairSheet
from fieldcam.ui.tui.widgets.strip import StripSketch
from fieldcam.ui.views.sketch import (
    LiveSketch,
    PhotoSketch,
    Sketch,
    draw_sketch,
    format_image_error,
)

PICTURE_GROUP = "picture"
"""The group of the workers that draw."""
LOADING = "Loading the photo."
KITTY_CELL_PX = (8, 16)
"""The terminal scales these pictures, so no time is spent on the pixels of a sharp display."""
COARSE_ZOOM = 2
CONSOLE_DELAY_S = 0.05
"""How long the console takes to draw its text, which would erase a picture."""
Cells = tuple[int, int]
"""A number of columns and rows."""
Sheet = StripSketch | PairSheet
"""A picture that is made of close-ups, with a card for each fruitlet."""
_image_ids = count(1)


@dataclass(frozen=True, slots=True, eq=False)
class Drawn:
    """A sketch that is ready to show."""

    strips: Sequence[Strip] = ()
    pixels: str | ImageU8 | None = None
    """An encoded picture, or an image for the framebuffer."""
    mosaic: Mosaic | None = None
    lines: Sequence[str] = ()
    """The mosaic's encoded rows, or none if it only stands in for the next picture."""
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
    class CardPicked(Message):
        """The message that a fruitlet's card in a strip was clicked."""

        number: int

    @dataclass
    class Pointed(Message):
        """The message that a point of a photo was clicked."""

        capture: EntryId
        point_px: Point

    def __init__(self, id: str, appearance: Appearance, needs_photo: bool) -> None:
        super().__init__(id=id)
        self._appearance = appearance
        self.needs_photo = needs_photo
        """Whether a diagram will not do, however slow the link is."""
        self.sketch: Sketch | Sheet | None = None
        self._drawn = Drawn()
        self._placeholder = ""
        self._in_progress: Sketch | Sheet | None = None
        """The sketch that the worker thread is drawing."""
        self._is_outdated = False
        self._was_dropped = False
        """Whether the last picture never reached the terminal, so that a repeat must be drawn."""
        self._cells: Cells = (0, 0)
        self._finished_s = -math.inf

    @property
    def shown_s(self) -> float:
        """The monotonic time since which it shows its sketch, or infinity if it does not yet."""
        return self._finished_s if self._in_progress is None else math.inf

    @property
    def can_show_strip(self) -> bool:
        """Whether it has the true pixels with which a strip says more than the whole photo."""
        return False

    @property
    def is_diagram(self) -> bool:
        """Whether it shows only positions, for want of color or of a fast link."""
        is_unwanted = LINK.is_slow or self._appearance.image_style is ImageStyle.NONE
        return not self._appearance.color or (is_unwanted and not self.needs_photo)

    @property
    def mosaic(self) -> Mosaic | None:
        """The cells that it shows, or None if it shows anything else."""
        return self._drawn.mosaic

    @property
    def _owner(self) -> BaseApp[Any]:
        return cast(BaseApp[Any], self.app)

    def draw(self, sketch: Sketch | Sheet | None, placeholder: str = "") -> None:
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

    def prepare_strip(self, strip: Sheet, cells: Cells) -> Drawn:
        """Draw a strip. This runs in a worker thread."""
        raise NotImplementedError

    def present(self, before: Drawn) -> None:
        """Show the new drawing in place of the one `before`, if it differs."""
        drawn = self._drawn
        if (before.strips, before.text, before.mosaic) != (drawn.strips, drawn.text, drawn.mosaic):
            self.refresh()
        if LINK.needs_probe:
            self._owner.write_pixels(PROBE, may_drop=True)

    def continue_from(self, other: Picture) -> None:
        """Show another picture's mosaic, or else a text, until this one's sketch is drawn."""
        self._show(Drawn(mosaic=other.mosaic, text=LOADING))

    def on_resize(self) -> None:
        """Draw the sketch for the new size. At its old size, it would cover other widgets."""
        if self.size != self._cells:
            self._cells = self.size
            self.continue_from(self)
            self._redraw()

    def on_hide(self) -> None:
        """Forget the size, so that a sketch that comes meanwhile is drawn when it is shown."""
        self._cells = 0, 0

    def on_click(self, event: Click) -> None:
        """Report the card or the point that was clicked."""
        point = (event.x + 0.5) * self.cell_px[0], (event.y + 0.5) * self.cell_px[1]
        for number, area in self._drawn.cards.items():
            if area.contains(point):
                self.post_message(self.CardPicked(number))
                return
        if not isinstance(self.sketch, PhotoSketch):
            return
        # Clicks are known only to the cell.
        ring = find_placed(self._drawn.placed, point, self.cell_px[1] / 2)
        if ring is not None and ring.is_clickable:
            self.post_message(self.Pointed(self.sketch.shown.id, ring.outline.center_px))
        elif self._drawn.crop is not None:
            self.post_message(self.Pointed(self.sketch.shown.id, self._drawn.crop.to_image(*point)))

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
        if self.sketch is None:
            self._show(Drawn(text=self._placeholder))
        elif all(self.size):
            self._in_progress = self.sketch
            self._draw(self.size)

    # Without a description, Textual would format the arguments for every frame.
    @work(thread=True, group=PICTURE_GROUP, exit_on_error=False, description="picture")
    def _draw(self, cells: Cells) -> None:
        # A finished Textual worker is in a reference cycle. If the sketch were its argument, every
        # live frame would stay in memory until the garbage collector ran.
        sketch = self._in_progress
        assert sketch is not None
        drawn = Drawn(text="This photo cannot be shown.")
        try:
            if not isinstance(sketch, Sheet):
                prepare = _draw_diagram if self.is_diagram else self.prepare
                drawn = prepare(sketch, cells)
            elif not self.is_diagram:
                drawn = self.prepare_strip(sketch, cells)
            elif sketch.fallback is not None:
                drawn = _draw_diagram(sketch.fallback, cells)
        except (OSError, ImageReadError) as error:
            drawn = Drawn(text=format_image_error(error))
        finally:
            self.call_later(self._finish, drawn, cells)

    def _finish(self, drawn: Drawn, cells: Cells) -> None:
        self._in_progress = None
        if cells == self.size and self.sketch is not None:
            self._finished_s = monotonic()
            self._show(drawn)
        if self._is_outdated:
            self._redraw()

    def _show(self, drawn: Drawn) -> None:
        before = self._drawn
        self._drawn = drawn
        self.present(before)


def _draw_diagram(sketch: Sketch, cells: Cells) -> Drawn:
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
        x, y = next((position for position in places if _is_free(position, placed, rows)), (x, y))
        placed.append(Placed(ring, Patch(x, y, 1.5), Patch(x, y, 1.5)))
        style = Style(color=ring.shown_color, bgcolor=INK, bold=True, reverse=True)
        _write(grid, f"{'>' if ring.is_chosen else ' '}{ring.text:2}", (x, y), style)
    return Drawn([Strip(line, columns).simplify() for line in grid], placed=placed)


def _is_free(point: Point, placed: Sequence[Placed], rows: int) -> bool:
    x, y = point
    is_taken = any(
        y // 2 == label.fruit.y // 2 and abs(x - label.fruit.x) < 4.5 for label in placed
    )
    return 0 <= y < 2 * rows and not is_taken


def _write(grid: list[list[Segment]], text: str, center: Point, style: Style) -> None:
    """Write text into rows of cells, centered on a picture pixel but always inside."""
    row = grid[min(max(int(center[1] / 2), 0), len(grid) - 1)]
    first = max(min(round(center[0] - len(text) / 2), len(row) - len(text)), 0)
    row[first : first + len(text)] = [Segment(letter, style) for letter in text[: len(row)]]


class MosaicPicture(Picture):
    """A photo in colored cells. Rings and lines would hide fruit and stalks, so labels point."""

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Render the photo at two pixels per cell, and write its labels as text."""
        image, crop = sketch.render((cells[0], 2 * cells[1]))
        canvas = Canvas(stretch_contrast(image) if isinstance(sketch, PhotoSketch) else image)
        draw_rings(canvas, (ring for ring in sketch.marks.rings if not ring.text), crop, 1.0)
        sketch.marks.draw_pointer(canvas, crop, 1.0)
        mosaic = self._convert(canvas.to_array())
        placed = _write_labels(mosaic, [ring for ring in sketch.marks.rings if ring.text], crop)
        return Drawn(mosaic=mosaic, lines=mosaic.encode(), placed=placed, crop=crop)

    def prepare_strip(self, strip: Sheet, cells: Cells) -> Drawn:
        """Render a strip's close-ups, and write their labels as text."""
        image, cards, labels = strip.render_coarse((cells[0], 2 * cells[1]))
        mosaic = self._convert(image)
        for label in labels:
            mosaic.write(f" {label.text} ", label.x, label.y // 2, INK, label.fill)
        return Drawn(mosaic=mosaic, lines=mosaic.encode(), cards=cards)

    def _convert(self, image: ImageU8) -> Mosaic:
        system = COLOR_SYSTEMS.get(self.app.console.color_system or "", ColorSystem.TRUECOLOR)
        return Mosaic.from_image(image, system, self._appearance.image_style is ImageStyle.BLOCKS)

    def present(self, before: Drawn) -> None:
        """Send the mosaic to the terminal, unless Textual must paint it or what replaces it."""
        if self._can_send:
            self._send(may_drop=isinstance(self.sketch, LiveSketch))
        else:
            super().present(before)

    def render_lines(self, crop: Region) -> list[Strip]:
        """Return the mosaic's rows, without the filters for text, which are slow on a photo.

        Textual asks for them whenever it updates text on both sides of the picture, and mostly
        writes none. A live picture is therefore blank here, and is sent again if it was written.
        """
        if self.mosaic is None or not all(self.size):
            return super().render_lines(crop)
        if self._can_send and isinstance(self.sketch, LiveSketch) and not self.app.is_headless:
            self._owner.paint_callbacks[self._send] = self.region
            return [Strip.blank(crop.width, self.rich_style)] * crop.height
        mosaic = self.mosaic.stretch(*self.size)
        return [mosaic.to_strip(row).crop(crop.x, crop.right) for row in crop.line_range]

    @property
    def _can_send(self) -> bool:
        is_current = bool(self._drawn.lines) and self.size == self._cells
        return is_current and self.region.width > 0 and self.screen.is_active

    def _send(self, may_drop: bool = False) -> None:
        if not self._can_send:
            return
        x, y = self.region.offset
        rows = enumerate(self._drawn.lines, y + 1)
        text = "".join(f"\x1b[{row};{x + 1}H{line}" for row, line in rows)
        self._was_dropped = not self._owner.write_pixels(f"\x1b7{text}\x1b[0m\x1b8", may_drop)


def _write_labels(mosaic: Mosaic, rings: Sequence[Ring], crop: Crop) -> list[Placed]:
    """Write each ring's label to the left or the right of its fruit, where it covers least."""
    rows, columns = mosaic.glyphs.shape
    fruits = [
        Patch(*crop.to_picture(ring.outline.center_px), ring.outline.major_px / 2 / crop.scale)
        for ring in rings
    ]
    covered = fruits.copy()
    placed = []
    for ring, fruit in zip(rings, fruits, strict=True):
        if not (0 <= fruit.x < columns and 0 <= fruit.y < 2 * rows):
            continue
        reach = (len(ring.text) + 3) / 2
        outward = 1 if fruit.x > columns / 2 else -1  # The stalks are on the other side.
        overlaps = {}
        for down, side in product((0, -1, 1), (outward, -outward)):
            row = min(max(int(fruit.y / 2) + down, 0), rows - 1)
            x = min(max(fruit.x + side * (fruit.radius + reach + 0.5), reach), columns - reach)
            label = Patch(x, 2 * row + 1, 1.0, reach - 1)
            overlaps[label] = sum(max(-label.measure_gap(patch), 0.0) for patch in covered)
        label = min(overlaps, key=overlaps.__getitem__)
        covered.append(label)
        placed.append(Placed(ring, fruit, label))
        text = f" {ring.text} ▶" if label.x < fruit.x else f"◀ {ring.text} "
        colors = (ring.shown_color, INK) if ring.is_minor else (INK, ring.shown_color)
        mosaic.write(text, round(label.x - reach), int(label.y) // 2, *colors)
    return placed


class PixelPicture(Picture):
    """A picture in true pixels.

    Textual draws only blank cells here. Pictures go to the terminal directly, so that video does
    not flicker, and are sent again whenever Textual has painted over them.
    """

    def __init__(self, id: str, appearance: Appearance, needs_photo: bool) -> None:
        super().__init__(id, appearance, needs_photo)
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
        self.continue_from(self)
        self._redraw()

    @property
    def can_show_strip(self) -> bool:
        """Whether the link to the terminal is fast enough for pixels."""
        return not self.is_diagram

    def prepare(self, sketch: Sketch, cells: Cells) -> Drawn:
        """Render and encode the picture with all its marks."""
        zoom = COARSE_ZOOM if isinstance(sketch, LiveSketch) and sketch.is_coarse else 1
        width_px, height_px = self._measure_px(cells)
        size = width_px // zoom, height_px // zoom
        image, crop, placed = draw_sketch(sketch, size, self._true_cell_px[1] / zoom)
        pixels = self._encode(image, cells, zoom)
        return Drawn(pixels=pixels, placed=placed, crop=crop) if zoom == 1 else Drawn(pixels=pixels)

    def prepare_strip(self, strip: Sheet, cells: Cells) -> Drawn:
        """Render and encode a strip in the theme's colors."""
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
        if self.is_diagram:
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


def create_picture(appearance: Appearance, id: str, needs_photo: bool = False) -> Picture:
    """Create the best picture for a terminal. `needs_photo` is as in `Picture`."""
    kind = PixelPicture if appearance.image_style.has_pixels else MosaicPicture
    return kind(id, appearance, needs_photo)
