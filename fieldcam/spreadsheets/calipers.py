"""Reading of caliper tables in all common layouts.

Every cell gets a role in a ledger, and every assumption is reported in a note. Ambiguous input is
rejected.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import partial
from itertools import product
from pathlib import Path
from types import MappingProxyType

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.blanks import fill_blanks
from fieldcam.growth.typos import find_season_typos
from fieldcam.spreadsheets.dates import Calendar, DateCell, parse_dates
from fieldcam.spreadsheets.groups import is_group_heading, select_group
from fieldcam.spreadsheets.headers import Table, TableRow
from fieldcam.spreadsheets.layouts import (
    FRUIT,
    LAYOUTS_HINT,
    CaliperCell,
    find_any_table,
    find_caliper_table,
    get_other_trait,
    has_dates,
    is_known_column,
    is_stray_row,
    is_summary_row,
    list_label_columns,
    parse_cells,
)
from fieldcam.spreadsheets.ledger import (
    IGNORE,
    CellRole,
    Ledger,
    Reason,
    Roles,
    name_cells,
    name_column,
    name_position,
)
from fieldcam.spreadsheets.readers import read_sheets
from fieldcam.spreadsheets.record import build_record
from fieldcam.spreadsheets.sheets import MAX_PER_PART, Problems
from fieldcam.spreadsheets.sizes import (
    FruitOnDay,
    check_sizes,
    is_impossible,
    make_clusters_unique,
    name_by_size_rank,
    resolve_cells,
)
from fieldcam.spreadsheets.summary import TableSummary, summarize_days
from fieldcam.spreadsheets.typos import format_typo
from fieldcam.types import BlockRecord, SizeSource

Ledgers = Mapping[str | None, Ledger]
"""The ledger of each nonempty sheet, by its title."""


@dataclass(frozen=True, slots=True)
class CaliperTable:
    """A block's caliper measurements, read from a table."""

    observed: BlockRecord
    """What the table states. Its blank cells have no sightings."""
    notes: tuple[str, ...]
    """The assumptions made while reading it."""
    assumptions: Assumptions = NO_ASSUMPTIONS
    """The user's answers about the table."""
    summary: TableSummary | None = None
    """None unless the table is from a file."""

    @property
    def record(self) -> BlockRecord:
        """The measurements with the blank cells filled in."""
        return fill_blanks(self.observed, self.assumptions)[0]


def read_calipers(
    path: Path,
    dates: Sequence[date] = (),
    *,
    block: str | None = None,
    roles: Mapping[str, str] = MappingProxyType({}),
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> CaliperTable:
    """Read caliper sizes from a CSV, Excel or OpenDocument file.

    Args:
        path: The file.
        dates: The dates of the visits, if the table only numbers them.
        block: The block, variety or treatment to read from a file with several. For a file with
            one, this is the name to give it; the default is the name in the file, or the file's.
        roles: What parts of the file are; see `Roles`.
        assumptions: The user's answers, such as what blank cells mean.

    Raises:
        OpenPartsError: If a part of the file needs a role.
        InputError: If the file cannot be used. The message lists every problem with its cell.
    """
    name, given = escape_surrogates(path.name), Roles(roles)
    problems = Problems(name)
    ledgers = {sheet.title: Ledger(sheet) for sheet in read_sheets(path) if sheet.rows}
    tables, group = _select_tables(name, ledgers, given, block)
    cells, notes = [], []
    for table in tables:
        with problems.collect():
            parsed, note = parse_cells(table, dates, given, problems)
            _claim_sizes(ledgers[table.sheet.title], parsed)
            cells += parsed
            notes.append(note)
    _close_ledgers(name, ledgers, tables, is_parsed=not problems)
    titles = [name, *(text for each in tables for text in (each.sheet.title or "", *each.titles))]
    calendar = parse_dates((cell.day for cell in cells), problems, date.today(), titles)
    sizes, tree_note = resolve_cells(cells, _correct_dates(calendar, given, problems))
    impossible = tuple(each.location for each in sizes if is_impossible(each.diameter_mm))
    numbered, renumbering = make_clusters_unique(name, check_sizes(name, sizes, problems), problems)
    named = name_by_size_rank(numbered, problems)
    if not named:
        problems.raise_if_any()
    title = block or group or escape_surrogates(path.stem)
    record = build_record(title, named, all(each.fruit for each in numbered), impossible)
    if problems:
        # Typos alone only cause a warning, but list them since the file needs editing anyway.
        problems.add(*(InputError(format_typo(each)) for each in find_season_typos(record)))
        listed = impossible[:MAX_PER_PART]  # In another unit, every size is impossible.
        problems.add(*(InputError(f"{each}: no fruitlet has this size.") for each in listed))
    problems.raise_if_any()
    notes += [*calendar.notes, tree_note, renumbering, *_collect_notes(name, numbered)]
    notes += [
        f"The file has no {part}, so that role was not used." for part in given.unused.values()
    ]
    summary = TableSummary(
        summarize_days(record),
        sum((each.counts for each in ledgers.values()), Counter()),
        tuple(part for each in ledgers.values() for part in each.left_out),
    )
    return CaliperTable(record, tuple(dict.fromkeys(filter(None, notes))), assumptions, summary)


def list_parts(path: Path) -> list[str]:
    """Return the names for `Roles` of a file's columns and sheets, or raise InputError."""
    sheets = [sheet for sheet in read_sheets(path) if sheet.rows]
    parts = []
    for sheet in sheets:
        table = find_any_table(sheet)
        filled = {k for row in sheet.rows for k, text in enumerate(row.cells) if text}
        parts += [name_column(table, index)[0] for index in sorted(filled)]
    return [*dict.fromkeys(parts), *(f"sheet {each.title}" for each in sheets if each.title)]


def _select_tables(
    name: str, ledgers: Ledgers, roles: Roles, block: str | None
) -> tuple[list[Table], str | None]:
    """Return the tables with only the rows to read, and the block's name if the file has one."""
    if not ledgers:
        raise InputError(f"{name} is empty.")
    found = []
    for title, ledger in ledgers.items():
        if roles.get(f"sheet {title}") == IGNORE:
            ledger.leave_out(ledger.find(), f"sheet {title}", Reason.USER)
        elif (table := find_caliper_table(ledger.sheet, roles)) is not None:
            found.append(table)
    if not found:
        top = " ".join(filter(None, next(iter(ledgers.values())).sheet.rows[0].cells))[:60]
        raise InputError(
            f"{name} has no caliper table header. It begins with {top!r}.", LAYOUTS_HINT
        )
    dated = [table for table in found if has_dates(table)] or found
    tables = [_drop_ignored(table, ledgers[table.sheet.title], roles) for table in dated]
    selected, group = select_group(name, tables, block)
    kept = {(table.sheet.title, row.number) for table in selected for row in table.rows}
    for table in tables:
        others = [row.number for row in table.rows if (table.sheet.title, row.number) not in kept]
        ledgers[table.sheet.title].leave_out_rows(others, Reason.OTHER_BLOCK)
    return [_drop_rows(table, partial(is_stray_row, table))[0] for table in selected], group


def _drop_ignored(table: Table, ledger: Ledger, roles: Roles) -> Table:
    """Claim a table's headings, and leave out its summaries and what the user wants ignored."""
    sheet = table.sheet
    body = {row.number for row in table.rows}
    headings = [row.number for row in sheet.rows[table.header.start :] if row.number not in body]
    ledger.claim(ledger.find(headings), CellRole.HEADING)
    for index in sorted({index for _, index in ledger.find(body)}) if roles else ():
        if roles.get(*(names := name_column(table, index))) == IGNORE:
            ledger.leave_out(ledger.find(body, index), names[0], Reason.USER)
    ignored = {
        row.number
        for row in (sheet.rows if roles else ())
        if roles.get(*name_position(sheet, f"row {row.number}")) == IGNORE
    }
    ledger.leave_out_rows(sorted(ignored), Reason.USER)
    table, _ = _drop_rows(table, lambda row: row.number in ignored)
    table, summaries = _drop_rows(table, is_summary_row)
    ledger.leave_out_rows(summaries, Reason.SUMMARY)
    for trait, count in Counter(filter(None, map(get_other_trait, table.rows))).items():
        rows = [row.number for row in table.rows if get_other_trait(row) == trait]
        ledger.leave_out(ledger.find(rows), f"trait {trait} ({count} rows)", Reason.OTHER_TRAIT)
    return _drop_rows(table, get_other_trait)[0]


def _drop_rows(table: Table, is_dropped: Callable[[TableRow], object]) -> tuple[Table, list[int]]:
    """Return a table without some rows, and their numbers."""
    dropped = {row.number for row in table.rows if is_dropped(row)}
    rows = tuple(row for row in table.rows if row.number not in dropped)
    return replace(table, rows=rows), sorted(dropped)


def _claim_sizes(ledger: Ledger, cells: Sequence[CaliperCell]) -> None:
    impossible = [each.address for each in cells if is_impossible(each.size.diameter_mm)]
    ledger.leave_out(impossible, name_cells(ledger.sheet, impossible), Reason.IMPOSSIBLE)
    ledger.claim((each.address for each in cells if each.size.diameter_mm), CellRole.SIZE)
    ledger.claim((each.address for each in cells), CellRole.MARK)


def _close_ledgers(name: str, ledgers: Ledgers, tables: Sequence[Table], is_parsed: bool) -> None:
    """Give the remaining cells their roles, raising OpenPartsError if some look like sizes.

    Unless the tables were parsed without problems, the cells of known columns are not examined.
    """
    problems, by_title = Problems(name), {table.sheet.title: table for table in tables}
    read = [sizes for ledger in ledgers.values() for sizes in ledger.sizes.values()]
    for title, ledger in ledgers.items():
        if (table := by_title.get(title)) is None:
            problems.add(*ledger.close_sheet(read))
            continue
        labels = [*list_label_columns(table), *filter(is_group_heading, table.columns)]
        labels += [] if is_parsed else filter(is_known_column, table.columns)
        cells = product([row.number for row in table.rows], map(table.columns.__getitem__, labels))
        ledger.claim(cells, CellRole.LABEL)
        if not is_parsed:
            rows = {row.number for row in table.rows}
            ledger.claim([cell for cell in ledger.find() if cell[0] not in rows], CellRole.IGNORED)
        problems.add(*ledger.close_table(table, read, table.column(FRUIT) is not None))
    problems.raise_if_any()


def _correct_dates(calendar: Calendar, roles: Roles, problems: Problems) -> Calendar:
    """Replace each date that the user has corrected."""
    given = {day: role for day in calendar.days.values() if (role := roles.get(f"date {day}"))}
    right = parse_dates(
        (DateCell(text, "--role") for text in given.values()), problems, date.today()
    )
    days = {text: right.days.get(given.get(day, ""), day) for text, day in calendar.days.items()}
    notes = (f"{day} was corrected to {text}." for day, text in given.items())
    return Calendar(days, (*calendar.notes, *notes))


def _collect_notes(name: str, sizes: Sequence[FruitOnDay]) -> Iterator[str]:
    """Yield notes on decimal commas, camera sizes and unnamed fruit in the file `name`."""
    if comma := next((each for each in sizes if "," in each.text), None):
        yield (f"{name} uses decimal commas: {comma.text} was read as {comma.diameter_mm} mm.")
    if any(each.source is SizeSource.CAMERA for each in sizes):
        yield (
            f"{name} contains sizes measured by the camera, so the camera's error model is used."
        )
    if any(not each.fruit for each in sizes):
        yield (
            "The fruit have no names, so they were matched by size order within each"
            " cluster. This method cannot detect one fruit outgrowing another."
        )
    sized = {each.day for each in sizes if each.diameter_mm is not None}
    if unused := sorted({each.day for each in sizes} - sized):
        yield (
            f"These dates have no sizes and were skipped: {', '.join(map(str, unused))}."
            " The forecast uses the other dates."
        )
    days = list(dict.fromkeys(each.day for each in sizes if each.cluster == sizes[0].cluster))
    if days != sorted(days):
        yield f"The dates in {name} were out of order and have been sorted."
