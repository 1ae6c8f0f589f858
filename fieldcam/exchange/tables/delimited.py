"""CSV tables, whichever of comma, semicolon and tab a spreadsheet put between cells."""

import codecs
import csv
import re
from collections.abc import Iterator, Sequence
from statistics import median

from fieldcam.errors import InputError
from fieldcam.exchange.tables.sheets import Sheet, collect_rows, make_table_size_error
from fieldcam.exchange.tables.written import unescape_formula
from fieldcam.foreign.bounds import MAX_TEXT_BYTES, MAX_TITLE_ROWS

_SEPARATORS = ";\t,|"
_SEPARATOR_LINE = re.compile(r"\"?sep=(.)\"?[;,\t]*", re.IGNORECASE)
"""Excel's optional first line that declares the separator."""
_UTF_16 = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def read_csv_sheet(name: str, data: bytes) -> Sheet:
    """Parse CSV data, raising InputError if it is not text or has a malformed line."""
    if len(data) > MAX_TEXT_BYTES:
        raise make_table_size_error(name, f"more than {MAX_TEXT_BYTES >> 20} MB of text")
    lines = _decode_text(name, data).splitlines()
    if lines and (declared := _SEPARATOR_LINE.fullmatch(lines[0].strip())):
        separator, lines[0] = declared[1], ""
    else:
        separator = _detect_separator(lines)
    return Sheet(
        name, None, collect_rows(name, _csv_rows(name, lines, separator)), separator=separator
    )


def _csv_rows(name: str, lines: Sequence[str], separator: str) -> Iterator[tuple[int, list[str]]]:
    reader = csv.reader(lines, delimiter=separator)
    try:
        for row in reader:
            yield reader.line_num, [unescape_formula(cell) for cell in row]
    except csv.Error as error:
        line = reader.line_num
        raise InputError(f"{name}, line {line}: invalid CSV ({error}).") from error


def _detect_separator(lines: Sequence[str]) -> str:
    """Return the separator with the highest median count per line, which ignores titles."""
    first = [line for line in lines if line.strip()][:MAX_TITLE_ROWS]
    if not first:
        return ","
    return max(_SEPARATORS, key=lambda each: median(line.count(each) for line in first))


def _decode_text(name: str, data: bytes) -> str:
    encoding = "UTF-16" if data.startswith(_UTF_16) else "UTF-8"
    try:
        return data.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        raise InputError(f"{name} is not {encoding} text.", "Save it as CSV (UTF-8).") from error
