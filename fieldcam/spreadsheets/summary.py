"""What was read from a caliper file, for the user to check before trusting the advice."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from statistics import fmean

from fieldcam.spreadsheets.ledger import CellRole, LeftOut
from fieldcam.types import BlockRecord


@dataclass(frozen=True, slots=True)
class DaySummary:
    """The sizes of one date."""

    day: date
    trees: int | None
    """None if the file names no trees."""
    clusters: int
    sizes: int
    mean_mm: float


@dataclass(frozen=True, slots=True)
class TableSummary:
    """The dates of a file, the number of cells in each role, and the parts that were not used."""

    days: tuple[DaySummary, ...]
    cells: Mapping[CellRole, int]
    left_out: tuple[LeftOut, ...]


def summarize_days(block: BlockRecord) -> tuple[DaySummary, ...]:
    """Count the trees, clusters and sizes of each date that has sizes."""
    sizes: dict[date, list[tuple[int, float]]] = {}
    for each in block.fruitlets:
        for day, seen in each.seen_on:
            if seen.diameter_mm is not None:
                sizes.setdefault(day, []).append((each.tag_id, seen.diameter_mm))
    days = []
    for day, sized in sorted(sizes.items()):
        tags = {tag for tag, _ in sized}
        trees = len({block.tree_of[tag] for tag in tags & block.tree_of.keys()}) or None
        days.append(DaySummary(day, trees, len(tags), len(sized), fmean(mm for _, mm in sized)))
    return tuple(days)
