"""Reading of OpenDocument (ODF 1.2) spreadsheets, with their formulas and formats."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Set
from io import BytesIO
from itertools import accumulate, chain, islice, repeat
from typing import IO, TYPE_CHECKING
from zipfile import ZipFile

from fieldcam._util.limits import MAX_CELLS, MAX_ROWS, MAX_SHEETS
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.formats import PICTURE, join_text, name_ods_formats
from fieldcam.formats.spreadsheets.sheets import (
    FORMULA,
    UNCALCULATED,
    WORKBOOK_ERRORS,
    Address,
    Sheet,
    check_limit,
    collect_rows,
    hide_linked_zero,
)

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element


_TABLE = "{urn:oasis:names:tc:opendocument:xmlns:table:1.0}"
_OFFICE = "{urn:oasis:names:tc:opendocument:xmlns:office:1.0}"
_TEXT = "{urn:oasis:names:tc:opendocument:xmlns:text:1.0}"
_STYLE = "{urn:oasis:names:tc:opendocument:xmlns:style:1.0}"
_DRAW = "{urn:oasis:names:tc:opendocument:xmlns:drawing:1.0}"
_SHAPES = tuple(f"{_DRAW}{name}" for name in ("text-box", "custom-shape", "rect", "caption"))
_CELLS = (f"{_TABLE}table-cell", f"{_TABLE}covered-table-cell")


def read_ods_sheets(name: str, data: bytes) -> list[Sheet]:
    """Read all sheets of an OpenDocument file, or raise InputError."""
    try:
        with ZipFile(BytesIO(data)) as archive, archive.open("content.xml") as content:
            return list(_parse_ods(name, content))
    except WORKBOOK_ERRORS as error:
        raise InputError(f"{name} is not a readable spreadsheet.") from error


def _parse_ods(name: str, content: IO[bytes]) -> Iterator[Sheet]:
    """Yield the sheets in an OpenDocument `content.xml` stream, within the size limits."""
    from defusedxml.ElementTree import iterparse

    read: list[_OdsRows] = []
    styles: dict[str, set[str]] = {}
    for event, element in iterparse(content, ("start", "end"), forbid_dtd=True):
        if event == "start" and element.tag == f"{_TABLE}table":
            check_limit(name, len(read) + 1, MAX_SHEETS, "sheets")
            read.append(_OdsRows(name, element.get(f"{_TABLE}name", "").strip(), styles))
        elif event == "end" and element.tag == f"{_STYLE}style":
            styles[element.get(f"{_STYLE}name", "")] = name_ods_formats(element)
        elif event == "end" and element.tag == f"{_TABLE}table-column" and read:
            read[-1].add_column(element)
        elif event == "end" and element.tag in _SHAPES and read:
            read[-1].texts += map(join_text, element.iterfind(f".//{_TEXT}p"))
        elif event == "end" and element.tag == f"{_DRAW}image" and read:
            read[-1].texts.append(PICTURE)
        elif event == "end" and element.tag == f"{_TABLE}table-row" and read:
            read[-1].add(element)
            # Free the row so that the whole document is never in memory.
            element.clear()
    return (rows.sheet() for rows in read)


class _OdsRows:
    """A collector of the rows of one OpenDocument sheet."""

    def __init__(self, file: str, title: str, styles: Mapping[str, Set[str]]) -> None:
        self.file = file
        self.title = title
        self.texts: list[str] = []
        self.name = f"{file}, sheet {title}"
        self._styles = styles
        self._column_ends: list[int] = []
        self._column_styles: list[str | None] = []
        self._dates: set[str] = set()
        self._formats: dict[Address, Set[str]] = {}
        self._comments: dict[Address, str] = {}
        self._width = 0
        self._rows: list[tuple[int, list[str]]] = []
        self._number = 0
        self._cells = 0

    def add_column(self, column: Element) -> None:
        """Note the style that a run of columns gives to cells without their own."""
        start = self._column_ends[-1] if self._column_ends else 0
        self._column_ends.append(start + _repeat_count(column, "columns"))
        self._column_styles.append(column.get(f"{_TABLE}default-cell-style-name"))

    def add(self, row: Element) -> None:
        """Add a nonempty row once for each repetition."""
        cells = self._list_cells(row)
        times = _repeat_count(row, "rows")
        first = self._number + 1
        self._number += times
        column = 0
        for cell in row:
            if notes := cell.findall(f"{_OFFICE}annotation/{_TEXT}p"):
                self._comments[first, column] = " ".join(map(join_text, notes))
            column += _repeat_count(cell, "columns")
        if not cells:
            return
        self._count(len(cells) * (times - 1))
        check_limit(self.name, len(self._rows) + times, MAX_ROWS, "rows")
        texts = [text for text, _ in cells]
        formats = {k: names for k, (_, cell) in enumerate(cells) if (names := self._look(cell, k))}
        for number in range(first, first + times):
            self._rows.append((number, texts))
            self._formats |= {(number, index): names for index, names in formats.items()}

    def sheet(self) -> Sheet:
        """Build a Sheet from the rows collected so far."""
        rows = collect_rows(self.name, self._rows)
        dates = frozenset(self._dates)
        texts = tuple(filter(None, self.texts))
        return Sheet(self.file, self.title, rows, dates, "", self._formats, self._comments, texts)

    def _list_cells(self, row: Element) -> list[tuple[str, Element]]:
        """Return the text and element of a nonempty row's cells, as far as any row is filled."""
        runs = [
            (_ods_cell_text(cell, self._dates), cell, _repeat_count(cell, "columns"))
            for cell in row
            if cell.tag in _CELLS
        ]
        ends = zip(runs, accumulate(times for _, _, times in runs), strict=True)
        if not (filled := max((end for (text, _, _), end in ends if text), default=0)):
            return []
        self._width = max(self._width, filled)
        self._count(self._width)
        cells = (repeat((text, cell), min(times, self._width)) for text, cell, times in runs)
        return list(islice(chain.from_iterable(cells), self._width))

    def _look(self, cell: Element, index: int) -> set[str]:
        """Return the formats of a cell and of its characters."""
        run = bisect_right(self._column_ends, index)
        default = self._column_styles[run] if run < len(self._column_styles) else None
        spans = (
            element.get(f"{_TEXT}style-name") for element in cell.iterfind(f"{_TEXT}p//{_TEXT}span")
        )
        names = {cell.get(f"{_TABLE}style-name", default), *spans} - {None, "Default"}
        # The styles that this file does not define are the program's, such as "Bad" and "Good".
        found = {
            style for name in names for style in self._styles.get(str(name), [f"style {name}"])
        }
        if f"{_TABLE}formula" in cell.attrib:
            found.add(FORMULA)
        return found

    def _count(self, more: int) -> None:
        """Add to the sheet's cell count, raising InputError beyond `MAX_CELLS`."""
        self._cells += more
        check_limit(self.name, self._cells, MAX_CELLS, "cells")


def _ods_cell_text(cell: Element, dates: set[str]) -> str:
    """Return a cell's underlying value rather than its display text, with ISO 8601 dates.

    A date is also added to the set `dates`.
    """
    kind = cell.get(f"{_OFFICE}value-type", "")
    if kind == "date" and (day := cell.get(f"{_OFFICE}date-value", "").partition("T")[0]):
        dates.add(day)
        return day
    if kind == "float" and (value := cell.get(f"{_OFFICE}value")):
        return hide_linked_zero(value, is_formula=f"{_TABLE}formula" in cell.attrib)
    paragraphs = cell.findall(f"{_TEXT}p")
    if f"{_TABLE}formula" in cell.attrib and not (kind or paragraphs):
        return UNCALCULATED  # One that gave empty text has a type or an empty paragraph.
    return " ".join("".join(element.itertext()) for element in paragraphs).strip()


def _repeat_count(element: Element, what: str) -> int:
    return max(1, int(element.get(f"{_TABLE}number-{what}-repeated", "1")))
