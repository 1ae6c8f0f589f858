"""The columns that describe a tree, in routes and caliper tables alike.

These are its treatment, its replicate, its bloom count and its trunk size.
"""

import math
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from fieldcam._util.text import fold_name, parse_decimal
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.headers import (
    REPLICATE,
    TREE,
    UNKNOWN_WORDS,
    HeadedTable,
    TableRow,
    TreeRef,
    make_tree_names,
    unify_spellings,
)
from fieldcam.formats.spreadsheets.sheets import quote
from fieldcam.types import Setting, Tree
from fieldcam.types.plausibility import SETTING_RANGES
from fieldcam.types.trunks import parse_girth_mm

_SETTINGS = {
    Setting.BLOOM_CLUSTERS_PER_TREE: re.compile(r"bloom(?:_count|_clusters)?(?:_per_tree|/tree)?"),
    Setting.TRUNK_GIRTH_MM: re.compile(r"trunk(?:_girth|_circumference|_diameter)?(?:_[cm]m|_in)?"),
}
_Place = tuple[str, str, str]
"""A treatment, a replicate and a plot."""
RowSettings = Mapping[str, Mapping[Setting, float]]
"""The numbers in each row of a table, by the row's location."""


def find_setting_columns(table: HeadedTable) -> dict[str, Setting]:
    """Return the columns whose headings name a bloom count or a trunk size."""
    return {
        name: setting
        for name in table.columns
        for setting, heading in _SETTINGS.items()
        if heading.fullmatch(name)
    }


def find_readable_settings(table: HeadedTable) -> dict[str, Setting]:
    """Return those of `find_setting_columns` that begin with a valid value and have trees.

    In a caliper table, such a column may also hold something else, such as the date of bloom.
    """
    readable = {}
    for name, setting in find_setting_columns(table).items():
        first = next(
            (row for row in table.rows if row.cells[name].lower() not in UNKNOWN_WORDS), None
        )
        if first is not None and table.column((*TREE, *REPLICATE)):
            with suppress(InputError):
                _check_not_rating(table, name)
                _parse_setting(table, first, name, setting)
                readable[name] = setting
    return readable


def read_settings(table: HeadedTable, columns: Mapping[str, Setting]) -> RowSettings:
    """Read some columns of bloom counts and trunk sizes, or raise InputError."""
    settings: dict[str, dict[Setting, float]] = {}
    for name, setting in columns.items():
        table.check_unique(name)
        _check_not_rating(table, name)
        for row in table.rows:
            if row.cells[name].lower() not in UNKNOWN_WORDS:
                value = _parse_setting(table, row, name, setting)
                settings.setdefault(row.location, {})[setting] = value
    return settings


def _check_not_rating(table: HeadedTable, column: str) -> None:
    """Raise InputError if a plain `bloom` column has only numbers as small as a rating's."""
    if column != "bloom":
        return
    values = []
    for text in {row.cells[column] for row in table.rows}:
        with suppress(InputError):
            values.append(parse_decimal(text))
    if values and max(values) < SETTING_RANGES[Setting.BLOOM_CLUSTERS_PER_TREE].low:
        raise InputError(
            f"In {table.name}, no bloom is above {max(values):g}, so it may be a rating.",
            "Name the column `bloom count` or `bloom rating`.",
        )


def _parse_setting(table: HeadedTable, row: TableRow, column: str, setting: Setting) -> float:
    text = row.cells[column]
    try:
        if setting is Setting.BLOOM_CLUSTERS_PER_TREE:
            if not 0 < (count := parse_decimal(text)) < math.inf:
                raise InputError(f"{quote(text)} is not a bloom count.")
            return count
        header = (table.sheet.rows[k].cells[row.columns[column] :][:1] for k in table.header)
        heading = " ".join(part for cells in header for part in cells).lower()
        if text[-1].isdigit() and (unit := re.search(r"(?<![a-z])(mm|cm|in)\W*$", heading)):
            text += unit[1]
        return parse_girth_mm(f"d {text}" if "diameter" in column and text[0].isdigit() else text)
    except InputError as error:
        location = row.cell_location(column)
        raise InputError(f"{location}: {error}", "Leave the cell empty if it is unknown.") from None


def name_trees(
    refs: Sequence[TreeRef], settings: RowSettings
) -> tuple[list[str], dict[str, Tree], list[str]]:
    """Return a unique label for the tree of each ref, the trees by label, and notes on the names.

    If the names restart in each treatment or replicate, tree 1 of NAA has the label NAA-1.

    Raises:
        InputError: If the rows of one tree contradict each other.
    """
    refs, respelled = unify_spellings(refs)
    names, renamed = make_tree_names(refs)
    places: dict[str, dict[_Place, str]] = {}
    for name, ref in zip(names, refs, strict=True):
        places.setdefault(name, {}).setdefault(_fold_place(ref), ref.location)
    recurring = {name: found for name, found in places.items() if len(found) > 1}
    if recurring and 2 * len(recurring) <= len(places):
        name, found = next(iter(recurring.items()))
        there, here, *_ = found.values()
        raise InputError(
            f"{here}: tree {name} has another treatment, replicate or plot than in {there}.",
            "Correct it, or give each tree a name of its own.",
        )
    differs = [any(len({k[part] for k in at}) > 1 for at in recurring.values()) for part in (0, 1)]
    needs_plot = any(len({k[:2] for k in at}) < len(at) for at in recurring.values())
    label_of: dict[tuple[str, _Place], str] = {}
    labels = []
    trees: dict[str, Tree] = {}
    values: dict[str, dict[Setting, float]] = {}
    for name, ref in zip(names, refs, strict=True):
        parts = ref.treatment * differs[0], ref.replicate * differs[1], ref.plot * needs_plot, name
        label = label_of.setdefault((name, _fold_place(ref)), "-".join(filter(None, parts)))
        labels.append(label)
        if label and label not in trees:
            trees[label] = Tree(
                name, ref.treatment, ref.replicate, values.setdefault(label, {}), ref.plot, ref.row
            )
        for setting, value in settings.get(ref.location, {}).items():
            if values.setdefault(label, {}).setdefault(setting, value) != value:
                raise InputError(
                    f"{ref.location}: tree {name} has another bloom count or trunk size above.",
                    "Give each tree one value, or rename the column if it means something else.",
                )
    return labels, trees, [respelled, renamed]


def _fold_place(ref: TreeRef) -> _Place:
    return fold_name(ref.treatment), fold_name(ref.replicate), fold_name(ref.plot)
