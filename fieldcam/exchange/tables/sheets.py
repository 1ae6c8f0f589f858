"""A format-independent sheet of text cells, and a collector of a table's problems."""

from collections.abc import Iterable
from dataclasses import dataclass

from fieldcam.errors import InputError
from fieldcam.foreign.bounds import MAX_ROWS
from fieldcam.values import index_to_letters


@dataclass(frozen=True, slots=True)
class SheetRow:
    """A nonempty row."""

    number: int
    """The row number as displayed, starting at 1."""
    cells: tuple[str, ...]
    """The stripped cell texts, without trailing empty cells."""


@dataclass(frozen=True, slots=True)
class Sheet:
    """A CSV file, or a sheet of a workbook."""

    file: str
    title: str | None
    """The sheet title, or None for a CSV file."""
    rows: tuple[SheetRow, ...]
    real_dates: frozenset[str] = frozenset()
    """The texts of the cells that the spreadsheet program stored as dates."""
    separator: str = ""
    """The separator of a CSV file."""

    @property
    def name(self) -> str:
        """The file name, with the sheet title if there is one."""
        return self.file if self.title is None else f"{self.file}, sheet {self.title}"

    def row_location(self, number: int) -> str:
        """Return a location such as "gala.csv, line 3" or "gala.xlsx, sheet May, row 3"."""
        return f"{self.name}, {'line' if self.title is None else 'row'} {number}"

    def cell_location(self, number: int, index: int, heading: str) -> str:
        """Return a location such as "gala.csv, line 3, column fruit" or "..., cell C3"."""
        if self.title is None:
            return f"{self.row_location(number)}, column {heading}"
        return f"{self.name}, cell {index_to_letters(index)}{number}"


def collect_rows(name: str, rows: Iterable[tuple[int, Iterable[str]]]) -> tuple[SheetRow, ...]:
    """Return the nonempty rows, raising InputError if there are too many."""
    found: list[SheetRow] = []
    for number, cells in rows:
        stripped = [cell.strip() for cell in cells]
        while stripped and not stripped[-1]:
            stripped.pop()
        if not stripped:
            continue
        if len(found) == MAX_ROWS:
            raise make_table_size_error(name, f"more than {MAX_ROWS:,} rows")
        found.append(SheetRow(number, tuple(stripped)))
    return tuple(found)


def make_table_size_error(name: str, excess: str) -> InputError:
    """Return the error for a table that has `excess`, such as "more than 5 rows"."""
    return InputError(f"{name} has {excess}, which is too large for a table of one block.")


def parse_whole_number(text: str) -> int | None:
    """Parse a whole number of up to nine digits, or return None."""
    digits = _digits(text)
    return int(digits) if 0 < len(digits) < 10 else None


def normalize_label(text: str) -> str:
    """Normalize a tree label, so that "01" becomes "1"."""
    digits = _digits(text)
    return (digits.lstrip("0") or "0") if digits else text


def _digits(text: str) -> str:
    """Return a whole number's digits, allowing 17.0 for 17, or "" for other text."""
    digits = text.removesuffix(".0")
    return digits if digits.isascii() and digits.isdigit() else ""
