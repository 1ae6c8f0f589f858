"""A table of text with one selected row.

Textual's `DataTable` lays out each cell with Rich, which takes about 30 ms for a fruitlet list.
That list changes with each view of a loop, and a key would have to wait for it.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from rich.cells import cell_len
from rich.control import strip_control_codes
from rich.segment import Segment
from rich.style import Style
from textual.events import Click
from textual.geometry import Region, Size, Spacing
from textual.message import Message
from textual.scroll_view import ScrollView
from textual.strip import Strip

from fieldcam.ui.tui.widgets.basic import resolve_style

Line = str | tuple[str, str]
"""Text, optionally with a style that may name a color of the theme, such as "bold $success"."""
Cell = Line | list[Line]
Span = tuple[str, str]
"""Text without a line break, and its style."""


def split_cell(cell: Cell) -> list[Span]:
    """Return the text and the style of each of a cell's lines."""
    lines = cell if isinstance(cell, list) else [cell]
    spans = []
    for line in lines:
        text, style = (line, "") if isinstance(line, str) else line
        spans += [(part, style) for part in strip_control_codes(text).split("\n")]
    return spans


class Table(ScrollView, can_focus=False):
    """A table whose owner handles the keys, and whose cells follow the theme.

    Its attributes `has_header`, `cell_padding` and `row_height` take effect with the next `fill`.
    """

    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {"table--header", "table--cursor"}
    DEFAULT_CSS = "Table { height: auto; max-height: 100%; }"

    class Clicked(Message):
        """The message that a row was clicked."""

        def __init__(self, table: Table, row: int) -> None:
            super().__init__()
            self.table = table
            self.row = row

    def __init__(self, id: str) -> None:
        super().__init__(id=id)
        self.has_header = True
        self.cell_padding = 1
        self.row_height: int | None = 1
        """With None, each row is as high as its text."""
        self.cursor_row = 0
        self.rows: list[Sequence[Cell]] = []
        self._has_cursor = False
        self._lines: list[tuple[int | None, list[Span]]] = []
        """Each line's row, which is None for the header, and its padded cells."""

    def fill(self, headings: Sequence[str], rows: Iterable[Sequence[Cell]]) -> None:
        """Replace the content. Columns are aligned right, unless their heading begins with `<`."""
        self.rows = list(rows)
        self.cursor_row = self._clamp(self.cursor_row)
        titles = [split_cell(heading.removeprefix("<")) for heading in headings]
        cells = [list(map(split_cell, row)) for row in self.rows]
        widths = [
            max(cell_len(text) for cell in column for text, _ in cell)
            for column in zip(titles, *cells, strict=False)
        ]

        def pad_line(row: list[list[Span]], index: int) -> list[Span]:
            spans = []
            margin = " " * self.cell_padding
            for cell, heading, width in zip(row, headings, widths, strict=False):
                text, style = cell[index] if index < len(cell) else ("", "")
                text = text.rstrip()
                gap = " " * (width - cell_len(text))
                aligned = text + gap if heading.startswith("<") else gap + text
                spans.append((margin + aligned + margin, style))
            return spans

        lines: list[tuple[int | None, list[Span]]] = []
        if self.has_header:
            lines.append((None, pad_line(titles, 0)))
        for number, row in enumerate(cells):
            height = self.row_height or max(map(len, row))
            lines += [(number, pad_line(row, index)) for index in range(height)]
        if lines != self._lines:
            self._lines = lines
            # While a layout is pending, Textual would keep the height that it has cached.
            self._box_model_cache.clear()
            self.virtual_size = Size(sum(widths) + 2 * self.cell_padding * len(widths), len(lines))
            self.refresh()

    def select(self, row: int | None) -> None:
        """Highlight the nearest row to this one and scroll to it, or highlight none."""
        before = self._has_cursor, self.cursor_row
        self._has_cursor = row is not None
        if row is not None:
            self.cursor_row = self._clamp(row)
            self.call_after_refresh(self._scroll_to_cursor)  # New rows need their layout first.
        if (self._has_cursor, self.cursor_row) != before:
            self.refresh()

    def _clamp(self, row: int) -> int:
        return max(min(row, len(self.rows) - 1), 0)

    def _scroll_to_cursor(self) -> None:
        if own := [y for y, (row, _) in enumerate(self._lines) if row == self.cursor_row]:
            region = Region(self.scroll_offset.x, own[0], 1, len(own))
            header = Spacing(top=self.has_header)
            self.scroll_to_region(region, spacing=header, animate=False, force=True)

    def on_click(self, event: Click) -> None:
        """Report the row that was clicked."""
        if (row := event.style.meta.get("row")) is not None:
            self.post_message(self.Clicked(self, row))

    def render_line(self, y: int) -> Strip:
        """Return a visible line. The header stays at the top."""
        left, top = self.scroll_offset
        width = self.size.width
        index = y if self.has_header and y == 0 else top + y
        if index >= len(self._lines):
            return Strip.blank(width, self.rich_style)
        row, spans = self._lines[index]
        ink = Style.null()
        if row is None:
            base = self.get_component_rich_style("table--header")
        elif self._has_cursor and row == self.cursor_row:
            base = self.get_component_rich_style("table--cursor")
            ink = Style(color=base.color)
        else:
            base = self.rich_style
        base += Style.from_meta({"row": row})
        colors = self.app.theme_variables
        segments = [
            Segment(text, base + Style.parse(resolve_style(style, colors)) + ink)
            for text, style in spans
        ]
        return Strip(segments).crop_extend(left, left + width, base)
