"""Reading of a planned route from a table of `tree` and `tag` in walking order.

The table can be a workbook or a CSV file with any separator, and may have a title above its header.
An empty tree repeats the one above, and a two-column table needs no header. `trials.py` and
`trees.py` read the columns about trees. Any other one is named, or refused if it divides the trees.
"""

from collections.abc import Sequence, Set
from dataclasses import replace
from itertools import islice, zip_longest
from pathlib import Path

from fieldcam._util.limits import MAX_ROUTE_ROWS
from fieldcam._util.text import fold_name
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.columns import describes_visit
from fieldcam.formats.spreadsheets.groups import is_group_heading
from fieldcam.formats.spreadsheets.headers import (
    PLOT,
    REPLICATE,
    ROW,
    TREATMENT_DETAIL,
    TREE,
    FillRule,
    HeadedTable,
    TableRow,
    TreeRef,
    build_table,
    fill_down,
    find_table,
    parse_tree,
)
from fieldcam.formats.spreadsheets.ledger import NOT_READ, name_column
from fieldcam.formats.spreadsheets.patterns import is_function
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.rows import find_summary_rows
from fieldcam.formats.spreadsheets.sheets import Problems, check_limit, parse_whole_number, quote
from fieldcam.formats.spreadsheets.trees import find_setting_columns, name_trees, read_settings
from fieldcam.formats.spreadsheets.trials import (
    is_treatment_heading,
    join_rates,
    name_trial_columns,
)
from fieldcam.types import HIGHEST_TAG_ID, PlannedRoute, PlannedStop
from fieldcam.types.blocks import GROUP_SEPARATOR

TAG = ("tag", "tag_id", "cluster")
_NOTES = ("note", "notes", "comment", "comments", "remark", "remarks")
_COLUMNS_HINT = "It needs the columns tree and tag, in walking order."


def read_route(path: Path) -> PlannedRoute:
    """Read a route, raising InputError with the location of any problem."""
    table = _find_route_table(path)
    table = build_table(
        table.sheet, table.header.start, len(table.header), name_trial_columns(table, table.names)
    )
    table = join_rates(table)
    problems = Problems(path.name)
    problems.add(*table.bad_rows)
    problems.raise_if_any()
    treatments = list(filter(is_treatment_heading, table.columns))
    kinds = ROW, PLOT, TREE, *([name] for name in treatments), REPLICATE
    columns = list(dict.fromkeys(filter(None, map(table.column, kinds))))
    details = [name for name in table.columns if name.startswith(TREATMENT_DETAIL)]
    totals = find_summary_rows(table, {table.columns[name] for name in (*columns, *details)})
    left_out = [
        f"{row.location} is a total, and was left out."
        for row in table.rows
        if row.number in totals
    ]
    table = replace(table, rows=tuple(row for row in table.rows if row.number not in totals))
    rows, merged = fill_down(table, FillRule(columns))
    if not rows:
        raise InputError(f"{path.name} contains no tags.", _COLUMNS_HINT)
    refs = [parse_tree(table, row) for row in rows]
    if unnamed := next((ref for ref in refs if not ref.tree), None):
        raise InputError(f"{unnamed.location}: the tree is missing.")
    if treatments:
        names = [GROUP_SEPARATOR.join(filter(None, map(row.name, treatments))) for row in rows]
        spellings = {fold_name(name): name for name in reversed(names)}
        spelled = (spellings[fold_name(name)] for name in names)
        refs = [replace(ref, treatment=name) for ref, name in zip(refs, spelled, strict=True)]
    labels, trees, notes = name_trees(refs, read_settings(table, find_setting_columns(table)))
    if not any(ref.row for ref in refs):
        _check_trees_contiguous([replace(ref, tree=k) for ref, k in zip(refs, labels, strict=True)])
    if len({bool(tree.treatment) for tree in trees.values()}) > 1:
        notes.append("A treatment repeats only within a tree, so type it for each tree.")
    tags = _parse_tags(table, rows)
    used = {*columns, *details, table.column(TAG), *find_setting_columns(table)}
    notes += [table.sheet.encoding_note, _check_unused(table, used, labels, refs)]
    stops = tuple(PlannedStop(label, tag) for label, tag in zip(labels, tags, strict=True))
    return PlannedRoute(stops, tuple(filter(None, (*left_out, merged, *notes))), trees)


def _check_unused(
    table: HeadedTable, used: Set[str | None], labels: Sequence[str], refs: Sequence[TreeRef]
) -> str:
    """Return a note on a route's other columns, or raise InputError if one may separate groups.

    `labels` and `refs` give the tree of each row.
    """
    treatments = [ref.treatment for ref in refs]
    used_indices = {index for name, index in table.columns.items() if name in used}
    body = {row.number for row in table.rows}
    rows = (row.cells for row in table.sheet.rows if row.number in body)
    unused = []
    for index, texts in enumerate(zip_longest(*rows, fillvalue="")):
        name = "".join(table.names[index : index + 1])  # A column may lack a heading.
        is_note = name.replace("_", " ").endswith(NOT_READ) or name in _NOTES
        if index in used_indices or is_note or not any(texts):
            continue
        if name and describes_visit(table, index):
            continue
        of_tree: dict[str, set[str]] = {label: set() for label in labels}
        for label, text in zip(labels, texts, strict=True):
            of_tree[label] |= {fold_name(text)} - {""}
        values = [frozenset(of_tree[label]) for label in labels]
        part = name_column(table, index)[0].removesuffix(f" of {table.sheet.title}")
        if any(len(k) > 1 for k in values):
            # Field Book calls each cluster a plot.
            divides = is_group_heading(name) and not name.startswith("plot")
        else:
            is_shared = len(set(values)) < len(of_tree)
            divides = (is_shared or is_group_heading(name)) and not is_function(treatments, values)
        if divides:
            examples = ", ".join(map(quote, islice(dict.fromkeys(filter(None, texts)), 3)))
            raise InputError(
                f"{table.name}: {part} divides the trees ({examples}), but would not be stored.",
                "Import each variety or block as a route of its own, and make anything else part"
                f" of the treatment's name. If it doesn't matter, end its heading with {NOT_READ}.",
            )
        unused.append(part)
    return f"Not used: {', '.join(unused)}." if unused else ""


def _find_route_table(path: Path) -> HeadedTable:
    """Return the table of the only sheet that contains a route."""
    filled = [sheet for sheet in read_sheets(path) if sheet.rows]
    if not filled:
        raise InputError(f"{path.name} is empty.", _COLUMNS_HINT)
    found = [table for sheet in filled if (table := find_table(sheet, _is_heading, MAX_ROUTE_ROWS))]
    if len(found) > 1:
        sheets = ", ".join(table.sheet.title or "" for table in found)
        raise InputError(f"More than one sheet of {path.name} contains a route: {sheets}.")
    if found:
        return found[0]
    first = filled[0].rows[0].cells  # A tree and a tag number need no heading.
    if len(filled) == 1 and len(first) == 2 and parse_whole_number(first[1]) is not None:
        check_limit(path.name, len(filled[0].rows), MAX_ROUTE_ROWS, "rows")
        return build_table(filled[0], 0, 0, ["tree", "tag"])
    top = " ".join(filter(None, first))[:60]
    raise InputError(f"{path.name} has no route header. It begins with {top!r}.", _COLUMNS_HINT)


def _is_heading(names: Sequence[str]) -> bool:
    has_trees = any(name in (*TREE, *REPLICATE) or is_treatment_heading(name) for name in names)
    return has_trees and any(name in TAG for name in names)


def _check_trees_contiguous(trees: Sequence[TreeRef]) -> None:
    """Reject a tree number that recurs, since it could be a tree in another row."""
    left: dict[str, str] = {}
    before = ""
    for ref in trees:
        if ref.tree != before and ref.tree in left:
            raise InputError(
                f"{ref.location}: tree {ref.tree} appears again after tree {before}. It"
                " could be the same tree, or a different one if the numbering restarts in"
                " each row.",
                "Add a column named row with each tree's row number.",
            )
        left[ref.tree] = ref.location
        before = ref.tree


def _parse_tags(table: HeadedTable, rows: Sequence[TableRow]) -> list[int]:
    """Return each row's tag ID, raising InputError for an invalid or repeated one."""
    column = table.column(TAG) or ""
    locations: dict[int, str] = {}
    for row in rows:
        tag = row.integer(column, "tag")
        if tag > HIGHEST_TAG_ID:
            raise InputError(
                f"{row.location}: tag {tag} does not exist. The highest ID is {HIGHEST_TAG_ID}."
            )
        if tag in locations:
            first = locations[tag].rpartition(", ")[2]
            raise InputError(f"{row.location}: tag {tag} is already in {first}.")
        locations[tag] = row.location
    return list(locations)
