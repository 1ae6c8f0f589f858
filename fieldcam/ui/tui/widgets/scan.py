"""A cluster's scan on screen: the picture, the range and the fruitlet list."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import groupby

import numpy as np
from rich.segment import Segment
from rich.style import Style
from textual.app import ComposeResult
from textual.containers import Container, Horizontal, Vertical
from textual.content import Content
from textual.geometry import Region
from textual.renderables.digits import DIGITS, DIGITS3X3_BOLD
from textual.strip import Strip
from textual.widget import Widget

from fieldcam._util.text import format_day
from fieldcam.season.commands.state import Stage
from fieldcam.types.aiming import DirectionMap, RangeGauge
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.tui.widgets.basic import PlainText, resolve_style, set_titles, titled
from fieldcam.ui.tui.widgets.pictures import LOADING, create_picture
from fieldcam.ui.tui.widgets.table import Cell, Line, Table
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.rows import NO_SIZE, RowText, Speed, format_row
from fieldcam.ui.views.sketch import LiveSketch, PhotoSketch, sketch_photo
from fieldcam.ui.views.walk import WalkView
from fieldcam.ui.views.walk_text import format_views

SPEEDS = {Speed.FAST: ("▲ fast", "bold $success"), Speed.SLOW: ("▼ slow", "bold $secondary")}
DIGIT_LINES, DIGIT_CELLS = 3, 10
"""The height and the width of a size in large digits."""
MIN_FULL_CELLS = 30
"""A narrower list has no standard deviations."""
RANGE_CELLS = 17
NO_FRAME = "Waiting for the camera."


class FruitletTable(Table):
    """A cluster's fruitlet list, in which the operator may pick one row."""

    _listed = FruitletList()
    _cutoff_mm_per_day: float | None = None
    _picked: int | None = None
    _height = 0
    """The lines that it had when it was last visible."""

    def __init__(self, id: str, may_enlarge: bool = True) -> None:
        """Create the table. If it `may_enlarge` the sizes, it does so whenever all rows fit."""
        super().__init__(id)
        self.row_height = None
        self._may_enlarge = may_enlarge

    def show(self, listed: FruitletList, cutoff_mm_per_day: float | None = None) -> None:
        """Display a list, and judge its rates by the block's cutoff if that is known."""
        if listed is self._listed and cutoff_mm_per_day == self._cutoff_mm_per_day:
            return  # Each live frame repeats the list.
        self._listed = listed
        self._cutoff_mm_per_day = cutoff_mm_per_day
        self._show_rows()

    def on_resize(self) -> None:
        """Choose the columns and the size of the digits again."""
        self._height = self.size.height
        self._show_rows()

    def _show_rows(self) -> None:
        fruitlets = self._listed.fruitlets
        rows = [format_row(row, self._listed, self._cutoff_mm_per_day) for row in fruitlets]
        sized = sum(row.diameter_mm is not None for row in fruitlets)
        spare_lines = self._height - len(rows) - (DIGIT_LINES - 1) * sized
        is_large = self._may_enlarge and sized > 0 and spare_lines >= 0
        self.has_header = bool(rows) and not is_large
        is_narrow = 0 < self.outer_size.width < MIN_FULL_CELLS
        self.cell_padding = int(not is_narrow)
        if is_narrow:
            self.fill(("<#", "mm", "< mm/day"), [_abridge(row) for row in rows])
        elif is_large:
            has_gaps = spare_lines >= sized
            self.fill(("<", "<", "<"), [_enlarge(row, has_gaps) for row in rows])
        else:
            self.fill(("<#", "mm", "<", "mm/day", "<"), [_list_cells(row) for row in rows])
        self.pick(self._picked)

    def pick(self, number: int | None) -> None:
        """Select the fruitlet with this number, or none."""
        self._picked = number
        row = None if number is None else self._listed.find(number)
        self.select(None if row is None else self._listed.fruitlets.index(row))


def _style_remark(row: RowText) -> tuple[str, str]:
    """Return a fruitlet's speed, or why it has no rate, with the style of that."""
    if row.speed is not None:
        return SPEEDS[row.speed]
    return row.remark, "$warning" if row.needs_attention else "$secondary"


def _list_cells(row: RowText) -> list[Cell]:
    """Return the cells of one line."""
    remark = _, style = _style_remark(row)
    if not row.size:
        return [(str(row.number), style), (NO_SIZE, style), "", "", remark]
    return [(str(row.number), "bold"), (row.size, "bold"), (row.sd, "$secondary"), row.rate, remark]


def _abridge(row: RowText) -> list[Cell]:
    """Return the cells of a line that has at most 18 characters, with their own spacing."""
    remark, style = _style_remark(row)
    detail = f" {row.rate} {row.speed or ''}" if row.rate else f" {remark}"
    emphasis = "bold" if row.size else style
    size = (row.size or NO_SIZE).rjust(5)
    return [(str(row.number), emphasis), (size, emphasis), (detail, style)]


def _enlarge(row: RowText, has_gap: bool) -> list[Cell]:
    """Return the number, any size in large digits, and the rest beside that."""
    remark = _, style = _style_remark(row)
    if not row.size:
        return [(str(row.number), style), (NO_SIZE.rjust(DIGIT_CELLS), style), remark]
    digits: list[Line] = [(line, "bold") for line in _draw_digits(row.size)]
    rate = row.rate and f"{row.rate} mm/day"
    details: list[Line] = [(f"mm {row.sd}", "$secondary"), remark, (rate, style)]
    return [["", (str(row.number), "bold")], [*digits, ""] if has_gap else digits, details]


def _draw_digits(number: str) -> list[str]:
    """Return the lines of a decimal number in Textual's large digits, all equally wide."""
    glyphs = []
    for character in number:
        if character == ".":
            glyphs.append([" ", " ", "•"])
        else:
            first = DIGIT_LINES * DIGITS.index(character)
            glyphs.append([line.ljust(3) for line in DIGITS3X3_BOLD[first : first + DIGIT_LINES]])
    return ["".join(parts).rjust(DIGIT_CELLS) for parts in zip(*glyphs, strict=True)]


def format_directions(directions: DirectionMap, rows: int) -> list[list[tuple[str, str]]]:
    """Return each cell's symbol and style for an oval, the views, the camera and a wanted view."""
    columns = 4 * rows + 1
    grid = [[(" ", "")] * columns for _ in range(rows)]

    def put(x: float, y: float, symbol: str, style: str) -> None:
        grid[int(rows * y)][int(columns * x)] = symbol, style

    radius = directions.oval / 2
    for angle_rad in np.linspace(0, 2 * np.pi, 4 * rows - 4, endpoint=False):
        put(0.5 + radius * np.cos(angle_rad), 0.5 - radius * np.sin(angle_rad), "·", "$secondary")
    for view in directions.views:
        put(*view, "■", "$success")
    if directions.wanted is not None:
        put(*directions.wanted, "?", "bold $warning")
    put(*directions.camera, "+", "bold $primary")
    return grid


class DirectionPanel(Widget):
    """The map of directions. It changes with each frame, so only the changed lines are drawn."""

    _grid: Sequence[Sequence[tuple[str, str]]] = ()

    def show(self, directions: DirectionMap, rows: int) -> None:
        """Display a map that is `rows` high."""
        before = self._grid
        self._grid = format_directions(directions, rows)
        if len(before) != rows:
            self.refresh()
            return
        width, height = self.size
        for index, line in enumerate(self._grid):
            if line != before[index]:
                self.refresh(Region(0, (height - rows) // 2 + index, width, 1))

    def render_line(self, y: int) -> Strip:
        """Return one line of the panel, in whose center the map is."""
        width, height = self.size
        plain = self.rich_style
        index = y - (height - len(self._grid)) // 2
        if not 0 <= index < len(self._grid):
            return Strip.blank(width, plain)
        line = self._grid[index]
        segments = [Segment(" " * ((width - len(line)) // 2), plain)]
        for (symbol, style), cells in groupby(line):
            themed = Style.parse(resolve_style(style, self.app.theme_variables))
            segments.append(Segment(symbol * len(list(cells)), plain + themed))
        return Strip(segments).adjust_cell_length(width, plain)


def format_range(gauge: RangeGauge | None) -> Content:
    """Return a bar of the working range with a dot at the tag's distance, if it is known."""
    if gauge is None:
        return Content()
    dot_cell = min(int(gauge.position * RANGE_CELLS), RANGE_CELLS - 1)
    bar = []
    for cell in range(RANGE_CELLS):
        if cell == dot_cell:
            bar.append(("●", "$foreground"))
        elif gauge.near <= (cell + 0.5) / RANGE_CELLS <= gauge.far:
            bar.append(("━", "$success"))
        else:
            bar.append(("─", "$line"))
    distance = gauge.label, "bold"
    return Content.assemble(("near ", "$secondary"), *bar, (" far ", "$secondary"), distance)


class ScanPanel(Horizontal):
    """The live preview or today's photo beside the fruitlet list and a photo."""

    def __init__(self, appearance: Appearance) -> None:
        super().__init__()
        self.picture = create_picture(appearance, "main")
        self._side = create_picture(appearance, "side")
        self._main_panel = Container(id="main-panel")
        self._side_panel = Container(id="side-panel")
        self._map = DirectionPanel(id="map")
        self.table = FruitletTable("fruitlets")

    def compose(self) -> ComposeResult:
        """Yield the panels. The map of directions takes the place of the small photo."""
        with titled(self._main_panel, "Photo"):
            yield self.picture
            yield PlainText(id="range")
        with Vertical(id="right"):
            yield titled(self.table, "Fruitlets")
            with titled(self._side_panel, ""):
                yield self._side
            yield titled(self._map, "Directions")

    def show(self, view: WalkView, cutoff_mm_per_day: float | None) -> None:
        """Display a scan, and judge its rates by the block's cutoff if that is known."""
        state = view.state
        band = view.band
        photo = view.photo
        self.table.show(state.fruitlets, cutoff_mm_per_day=cutoff_mm_per_day)
        set_titles(self.table, "Fruitlets", format_views(state.fruitlets, view.frame is not None))
        self._show_map(view.directions)
        main: PhotoSketch | LiveSketch | None = photo and _add_badge(photo, band)
        title = "Photo"
        if view.live is not None:
            main = _add_badge(view.live, band)
            title = "Live"
        self.picture.draw(main, NO_FRAME)
        set_titles(self._main_panel, title)
        self.query_one("#range", PlainText).update(format_range(view.gauge))
        if view.last is not None:
            self._side.draw(sketch_photo(view.last, Tone.BUSY))
            set_titles(self._side_panel, f"Last visit, {format_day(view.last.capture.day)}")
        elif view.live is None:
            is_loading = state.fruitlets.compared_with is not None
            self._side.draw(None, LOADING if is_loading else "There is no earlier photo.")
            set_titles(self._side_panel, "Last visit")
        else:
            # Drawing each view as it is saved would delay the list.
            if photo is not None and photo.shown.stage is Stage.ANALYZING:
                self._side.draw(None, "The last photo is being measured.")
            else:
                self._side.draw(photo, "A photo will appear here.")
            set_titles(self._side_panel, "Last photo")

    def _show_map(self, directions: DirectionMap | None) -> None:
        # A class on this panel would have Textual restyle all of it, which delays a key.
        self._map.display = directions is not None
        self._side_panel.set_class(directions is not None, "-replaced")
        if directions is not None:
            rows = 5 if self.screen.has_class("-short") else 9
            self._map.show(directions, rows)
            legend = "■ photo  + camera" + ("  ? wanted" if directions.wanted else "")
            set_titles(self._map, "Directions", legend)


def _add_badge[Badged: (PhotoSketch, LiveSketch)](sketch: Badged, band: Band) -> Badged:
    if not band.badge:
        return sketch
    return replace(sketch, marks=replace(sketch.marks, badge=(band.badge, band.tone)))
