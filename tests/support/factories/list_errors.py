"""The misses and strays of a camera's fruitlet lists, added to a complete simulated block."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import date
from itertools import count
from typing import Self

import numpy as np

from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting

SIZE_LIMITS_MM = (7.0, 9.0)
Row = dict[date, Sighting]


@dataclass(frozen=True, slots=True)
class ListErrors:
    """The rates that `python -m export evaluate-passes` prints under the same names."""

    unlisted: tuple[float, ...] = (0.0, 0.0, 0.0)
    """By size class, like `unsized`."""
    unsized: tuple[float, ...] = (0.0, 0.0, 0.0)
    unlisted_again: float = 0.0
    miss_called_fallen: float = 0.0
    fall_called_not_seen: float = 0.0
    renumbered: float = 0.0
    uncertain: float = 0.0
    strays: float = 0.0
    stray_unsized: float = 0.0
    stray_again: float = 0.0
    stray_called_not_seen: float = 0.0

    def multiply(self, factor: float) -> Self:
        """Return errors of the same kinds that happen `factor` times as often."""
        return replace(
            self,
            unlisted=tuple(factor * each for each in self.unlisted),
            unsized=tuple(factor * each for each in self.unsized),
            renumbered=factor * self.renumbered,
            uncertain=factor * self.uncertain,
            strays=factor * self.strays,
        )


FLASH = ListErrors(
    unlisted=(0.05, 0.015, 0.01),
    unsized=(0.02, 0.02, 0.02),
    unlisted_again=0.55,
    miss_called_fallen=0.25,
    fall_called_not_seen=0.33,
    renumbered=0.018,
    uncertain=0.006,
    strays=0.03,
    stray_unsized=0.46,
    stray_again=0.46,
    stray_called_not_seen=0.25,
)
DAYLIGHT = replace(
    FLASH, unlisted=(0.13, 0.07, 0.035), renumbered=0.037, uncertain=0.052, strays=0.038
)
"""The rates with few cases behind them are those of both cameras together."""


def without_falls(errors: ListErrors) -> ListErrors:
    """Return the same errors for a phone, which calls every absent row not seen."""
    return replace(errors, miss_called_fallen=0, fall_called_not_seen=1, stray_called_not_seen=1)


def add_list_errors(block: BlockRecord, errors: ListErrors, seed: int) -> BlockRecord:
    """Return a block as a camera would list it, given each fruitlet's state on every visit."""
    rng = np.random.default_rng([seed, 8])
    clusters: dict[int, list[Row]] = {}
    for each in block.fruitlets:
        rows = clusters.setdefault(each.tag_id, [])
        rows += _list_fruitlet(each, errors, rng)
        rows += _list_strays(each, block.fruitlets, errors, rng)
    fruitlets = (
        FruitletRecord(tag, str(number), row)
        for tag, rows in clusters.items()
        for number, row in zip(count(1), _pair_lost_with_new(rows, block.visits))
    )
    return replace(block, fruitlets=tuple(fruitlets))


def _list_fruitlet(
    fruitlet: FruitletRecord, errors: ListErrors, rng: np.random.Generator
) -> list[Row]:
    """Return a fruitlet's rows: none if it is always missed, and more than one if renumbered."""
    rows: list[Row] = []
    exposure = rng.random()
    for day, seen in fruitlet.seen_on:
        if rng.random() >= errors.unlisted_again:  # Otherwise it is as well hidden as before.
            exposure = rng.random()
        size = bisect_right(SIZE_LIMITS_MM, seen.diameter_mm or 0)
        is_listed = seen.is_present and exposure >= errors.unlisted[size]
        not_seen = 1 - errors.miss_called_fallen if seen.is_present else errors.fall_called_not_seen
        for row in rows:
            row[day] = _draw_absence(not_seen, rng)
        if not is_listed:
            continue
        if not rows or rng.random() < errors.renumbered:
            rows.append({})
        elif rng.random() < errors.uncertain:
            seen = replace(seen, confidence=0.5)
        rows[-1][day] = Sighting(Presence.SEEN) if rng.random() < errors.unsized[size] else seen
    return rows


def _list_strays(
    beside: FruitletRecord,
    block: Sequence[FruitletRecord],
    errors: ListErrors,
    rng: np.random.Generator,
) -> Iterator[Row]:
    """Yield the strays that appear beside a fruitlet. Each has the sizes of some other fruitlet."""
    for index, (first, seen) in enumerate(beside.seen_on):
        # After the first visit, some of the strays are those of the visit before.
        rate = errors.strays * (1 - errors.stray_again if index else 1)
        if not seen.is_present or rng.random() >= rate:
            continue
        others = [each for each in block if each.sightings[first].is_present]
        row, is_listed = {}, True
        for day, copied in others[rng.integers(len(others))].seen_on[index:]:
            if not (is_listed and copied.is_present):
                row[day] = _draw_absence(errors.stray_called_not_seen, rng)
            elif rng.random() < errors.stray_unsized:
                row[day] = Sighting(Presence.SEEN)
            else:
                row[day] = copied
            is_listed = is_listed and rng.random() < errors.stray_again
        yield row


def _draw_absence(not_seen: float, rng: np.random.Generator) -> Sighting:
    return Sighting(Presence.NOT_SEEN if rng.random() < not_seen else Presence.FALLEN)


def _pair_lost_with_new(rows: Sequence[Row], days: Sequence[date]) -> list[Row]:
    """Join each row that was lost for good with one that was new that day, as the tracker does."""
    paired = list(rows)
    for day in days[1:]:
        new = [row for row in paired if min(row) == day]
        lost = [row for row in paired if _find_day_lost(row) == day]
        for one, other in zip(lost, new, strict=False):
            paired = [row for row in paired if row is not other]
            one.update({**other, day: replace(other[day], confidence=0.0)})
    return paired


def _find_day_lost(row: Row) -> date | None:
    last_seen = max(day for day, seen in row.items() if seen.is_present)
    later = {day: seen.presence for day, seen in row.items() if day > last_seen}
    return min(later) if set(later.values()) == {Presence.NOT_SEEN} else None
