"""Cells that somebody merged, or wrote once for the lines below: an empty one repeats them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from fieldcam.exchange.tables.headings import Table, TableRow


@dataclass(frozen=True, slots=True)
class Repeated:
    """The columns whose empty cells repeat the value above."""

    whole: Sequence[str]
    """Nested columns from widest to narrowest. A cluster does not carry over to a new tree."""
    alone: Sequence[str] = ()
    """Columns that repeat regardless of the others."""
    last: str | None = None
    """A column, such as the fruit, that repeats conditionally.

    It repeats only if the narrowest nested column does and an independent one changes.
    """


def filled_down(table: Table, repeated: Repeated) -> tuple[list[TableRow], str]:
    """Fill empty cells from the row above, and return a note if any were filled."""
    rows = list(_filled(table.rows, repeated))
    pairs = zip(table.rows, rows, strict=True)
    changed = [(old, new) for old, new in pairs if old.cells != new.cells]
    if not changed:
        return rows, ""
    old, new = changed[0]
    columns = [name for name in new.cells if old.cells[name] != new.cells[name]]
    return rows, (
        f"Empty cells below a {' or a '.join(columns)} repeat it, as in merged cells. The"
        f" first is in {old.place}."
    )


def _filled(rows: Sequence[TableRow], repeated: Repeated) -> Iterator[TableRow]:
    above: dict[str, str] = {}
    for row in rows:
        taken = dict(_taken(row.cells, above, repeated)) if above else {}
        filled = replace(row, cells=row.cells | taken) if taken else row
        yield filled
        above = filled.cells


def _taken(
    cells: dict[str, str], above: dict[str, str], repeated: Repeated
) -> Iterator[tuple[str, str]]:
    """Yield the values that a row's empty cells inherit from the row above."""
    for name in repeated.alone:
        if not cells[name] and above[name]:
            yield name, above[name]
    for name in repeated.whole:
        if cells[name] and cells[name] != above[name]:
            return
        if not cells[name] and above[name]:
            yield name, above[name]
    if repeated.last is None or cells[repeated.last] or not repeated.whole:
        return
    elsewhen = any(cells[name] and cells[name] != above[name] for name in repeated.alone)
    if elsewhen and not cells[repeated.whole[-1]] and above[repeated.last]:
        yield repeated.last, above[repeated.last]
