"""A cluster's scan on screen: the picture, the range and the fruitlet list."""

from collections.abc import Mapping
from dataclasses import replace
from typing import TypeVar

import numpy as np
from textual.app import ComposeResult
from textual.containers import Container, Horizontal, Vertical
from textual.content import Content

from fieldcam.commands.state import DisplayedCapture, WalkState
from fieldcam.dataset.best_views import Comparison
from fieldcam.dataset.strips import format_remark
from fieldcam.report.growth_warnings import format_day
from fieldcam.session.messages import Previewed
from fieldcam.tui.appearance import Appearance, Tone
from fieldcam.tui.text.walk import Band, format_views, has_question
from fieldcam.tui.widgets.basic import Cell, PlainText, Table, set_titles, titled
from fieldcam.tui.widgets.pictures import create_picture
from fieldcam.tui.widgets.sketch import (
    LiveSketch,
    PhotoSketch,
    mark_expected,
    mark_live,
    sketch_photo,
)
from fieldcam.tui.widgets.strip import StripSketch
from fieldcam.types import Presence, SizeSource
from fieldcam.types.aiming import OVAL_DEG, Coverage, Cue, Direction, Guide
from fieldcam.types.scans import FruitletList, ListedFruitlet

_Badged = TypeVar("_Badged", PhotoSketch, LiveSketch)
BAR_CELLS, FULL_BAR_MM_PER_DAY = 9, 1.3
MAP_MARGIN = 1.15
"""How far the map of directions extends, relative to a full oval."""
RANGE_CELLS, RANGE_MARGIN = 17, 0.4
"""The length of the range bar, and how far it extends beyond the working range, as a fraction."""


class FruitletTable(Table):
    """A cluster's fruitlet list, in which the operator may pick one row."""

    _listed = FruitletList()
    _picked: int | None = None

    @property
    def picked(self) -> ListedFruitlet | None:
        """The row that the operator picked, if any."""
        return next((each for each in self._listed.fruitlets if each.number == self._picked), None)

    @property
    def picked_number(self) -> int | None:
        """That row's number."""
        return None if self.picked is None else self._picked

    def show(self, listed: FruitletList, notes: Mapping[int, str] | None = None) -> None:
        """Display a list. With `notes` by number, it also shows each fruitlet's last size."""
        added = listed.numbers.keys() - self._listed.numbers.keys()
        picked = self.picked
        if listed.used != self._listed.used:
            self._picked = None
        elif len(added) == 1:  # It was just pointed at, so its outline should be checked.
            self._picked = listed.numbers[added.pop()]
        elif picked is not None and picked.refs:  # A match may have changed its number.
            self._picked = listed.numbers.get(picked.refs[0])
        self._listed = listed
        headings = ["<#", "   mm", "<    ", "mm/day", "<" + " " * BAR_CELLS, " "]
        rows = [_format_row(each, listed) for each in listed.fruitlets]
        if notes is not None:
            headings = [headings[0], "before", *headings[1:], "<"]
            for row, each in zip(rows, listed.fruitlets, strict=True):
                row.insert(1, (f"{each.last_mm:.1f}" if each.last_mm else "", "$secondary"))
                row.append(notes.get(each.number, ""))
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


def format_coverage(coverage: Coverage, rows: int) -> Content:
    """Return a map of the directions around a cluster, as seen from behind the camera.

    It shows a full oval in dots, the views, the camera, and where one more look is wanted.
    """
    columns = 4 * rows + 1
    marks = [(each, "■", "$success") for each in coverage.views_deg]
    if coverage.wanted_deg is not None:
        marks.append((coverage.wanted_deg, "?", "bold $warning"))
    marks.append((coverage.camera_deg, "+", "bold $primary"))
    # A pass that did not start in front would otherwise run off the map.
    places_deg = np.array([each for each, _, _ in marks])
    half_deg = MAP_MARGIN * np.array(OVAL_DEG)
    center_deg = np.clip(0, places_deg.max(axis=0) - half_deg, places_deg.min(axis=0) + half_deg)
    grid = [[(" ", "")] * columns for _ in range(rows)]

    def put(offset_deg: Direction, symbol: str, style: str) -> None:
        right, up = np.clip(offset_deg / half_deg, -0.999, 0.999)
        grid[int(rows * (1 - up) / 2)][int(columns * (1 + right) / 2)] = symbol, style

    for angle_rad in np.linspace(0, 2 * np.pi, 4 * rows - 4, endpoint=False):
        put((OVAL_DEG[0] * np.cos(angle_rad), OVAL_DEG[1] * np.sin(angle_rad)), "·", "$secondary")
    for direction_deg, symbol, style in marks:
        put(direction_deg - center_deg, symbol, style)
    return Content("\n").join(Content.assemble(*line) for line in grid)


def format_range(cue: Cue | None) -> Content:
    """Return a bar of the working range with a dot at the tag's distance, if it is known."""
    if cue is None:
        return Content()
    camera = cue.seen.calibration
    tag = cue.seen.aimed
    if camera is None or tag is None or tag.range_mm is None:
        return Content()
    working = camera.working_range
    nearest_mm = working.interpolate_mm(-RANGE_MARGIN)
    farthest_mm = working.interpolate_mm(1 + RANGE_MARGIN)
    cell_mm = (farthest_mm - nearest_mm) / RANGE_CELLS
    tag_cell = int((tag.range_mm - nearest_mm) / cell_mm)
    dot_cell = min(max(tag_cell, 0), RANGE_CELLS - 1)

    bar = []
    for cell in range(RANGE_CELLS):
        middle_mm = nearest_mm + (cell + 0.5) * cell_mm
        if cell == dot_cell:
            bar.append(("●", "$foreground"))
        elif middle_mm in working:
            bar.append(("━", "$success"))
        else:
            bar.append(("─", "$line"))
    distance = f"{tag.range_mm / 10:.0f} cm", "bold"
    return Content.assemble(("near ", "$secondary"), *bar, (" far ", "$secondary"), distance)


class ScanPanel(Horizontal):
    """The live preview, today's photo or the strip, beside the fruitlet list and a photo."""

    def __init__(self, appearance: Appearance) -> None:
        super().__init__()
        self._main = create_picture(appearance, "main")
        self._side = create_picture(appearance, "side")
        self._main_panel = Container(id="main-panel")
        self._side_panel = Container(id="side-panel")
        self._map = PlainText(id="map")
        self.table = FruitletTable("fruitlets")

    def compose(self) -> ComposeResult:
        """Yield the panels. The map of directions takes the place of the small photo."""
        with titled(self._main_panel, "Photo"):
            yield self._main
            yield PlainText(id="range")
        with Vertical(id="right"):
            yield titled(self.table, "Fruitlets")
            with titled(self._side_panel, ""):
                yield self._side
            yield titled(self._map, "Directions")

    @property
    def can_show_strip(self) -> bool:
        """Whether the terminal can show a strip."""
        return self._main.can_show_strip

    def show(
        self,
        state: WalkState,
        band: Band,
        frame: Previewed | None,
        last: DisplayedCapture | None = None,
        comparison: Comparison | None = None,
    ) -> None:
        """Display a scan.

        Args:
            state: The walk.
            band: The band, whose badge is drawn on the picture.
            frame: The live frame, if any.
            last: The photo of the cluster's last visit.
            comparison: The best views of a scan that needs no more. Their strip is shown until the
                operator selects a fruitlet or aims again.
        """
        listed = state.fruitlets
        cue = frame.cue if frame else None
        self.table.show(listed)
        chosen = self.table.picked_number
        shown = self.choose_photo(state, comparison)
        photo = sketch_photo(
            shown, Tone.GOOD, chosen, mark_expected(shown, listed) if shown else ()
        )
        is_leaving = cue is not None and cue.guide is not Guide.NOTHING
        later = "Or walk on, and answer later" if has_question(state) else ""
        set_titles(self.table, "Fruitlets", format_views(listed, frame is not None))
        self._show_map(cue.coverage if cue else None)
        if comparison is not None and chosen is None and not is_leaving:
            asked = None
            if has_question(state) and not (listed.ambiguity or listed.is_empty):
                asked = (listed.lookalike or listed.unsettled[0]).number
            strip = StripSketch(comparison, asked, photo)
            self.add_class("-strip")
            self._main.draw(strip)
            set_titles(self._main_panel, strip.title, later or strip.units)
            self._side.draw(photo and _add_badge(photo, band))
            set_titles(self._side_panel, "Last photo")
            return

        self.remove_class("-strip")
        is_checking = photo and (chosen is not None or has_question(state)) and not is_leaving
        main: PhotoSketch | LiveSketch | None = photo and _add_badge(photo, band)
        title = "Photo"
        if frame is not None and not is_checking:
            is_busy = frame.cue.guide is Guide.CIRCLE or state.waiting > 0
            main = _add_badge(LiveSketch(frame, mark_live(frame, state), is_busy), band)
            title = "Live"
        self._main.draw(main, "Waiting for the camera.")
        set_titles(self._main_panel, title, later)
        self.query_one("#range", PlainText).update(format_range(cue))
        if last is not None:
            self._side.draw(sketch_photo(last, Tone.BUSY, chosen))
            set_titles(self._side_panel, f"Last visit, {format_day(last.capture.day)}")
        elif shown is None or shown.result is not None:
            is_free = title == "Live"
            hint = "A photo will appear here." if is_free else "There is no earlier visit."
            self._side.draw(photo if is_free else None, hint)
            set_titles(self._side_panel, "Last photo" if is_free else "Last visit")

    def _show_map(self, coverage: Coverage | None) -> None:
        self.set_class(coverage is not None, "-mapping")
        if coverage is not None:
            rows = 5 if self.screen.has_class("-short") else 9
            self._map.update(format_coverage(coverage, rows))
            legend = "■ view  + camera" + ("  ? wanted" if coverage.wanted_deg else "")
            set_titles(self._map, "Directions", legend)

    def choose_photo(
        self, state: WalkState, comparison: Comparison | None
    ) -> DisplayedCapture | None:
        """Return today's last photo or, if that lacks the selected fruitlet, one that shows it."""
        chosen = self.table.picked_number
        if comparison is None or (state.shown and chosen in state.shown.numbers.values()):
            return state.shown
        return comparison.find_photo(chosen) or state.shown


def _add_badge(sketch: _Badged, band: Band) -> _Badged:
    if not band.badge:
        return sketch
    return replace(sketch, marks=replace(sketch.marks, badge=(band.badge, band.tone)))
