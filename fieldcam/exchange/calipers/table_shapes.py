"""Recognition of a caliper table's layout and columns, and parsing of its cells.

The layouts have one row per measurement (long), per fruitlet (wide), or per cluster and visit (the
paper's authors).
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import partial

from fieldcam.errors import InputError
from fieldcam.exchange.calipers.cells import (
    SizeCell,
    apply_state,
    parse_confidence,
    parse_size_cell,
)
from fieldcam.exchange.calipers.columns import (
    CERTAINTY,
    CLUSTER,
    DATE,
    DIAMETER,
    FRUIT,
    LAYOUTS_HINT,
    MEASURED_BY,
    STATE,
    find_fruit_columns,
    is_visit_number,
    visit_columns,
)
from fieldcam.exchange.tables.dates import DateCell, is_date_like
from fieldcam.exchange.tables.headings import Table, TableRow
from fieldcam.exchange.tables.merged import FillRule, fill_down
from fieldcam.exchange.tables.problems import Problems
from fieldcam.exchange.tables.sheets import normalize_label
from fieldcam.exchange.tables.trees import ROW, TREE, TreeRef, parse_tree
from fieldcam.values import SizeSource, normalize_fruit_name
from fieldcam.words import format_count


@dataclass(frozen=True, slots=True)
class CaliperCell:
    """One size cell, before its date and tree name are resolved against the whole file."""

    location: str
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


@dataclass(frozen=True, slots=True)
class _SizeColumn:
    """A column that holds a size in one row, and the fruitlet and visit that the size is of."""

    name: str
    fruit: str
    day: DateCell
    state: str | None = None
    """The column with the fruitlet's state on that visit, in a table that fieldcam exported."""
    certainty: str | None = None
    """The column with the certainty of the match, likewise."""


def parse_cells(
    table: Table, dates: Sequence[date], problems: Problems
) -> tuple[list[CaliperCell], list[str]]:
    """Parse the size cells of a table.

    Args:
        table: A table with a caliper heading.
        dates: The dates of the visits, if the table only numbers them.
        problems: Receives an error for each bad row or cell.

    Returns:
        The cells that could be parsed, and notes on what was assumed.

    Raises:
        InputError: If a required column is missing, or `dates` does not fit the table.
    """
    cluster = _require_column(table, CLUSTER)
    problems.add(*table.bad_rows)
    rows, merged = _fill_rows(table, cluster)
    titles = f"Skipped above the header: {'; '.join(table.titles)}." if table.titles else ""
    columns_of = _detect_layout(table, dates)
    sheet_tree = re.fullmatch(r"tree\W*(\d+)", table.sheet.title or "", re.IGNORECASE)
    cells = []
    for row in rows:
        # Sizes are parsed even in a row without a valid cluster, to report their problems too.
        sizes = []
        with problems.collect():
            for column in columns_of(row):
                with problems.collect():
                    sizes.append((column, *_parse_size(row, column)))
        with problems.collect():
            tree, tag = parse_tree(table, row), row.integer(cluster, "cluster")
            if sheet_tree and not tree.tree:
                tree = replace(tree, tree=normalize_label(sheet_tree[1]))
            cells += [_make_cell(row, tree, tag, *size) for size in sizes]
    return cells, [titles, merged]


def has_dates(table: Table) -> bool:
    """Return whether a table has dates in a column, its headers or its sheet title."""
    named = table.sheet.title is not None and is_date_like(table.sheet.title)
    return named or bool(visit_columns(table)) or table.column(DATE) is not None


def _fill_rows(table: Table, cluster: str) -> tuple[list[TableRow], str]:
    whole = [name for name in (table.column(ROW), table.column(TREE), cluster) if name]
    dates = table.column(DATE)
    return fill_down(table, FillRule(whole, [dates] if dates else [], table.column(FRUIT)))


def _detect_layout(
    table: Table, dates: Sequence[date]
) -> Callable[[TableRow], Iterator[_SizeColumn]]:
    """Recognize the table's layout, and return a function that lists a row's size columns."""
    visits = visit_columns(table)
    if visits and all(map(is_visit_number, visits)):
        return partial(
            _wide_layout,
            table,
            _require_column(table, FRUIT),
            _dates_from_option(table, visits, dates),
        )
    if dates:
        raise InputError(f"{table.name} already contains dates.", "Omit --dates.")
    if visits:
        return partial(
            _wide_layout, table, _require_column(table, FRUIT), _dates_from_headers(table, visits)
        )
    if fruit_columns := find_fruit_columns(table):
        return partial(_cluster_layout, table, fruit_columns)
    return partial(_long_layout, table, _require_column(table, DIAMETER))


def _cluster_layout(table: Table, columns: Sequence[str], row: TableRow) -> Iterator[_SizeColumn]:
    """Yield the columns fl1 to flN of the layout with a row for each cluster and visit."""
    day = _get_row_date(table, row)
    for column in columns:
        yield _SizeColumn(column, normalize_fruit_name(column), day)


def _long_layout(table: Table, diameter: str, row: TableRow) -> Iterator[_SizeColumn]:
    """Yield the size column of the layout with a row for each fruitlet and visit."""
    fruit = table.column(FRUIT)
    yield _SizeColumn(
        diameter, normalize_fruit_name(row.name(fruit)) if fruit else "", _get_row_date(table, row)
    )


def _wide_layout(
    table: Table, fruit: str, days: Mapping[str, DateCell], row: TableRow
) -> Iterator[_SizeColumn]:
    """Yield the size columns of the layout with a row for each fruitlet."""
    states, certainties = _columns_with_prefix(table, STATE), _columns_with_prefix(table, CERTAINTY)
    name = normalize_fruit_name(row.name(fruit))
    if not name:
        raise InputError(f"{row.location}: the fruit has no name.")
    for column, day in days.items():
        state = states.get(day.text)
        if not states or (state and row.cells[state]):
            yield _SizeColumn(column, name, day, state, certainties.get(day.text))


def _columns_with_prefix(table: Table, prefix: str) -> dict[str, str]:
    """Return the columns with a prefix, keyed by the visit that follows the prefix."""
    names = (name for name in table.columns if name.startswith(prefix))
    return {name.removeprefix(prefix): name for name in names}


def _parse_size(row: TableRow, column: _SizeColumn) -> tuple[SizeCell, float]:
    """Return the content of a size cell, and the certainty of its match from 0 to 1."""
    size = parse_size_cell(row.cells[column.name], row.cell_location(column.name))
    if column.state:
        size = apply_state(size, row.cells[column.state], row.cell_location(column.state))
    if column.certainty and row.cells[column.certainty]:
        return size, parse_confidence(
            row.cells[column.certainty], row.cell_location(column.certainty)
        )
    return size, 1.0


def _make_cell(
    row: TableRow,
    tree: TreeRef,
    cluster: int,
    column: _SizeColumn,
    size: SizeCell,
    certainty: float,
) -> CaliperCell:
    location, text = row.cell_location(column.name), row.cells[column.name]
    by_camera = row.cells.get(MEASURED_BY, "") == SizeSource.CAMERA
    source = SizeSource.CAMERA if by_camera else SizeSource.CALIPERS
    return CaliperCell(
        location, tree, cluster, column.fruit, column.day, text, size, source, certainty
    )


def _get_row_date(table: Table, row: TableRow) -> DateCell:
    """Return a row's date from the date column, or else from the sheet title."""
    column = table.column(DATE)
    if column is not None:
        return _make_date_cell(table, row.cells[column], row.cell_location(column))
    if table.sheet.title is not None and is_date_like(table.sheet.title):
        return DateCell(table.sheet.title, table.name)
    raise _make_missing_column_error(table, DATE)


def _dates_from_headers(table: Table, visits: Mapping[str, str]) -> dict[str, DateCell]:
    if number := next((name for visit, name in visits.items() if is_visit_number(visit)), None):
        raise InputError(
            f"{table.name}: column {number} has a visit number, but others have dates."
        )
    return {
        column: _make_date_cell(table, visit, table.heading_location(column))
        for visit, column in visits.items()
    }


def _make_date_cell(table: Table, text: str, location: str) -> DateCell:
    return DateCell(text, location, typed=text not in table.sheet.real_dates)


def _dates_from_option(
    table: Table, visits: Mapping[str, str], dates: Sequence[date]
) -> dict[str, DateCell]:
    columns = [visits[number] for number in sorted(visits, key=int)]
    used = [column for column in columns if any(row.cells[column] for row in table.rows)]
    if not dates:
        raise InputError(
            f"{table.name} numbers its visits ({', '.join(columns)}), but their dates are missing.",
            "Specify them with --dates 2026-05-21,2026-05-25 and so on.",
        )
    if list(dates) != sorted(set(dates)):
        raise InputError(f"The dates {', '.join(map(str, dates))} are not in order.")
    if len(dates) not in (len(used), len(columns)):
        raise InputError(
            f"{table.name} has sizes for {format_count(len(used), 'visit')}, but --dates lists"
            f" {len(dates)}."
        )
    named = columns if len(dates) == len(columns) else used
    return {
        column: DateCell(day.isoformat(), "--dates")
        for column, day in zip(named, dates, strict=True)
    }


def _require_column(table: Table, names: Sequence[str]) -> str:
    found = table.column(names)
    if found is None:
        raise _make_missing_column_error(table, names)
    return found


def _make_missing_column_error(table: Table, names: Sequence[str]) -> InputError:
    return InputError(f"{table.name}: the column {names[0]} is missing.", LAYOUTS_HINT)
