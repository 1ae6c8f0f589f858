"""Finding the caliper table of a sheet, and giving its columns and titles their usual names."""

import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.columns import (
    CLUSTER,
    DATE,
    DIAMETER,
    FRUIT,
    FRUIT_COLUMN,
    MAX_HEADING_CHARS,
    OTHER_UNIT,
    TRAIT,
    TRAIT_VALUE,
    find_date,
    find_fruit_columns,
    has_dates,
    is_field_book,
    is_heading,
    is_size_column,
    name_trait,
    require_column,
    visit_columns,
)
from fieldcam.formats.spreadsheets.dates import is_date_like
from fieldcam.formats.spreadsheets.forms import is_visit_date
from fieldcam.formats.spreadsheets.headers import (
    TREE,
    HeadedTable,
    build_table,
    column_names,
    find_table,
    guess_table,
)
from fieldcam.formats.spreadsheets.instruments import MEASURED_BY, names_camera
from fieldcam.formats.spreadsheets.ledger import IGNORE, LATERAL, Roles, name_column
from fieldcam.formats.spreadsheets.sheets import Sheet
from fieldcam.formats.spreadsheets.trials import join_rates, name_trial_columns

_TREE_TITLE = re.compile(r"tree\W*(\d+)\W*", re.IGNORECASE)
_TREE_AND_CLUSTER = re.compile(r"(?:t|tree) ?(\d+)[ ,./_-]*(c[a-z]* ?\d+)", re.IGNORECASE)


def find_any_table(sheet: Sheet) -> HeadedTable:
    """Return a nonempty sheet's table as it is written, even if its headings are unknown."""
    return find_table(sheet, is_heading) or guess_table(sheet)


def find_caliper_table(sheet: Sheet, roles: Roles) -> HeadedTable | None:
    """Return a nonempty sheet's caliper table, or None if it has no matching header.

    A column's role replaces its heading, and a sheet's role replaces the date in its title.
    """
    day = roles.get(f"sheet {sheet.title}") or find_date(sheet.title or "") or ""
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
    if not is_heading(table.names):
        return None
    table = join_rates(table)
    if is_field_book(table):
        table = _add_trait_columns(table, require_column(table, TRAIT))
    # Only named fruitlets reveal a title that was not understood, by occurring twice on one date.
    if not has_dates(table) and (table.column(FRUIT) or find_fruit_columns(table)):
        table = _add_title_column(table, DATE, find_date)
    return _add_title_column(_split_cluster_labels(table), TREE, find_tree)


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
        if set(TREE).intersection(own, beside) and not any(map(is_size_column, beside)):
            return [*own, *[""] * len(beside)]
    return names


def _add_trait_columns(table: HeadedTable, trait: str) -> HeadedTable:
    """Convert a Field Book table, which has a row for each trait, to the long layout.

    A trait is either the diameter, or a fruitlet such as "king" if each entry is a cluster.
    """
    traits = dict.fromkeys(row.cells[trait] for row in table.rows)
    sizes = [name for name in map(name_trait, traits) if is_size_column(name)]
    if not sizes:
        raise InputError(
            f"{table.name} has no trait for the fruitlet diameter.", "Name that trait diameter."
        )
    if other := next(filter(OTHER_UNIT.search, sizes), None):
        raise InputError(f"{table.name}: the trait {other} is not in mm.", "Convert it to mm.")
    renamed = {DIAMETER[0]: TRAIT_VALUE}
    if table.column(FRUIT) is None and all(map(FRUIT_COLUMN.fullmatch, sizes)):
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
    columns = table.columns | {FRUIT[0]: table.columns[require_column(table, CLUSTER)]}
    rows = []
    for row in table.rows:
        rows.append(replace(row, columns=columns, cells=row.cells | {FRUIT[0]: str(row.number)}))
    return replace(table, columns=columns, rows=tuple(rows))


def find_tree(title: str) -> str | None:
    """Return the number in a title such as "Tree 2", or None for another text."""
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
