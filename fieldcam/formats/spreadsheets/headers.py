"""Detection of a sheet's header, filling of merged cells, and unique tree names.

A header may have titles above it and may span two rows.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from operator import eq

from fieldcam._util.limits import MAX_NAME_CHARS, MAX_ROWS, MAX_TITLE_ROWS
from fieldcam._util.text import normalize_name
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.dates import is_date_like
from fieldcam.formats.spreadsheets.sheets import (
    MAX_PER_PART,
    UNCALCULATED,
    Sheet,
    SheetRow,
    check_limit,
    normalize_label,
    parse_whole_number,
    quote,
)
from fieldcam.types.blocks import fold_replicate

UNITS = {
    "cm": 10.0,
    **dict.fromkeys(("in", "inch", "inches", '"', "\u2033"), 25.4),
    **dict.fromkeys(("um", "\u00b5m", "\u03bcm"), 0.001),
}
"""The length in mm of each other unit that a heading may name."""
DITTO_MARKS = frozenset({'"', "''", "\u3003", "\u201d", "ditto"})
_ANY_UNIT = "|".join(("mm", *UNITS))
_UNIT = re.compile(rf"[(\[]?({_ANY_UNIT})[)\]]?")
_UNIT_SUFFIX = re.compile(rf"(?: in)?(?:[._, ]*[(\[]|[., ]+)({_ANY_UNIT})[)\]]?$")
_NUMBER_SUFFIX = re.compile(r"_(?:no|nr|num|number|#)\.?$|#$")
IsHeading = Callable[[Sequence[str]], bool]
"""A predicate on the normalized names from `column_names`."""
PLOT = ("trial_plot",)
"""`trials.py` gives this name to a plot of several trees."""
ROW = ("row", "tree_row", "row_id", *PLOT)
"""Tree numbers may restart in each row, or else in each plot."""
TREATMENT_DETAIL = "treatment_detail"
"""The start of the name of a column that `trials.py` has joined with the treatment."""
TREE = ("tree", "tree_id")
REPLICATE = ("replicate", "rep", "rep.", "replication", "replicate_id", "rep_id")
UNKNOWN_WORDS = frozenset({"", "na", "n/a", "nan", "#n/a", "-", ".", "?"})
"""What stands for an unknown row, replicate, bloom count or trunk size, in lowercase."""
_FORMULA_ERROR = re.compile(rf"#\S+[!?]|#N/?[ADV]|Err:\d{{3}}|{UNCALCULATED}")
"""A spreadsheet's error value, such as #REF! or #N/A, in English or another language."""
_NAME_PART = re.compile(r"\d+|[^\W\d_]+|[^\s_.:#/-]")
"""A number, a word or a sign in the name of a tree or a row. The separators don't matter."""
_NAME_PREFIXES = frozenset({"tree", "row", "no", "nr", "number"})


@dataclass(frozen=True, slots=True)
class TableRow:
    """One row below the header."""

    sheet: Sheet
    columns: dict[str, int]
    number: int
    cells: dict[str, str]
    """The cell texts by column name."""

    @property
    def location(self) -> str:
        """The row's location, for error messages."""
        return self.sheet.row_location(self.number)

    def cell_location(self, column: str) -> str:
        """Return the location of the row's cell in a column, for error messages."""
        return self.sheet.cell_location(self.number, self.columns[column], column)

    def label(self, column: str) -> str:
        """Return the text in a column, or raise `InputError` if it is a formula's error.

        A row with nothing but errors counts as empty, because formulas are filled down in advance.
        """
        text = self.cells[column]
        if not _FORMULA_ERROR.fullmatch(text):
            return normalize_name(text)
        if all(map(_FORMULA_ERROR.fullmatch, filter(None, self.cells.values()))):
            return ""
        raise InputError(
            f"{self.cell_location(column)}: the formula has no value ({quote(text)}).",
            "Correct it in a spreadsheet program, or type the name.",
        )

    def name(self, column: str) -> str:
        """Return the name in a column, such as a tree's; raise `InputError` if it is invalid."""
        text = self.label(column)
        if len(text) > MAX_NAME_CHARS:
            raise InputError(
                f"{self.cell_location(column)}: {quote(text)} has {len(text):,} characters.",
                f"Use a name of at most {MAX_NAME_CHARS} characters.",
            )
        return text

    def integer(self, column: str, what: str) -> int:
        """Return the whole number in a column, such as a tag, or raise InputError."""
        text = self.cells[column]
        number = parse_whole_number(text)
        if number is None:
            problem = f"{quote(text)} is not a {what} number" if text else f"the {what} is missing"
            raise InputError(f"{self.location}: {problem}.")
        return number


@dataclass(frozen=True, slots=True)
class HeadedTable:
    """A header and the rows below it."""

    sheet: Sheet
    header: range
    """The indices of the header's rows in the sheet."""
    names: tuple[str, ...]
    """The name of each column, or "" if it has none."""
    columns: dict[str, int]
    """The index of the first column with each name, in lowercase and without units."""
    duplicates: frozenset[str]
    """The names that occur in more than one column."""
    rows: tuple[TableRow, ...]
    titles: tuple[str, ...]
    """The text above the header."""
    bad_rows: tuple[InputError, ...]
    """An error for each row that decimal commas have split; such rows are not in `rows`."""

    @property
    def heading(self) -> int:
        """The number of the header's first row."""
        return self.sheet.rows[self.header.start].number

    @property
    def name(self) -> str:
        """The name of the file and sheet."""
        return self.sheet.name

    def heading_location(self, column: str) -> str:
        """Return the location of a column's header, for error messages."""
        return self.sheet.cell_location(self.heading, self.columns[column], column)

    def column(self, names: Sequence[str]) -> str | None:
        """Return the first of these columns that exists, raising InputError if it is duplicated."""
        found = next((name for name in names if name in self.columns), None)
        if found is not None:
            self.check_unique(found)
        return found

    def check_unique(self, name: str) -> None:
        """Raise InputError if more than one column has this name."""
        if name in self.duplicates:
            start = self.sheet.row_location(self.heading)
            raise InputError(f"{start}: there are two columns named {name}.")


def find_table(sheet: Sheet, is_heading: IsHeading, max_rows: int = MAX_ROWS) -> HeadedTable | None:
    """Find a header row near the top of a sheet and return the table below it, or None.

    `is_heading` decides from a row's normalized column names whether it is the header.
    """
    for start, length, names in _candidates(sheet.rows, is_heading):
        if is_heading([name for name in names if name]):
            check_limit(sheet.name, len(sheet.rows), max_rows, "rows")
            return build_table(sheet, start, length, names)
    return None


def column_names(cells: Sequence[str]) -> list[str]:
    """Normalize headers to lowercase with underscores, keeping units other than mm."""
    return [_column_name(cell) for cell in cells]


@lru_cache(maxsize=4096)
def _column_name(cell: str) -> str:
    """Normalize one header to lowercase with underscores, keeping units other than mm."""
    written = cell.lower().strip()
    unit = _UNIT_SUFFIX.search(written)
    name = re.sub(r"\s+", "_", _UNIT_SUFFIX.sub("", written).strip())
    name = _NUMBER_SUFFIX.sub("", name)
    return f"{name}_{unit[1]}" if unit and unit[1] in UNITS else name


def _candidates(
    rows: Sequence[SheetRow], is_heading: IsHeading
) -> Iterator[tuple[int, int, list[str]]]:
    """Yield each possible header as its start index, row count and column names."""
    for start, row in enumerate(rows[: MAX_TITLE_ROWS + 1]):
        below = rows[start + 1].cells if start + 1 < len(rows) else ()
        # A row above a complete header is a title unless it contains a date.
        is_title = is_heading(column_names(below)) and not any(map(is_date_like, row.cells))
        if below and not is_title and (names := _join_header_rows(row.cells, below)):
            yield start, 2, names
        yield start, 1, column_names(row.cells)


def _join_header_rows(upper: Sequence[str], lower: Sequence[str]) -> list[str]:
    """Combine a two-row header of names and units, or of measures and dates.

    Returns:
        The column names, or an empty list if the lower row is not part of the header.
    """
    width = max(len(upper), len(lower))
    above = [*upper, *[""] * (width - len(upper))]
    below = [*lower, *[""] * (width - len(lower))]
    if all(map(is_unit, filter(None, below))):
        units = [f" ({cell.lower().strip('()[]')})" if cell else "" for cell in below]
        return column_names([one + unit for one, unit in zip(above, units, strict=True)])
    if len(lower) == 1 and not is_date_like(lower[0]):  # A section title, such as a variety.
        return []
    if not any(map(is_date_like, [*above, *below])) or any(map(_is_number, below)):
        return []
    return column_names(list(_with_dates(above, below)))


def _with_dates(above: Sequence[str], below: Sequence[str]) -> Iterator[str]:
    """Yield column names from two header rows that pair measurement names with dates.

    Each upper name extends rightward, as in merged cells.
    """
    carried = ""
    for one, two in zip(above, below, strict=True):
        carried = one if one else carried
        if two and is_date_like(carried):
            yield _measured_on(two, carried)
        elif carried and is_date_like(two):
            yield _measured_on(carried, two)
        else:
            yield two or one


def _measured_on(name: str, day: str) -> str:
    """Combine a size heading and a date into a column name such as diam.2026-05-10.

    Any unit is moved to the end.
    """
    unit = _UNIT_SUFFIX.search(name.lower())
    return f"{_UNIT_SUFFIX.sub('', name.lower())}.{day}{unit[0] if unit else ''}"


def is_unit(text: str) -> bool:
    """Return whether a heading only names a unit of length."""
    return _UNIT.fullmatch(text.lower()) is not None


def _is_number(cell: str) -> bool:
    return bool(re.fullmatch(r"[+-]?\d+(?:[.,]\d+)?", cell)) and not is_date_like(cell)


def build_table(sheet: Sheet, start: int, length: int, names: Sequence[str]) -> HeadedTable:
    """Build the table whose header has `length` rows starting at index `start`."""
    columns = {name: names.index(name) for name in names if name}
    duplicates = frozenset(name for name in columns if names.count(name) > 1)
    width = len(names)
    end = start + length
    # Skip headers that are repeated on each printed page.
    header = [column_names(row.cells) for row in sheet.rows[start:end]]
    below = [row for row in sheet.rows[end:] if not _is_repeated(row, header)]
    long = [row for row in below if len(row.cells) > width and sheet.separator == ","]
    split = {row for row in long if all(map(str.isdigit, row.cells[-2:]))}
    if 2 * len(split) <= len(long):  # The extra cells are a column without a heading.
        split.clear()
    rows = tuple(_make_row(sheet, columns, width, row) for row in below if row not in split)
    bad_rows = tuple(
        InputError(
            f"{sheet.row_location(row.number)}: there are {len(row.cells)} cells but {width}"
            " headers. Are commas used both as decimal marks and as separators?",
            "Save the table with semicolons as separators, or with decimal points.",
        )
        for row in long
        if row in split
    )
    titles = tuple(" ".join(filter(None, row.cells)) for row in sheet.rows[:start])
    return HeadedTable(
        sheet, range(start, end), tuple(names), columns, duplicates, rows, titles, bad_rows
    )


def _is_repeated(row: SheetRow, header: Sequence[Sequence[str]]) -> bool:
    """Return whether a row equals one of a header's, normalizing no more cells than it takes."""
    return any(
        len(names) == len(row.cells)
        and all(map(eq, names, map(_column_name, row.cells), strict=True))
        for names in header
    )


def guess_table(sheet: Sheet) -> HeadedTable:
    """Return the table of a nonempty sheet with unknown headings, which precede its numbers."""
    numeric = (k for k, row in enumerate(sheet.rows) if sum(map(_is_number, row.cells)) > 1)
    if first := next(numeric, 1):
        return build_table(sheet, first - 1, 1, column_names(sheet.rows[first - 1].cells))
    return build_table(sheet, 0, 0, [""] * len(sheet.rows[0].cells))


def _make_row(sheet: Sheet, columns: dict[str, int], width: int, row: SheetRow) -> TableRow:
    padded = [*row.cells, *[""] * (width - len(row.cells))]
    return TableRow(sheet, columns, row.number, {name: padded[i] for name, i in columns.items()})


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


def fill_down(table: HeadedTable, rule: FillRule) -> tuple[list[TableRow], str]:
    """Fill empty cells from the row above, as for merged cells, in the rule's columns.

    Returns:
        The rows, and a note for the user that is empty if nothing was filled.
    """
    rows = list(_fill_rows(table.rows, rule))
    pairs = zip(table.rows, rows, strict=True)
    changed = [(old, new) for old, new in pairs if old.cells != new.cells]
    if not changed:
        return rows, ""
    old, new = changed[0]
    columns = [name for name in new.cells if old.cells[name] != new.cells[name]]
    return rows, (
        f"Empty cells below a {' or a '.join(columns)} were given the value above them, as if"
        f" they were merged. The first is in {old.location}."
    )


def _fill_rows(rows: Sequence[TableRow], rule: FillRule) -> Iterator[TableRow]:
    """Yield the rows with empty cells filled from the row above, as `rule` allows."""
    above: dict[str, str] = {}
    for row in rows:
        labels = (*rule.nested, *rule.independent) if above else ()
        cells = row.cells | {name: above[name] for name in labels if row.cells[name] in DITTO_MARKS}
        inherited = dict(_inherited_values(cells, above, rule)) if above else {}
        filled = replace(row, cells=cells | inherited)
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


@dataclass(frozen=True, slots=True)
class TreeRef:
    """A tree as named in one line of a table."""

    location: str
    """The line's location."""
    row: str
    """The orchard row, or empty if the table has none."""
    tree: str
    replicate: str = ""
    treatment: str = ""
    plot: str = ""


def parse_tree(table: HeadedTable, row: TableRow) -> TreeRef:
    """Read a row's tree. In a table without trees, each replicate stands for one."""

    def read_name(headings: Sequence[str], may_be_unknown: bool) -> str:
        column = table.column(headings)
        if column is None:
            return ""
        if may_be_unknown and normalize_name(row.cells[column]).lower() in UNKNOWN_WORDS:
            return ""
        return normalize_label(row.name(column))

    orchard_row = read_name(ROW, may_be_unknown=True)
    tree = read_name(TREE, may_be_unknown=False)
    replicate = read_name(REPLICATE, may_be_unknown=True)
    plot = read_name(PLOT, may_be_unknown=True)
    return TreeRef(row.location, orchard_row, tree or replicate, replicate, plot=plot)


def list_place_columns(table: HeadedTable) -> list[str]:
    """Return the columns that say where a tree is, from the widest to the narrowest."""
    return list(dict.fromkeys(filter(None, map(table.column, (REPLICATE, ROW, PLOT, TREE)))))


def unify_spellings(trees: Sequence[TreeRef]) -> tuple[list[TreeRef], str]:
    """Give each tree and row its most common spelling, and return a note if any was changed."""
    trees = _unify_replicates(trees)
    row_names = _choose_spellings([ref.row for ref in trees], initial="r")
    tree_names = _choose_spellings([ref.tree for ref in trees], initial="t")
    changes = [
        f"{noun} {quote(written)} was read as {quote(chosen)}"
        for noun, names in (("row", row_names), ("tree", tree_names))
        for written, chosen in names.items()
        if written != chosen
    ]
    unified = list(trees)
    if changes:
        unified = [replace(k, row=row_names[k.row], tree=tree_names[k.tree]) for k in trees]
    listed = ", ".join(changes[:MAX_PER_PART]) + (", and so on" if changes[MAX_PER_PART:] else "")
    return unified, f"Some names are spelled in several ways: {listed}." if changes else ""


def _unify_replicates(trees: Sequence[TreeRef]) -> Sequence[TreeRef]:
    """Give R3 and 3 their commonest spelling, also where the replicate stands for the tree."""
    names = [name for name, _ in Counter(ref.replicate for ref in trees).most_common()]
    spellings = {fold_replicate(name): name for name in reversed(names)}
    if len(spellings) == len(names):
        return trees
    unified = []
    for ref in trees:
        name = spellings[fold_replicate(ref.replicate)]
        tree = name if ref.tree == ref.replicate else ref.tree
        unified.append(replace(ref, replicate=name, tree=tree))
    return unified


def _choose_spellings(names: Sequence[str], initial: str) -> dict[str, str]:
    """Map each name to the commonest that differs only in case, separators or a prefix.

    `initial` is a prefix too, as in T3, unless other letters show that it tells trees apart.
    """
    counts = Counter(names)
    parts = {name: _NAME_PART.findall(name.casefold()) for name in counts}
    words = {part for of_name in parts.values() for part in of_name if part.isalpha()}
    prefixes = _NAME_PREFIXES | words if words - _NAME_PREFIXES == {initial} else _NAME_PREFIXES
    chosen: dict[tuple[str, ...], str] = {}
    spellings = {}
    for name in sorted(counts, key=lambda name: (-counts[name], len(name))):
        key = tuple(normalize_label(part) for part in parts[name] if part not in prefixes)
        spellings[name] = chosen.setdefault(key or (name,), name)
    return spellings


def make_tree_names(trees: Sequence[TreeRef]) -> tuple[list[str], str]:
    """Return a unique name for each tree, and a note if any was changed.

    If tree numbers restart in each row, tree 1 of row 2 becomes 2-1.

    Raises:
        InputError: If the `row` column could be either orchard rows or line numbers, or if a
            tree has a row on only some of its lines.
    """
    rows_of: dict[str, set[str]] = {}
    for ref in trees:
        rows_of.setdefault(ref.tree, set()).add(ref.row)
    again = next((tree for tree, rows in rows_of.items() if tree and len(rows) > 1), None)
    if again is None:
        return [ref.tree for ref in trees], ""
    for ref in trees:
        if ref.tree and not ref.row and len(rows_of[ref.tree]) > 1:
            raise InputError(
                f"{ref.location}: the row of tree {ref.tree} is missing.",
                "Enter it, because other lines give that tree number a row.",
            )
    lines = list({ref.location: ref for ref in trees}.values())
    if len({ref.row for ref in lines}) == len(lines) > 2:
        _, second, *_ = (ref for ref in lines if ref.tree == again)
        raise InputError(
            f"{second.location}: the row column differs on every line. It could be a line"
            f" number, or tree {again} could be a different tree in each row.",
            "Remove the column if it is a line number. Otherwise use tree names such as 2-1.",
        )
    names = [f"{ref.row}-{ref.tree}" if ref.row and ref.tree else ref.tree for ref in trees]
    example = next(ref for ref in trees if ref.tree == again and ref.row)
    unit = "plot" if example.row == example.plot else "row"
    note = (
        f"Tree numbers restart in each {unit}, so tree {again} of {unit} {example.row} was"
        f" renamed {example.row}-{again}."
    )
    return names, note
