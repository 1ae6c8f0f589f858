"""Cells that somebody merged, or wrote once for the lines below: an empty one repeats them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from fieldcam.exchange.tables.headings import Table, TableRow


@dataclass(frozen=True, slots=True)
class FillRule:
    """The columns whose empty cells repeat the value above."""

    nested: Sequence[str]
    """Nested columns from widest to narrowest. A cluster does not carry over to a new tree."""
    independent: Sequence[str] = ()
    """Columns that repeat regardless of the others."""
    last: str | None = None
    """A column, such as the fruit, that repeats conditionally.

    It repeats only if the narrowest nested column does and an independent one changes.
    """


def fill_down(table: Table, rule: FillRule) -> tuple[list[TableRow], str]:
    """Fill empty cells from the row above, and return a note if any were filled."""
    rows = list(_fill_rows(table.rows, rule))
    pairs = zip(table.rows, rows, strict=True)
    changed = [(old, new) for old, new in pairs if old.cells != new.cells]
    if not changed:
        return rows, ""
    old, new = changed[0]
    columns = [name for name in new.cells if old.cells[name] != new.cells[name]]
    return rows, (
        f"Empty cells below a {' or a '.join(columns)} repeat it, as in merged cells. The"
        f" first is in {old.location}."
    )


def _fill_rows(rows: Sequence[TableRow], rule: FillRule) -> Iterator[TableRow]:
    above: dict[str, str] = {}
    for row in rows:
        inherited = dict(_inherited_values(row.cells, above, rule)) if above else {}
        filled = replace(row, cells=row.cells | inherited) if inherited else row
        yield filled
        above = filled.cells


def _inherited_values(
    cells: dict[str, str], above: dict[str, str], rule: FillRule
) -> Iterator[tuple[str, str]]:
    """Yield the values that a row's empty cells inherit from the row above."""
    for name in rule.independent:
        if not cells[name] and above[name]:
            yield name, above[name]
    for name in rule.nested:
        if cells[name] and cells[name] != above[name]:
            return
        if not cells[name] and above[name]:
            yield name, above[name]
    if rule.last is None or cells[rule.last] or not rule.nested:
        return
    other_date = any(cells[name] and cells[name] != above[name] for name in rule.independent)
    if other_date and not cells[rule.nested[-1]] and above[rule.last]:
        yield rule.last, above[rule.last]
