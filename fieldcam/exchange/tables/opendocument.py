"""Sheets of an OpenDocument spreadsheet, as LibreOffice saves them (ODF 1.2, part 1, chapter 9)."""

from __future__ import annotations

from collections.abc import Iterator
from io import BytesIO
from typing import IO, TYPE_CHECKING
from zipfile import ZipFile

from fieldcam.errors import InputError
from fieldcam.exchange.tables.sheets import Sheet, collect_rows, make_table_size_error
from fieldcam.exchange.tables.workbook import WORKBOOK_ERRORS
from fieldcam.foreign.bounds import MAX_CELLS, MAX_ROWS, MAX_SHEETS

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

_TABLE = "{urn:oasis:names:tc:opendocument:xmlns:table:1.0}"
_OFFICE = "{urn:oasis:names:tc:opendocument:xmlns:office:1.0}"
_TEXT = "{urn:oasis:names:tc:opendocument:xmlns:text:1.0}"
_CELLS = (f"{_TABLE}table-cell", f"{_TABLE}covered-table-cell")


def read_ods_sheets(name: str, data: bytes) -> list[Sheet]:
    """Read all sheets of an OpenDocument file, or raise InputError."""
    try:
        with ZipFile(BytesIO(data)) as archive, archive.open("content.xml") as content:
            return list(_parse_ods(name, content))
    except WORKBOOK_ERRORS as error:
        raise InputError(f"{name} is not a readable spreadsheet.") from error


def _parse_ods(name: str, content: IO[bytes]) -> Iterator[Sheet]:
    from defusedxml.ElementTree import iterparse

    read: list[_OdsRows] = []
    for event, element in iterparse(content, ("start", "end"), forbid_dtd=True):
        if event == "start" and element.tag == f"{_TABLE}table":
            if len(read) == MAX_SHEETS:
                raise make_table_size_error(name, f"more than {MAX_SHEETS} sheets")
            read.append(_OdsRows(name, element.get(f"{_TABLE}name", "").strip()))
        elif event == "end" and element.tag == f"{_TABLE}table-row" and read:
            read[-1].add(element)
            # Free the row so that the whole document is never in memory.
            element.clear()
    return (rows.sheet() for rows in read)


class _OdsRows:
    """A collector of the rows of one OpenDocument sheet."""

    def __init__(self, file: str, title: str) -> None:
        self.file, self.title = file, title
        self.name = f"{file}, sheet {title}"
        self.dates: set[str] = set()
        self._rows: list[tuple[int, list[str]]] = []
        self._number = 0
        self._cells = 0

    def add(self, row: Element) -> None:
        """Add a nonempty row once for each repetition."""
        texts, times = self._texts(row), _repeat_count(row, "rows")
        self._count(len(texts) * times)
        if texts and len(self._rows) + times > MAX_ROWS:
            raise make_table_size_error(self.name, f"more than {MAX_ROWS:,} rows")
        if texts:
            self._rows += [(self._number + k, texts) for k in range(1, times + 1)]
        self._number += times

    def sheet(self) -> Sheet:
        rows = collect_rows(self.name, self._rows)
        return Sheet(self.file, self.title, rows, frozenset(self.dates))

    def _texts(self, row: Element) -> list[str]:
        """Return a row's cell texts up to the last filled cell."""
        texts: list[str] = []
        empty = 0
        for cell in (each for each in row if each.tag in _CELLS):
            text, times = _ods_cell_text(cell, self.dates), _repeat_count(cell, "columns")
            if text:
                self._count(len(texts) + empty + times)
                texts += [""] * empty + [text] * times
            empty = 0 if text else empty + times
        return texts

    def _count(self, more: int) -> None:
        self._cells += more
        if self._cells > MAX_CELLS:
            raise make_table_size_error(self.name, f"more than {MAX_CELLS:,} cells")


def _ods_cell_text(cell: Element, dates: set[str]) -> str:
    """Return a cell's underlying value rather than its display text, with ISO 8601 dates."""
    kind = cell.get(f"{_OFFICE}value-type", "")
    if kind == "date" and (day := cell.get(f"{_OFFICE}date-value", "").partition("T")[0]):
        dates.add(day)
        return day
    if kind == "float" and (value := cell.get(f"{_OFFICE}value")):
        return value
    return " ".join("".join(each.itertext()) for each in cell.findall(f"{_TEXT}p")).strip()


def _repeat_count(element: Element, what: str) -> int:
    """Return a cell's or row's repeat count, raising ValueError if it is not a number."""
    return max(1, int(element.get(f"{_TABLE}number-{what}-repeated", "1")))
