"""Accounting for every cell of a caliper table in its ledger: as read, left out or in question."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product

from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.blank_sheet import LEGEND
from fieldcam.formats.spreadsheets.cells import parse_size_cell
from fieldcam.formats.spreadsheets.columns import (
    DATE,
    FRUIT,
    describes_visit,
    is_field_book,
    list_label_columns,
    list_size_columns,
    visit_columns,
)
from fieldcam.formats.spreadsheets.dates import is_date_like, may_be_same_day, strip_time
from fieldcam.formats.spreadsheets.exports import list_exported_columns
from fieldcam.formats.spreadsheets.forms import is_entry_time, is_other_event
from fieldcam.formats.spreadsheets.groups import is_group_heading
from fieldcam.formats.spreadsheets.headers import (
    REPLICATE,
    ROW,
    TREATMENT_DETAIL,
    TREE,
    HeadedTable,
    TableRow,
    column_names,
    is_unit,
)
from fieldcam.formats.spreadsheets.layouts import CaliperCell
from fieldcam.formats.spreadsheets.ledger import (
    IGNORE,
    NOT_READ,
    Ledger,
    Omission,
    Roles,
    ask_for_role,
    name_column,
    name_position,
)
from fieldcam.formats.spreadsheets.patterns import RowPatterns, SizeLabels
from fieldcam.formats.spreadsheets.rows import find_summary_rows, get_other_trait
from fieldcam.formats.spreadsheets.sheets import (
    FORMULA,
    Address,
    Problems,
    parse_whole_number,
    quote,
)

_REMARK_IN_LABEL = re.compile(r"[(*?=]")
_FIELD_BOOK_FIELD = re.compile(
    r"value|person|collector|location|geo_coordinates|number|rep|device_name|attached_\w+"
)
Ledgers = Mapping[str | None, Ledger]
"""The ledger of each sheet, by its title."""


def leave_out_other_rows(
    tables: Sequence[HeadedTable], selected: Sequence[HeadedTable], ledgers: Ledgers
) -> None:
    """Leave out the rows of the groups that were not `selected`."""
    kept = {(table.sheet.title, row.number) for table in selected for row in table.rows}
    for table in tables:
        ledger = ledgers[table.sheet.title]
        others = [row.number for row in table.rows if (table.sheet.title, row.number) not in kept]
        # A legend beside the rows of another block is about this one too.
        columns = set(table.columns.values())
        cells = [
            cell for cell in ledger.find(others) if cell[1] in columns or _is_number(cell, ledger)
        ]
        cells = ledger.find() if len(others) == len(table.rows) else cells
        ledger.leave_out(cells, name_position(table.sheet, "other rows")[0], Omission.OTHER_BLOCK)


def _is_number(cell: Address, ledger: Ledger) -> bool:
    """Return whether a cell has a whole number, such as one of R's row names."""
    return parse_whole_number(ledger.get_text(cell)) is not None


def drop_ignored(table: HeadedTable, ledger: Ledger, roles: Roles) -> HeadedTable:
    """Leave out what the user wants ignored, and drop the rows that are about something else."""
    sheet = table.sheet
    body = {row.number for row in table.rows}
    # The rows that the table lacks are titles of trees and dates, and repetitions of the header.
    ledger.claim(
        ledger.find(k.number for k in sheet.rows[table.header.stop :] if k.number not in body)
    )
    if roles:
        for index in sorted({index for _, index in ledger.find()}):
            if roles.get(*(names := name_column(table, index))) == IGNORE:
                rows = (row.number for row in sheet.rows[table.header.start :])
                ledger.leave_out(ledger.find(rows, index), names[0], Omission.USER)
    ignored = set()
    if roles:
        for row in sheet.rows:
            if roles.get(*(names := name_position(sheet, f"row {row.number}"))) == IGNORE:
                ledger.leave_out(ledger.find([row.number]), names[0], Omission.USER)
                ignored.add(row.number)
    labels = {
        index
        for index, name in enumerate(table.names)
        if name in (*ROW, *TREE, *REPLICATE, *DATE)
        or is_group_heading(name)
        or name.startswith(TREATMENT_DETAIL)
        or (index, name) == (0, "")
    }
    dropped = ignored | find_summary_rows(table, labels)
    return drop_rows(table, lambda row: row.number in dropped or get_other_trait(row))


def drop_rows(table: HeadedTable, is_dropped: Callable[[TableRow], object]) -> HeadedTable:
    """Return a table without the rows for which a predicate holds."""
    return replace(table, rows=tuple(row for row in table.rows if not is_dropped(row)))


def account_for(
    table: HeadedTable,
    cells: Sequence[CaliperCell],
    ledger: Ledger,
    roles: Roles,
    questions: Problems,
) -> list[CaliperCell]:
    """Claim what was read of a table, leave out the rest, and return the cells with their codes."""
    rows = [row.number for row in table.rows]
    formats = table.sheet.formats
    header = [table.sheet.rows[k].number for k in table.header]
    columns = {table.columns[name] for name in list_size_columns(table)}
    sized = {cell.address[1] for cell in cells} or columns
    unused = {index for index in columns if not ledger.find(rows, index)}
    labels = [*list_label_columns(table), *filter(is_group_heading, table.columns)]
    labeled = {table.columns[name] for name in labels} - sized
    ledger.claim(cell.address for cell in cells)
    for index in labeled:  # Any label can be a name, but one may also carry a remark.
        is_free = table.names[index] in (*FRUIT, *TREE)
        texts = ((cell, ledger.get_text(cell)) for cell in ledger.find(rows, index))
        ledger.claim(cell for cell, text in texts if not (is_free and _has_remark(text, ledger)))
    for cell in ledger.find(header):
        text = ledger.get_text(cell)
        name = "".join(table.names[cell[1] : cell[1] + 1])
        is_used = len(header) == 1 or is_date_like(text) or column_names([text])[0] in name
        ledger.claim(
            [cell] if cell[1] in sized | unused | labeled and (is_used or is_unit(text)) else []
        )
    exported = list_exported_columns(table)
    ledger.claim(cell for cell in ledger.find([*header, *rows]) if cell[1] in exported)
    ledger.marks |= {k.text.lower() for k in cells if k.text and k.size.diameter_mm is None}
    codes = ledger.read_codes(table, roles)
    for cell in product(rows, labeled):
        names = formats.get(cell, frozenset()) - {FORMULA}
        if meanings := {roles.get(name) or IGNORE for name in names} - {IGNORE}:
            codes[cell[0]] = min(meanings)
    patterns = RowPatterns(map(_label_size, cells))
    ledger.close_formats(table, sized, patterns, roles)
    questions.add(*_check_other_dates(table, cells, ledger))
    _leave_out_notes(table, ledger)
    has_fruit_rows = bool(table.column(FRUIT) or visit_columns(table))
    questions.add(*ledger.check_table(table, sized, labeled, has_fruit_rows))
    ledger.close_table(table, patterns)
    states = {number: parse_size_cell(role, "--role") for number, role in codes.items()}
    return [replace(k, code=states[k.address[0]]) if k.address[0] in states else k for k in cells]


def _check_other_dates(
    table: HeadedTable, cells: Sequence[CaliperCell], ledger: Ledger
) -> Iterator[InputError]:
    """Yield an error for each other column, or sheet title, that may have the visits' dates."""
    if visit_columns(table) or (used := table.column(DATE)) is None:
        return
    days = {cell.address[0]: cell.day.text for cell in cells}
    used_part = name_column(table, table.columns[used])[0]
    for index, name in enumerate(table.names):
        texts = {cell[0]: ledger.get_text(cell) for cell in ledger.find(days, index)}
        is_constant = len(texts) == len(days) and len(set(texts.values())) == 1
        # Beside a timestamp alone, "Date after spray" is more likely the visit than a spray.
        is_explained = (is_other_event(name) or is_entry_time(name)) and not is_entry_time(used)
        if is_constant or is_explained or not all(map(is_date_like, texts.values())):
            continue
        differing = (row for row, text in texts.items() if not may_be_same_day(text, days[row]))
        if row := next(differing, None):
            part = name_column(table, index)[0]
            problem = f"{part} has {quote(texts[row])}, but {used_part} has {quote(days[row])}."
            location = table.sheet.row_location(row)
            yield ask_for_role(location, f"{problem} Which is the visit?", part, DATE[0], IGNORE)
    title = table.sheet.day
    is_contradicted = title and days and not any(may_be_same_day(title, k) for k in days.values())
    if is_contradicted and is_entry_time(used):
        problem = f"{used_part} has other dates than the sheet's title. Which is the visit?"
        yield ask_for_role(table.name, problem, used_part, DATE[0], IGNORE)


def _label_size(cell: CaliperCell) -> SizeLabels:
    tree = cell.tree.replicate, cell.tree.row, cell.tree.tree
    day = strip_time(cell.day.text)
    cluster = tree, cell.cluster
    return SizeLabels(
        cell.location, *cell.address, tree, cluster, cell.fruit, day, cell.size.diameter_mm
    )


def _has_remark(label: str, ledger: Ledger) -> bool:
    return bool(_REMARK_IN_LABEL.search(label)) or ledger.has_mark(label)


def _leave_out_notes(table: HeadedTable, ledger: Ledger) -> None:
    """Leave out the places for notes and a visit's circumstances, unless they mention a mark."""
    sheet = table.sheet
    printed = NOT_READ, LEGEND.lower()
    rows = [row.number for row in sheet.rows if row.cells[0].lower().endswith(NOT_READ)]
    columns = {k for k, name in enumerate(table.names) if name.replace("_", " ").endswith(NOT_READ)}
    columns |= {k for k in range(len(table.names)) if describes_visit(table, k)}
    below = ledger.find(row.number for row in sheet.rows[table.header.start :])
    is_export = is_field_book(table)
    if is_export:
        # The user's own attributes, such as a variety, are unread like any other column.
        columns |= {k for k, name in enumerate(table.names) if _FIELD_BOOK_FIELD.fullmatch(name)}
        sizes = {row.number for row in table.rows}
        rows += {number for number, _ in below if number not in sizes} - {table.heading}
    places = [*ledger.find(rows), *(cell for cell in below if cell[1] in columns)]
    timed = {k for k, name in enumerate(table.names) if is_entry_time(name)}
    places += (cell for cell in below if cell[1] in timed and is_date_like(ledger.get_text(cell)))
    ledger.claim([k for k in ledger.find() if ledger.get_text(k).lower().endswith(printed)])
    still_open = set(ledger.find()).intersection(places)
    notes = sorted(cell for cell in still_open if not ledger.has_mark(ledger.get_text(cell)))
    ledger.leave_out(notes, "other fields" if is_export else "notes", Omission.NOTES)
