"""Recognition of a caliper table's layout and columns, and parsing of its cells.

The layouts have one row per measurement (long), per fruitlet (wide), or per cluster and visit (the
paper's authors). The database export of the Field Book app is a long table with a trait column.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date
from functools import lru_cache, partial
from itertools import pairwise, zip_longest

from fieldcam._util.text import format_count
from fieldcam.errors import InputError, MissingDatesError
from fieldcam.formats.spreadsheets.cells import (
    DECIMAL,
    FALLEN,
    FOOTNOTE,
    NOT_MEASURED,
    PLACEHOLDERS,
    SizeCell,
    parse_size_cell,
)
from fieldcam.formats.spreadsheets.dates import DateCell, is_date_like
from fieldcam.formats.spreadsheets.exports import (
    STATE,
    StateColumns,
    find_long_columns,
    find_wide_columns,
    is_exported,
)
from fieldcam.formats.spreadsheets.forms import is_circumstance, is_person, is_visit_date
from fieldcam.formats.spreadsheets.headers import (
    REPLICATE,
    ROW,
    TREE,
    UNITS,
    FillRule,
    HeadedTable,
    TableRow,
    TreeRef,
    build_table,
    column_names,
    fill_down,
    find_table,
    guess_table,
    parse_tree,
)
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY, names_camera, parse_instrument
from fieldcam.formats.spreadsheets.ledger import (
    FRUIT_NUMBERS,
    IGNORE,
    LATERAL,
    SUMMARY,
    Roles,
    name_column,
)
from fieldcam.formats.spreadsheets.sheets import (
    MAX_QUOTED_CHARS,
    Address,
    Problems,
    Sheet,
    normalize_label,
    parse_whole_number,
)
from fieldcam.formats.spreadsheets.trees import find_readable_settings, name_trial_columns
from fieldcam.types import SizeSource, normalize_fruit_name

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
_FRUIT_COLUMN = re.compile(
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
_TREE_TITLE = re.compile(r"tree\W*(\d+)\W*", re.IGNORECASE)
_TREE_AND_CLUSTER = re.compile(r"(?:t|tree) ?(\d+)[ ,./_-]*(c[a-z]* ?\d+)", re.IGNORECASE)
_CLUSTER_PREFIX = re.compile(r"^(?:c|cl|cluster|spur|tag)?[ #.-]*", re.IGNORECASE)
_TRAIT, _TRAIT_VALUE = ("trait", "observation_variable_name"), "value"
_OTHER_UNIT = re.compile(rf"_({'|'.join(UNITS)})$")
MAX_HEADING_CHARS = 100
LAYOUTS_HINT = (
    "Supported layouts: date,cluster,fruit,diameter_mm;"
    " tree,cluster,fruit,diam.2026-05-21 and so on; the same with diam.1 and so on;"
    " or tag,fl1,fl2 (or king,L1,L2) and so on, with a date column or one sheet per"
    ' date. If your headings differ, say what they mean, as in --role "column B=cluster".'
)


def find_any_table(sheet: Sheet) -> HeadedTable:
    """Return a nonempty sheet's table as it is written, even if its headings are unknown."""
    return find_table(sheet, _is_heading) or guess_table(sheet)


def find_caliper_table(sheet: Sheet, roles: Roles) -> HeadedTable | None:
    """Return a nonempty sheet's caliper table, or None if it has no matching header.

    A column's role replaces its heading, and a sheet's role replaces the date in its title.
    """
    day = roles.get(f"sheet {sheet.title}") or _find_date(sheet.title or "") or ""
    table = find_any_table(replace(sheet, day=day))
    width = max(len(row.cells) for row in sheet.rows) if roles else 0
    given = {k: role for k in range(width) if (role := roles.get(*name_column(table, k)))}
    names = [*_hide_side_table(table.names), *[""] * (max(given, default=0) + 1 - len(table.names))]
    if DATE[0] in given.values():
        names = ["" if name == DATE[0] else name for name in names]
    for index, role in given.items():
        special = {IGNORE: "", LATERAL: f"{LATERAL}{100 + index}"}
        names[index] = special.get(role, column_names([role])[0])
    names = _name_instrument_column(table, _name_date_column(table, names))
    if is_field_book(table):  # Its `rep` numbers the repeated observations of a trait.
        names = ["number" if name == "rep" else name for name in names]
    else:
        names = name_trial_columns(table, names)
    if tuple(names) != table.names:
        table = build_table(table.sheet, table.header.start, len(table.header), names)
    if not _is_heading(table.names):
        return None
    if is_field_book(table):
        table = _add_trait_columns(table, _require_column(table, _TRAIT))
    # Only named fruitlets reveal a title that was not understood, by occurring twice on one date.
    if not has_dates(table) and (table.column(FRUIT) or find_fruit_columns(table)):
        table = _add_title_column(table, DATE, _find_date)
    return _add_title_column(_split_cluster_labels(table), TREE, _find_tree)


def _name_date_column(table: HeadedTable, names: list[str]) -> list[str]:
    """Rename the first column such as "Date of measurement" to `date`, unless there is one."""
    if DATE[0] in names:
        return names
    for index, name in enumerate(names):
        if is_visit_date(name) and any(is_date_like(row.cells.get(name, "")) for row in table.rows):
            return [*names[:index], DATE[0], *names[index + 1 :]]
    return names


def _name_instrument_column(table: HeadedTable, names: list[str]) -> list[str]:
    """Rename the first column that names a camera to `measured_by`, which may have had people."""
    for index, name in enumerate(names):
        if names_camera(name, (row.cells.get(name, "") for row in table.rows)):
            others = ["observer" if other == MEASURED_BY else other for other in names]
            return [*others[:index], MEASURED_BY, *others[index + 1 :]]
    return names


def _hide_side_table(names: Sequence[str]) -> Sequence[str]:
    """Blank the headings of a list of trees beside the table, which leaves it to the ledger."""
    for gap in (index for index, name in enumerate(names) if not name):
        own = names[:gap]
        beside = names[gap:]
        if set(TREE).intersection(own, beside) and not any(map(_is_size_column, beside)):
            return [*own, *[""] * len(beside)]
    return names


def _add_trait_columns(table: HeadedTable, trait: str) -> HeadedTable:
    """Convert a Field Book table, which has a row for each trait, to the long layout.

    A trait is either the diameter, or a fruitlet such as "king" if each entry is a cluster.
    """
    traits = dict.fromkeys(row.cells[trait] for row in table.rows)
    sizes = [name for name in map(_name_trait, traits) if _is_size_column(name)]
    if not sizes:
        raise InputError(
            f"{table.name} has no trait for the fruitlet diameter.", "Name that trait diameter."
        )
    if other := next(filter(_OTHER_UNIT.search, sizes), None):
        raise InputError(f"{table.name}: the trait {other} is not in mm.", "Convert it to mm.")
    renamed = {DIAMETER[0]: _TRAIT_VALUE}
    if table.column(FRUIT) is None and all(map(_FRUIT_COLUMN.fullmatch, sizes)):
        renamed[FRUIT[0]] = trait
    columns = table.columns | {new: table.columns[old] for new, old in renamed.items()}
    rows = (
        replace(
            row, columns=columns, cells=row.cells | {k: row.cells[v] for k, v in renamed.items()}
        )
        for row in table.rows
    )
    return replace(table, columns=columns, rows=tuple(rows))


def _add_title_column(
    table: HeadedTable, names: Sequence[str], parse: Callable[[str], str | None]
) -> HeadedTable:
    """Turn rows that only say "Tree 2" or "May 19" into a column, unless the table has it.

    `parse` returns the value in a title, or None if the text is no such title.
    """
    if table.column(names):
        return table
    # The bar keeps the numbers in several cells from looking like a date.
    texts = ("|".join(filter(None, row.cells.values())) for row in table.rows)
    titles = [parse(text[:MAX_HEADING_CHARS]) for text in texts]
    if not any(titles):
        return table
    above = (parse(text[:MAX_HEADING_CHARS]) for text in reversed(table.titles))
    columns = table.columns | {names[0]: 0}
    rows = []
    value = next(filter(None, above), "")
    for row, title in zip(table.rows, titles, strict=True):
        if title:
            value = title
        else:
            rows.append(replace(row, columns=columns, cells=row.cells | {names[0]: value}))
    return replace(table, columns=columns, rows=tuple(rows))


def name_fruit_by_row(table: HeadedTable) -> HeadedTable:
    """Name each fruitlet after its row, if a table with a column for each visit has no names."""
    if table.column(FRUIT) or not visit_columns(table):
        return table
    columns = table.columns | {FRUIT[0]: table.columns[_require_column(table, CLUSTER)]}
    rows = []
    for row in table.rows:
        rows.append(replace(row, columns=columns, cells=row.cells | {FRUIT[0]: str(row.number)}))
    return replace(table, columns=columns, rows=tuple(rows))


def _find_tree(title: str) -> str | None:
    return match[1] if (match := _TREE_TITLE.fullmatch(title)) else None


def _split_cluster_labels(table: HeadedTable) -> HeadedTable:
    """Split labels such as T2-C14 into a tree and a cluster, if the table has no tree column."""
    if table.column(TREE) or (cluster := table.column(CLUSTER)) is None:
        return table
    labels = [_TREE_AND_CLUSTER.fullmatch(row.cells[cluster]) for row in table.rows]
    if not any(labels):
        return table
    columns = table.columns | {TREE[0]: table.columns[cluster]}
    rows = []
    for row, label in zip(table.rows, labels, strict=True):
        parts = {TREE[0]: label[1], cluster: label[2]} if label else {TREE[0]: ""}
        rows.append(replace(row, columns=columns, cells=row.cells | parts))
    return replace(table, columns=columns, rows=tuple(rows))


def _name_trait(text: str) -> str:
    return re.sub(r"^fruit(?:let)?_(?=diam|size)", "", column_names([text])[0])


def get_other_trait(row: TableRow) -> str | None:
    """Return the trait of a Field Book row, unless it is a fruitlet's diameter."""
    trait = next(filter(None, map(row.cells.get, _TRAIT)), None)
    is_other = trait and _TRAIT_VALUE in row.cells and not _is_size_column(_name_trait(trait))
    return trait if is_other else None


def find_summary_rows(table: HeadedTable, labels: Set[int]) -> set[int]:
    """Return the numbers of the rows that are labeled as a total, an average or the like.

    `labels` has the indices of the other columns in which such a label may stand, beside numbers
    of clusters and fruitlets. A tree called Max differs from one in that it has several rows.
    """
    summaries = {row.number for row in table.rows if _has_summary_key(row)}
    keyed = {row.number for row in table.rows if _get_keys(row)} - summaries
    rows = [row for row in table.sheet.rows if row.number in keyed]
    for index in labels:
        texts = ["".join(row.cells[index : index + 1]) for row in rows]
        # Merged cells continue a name, too. A margin has no names.
        continued = ("",) if table.names[index] else ()
        names = {text for text, below in pairwise(texts) if below == text or below in continued}
        names |= {text for text, count in Counter(texts).items() if count > len(texts) / 4}
        summaries |= {
            row.number
            for row, text in zip(rows, texts, strict=True)
            if SUMMARY.search(text) and text.upper() != "SE" and text not in names
        }
    return summaries


def _get_keys(row: TableRow) -> str:
    return " ".join(filter(None, map(row.cells.get, (*CLUSTER, *FRUIT))))


def _has_summary_key(row: TableRow) -> bool:
    """Return whether a row has a label such as "Average" instead of a cluster or fruitlet."""
    is_southeast = any(row.cells.get(header, "").upper() == "SE" for header in FRUIT)
    label = _get_keys(row) or " ".join(row.cells.values())
    return not is_southeast and SUMMARY.search(label) is not None


def is_stray_row(table: HeadedTable, row: TableRow) -> bool:
    """Return whether a row is about no fruitlet, like a note or a total without a label."""
    cluster, fruit = (
        row.cells.get(table.column(headers) or "", "") for headers in (CLUSTER, FRUIT)
    )
    if _parse_cluster(cluster) is not None or len(fruit.split()) == 1:
        return False
    if not (cluster or fruit) and table.column(FRUIT) and visit_columns(table):
        return True
    texts = (text for name, text in row.cells.items() if _is_size_column(name))
    known = FALLEN | NOT_MEASURED | PLACEHOLDERS.keys() - {""}
    has_entry = any(DECIMAL.fullmatch(text) or text.lower() in known for text in texts)
    # A row with only a tree or a date passes it on to the rows below.
    labels = [row.cells.get(table.column(headers) or "", "") for headers in (ROW, TREE, DATE)]
    is_label = any(is_date_like(label) or 0 < len(label.split()) <= 2 for label in labels)
    return not has_entry and (bool(cluster or fruit) or not is_label)


def _parse_cluster(text: str) -> int | None:
    return parse_whole_number(_CLUSTER_PREFIX.sub("", text) if text[:1] not in "-." else text)


def list_label_columns(table: HeadedTable) -> list[str]:
    """Return the columns that say whose size a row holds, and how it was measured."""
    keys = (REPLICATE, ROW, TREE, CLUSTER, FRUIT, _TRAIT, () if visit_columns(table) else DATE)
    exported = (name for name in table.columns if is_exported(name))
    return [*filter(None, map(table.column, keys)), *find_readable_settings(table), *exported]


def list_size_columns(table: HeadedTable) -> list[str]:
    """Return the columns that hold sizes, or are waiting for those of a later visit."""
    single = [name for name in table.columns if _OTHER_UNIT.sub("", name) in DIAMETER]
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
    return _TRAIT_VALUE in table.columns and table.column(_TRAIT) is not None


def visit_columns(table: HeadedTable) -> dict[str, str]:
    """Return the size columns, keyed by their visit's date or number."""
    found: dict[str, str] = {}
    for name in table.columns:
        if (visit := _parse_visit_label(_OTHER_UNIT.sub("", name))) is not None:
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
    found = [name for name in table.columns if _FRUIT_COLUMN.fullmatch(_OTHER_UNIT.sub("", name))]
    for name in found:
        table.check_unique(name)
    return found


def is_known_column(name: str) -> bool:
    """Return True if fieldcam reads clusters, fruitlets, dates, sizes or states from a column."""
    return name in (*CLUSTER, *FRUIT, *DATE, *_TRAIT) or _is_size_column(name) or is_exported(name)


def _is_heading(names: Sequence[str]) -> bool:
    """Accept a header with any two caliper columns, so that a missing one can be reported."""
    kinds = (
        any(name in CLUSTER for name in names),
        any(name in FRUIT for name in names),
        any(name in DATE or is_visit_date(name) for name in names),
        any(map(_is_size_column, names)),
    )
    return sum(kinds) >= 2


@lru_cache(maxsize=1024)
def _is_size_column(name: str) -> bool:
    """Return whether a heading names a column of diameters, in any unit."""
    base = _OTHER_UNIT.sub("", name)
    return (
        base in DIAMETER
        or _parse_visit_label(base) is not None
        or bool(_FRUIT_COLUMN.fullmatch(base))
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
    return _find_date(name) or (ordinal[1] if ordinal else None)


def _find_date(heading: str) -> str | None:
    """Return the date in a heading such as "visit 3 (5/26)", or None if it says anything else."""
    rest = _REMARK.sub(" ", heading.lower().replace("_", " ")).strip(" -:,")
    return next(filter(is_date_like, (heading, rest)), None)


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
    cluster = _require_column(table, CLUSTER)
    problems.add(*table.bad_rows)
    rows, merged = _fill_rows(table, cluster)
    if _may_hide_fruit_names(table) and roles.get(FRUIT_NUMBERS) != IGNORE:
        raise InputError(
            f"{table.name}: the column {FRUIT[0]} is missing.",
            'Name it, as in --role "column C=fruit". If the fruitlets have no numbers, add'
            f' --role "{FRUIT_NUMBERS}={IGNORE}".',
        )
    columns_of = _detect_layout(table, dates)
    sheet_tree = _find_tree(table.sheet.title or "")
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
            tag = _parse_cluster(row.cells[cluster])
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


def has_dates(table: HeadedTable) -> bool:
    """Return whether a table has dates in a column, its headers or its sheet title."""
    return bool(table.sheet.day or visit_columns(table) or table.column(DATE))


def _fill_rows(table: HeadedTable, cluster: str) -> tuple[list[TableRow], str]:
    """Fill empty row, tree, cluster and date cells from above; return rows and a note."""
    whole = [*filter(None, map(table.column, (REPLICATE, ROW, TREE))), cluster]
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
    return partial(_long_layout, table, _require_column(table, columns), find_long_columns(table))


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
    has_states = any(name.startswith(STATE) for name in table.columns)
    name = normalize_fruit_name(row.name(fruit)) if fruit else ""
    has_entries = any(row.cells[column] for column in days)
    if fruit and not name and has_entries:
        raise InputError(f"{row.location}: the fruit has no name.")
    for column, day in days.items():
        others = find_wide_columns(table, day.text)
        if (name or has_entries) and (not has_states or row.cells.get(others.state or "")):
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
    if size.diameter_mm is not None and (unit := _OTHER_UNIT.search(column.name)):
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
    raise _make_missing_column_error(table, DATE)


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


def _require_column(table: HeadedTable, names: Sequence[str]) -> str:
    """Return the first of these column names that the table has, or raise InputError."""
    found = table.column(names)
    if found is None:
        raise _make_missing_column_error(table, names)
    return found


def _make_missing_column_error(table: HeadedTable, names: Sequence[str]) -> InputError:
    return InputError(f"{table.name}: the column {names[0]} is missing.", LAYOUTS_HINT)
