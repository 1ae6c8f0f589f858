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

from fieldcam.tui.screens.base import Page
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import format_progress
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.types import ClusterState, Stop, WalkRoute
from fieldcam.types.commands import GoTo, UndoLast, Walk
from fieldcam.types.state import WalkState

Trees = Sequence[Sequence[Stop]]
StateLabels = Mapping[ClusterState, str]
STATE_COLORS = {
    ClusterState.TODO: "foreground",
    ClusterState.WAITING: "primary",
    ClusterState.UNDECIDED: "warning",
    ClusterState.RETAKE: "error",
    ClusterState.ACCEPTED: "success",
    ClusterState.SKIPPED: "foreground",
}
STATE_LABELS = {
    ClusterState.TODO: "to do",
    ClusterState.WAITING: "pending",
    ClusterState.UNDECIDED: "decide",
    ClusterState.RETAKE: "RETAKE",
    ClusterState.ACCEPTED: "done",
    ClusterState.SKIPPED: "skipped",
}
SHORT_LABELS = {
    ClusterState.TODO: "-",
    ClusterState.WAITING: "..",
    ClusterState.UNDECIDED: "?",
    ClusterState.RETAKE: "R!",
    ClusterState.ACCEPTED: "ok",
    ClusterState.SKIPPED: "s",
}
"""The short labels, used if the full ones do not fit."""
HINT = "Select a cluster with the arrow keys, then press Enter."
LEGEND = "ok done  ? decide  R! RETAKE  - to do  .. pending  s skipped   Enter: open"
PADDING = 2
"""The total horizontal padding of a cell."""


class RouteScreen(Page):
    """A grid with a row for each tree and a cell for each cluster."""

    CSS_PATH = "route_screen.tcss"
    TITLE = "Route"
    about = (
        "The Route screen shows all trees and clusters.\nSelect a cluster with the arrow keys and"
        " press Enter to go to it."
    )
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
        yield PlainText(HINT, id="hint")
        yield PlainText(id="progress")

    def show(self, state: WalkState) -> None:
        """Display the route's current state."""
        super().show(state)
        table = self.query_one("#trees", DataTable)
        first = not self._tags
        cursor = table.cursor_coordinate
        self._fill(table, state)
        anywhere = next(iter(self._tags), cursor)
        current = next(
            (place for place, tag in self._tags.items() if tag == state.tag_id), anywhere
        )
        table.move_cursor(
            row=(current if first else cursor).row, column=(current if first else cursor).column
        )
        self.query_one("#progress", PlainText).update(format_progress(state))

    def on_resize(self, event: Resize) -> None:
        """Switch between full and short labels as space allows."""
        super().on_resize(event)
        if self.state is not None:
            self.show(self.state)

    def show_notice(self, notice: Notice) -> None:
        """Show a status message in place of the hint."""
        self.query_one("#hint", PlainText).update(Text(notice.text))

    def on_data_table_cell_selected(self, event: DataTable.CellSelected) -> None:
        """Move the walk to the selected cluster and close the screen, or say there is none."""
        tag_id = self._tags.get(event.coordinate)
        if tag_id is None:
            self.show_notice(Notice("There is no cluster here. Select one with the arrow keys."))
            return
        self.walk.submit(GoTo(tag_id))
        self.app.pop_screen()

    def action_undo(self) -> None:
        """Undo the last command."""
        self.walk.submit(UndoLast())

    def _fill(self, table: DataTable[Text], state: WalkState) -> None:
        """Fill the table with a row of clusters per tree, using short labels if space is tight."""
        trees = _group_stops(state.route)
        table.clear(columns=True)
        self._tags.clear()
        labels, headings = STATE_LABELS, "cluster {}"
        widths = _measure_tree_column(trees), *self._measure_columns(trees, labels, headings)
        if sum(width + PADDING for width in widths) > self.app.size.width:
            labels, headings = SHORT_LABELS, "{}"
            self.query_one("#hint", PlainText).update(LEGEND)
        table.add_column("tree", width=_measure_tree_column(trees))
        for n, width in enumerate(self._measure_columns(trees, labels, headings), start=1):
            table.add_column(headings.format(n), width=width)
        for row, stops in enumerate(trees):
            self._tags |= {Coordinate(row, n + 1): stop.tag_id for n, stop in enumerate(stops)}
            cells = [self._build_cell(stop, labels, stop.tag_id == state.tag_id) for stop in stops]
            empty = [Text()] * (len(table.columns) - 1 - len(cells))
            table.add_row(Text(stops[0].tree_label or "?"), *cells, *empty)

    def _measure_columns(self, trees: Trees, labels: StateLabels, headings: str) -> list[int]:
        columns = zip_longest(*trees)
        return [
            max(
                len(headings.format(n)),
                *(len(_format_stop(s, labels)) for s in column if s is not None),
            )
            for n, column in enumerate(columns, start=1)
        ]

    def _build_cell(self, stop: Stop, labels: StateLabels, current: bool) -> Text:
        color = self.app.theme_variables[STATE_COLORS[stop.state]]
        return Text(_format_stop(stop, labels, "*" if current else " "), color)


def _group_stops(route: WalkRoute) -> Trees:
    """Group the route's clusters by tree."""
    return [list(stops) for _, stops in groupby(route.stops, key=lambda stop: stop.tree)]


def _format_stop(stop: Stop, labels: StateLabels, place: str = " ") -> str:
    """Format a cluster's cell: the prefix `place`, its number and its state's label."""
    return f"{place}{stop.tag_id} {labels[stop.state]}"


def _measure_tree_column(trees: Trees) -> int:
    return max(len(label) for label in ("tree", *(stops[0].tree_label for stops in trees)))
