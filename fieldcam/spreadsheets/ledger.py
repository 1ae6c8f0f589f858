"""The role of every cell of a caliper file, so that no size is left out without a word.

The code that recognizes layouts only claims cells. Whatever it has not claimed is examined here,
by its content: a column, row or sheet that looks like sizes stops the reading until the user gives
it a role. A heading that fieldcam does not know can therefore cost a question, but not a visit.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import groupby, pairwise
from operator import itemgetter

from fieldcam.errors import OpenPartsError
from fieldcam.spreadsheets.dates import is_date_like
from fieldcam.spreadsheets.headers import Table
from fieldcam.spreadsheets.sheets import MAX_QUOTED_CHARS, Address, Sheet, format_column, quote

IGNORE, KEEP, STRUCK = "ignore", "keep", "struck-out"
"""The roles that leave a part out and that use struck-out sizes, and the name of those sizes."""
LATERAL = "lateral"
"""The role of a column that holds one more fruitlet of each cluster."""
FALLEN = frozenset(
    {"fallen", "fell", "fell_off", "dropped", "drop", "abscised", "shed", "gone", "thinned"}
)
LIKELY_SIZES_MM = (4.0, 50.0)
"""Numbers look like sizes if half of them are in this range, which most growth is below."""
MIN_SAMPLE = 10
"""Fewer whole numbers than this, or fewer numbers on a sheet of their own, are not a visit."""
SUMMARY = re.compile(
    r"(?:^|\s)(?:averages?|avg|ave|means?|median|(?:sub)?totals?|sum|count|min(?:imum)?"
    r"|max(?:imum)?|sd|s\.d|se|stdev|std|standard (?:deviation|error))\b",
    re.IGNORECASE,
)
_NUMBER = re.compile(r"([+-]?\d{1,9}(?:[.,]\d+)?)\s?(?:mm)?", re.IGNORECASE)
_ANY_NUMBER = re.compile(r"(?<![\w.,-])-?\d{1,3}(?:[.,]\d+)?(?![\d:-]|st|nd|rd|th)")
_NOT_A_SIZE = re.compile(
    r"%|/ ?day|growth|rate|diff|change|gain|increase|delta|temp|time|lat\b|lon|gps|(?:\b|_)id\b",
    re.I,
)
"""Headings that explain numbers, provided that these don't look like sizes in mm."""
_CONTROL = re.compile(r"\b(?:un|not )(?:sprayed|treated|thinned)|^control\b|check tree$", re.I)
_POSITION = re.compile(r"(?:column [A-Z]{1,2}|row \d+)(?: of .*)?")


class CellRole(StrEnum):
    """What a nonempty cell was read as."""

    SIZE = "size"
    MARK = "mark"
    LABEL = "label"
    HEADING = "heading"
    IGNORED = "ignored"


class Reason(StrEnum):
    """Why cells were left out."""

    USER = "as you chose"
    NO_SIZES = "no sizes"
    COPY = "a copy of sizes that were read"
    SUMMARY = "averages or totals"
    OTHER_BLOCK = "not in this block"
    OTHER_TRAIT = "not a diameter"
    IMPOSSIBLE = "impossible sizes"


@dataclass(frozen=True, slots=True)
class LeftOut:
    """A part of a file that was not used."""

    part: str
    reason: Reason
    cells: int
    example: str | None = None
    """The most frequent text of a part without sizes, so that a note that matters is seen."""


class Roles:
    """The user's roles for parts of a file, such as {"column F": "2026-05-26"}.

    A part is "column" with a heading or letter, "row" with a number, "sheet" with a title, "text"
    with a cell's text, "date" with a date, or "struck-out". A letter or number may be followed by
    "of" and a sheet title. Case does not matter.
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


def name_column(table: Table, index: int) -> tuple[str, ...]:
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


def name_cells(sheet: Sheet, cells: Sequence[Address]) -> str:
    """Return a name such as "cells D3, E7 and 5 more"."""
    names = ", ".join(f"{format_column(index)}{number}" for number, index in cells[:3])
    more = f" and {len(cells) - 3} more" if cells[3:] else ""
    return name_position(sheet, f"{'cells' if cells[1:] else 'cell'} {names}{more}")[0]


def ask_for_role(location: str, problem: str, part: str, *roles: str) -> OpenPartsError:
    """Return the error for a part that needs one of these roles."""
    options = " or ".join(f'--role "{part}={role}"' for role in roles)
    return OpenPartsError(
        f"{location}: {problem}",
        f"Correct the file, or say what it means with {options}.",
        {part: f"{location}: {problem}"},
    )


class Ledger:
    """The roles of one sheet's cells. Each cell keeps the first role that it is given."""

    def __init__(self, sheet: Sheet) -> None:
        self.sheet = sheet
        self.counts: Counter[CellRole] = Counter()
        self.left_out: list[LeftOut] = []
        self.sizes: dict[int, list[float]] = {}
        """The sizes that were read from each column."""
        self._last_sized: dict[int, int] = {}
        """The column of the last size in each row."""
        self._labeled: set[int] = set()
        """The columns that have labels."""
        self._open = {
            row.number: {k: text for k, text in enumerate(row.cells) if text} for row in sheet.rows
        }

    def claim(self, cells: Iterable[Address], role: CellRole) -> int:
        """Give a role to those of the cells that are nonempty and have none, and count them."""
        count = 0
        for number, index in cells:
            if text := self._open[number].pop(index, ""):
                count += 1
                if role is CellRole.LABEL:
                    self._labeled.add(index)
                elif role is CellRole.SIZE:
                    self._last_sized[number] = index
                    self.sizes.setdefault(index, []).extend(_parse_numbers([text]))
        self.counts[role] += count
        return count

    def find(self, rows: Iterable[int] | None = None, column: int | None = None) -> list[Address]:
        """Return the cells without a role in some rows and a column; None means all."""
        numbers = self._open if rows is None else rows
        if column is not None:
            return [(number, column) for number in numbers if column in self._open[number]]
        return [(number, index) for number in numbers for index in self._open[number]]

    def leave_out(self, cells: Sequence[Address], part: str, reason: Reason) -> None:
        """Ignore cells for a reason."""
        texts = Counter(self._open[number].get(index, "") for number, index in cells)
        if count := self.claim(cells, CellRole.IGNORED):
            example = texts.most_common(1)[0][0] if reason is Reason.NO_SIZES else None
            self.left_out.append(LeftOut(part, reason, count, example and quote(example)))

    def leave_out_rows(self, numbers: Sequence[int], reason: Reason) -> None:
        """Ignore what remains of some rows for a reason."""
        if numbers := [number for number in numbers if self._open[number]]:
            first = name_position(self.sheet, f"row {numbers[0]}")[0]
            more = f" and {len(numbers) - 1} more" if numbers[1:] else ""
            self.leave_out(self.find(numbers), first + more, reason)

    def close_sheet(self, read: Sequence[Sequence[float]]) -> Iterator[OpenPartsError]:
        """Leave out a sheet without a table, or yield an error if it has sizes not in `read`."""
        part = f"sheet {self.sheet.title}"
        columns = [each for each in self._list_columns().values() if _may_be_sizes(each, each[0])]
        count = sum(len(each) for each in columns if not _is_copy(_parse_numbers(each), read))
        if count >= MIN_SAMPLE:
            problem = f"{count} cells may be sizes, but their headings or date are unknown."
            yield ask_for_role(self.sheet.name, problem, part, "DATE", IGNORE)
        self.leave_out(self.find(), part, Reason.COPY if columns and not count else Reason.NO_SIZES)

    def close_table(
        self, table: Table, read: Sequence[Sequence[float]], has_fruit_rows: bool
    ) -> Iterator[OpenPartsError]:
        """Leave out the rest of a table's sheet, and yield an error for each part with sizes.

        `read` holds the sizes of each column that was read. With `has_fruit_rows`, a row is one
        fruitlet, and so a column of sizes is a visit.
        """
        titles = [row.number for row in self.sheet.rows[: table.header.start]]
        worded = [number for number in titles if not _parse_numbers(self._open[number].values())]
        self.claim(self.find(worded), CellRole.HEADING)
        # Any number among the sizes counts. One in a title may be something else, such as a dose.
        strays = [cell for index in self.sizes for cell in self.find(column=index)]
        for number, group in groupby(sorted({*self.find(titles), *strays}), itemgetter(0)):
            cells, part = list(group), name_position(self.sheet, f"row {number}")[0]
            texts = [self._open[number][index] for _, index in cells]
            sizes = list(filter(_is_likely, _parse_numbers(texts)))
            if number in titles:
                sizes = (
                    [] if SUMMARY.search(" ".join(texts)) else [mm for mm in sizes if mm % 1][1:]
                )
            if sizes:
                problem = "these numbers look like sizes, but belong to no fruitlet."
                yield ask_for_role(self.sheet.row_location(number), problem, part, IGNORE)
            self.leave_out(cells, part, Reason.NO_SIZES)
        for index, texts in self._list_columns().items():
            part, reason = name_column(table, index)[0], Reason.NO_SIZES
            location = f"{self.sheet.name}, {part.removesuffix(f' of {self.sheet.title}')}"
            heading, numbers = "".join(table.names[index : index + 1]), _parse_numbers(texts)
            # A size that was typed one cell too far pushes the next one out of the table.
            is_overflow = index == len(table.names) and any(map(_is_likely, numbers))
            if _is_copy(numbers, read):
                reason = Reason.COPY
            elif not has_fruit_rows and SUMMARY.search(heading.replace("_", " ")):
                reason = Reason.SUMMARY
            elif is_overflow or _may_be_sizes(texts, heading):
                problem = "it would be left out, but has numbers that may be sizes."
                roles = ("DATE",) if has_fruit_rows else (LATERAL, "DATE")
                yield ask_for_role(location, problem, part, *roles, IGNORE)
            elif self._count_sized_but_fallen(index, heading) >= MIN_SAMPLE:
                problem = "it says that fruitlets dropped, but they have sizes instead of an x."
                yield ask_for_role(location, problem, part, IGNORE)
            elif 0 < len(list(filter(_CONTROL.search, texts))) < len(table.rows):
                problem = "it marks some fruitlets as an unsprayed control, which is another block."
                yield ask_for_role(location, problem, part, IGNORE)
            cells = self.find(column=index)
            part = name_cells(self.sheet, cells) if index in self._labeled else part
            self.leave_out(cells, part, reason)

    def _count_sized_but_fallen(self, index: int, heading: str) -> int:
        """Count the rows that a column calls fallen, although the last visit has their size."""
        last = max(self.sizes, default=None)
        rows = (self._open[number] for number, at in self._last_sized.items() if at == last)
        texts = [row.get(index, "").lower() for row in rows]
        if FALLEN.intersection(re.findall(r"[a-z]+", heading)):  # Such as "Dropped?"
            return sum(text not in ("", "no", "n", "0", "false", "-") for text in texts)
        return sum(not FALLEN.isdisjoint(re.findall(r"[a-z]+", text)) for text in texts)

    def _list_columns(self) -> dict[int, list[str]]:
        """Return the texts of the cells without a role, for each column with such cells."""
        columns: dict[int, list[str]] = {}
        for cells in self._open.values():
            for index, text in cells.items():
                columns.setdefault(index, []).append(text)
        return dict(sorted(columns.items()))


def _parse_numbers(texts: Iterable[str]) -> list[float]:
    """Return the numbers among some texts, except 0, which marks a fallen fruitlet."""
    matches = filter(None, map(_NUMBER.fullmatch, texts))
    return list(filter(None, (float(each[1].replace(",", ".")) for each in matches)))


def _is_likely(number: float) -> bool:
    return LIKELY_SIZES_MM[0] <= number <= LIKELY_SIZES_MM[1]


def _is_copy(numbers: Sequence[float], read: Sequence[Sequence[float]]) -> bool:
    return len(numbers) >= MIN_SAMPLE and numbers in read


def _may_be_sizes(texts: Sequence[str], heading: str) -> bool:
    """Return whether a column could hold diameters: in mm, in another unit, or among words."""
    numbers = _parse_numbers(texts)
    likely = list(filter(_is_likely, numbers))
    enough = 1 if any(each % 1 for each in likely) else MIN_SAMPLE
    if len(likely) >= max(len(numbers) / 2, enough) and "%" not in heading:
        return not _are_labels(numbers)
    found = (_ANY_NUMBER.findall(text) for text in texts if not is_date_like(text))
    others = _parse_numbers(each[-1] for each in found if each)
    return len(others) >= MIN_SAMPLE and not (_NOT_A_SIZE.search(heading) or _are_labels(others))


def _are_labels(numbers: Sequence[float]) -> bool:
    """Return whether numbers mostly repeat, like a tree's trunk size, or count up."""
    steps = [after - before for before, after in pairwise(numbers)]
    if any(each % 1 for each in numbers):
        return steps.count(0) > 0.8 * len(steps)
    return steps.count(0) + steps.count(1) >= 0.6 * len(steps)
