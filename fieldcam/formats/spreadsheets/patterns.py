"""Whether a column or a format tells some fruitlets from the others, and which ones."""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain, groupby
from typing import NamedTuple

import numpy as np

from fieldcam.formats.spreadsheets.sheets import parse_whole_number

MAX_PERIOD = 10
"""The most rows between two stripes."""
MIN_STRIPES = 4
MIN_LABELS = 3
"""With fewer trees than this, a value for each is a grouping."""
MIN_COMPUTED_ROWS = 10
MAX_UNEXPLAINED = 0.02
"""The fraction of a computed column's variance that rounding may cause."""
MAX_CODES = 8
"""A column with more distinct texts holds notes or numbers."""


class SizeLabels(NamedTuple):
    """Whose size a cell holds, as the table writes it."""

    location: str
    row: int
    column: int
    tree: Hashable
    cluster: Hashable
    fruit: str
    day: str
    diameter_mm: float | None


class RowPatterns:
    """The rows of one table that hold sizes. Each `values` maps some of their numbers to a text."""

    def __init__(self, cells: Iterable[SizeLabels]) -> None:
        self._rows: dict[int, list[SizeLabels]] = {}
        self._sizes_mm: dict[Hashable, dict[str, float]] = {}
        for labels in cells:
            self._rows.setdefault(labels.row, []).append(labels)
            sizes_mm = self._sizes_mm.setdefault((labels.cluster, labels.fruit), {})
            sizes_mm[labels.day] = labels.diameter_mm or 0.0
        self._firsts = [cells[0] for cells in self._rows.values()]

    def locate(self, rows: Iterable[int], column: int | None = None) -> frozenset[str]:
        """Return the locations of some rows' sizes, or of only a column's if it holds sizes."""
        found: set[str] = set()
        for row in rows:
            cells = self._rows.get(row, [])
            own = [labels for labels in cells if labels.column == column]
            found.update(labels.location for labels in own or cells)
        return frozenset(found)

    def is_constant(self, values: Mapping[int, str]) -> bool:
        """Return whether all rows have the same value, or none has any."""
        return len(set(self._list(values))) <= 1

    def follows_labels(self, values: Mapping[int, str]) -> bool:
        """Return whether values are constant, or only repeat a fruitlet's name or the date."""
        listed = self._list(values)
        fruit = [labels.fruit for labels in self._firsts]
        days = [labels.day for labels in self._firsts]
        # A value for one rare name, as for "2 (yellow)", singles out those fruitlets.
        is_common = MAX_PERIOD * sum(map(bool, listed)) >= len(listed)
        is_by_name = is_common and 2 * len(set(fruit)) <= len(fruit) and is_function(fruit, listed)
        return is_by_name or is_function(days, listed)

    def is_striped(self, values: Mapping[int, str]) -> bool:
        """Return whether values alternate by row, cluster or tree, or mark where each begins."""
        listed = self._list(values)
        periods = range(2, min(MAX_PERIOD, len(listed) // MIN_STRIPES) + 1)
        if any(listed[period:] == listed[:-period] for period in periods):
            return True
        for labels in self._list_labels():
            pairs = groupby(zip(labels, listed, strict=True), key=lambda pair: pair[0])
            runs = [[value for _, value in run] for _, run in pairs]
            if len(runs) < MIN_STRIPES:
                continue
            stripes = [set(run) for run in runs]
            if all(len(stripe) == 1 for stripe in stripes) and stripes[2:] == stripes[:-2]:
                return True
            if all(run[0] and not any(run[1:]) for run in runs):
                return True
        return False

    def is_name(self, values: Mapping[int, str]) -> bool:
        """Return whether each row, fruitlet, cluster or tree has a value of its own."""
        listed = self._list(values)
        if not all(listed) or len(set(listed)) < MIN_LABELS:
            return False
        rows: list[Hashable] = list(self._rows)
        fruitlets: list[Hashable] = [(labels.cluster, labels.fruit) for labels in self._firsts]
        return any(
            is_function(labels, listed) and is_function(listed, labels)
            for labels in (rows, fruitlets, *self._list_labels())
        )

    def is_computed(self, values: Mapping[int, str]) -> bool:
        """Return whether values are numbers that follow from their fruitlets' sizes."""
        days = sorted({day for by_day in self._sizes_mm.values() for day in by_day})
        by_day: dict[str, list[list[float]]] = {}
        for labels in self._firsts:
            sizes_mm = self._sizes_mm[labels.cluster, labels.fruit]
            with suppress(ValueError):  # A formula may give an error for a fallen fruitlet.
                number = float(values.get(labels.row, "").replace(",", ".").removesuffix("%"))
                row = [number, *(sizes_mm.get(day, 0.0) for day in days)]
                by_day.setdefault(labels.day, []).append(row)
        words = {text for text in values.values() if not any(map(str.isdigit, text))}
        if not by_day or any(not text.startswith(("#", "-")) for text in words):
            return False
        return all(_is_explained(np.array(rows)) for rows in by_day.values())

    def is_count(self, values: Mapping[int, str]) -> bool:
        """Return whether values only count their cluster's sizes, that day or on its fullest."""
        sizes = Counter[tuple[Hashable, str]]()
        most = Counter[Hashable]()
        for labels in chain.from_iterable(self._rows.values()):
            key = labels.cluster, labels.day
            sizes[key] += labels.diameter_mm is not None
            most[labels.cluster] = max(most[labels.cluster], sizes[key])
        for row, text in values.items():
            cells = self._rows.get(row, [])
            counts = {n for k in cells for n in (sizes[k.cluster, k.day], most[k.cluster])}
            if parse_whole_number(text) not in counts:
                return False
        return len(values) >= MIN_COMPUTED_ROWS

    def single_out(self, values: Mapping[int, str]) -> tuple[frozenset[str], ...]:
        """Return the locations of the sizes with each value but the usual one.

        Beyond `MAX_CODES` values, the rare ones are taken together.
        """
        counts = Counter(self._list(values))
        usual = "" if "" in counts else max(counts, key=counts.__getitem__, default="")
        del counts[usual]
        common = {text for text, _ in counts.most_common(MAX_CODES)}
        rows: dict[str | None, list[int]] = {}
        for row in self._rows:
            if (text := values.get(row, "")) != usual:
                rows.setdefault(text if text in common else None, []).append(row)
        return tuple(map(self.locate, rows.values()))

    def _list(self, values: Mapping[int, str]) -> list[str]:
        return [values.get(row, "") for row in self._rows]

    def _list_labels(self) -> list[list[Hashable]]:
        return [
            [labels.cluster for labels in self._firsts],
            [labels.tree for labels in self._firsts],
        ]


def is_function(keys: Sequence[Hashable], values: Sequence[Hashable]) -> bool:
    """Return whether equal keys always have equal values."""
    return len(set(zip(keys, values, strict=True))) == len(set(keys))


def _is_explained(rows: np.ndarray) -> bool:
    """Return whether the first of (N, 1 + D) columns follows from D sizes, with 0 for none."""
    numbers = rows[:, 0]
    sizes_mm = rows[:, 1:].clip(0, 1000)
    if not np.isfinite(rows).all() or np.abs(numbers).max() > 1e9:
        return False
    if not np.ptp(numbers):  # Growth is 0 on the first visit, but a flag on a few rows is no sum.
        return bool(numbers[0] == 0)
    # The logarithms serve for percentages, and the flags for missing sizes.
    terms = np.hstack([np.ones((len(rows), 1)), sizes_mm, np.log1p(sizes_mm), sizes_mm == 0])
    if len(rows) < MIN_COMPUTED_ROWS + terms.shape[1] or len(set(numbers)) <= MAX_CODES:
        return False
    misses = numbers - terms @ np.linalg.lstsq(terms, numbers)[0]
    return bool(misses.var() <= MAX_UNEXPLAINED * numbers.var())
