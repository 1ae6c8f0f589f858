"""The Route screen, with a grid of trees and clusters colored by state."""

from collections.abc import Mapping, Sequence
from itertools import groupby, zip_longest
from typing import ClassVar

from rich.text import Text
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.coordinate import Coordinate
from textual.events import Resize
from textual.widgets import DataTable

from fieldcam.tui.screens.page import Page
from fieldcam.tui.text.news import News
from fieldcam.tui.text.telling import progress
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import ClusterState, Stop, WalkRoute, cluster_number
from fieldcam.values.commands import GoTo, UndoLast, Walk
from fieldcam.values.state import WalkState

Trees = Sequence[Sequence[Stop]]
StateWords = Mapping[ClusterState, str]
COLOURS = {
    ClusterState.TODO: "foreground",
    ClusterState.WAITING: "primary",
    ClusterState.UNDECIDED: "warning",
    ClusterState.RETAKE: "error",
    ClusterState.ACCEPTED: "success",
    ClusterState.SKIPPED: "foreground",
}
WORDS = {
    ClusterState.TODO: "to do",
    ClusterState.WAITING: "reading",
    ClusterState.UNDECIDED: "decide",
    ClusterState.RETAKE: "RETAKE",
    ClusterState.ACCEPTED: "done",
    ClusterState.SKIPPED: "skipped",
}
SIGNS = {
    ClusterState.TODO: "-",
    ClusterState.WAITING: "..",
    ClusterState.UNDECIDED: "?",
    ClusterState.RETAKE: "R!",
    ClusterState.ACCEPTED: "ok",
    ClusterState.SKIPPED: "s",
}
"""The short labels, used if the full ones do not fit."""
HINT = "Arrows select a cluster, Enter goes there."
LEGEND = "ok done  ? decide  R! RETAKE  - to do  .. pending  s skipped   Enter goes there."
PADDING = 2
"""The total horizontal padding of a cell."""
IN_A_ROW = 8
"""The number of untagged clusters per row."""


class RouteScreen(Page):
    """A grid with a row for each tree and a cell for each cluster."""

    CSS_PATH = "route_screen.tcss"
    TITLE = "Route"
    about = "Route: all trees and clusters. Arrows select one, Enter goes there."
    DATA_ACTIONS = frozenset({"undo"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,o", "app.pop_screen", "Back to the walk", tooltip="Back to the walk"),
        Binding("u", "undo", "Undo", tooltip="Undo the last decision"),
    ]

    def __init__(self, walk: Walk, state: WalkState | None = None) -> None:
        super().__init__(walk, state)
        self._tags: dict[Coordinate, int] = {}

    def body(self) -> ComposeResult:
        """Yield the grid and the status lines."""
        yield DataTable[Text](id="trees", cursor_type="cell")
        yield Words(HINT, id="hint")
        yield Words(id="progress")

    def show(self, state: WalkState) -> None:
        """Display the route's current state."""
        super().show(state)
        table = self.query_one("#trees", DataTable)
        first = not self._tags
        cursor = table.cursor_coordinate
        self._fill(table, state)
        anywhere = next(iter(self._tags), cursor)
        here = next((place for place, tag in self._tags.items() if tag == state.tag_id), anywhere)
        table.move_cursor(
            row=(here if first else cursor).row, column=(here if first else cursor).column
        )
        self.query_one("#progress", Words).update(progress(state))

    def on_resize(self, event: Resize) -> None:
        """Switch between full and short labels as space allows."""
        super().on_resize(event)
        if self.state is not None:
            self.show(self.state)

    def hear(self, told: News) -> None:
        """Show a status message in place of the hint."""
        self.query_one("#hint", Words).update(Text(told.sentence))

    def on_data_table_cell_selected(self, event: DataTable.CellSelected) -> None:
        tag_id = self._tags.get(event.coordinate)
        if tag_id is None:
            self.hear(News("There is no cluster here. Select one with the arrows."))
            return
        self.walk.do(GoTo(tag_id))
        self.app.pop_screen()

    def action_undo(self) -> None:
        """Undo the last command."""
        self.walk.do(UndoLast())

    def _fill(self, table: DataTable[Text], state: WalkState) -> None:
        trees = _rows(state.route)
        table.clear(columns=True)
        self._tags.clear()
        words, headings = WORDS, "cluster {}"
        if self._width(trees, words, headings) > self.app.size.width:
            words, headings = SIGNS, "{}"
            self.query_one("#hint", Words).update(LEGEND)
        table.add_column("tree", width=_tree_width(trees))
        for n, width in enumerate(self._widths(trees, words, headings), start=1):
            table.add_column(headings.format(n), width=width)
        for row, stops in enumerate(trees):
            self._tags |= {Coordinate(row, n + 1): stop.tag_id for n, stop in enumerate(stops)}
            cells = [self._cell(stop, words, stop.tag_id == state.tag_id) for stop in stops]
            empty = [Text()] * (len(table.columns) - 1 - len(cells))
            table.add_row(Text(stops[0].tree_label or "?"), *cells, *empty)

    def _width(self, trees: Trees, words: StateWords, headings: str) -> int:
        """Return the width of the whole table."""
        widths = _tree_width(trees), *self._widths(trees, words, headings)
        return sum(width + PADDING for width in widths)

    def _widths(self, trees: Trees, words: StateWords, headings: str) -> list[int]:
        """Return the width of each cluster column."""
        columns = zip_longest(*trees)
        return [
            max(len(headings.format(n)), *(len(_text(s, words)) for s in column if s is not None))
            for n, column in enumerate(columns, start=1)
        ]

    def _cell(self, stop: Stop, words: StateWords, here: bool) -> Text:
        colour = self.app.theme_variables[COLOURS[stop.state]]
        return Text(_text(stop, words, "*" if here else " "), colour)


def _rows(route: WalkRoute) -> Trees:
    """Group the stops by tree, or into fixed-length rows if the block has no tags."""
    if route.without_tags:
        return [route.stops[at : at + IN_A_ROW] for at in range(0, len(route.stops), IN_A_ROW)]
    return [list(stops) for _, stops in groupby(route.stops, key=lambda stop: stop.tree)]


def _text(stop: Stop, words: StateWords, place: str = " ") -> str:
    return f"{place}{cluster_number(stop.tag_id)} {words[stop.state]}"


def _tree_width(trees: Trees) -> int:
    return max(len(label) for label in ("tree", *(stops[0].tree_label for stops in trees)))
