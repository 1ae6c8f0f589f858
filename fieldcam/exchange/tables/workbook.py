"""Sheets of an Excel workbook."""

from __future__ import annotations

import warnings
import zlib
from collections.abc import Iterator
from contextlib import closing
from datetime import datetime
from io import BytesIO
from typing import TYPE_CHECKING
from xml.etree.ElementTree import ParseError
from zipfile import BadZipFile

from fieldcam.errors import InputError
from fieldcam.exchange.tables.sheets import Sheet, collect_rows, make_table_size_error
from fieldcam.foreign.bounds import LAST_ROW, MAX_CELLS, MAX_SHEETS
from fieldcam.values import index_to_letters

if TYPE_CHECKING:
    from openpyxl.worksheet._read_only import ReadOnlyWorksheet

WORKBOOK_ERRORS = (
    BadZipFile,
    zlib.error,
    ParseError,
    EOFError,
    OSError,
    NotImplementedError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
)
"""The exceptions that openpyxl and its dependencies raise for a corrupted workbook."""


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
    from openpyxl import load_workbook

    # Load twice, to get both the formulas and their cached values.
    with (
        closing(load_workbook(BytesIO(data), read_only=True, data_only=True)) as values,
        closing(load_workbook(BytesIO(data), read_only=True)) as written,
    ):
        if len(values.worksheets) > MAX_SHEETS:
            raise make_table_size_error(name, f"more than {MAX_SHEETS} sheets")
        both = zip(values.worksheets, written.worksheets, strict=True)
        return [_parse_xlsx_sheet(name, sheet, formulas) for sheet, formulas in both]


def _parse_xlsx_sheet(file: str, values: ReadOnlyWorksheet, written: ReadOnlyWorksheet) -> Sheet:
    title = values.title.strip()
    name = f"{file}, sheet {title}"
    dates: set[str] = set()
    both = zip(_xlsx_rows(name, values), _xlsx_rows(name, written), strict=True)
    rows = collect_rows(
        name,
        (
            (n, _xlsx_cell_texts(name, n, row, formula_row, dates))
            for (n, row), (_, formula_row) in both
        ),
    )
    return Sheet(file, title, rows, frozenset(dates))


def _xlsx_rows(name: str, sheet: ReadOnlyWorksheet) -> Iterator[tuple[int, tuple[object, ...]]]:
    """Yield the rows that have cells, with their numbers."""
    # A sheet's declared size is often wrong, and every row would be padded to it.
    sheet.reset_dimensions()
    cells = 0
    for number, row in enumerate(sheet.values, start=1):
        cells += len(row)
        if cells > MAX_CELLS or number > LAST_ROW:
            raise make_table_size_error(name, f"more than {MAX_CELLS:,} cells")
        if row:
            yield number, row


def _xlsx_cell_texts(
    name: str, number: int, values: tuple[object, ...], written: tuple[object, ...], dates: set[str]
) -> Iterator[str]:
    for index, (value, formula) in enumerate(zip(values, written, strict=True)):
        if value is None and formula is not None:
            raise InputError(
                f"{name}, cell {index_to_letters(index)}{number}: the formula has no"
                " computed value.",
                "Open the workbook in a spreadsheet program and save it.",
            )
        if isinstance(value, datetime):
            dates.add(value.date().isoformat())
            yield value.date().isoformat()
        else:
            yield "" if value is None else str(value)
