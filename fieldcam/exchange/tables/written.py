"""CSV tables that leave: no name in them is a formula for a spreadsheet program."""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence

_FORMULA = re.compile(r"'*[=+\-@\t\r\N{FULLWIDTH EQUALS SIGN}\N{FULLWIDTH PLUS SIGN}]")
_NUMBER = re.compile(r"[+-]?\d+(?:[.,]\d+)?")
_AS_TEXT = "'"
"""The prefix that makes spreadsheet programs treat a cell as text."""


def csv_text(rows: Iterable[Sequence[object]]) -> str:
    """Format rows as CSV, prefixing an apostrophe to cells that look like formulas."""
    out = io.StringIO()
    csv.writer(out, lineterminator="\n").writerows(
        [as_text(cell) if isinstance(cell, str) else cell for cell in row] for row in rows
    )
    return out.getvalue()


def table_csv(columns: Sequence[str], rows: Iterable[Mapping[str, object]]) -> str:
    """Format mappings as CSV with a header, leaving missing values empty."""
    return csv_text([columns, *([row.get(name) for name in columns] for row in rows)])


def as_text(cell: str) -> str:
    """Escape a cell so that no spreadsheet program evaluates it."""
    computed = _FORMULA.match(cell) and not _NUMBER.fullmatch(cell)
    return f"{_AS_TEXT}{cell}" if computed else cell


def as_named(cell: str) -> str:
    """Reverse `escape_formula`."""
    return cell[1:] if cell.startswith(_AS_TEXT) and _FORMULA.match(cell) else cell
