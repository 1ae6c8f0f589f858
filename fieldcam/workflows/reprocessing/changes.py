"""What other results would change in a block's stored lists."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date

from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome

MIN_CHANGE_MM = 0.005
"""The screens show two decimals."""


@dataclass(frozen=True, slots=True)
class ListSummary:
    """What a list gives the forecast. One whose outcome is unknown gives nothing."""

    fruitlets: int = 0
    rates: int = 0
    sizes_mm: tuple[float, ...] = ()
    """In ascending order, because a new list may number its fruit differently."""

    @classmethod
    def of(cls, listed: FruitletList) -> ListSummary:
        """Return the summary of a list."""
        if listed.outcome is ScanOutcome.UNKNOWN:
            return cls()
        rates = sum(row.rate_mm_per_day is not None for row in listed.fruitlets)
        sizes_mm = sorted(row.diameter_mm for row in listed.fruitlets if row.diameter_mm)
        return cls(listed.present, rates, tuple(sizes_mm))


@dataclass(frozen=True, slots=True)
class ListChange:
    """One scan's list before and after."""

    block: str
    tag_id: int
    day: date
    before: ListSummary
    after: ListSummary

    @property
    def largest_change_mm(self) -> float | None:
        """The most that a size changes, or None if the two lists' sizes cannot be paired."""
        if len(self.before.sizes_mm) != len(self.after.sizes_mm):
            return None
        pairs = zip(self.before.sizes_mm, self.after.sizes_mm, strict=True)
        return max((abs(new - old) for old, new in pairs), default=0.0)

    @property
    def changes_counts(self) -> bool:
        """Whether the list gains or loses a fruitlet, a size or a growth rate."""
        counts = {(k.fruitlets, len(k.sizes_mm), k.rates) for k in (self.before, self.after)}
        return len(counts) > 1


def compare_lists(before: StoredSeason, after: StoredSeason) -> Iterator[ListChange]:
    """Yield each list that differs between two states of a block."""
    for tag_id in sorted({*before.clusters, *after.clusters}):
        days = {*before.load_lists(tag_id).stored, *after.load_lists(tag_id).stored}
        for day in sorted(days):
            old, new = (ListSummary.of(k.load_list(tag_id, day)) for k in (before, after))
            change = ListChange(before.block.label, tag_id, day, old, new)
            if change.changes_counts or (change.largest_change_mm or 0) >= MIN_CHANGE_MM:
                yield change
