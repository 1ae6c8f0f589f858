"""Caliper measurements made in the app: one cluster's sheet, and a whole block's record."""

from dataclasses import dataclass
from datetime import date

from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import (
    BlockRecord,
    DetectionRef,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
)


@dataclass(frozen=True, slots=True)
class LastSize:
    """A fruitlet's latest size from an earlier day."""

    day: date
    diameter_mm: float
    source: SizeSource


@dataclass(frozen=True, slots=True)
class CaliperRow:
    """One fruitlet on a caliper sheet."""

    number: int
    entered: Sighting | None = None
    """Today's entry, or None if there is none yet."""
    is_known: bool = False
    """Whether an earlier visit, today's photo or the operator says that the fruitlet exists."""
    has_fallen: bool = False
    """Whether it had fallen by an earlier visit."""
    last: LastSize | None = None
    refs: tuple[DetectionRef, ...] = ()
    """Its detections, oldest first."""

    @property
    def is_open(self) -> bool:
        """Whether it still needs an entry today."""
        return self.is_known and not self.has_fallen and self.entered is None


@dataclass(frozen=True, slots=True)
class CaliperSheet:
    """A cluster's fruitlets with their last sizes and today's caliper entries."""

    tag_id: int
    rows: tuple[CaliperRow, ...]
    """The fruitlets by number. The last row is an empty one, for a new fruitlet."""

    @property
    def next_row(self) -> CaliperRow:
        """The first row that still needs an entry, or else the empty row for a new fruitlet."""
        return next((row for row in self.rows if row.is_open), self.rows[-1])


def load_caliper_sheet(season: StoredSeason, tag_id: int, day: date) -> CaliperSheet:
    """Load a cluster's caliper sheet for a day. Screens must call this from a worker thread."""
    entered = season.load_sheet(tag_id, day)
    last_sizes = {}
    for listed_on, scan_list in season.load_lists(tag_id).by_day.items():
        for row in scan_list.fruitlets:
            if listed_on < day and row.diameter_mm and row.source:
                last_sizes[row.number] = LastSize(listed_on, row.diameter_mm, row.source)
    rows = {number: CaliperRow(number, seen) for number, seen in entered.items()}
    listed = season.load_list(tag_id, day)
    for row in listed.fruitlets:
        if listed.is_link_in_doubt and row.refs and row.before is None:
            continue  # It may be of another cluster, and is listed only so that it can be checked.
        # A fruitlet is known unless today's caliper entry is the only evidence of it.
        rows[row.number] = CaliperRow(
            row.number,
            entered.get(row.number),
            is_known=bool(row.before or row.refs) or row.number not in entered,
            has_fallen=row.before is Presence.FALLEN and not row.refs,
            last=last_sizes.get(row.number),
            refs=(*row.earlier_refs, *row.refs),
        )
    used_numbers = [*rows, *(row.number for row in listed.fruitlets)]
    empty_row = CaliperRow(max(used_numbers, default=0) + 1)
    in_order = [rows[number] for number in sorted(rows)]
    return CaliperSheet(tag_id, (*in_order, empty_row))


def build_caliper_record(season: Season) -> BlockRecord:
    """Return all caliper entries of a block, including those made next to a photo.

    A scan is left out if it has neither a finished sheet nor any caliper size.
    """
    sightings: dict[tuple[int, int], dict[date, Sighting]] = {}
    visited: dict[date, frozenset[int]] = {}
    for day, visit in season.visits.items():
        for scan in visit.scans:
            sheet = scan.caliper_sheet
            if not (scan.is_calipered or any(sighting.diameter_mm for sighting in sheet.values())):
                continue
            visited[day] = visited.get(day, frozenset()) | {scan.tag_id}
            for number, sighting in sheet.items():
                sightings.setdefault((scan.tag_id, number), {})[day] = sighting
    fruitlets = tuple(
        FruitletRecord(tag_id, str(number), by_day)
        for (tag_id, number), by_day in sightings.items()
    )
    trees = {tag_id: tree for tag_id, tree in season.tree_of.items() if tree is not None}
    return BlockRecord(
        season.block.label, SizeSource.CALIPERS, tuple(visited), visited, fruitlets, trees
    )
