"""Parsing of a caliper table's size cells, in each of its layouts.

The layouts have one row per measurement (long), per fruitlet (wide), or per cluster and visit (the
paper's authors). The database export of the Field Book app is a long table with a trait column.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from functools import partial
from itertools import zip_longest

from fieldcam._util.text import format_count
from fieldcam.errors import InputError, MissingDatesError
from fieldcam.formats.spreadsheets.cells import FOOTNOTE, SizeCell, parse_size_cell
from fieldcam.formats.spreadsheets.columns import (
    CLUSTER,
    DATE,
    DIAMETER,
    FRUIT,
    OTHER_UNIT,
    describes_visit,
    find_fruit_columns,
    is_visit_number,
    list_label_columns,
    list_size_columns,
    make_missing_column_error,
    require_column,
    visit_columns,
)
from fieldcam.formats.spreadsheets.dates import DateCell
from fieldcam.formats.spreadsheets.detection import find_tree
from fieldcam.formats.spreadsheets.exports import (
    ASSUMED,
    STATE,
    StateColumns,
    find_long_columns,
    find_wide_columns,
)
from fieldcam.formats.spreadsheets.headers import (
    TREE,
    UNITS,
    FillRule,
    HeadedTable,
    TableRow,
    TreeRef,
    fill_down,
    list_place_columns,
    parse_tree,
)
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY, parse_instrument
from fieldcam.formats.spreadsheets.ledger import FRUIT_NUMBERS, IGNORE, Roles
from fieldcam.formats.spreadsheets.rows import parse_cluster
from fieldcam.formats.spreadsheets.sheets import (
    MAX_QUOTED_CHARS,
    Address,
    Problems,
    normalize_label,
)
from fieldcam.types import SizeSource, normalize_fruit_name


@dataclass(frozen=True, slots=True)
class CaliperCell:
    """One size cell, before its date and tree name are resolved against the whole file."""

    location: str
    address: Address
    tree: TreeRef
    cluster: int
    fruit: str
    """Empty if the fruit have no names."""
    day: DateCell
    text: str
    size: SizeCell
    source: SizeSource
    certainty: float = 1.0
    """The match confidence from 0 to 1, in a table exported from camera sizes."""
    code: SizeCell | None = None
    """What a code in its row says about the row's last visit."""


@dataclass(frozen=True, slots=True)
class _SizeColumn:
    """A column that holds a size in one row, and the fruitlet and visit that the size is of."""

    name: str
    fruit: str
    day: DateCell
    others: StateColumns = field(default_factory=StateColumns)
    """Its other columns in a table that fieldcam exported."""


def parse_cells(
    table: HeadedTable, dates: Sequence[date], roles: Roles, problems: Problems
) -> tuple[list[CaliperCell], str]:
    """Parse the size cells of a table.

    Args:
        table: A table with a caliper heading.
        dates: The dates of the visits, if the table only numbers them.
        roles: What marks, remarks and formats mean.
        problems: Receives an error for each bad row or cell.

    Returns:
        The cells that could be parsed, and a note if empty labels were filled in.

    Raises:
        InputError: If a required column is missing, or `dates` does not fit the table.
    """
    cluster = require_column(table, CLUSTER)
    problems.add(*table.bad_rows)
    rows, merged = _fill_rows(table, cluster)
    if _may_hide_fruit_names(table) and roles.get(FRUIT_NUMBERS) != IGNORE:
        raise InputError(
            f"{table.name}: the column {FRUIT[0]} is missing.",
            'Name it, as in --role "column C=fruit". If the fruitlets have no numbers, add'
            f' --role "{FRUIT_NUMBERS}={IGNORE}".',
        )
    columns_of = _detect_layout(table, dates)
    sheet_tree = find_tree(table.sheet.title or "")
    cells = []
    instrument = ""
    for row in rows:
        instrument = row.cells.get(MEASURED_BY) or instrument
        # Sizes are parsed even in a row without a valid cluster, to report their problems too.
        sizes = []
        with problems.collect():
            for column in columns_of(row):
                with problems.collect():
                    sizes.append((column, *_parse_size(table, row, column, roles)))
        with problems.collect():
            tree = parse_tree(table, row)
            tag = parse_cluster(row.cells[cluster])
            if tag is None and not any(text for _, text, _, _ in sizes):
                continue  # The row only names the tree or the date of those below.
            tag = row.integer(cluster, "cluster") if tag is None else tag
            if sheet_tree and not row.cells.get(table.column(TREE) or ""):
                tree = replace(tree, tree=normalize_label(sheet_tree))
            cells += [_make_cell(row, tree, tag, instrument, *size) for size in sizes]
    return cells, merged


def _may_hide_fruit_names(table: HeadedTable) -> bool:
    """Return whether a wide table has no column of fruit names, but an unknown one that may be."""
    if table.column(FRUIT) or not visit_columns(table):
        return False
    names = *list_label_columns(table), *list_size_columns(table)
    known = {table.columns[name] for name in names}
    known |= {index for index in range(len(table.names)) if describes_visit(table, index)}
    body = {row.number for row in table.rows}
    rows = (row.cells for row in table.sheet.rows if row.number in body)
    for index, texts in enumerate(zip_longest(*rows, fillvalue="")):
        entries = [text for text in texts if text]
        if index not in known and 2 * len(entries) > len(texts) and len(set(entries)) > 1:
            return True
    return False


def _fill_rows(table: HeadedTable, cluster: str) -> tuple[list[TableRow], str]:
    """Fill empty row, tree, cluster and date cells from above; return rows and a note."""
    whole = [*list_place_columns(table), cluster]
    dates = table.column(DATE)
    return fill_down(table, FillRule(whole, [dates] if dates else [], table.column(FRUIT)))


def _detect_layout(
    table: HeadedTable, dates: Sequence[date]
) -> Callable[[TableRow], Iterator[_SizeColumn]]:
    """Recognize the table's layout, and return a function that lists a row's size columns."""
    visits = visit_columns(table)
    fruit = table.column(FRUIT)
    if fruit and not any(row.cells[fruit] for row in table.rows):
        fruit = None
    if visits and all(map(is_visit_number, visits)):
        return partial(_wide_layout, table, fruit, _dates_from_option(table, visits, dates))
    if dates:
        raise MissingDatesError(f"{table.name} already contains dates.", "Omit --dates.")
    if visits:
        days = {
            column: _make_date_cell(table, visit, table.heading_location(column))
            for visit, column in visits.items()
            if not is_visit_number(visit)  # A form keeps these for the visits still to come.
        }
        return partial(_wide_layout, table, fruit, days)
    if fruit_columns := find_fruit_columns(table):
        return partial(_cluster_layout, table, fruit_columns)
    columns = [*DIAMETER, *list_size_columns(table)]
    return partial(_long_layout, table, require_column(table, columns), find_long_columns(table))


def _cluster_layout(
    table: HeadedTable, columns: Sequence[str], row: TableRow
) -> Iterator[_SizeColumn]:
    """Yield the columns fl1 to flN of the layout with a row for each cluster and visit."""
    day = _get_row_date(table, row)
    for column in columns:
        yield _SizeColumn(column, normalize_fruit_name(column), day)


def _long_layout(
    table: HeadedTable, diameter: str, others: StateColumns, row: TableRow
) -> Iterator[_SizeColumn]:
    """Yield the size column of the layout with a row for each fruitlet and visit."""
    fruit = table.column(FRUIT)
    name = normalize_fruit_name(row.name(fruit)) if fruit else ""
    yield _SizeColumn(diameter, name, _get_row_date(table, row), others)


def _wide_layout(
    table: HeadedTable, fruit: str | None, days: Mapping[str, DateCell], row: TableRow
) -> Iterator[_SizeColumn]:
    """Yield the size columns of the layout with a row for each fruitlet.

    `fruit` is the column with the fruitlets' names, or None if they have none.
    """
    # The export of an imported table is read by a table's rules, so a visit can be added to it.
    is_imported = any(text for name, text in row.cells.items() if name.startswith(f"{ASSUMED}."))
    needs_states = not is_imported and any(name.startswith(STATE) for name in table.columns)
    name = normalize_fruit_name(row.name(fruit)) if fruit else ""
    has_entries = any(row.cells[column] for column in days)
    if fruit and not name and has_entries:
        raise InputError(f"{row.location}: the fruit has no name.")
    for column, day in days.items():
        others = find_wide_columns(table, day.text)
        is_listed = row.cells[others.state] if others.state else not needs_states
        if (name or has_entries) and is_listed:
            yield _SizeColumn(column, name, day, others)


def _parse_size(
    table: HeadedTable, row: TableRow, column: _SizeColumn, roles: Roles
) -> tuple[str, SizeCell, float]:
    """Return a size cell's text, its content, and the certainty of its match from 0 to 1."""
    text = row.cells[column.name]
    location = row.cell_location(column.name)
    meaning = roles.get(f"text {text[:MAX_QUOTED_CHARS]}") or text
    if note := FOOTNOTE.fullmatch(meaning):
        role = roles.get(f"remark {note[2][:MAX_QUOTED_CHARS]}") or meaning
        meaning = note[1] if role == IGNORE else role
    formats = table.sheet.formats.get((row.number, row.columns[column.name]), ())
    for name in sorted(formats):
        if (role := roles.get(name) or IGNORE) != IGNORE:
            text = f"({name})"
            meaning = role
    size = parse_size_cell(meaning, location)
    if size.diameter_mm is not None and (unit := OTHER_UNIT.search(column.name)):
        size = replace(size, diameter_mm=round(size.diameter_mm * UNITS[unit[1]], 3))
    return text, *column.others.apply(size, row)


def _make_cell(
    row: TableRow,
    tree: TreeRef,
    cluster: int,
    instrument: str,
    column: _SizeColumn,
    text: str,
    size: SizeCell,
    certainty: float,
) -> CaliperCell:
    """Combine a parsed size with its location, fruitlet, date and measuring instrument."""
    location = row.cell_location(column.name)
    address = (row.number, row.columns[column.name])
    source = parse_instrument(row.cells.get(column.others.instrument or "", instrument))
    return CaliperCell(
        location, address, tree, cluster, column.fruit, column.day, text, size, source, certainty
    )


def _get_row_date(table: HeadedTable, row: TableRow) -> DateCell:
    """Return a row's date from the date column, or else from the sheet title."""
    column = table.column(DATE)
    if column is not None:
        return _make_date_cell(table, row.cells[column], row.cell_location(column))
    if table.sheet.day:
        return DateCell(table.sheet.day, table.name)
    raise make_missing_column_error(table, DATE)


def _make_date_cell(table: HeadedTable, text: str, location: str) -> DateCell:
    return DateCell(text, location, typed=text not in table.sheet.real_dates)


def _dates_from_option(
    table: HeadedTable, visits: Mapping[str, str], dates: Sequence[date]
) -> dict[str, DateCell]:
    """Map numbered size columns to the dates given with `--dates`, in visit order."""
    columns = [visits[number] for number in sorted(visits, key=int)]
    used = [column for column in columns if any(row.cells[column] for row in table.rows)]
    if not used:
        raise InputError(f"{table.name} has no sizes yet.", "Enter them, and save the file.")
    if not dates:
        raise MissingDatesError(
            f"{table.name} has numbered visits ({', '.join(columns)}), but their dates are"
            " missing.",
            "Specify them with --dates 2026-05-21,2026-05-25 and so on.",
            len(used),
        )
    if list(dates) != sorted(set(dates)):
        raise InputError(f"The dates {', '.join(map(str, dates))} are not in order.")
    if len(dates) not in (len(used), len(columns)):
        raise MissingDatesError(
            f"{table.name} has sizes for {format_count(len(used), 'visit')}, but --dates lists"
            f" {len(dates)}.",
            visits=len(used),
        )
    named = columns if len(dates) == len(columns) else used
    return {
        column: DateCell(day.isoformat(), "--dates")
        for column, day in zip(named, dates, strict=True)
    }
