"""CSV tables, whichever of comma, semicolon and tab a spreadsheet put between cells."""

import codecs
import csv
import re
from collections.abc import Iterator, Sequence
from statistics import median

from fieldcam.errors import BadInput
from fieldcam.exchange.tables.sheets import Sheet, filled_rows, too_large
from fieldcam.exchange.tables.written import as_named
from fieldcam.foreign.bounds import MAX_TEXT_BYTES, MAX_TITLE_ROWS

_SEPARATORS = ";\t,|"
_SAID = re.compile(r"\"?sep=(.)\"?[;,\t]*", re.IGNORECASE)
"""Excel's optional first line that declares the separator."""
_UTF_16 = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def csv_sheet(name: str, data: bytes) -> Sheet:
    """Parse CSV data, raising InputError if it is not text or has a malformed line."""
    if len(data) > MAX_TEXT_BYTES:
        raise too_large(name, f"more than {MAX_TEXT_BYTES >> 20} MB of text")
    lines = _text(name, data).splitlines()
    if lines and (said := _SAID.fullmatch(lines[0].strip())):
        separator, lines[0] = said[1], ""
    else:
        separator = _separator(lines)
    return Sheet(name, None, filled_rows(name, _rows(name, lines, separator)), separator=separator)


def _rows(name: str, lines: Sequence[str], separator: str) -> Iterator[tuple[int, list[str]]]:
    reader = csv.reader(lines, delimiter=separator)
    try:
        for row in reader:
            yield reader.line_num, [as_named(cell) for cell in row]
    except csv.Error as error:
        line = reader.line_num
        raise BadInput(f"{name}, line {line}: invalid CSV ({error}).") from error


def _separator(lines: Sequence[str]) -> str:
    """Return the separator with the highest median count per line, which ignores titles."""
    first = [line for line in lines if line.strip()][:MAX_TITLE_ROWS]
    if not first:
        return ","
    return max(_SEPARATORS, key=lambda each: median(line.count(each) for line in first))


def _text(name: str, data: bytes) -> str:
    encoding = "UTF-16" if data.startswith(_UTF_16) else "UTF-8"
    try:
        return data.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        raise BadInput(f"{name} is not {encoding} text.", "Save it as CSV (UTF-8).") from error
