"""The Route screen's grid, with a row for each tree and a cell for each cluster."""

from collections.abc import Sequence

from rich.cells import cell_len
from rich.text import Text
from textual.widgets import DataTable

from fieldcam.ui.tui.widgets.basic import resolve_style

MAX_ROW_HEIGHT = 4
HEADING = "tree"
GridRow = Sequence[tuple[str, str]]
"""The text and the style of each cell. Two lines are joined if rows are one line high."""


class Grid(DataTable[Text]):
    """A table in which the arrow keys select a cell, and whose cells grow to fill it."""

    def __init__(self, id: str) -> None:
        super().__init__(id=id, fixed_columns=1)
        self._trees: Sequence[GridRow] = ()

    def on_mount(self) -> None:
        """Recolor the cells whenever the theme changes."""
        self.app.theme_changed_signal.subscribe(self, lambda _: self._rebuild())

    def on_resize(self) -> None:
        """Fit the cells to the new size."""
        self._rebuild()

    def fill(self, trees: Sequence[GridRow]) -> None:
        """Replace the rows, which are equally long and begin with their tree's name."""
        if trees != self._trees:
            self._trees = trees
            self._rebuild()

    def _rebuild(self) -> None:
        trees = self._trees
        width, height = self.content_size
        column_count = len(trees[0]) if trees else 1
        room = width - max((len(row[0][0]) for row in trees), default=0) - 2 * column_count - 5
        cell_width = room // max(column_count - 1, 1)
        row_height = min(max((height - 1) // max(len(trees), 1), 1), MAX_ROW_HEIGHT)

        def to_text(text: str, style: str) -> Text:
            beside = text.replace("\n ", "")
            is_beside = row_height == 1 and len(beside) <= cell_width
            return Text(beside if is_beside else text, resolve_style(style, colors))

        colors = self.app.theme_variables
        rows = [[to_text(*cell) for cell in row] for row in trees]
        cursor, scrolled = self.cursor_coordinate, self.scroll_offset
        self.clear(columns=True)
        for index in range(column_count):
            lines = (line for row in rows for line in row[index].plain.split("\n"))
            column_width = max([cell_width if index else len(HEADING), *map(cell_len, lines)])
            self.add_column("" if index else HEADING, width=column_width)
        for row in rows:
            self.add_row(*row, height=row_height)
        self.scroll_to(*scrolled, animate=False, immediate=True)
        self.cursor_coordinate = cursor
