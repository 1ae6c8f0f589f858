"""Reading of a table in the format that its content shows, and of CSV files."""

import csv
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from hashlib import sha256
from io import BytesIO
from itertools import islice
from pathlib import Path
from statistics import median
from zipfile import ZipFile

from fieldcam._util.limits import (
    LAST_COLUMN,
    LAST_ROW,
    MAX_CELLS,
    MAX_PADDED_BYTES,
    MAX_ROWS,
    MAX_TEXT_BYTES,
    MAX_TITLE_ROWS,
    MAX_UNPACKED_BYTES,
    MIB,
    TABLE,
    read_untrusted,
)
from fieldcam._util.text import decode_with_encoding, escape_surrogates
from fieldcam.errors import InputError
from fieldcam.formats.output import unescape_formula
from fieldcam.formats.spreadsheets.ods import read_ods_sheets
from fieldcam.formats.spreadsheets.sheets import (
    SAVE_AS_HINT,
    WORKBOOK_ERRORS,
    Sheet,
    check_limit,
    collect_rows,
)
from fieldcam.formats.spreadsheets.xlsx import read_xlsx_sheets

_SEPARATORS = ";\t,|"
_SEPARATOR_LINE = re.compile(r"\"?sep=(.)\"?[;,\t]*", re.IGNORECASE)
"""Excel's optional first line that declares the separator."""
_NOT_TEXT = re.compile("[\0\x81\x8d\x8f\x90\x9d]")
"""What binary data, or an encoding other than Windows-1252, is decoded to."""
_MARKUP = re.compile(
    r"\s*(?:<(?:[?!]|html|head|body|meta|style|div|table|workbook)|mime-version:)", re.IGNORECASE
)
_ZIP = b"PK\x03\x04"
_OLD_OFFICE = b"\xd0\xcf\x11\xe0"
"""The signature of Excel 97-2003 files and of encrypted modern ones."""


def read_csv_sheet(name: str, data: bytes) -> Sheet:
    """Parse CSV data, raising InputError if it is not text or has a malformed line."""
    check_limit(name, len(data) / MIB, MAX_TEXT_BYTES // MIB, "MB of text")
    text, encoding = decode_with_encoding(data)
    if _NOT_TEXT.search(text):
        raise InputError(f"{name} is not UTF-8 text.", "Save it as CSV (UTF-8).")
    if _MARKUP.match(text):
        hint = "Open it in a spreadsheet program, and save it as .xlsx or CSV (UTF-8)."
        raise InputError(f"{name} is a web page or XML, and not a workbook.", hint)
    check_limit(name, max(text.count("\n"), text.count("\r")), LAST_ROW, "lines")
    lines = text.splitlines()
    if lines and (declared := _SEPARATOR_LINE.fullmatch(lines[0].strip())):
        separator = declared[1]
        lines[0] = ""
    else:
        separator = _detect_separator(lines)
    counts = [line.count(separator) + 1 for line in lines if line.strip(separator)]
    check_limit(name, len(counts), MAX_ROWS, "rows")
    check_limit(name, max(counts, default=0), LAST_COLUMN, "columns")
    check_limit(name, sum(counts), MAX_CELLS, "cells")
    rows = collect_rows(name, _csv_rows(name, lines, separator))
    return Sheet(name, None, rows, separator=separator, encoding=encoding)


def _csv_rows(name: str, lines: Sequence[str], separator: str) -> Iterator[tuple[int, list[str]]]:
    """Yield each CSV row's line number and cells, raising InputError for invalid CSV.

    Apostrophes that escape formulas are removed. `name` is the file name for errors.
    """
    hint = 'Remove the stray quotation mark (").'
    reader = csv.reader(lines, delimiter=separator, strict=True)
    first = 1
    try:
        for row in reader:
            if not any(row):  # Excel saves a million of these if they are formatted.
                first = reader.line_num + 1
                continue
            # Between two stray quotation marks, whole rows become one cell.
            is_multiline = reader.line_num > first
            if is_multiline and max(cell.count(separator) for cell in row) >= max(len(row) - 1, 2):
                raise csv.Error(f"a quoted cell extends to line {reader.line_num}")
            yield reader.line_num, [unescape_formula(cell) for cell in row]
            first = reader.line_num + 1
    except csv.Error as error:
        raise InputError(f"{name}, line {first}: invalid CSV ({error}).", hint) from error


def _detect_separator(lines: Sequence[str]) -> str:
    """Return the separator with the highest median count per line, which ignores titles."""
    divided = (line for line in lines if any(separator in line for separator in _SEPARATORS))
    first = list(islice(divided, 2 * MAX_TITLE_ROWS + 1))  # So titles are the minority.
    if not first:
        return ","
    return max(_SEPARATORS, key=lambda separator: median(line.count(separator) for line in first))


def read_sheets(path: Path) -> list[Sheet]:
    """Read the sheets of a CSV table, Excel workbook or OpenDocument spreadsheet.

    Raises:
        InputError: If the file is unreadable, too large or in another format.
    """
    data = read_untrusted(path, TABLE)
    checksum = sha256(data).hexdigest()
    sheets = _parse_sheets(escape_surrogates(path.name), data)
    return [replace(sheet, checksum=checksum) for sheet in sheets]


def _parse_sheets(name: str, data: bytes) -> list[Sheet]:
    if data.startswith(_ZIP):
        return _read_zipped(name, data)
    if data.startswith(_OLD_OFFICE):
        from fieldcam.formats.spreadsheets.xls import read_xls_sheets  # It loads xlrd.

        return read_xls_sheets(name, data)
    return [read_csv_sheet(name, data)]


def _read_zipped(name: str, data: bytes) -> list[Sheet]:
    """Read the sheets of an Excel or OpenDocument archive after checking its unpacked size."""
    try:
        with ZipFile(BytesIO(data)) as archive:
            parts = archive.infolist()
    except WORKBOOK_ERRORS as error:
        raise InputError(f"{name} is not a readable workbook.", SAVE_AS_HINT) from error
    unpacked_mb = sum(part.file_size for part in parts) / MIB
    names = {part.filename for part in parts}
    if "content.xml" in names:
        check_limit(name, unpacked_mb, MAX_UNPACKED_BYTES // MIB, "MB")
        return read_ods_sheets(name, data)
    if "[Content_Types].xml" in names:
        check_limit(name, unpacked_mb, MAX_PADDED_BYTES // MIB, "MB")
        return read_xlsx_sheets(name, data)
    raise InputError(f"{name} is an archive, not a workbook.", SAVE_AS_HINT)
