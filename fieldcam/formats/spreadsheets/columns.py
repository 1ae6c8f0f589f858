"""What the headings of a caliper table mean: which columns hold labels, dates and sizes."""

import re
from collections.abc import Sequence
from functools import lru_cache

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.cells import DECIMAL
from fieldcam.formats.spreadsheets.dates import is_date_like
from fieldcam.formats.spreadsheets.exports import is_exported
from fieldcam.formats.spreadsheets.forms import is_circumstance, is_person, is_visit_date
from fieldcam.formats.spreadsheets.headers import (
    PLOT,
    REPLICATE,
    ROW,
    TREATMENT_DETAIL,
    TREE,
    UNITS,
    HeadedTable,
    column_names,
)
from fieldcam.formats.spreadsheets.sheets import parse_whole_number
from fieldcam.formats.spreadsheets.trees import find_readable_settings

CLUSTER = (
    "cluster",
    "tag",
    "tag_id",
    "cluster_id",
    "spur",
    "spur_id",
    "cluster_tag",
    "apriltag",
    "april_tag",
)
TAG = tuple(name for name in CLUSTER if "tag" in name)
FRUIT = ("fruit", "fruitlet", "fruit_id", "fruitlet_id", "apple")
DATE = ("date", "day", "timestamp", "observation_time_stamp")
"""In order of preference. `_name_date_column` gives the first name to other headings."""
DIAMETER = ("diameter_mm", "diameter", "diam_mm", "diam", "size_mm", "size")

_WIDE = re.compile(r"(?:diam(?:eter)?|size|visit_?\d*)(?:_mm)?[._-]?(.+)")
FRUIT_COLUMN = re.compile(
    r"(?:f|fl|fruit|fruitlet|l|lat|lateral|side)[._-]{0,2}\d{1,9}|k(?:ing)?_?(?:f|fruit|fruitlet)?",
    re.ASCII,
)
_REMARK = re.compile(
    r"[()]|\b[ap]\.?m\b\.?$|\b(?:diam(?:eter)?|sizes?|mm|measured|measurement|reading|on)\b\.?"
    r"|\b(?:visit|week) ?#?\d\b(?![-./]\d)"
    r"|\b\d(?:st|nd|rd|th) (?=visit|measurement|reading)(?:visit)?"
)
"""What may accompany the date in a size column's heading, such as "size" or "visit 3"."""
_ORDINAL_VISIT = re.compile(r"(\d)(?:st|nd|rd|th)_(?:visit|measurement|reading)")
TRAIT, TRAIT_VALUE = ("trait", "observation_variable_name"), "value"
OTHER_UNIT = re.compile(rf"_({'|'.join(UNITS)})$")
MAX_HEADING_CHARS = 100
LAYOUTS_HINT = (
    "Supported layouts: date,cluster,fruit,diameter_mm;"
    " tree,cluster,fruit,diam.2026-05-21 and so on; the same with diam.1 and so on;"
    " or tag,fl1,fl2 (or king,L1,L2) and so on, with a date column or one sheet per"
    ' date. If your headings differ, say what they mean, as in --role "column B=cluster".'
)


def name_trait(text: str) -> str:
    """Return the column name that a Field Book trait stands for."""
    return re.sub(r"^fruit(?:let)?_(?=diam|size)", "", column_names([text])[0])


def list_label_columns(table: HeadedTable) -> list[str]:
    """Return the columns that say whose size a row holds, and how it was measured."""
    keys = (REPLICATE, ROW, PLOT, TREE, CLUSTER, FRUIT, TRAIT, () if visit_columns(table) else DATE)
    exported = (name for name in table.columns if is_exported(name))
    details = (name for name in table.columns if name.startswith(TREATMENT_DETAIL))
    return [
        *details,
        *filter(None, map(table.column, keys)),
        *find_readable_settings(table),
        *exported,
    ]


def list_size_columns(table: HeadedTable) -> list[str]:
    """Return the columns that hold sizes, or are waiting for those of a later visit."""
    single = [name for name in table.columns if OTHER_UNIT.sub("", name) in DIAMETER]
    return [*visit_columns(table).values()] or find_fruit_columns(table) or single


def describes_visit(table: HeadedTable, index: int) -> bool:
    """Return whether a column says who measured, or where, when or in which weather."""
    name = table.names[index]
    if is_person(name):  # "Observer 2" may also be the heading of a second measurement.
        texts = (row.cells[name] for row in table.rows)
        return not any(DECIMAL.fullmatch(text) and not text.isdigit() for text in texts)
    return is_circumstance(name, table.names)


def is_field_book(table: HeadedTable) -> bool:
    """Return whether a table is the database export of the Field Book app."""
    return TRAIT_VALUE in table.columns and table.column(TRAIT) is not None


def visit_columns(table: HeadedTable) -> dict[str, str]:
    """Return the size columns, keyed by their visit's date or number."""
    found: dict[str, str] = {}
    for name in table.columns:
        if (visit := _parse_visit_label(OTHER_UNIT.sub("", name))) is not None:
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


def find_fruit_columns(table: HeadedTable) -> list[str]:
    """Return the columns that each hold one fruitlet of a cluster, such as fl1, or king and L1."""
    found = [name for name in table.columns if FRUIT_COLUMN.fullmatch(OTHER_UNIT.sub("", name))]
    for name in found:
        table.check_unique(name)
    return found


def is_known_column(name: str) -> bool:
    """Return True if fieldcam reads clusters, fruitlets, dates, sizes or states from a column."""
    return name in (*CLUSTER, *FRUIT, *DATE, *TRAIT) or is_size_column(name) or is_exported(name)


def is_heading(names: Sequence[str]) -> bool:
    """Accept a header with any two caliper columns, so that a missing one can be reported."""
    kinds = (
        any(name in CLUSTER for name in names),
        any(name in FRUIT for name in names),
        any(name in DATE or is_visit_date(name) for name in names),
        any(map(is_size_column, names)),
    )
    return sum(kinds) >= 2


@lru_cache(maxsize=1024)
def is_size_column(name: str) -> bool:
    """Return whether a heading names a column of diameters, in any unit."""
    base = OTHER_UNIT.sub("", name)
    return (
        base in DIAMETER
        or _parse_visit_label(base) is not None
        or bool(FRUIT_COLUMN.fullmatch(base))
    )


@lru_cache(maxsize=1024)
def _parse_visit_label(name: str) -> str | None:
    """Return the date or visit number in a size column's name, or None if it has none."""
    if name in DIAMETER or len(name) > MAX_HEADING_CHARS:
        return None
    match = _WIDE.fullmatch(name)
    visit = match[1] if match else name
    if is_date_like(visit) or (match and is_visit_number(visit)):
        return visit
    ordinal = _ORDINAL_VISIT.fullmatch(name)
    return find_date(name) or (ordinal[1] if ordinal else None)


def find_date(heading: str) -> str | None:
    """Return the date in a heading such as "visit 3 (5/26)", or None if it says anything else."""
    rest = _REMARK.sub(" ", heading.lower().replace("_", " ")).strip(" -:,")
    return next(filter(is_date_like, (heading, rest)), None)


def has_dates(table: HeadedTable) -> bool:
    """Return whether a table has dates in a column, its headers or its sheet title."""
    return bool(table.sheet.day or visit_columns(table) or table.column(DATE))


def require_column(table: HeadedTable, names: Sequence[str]) -> str:
    """Return the first of these column names that the table has, or raise InputError."""
    found = table.column(names)
    if found is None:
        raise make_missing_column_error(table, names)
    return found


def make_missing_column_error(table: HeadedTable, names: Sequence[str]) -> InputError:
    """Return the error for a table that has none of some columns."""
    return InputError(f"{table.name}: the column {names[0]} is missing.", LAYOUTS_HINT)
