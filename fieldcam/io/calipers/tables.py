"""Reading of caliper tables in all common layouts.

Every assumption made while reading is reported in a note. Ambiguous input is rejected.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path

from fieldcam._util.text import escape_surrogates, format_count
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.blanks import fill_blanks
from fieldcam.growth.typos import find_season_typos
from fieldcam.io.calipers.groups import select_group
from fieldcam.io.calipers.layouts import (
    LAYOUTS_HINT,
    drop_summary_rows,
    find_caliper_table,
    has_dates,
    is_summary_row,
    parse_cells,
)
from fieldcam.io.calipers.record import build_record
from fieldcam.io.calipers.sizes import (
    FruitOnDay,
    check_sizes,
    make_clusters_unique,
    name_by_size_rank,
    resolve_cells,
)
from fieldcam.io.calipers.typos import format_typo
from fieldcam.io.tables.dates import parse_dates
from fieldcam.io.tables.headers import Table
from fieldcam.io.tables.readers import read_sheets
from fieldcam.io.tables.sheets import Problems, Sheet
from fieldcam.types import BlockRecord, SizeSource


@dataclass(frozen=True, slots=True)
class CaliperTable:
    """A block's caliper measurements, read from a table."""

    observed: BlockRecord
    """What the table states. Its blank cells have no sightings."""
    notes: tuple[str, ...]
    """The assumptions made while reading it."""
    assumptions: Assumptions = NO_ASSUMPTIONS
    """The user's answers about the table."""

    @property
    def record(self) -> BlockRecord:
        """The measurements with the blank cells filled in."""
        return fill_blanks(self.observed, self.assumptions)[0]


def read_calipers(
    path: Path,
    dates: Sequence[date] = (),
    *,
    block: str | None = None,
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> CaliperTable:
    """Read caliper sizes from a CSV, Excel or OpenDocument file.

    Args:
        path: The file.
        dates: The dates of the visits, if the table only numbers them.
        block: The block, variety or treatment to read from a file with several. For a file with
            one, this is the name to give it; the default is the name in the file, or the file's.
        assumptions: The user's answers, such as what blank cells mean.

    Raises:
        InputError: If the file cannot be used. The message lists every problem with its cell.
    """
    name = escape_surrogates(path.name)
    problems = Problems(name)
    tables, sheet_notes = _find_caliper_tables(name, read_sheets(path))
    sheet_notes += [note for table in tables for note in _note_summary_rows(table)]
    tables, group = select_group(name, [*map(drop_summary_rows, tables)], block)
    cells = []
    for table in tables:
        with problems.collect():
            parsed, table_notes = parse_cells(table, dates, problems)
            cells += parsed
            sheet_notes += table_notes
    titles = [name, *(text for each in tables for text in (each.sheet.title or "", *each.titles))]
    calendar = parse_dates((cell.day for cell in cells), problems, date.today(), titles)
    sizes, tree_note = resolve_cells(cells, calendar)
    sizes = check_sizes(name, sizes, problems)
    numbered, renumbering = make_clusters_unique(name, sizes, problems)
    named = name_by_size_rank(numbered, problems)
    if not named:
        problems.raise_if_any()
    title = block or group or escape_surrogates(path.stem)
    record = build_record(title, named, is_numbered=all(each.fruit for each in numbered))
    if problems:
        # Typos alone only cause a warning, but list them since the file needs editing anyway.
        problems.add(*(InputError(format_typo(each)) for each in find_season_typos(record)))
    problems.raise_if_any()
    notes = (
        f"Only the rows for {group} were read." if block and group and group != block else "",
        *sheet_notes,
        *calendar.notes,
        tree_note,
        renumbering,
        *_collect_notes(name, numbered),
    )
    return CaliperTable(record, tuple(dict.fromkeys(filter(None, notes))), assumptions)


def _find_caliper_tables(name: str, sheets: Sequence[Sheet]) -> tuple[list[Table], list[str]]:
    """Return the caliper tables among the sheets, and notes on the sheets that were skipped."""
    filled = [sheet for sheet in sheets if sheet.rows]
    if not filled:
        raise InputError(f"{name} is empty.")
    tables = [(sheet, find_caliper_table(sheet)) for sheet in filled]
    found = [table for _, table in tables if table is not None]
    if not found:
        top = " ".join(filter(None, filled[0].rows[0].cells))[:60]
        raise InputError(
            f"{name} has no caliper table header. It begins with {top!r}.", LAYOUTS_HINT
        )
    others = [sheet.title or "" for sheet, table in tables if table is None]
    dated = [table for table in found if has_dates(table)] or found
    undated = [table.sheet.title or "" for table in found if table not in dated]
    return dated, [
        *_note_skipped_sheets("without a caliper table", others),
        *_note_skipped_sheets("without a date in their name or a date column", undated),
        *_note_skipped_sheets("without rows", [t.sheet.title or "" for t in found if not t.rows]),
    ]


def _note_skipped_sheets(which: str, sheets: Sequence[str]) -> Iterator[str]:
    if sheets:
        yield f"Skipped sheets {which}: {', '.join(sheets)}."


def _note_summary_rows(table: Table) -> Iterator[str]:
    if rows := [row for row in table.rows if is_summary_row(row)]:
        count = format_count(len(rows), "summary row")
        yield f"Skipped {count}, such as averages. The first is {rows[0].location}."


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
