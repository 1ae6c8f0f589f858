"""Reading of a planned route from a table of `tree` and `tag` in walking order.

The table can be a workbook or a CSV file with any separator, and may have a title above its header.
Other columns are ignored, an empty tree repeats the one above, and a two-column table needs no
header.
"""

from collections.abc import Sequence
from pathlib import Path

from fieldcam.errors import BadInput
from fieldcam.exchange.tables.files import read_sheets
from fieldcam.exchange.tables.headings import Table, TableRow, find_table, table_of
from fieldcam.exchange.tables.merged import Repeated, filled_down
from fieldcam.exchange.tables.problems import Problems
from fieldcam.exchange.tables.sheets import Sheet, whole_number
from fieldcam.exchange.tables.trees import ROW, TREE, StandingTree, tree_names, tree_of
from fieldcam.values import HIGHEST_TAG_ID, PlannedRoute, PlannedStop

TAG = ("tag", "tag_id", "cluster")
_WHAT_IS_NEEDED = "It needs the columns tree and tag, in walking order."


def read_route(path: Path) -> PlannedRoute:
    """Read a route, raising InputError with the location of any problem."""
    table = _table(path)
    problems = Problems(path.name)
    problems.add(*table.bad_rows)
    problems.raise_if_any()
    rows, merged = _rows(table)
    if not rows:
        raise BadInput(f"{path.name} contains no tags.", _WHAT_IS_NEEDED)
    trees = [tree_of(table, row) for row in rows]
    if unnamed := next((each for each in trees if not each.tree), None):
        raise BadInput(f"{unnamed.place}: the tree is missing.")
    if not any(each.row for each in trees):
        _check_together(trees)
    names, renamed = tree_names(trees)
    tags = _tags(table, rows)
    stops = tuple(PlannedStop(name, tag) for name, tag in zip(names, tags, strict=True))
    return PlannedRoute(stops, tuple(filter(None, (merged, renamed))))


def _table(path: Path) -> Table:
    """Return the table of the only sheet that contains a route."""
    filled = [sheet for sheet in read_sheets(path) if sheet.rows]
    if not filled:
        raise BadInput(f"{path.name} is empty.", _WHAT_IS_NEEDED)
    found = [table for sheet in filled if (table := find_table(sheet, _is_heading)) is not None]
    if len(found) > 1:
        sheets = ", ".join(table.sheet.title or "" for table in found)
        raise BadInput(f"More than one sheet of {path.name} contains a route: {sheets}.")
    if found:
        return found[0]
    if len(filled) == 1 and _needs_no_heading(filled[0]):
        return table_of(filled[0], 0, 0, ["tree", "tag"])
    top = " ".join(filter(None, filled[0].rows[0].cells))[:60]
    raise BadInput(f"{path.name} has no route header. It begins with {top!r}.", _WHAT_IS_NEEDED)


def _is_heading(names: Sequence[str]) -> bool:
    return any(name in TREE for name in names) and any(name in TAG for name in names)


def _needs_no_heading(sheet: Sheet) -> bool:
    first = sheet.rows[0].cells
    return len(first) == 2 and whole_number(first[1]) is not None


def _rows(table: Table) -> tuple[list[TableRow], str]:
    columns = [name for name in (table.column(ROW), table.column(TREE)) if name]
    return filled_down(table, Repeated(columns))


def _check_together(trees: Sequence[StandingTree]) -> None:
    """Reject a tree number that recurs, since it could be a tree in another row."""
    left: dict[str, str] = {}
    before = ""
    for each in trees:
        if each.tree != before and each.tree in left:
            raise BadInput(
                f"{each.place}: tree {each.tree} appears again after tree {before}. It"
                " could be the same tree, or a different one if the numbering restarts in"
                " each row.",
                "Add a column named row with each tree's row number.",
            )
        left[each.tree] = each.place
        before = each.tree


def _tags(table: Table, rows: Sequence[TableRow]) -> list[int]:
    column = table.column(TAG) or ""
    places: dict[int, str] = {}
    for row in rows:
        tag = row.whole(column, "tag")
        if tag > HIGHEST_TAG_ID:
            raise BadInput(
                f"{row.place}: tag {tag} does not exist. The highest ID is {HIGHEST_TAG_ID}."
            )
        if tag in places:
            first = places[tag].rpartition(", ")[2]
            raise BadInput(f"{row.place}: tag {tag} is already in {first}.")
        places[tag] = row.place
    return list(places)
