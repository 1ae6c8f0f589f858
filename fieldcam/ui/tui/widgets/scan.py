"""A cluster's scan on screen: the picture, the range and the fruitlet list."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import TypeVar

import numpy as np
from rich.segment import Segment
from rich.style import Style
from textual.app import ComposeResult
from textual.containers import Container, Horizontal, Vertical
from textual.content import Content
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from fieldcam.report.growth_warnings import format_day
from fieldcam.season.commands.state import Stage
from fieldcam.season.queries.strips import format_remark
from fieldcam.types import Presence, SizeSource
from fieldcam.types.aiming import DirectionMap, RangeGauge
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet
from fieldcam.ui.tui.appearance import Appearance, Tone
from fieldcam.ui.tui.text.walk import Band, format_views
from fieldcam.ui.tui.walk_view import WalkView
from fieldcam.ui.tui.widgets.basic import Cell, PlainText, Table, resolve_style, set_titles, titled
from fieldcam.ui.tui.widgets.pictures import LOADING, create_picture
from fieldcam.ui.tui.widgets.sketch import LiveSketch, PhotoSketch, sketch_photo

_Badged = TypeVar("_Badged", PhotoSketch, LiveSketch)
BAR_CELLS, FULL_BAR_MM_PER_DAY = 9, 1.3
RANGE_CELLS = 17


class FruitletTable(Table):
    """A cluster's fruitlet list, in which the operator may pick one row."""

    _listed = FruitletList()
    _picked: int | None = None

    @property
    def picked(self) -> ListedFruitlet | None:
        """The row that the operator picked, if any."""
        return next((row for row in self._listed.fruitlets if row.number == self._picked), None)

    @property
    def picked_number(self) -> int | None:
        """That row's number."""
        return None if self.picked is None else self._picked

    def show(self, listed: FruitletList, notes: Mapping[int, str] | None = None) -> None:
        """Display a list. With `notes` by number, it also shows each fruitlet's last size."""
        if listed is self._listed and notes is None:  # Each live frame repeats the list.
            return
        picked = self.picked
        if listed.used != self._listed.used:
            self._picked = None
        elif picked is not None and picked.refs:  # A match may have changed its number.
            self._picked = listed.numbers.get(picked.refs[0])
        self._listed = listed
        headings = ["<#", "   mm", "<    ", "mm/day", "<" + " " * BAR_CELLS, " "]
        rows = [_format_row(row, listed) for row in listed.fruitlets]
        if notes is not None:
            headings = [headings[0], "before", *headings[1:], "<"]
            for row, fruitlet in zip(rows, listed.fruitlets, strict=True):
                row.insert(1, (f"{fruitlet.last_mm:.1f}" if fruitlet.last_mm else "", "$secondary"))
                row.append(notes.get(fruitlet.number, ""))
        self.fill(headings, rows)
        self.pick(self._picked)

    def choose(self, by: int) -> None:
        """Move the selection up or down."""
        if rows := self._listed.fruitlets:
            index = min(by, 0) if self.picked is None else rows.index(self.picked) + by
            self.pick(rows[index % len(rows)].number)

    def pick(self, number: int | None) -> None:
        """Select the fruitlet with this number, or none."""
        self._picked = number
        self.select(None if self.picked is None else self._listed.fruitlets.index(self.picked))


def _format_row(row: ListedFruitlet, listed: FruitletList) -> list[Cell]:
    """Return a fruitlet's number, size, uncertainty, growth, bar or remark, and symbol."""
    number = str(row.number)
    rate = row.rate_mm_per_day
    remark = format_remark(row, listed)
    if row.diameter_mm is not None:
        sd = "" if row.sd_mm is None else f"±{max(row.sd_mm, 0.1):.1f}"
        if row.source is SizeSource.CALIPERS:
            sd = "hand"
        elif row.is_circled:
            sd = "circle"
        size: list[Cell] = [
            (number, "bold"),
            (f"{row.diameter_mm:.1f}", "bold"),
            (sd, "$secondary"),
        ]
        if rate is not None and row.may_be is None:
            cells = min(max(round(BAR_CELLS * rate / FULL_BAR_MM_PER_DAY), 0), BAR_CELLS)
            return [*size, f"{rate:+.2f}", ("━" * cells, "$primary"), ("✓", "$success")]
        if row.is_uncertain or row.may_be is not None:
            return [*size, "", (remark, "$warning"), ("?", "$warning")]
        return [*size, "", (remark, "$secondary"), ("✓", "$success")]
    symbol = "·"
    style = "$secondary"
    if not listed.used and row.presence is Presence.NOT_SEEN and row.answer is None:
        remark = "" if row.last_mm is None else f"was {row.last_mm:.1f}"
    elif not row.is_settled:
        symbol = "?"
        style = "$warning"
    return [(number, style), ("\N{EN DASH}", style), "", "", (remark, style), (symbol, style)]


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

    def show(self, view: WalkView) -> None:
        """Display a scan."""
        state = view.state
        band = view.band
        photo = view.photo
        self.table.show(state.fruitlets)
        set_titles(self.table, "Fruitlets", format_views(state.fruitlets, view.frame is not None))
        self._show_map(view.directions)
        main: PhotoSketch | LiveSketch | None = photo and _add_badge(photo, band)
        title = "Photo"
        if view.live is not None:
            main = _add_badge(view.live, band)
            title = "Live"
        self.picture.draw(main, "Waiting for the camera.")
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
            legend = "■ view  + camera" + ("  ? wanted" if directions.wanted else "")
            set_titles(self._map, "Directions", legend)


def _add_badge(sketch: _Badged, band: Band) -> _Badged:
    if not band.badge:
        return sketch
    return replace(sketch, marks=replace(sketch.marks, badge=(band.badge, band.tone)))
