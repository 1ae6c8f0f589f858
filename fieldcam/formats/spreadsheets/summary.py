"""What was read from a caliper file, for the user to check before trusting the advice."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from statistics import fmean

from fieldcam.formats.spreadsheets.ledger import LeftOut, Omission
from fieldcam.types import BlockRecord, Presence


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
class MarkSummary:
    """The cells with one text in place of a size, which were read in the same way."""

    text: str
    meaning: Presence | None
    """None if they count as empty cells."""
    cells: int


@dataclass(frozen=True, slots=True)
class TableSummary:
    """The dates of a file, how its marks were read, and the parts that were not used."""

    days: tuple[DaySummary, ...]
    marks: tuple[MarkSummary, ...]
    left_out: tuple[LeftOut, ...]
    """The parts that are most likely to matter come first."""

    @property
    def unread(self) -> list[LeftOut]:
        """The parts that the user has neither dismissed nor explained."""
        return [omission for omission in self.left_out if omission.reason is Omission.UNREAD]


def summarize_marks(
    block: BlockRecord, marks: Iterable[tuple[int, str, date, str]]
) -> tuple[MarkSummary, ...]:
    """Count what each mark was read as, given its cluster, fruitlet, day and text."""
    sightings = {
        (fruitlet.tag_id, fruitlet.fruitlet): fruitlet.sightings for fruitlet in block.fruitlets
    }
    seen = ((text, sightings.get((tag, name), {}), day) for tag, name, day, text in marks)
    counts = Counter((text, k[day].presence if day in k else None) for text, k, day in seen if k)
    return tuple(MarkSummary(*key, count) for key, count in counts.most_common())


def summarize_days(block: BlockRecord) -> tuple[DaySummary, ...]:
    """Count the trees, clusters and sizes of each date that has sizes."""
    sizes: dict[date, list[tuple[int, float]]] = {}
    for fruitlet in block.fruitlets:
        for day, seen in fruitlet.seen_on:
            if seen.diameter_mm is not None:
                sizes.setdefault(day, []).append((fruitlet.tag_id, seen.diameter_mm))
    days = []
    for day, sized in sorted(sizes.items()):
        tags = {tag for tag, _ in sized}
        trees = len({block.tree_of[tag] for tag in tags & block.tree_of.keys()}) or None
        days.append(DaySummary(day, trees, len(tags), len(sized), fmean(mm for _, mm in sized)))
    return tuple(days)
