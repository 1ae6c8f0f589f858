"""Trees of a table by a name that only one of them has."""

from collections.abc import Sequence
from dataclasses import dataclass

from fieldcam.errors import InputError
from fieldcam.exchange.tables.headings import Table, TableRow
from fieldcam.exchange.tables.sheets import normalize_label

ROW = ("row", "tree_row", "row_id")
TREE = ("tree", "tree_id")


@dataclass(frozen=True, slots=True)
class TreeRef:
    """A tree as named in one line of a table."""

    location: str
    """The line's location."""
    row: str
    """The orchard row, or empty if the table has none."""
    tree: str


def parse_tree(table: Table, row: TableRow) -> TreeRef:
    """Read the tree from the `row` and `tree` columns, where they exist."""
    columns = (table.column(names) for names in (ROW, TREE))
    labels = (normalize_label(row.name(column)) if column else "" for column in columns)
    return TreeRef(row.location, *labels)


def make_tree_names(trees: Sequence[TreeRef]) -> tuple[list[str], str]:
    """Return a unique name for each tree, and a note if any was changed.

    If tree numbers restart in each row, tree 1 of row 2 becomes 2-1.

    Raises:
        InputError: If the `row` column could be either orchard rows or line numbers.
    """
    rows_of: dict[str, set[str]] = {}
    for each in trees:
        rows_of.setdefault(each.tree, set()).add(each.row)
    again = next((tree for tree, rows in rows_of.items() if tree and len(rows) > 1), None)
    if again is None:
        return [each.tree for each in trees], ""
    lines = list({each.location: each for each in trees}.values())
    if len({each.row for each in lines}) == len(lines) > 2:
        _, second, *_ = (each for each in lines if each.tree == again)
        raise InputError(
            f"{second.location}: the row column differs on every line. It could be a line"
            f" number, or tree {again} could be a different tree in each row.",
            "Remove the column if it is a line number. Otherwise use tree names such as 2-1.",
        )
    names = [f"{each.row}-{each.tree}" if each.row and each.tree else each.tree for each in trees]
    example = next(each for each in trees if each.tree == again and each.row)
    note = (
        f"Tree numbers restart in each row, so tree {again} of row {example.row} was"
        f" renamed {example.row}-{again}."
    )
    return names, note
