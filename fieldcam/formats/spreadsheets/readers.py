"""Readers for CSV, Excel and OpenDocument (ODF 1.2) files, detected by their content."""

from __future__ import annotations

import csv
import re
import warnings
import zlib
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import closing
from datetime import datetime
from io import BytesIO
from itertools import accumulate, chain, islice, repeat
from pathlib import Path
from statistics import median
from typing import IO, TYPE_CHECKING, Any
from xml.etree.ElementTree import ParseError
from zipfile import BadZipFile, ZipFile

from fieldcam._util.limits import (
    LAST_ROW,
    MAX_CELLS,
    MAX_ROWS,
    MAX_SHEETS,
    MAX_TEXT_BYTES,
    MAX_TITLE_ROWS,
    MAX_UNPACKED_BYTES,
    TABLE,
    read_untrusted,
)
from fieldcam._util.text import decode_text, escape_surrogates
from fieldcam.errors import InputError
from fieldcam.formats.output import unescape_formula
from fieldcam.formats.spreadsheets.formats import (
    PICTURE,
    join_text,
    name_ods_formats,
    name_xlsx_formats,
    read_xlsx_comments,
    read_xlsx_inline_formats,
    read_xlsx_texts,
)
from fieldcam.formats.spreadsheets.sheets import (
    FORMULA,
    UNCALCULATED,
    Address,
    Sheet,
    collect_rows,
    make_table_size_error,
)

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

    from openpyxl.cell.read_only import ReadOnlyCell
    from openpyxl.worksheet._read_only import ReadOnlyWorksheet

_SEPARATORS = ";\t,|"
_SEPARATOR_LINE = re.compile(r"\"?sep=(.)\"?[;,\t]*", re.IGNORECASE)
"""Excel's optional first line that declares the separator."""
_NOT_TEXT = re.compile("[\0\x81\x8d\x8f\x90\x9d]")
"""What binary data, or an encoding other than Windows-1252, is decoded to."""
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
_TABLE = "{urn:oasis:names:tc:opendocument:xmlns:table:1.0}"
_OFFICE = "{urn:oasis:names:tc:opendocument:xmlns:office:1.0}"
_TEXT = "{urn:oasis:names:tc:opendocument:xmlns:text:1.0}"
_STYLE = "{urn:oasis:names:tc:opendocument:xmlns:style:1.0}"
_DRAW = "{urn:oasis:names:tc:opendocument:xmlns:drawing:1.0}"
_SHAPES = tuple(f"{_DRAW}{name}" for name in ("text-box", "custom-shape", "rect", "caption"))
_STRICT = re.compile(rb"http://purl\.oclc\.org/ooxml/(\w+)/")
"""The namespaces of Strict Open XML (ISO/IEC 29500), whose cells are those of ordinary Excel."""
_CELLS = (f"{_TABLE}table-cell", f"{_TABLE}covered-table-cell")
_ZIP = b"PK\x03\x04"
_OLD_OFFICE = b"\xd0\xcf\x11\xe0"
"""The signature of Excel 97-2003 files and of encrypted modern ones."""
_SAVE_AS_HINT = "Save it as .xlsx, .ods or CSV (UTF-8)."


def read_csv_sheet(name: str, data: bytes) -> Sheet:
    """Parse CSV data, raising InputError if it is not text or has a malformed line."""
    if len(data) > MAX_TEXT_BYTES:
        raise make_table_size_error(name, f"more than {MAX_TEXT_BYTES >> 20} MB of text")
    text = decode_text(data)
    if _NOT_TEXT.search(text):
        raise InputError(f"{name} is not UTF-8 text.", "Save it as CSV (UTF-8).")
    lines = text.splitlines()
    if lines and (declared := _SEPARATOR_LINE.fullmatch(lines[0].strip())):
        separator = declared[1]
        lines[0] = ""
    else:
        separator = _detect_separator(lines)
    return Sheet(
        name, None, collect_rows(name, _csv_rows(name, lines, separator)), separator=separator
    )


def _csv_rows(name: str, lines: Sequence[str], separator: str) -> Iterator[tuple[int, list[str]]]:
    """Yield each CSV row's line number and cells, raising InputError for invalid CSV.

    Apostrophes that escape formulas are removed. `name` is the file name for errors.
    """
    hint = 'Remove the stray quotation mark (").'
    reader = csv.reader(lines, delimiter=separator, strict=True)
    first = 1
    try:
        for row in reader:
            # Between two stray quotation marks, whole rows become one cell.
            swallowed = max((cell.count(separator) for cell in row), default=0)
            if reader.line_num > first and swallowed >= max(len(row) - 1, 2):
                raise csv.Error(f"a quoted cell extends to line {reader.line_num}")
            yield reader.line_num, [unescape_formula(cell) for cell in row]
            first = reader.line_num + 1
    except csv.Error as error:
        raise InputError(f"{name}, line {first}: invalid CSV ({error}).", hint) from error


def _detect_separator(lines: Sequence[str]) -> str:
    """Return the separator with the highest median count per line, which ignores titles."""
    first = [line for line in lines if line.strip()][:MAX_TITLE_ROWS]
    if not first:
        return ","
    return max(_SEPARATORS, key=lambda separator: median(line.count(separator) for line in first))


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

    data = _convert_strict(data)
    # Load twice, to get both the formulas and their cached values.
    with (
        closing(
            load_workbook(BytesIO(data), read_only=True, data_only=True, rich_text=True)
        ) as values,
        closing(load_workbook(BytesIO(data), read_only=True)) as written,
        ZipFile(BytesIO(data)) as archive,
    ):
        if len(values.worksheets) > MAX_SHEETS:
            raise make_table_size_error(name, f"more than {MAX_SHEETS} sheets")
        both = zip(values.worksheets, written.worksheets, strict=True)
        return [_parse_xlsx_sheet(name, archive, sheet, formulas) for sheet, formulas in both]


def _convert_strict(data: bytes) -> bytes:
    """Return a workbook with the ordinary namespaces, which are the only ones in openpyxl."""
    converted = BytesIO()
    with ZipFile(BytesIO(data)) as archive, ZipFile(converted, "w") as copy:
        names = set(archive.namelist())
        if not any(
            _STRICT.search(archive.read(member)) for member in names if member.endswith(".rels")
        ):
            return data
        for member in names:
            ordinary = rb"http://schemas.openxmlformats.org/\1/2006/"
            copy.writestr(member, _STRICT.sub(ordinary, archive.read(member)))
    return converted.getvalue()


def _parse_xlsx_sheet(
    file: str, archive: ZipFile, values: ReadOnlyWorksheet, written: ReadOnlyWorksheet
) -> Sheet:
    """Convert an Excel worksheet, given with computed `values` and as `written` formulas."""
    title = values.title.strip()
    name = f"{file}, sheet {title}"
    dates: set[str] = set()
    part = vars(values)["_worksheet_path"]
    formats = read_xlsx_inline_formats(archive, part)

    def read(cell: ReadOnlyCell, source: ReadOnlyCell) -> str:
        names = name_xlsx_formats(cell)
        if source.data_type == "f":
            names.add(FORMULA)
        if names:
            formats.setdefault((cell.row, cell.column - 1), set()).update(names)
        if cell.value is None:  # The type "str" means that a formula gave empty text.
            return UNCALCULATED if source.value is not None and cell.data_type != "str" else ""
        if isinstance(cell.value, datetime):
            dates.add(day := cell.value.date().isoformat())
            return day
        return _hide_linked_zero(str(cell.value), is_formula=source.data_type == "f")

    both = zip(_xlsx_rows(name, values), _xlsx_rows(name, written), strict=True)
    rows = collect_rows(name, ((n, map(read, row, source)) for (n, row), (_, source) in both))
    comments = read_xlsx_comments(archive, part)
    texts = read_xlsx_texts(archive, part)
    return Sheet(file, title, rows, frozenset(dates), "", formats, comments, texts)


def _xlsx_rows(name: str, sheet: ReadOnlyWorksheet) -> Iterator[tuple[int, Sequence[Any]]]:
    # A sheet's declared size is often wrong, and every row would be padded to it.
    sheet.reset_dimensions()
    cells = 0
    for number, row in enumerate(sheet.rows, start=1):
        cells += len(row)
        if cells > MAX_CELLS or number > LAST_ROW:
            raise make_table_size_error(name, f"more than {MAX_CELLS:,} cells")
        if row:
            yield number, row


def _hide_linked_zero(text: str, is_formula: bool) -> str:
    """Return "" for a formula's 0, because that is how a link to an empty cell appears."""
    return "" if is_formula and text in ("0", "0.0") else text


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
            if len(read) == MAX_SHEETS:
                raise make_table_size_error(name, f"more than {MAX_SHEETS} sheets")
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
        if len(self._rows) + times > MAX_ROWS:
            raise make_table_size_error(self.name, f"more than {MAX_ROWS:,} rows")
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
        if self._cells > MAX_CELLS:
            raise make_table_size_error(self.name, f"more than {MAX_CELLS:,} cells")


def _ods_cell_text(cell: Element, dates: set[str]) -> str:
    """Return a cell's underlying value rather than its display text, with ISO 8601 dates.

    A date is also added to the set `dates`.
    """
    kind = cell.get(f"{_OFFICE}value-type", "")
    if kind == "date" and (day := cell.get(f"{_OFFICE}date-value", "").partition("T")[0]):
        dates.add(day)
        return day
    if kind == "float" and (value := cell.get(f"{_OFFICE}value")):
        return _hide_linked_zero(value, is_formula=f"{_TABLE}formula" in cell.attrib)
    return " ".join("".join(element.itertext()) for element in cell.findall(f"{_TEXT}p")).strip()


def _repeat_count(element: Element, what: str) -> int:
    return max(1, int(element.get(f"{_TABLE}number-{what}-repeated", "1")))


def read_sheets(path: Path) -> list[Sheet]:
    """Read the sheets of a CSV table, Excel workbook or OpenDocument spreadsheet.

    Raises:
        InputError: If the file is unreadable, too large or in another format.
    """
    data = read_untrusted(path, TABLE)
    name = escape_surrogates(path.name)
    if data.startswith(_ZIP):
        return _read_zipped(name, data)
    if data.startswith(_OLD_OFFICE):
        raise InputError(
            f"{name} is an Excel 97-2003 workbook or is password-protected.", _SAVE_AS_HINT
        )
    return [read_csv_sheet(name, data)]


def _read_zipped(name: str, data: bytes) -> list[Sheet]:
    """Read the sheets of an Excel or OpenDocument archive after checking its unpacked size."""
    try:
        with ZipFile(BytesIO(data)) as archive:
            parts = archive.infolist()
    except WORKBOOK_ERRORS as error:
        raise InputError(f"{name} is not a readable workbook.", _SAVE_AS_HINT) from error
    if sum(part.file_size for part in parts) > MAX_UNPACKED_BYTES:
        raise make_table_size_error(name, f"more than {MAX_UNPACKED_BYTES >> 20} MB")
    names = {part.filename for part in parts}
    if "content.xml" in names:
        return read_ods_sheets(name, data)
    if "[Content_Types].xml" in names:
        return read_xlsx_sheets(name, data)
    raise InputError(f"{name} is an archive, not a workbook.", _SAVE_AS_HINT)
