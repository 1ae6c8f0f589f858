"""The Route screen, with the state of each cluster today and a summary of each visit."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import date, timedelta
from functools import partial
from itertools import groupby
from statistics import mean
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container, Horizontal, Vertical
from textual.coordinate import Coordinate
from textual.widgets import DataTable

from fieldcam._util.text import format_count, format_day, format_optional
from fieldcam.growth.visits import MIN_CLUSTERS, MIN_DAYS
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.route_text import format_unfinished
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.queries.forecast import estimate_cutoff
from fieldcam.season.queries.history import BlockDay, LastScan, load_block_days, load_last_scan
from fieldcam.types import ScanState, Stop
from fieldcam.ui.terminal.keys import MENU_BINDING
from fieldcam.ui.tui.screens.base import Page
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, TopBar, set_titles, titled
from fieldcam.ui.tui.widgets.grid import Grid
from fieldcam.ui.tui.widgets.pictures import Picture, create_picture
from fieldcam.ui.tui.widgets.scan import FruitletTable
from fieldcam.ui.tui.widgets.strip import StripSketch
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.sketch import sketch_photo
from fieldcam.ui.views.walk_text import build_end_band
from fieldcam.workflows.walk.interface import Walk

SYMBOLS = {
    ScanState.TODO: ("○", "$foreground"),
    ScanState.WAITING: ("●", "$primary"),
    ScanState.SKIPPED: ("-", "$secondary"),
    ScanState.MEASURED: ("✓", "$success"),
    ScanState.BARE: ("✓", "$success"),
}
RETAKE = "✗", "$error"
CHECK = "?", "$warning"
NO_PHOTO = "This cluster has no photo yet."
LEGEND = "✓ done  ? check  ● waiting  ○ to do  ✗ retake  - skipped  # count"
COUNT_TODAY = "To enter a count, select a cluster with #, press C and then press #."
COUNT_NEXT_TIME = "On the next visit, count the fruitlets of the clusters with #."
VISIT_HEADINGS = (
    "<visit",
    "done",
    "skipped",
    "retaken",
    "pending",
    "sizes",
    "mm",
    "minutes",
    "s/cluster",
)


class RouteScreen(Page):
    """A grid with a row for each tree and a cell for each cluster, above the block's visits."""

    TITLE = "Route"
    about = (
        "Select a cluster with the arrow keys. Enter goes there, or at a desk to its photo.\n"
        "Tab leads through the lists that need a check."
    )
    DATA_ACTIONS = frozenset({"undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "app.leave_page", "Back", tooltip="Back to the walk"),
        Binding("enter", "go", "Go there", priority=True, tooltip="Go to the cluster"),
        Binding("c", "check", "Check", tooltip="Check the cluster's list"),
        Binding("tab", "next_list", "Next", show=False, tooltip="Next list to check"),
        Binding("u", "undo", "Undo", tooltip="Undo the last step"),
        Binding("e", "app.set_up", "Setup", tooltip="Setup: block, route, sprays"),
        MENU_BINDING,
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None = None, is_at_desk: bool = False
    ) -> None:
        super().__init__(walk, state)
        self._is_at_desk = is_at_desk
        self._tags: dict[Coordinate, int] = {}
        self._today: BlockDay | None = None
        self._unchecked = 0
        """The number of lists of all visits that need a check."""
        self._cutoffs_mm_per_day: dict[tuple[date, str], float | None] = {}
        """By day and treatment."""

    def body(self) -> ComposeResult:
        """Yield the grid, the selected cluster and the visits."""
        grid = Grid("trees")
        grid.border_subtitle = LEGEND
        yield BandPanel()
        with Horizontal(id="findings"):
            yield titled(grid, "Clusters, with sized/all fruitlets")
            with Vertical(id="preview"):
                yield titled(FruitletTable("fruitlets"), "Fruitlets")
                with titled(Container(id="photo-panel"), "Photo"):
                    yield create_picture(self.appearance, "photo")
        yield titled(Table("visits"), "Visits")
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display the route's current state, and load the block's visits."""
        super().show(state)
        self._cutoffs_mm_per_day = {}
        self.query_one(TopBar).show_progress(state)
        self._fill_grid(state)
        self.load_in_background(
            partial(load_block_days, state.season), partial(self._show_days, state)
        )

    def _fill_grid(self, state: WalkState) -> None:
        trees = [list(stops) for _, stops in groupby(state.route.stops, key=lambda stop: stop.tree)]
        grid = self.query_one(Grid)
        is_first = not self._tags
        longest = max(map(len, trees), default=0)
        self._tags = {}
        rows = []
        today = self._today
        unchecked, tallies = (today.unchecked, today.tallies) if today else (frozenset(), {})
        is_adequate = today.is_adequate if today else {}
        to_count = _list_to_count(state)
        for row, stops in enumerate(trees):
            cells = [(stops[0].tree or "?", "$secondary")]
            for stop in stops:
                symbol, color = _choose_symbol(stop, is_adequate.get(stop.tag_id), unchecked)
                style = f"{color} bold" if stop.tag_id == state.tag_id else color
                self._tags[Coordinate(row, len(cells))] = stop.tag_id
                tally = "\n  {}/{}".format(*tallies[stop.tag_id]) if stop.tag_id in tallies else ""
                if stop.state is ScanState.BARE:
                    tally = "\n  bare"
                name = f"{stop.tag_id}#" if stop.tag_id in to_count else str(stop.tag_id)
                cells.append((f"{symbol} {name:<3}{tally}", style))
            rows.append([*cells, *[("", "")] * (longest - len(stops))])
        grid.fill(rows)
        self.query_one(BandPanel).show(_build_band(state, self._unchecked, is_adequate))
        if is_first and self._tags:
            here = max(self._tags, key=lambda place: self._tags[place] == state.tag_id)
            grid.move_cursor(row=here.row, column=here.column)

    def _show_days(self, state: WalkState, days: tuple[BlockDay, ...]) -> None:
        self.query_one("#visits", Table).fill(VISIT_HEADINGS, map(_format_visit, days))
        self._today = next((day for day in days if day.day == state.day), None)
        self._unchecked = sum(len(day.unchecked) for day in days)
        self._fill_grid(state)

    @property
    def _selected(self) -> int | None:
        return self._tags.get(self.query_one(Grid).cursor_coordinate)

    def on_data_table_cell_highlighted(self, event: DataTable.CellHighlighted) -> None:
        """Load the selected cluster's last visit, if there is room for it."""
        cutoffs = self._cutoffs_mm_per_day

        def load(state: WalkState, tag_id: int) -> tuple[LastScan, float | None]:
            scan = load_last_scan(state.season, tag_id, state.day)
            key = scan.day, state.season.get_treatment(tag_id)
            if key not in cutoffs:
                cutoffs[key] = estimate_cutoff(state.season, *key)
            return scan, cutoffs[key]

        if self.state is not None and self._selected is not None and self.has_class("-wide"):
            task = partial(load, self.state, self._selected)
            self.load_in_background(task, lambda found: self._show_cluster(*found), "cluster")

    def _show_cluster(self, scan: LastScan, cutoff_mm_per_day: float | None) -> None:
        table = self.query_one(FruitletTable)
        day = "" if scan.shown is None else f", {format_day(scan.day)}"
        table.border_title = f"Tag {scan.tag_id}{day}"
        table.show(scan.fruitlets, cutoff_mm_per_day)
        photo = sketch_photo(scan.shown, Tone.GOOD)
        picture = self.query_one(Picture)
        panel = self.query_one("#photo-panel")
        if scan.comparison is not None and picture.can_show_strip:
            strip = StripSketch(scan.comparison, fallback=photo)
            self.add_class("-strip")
            picture.draw(strip, NO_PHOTO)
            set_titles(panel, f"Tag {scan.tag_id}, {strip.title}", strip.units)
        else:
            self.remove_class("-strip")
            picture.draw(photo, NO_PHOTO)
            set_titles(panel, "Photo")

    def on_data_table_cell_selected(self, event: DataTable.CellSelected) -> None:
        """Go to the cluster that was clicked while selected."""
        self.action_go()

    def action_go(self) -> None:
        """Move the walk to the selected cluster and close the screen, or show its photos."""
        if self._is_at_desk and self.state is not None and self.state.season.captures:
            self.call_later(self.action_check)
        elif self._selected is not None:
            self.walk.do(go_to, self._selected)
            self.app.pop_screen()

    async def action_check(self) -> None:
        """Open the Check screen on the selected cluster."""
        await self.run_action(f"app.check({self._selected})")

    async def action_next_list(self) -> None:
        """Open the Check screen on the first list that needs a check."""
        await self.run_action("app.check")

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer the next list only if there is one."""
        if action == "next_list" and not self._unchecked:
            return False
        return super().check_action(action, parameters)

    def action_undo(self) -> None:
        """Undo the last step."""
        self.walk.do(undo_last)


def _choose_symbol(
    stop: Stop, is_adequate: bool | None, unchecked: frozenset[int]
) -> tuple[str, str]:
    """Return a cluster's symbol and color. `is_adequate` is None if it is not measured."""
    if is_adequate is False:
        return RETAKE
    if stop.tag_id in unchecked:
        return CHECK
    if is_adequate and stop.state.is_due:
        return SYMBOLS[ScanState.MEASURED]  # It was measured on another day of this visit.
    if stop.state.is_due and stop.has_photos:
        return RETAKE
    return SYMBOLS[stop.state]


def _list_to_count(state: WalkState) -> frozenset[int]:
    """Return the chosen clusters that lack their count or, after a first visit, the next visit's.

    A phone's user has no laptop in the orchard, and must note the tags beforehand.
    """
    stops = state.route.stops
    if any(stop.is_to_count or (stop.state.is_due and not stop.has_photos) for stop in stops):
        return frozenset(state.route.uncounted)
    return state.season.choose_clusters_to_count(state.day + timedelta(days=MIN_DAYS))


def _build_band(state: WalkState, unchecked: int, is_adequate: Mapping[int, bool]) -> Band:
    """Return the band that says what is left to do. At the end, it is the Walk screen's."""
    route = state.route
    left = sum(not is_adequate.get(stop.tag_id, stop.state.is_settled) for stop in route.stops)
    asked = f"{format_count(unchecked, 'list')} to check: press Tab."
    if not route.stops:
        return Band(Tone.PLAIN, "○ NO ROUTE", "Each new tag that you photograph is added here.")
    if left:
        sentence = asked if unchecked else "Select a cluster and press Enter to go there."
        return Band(Tone.PLAIN, f"○ {left} TO GO", sentence)
    band = Band(Tone.ASK, "? CHECK", "") if unchecked else build_end_band(state)
    sentences = [format_unfinished(route), asked if unchecked else ""]
    has_baseline = any(
        visit.scanned for day, visit in state.season.visits.items() if day < state.day
    )
    if len(route.stops) < MIN_CLUSTERS and not has_baseline:  # Later ones would not count.
        band = replace(band, tone=Tone.ASK, headline="! TOO FEW")
        sentences.append(f"A forecast needs {MIN_CLUSTERS} clusters. Tag and measure more today.")
    if not any(sentences):
        sentences.append(band.sentence)
    if _list_to_count(state):
        is_today = any(stop.is_to_count for stop in route.stops)
        sentences.append(COUNT_TODAY if is_today else COUNT_NEXT_TIME)
    return replace(band, sentence=" ".join(filter(None, sentences)))


def _format_visit(day: BlockDay) -> tuple[str, ...]:
    """Return a visit's cells under `VISIT_HEADINGS`."""
    counts = day.finished, day.skipped, day.retaken, day.unanalyzed, len(day.sizes_mm)
    return (
        format_day(day.day),
        *map(str, counts),
        format_optional(mean(day.sizes_mm) if day.sizes_mm else None, ".1f"),
        format_optional(day.times.duration_s and day.times.duration_s / 60, ".0f"),
        format_optional(day.times.median_s, ".0f"),
    )
