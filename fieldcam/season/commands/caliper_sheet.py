"""Caliper measurements made in the app: one cluster's sheet, and a whole block's record."""

from dataclasses import dataclass, replace
from datetime import date

from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import BlockRecord, DetectionRef, FruitletRecord, Presence, Sighting, SizeSource
from fieldcam.types.fruitlet_lists import ScanOutcome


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
    """Whether an earlier visit or today's photos say that the fruitlet exists."""
    has_fallen: bool = False
    """Whether it had fallen by an earlier visit."""
    last: LastSize | None = None
    refs: tuple[DetectionRef, ...] = ()
    """Its detections, oldest first."""
    entry_number: int | None = None
    """The number under which today's entry is stored, as in `ListedFruitlet`."""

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
    is_beside_photos: bool = False
    """Whether the camera has settled the cluster today, so that only the evaluations read this."""

    @property
    def next_row(self) -> CaliperRow:
        """The first row that still needs an entry, or else the empty row for a new fruitlet."""
        return next((row for row in self.rows if row.is_open), self.rows[-1])


def load_caliper_sheet(season: StoredSeason, tag_id: int, day: date) -> CaliperSheet:
    """Load a cluster's caliper sheet for a day. Screens must call this from a worker thread.

    Its rows are those of the day's photos if these have settled the cluster, and otherwise those of
    the earlier visits.
    """
    last_sizes = {}
    for listed_on, scan_list in season.load_lists(tag_id).by_day.items():
        for row in scan_list.fruitlets:
            if listed_on < day and row.diameter_mm:
                last_sizes[row.number] = LastSize(listed_on, row.diameter_mm, scan_list.source)
    listed = season.load_list(tag_id, day)
    is_settled = listed.outcome is ScanOutcome.MEASURED or listed.is_complete
    is_beside_photos = bool(listed.used) and is_settled
    entered = season.get_scan(tag_id, day).caliper_sheet
    entry_numbers = {number: number for number in entered}
    if listed.source is SizeSource.CALIPERS:
        entry_numbers = {
            row.number: row.entry_number for row in listed.fruitlets if row.entry_number
        }

    rows = {}
    for row in listed.fruitlets:
        if row.before is not None or is_beside_photos:
            refs = row.refs if is_beside_photos else ()
            rows[row.number] = CaliperRow(
                row.number,
                is_known=True,
                has_fallen=row.before is Presence.FALLEN and not refs,
                last=last_sizes.get(row.number),
                refs=row.earlier_refs + refs,
            )
    for number, entry_number in entry_numbers.items():
        unfilled = rows.get(number, CaliperRow(number))
        rows[number] = replace(unfilled, entered=entered[entry_number], entry_number=entry_number)
    in_order = [rows[number] for number in sorted(rows)]
    empty_row = CaliperRow(max(rows, default=0) + 1)
    return CaliperSheet(tag_id, (*in_order, empty_row), is_beside_photos)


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
