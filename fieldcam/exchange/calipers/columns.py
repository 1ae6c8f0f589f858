"""By which headings the columns of a caliper table are known."""

import re
from collections.abc import Sequence

from fieldcam.errors import InputError
from fieldcam.exchange.tables.dates import is_date_like
from fieldcam.exchange.tables.headings import UNITS, Table, find_table
from fieldcam.exchange.tables.sheets import Sheet, parse_whole_number

CLUSTER = ("cluster", "tag", "tag_id", "cluster_id", "spur", "spur_id")
FRUIT = ("fruit", "fruitlet", "fruit_id", "fruitlet_id")
DATE = ("date", "day", "visit_date", "measurement_date", "date_measured", "timestamp")
DIAMETER = ("diameter_mm", "diameter", "diam_mm", "diam", "size_mm", "size")
DIAM, STATE, CERTAINTY, MEASURED_BY, FLAGS_COLUMN = (
    "diam.",
    "state.",
    "sure.",
    "measured_by",
    "doubt",
)
_WIDE = re.compile(r"(?:diam(?:eter)?|size|visit_?\d*)(?:_mm)?[._-]?(.+)")
_FRUIT_COLUMN = re.compile(r"fl[._-]?\d{1,9}", re.ASCII)
_OTHER_UNIT = re.compile(rf"_({'|'.join(UNITS)})$")
LAYOUTS_HINT = (
    "Supported layouts: date,cluster,fruit,diameter_mm;"
    " tree,cluster,fruit,diam.2026-05-21 and so on; the same with diam.1 and so on, plus"
    " --dates; or tag,fl1,fl2 and so on, with one sheet per date."
)


def find_caliper_table(sheet: Sheet) -> Table | None:
    """Return a sheet's caliper table, or None if it has no matching header.

    Raises:
        InputError: If the sizes are in a unit other than millimeters.
    """
    table = find_table(sheet, _is_heading)
    if table is not None:
        _reject_other_units(table)
    return table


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
    """Return the columns fl1, fl2 and so on."""
    found = [name for name in table.columns if _FRUIT_COLUMN.fullmatch(name)]
    for name in found:
        table.check_unique(name)
    return found


def is_known_column(name: str) -> bool:
    """Return True if fieldcam reads clusters, fruitlets, dates, sizes or states from a column."""
    is_exported = name.startswith((STATE, CERTAINTY)) or name in (MEASURED_BY, FLAGS_COLUMN)
    return name in (*CLUSTER, *FRUIT, *DATE) or _is_size_column(name) or is_exported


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
    base = _OTHER_UNIT.sub("", name)
    return (
        base in DIAMETER
        or _parse_visit_label(base) is not None
        or bool(_FRUIT_COLUMN.fullmatch(base))
    )


def _parse_visit_label(name: str) -> str | None:
    if name in DIAMETER:
        return None
    match = _WIDE.fullmatch(name)
    visit = match[1] if match else name
    return visit if is_date_like(visit) or (match and is_visit_number(visit)) else None


def _reject_other_units(table: Table) -> None:
    for name in table.columns:
        unit = _OTHER_UNIT.search(name)
        if unit is not None and _is_size_column(name):
            raise InputError(
                f"{table.name}: column {name} appears to be in {UNITS[unit[1]]}.",
                "fieldcam needs millimeters, in a column named diameter_mm.",
            )
