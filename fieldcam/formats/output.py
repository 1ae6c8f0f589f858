"""Helpers for JSON, CSV and workbook output.

If a JSON document is built with `asdict`, the value's field names are part of the public contract.
CSV cells are escaped so that spreadsheet programs do not run them as formulas.
"""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

Json = dict[str, Any]
"""A JSON object as Python values."""
_FORMULA = re.compile(r"'*[=+\-@\t\r\N{FULLWIDTH EQUALS SIGN}\N{FULLWIDTH PLUS SIGN}]")
_NUMBER = re.compile(r"[+-]?\d+(?:[.,]\d+)?")
_TEXT_PREFIX = "'"
"""The prefix that makes spreadsheet programs treat a cell as text."""


def round_optional(value: float | None, digits: int) -> float | None:
    """Round a number, passing None through."""
    return None if value is None else round(float(value), digits)


def round_all(values: Iterable[float], digits: int) -> list[float]:
    """Round each value, converting NumPy scalars to Python floats."""
    return [round(float(value), digits) for value in values]


def format_csv(rows: Iterable[Sequence[object]]) -> str:
    """Format rows as CSV, prefixing an apostrophe to cells that look like formulas."""
    out = io.StringIO()
    csv.writer(out, lineterminator="\n").writerows(
        [escape_formula(cell) if isinstance(cell, str) else cell for cell in row] for row in rows
    )
    return out.getvalue()


def format_csv_table(columns: Sequence[str], rows: Iterable[Mapping[str, object]]) -> str:
    """Format mappings as CSV with a header, leaving missing values empty."""
    return format_csv([columns, *([row.get(name) for name in columns] for row in rows)])


def format_workbook(columns: Sequence[str], rows: Iterable[Mapping[str, object]]) -> bytes:
    """Format mappings as an .xlsx file with a header, in which no text is a formula."""
    from openpyxl import Workbook

    book = Workbook()
    sheet = book.worksheets[0]
    sheet.freeze_panes = "A2"
    for values in (columns, *([row.get(name) for name in columns] for row in rows)):
        sheet.append(list(values))
    for cells in sheet.iter_rows():
        for cell in cells:
            if isinstance(cell.value, str):
                cell.data_type = "s"
    file = io.BytesIO()
    book.save(file)
    return file.getvalue()


def escape_formula(cell: str) -> str:
    """Escape a cell so that no spreadsheet program evaluates it."""
    computed = _FORMULA.match(cell) and not _NUMBER.fullmatch(cell)
    return f"{_TEXT_PREFIX}{cell}" if computed else cell


def unescape_formula(cell: str) -> str:
    """Reverse `escape_formula`."""
    return cell[1:] if cell.startswith(_TEXT_PREFIX) and _FORMULA.match(cell) else cell
