"""Finding the caliper tables among a file's sheets, within the limits on their size."""

from collections.abc import Sequence
from pathlib import Path

from fieldcam._util.limits import MAX_DATES, MAX_FRUITS, MAX_SIZES
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.accounting import Ledgers, drop_ignored
from fieldcam.formats.spreadsheets.columns import (
    CLUSTER,
    DATE,
    FRUIT,
    LAYOUTS_HINT,
    find_fruit_columns,
    has_dates,
    list_size_columns,
    visit_columns,
)
from fieldcam.formats.spreadsheets.dates import count_days
from fieldcam.formats.spreadsheets.detection import find_any_table, find_caliper_table
from fieldcam.formats.spreadsheets.headers import ROW, TREE, HeadedTable
from fieldcam.formats.spreadsheets.ledger import IGNORE, Omission, Roles, name_column
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.sheets import check_limit

_PARENT_COLUMNS = ("_parent_index", "parent_key", "parentglobalid")
"""What links a form's repeat group to its submissions, in KoboToolbox, ODK and Survey123."""


def list_parts(path: Path) -> list[str]:
    """Return the names for `Roles` of a file's columns and sheets, or raise InputError."""
    sheets = [sheet for sheet in read_sheets(path) if sheet.rows]
    parts = []
    for sheet in sheets:
        table = find_any_table(sheet)
        filled = {k for row in sheet.rows for k, text in enumerate(row.cells) if text}
        parts += [name_column(table, index)[0] for index in sorted(filled)]
    return [*dict.fromkeys(parts), *(f"sheet {sheet.title}" for sheet in sheets if sheet.title)]


def find_tables(name: str, ledgers: Ledgers, roles: Roles) -> list[HeadedTable]:
    """Return the caliper table of each sheet that has one."""
    filled = [ledger.sheet for ledger in ledgers.values() if ledger.sheet.rows]
    if not filled:
        raise InputError(f"{name} is empty.")
    found = []
    for title, ledger in ledgers.items():
        if roles.get(f"sheet {title}") == IGNORE:
            ledger.leave_out(ledger.find(), f"sheet {title}", Omission.USER)
        elif ledger.sheet.rows and (table := find_caliper_table(ledger.sheet, roles)):
            found.append(table)
    for table in found:
        if (link := table.column(_PARENT_COLUMNS)) and not table.column(CLUSTER):
            raise InputError(
                f"{table.name} is a form's repeat group, which has no clusters or dates.",
                f"Add the columns date, tree and cluster, and look them up by {link}. Then save"
                " that sheet alone, as CSV.",
            )
    if not found:
        top = " ".join(filter(None, filled[0].rows[0].cells))[:60]
        raise InputError(
            f"{name} has no caliper table header. It begins with {top!r}.", LAYOUTS_HINT
        )
    dated = [table for table in found if has_dates(table)] or found
    _check_limits(name, dated)
    return [drop_ignored(table, ledgers[table.sheet.title], roles) for table in dated]


def _check_limits(name: str, tables: Sequence[HeadedTable]) -> None:
    """Raise InputError for too many dates, sizes or fruitlets, before any cell is parsed."""
    dates: set[str] = set()
    fruitlets: set[tuple[str | None, ...]] = set()
    sizes = 0
    for table in tables:
        dates.update(visits := visit_columns(table))
        if not visits and (column := table.column(DATE)):
            dates.update(row.cells[column] for row in table.rows)
        sizes += len(table.rows) * len(list_size_columns(table))
        check_limit(name, count_days(dates, MAX_DATES), MAX_DATES, "dates")
        check_limit(name, sizes, MAX_SIZES, "sizes")
        labels = [key for key in table.columns if key in (*ROW, *TREE, *CLUSTER, *FRUIT)]
        for column in find_fruit_columns(table) or [""]:
            fruitlets.update((column, *map(row.cells.get, labels)) for row in table.rows)
        check_limit(name, len(fruitlets), MAX_FRUITS, "fruits")
