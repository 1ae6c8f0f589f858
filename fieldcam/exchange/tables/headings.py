"""Detection of a sheet's header, filling of merged cells, and unique tree names.

A header may have titles above it and may span two rows.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from fieldcam.errors import InputError
from fieldcam.exchange.tables.dates import is_date_like
from fieldcam.exchange.tables.problems import quote
from fieldcam.exchange.tables.sheets import Sheet, SheetRow, parse_whole_number
from fieldcam.foreign.bounds import MAX_NAME_CHARS, MAX_TITLE_ROWS
from fieldcam.words import normalize_name

UNITS = {
    "cm": "centimetres",
    **dict.fromkeys(("in", "inch", "inches", '"', "\u2033"), "inches"),
    **dict.fromkeys(("um", "\u00b5m", "\u03bcm"), "micrometres"),
}
"""The names of the length units other than mm that headers may contain."""
_ANY_UNIT = "|".join(("mm", *UNITS))
_UNIT = re.compile(rf"[(\[]?({_ANY_UNIT})[)\]]?")
_UNIT_SUFFIX = re.compile(rf"(?: in)?(?:[._, ]*[(\[]|[., ]+)({_ANY_UNIT})[)\]]?$")
_NUMBER_SUFFIX = re.compile(r"_(?:no|nr|num|number|#)\.?$|#$")
IsHeading = Callable[[Sequence[str]], bool]
"""A predicate on the normalized names from `column_names`."""


@dataclass(frozen=True, slots=True)
class TableRow:
    """One row below the header."""

    sheet: Sheet
    columns: dict[str, int]
    number: int
    cells: dict[str, str]
    """The cell texts by column name."""

    @property
    def location(self) -> str:
        """The row's location, for error messages."""
        return self.sheet.row_location(self.number)

    def cell_location(self, column: str) -> str:
        """Return the location of the row's cell in a column, for error messages."""
        return self.sheet.cell_location(self.number, self.columns[column], column)

    def name(self, column: str) -> str:
        """Return the name in a column, such as a tree's; raise `InputError` if it is too long."""
        text = normalize_name(self.cells[column])
        if len(text) > MAX_NAME_CHARS:
            raise InputError(
                f"{self.cell_location(column)}: {quote(text)} has {len(text):,} characters.",
                f"Use a name of at most {MAX_NAME_CHARS} characters.",
            )
        return text

    def integer(self, column: str, what: str) -> int:
        """Return the whole number in a column, such as a tag, or raise InputError."""
        text = self.cells[column]
        number = parse_whole_number(text)
        if number is None:
            problem = f"{quote(text)} is not a {what} number" if text else f"the {what} is missing"
            raise InputError(f"{self.location}: {problem}.")
        return number


@dataclass(frozen=True, slots=True)
class Table:
    """A header and the rows below it."""

    sheet: Sheet
    heading: int
    """The header's row number."""
    columns: dict[str, int]
    """The index of the first column with each name, in lowercase and without units."""
    duplicates: frozenset[str]
    """The names that occur in more than one column."""
    rows: tuple[TableRow, ...]
    titles: tuple[str, ...]
    """The text above the header."""
    bad_rows: tuple[InputError, ...]
    """An error for each row with more cells than headings; such rows are not in `rows`."""

    @property
    def name(self) -> str:
        """The name of the file and sheet."""
        return self.sheet.name

    def heading_location(self, column: str) -> str:
        """Return the location of a column's header, for error messages."""
        return self.sheet.cell_location(self.heading, self.columns[column], column)

    def column(self, names: Sequence[str]) -> str | None:
        """Return the first of these columns that exists, raising InputError if it is duplicated."""
        found = next((name for name in names if name in self.columns), None)
        if found is not None:
            self.check_unique(found)
        return found

    def check_unique(self, name: str) -> None:
        """Raise InputError if more than one column has this name."""
        if name in self.duplicates:
            start = self.sheet.row_location(self.heading)
            raise InputError(f"{start}: there are two columns named {name}.")


def find_table(sheet: Sheet, is_heading: IsHeading) -> Table | None:
    """Return the table of a sheet, or None if no row near its top is such a heading."""
    for start, length, names in _candidates(sheet.rows, is_heading):
        if is_heading([name for name in names if name]):
            return build_table(sheet, start, length, names)
    return None


def column_names(cells: Sequence[str]) -> list[str]:
    """Normalize headers to lowercase with underscores, keeping units other than mm."""
    return [_column_name(cell) for cell in cells]


def _column_name(cell: str) -> str:
    written = cell.lower().strip()
    unit = _UNIT_SUFFIX.search(written)
    name = re.sub(r"\s+", "_", _UNIT_SUFFIX.sub("", written).strip())
    name = _NUMBER_SUFFIX.sub("", name)
    return f"{name}_{unit[1]}" if unit and unit[1] in UNITS else name


def _candidates(
    rows: Sequence[SheetRow], is_heading: IsHeading
) -> Iterator[tuple[int, int, list[str]]]:
    """Yield each possible header as its start index, row count and column names."""
    for start, row in enumerate(rows[: MAX_TITLE_ROWS + 1]):
        below = rows[start + 1].cells if start + 1 < len(rows) else ()
        # A row above a complete header is a title unless it contains a date.
        is_title = is_heading(column_names(below)) and not any(map(is_date_like, row.cells))
        if below and not is_title and (names := _join_header_rows(row.cells, below)):
            yield start, 2, names
        yield start, 1, column_names(row.cells)


def _join_header_rows(upper: Sequence[str], lower: Sequence[str]) -> list[str]:
    """Combine a two-row header of names and units, or of measures and dates.

    Returns:
        The column names, or an empty list if the lower row is not part of the header.
    """
    width = max(len(upper), len(lower))
    above = [*upper, *[""] * (width - len(upper))]
    below = [*lower, *[""] * (width - len(lower))]
    if all(_UNIT.fullmatch(cell.lower()) for cell in below if cell):
        units = [f" ({cell.lower().strip('()[]')})" if cell else "" for cell in below]
        return column_names([one + unit for one, unit in zip(above, units, strict=True)])
    if len(lower) == 1 and not is_date_like(lower[0]):  # A section title, such as a variety.
        return []
    if not any(map(is_date_like, [*above, *below])) or any(map(_is_number, below)):
        return []
    return column_names(list(_with_dates(above, below)))


def _with_dates(above: Sequence[str], below: Sequence[str]) -> Iterator[str]:
    """Combine two header rows, extending each upper name rightward as in merged cells."""
    carried = ""
    for one, two in zip(above, below, strict=True):
        carried = one if one else carried
        if two and is_date_like(carried):
            yield _measured_on(two, carried)
        elif carried and is_date_like(two):
            yield _measured_on(carried, two)
        else:
            yield two or one


def _measured_on(name: str, day: str) -> str:
    """Build a name such as diam.2026-05-10, with any unit at the end."""
    unit = _UNIT_SUFFIX.search(name.lower())
    return f"{_UNIT_SUFFIX.sub('', name.lower())}.{day}{unit[0] if unit else ''}"


def _is_number(cell: str) -> bool:
    return bool(re.fullmatch(r"[+-]?\d+(?:[.,]\d+)?", cell)) and not is_date_like(cell)


def build_table(sheet: Sheet, start: int, length: int, names: list[str]) -> Table:
    """Build the table whose header has `length` rows starting at index `start`."""
    heading = sheet.rows[start].number
    columns = {name: names.index(name) for name in names if name}
    duplicates = frozenset(name for name in columns if names.count(name) > 1)
    width = len(names)
    # Skip headers that are repeated on each printed page.
    below = [row for row in sheet.rows[start + length :] if column_names(row.cells) != names]
    rows = tuple(_make_row(sheet, columns, width, row) for row in below if len(row.cells) <= width)
    bad_rows = tuple(
        _make_long_row_error(sheet, width, row) for row in below if len(row.cells) > width
    )
    titles = tuple(" ".join(filter(None, row.cells)) for row in sheet.rows[:start])
    return Table(sheet, heading, columns, duplicates, rows, titles, bad_rows)


def _make_row(sheet: Sheet, columns: dict[str, int], width: int, row: SheetRow) -> TableRow:
    padded = [*row.cells, *[""] * (width - len(row.cells))]
    return TableRow(sheet, columns, row.number, {name: padded[i] for name, i in columns.items()})


def _make_long_row_error(sheet: Sheet, width: int, row: SheetRow) -> InputError:
    start, filled = sheet.row_location(row.number), len(row.cells)
    if sheet.separator == "," and all(map(_is_number, row.cells[-2:])):
        return InputError(
            f"{start}: there are {filled} cells but {width} headers. Are commas used both"
            " as decimal marks and as separators?",
            "Save the table with semicolons as separators, or with decimal points.",
        )
    return InputError(
        f"{start}: there are {filled} cells but {width} headers. The last cell is"
        f" {row.cells[-1]!r}.",
        "Give each column a header, or clear the cells next to the table.",
    )
