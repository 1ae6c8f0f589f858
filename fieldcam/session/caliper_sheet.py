"""Caliper measurements made in the app: one cluster's sheet, and a whole block's record."""

from dataclasses import dataclass
from datetime import date

from sqlite_utils import Database

from fieldcam.store.clusters import load_scan_rows, load_tracks
from fieldcam.store.queries.blocks import get_block_name, get_tree_by_tag
from fieldcam.store.queries.calipers import list_caliper_entries
from fieldcam.tracking.tracks import Track
from fieldcam.types import (
    BlockRecord,
    EntryId,
    FruitletRecord,
    FruitletRef,
    Presence,
    Sighting,
    SizeSource,
    parse_fruit_number,
)


@dataclass(frozen=True, slots=True)
class LastSize:
    """A fruitlet's latest size from an earlier day."""

    day: date
    diameter_mm: float
    source: SizeSource


@dataclass(frozen=True, slots=True)
class SheetRow:
    """One fruitlet on a caliper sheet."""

    number: int
    entered: Sighting | None = None
    """Today's entry, or None if there is none yet."""
    is_known: bool = False
    """Whether an earlier visit or today's photo shows that the fruitlet exists."""
    has_fallen: bool = False
    """Whether it had fallen by an earlier visit."""
    last: LastSize | None = None
    in_photo: FruitletRef | None = None
    """The fruitlet in the sheet's photo, if that shows it."""

    @property
    def is_open(self) -> bool:
        """Whether it still needs an entry today."""
        return self.is_known and not self.has_fallen and self.entered is None


@dataclass(frozen=True, slots=True)
class CaliperSheet:
    """A cluster's fruitlets with their last sizes and today's caliper entries."""

    tag_id: int
    rows: tuple[SheetRow, ...]
    """The fruitlets by number. The last row is an empty one, for a new fruitlet."""
    photo: EntryId | None
    """The cluster's latest usable capture, which shows where each number is."""

    @property
    def next_row(self) -> SheetRow:
        """The row to fill in next."""
        return next((row for row in self.rows if row.is_open), self.rows[-1])


def load_caliper_sheet(database: Database, block: EntryId, tag_id: int, day: date) -> CaliperSheet:
    """Load a cluster's caliper sheet for a day. Screens must call this from a worker thread."""
    stored = load_scan_rows(database, block, tag_id, day)
    photographed = [visit for visit in stored.visits if visit.captures]
    photo = photographed[-1].fullest if photographed else None
    entered = {
        number: entry.sighting
        for entry in list_caliper_entries(database, block, tag_id)
        if entry.day == day and (number := parse_fruit_number(entry.fruit)) is not None
    }
    rows = {number: SheetRow(number, seen) for number, seen in entered.items()}
    for track in load_tracks(database, stored):
        result = None if photo is None else photo.result
        rows[track.number] = _build_row(track, day, entered.get(track.number), result)
    new = SheetRow(max(rows, default=0) + 1)
    ordered = (*(rows[number] for number in sorted(rows)), new)
    return CaliperSheet(tag_id, ordered, None if photo is None else photo.capture)


def _build_row(
    track: Track, day: date, entered: Sighting | None, photo_result: EntryId | None
) -> SheetRow:
    """Build the row of a track whose last visit is on or before `day`."""
    earlier = [(on, visit) for on, visit in track.visits.items() if on < day]
    sizes = [
        LastSize(on, visit.sighting.diameter_mm, visit.source)
        for on, visit in earlier
        if visit.sighting.diameter_mm is not None
    ]
    certain = [v.sighting.presence for _, v in earlier if v.sighting.presence != Presence.NOT_SEEN]
    is_in_todays_photo = day in track.visits and bool(track.visits[day].refs)
    refs = (ref for visit in track.visits.values() for ref in visit.refs)
    return SheetRow(
        track.number,
        entered,
        is_known=bool(earlier) or is_in_todays_photo,
        has_fallen=certain[-1:] == [Presence.FALLEN] and not is_in_todays_photo,
        last=sizes[-1] if sizes else None,
        in_photo=next((ref for ref in refs if ref.result == photo_result), None),
    )


def load_caliper_record(database: Database, block: EntryId) -> BlockRecord:
    """Return all caliper entries of a block, including those made next to a photo."""
    sightings: dict[tuple[int, str], dict[date, Sighting]] = {}
    visited: dict[date, frozenset[int]] = {}
    for entry in list_caliper_entries(database, block):
        sightings.setdefault((entry.tag_id, entry.fruit), {})[entry.day] = entry.sighting
        visited[entry.day] = visited.get(entry.day, frozenset()) | {entry.tag_id}
    return BlockRecord(
        get_block_name(database, block),
        SizeSource.CALIPERS,
        tuple(sorted(visited)),
        dict(sorted(visited.items())),
        tuple(FruitletRecord(*key, seen) for key, seen in sightings.items()),
        get_tree_by_tag(database, block),
    )
