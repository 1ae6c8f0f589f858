"""Reading of caliper tables in all common layouts.

Only the labels, dates, sizes and marks of docs/reference/file-formats.md are understood. The ledger
reports everything else, and every assumption is reported in a note. Ambiguous input is rejected.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from datetime import date
from functools import partial
from itertools import pairwise, product
from pathlib import Path
from types import MappingProxyType
from typing import Self

from fieldcam._util.limits import MAX_DATES, MAX_FRUITS, MAX_SIZES
from fieldcam._util.text import escape_surrogates
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.blank_sheet import LEGEND
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.cells import FALLEN, parse_size_cell
from fieldcam.formats.spreadsheets.dates import (
    Calendar,
    DateCell,
    count_days,
    is_date_like,
    may_be_same_day,
    parse_dates,
    strip_time,
)
from fieldcam.formats.spreadsheets.exports import is_matched_by_size, list_exported_columns
from fieldcam.formats.spreadsheets.forms import is_entry_time, is_other_event
from fieldcam.formats.spreadsheets.groups import is_group_heading, split_groups
from fieldcam.formats.spreadsheets.headers import (
    REPLICATE,
    ROW,
    TREE,
    HeadedTable,
    TableRow,
    column_names,
    is_unit,
)
from fieldcam.formats.spreadsheets.layouts import (
    CLUSTER,
    DATE,
    FRUIT,
    LAYOUTS_HINT,
    TAG,
    CaliperCell,
    describes_visit,
    find_any_table,
    find_caliper_table,
    find_fruit_columns,
    find_summary_rows,
    get_other_trait,
    has_dates,
    is_field_book,
    is_stray_row,
    list_label_columns,
    list_size_columns,
    name_fruit_by_row,
    parse_cells,
    visit_columns,
)
from fieldcam.formats.spreadsheets.ledger import (
    FRUIT_NUMBERS,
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
from fieldcam.formats.spreadsheets.readers import read_sheets
from fieldcam.formats.spreadsheets.readings import check_fruit_numbers, list_readings
from fieldcam.formats.spreadsheets.record import build_record
from fieldcam.formats.spreadsheets.sheets import FORMULA, MAX_PER_PART, Problems, check_limit, quote
from fieldcam.formats.spreadsheets.sizes import (
    FruitOnDay,
    check_sizes,
    is_impossible,
    make_clusters_unique,
    resolve_cells,
)
from fieldcam.formats.spreadsheets.summary import TableSummary, summarize_days, summarize_marks
from fieldcam.formats.spreadsheets.trees import find_readable_settings, read_settings
from fieldcam.formats.spreadsheets.typos import format_typo
from fieldcam.formats.spreadsheets.unnamed import (
    check_unnamed,
    name_by_place,
    name_by_size_rank,
    set_aside_unranked,
)
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.typos import find_season_typos, relabel_typo
from fieldcam.types import BlockRecord, Group, Setting
from fieldcam.types.stored_lists import compute_digest

_REMARK_IN_LABEL = re.compile(r"[(*?=]")
_FIELD_BOOK_FIELD = re.compile(
    r"value|person|collector|location|geo_coordinates|number|rep|device_name|attached_\w+"
)
_PARENT_COLUMNS = ("_parent_index", "parent_key", "parentglobalid")
"""What links a form's repeat group to its submissions, in KoboToolbox, ODK and Survey123."""
Ledgers = Mapping[str | None, Ledger]
"""The ledger of each sheet, by its title."""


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
    given = Roles({**_ignore_beside_tags(ledgers), **roles} if by_tag else roles)
    tables = _find_tables(name, ledgers, given)
    groups = split_groups(name, tables, block, by_tag, allows_several)
    read: dict[Group, CaliperTable | InputError] = {}
    for group, selected in groups.items():
        notes = []
        if by_tag and group.name not in ("", block):
            notes.append(f"The table's rows of {group.name} are taken to be block {block}.")
        title = (block if len(groups) == 1 else None) or group.name or stem
        named = Group(title, group.block or (stem if group.treatment else title), group.treatment)
        own = {title: ledger.copy() for title, ledger in ledgers.items()}
        _leave_out_other_rows(tables, selected, own)
        rows = [_drop_rows(table, partial(is_stray_row, table)) for table in selected]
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
            cells += _account_for(table, parsed, ledgers[table.sheet.title], given, questions)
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
    numbered, cluster_of = make_clusters_unique(check_sizes(name, sizes, problems), problems)
    if by_tag and cluster_of:
        raise InputError(
            f"In {name}, the cluster numbers restart on each tree, so they are not tags.",
            "Add a column named `tag` with the number on each cluster's tag.",
        )
    if by_tag:
        numbered, note = _prepare_for_trial(numbered)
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


def list_parts(path: Path) -> list[str]:
    """Return the names for `Roles` of a file's columns and sheets, or raise InputError."""
    sheets = [sheet for sheet in read_sheets(path) if sheet.rows]
    parts = []
    for sheet in sheets:
        table = find_any_table(sheet)
        filled = {k for row in sheet.rows for k, text in enumerate(row.cells) if text}
        parts += [name_column(table, index)[0] for index in sorted(filled)]
    return [*dict.fromkeys(parts), *(f"sheet {sheet.title}" for sheet in sheets if sheet.title)]


def _ignore_beside_tags(ledgers: Ledgers) -> dict[str, str]:
    """Return the roles that ignore a table's own cluster numbers if it also has the tags."""
    roles = {}
    for table in (find_any_table(ledger.sheet) for ledger in ledgers.values() if ledger.sheet.rows):
        for name, index in table.columns.items():
            if name in CLUSTER and name not in TAG and table.column(TAG):
                roles[name_column(table, index)[0]] = IGNORE
    return roles


def _expand_bare_clusters(sizes: Sequence[FruitOnDay]) -> list[FruitOnDay]:
    """Apply a cluster's only entry of a day to all of its named fruitlets, if that has no size."""
    entries = Counter((size.cluster, size.day) for size in sizes)
    has_names = any(size.fruit for size in sizes)
    expanded = []
    for size in sizes:
        if has_names and size.diameter_mm is None and entries[size.cluster, size.day] == 1:
            names = {other.fruit for other in sizes if other.cluster == size.cluster} - {""}
            expanded += [replace(size, fruit=name) for name in sorted(names) or ["1"]]
        else:
            expanded.append(size)
    return expanded


def _find_misnamed_clusters(sizes: Sequence[FruitOnDay]) -> set[int]:
    """Return the clusters in which a name is missing, or gives way to another between visits."""
    names: dict[int, dict[date, set[str]]] = {}
    for size in sorted(sizes, key=lambda size: size.day):
        names.setdefault(size.cluster, {}).setdefault(size.day, set()).add(size.fruit)
    if all(size.fruit for size in sizes) and any(check_fruit_numbers(sizes)):
        return set(names)
    misnamed = {size.cluster for size in sizes if not size.fruit}
    for cluster, by_day in names.items():
        if any(before - after and after - before for before, after in pairwise(by_day.values())):
            misnamed.add(cluster)
    return misnamed


def _prepare_for_trial(sizes: Sequence[FruitOnDay]) -> tuple[list[FruitOnDay], str]:
    """Return the cells without the names that cannot link visits, and a note on any such."""
    sizes = _expand_bare_clusters(sizes)
    misnamed = _find_misnamed_clusters(sizes)
    cleaned = [replace(size, fruit="") if size.cluster in misnamed else size for size in sizes]
    if cleaned == sizes:
        return cleaned, ""
    tags = ", ".join(map(str, sorted(misnamed)))
    return cleaned, f"Fruit names are missing or change between visits at these tags: {tags}."


def _find_tables(name: str, ledgers: Ledgers, roles: Roles) -> list[HeadedTable]:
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
    return [_drop_ignored(table, ledgers[table.sheet.title], roles) for table in dated]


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


def _leave_out_other_rows(
    tables: Sequence[HeadedTable], selected: Sequence[HeadedTable], ledgers: Ledgers
) -> None:
    kept = {(table.sheet.title, row.number) for table in selected for row in table.rows}
    for table in tables:
        ledger = ledgers[table.sheet.title]
        others = [row.number for row in table.rows if (table.sheet.title, row.number) not in kept]
        # A legend beside the rows of another block is about this one too.
        columns = set(table.columns.values())
        cells = [cell for cell in ledger.find(others) if cell[1] in columns]
        cells = ledger.find() if len(others) == len(table.rows) else cells
        ledger.leave_out(cells, name_position(table.sheet, "other rows")[0], Omission.OTHER_BLOCK)


def _drop_ignored(table: HeadedTable, ledger: Ledger, roles: Roles) -> HeadedTable:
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
        or (index, name) == (0, "")
    }
    dropped = ignored | find_summary_rows(table, labels)
    return _drop_rows(table, lambda row: row.number in dropped or get_other_trait(row))


def _drop_rows(table: HeadedTable, is_dropped: Callable[[TableRow], object]) -> HeadedTable:
    return replace(table, rows=tuple(row for row in table.rows if not is_dropped(row)))


def _account_for(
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
