"""Recognition of a caliper table's layout and columns, and parsing of its cells.

The layouts have one row per measurement (long), per fruitlet (wide), or per cluster and visit (the
paper's authors). The database export of the Field Book app is a long table with a trait column.
"""

import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from enum import IntEnum
from functools import partial

from fieldcam._util.text import format_count
from fieldcam.errors import InputError, MissingDatesError
from fieldcam.io.tables.dates import DateCell, is_date_like
from fieldcam.io.tables.headers import (
    ROW,
    TREE,
    UNITS,
    FillRule,
    Table,
    TableRow,
    TreeRef,
    column_names,
    fill_down,
    find_table,
    parse_tree,
)
from fieldcam.io.tables.sheets import Problems, Sheet, normalize_label, parse_whole_number, quote
from fieldcam.types import Presence, SizeSource, normalize_fruit_name

CLUSTER = ("cluster", "tag", "tag_id", "cluster_id", "spur", "spur_id")
FRUIT = ("fruit", "fruitlet", "fruit_id", "fruitlet_id")
DATE = (
    "date",
    "day",
    "visit_date",
    "measurement_date",
    "date_measured",
    "timestamp",
    "observation_time_stamp",
)
DIAMETER = ("diameter_mm", "diameter", "diam_mm", "diam", "size_mm", "size")
DIAM, STATE, CERTAINTY, MEASURED_BY, FLAGS_COLUMN = (
    "diam.",
    "state.",
    "sure.",
    "measured_by",
    "flags",
)
_OLD_FLAGS_COLUMN = "doubt"
"""The heading of `FLAGS_COLUMN` in tables that version 0.1.0 exported."""
_WIDE = re.compile(r"(?:diam(?:eter)?|size|visit_?\d*)(?:_mm)?[._-]?(.+)")
_FRUIT_COLUMN = re.compile(
    r"(?:f|fl|fruit|fruitlet|l|lat|lateral)[._-]{0,2}\d{1,9}|k(?:ing)?_?(?:f|fruit|fruitlet)?",
    re.ASCII,
)
_SUMMARY = re.compile(
    r"(?:^|\s)(?:averages?|avg|ave|means?|median|(?:sub)?totals?|sum|count|min(?:imum)?"
    r"|max(?:imum)?|sd|s\.d|se|stdev|std|standard (?:deviation|error))\b",
    re.IGNORECASE,
)
_TRAIT, _TRAIT_VALUE = ("trait", "observation_variable_name"), "value"
_OTHER_UNIT = re.compile(rf"_({'|'.join(UNITS)})$")
LAYOUTS_HINT = (
    "Supported layouts: date,cluster,fruit,diameter_mm;"
    " tree,cluster,fruit,diam.2026-05-21 and so on; the same with diam.1 and so on;"
    " or tag,fl1,fl2 (or king,L1,L2) and so on, with a date column or one sheet per"
    " date."
)


class Placeholder(IntEnum):
    """A kind of cell that may stand for a fallen fruitlet, from least to most explicit."""

    MISSING = 0
    EMPTY = 1
    DASH = 2
    MARK = 3
    FALLEN_TEXT = 4


FALLEN = frozenset({"fallen", "fell", "dropped", "drop", "abscised", "shed", "gone", "thinned"})
NOT_MEASURED = frozenset(
    {"not_measured", "nm", "n.m.", "not_seen", "hidden", "missed", "skipped", "?"}
    | {"not_recorded", "nr", "n.r.", "unknown", "unmeasured"}
)
PLACEHOLDERS = {
    **dict.fromkeys(
        ("na", "n/a", "nan", "#n/a", "null", "none", "n.a.", "missing", "not_found"),
        Placeholder.MISSING,
    ),
    "": Placeholder.EMPTY,
    **dict.fromkeys(
        ("-", "--", "---", ".", "\N{EN DASH}", "\N{EM DASH}", "\N{MINUS SIGN}"), Placeholder.DASH
    ),
    **dict.fromkeys(("x", "xx", "\N{MULTIPLICATION SIGN}", "off"), Placeholder.MARK),
}
_DECIMAL = re.compile(r"([+-]?(?:\d+(?:[.,]\d*)?|[.,]\d+))(?:\s?mm)?", re.IGNORECASE)
_SIZE_HINT = 'Enter a diameter in mm, "fallen" or "not measured".'


@dataclass(frozen=True, slots=True)
class SizeCell:
    """The content of a size cell: a diameter, a word or a placeholder."""

    diameter_mm: float | None = None
    presence: Presence | None = None
    """The state that a word or a state column gives."""
    placeholder: Placeholder | None = None


def parse_size_cell(text: str, location: str) -> SizeCell:
    """Parse a size cell; a diameter may have a decimal point or comma.

    Raises:
        InputError: If the text is not a diameter, a known word or a placeholder. The message starts
            with `location`.
    """
    token = "_".join(text.lower().split())
    if token in PLACEHOLDERS:
        return SizeCell(placeholder=PLACEHOLDERS[token])
    if token in FALLEN:
        return SizeCell(presence=Presence.FALLEN, placeholder=Placeholder.FALLEN_TEXT)
    if token in NOT_MEASURED:
        return SizeCell(presence=Presence.NOT_SEEN)
    number = _DECIMAL.fullmatch(text)
    if number is None:
        raise InputError(f"{location}: {quote(text)} is not a diameter in mm.", _SIZE_HINT)
    diameter_mm = float(number[1].replace(",", "."))
    if diameter_mm < 0 or not math.isfinite(diameter_mm):
        raise InputError(f"{location}: {quote(text)} is not a valid diameter.", _SIZE_HINT)
    return SizeCell(diameter_mm) if diameter_mm else SizeCell(placeholder=Placeholder.MARK)


def apply_state(size: SizeCell, text: str, location: str) -> SizeCell:
    """Return a size cell combined with `text`, the fruitlet's state from a state column.

    Raise InputError, citing `location`, if the state is unknown or contradicts the size.
    """
    if text not in list(Presence):
        raise InputError(f"{location}: {text!r} is not one of {', '.join(Presence)}.")
    if (text == Presence.SIZED) != (size.diameter_mm is not None):
        raise InputError(
            f"{location}: a fruit needs a size if its state is {Presence.SIZED}, and must not"
            " have one otherwise."
        )
    return replace(size, presence=Presence(text))


def parse_confidence(text: str, location: str) -> float:
    """Parse a match confidence from 0 to 1, or raise InputError citing `location`."""
    with suppress(ValueError):
        if 0.0 <= (value := float(text)) <= 1.0:
            return value
    raise InputError(f"{location}: {text!r} is not a confidence from 0 to 1.")


def find_caliper_table(sheet: Sheet) -> Table | None:
    """Return a sheet's caliper table, or None if it has no matching header.

    Raises:
        InputError: If the sizes are in a unit other than millimeters.
    """
    table = find_table(sheet, _is_heading)
    if table is None:
        return None
    trait = table.column(_TRAIT)
    if trait is not None and _TRAIT_VALUE in table.columns:
        table = _select_size_traits(table, trait)
    _reject_other_units(table)
    return table


def _select_size_traits(table: Table, trait: str) -> Table:
    """Convert a Field Book table, which has a row for each trait, to the long layout.

    A trait is either the diameter, or a fruitlet such as "king" if each entry is a cluster.
    """
    sizes, fruit = {}, table.column(FRUIT)
    for text in dict.fromkeys(row.cells[trait] for row in table.rows):
        (name,) = column_names([text])
        if _is_size_column(size := re.sub(r"^fruit(?:let)?_(?=diam|size)", "", name)):
            sizes[text] = size
    if not sizes:
        raise InputError(
            f"{table.name} has no trait for the fruitlet diameter.", "Name that trait diameter."
        )
    _reject_other_units(replace(table, columns=dict.fromkeys(sizes.values(), 0)))
    renamed = {DIAMETER[0]: _TRAIT_VALUE}
    if fruit is None and all(map(_FRUIT_COLUMN.fullmatch, sizes.values())):
        renamed[FRUIT[0]] = trait
    columns = table.columns | {new: table.columns[old] for new, old in renamed.items()}
    rows = (
        replace(
            row, columns=columns, cells=row.cells | {k: row.cells[v] for k, v in renamed.items()}
        )
        for row in table.rows
        if row.cells[trait] in sizes
    )
    return replace(table, columns=columns, rows=tuple(rows))


def is_summary_row(row: TableRow) -> bool:
    """Return whether a row has a label such as "Average" instead of a cluster or fruitlet."""
    has_keys = any(map(row.cells.get, (*CLUSTER, *FRUIT)))
    labels = filter(None, map(row.cells.get, (*CLUSTER, *FRUIT, *ROW, *TREE, *DATE)))
    return _SUMMARY.search(" ".join(labels if has_keys else row.cells.values())) is not None


def drop_summary_rows(table: Table) -> Table:
    """Return a table without its rows of averages, totals and the like."""
    return replace(table, rows=tuple(row for row in table.rows if not is_summary_row(row)))


def visit_columns(table: Table) -> dict[str, str]:
    """Return the size columns, keyed by their visit's date or number."""
    found: dict[str, str] = {}
    for name in table.columns:
        if (visit := _parse_visit_label(name)) is not None:
            table.check_unique(name)
            if visit in found:
                raise InputError(
                    f"{table.name}: columns {found[visit]} and {name} are for the same visit."
                )
            found[visit] = name
    return found


def is_visit_number(visit: str) -> bool:
    """Return whether a visit label is a number. Five digits are a spreadsheet date instead."""
    return parse_whole_number(visit) is not None and visit.isdigit() and not is_date_like(visit)


def find_fruit_columns(table: Table) -> list[str]:
    """Return the columns that each hold one fruitlet of a cluster, such as fl1, or king and L1."""
    found = [name for name in table.columns if _FRUIT_COLUMN.fullmatch(name)]
    for name in found:
        table.check_unique(name)
    # Leaving out the king, which usually sets, would lower the crop load by a third.
    for name in (each for each in table.columns if found and each not in found):
        is_beside = table.columns[name] + 1 == table.columns[found[0]]
        sizes = [re.fullmatch(r"\d\d?[.,]\d+", row.cells[name]) for row in table.rows]
        if is_beside and not is_known_column(name) and sum(map(bool, sizes)) > len(sizes) / 2:
            raise InputError(
                f"{table.name}: the column {quote(name)} seems to hold fruitlet sizes.",
                "If it does, name it king or fruit0. Otherwise, move it to the end.",
            )
    return found


def is_known_column(name: str) -> bool:
    """Return True if fieldcam reads clusters, fruitlets, dates, sizes or states from a column."""
    exported = (MEASURED_BY, FLAGS_COLUMN, _OLD_FLAGS_COLUMN)
    is_exported = name.startswith((STATE, CERTAINTY)) or name in exported
    return name in (*CLUSTER, *FRUIT, *DATE, *_TRAIT) or _is_size_column(name) or is_exported


def _is_heading(names: Sequence[str]) -> bool:
    """Accept a header with any two caliper columns, so that a missing one can be reported."""
    kinds = (
        any(name in CLUSTER for name in names),
        any(name in FRUIT for name in names),
        any(name in DATE for name in names),
        any(map(_is_size_column, names)),
    )
    return sum(kinds) >= 2


def _is_size_column(name: str) -> bool:
    """Return whether a heading names a column of diameters, in any unit."""
    base = _OTHER_UNIT.sub("", name)
    return (
        base in DIAMETER
        or _parse_visit_label(base) is not None
        or bool(_FRUIT_COLUMN.fullmatch(base))
    )


def _parse_visit_label(name: str) -> str | None:
    """Return the date or visit number in a size column's name, or None if it has none."""
    if name in DIAMETER:
        return None
    match = _WIDE.fullmatch(name)
    visit = match[1] if match else name
    return visit if is_date_like(visit) or (match and is_visit_number(visit)) else None


def _reject_other_units(table: Table) -> None:
    """Raise InputError if a size column's heading names a unit other than millimeters."""
    for name in table.columns:
        unit = _OTHER_UNIT.search(name)
        if unit is not None and _is_size_column(name):
            raise InputError(
                f"{table.name}: column {name} appears to be in {UNITS[unit[1]]}.",
                "fieldcam needs millimeters, in a column named diameter_mm.",
            )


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
    titles = (
        f"These lines above the header were skipped: {'; '.join(table.titles)}."
        if table.titles
        else ""
    )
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
    """Fill empty row, tree, cluster and date cells from above; return rows and a note."""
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
        raise MissingDatesError(f"{table.name} already contains dates.", "Omit --dates.")
    if visits:
        # A form keeps a numbered, empty column for each visit that is still to come.
        visits = {
            visit: column
            for visit, column in visits.items()
            if not is_visit_number(visit) or any(row.cells[column] for row in table.rows)
        }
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
    """Combine a parsed size with its location, fruitlet, date and measuring instrument."""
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
    """Map each size column to the date in its header, rejecting numbered visits."""
    if number := next((name for visit, name in visits.items() if is_visit_number(visit)), None):
        raise InputError(
            f"{table.name}: column {number} has a visit number, but other columns have dates.",
            "Replace its heading with the date of that visit.",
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


def _require_column(table: Table, names: Sequence[str]) -> str:
    """Return the first of these column names that the table has, or raise InputError."""
    found = table.column(names)
    if found is None:
        raise _make_missing_column_error(table, names)
    return found


def _make_missing_column_error(table: Table, names: Sequence[str]) -> InputError:
    return InputError(f"{table.name}: the column {names[0]} is missing.", LAYOUTS_HINT)
