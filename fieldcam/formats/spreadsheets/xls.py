"""Reading of Excel 97-2003 workbooks (`.xls`), with their formulas and formats.

xlrd skips formulas, drawings, page headers and input prompts, so those are found among the records
that [MS-XLS] section 2.4 describes.
"""

import struct
from collections.abc import Iterator
from contextlib import suppress
from io import StringIO

import xlrd
from xlrd.biffh import unpack_unicode, unpack_unicode_update_pos
from xlrd.compdoc import CompDoc, CompDocError
from xlrd.sheet import Cell
from xlrd.xldate import xldate_as_datetime

from fieldcam._util.limits import MAX_CELLS, MAX_SHEETS, MAX_XLS_BYTES, MIB
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.formats import name_xls_formats, strip_page_fields
from fieldcam.formats.spreadsheets.sheets import (
    FORMULA,
    SAVE_AS_HINT,
    UNCALCULATED,
    WORKBOOK_ERRORS,
    Address,
    Sheet,
    check_limit,
    collect_rows,
    hide_linked_zero,
)

SHAPE = "(a text box or a picture)"
"""What stands for either among a sheet's texts, because it may show a legend."""
_FORMULA, _HEADER, _FOOTER, _OBJECT, _VALIDATION, _BEGIN = 0x06, 0x14, 0x15, 0x5D, 0x1BE, 0x809
_WORKSHEET = 0x10
_SHAPES = (0x02, 0x03, 0x06, 0x08, 0x1E)
"""The types of a rectangle, an oval, a text box, a picture and any other drawn shape."""
_ERRORS = (xlrd.XLRDError, CompDocError, struct.error, AssertionError, *WORKBOOK_ERRORS)
Records = list[tuple[int, bytes]]
"""The type and the content of a sheet's records."""


def read_xls_sheets(name: str, data: bytes) -> list[Sheet]:
    """Read all worksheets of an Excel 97-2003 workbook, or raise InputError."""
    check_limit(name, len(data) / MIB, MAX_XLS_BYTES // MIB, "MB")
    log = StringIO()
    try:
        records = _collect_records(CompDoc(data, log).get_named_stream("Workbook"))
        check_limit(name, len(records), MAX_SHEETS, "sheets")
        book = xlrd.open_workbook(
            None, log, file_contents=data, formatting_info=True, ragged_rows=True
        )
        both = zip(book.sheets(), records, strict=True)
        return [_convert_sheet(name, sheet, sheet_records) for sheet, sheet_records in both]
    except _ERRORS as error:
        raise InputError(
            f"{name} is password-protected, corrupted or older than Excel 97.", SAVE_AS_HINT
        ) from error


def _collect_records(stream: bytes) -> list[Records]:
    """Return the records of each worksheet that xlrd skips."""
    sheets: list[Records] = []
    position = 0
    while position + 4 <= len(stream):
        kind, length = struct.unpack_from("<HH", stream, position)
        position += 4 + length
        content = stream[position - length : position]
        if kind == _BEGIN and content[2] == _WORKSHEET:
            sheets.append([])
        elif sheets and kind in (_FORMULA, _HEADER, _FOOTER, _OBJECT, _VALIDATION):
            sheets[-1].append((kind, content))
    return sheets


def _convert_sheet(file: str, sheet: xlrd.sheet.Sheet, records: Records) -> Sheet:
    title = sheet.name.strip()
    name = f"{file}, sheet {title}"
    check_limit(name, sum(map(sheet.row_len, range(sheet.nrows))), MAX_CELLS, "cells")
    formulas = {struct.unpack_from("<HH", content) for kind, content in records if kind == _FORMULA}
    formula_rows = {row for row, _ in formulas}
    dates: set[str] = set()
    formats: dict[Address, set[str]] = {}
    rows = []
    for row in range(sheet.nrows):
        if row not in formula_rows and set(sheet.row_values(row)) <= {""}:
            continue
        texts = []
        for column, cell in enumerate(sheet.row(row)):
            names = name_xls_formats(sheet, row, column)
            text = _format_cell(cell, sheet.book.datemode, dates)
            if (row, column) in formulas:
                names.add(FORMULA)
                # This format stores the lack of a value as empty text.
                text = hide_linked_zero(text, is_formula=True) if text else UNCALCULATED
            if names:
                formats[row + 1, column] = names
            texts.append(text)
        rows.append((row + 1, texts))
    notes = sheet.cell_note_map.items()
    comments = {(row + 1, column): " ".join(note.text.split()) for (row, column), note in notes}
    shown = tuple(filter(None, _iter_texts(records)))
    return Sheet(
        file, title, collect_rows(name, rows), frozenset(dates), "", formats, comments, shown
    )


def _format_cell(cell: Cell, date_mode: int, dates: set[str]) -> str:
    """Return a cell's value as text. A date is also added to the set `dates`."""
    if cell.ctype == xlrd.XL_CELL_DATE:
        with suppress(OverflowError):
            moment = xldate_as_datetime(cell.value, date_mode)
            if cell.value < 1:
                return str(moment.time())
            dates.add(day := str(moment.date()))
            return day
    if cell.ctype == xlrd.XL_CELL_ERROR:
        return str(xlrd.error_text_from_code[cell.value])
    if cell.ctype == xlrd.XL_CELL_BOOLEAN:
        return str(bool(cell.value))
    text = str(cell.value)
    return text.removesuffix(".0") if cell.ctype == xlrd.XL_CELL_NUMBER else text


def _iter_texts(records: Records) -> Iterator[str]:
    """Yield what a sheet shows outside its cells."""
    for kind, content in records:
        if kind == _OBJECT and content[4] in _SHAPES:
            yield SHAPE
        elif kind in (_HEADER, _FOOTER) and content:
            yield strip_page_fields(unpack_unicode(content, 0))
        elif kind == _VALIDATION:
            position = 4
            for _ in range(3):  # The prompt follows two titles.
                prompt, position = unpack_unicode_update_pos(content, position)
            yield prompt.strip("\0")
