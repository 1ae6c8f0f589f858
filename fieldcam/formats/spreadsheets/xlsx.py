"""Reading of Excel workbooks (`.xlsx`), with their formulas and formats."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterator, Sequence, Set
from contextlib import closing
from datetime import datetime
from io import BytesIO
from typing import TYPE_CHECKING, Any
from zipfile import ZipFile

from fieldcam._util.limits import LAST_ROW, MAX_CELLS, MAX_ROWS, MAX_SHEETS, MAX_UNPACKED_BYTES, MIB
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.formats import (
    name_xlsx_runs,
    name_xlsx_style,
    read_xlsx_comments,
    read_xlsx_inline_formats,
    read_xlsx_texts,
)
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
    from openpyxl.cell.read_only import ReadOnlyCell
    from openpyxl.worksheet._read_only import ReadOnlyWorksheet

_NUMBERED_ROW = b'<row r="'
"""Removing a row without a number would move the later ones."""
_EMPTY_ROW = re.compile(_NUMBERED_ROW + rb"[^>]*(?:/>|>(?:<c [^>]*(?:/>|></c>))*</row>)")
_CELLS_START = b"<sheetData>"
_ANY_SIZE = b'<dimension ref="A1"/>'
"""If a sheet declares no size, openpyxl parses all of it once more in search of one."""
_FORMULA_END = re.compile(rb"[/:]f>")
_STRICT = re.compile(rb"http://purl\.oclc\.org/ooxml/(\w+)/")
"""The namespaces of Strict Open XML (ISO/IEC 29500), whose cells are those of ordinary Excel."""


def read_xlsx_sheets(name: str, data: bytes) -> list[Sheet]:
    """Read all worksheets of an Excel workbook, or raise InputError."""
    from openpyxl.utils.exceptions import InvalidFileException

    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            return _parse_xlsx(name, data)
    except (InvalidFileException, *WORKBOOK_ERRORS) as error:
        raise InputError(f"{name} is not a readable workbook.") from error


def _parse_xlsx(name: str, data: bytes) -> list[Sheet]:
    """Parse an Excel workbook's sheets, raising InputError if there are too many."""
    from openpyxl import load_workbook

    data = _repack(name, data)
    book = load_workbook(BytesIO(data), read_only=True, data_only=True, rich_text=True)
    with closing(book), ZipFile(BytesIO(data)) as archive:
        check_limit(name, len(book.worksheets), MAX_SHEETS, "sheets")
        formulas = _find_formulas(name, data) if _FORMULA_END.search(data) else {}
        return [
            _parse_xlsx_sheet(name, archive, sheet, formulas.get(sheet.title, set()))
            for sheet in book.worksheets
        ]


def _find_formulas(name: str, data: bytes) -> dict[str, set[Address]]:
    """Return each sheet's cells with a formula. openpyxl needs a second pass to find them."""
    from openpyxl import load_workbook

    found: dict[str, set[Address]] = {}
    with closing(load_workbook(BytesIO(data), read_only=True)) as book:
        for sheet in book.worksheets:
            cells = (cell for _, row in _xlsx_rows(name, sheet) for cell in row)
            formulas = (cell for cell in cells if cell.data_type == "f")
            found[sheet.title] = {(cell.row, cell.column - 1) for cell in formulas}
    return found


def _repack(name: str, data: bytes) -> bytes:
    """Return a workbook without empty rows or strict namespaces, or raise if it is too large.

    openpyxl would take a minute for the rows of a sheet that is formatted to the bottom.
    """
    repacked = BytesIO()
    with ZipFile(BytesIO(data)) as archive, ZipFile(repacked, "w") as copy:
        for member in dict.fromkeys(archive.namelist()):
            rows = cells = 0
            with archive.open(member) as source, copy.open(member, "w") as target:
                while block := source.read(MIB):
                    kept = _drop_empty_rows(block).replace(_CELLS_START, _ANY_SIZE + _CELLS_START)
                    target.write(_STRICT.sub(rb"http://schemas.openxmlformats.org/\1/2006/", kept))
                    rows += kept.count(b"</row>")
                    cells += kept.count(b"<c ")
                    check_limit(name, rows, MAX_ROWS, "rows")
                    check_limit(name, cells, MAX_CELLS, "cells")
                    check_limit(name, repacked.tell() / MIB, MAX_UNPACKED_BYTES // MIB, "MB")
    return repacked.getvalue()


def _drop_empty_rows(block: bytes) -> bytes:
    """Remove the whole rows without a value from a piece of a sheet's XML."""
    first, last = block.find(_NUMBERED_ROW), block.rfind(_NUMBERED_ROW)
    rows = block[first:last]
    has_values = any(tag in rows for tag in (b"v>", b"is>", b"f>"))  # This saves most of the time.
    return block[:first] + (_EMPTY_ROW.sub(b"", rows) if has_values else b"") + block[last:]


def _parse_xlsx_sheet(
    file: str, archive: ZipFile, values: ReadOnlyWorksheet, formulas: Set[Address]
) -> Sheet:
    """Convert an Excel worksheet that was loaded with its formulas' computed values."""
    from openpyxl.cell.read_only import EmptyCell

    title = values.title.strip()
    name = f"{file}, sheet {title}"
    dates: set[str] = set()
    part = vars(values)["_worksheet_path"]
    formats = read_xlsx_inline_formats(archive, part)
    styles: dict[bytes, set[str]] = {}  # Naming a style takes as long as parsing a cell.

    def read(address: Address, cell: ReadOnlyCell | EmptyCell) -> str:
        if isinstance(cell, EmptyCell):  # It fills a gap in the row.
            return ""
        if (style := bytes(cell.style_array)) not in styles:
            styles[style] = name_xlsx_style(cell)
        names = styles[style] | name_xlsx_runs(cell.value)
        if is_formula := address in formulas:
            names.add(FORMULA)
        if names:
            formats.setdefault(address, set()).update(names)
        if cell.value is None:  # The type "str" means that a formula gave empty text.
            return UNCALCULATED if is_formula and cell.data_type != "str" else ""
        if isinstance(cell.value, datetime):
            dates.add(day := cell.value.date().isoformat())
            return day
        return hide_linked_zero(str(cell.value), is_formula)

    def read_rows() -> Iterator[tuple[int, list[str]]]:
        for number, row in _xlsx_rows(name, values):
            yield number, [read((number, column), cell) for column, cell in enumerate(row)]

    rows = collect_rows(name, read_rows())
    comments = read_xlsx_comments(archive, part)
    texts = read_xlsx_texts(archive, part)
    return Sheet(file, title, rows, frozenset(dates), "", formats, comments, texts)


def _xlsx_rows(name: str, sheet: ReadOnlyWorksheet) -> Iterator[tuple[int, Sequence[Any]]]:
    # A sheet's declared size is often wrong, and every row would be padded to it.
    sheet.reset_dimensions()
    cells = 0
    for number, row in enumerate(sheet.rows, start=1):
        if row or number > LAST_ROW:  # openpyxl fills each gap with empty rows.
            cells += len(row)
            check_limit(name, cells, MAX_CELLS, "cells")
            check_limit(name, number, LAST_ROW, "lines")
            yield number, row
