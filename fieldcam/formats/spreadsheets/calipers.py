"""Reading of caliper tables in all common layouts.

Only the labels, dates, sizes and marks of docs/reference/file-formats.md are understood. The ledger
reports everything else, and every assumption is reported in a note. Ambiguous input is rejected.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from datetime import date
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import Self

from fieldcam._util.text import escape_surrogates
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.accounting import (
    Ledgers,
    account_for,
    drop_rows,
    leave_out_other_rows,
)
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.cells import FALLEN
from fieldcam.formats.spreadsheets.columns import visit_columns
from fieldcam.formats.spreadsheets.dates import Calendar, DateCell, parse_dates
from fieldcam.formats.spreadsheets.detection import name_fruit_by_row
from fieldcam.formats.spreadsheets.exports import is_matched_by_size
from fieldcam.formats.spreadsheets.groups import split_groups
from fieldcam.formats.spreadsheets.headers import HeadedTable
from fieldcam.formats.spreadsheets.layouts import CaliperCell, parse_cells
from fieldcam.formats.spreadsheets.ledger import FRUIT_NUMBERS, IGNORE, Ledger, Omission, Roles
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.readings import check_fruit_numbers, list_readings
from fieldcam.formats.spreadsheets.record import build_record
from fieldcam.formats.spreadsheets.rows import is_stray_row
from fieldcam.formats.spreadsheets.sheets import MAX_PER_PART, Problems
from fieldcam.formats.spreadsheets.sizes import (
    FruitOnDay,
    check_sizes,
    is_impossible,
    make_clusters_unique,
    resolve_cells,
)
from fieldcam.formats.spreadsheets.summary import TableSummary, summarize_days, summarize_marks
from fieldcam.formats.spreadsheets.tagged import ignore_beside_tags, prepare_for_trial
from fieldcam.formats.spreadsheets.trees import find_readable_settings, read_settings
from fieldcam.formats.spreadsheets.typos import format_typo
from fieldcam.formats.spreadsheets.unnamed import (
    check_unnamed,
    name_by_place,
    name_by_size_rank,
    set_aside_unranked,
)
from fieldcam.formats.spreadsheets.workbooks import find_tables
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.typos import find_season_typos, relabel_typo
from fieldcam.types import BlockRecord, Group, Setting
from fieldcam.types.stored_lists import compute_digest


@dataclass(frozen=True, slots=True)
class CaliperTable:
    """A block's caliper measurements, read from a table."""

    stated: StatedBlock
    notes: tuple[str, ...]
    """The assumptions made while reading it."""
    summary: TableSummary | None = None
    """None unless the table is from a file."""
    unused_roles: tuple[str, ...] = ()
    """The parts that were given a role, but that the file lacks."""
    cells: tuple[FruitOnDay, ...] = ()
    """The size cells of a file."""
    variety: str = ""
    """The variety or block that the file names for these rows, if it does."""
    treatment: str = ""
    checksum: str = ""
    """A digest of the file's bytes and of which rows these are, which no decoding changes."""

    @property
    def observed(self) -> BlockRecord:
        """What the table states. Its blank cells have no sightings."""
        return self.stated.record

    @property
    def record(self) -> BlockRecord:
        """The measurements with the blank cells filled in."""
        return self.stated.read().block

    def until(self, day: date) -> Self:
        """Return the table as it was read before it had any visit after a day."""
        cells = tuple(cell for cell in self.cells if cell.day <= day)
        whole = self.observed
        early = build_record(whole.name, cells, whole.is_numbered)
        record = replace(early.record, trees=whole.trees, cluster_of=whole.cluster_of)
        summary = self.summary and replace(self.summary, days=summarize_days(record))
        stated = replace(self.stated, record=record, listed=early.listed)
        table = replace(self, stated=stated, summary=summary, cells=cells)
        return table.ignore_unread(frozenset())

    def ignore_unread(self, contents: Set[str] | None = None) -> Self:
        """Return the table once the user has said that some `LeftOut.contents` don't matter.

        None ignores everything that is unread.
        """
        if self.summary is None:
            return self
        known = [k for k in self.summary.unread if contents is None or k.contents <= contents]
        parts = (
            replace(k, reason=Omission.USER) if k in known else k for k in self.summary.left_out
        )
        summary = replace(self.summary, left_out=tuple(parts))
        readings = list_readings(self.stated, self.cells, summary.unread)
        return replace(self, stated=replace(self.stated, alternatives=readings), summary=summary)


def read_calipers(
    path: Path,
    dates: Sequence[date] = (),
    *,
    block: str | None = None,
    roles: Mapping[str, str] = MappingProxyType({}),
    assumptions: Assumptions = NO_ASSUMPTIONS,
    by_tag: bool = False,
) -> CaliperTable:
    """Read the caliper sizes of one group from a CSV, Excel or OpenDocument file.

    Args:
        path: The file.
        dates: The dates of the visits, if the table only numbers them.
        block: The block, variety or treatment to read from a file with several. For a file with
            one, this is the name to give it; the default is the name in the file, or the file's.
        roles: What parts of the file are; see `Roles`.
        assumptions: The user's answers, such as what blank cells mean.
        by_tag: Whether the clusters are to be compared with a camera's. A `tag` column then names
            them, no number is invented, treatments are pooled, and fruit names are optional.

    Raises:
        OpenPartsError: If a part of the file needs a role.
        InputError: If the file cannot be used. The message lists every problem with its cell.
    """
    (table,) = read_groups(path, dates, block, roles, assumptions, by_tag, False).values()
    assert isinstance(table, CaliperTable)  # The error of the only group is raised.
    return table


def read_groups(
    path: Path,
    dates: Sequence[date] = (),
    block: str | None = None,
    roles: Mapping[str, str] = MappingProxyType({}),
    assumptions: Assumptions = NO_ASSUMPTIONS,
    by_tag: bool = False,
    allows_several: bool = True,
) -> dict[Group, CaliperTable | InputError]:
    """Read each group that `block` selects, with the arguments of `read_calipers`.

    A group that cannot be read has its error instead. If none can be read, the first is raised.
    """
    name, stem = escape_surrogates(path.name), escape_surrogates(path.stem)
    ledgers = {sheet.title: Ledger(sheet, FALLEN) for sheet in read_sheets(path)}
    given = Roles({**ignore_beside_tags(ledgers), **roles} if by_tag else roles)
    tables = find_tables(name, ledgers, given)
    groups = split_groups(name, tables, block, by_tag, allows_several)
    read: dict[Group, CaliperTable | InputError] = {}
    for group, selected in groups.items():
        notes = [selected[0].sheet.encoding_note]
        if by_tag and group.name not in ("", block):
            notes.append(f"The table's rows of {group.name} are taken to be block {block}.")
        title = (block if len(groups) == 1 else None) or group.name or stem
        named = Group(title, group.block or (stem if group.treatment else title), group.treatment)
        own = {title: ledger.copy() for title, ledger in ledgers.items()}
        leave_out_other_rows(tables, selected, own)
        rows = [drop_rows(table, partial(is_stray_row, table)) for table in selected]
        try:
            table = _read_group(name, named, rows, own, dates, given, assumptions, by_tag, notes)
            where = [(k.sheet.title, k.rows[0].number) for k in rows if k.rows]
            checksum = compute_digest(rows[0].sheet.checksum, where, dates)
            read[named] = replace(
                table, variety=group.block, treatment=group.treatment, checksum=checksum
            )
        except InputError as error:
            read[named] = error
    errors = [error for error in read.values() if isinstance(error, InputError)]
    if len(errors) == len(read):
        raise errors[0]
    unused = () if errors else tuple(given.unused.values())
    return {
        group: table if isinstance(table, InputError) else replace(table, unused_roles=unused)
        for group, table in read.items()
    }


def check_roles(groups: Mapping[Group, CaliperTable | InputError]) -> None:
    """Raise InputError if a part that the file lacks has a role, which may be mistyped."""
    for table in groups.values():
        if isinstance(table, CaliperTable) and table.unused_roles:
            raise InputError(
                f"The file has no {' and no '.join(table.unused_roles)}.",
                "Name each part as it is listed, or leave out its role.",
            )


def _read_group(
    name: str,
    group: Group,
    tables: Sequence[HeadedTable],
    ledgers: Ledgers,
    dates: Sequence[date],
    given: Roles,
    assumptions: Assumptions,
    by_tag: bool,
    notes: list[str],
) -> CaliperTable:
    """Read the rows of one group of the file `name`, and add to the `notes` about it."""
    problems = Problems(name)
    cells = []
    settings: dict[str, Mapping[Setting, float]] = {}
    if by_tag:
        tables = [name_fruit_by_row(table) for table in tables]
    questions = Problems(name)
    for table in tables:
        parsed: list[CaliperCell] = []
        with problems.collect():
            parsed, note = parse_cells(table, dates, given, problems)
            notes.append(note)
            settings.update({} if by_tag else read_settings(table, find_readable_settings(table)))
        with problems.collect():
            cells += account_for(table, parsed, ledgers[table.sheet.title], given, questions)
    read_mm = Counter(cell.size.diameter_mm for cell in cells)
    for title in [title for title in ledgers if all(title != k.sheet.title for k in tables)]:
        questions.add(*ledgers[title].close_sheet(read_mm))
    questions.raise_if_any()
    titles = [
        name,
        *(text for table in tables for text in (table.sheet.title or "", *table.titles)),
    ]
    calendar = parse_dates((cell.day for cell in cells), problems, date.today(), titles)
    corrected = _correct_dates(calendar, given, problems)
    sizes, trees, tree_notes = resolve_cells(cells, corrected, settings)
    impossible = tuple(fruit.location for fruit in sizes if is_impossible(fruit.diameter_mm))
    if not problems and not any(size.diameter_mm is not None for size in sizes):
        hint = "Enter them, or delete those rows."
        of_group = f" for {group.name}" if any(table.rows for table in tables) else ""
        raise InputError(f"{name} contains no sizes{of_group}.", hint)
    left_out = (part.part for ledger in ledgers.values() for part in ledger.left_out)
    unused = [part for part in dict.fromkeys(left_out) if part.startswith("column")]
    numbered, cluster_of = make_clusters_unique(
        check_sizes(name, sizes, unused, problems), problems
    )
    if by_tag and cluster_of:
        raise InputError(
            f"In {name}, the cluster numbers restart on each tree, so they are not tags.",
            "Add a column named `tag` with the number on each cluster's tag.",
        )
    if by_tag:
        numbered, note = prepare_for_trial(numbered)
        notes.append(note)
    if given.get(FRUIT_NUMBERS) == IGNORE and any(fruit.fruit for fruit in numbered):
        numbered = [replace(fruit, fruit="") for fruit in numbered]
    else:
        problems.add(*check_unnamed(numbered))
        if not by_tag:
            has_fruit_rows = all(len(visit_columns(table)) > 1 for table in tables)
            numbered, note = name_by_place(numbered, has_fruit_rows)
            notes.append(note)
    named = name_by_size_rank(numbered)
    if not by_tag:  # A trial compares each size with the camera's, whatever its rank.
        ranked = {fruit.cluster for fruit in numbered if not fruit.fruit}
        named, note = set_aside_unranked(named, ranked, assumptions)
        notes.append(note)
    if not named:
        problems.raise_if_any()
    is_numbered = all(k.fruit for k in numbered) and not any(map(is_matched_by_size, tables))
    stated = build_record(group.name, named, is_numbered)
    trees = {label: replace(tree, treatment=group.treatment) for label, tree in trees.items()}
    record = replace(stated.record, trees=trees, cluster_of=cluster_of)
    if problems:
        # Typos alone only cause a warning, but list them since the file needs editing anyway.
        typos = (relabel_typo(typo, record) for typo in find_season_typos(record))
        problems.add(*(InputError(format_typo(typo)) for typo in typos))
        listed = impossible[:MAX_PER_PART]  # In another unit, every size is impossible.
        problems.add(*(InputError(f"{name}: no fruitlet has this size.") for name in listed))
    problems.raise_if_any()
    notes += [*calendar.notes, *tree_notes, *_collect_notes(name, numbered)]
    if any(tree.settings for tree in trees.values()):
        notes.append("A bloom count or trunk size in the table is used for its tree.")
    marks = ((k.cluster, k.fruit, k.day, k.text) for k in named if k.text and not k.diameter_mm)
    parts = [part for ledger in ledgers.values() for part in ledger.left_out]
    parts += check_fruit_numbers(named)
    summary = TableSummary(
        summarize_days(record),
        summarize_marks(record, marks),
        tuple(sorted(parts, key=lambda omission: not omission.is_prominent)),
    )
    distinct_notes = tuple(dict.fromkeys(filter(None, notes)))
    stated = StatedBlock(record, stated.listed, assumptions, impossible)
    read = CaliperTable(stated, distinct_notes, summary, cells=tuple(named))
    return read.ignore_unread(frozenset())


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
    if comma := next((fruit for fruit in sizes if "," in fruit.text), None):
        yield (f"{name} uses decimal commas: {comma.text} was read as {comma.diameter_mm} mm.")
    if any(fruit.source.is_camera for fruit in sizes):
        yield f"{name} contains sizes measured by the camera, so the camera's error model is used."
    if any(not fruit.fruit for fruit in sizes):
        yield (
            "The fruit have no names, so they were matched by size order within each"
            " cluster. This method cannot detect one fruit outgrowing another."
        )
    sized = {fruit.day for fruit in sizes if fruit.diameter_mm is not None}
    if unused := sorted({fruit.day for fruit in sizes} - sized):
        yield (
            f"These dates have no sizes and were skipped: {', '.join(map(str, unused))}."
            " The forecast uses the other dates."
        )
    days = list(dict.fromkeys(fruit.day for fruit in sizes if fruit.cluster == sizes[0].cluster))
    if days != sorted(days):
        yield f"The dates in {name} were out of order and have been sorted."
