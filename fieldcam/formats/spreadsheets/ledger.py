"""Which cells of a caliper file were read, so that nothing is left out without a word.

The code that recognizes layouts claims the cells that it understands. Of the rest, what cannot tell
one fruitlet from another is only noted. Everything else is unread, whatever it says, and gives the
other `readings` of the table until the user has dismissed or explained it.
Numbers that may be sizes can't be dismissed in bulk: each such column, row or sheet needs a role.
"""

import re
from bisect import bisect
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import groupby, pairwise
from operator import itemgetter

from fieldcam.errors import OpenPartsError
from fieldcam.formats.spreadsheets.dates import is_date_like
from fieldcam.formats.spreadsheets.forms import is_count
from fieldcam.formats.spreadsheets.headers import HeadedTable
from fieldcam.formats.spreadsheets.patterns import MAX_CODES, RowPatterns
from fieldcam.formats.spreadsheets.sheets import (
    FORMULA,
    MAX_QUOTED_CHARS,
    STRUCK,
    Address,
    Sheet,
    format_column,
    parse_whole_number,
)

IGNORE = "ignore"
"""The role of a part, code or format that doesn't matter."""
FRUIT_NUMBERS = "fruit numbers"
"""The name for `Roles` of the fruitlets' numbers. Ignoring them matches the sizes by rank."""
NOT_READ = "(not read)"
"""The end of the label of a row or column that is meant for notes."""
LATERAL = "lateral"
"""The role of a column that holds one more fruitlet of each cluster."""
LIKELY_SIZES_MM = (4.0, 50.0)
"""Numbers look like sizes if half of them are in this range, which most growth is below."""
MAX_LEGEND_CHARS = 200
MIN_SAMPLE = 10
"""Fewer whole numbers than this, or fewer numbers on a sheet of their own, are not a visit."""
SUMMARY = re.compile(
    r"(?:^|\s)(?:averages?|avg|ave|means?|median|(?:sub)?totals?|sum|count|min(?:imum)?"
    r"|max(?:imum)?|sd|s\.d|se|stdev|std|standard (?:deviation|error))\b",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"([+-]?\d{1,9}(?:[.,]\d+)?)\s?(?:mm)?", re.IGNORECASE)
_ANY_NUMBER = re.compile(r"(?<![\w.,-])-?\d{1,3}(?:[.,]\d+)?(?![\d:-]|st|nd|rd|th)")
_IDENTIFIER = re.compile(r"[\w-]{12,}|\b[0-9a-f]{8,}\b", re.IGNORECASE)
"""A word that is too long to be a size with its unit, such as a UUID or a hexadecimal key."""
_NOT_A_SIZE = re.compile(
    r"%|/ ?day|growth|rate|diff|change|gain|increase|delta|temp|time|lat\b|lon|gps|(?:\b|_)id\b",
    re.I,
)
"""Headings that explain numbers, provided that these don't look like sizes in mm."""
_LEGEND = re.compile(r"=|\b(?:blanks?|empty|means?) \w|(?:\S+\s+){4}", re.IGNORECASE)
"""Signs that a heading or a constant is more than a name."""
_POSITION = re.compile(r"(?:column [A-Z]{1,2}|row \d+)(?: of .*)?")


class Omission(StrEnum):
    """Why cells were left out."""

    UNREAD = "unread"
    USER = "as you chose"
    NOTES = "notes"
    HARMLESS = "tells no fruitlet from another"
    OTHER_BLOCK = "not in this block"


@dataclass(frozen=True, slots=True)
class LeftOut:
    """A part of a file, or a format, that was not used."""

    part: str
    reason: Omission
    cells: int
    texts: tuple[str, ...]
    """Its distinct texts, those with a mark first. A format has the names of some cells instead."""
    is_prominent: bool = False
    """Whether it is inside the table, or contains one of its marks."""
    codes: tuple[str, ...] = ()
    """The names by which `Roles` can give its codes, or the format, a meaning."""
    is_text: bool = False
    """Whether it may be a legend, which says what the marks and blanks mean."""
    singled_out: tuple[frozenset[str], ...] = ()
    """The locations of the sizes that each of its codes is about."""

    @property
    def is_format(self) -> bool:
        """Whether it is a color or a strike."""
        return self.codes == (self.part,)

    @property
    def contents(self) -> frozenset[str]:
        """What the user dismisses. Inserting rows or coloring more cells does not change it."""
        return frozenset(
            self.codes if self.is_format else (f"{self.part}: {t}" for t in self.texts)
        )


class Roles:
    """The user's roles for parts of a file, such as {"column F": "2026-05-26"}.

    docs/reference/file-formats.md lists the names of the parts. Case does not matter.
    """

    def __init__(self, given: Mapping[str, str]) -> None:
        self._given = {_fold(part): role.strip() for part, role in given.items()}
        self.unused = {_fold(part): part for part in given}
        """The parts that have not been looked up."""

    def __bool__(self) -> bool:
        return bool(self._given)

    def get(self, *names: str) -> str | None:
        """Return the role of the first of a part's names that has one."""
        found = [name for name in map(_fold, names) if name in self._given]
        for name in found:
            self.unused.pop(name, None)
        return self._given[found[0]] if found else None


def _fold(name: str) -> str:
    return " ".join(name.casefold().split())


def is_positional(part: str) -> bool:
    """Return whether a part is named by its position, which an edit of the file may change."""
    return _POSITION.fullmatch(part) is not None


def name_column(table: HeadedTable, index: int) -> tuple[str, ...]:
    """Return a column's names for `Roles`, the most useful one first."""
    positions = name_position(table.sheet, f"column {format_column(index)}")
    header = table.sheet.rows[table.header.start : table.header.stop]
    width = max((len(row.cells) for row in header), default=0)
    headings = [_join(row.cells[k] for row in header if k < len(row.cells)) for k in range(width)]
    heading = headings[index] if index < width else ""
    is_usable = 0 < len(heading) <= MAX_QUOTED_CHARS and headings.count(heading) == 1
    is_usable &= not is_positional(f"column {heading}")
    return (f"column {heading}", *positions) if is_usable else positions


def _join(texts: Iterable[str]) -> str:
    return " ".join(" ".join(texts).split())


def name_position(sheet: Sheet, position: str) -> tuple[str, ...]:
    """Return the names of a position such as "row 3", with and without the sheet's title."""
    return (position,) if sheet.title is None else (f"{position} of {sheet.title}", position)


def ask_for_role(location: str, problem: str, part: str, *roles: str) -> OpenPartsError:
    """Return the error for a part that needs one of these roles."""
    options = " or ".join(f'--role "{part}={role}"' for role in roles)
    return OpenPartsError(
        f"{location}: {problem}",
        f"Correct the file, or say what it means with {options}.",
        {part: f"{location}: {problem}"},
    )


class Ledger:
    """The cells of one sheet that have not been read."""

    def __init__(self, sheet: Sheet, marks: Set[str]) -> None:
        self.sheet = sheet
        self.marks = set(marks)
        """What stands for a missing size, in lowercase. Unread text with one may be a legend."""
        self.left_out: list[LeftOut] = []
        self._open = {
            row.number: {k: text for k, text in enumerate(row.cells) if text} for row in sheet.rows
        }

    def copy(self) -> Ledger:
        """Return an independent ledger with the same open cells."""
        copied = Ledger(replace(self.sheet, rows=()), self.marks)
        copied.sheet = self.sheet
        copied.left_out = list(self.left_out)
        copied._open = {number: dict(cells) for number, cells in self._open.items()}
        return copied

    def claim(self, cells: Iterable[Address]) -> list[str]:
        """Record that cells were read, and return the texts of those that were still open."""
        return list(filter(None, (self._open[number].pop(index, "") for number, index in cells)))

    def find(self, rows: Iterable[int] | None = None, column: int | None = None) -> list[Address]:
        """Return the open cells in some rows and a column; None means all."""
        numbers = self._open if rows is None else rows
        if column is not None:
            return [(number, column) for number in numbers if column in self._open[number]]
        return [(number, index) for number in numbers for index in self._open[number]]

    def get_text(self, cell: Address) -> str:
        """Return the text of an open cell."""
        return self._open[cell[0]][cell[1]]

    def has_mark(self, text: str) -> bool:
        """Return whether one of the words of a text is a mark."""
        return not self.marks.isdisjoint(re.split(r"[\s=:,;()'\"_]+|\.$", text.lower()))

    def leave_out(self, cells: Iterable[Address], part: str, reason: Omission) -> None:
        """Leave out cells for a reason."""
        self._add(part, reason, self.claim(cells))

    def may_be_legend(self, text: str) -> bool:
        """Return whether a text mentions a mark, or is more like a sentence than a name."""
        return self.has_mark(text) or _LEGEND.search(text[:MAX_LEGEND_CHARS]) is not None

    def _add(
        self,
        part: str,
        reason: Omission,
        texts: Sequence[str],
        is_inside: bool = False,
        singled_out: tuple[frozenset[str], ...] = (),
    ) -> None:
        counts = Counter(texts)
        ranked = tuple(sorted(counts, key=lambda text: (not self.has_mark(text), -counts[text])))
        if not ranked:
            return
        has_codes = is_inside and part.startswith("column") and len(ranked) <= MAX_CODES
        codes = tuple(_name_code(text, part) for text in ranked if has_codes)
        is_prominent = is_inside or self.has_mark(ranked[0])
        # A remark on a fruitlet is about that one, unless it reads like a legend.
        is_text = not is_inside or any(map(self.may_be_legend, ranked))
        self.left_out.append(
            LeftOut(part, reason, len(texts), ranked, is_prominent, codes, is_text, singled_out)
        )

    def read_codes(self, table: HeadedTable, roles: Roles) -> dict[int, str]:
        """Claim the codes that the user has explained, and return their meaning by row number."""
        meanings: dict[int, str] = {}
        rows = [row.number for row in table.rows]
        if roles:
            for index in range(len(table.names)):
                part = name_column(table, index)[0]
                for cell in (cells := self.find(rows, index)):
                    text = self.get_text(cell)
                    if role := roles.get(_name_code(text, part), f"code {text}"):
                        self.claim([cell])
                        if role != IGNORE:
                            meanings[cell[0]] = role
                if cells and not self.find(rows, index):
                    self.claim(self.find((self.sheet.rows[k].number for k in table.header), index))
        return meanings

    def close_formats(
        self, table: HeadedTable, sized: Set[int], patterns: RowPatterns, roles: Roles
    ) -> None:
        """Leave out each strike, and each format that only some cells of a column have."""
        body = [row.number for row in table.rows]
        in_body = set(body)
        header = {self.sheet.rows[k].number for k in table.header}
        columns: dict[str, dict[int, list[int]]] = {}
        for (number, index), names in sorted(self.sheet.formats.items()):
            for name in sorted(names):
                if name == FORMULA and index not in sized:
                    continue
                if number in in_body:
                    columns.setdefault(name, {}).setdefault(index, []).append(number)
                elif name == STRUCK and number in header and index in sized:
                    columns.setdefault(name, {}).setdefault(index, []).extend(body)
        for name, rows_by_column in columns.items():
            if not roles.get(name):
                self._close_format(name, rows_by_column, sized, patterns)

    def _close_format(
        self,
        name: str,
        rows_by_column: Mapping[int, Sequence[int]],
        sized: Set[int],
        patterns: RowPatterns,
    ) -> None:
        # Stripes run across the table. A format that picks one visit says something about it.
        is_across = sized <= rows_by_column.keys() or sized.isdisjoint(rows_by_column)
        may_be_layout = is_across and name not in (STRUCK, FORMULA)
        cells = []
        singled_out = frozenset[str]()
        for index, rows in rows_by_column.items():
            values = dict.fromkeys(rows, name)
            if name != STRUCK and patterns.is_constant(values):
                continue
            cells += [f"{format_column(index)}{number}" for number in rows]
            is_layout = patterns.follows_labels(values) or patterns.is_striped(values)
            if not (may_be_layout and is_layout):
                singled_out |= patterns.locate(rows, index)
        if cells:
            reason = Omission.UNREAD if singled_out else Omission.HARMLESS
            part = LeftOut(name, reason, len(cells), tuple(cells), True, (name,))
            self.left_out.append(replace(part, singled_out=(singled_out,)))

    def close_sheet(self, read_mm: Counter[float | None]) -> Iterator[OpenPartsError]:
        """Leave out a sheet without a table, and yield an error if it may have further sizes."""
        part = f"sheet {self.sheet.title}"
        count = 0
        for texts in self._list_columns(self._open).values():
            numbers = Counter[float | None](_parse_numbers(texts))
            is_copy = numbers.total() >= MIN_SAMPLE and numbers <= read_mm
            is_summary = SUMMARY.search(texts[0]) and len(texts) < read_mm.total() / 10
            if not is_copy and not is_summary and _may_be_sizes(texts, texts[0]):
                count += len(texts)
        if count >= MIN_SAMPLE:
            problem = f"{count} cells may be sizes, but their headings or date are unknown."
            yield ask_for_role(self.sheet.name, problem, part, "DATE", IGNORE)
        texts = [*self.claim(self.find()), *self.sheet.comments.values(), *self.sheet.texts]
        self._add(part, Omission.UNREAD, texts)

    def check_table(
        self, table: HeadedTable, sized: Set[int], labeled: Set[int], has_fruit_rows: bool
    ) -> Iterator[OpenPartsError]:
        """Yield an error for each open part of a table's sheet that may have sizes.

        `sized` and `labeled` are the indices of the columns of sizes and of labels. With
        `has_fruit_rows`, a row is one fruitlet, and so a column of sizes is a visit.
        """
        above, _, body, strays = self._divide_rows(table)
        yield from self._check_rows(above, strays, sized)
        for index, texts in self._list_columns([*body, *strays]).items():
            part = name_column(table, index)[0]
            heading = "".join(table.names[index : index + 1])
            # A size that was typed one cell too far pushes the next one out of the table.
            is_overflow = index == len(table.names) and any(map(_is_likely, _parse_numbers(texts)))
            is_summary = not has_fruit_rows and SUMMARY.search(heading.replace("_", " "))
            is_free = index not in sized | labeled and self.find(body, index)
            if is_free and not is_summary and (is_overflow or _may_be_sizes(texts, heading)):
                location = f"{self.sheet.name}, {part.removesuffix(f' of {self.sheet.title}')}"
                problem = "it would be left out, but has numbers that may be sizes."
                roles = ("DATE", "diameter") if has_fruit_rows else (LATERAL, "DATE")
                yield ask_for_role(location, problem, part, *roles, IGNORE)

    def close_table(self, table: HeadedTable, patterns: RowPatterns) -> None:
        """Leave out the rest of a table's sheet."""
        above, header, body, strays = self._divide_rows(table)
        for index in self._list_columns([*header, *body]):
            self._close_column(table, index, header, body, patterns)

        averages = [number for number in strays if self._is_summary(number)]
        part = name_position(self.sheet, "averages")[0]
        self.leave_out(self.find(averages), part, Omission.HARMLESS)
        last = max(body, default=0)
        between = [number for number in strays if number < last and self._open[number]]
        below = [number for number in strays if number > last]
        if between:  # Such a text may be the title of another block.
            sections = {number: str(bisect(between, number)) for number in body}
            part = name_position(self.sheet, "text between the rows")[0]
            texts = self.claim(self.find(between))
            self._add(part, Omission.UNREAD, texts, False, patterns.single_out(sections))
        for place, rows in (("above", above), ("below", below)):
            part = name_position(self.sheet, f"text {place} the table")[0]
            self.leave_out(self.find(rows), part, Omission.UNREAD)

        commented = (patterns.locate([number], index) for number, index in self.sheet.comments)
        singled_out = (frozenset[str]().union(*commented),)
        part = name_position(self.sheet, "comments")[0]
        self._add(part, Omission.UNREAD, list(self.sheet.comments.values()), False, singled_out)
        self._add(name_position(self.sheet, "text boxes")[0], Omission.UNREAD, self.sheet.texts)

    def _divide_rows(self, table: HeadedTable) -> tuple[list[int], list[int], list[int], list[int]]:
        """Return the numbers of the rows above a table, of its header, of its body and the rest."""
        above = [row.number for row in self.sheet.rows[: table.header.start]]
        header = [self.sheet.rows[k].number for k in table.header]
        body = [row.number for row in table.rows]
        return above, header, body, sorted(self._open.keys() - {*above, *header, *body})

    def _is_summary(self, row: int) -> bool:
        words = [text for text in self._open[row].values() if not _NUMBER.fullmatch(text)]
        return any(map(SUMMARY.search, words)) and not any(map(self.may_be_legend, words))

    def _close_column(
        self,
        table: HeadedTable,
        index: int,
        header: Sequence[int],
        body: Sequence[int],
        patterns: RowPatterns,
    ) -> None:
        part = name_column(table, index)[0]
        headings = self.claim(self.find(header, index))
        cells = self.find(body, index)
        values = {number: self._open[number][index] for number, _ in cells}
        texts = self.claim(cells)
        words = [text for text in {*headings, *texts} if not _NUMBER.fullmatch(text)]
        if not (texts and part.endswith(_join(headings))):
            texts = headings + texts
        is_formula = all(FORMULA in self.sheet.formats.get(cell, ()) for cell in cells)
        is_derived = bool(cells) and (
            is_formula or patterns.is_computed(values) or patterns.is_count(values)
        )
        if is_derived:
            self._add(part, Omission.HARMLESS, texts)
        elif patterns.follows_labels(values) or patterns.is_name(values):
            is_legend = any(map(self.may_be_legend, words))
            self._add(part, Omission.UNREAD if is_legend else Omission.HARMLESS, texts)
        else:
            is_inside = "".join(table.names[index : index + 1]) != ""
            self._add(part, Omission.UNREAD, texts, is_inside, patterns.single_out(values))

    def _check_rows(
        self, above: Sequence[int], strays: Sequence[int], sized: Set[int]
    ) -> Iterator[OpenPartsError]:
        """Yield an error for each row that is about no fruitlet, but may have sizes or dates."""
        first = above[-1] + 1 if above else 0
        for number, group in groupby(self.find([*above, *strays]), itemgetter(0)):
            cells = {index: self._open[number][index] for _, index in group}
            sizes = [mm for mm in _parse_numbers(cells.values()) if _is_likely(mm)]
            if number < first:  # A number in a title may be a dose.
                is_data = sum(mm % 1 > 0 for mm in sizes) > 1
            else:
                texts = [text for index, text in cells.items() if index in sized]
                is_data = any(map(_is_likely, _parse_numbers(texts))) or len(sizes) > 1
                is_data |= any(map(is_date_like, texts))
            if is_data and not SUMMARY.search(" ".join(cells.values())):
                part = name_position(self.sheet, f"row {number}")[0]
                problem = (
                    "this row belongs to no fruitlet, but may have sizes or dates. Sizes of another"
                    " date need a column of their own."
                )
                yield ask_for_role(self.sheet.row_location(number), problem, part, IGNORE)

    def _list_columns(self, rows: Iterable[int]) -> dict[int, list[str]]:
        """Return the texts of the open cells in some rows, for each column with such cells."""
        columns: dict[int, list[str]] = {}
        for number in rows:
            for index, text in self._open[number].items():
                columns.setdefault(index, []).append(text)
        return dict(sorted(columns.items()))


def _name_code(text: str, column: str) -> str:
    return f"code {text[:MAX_QUOTED_CHARS]} in {column}"


def _parse_numbers(texts: Iterable[str]) -> list[float]:
    """Return the numbers among some texts, except 0, which marks a fallen fruitlet."""
    matches = filter(None, map(_NUMBER.fullmatch, texts))
    return list(filter(None, (float(match[1].replace(",", ".")) for match in matches)))


def _is_likely(number: float) -> bool:
    return LIKELY_SIZES_MM[0] <= number <= LIKELY_SIZES_MM[1]


def _may_be_sizes(texts: Sequence[str], heading: str) -> bool:
    """Return whether a column could hold diameters: in mm, in another unit, or among words."""
    numbers = _parse_numbers(texts)
    if is_count(heading) and numbers and None not in map(parse_whole_number, texts):
        return False
    likely = list(filter(_is_likely, numbers))
    enough = 1 if any(number % 1 for number in likely) else MIN_SAMPLE
    if len(likely) >= max(len(numbers) / 2, enough) and "%" not in heading:
        return not _are_labels(numbers)
    remarks = (_IDENTIFIER.sub("", text) for text in texts if not is_date_like(text))
    found = map(_ANY_NUMBER.findall, remarks)
    others = _parse_numbers(matches[-1] for matches in found if matches)
    return len(others) >= MIN_SAMPLE and not (_NOT_A_SIZE.search(heading) or _are_labels(others))


def _are_labels(numbers: Sequence[float]) -> bool:
    """Return whether numbers mostly repeat, like a tree's trunk size, or count up."""
    steps = [after - before for before, after in pairwise(numbers)]
    if any(number % 1 for number in numbers):
        return steps.count(0) > 0.8 * len(steps)
    return steps.count(0) + steps.count(1) >= 0.6 * len(steps)
