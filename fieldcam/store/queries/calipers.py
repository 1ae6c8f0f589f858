"""Queries for the sizes that were measured with calipers and entered in the app."""

from dataclasses import dataclass
from datetime import date

from sqlite_utils import Database

from fieldcam.store.connection import fetch_as, fetch_rows
from fieldcam.store.merging import knew
from fieldcam.store.rows.base import from_columns
from fieldcam.store.rows.fruit import CaliperSize
from fieldcam.store.rows.walk import VisitDay
from fieldcam.types import Answer, CaliperVisit, EntryId, Presence, Sighting, parse_fruit_number

_PRESENCES = {
    None: Presence.SIZED,
    Answer.FALLEN: Presence.FALLEN,
    Answer.HIDDEN: Presence.NOT_SEEN,
}


@dataclass(frozen=True, slots=True)
class CaliperEntry:
    """A fruit's caliper size on a day, or the reason why it has none."""

    tag_id: int
    day: date
    fruit: str
    diameter_mm: float | None
    answer: Answer | None
    source: str | None
    """The file that the size came from, or None if it was entered in the field."""

    @property
    def sighting(self) -> Sighting:
        """The entry as input for the growth model."""
        return Sighting(_PRESENCES[self.answer], self.diameter_mm)


def list_caliper_entries(
    database: Database, block: EntryId, tag_id: int | None = None
) -> tuple[CaliperEntry, ...]:
    """Return the latest entry of each fruit and day, for one cluster or all, by tag and day."""
    found = fetch_as(
        database,
        CaliperEntry,
        "SELECT tag_id, day, fruit, diameter_mm, NULL AS answer, source, logical_time"
        " FROM current_caliper_size WHERE block = ?1 AND coalesce(tag_id = ?2, 1)"
        " UNION ALL SELECT tag_id, visit.day, fruit, NULL, answer, NULL, logical_time"
        " FROM current_caliper_absence AS absence"
        " JOIN current_visit AS visit ON visit.id = absence.visit"
        " WHERE visit.block = ?1 AND coalesce(tag_id = ?2, 1)"
        " ORDER BY tag_id, day, fruit, logical_time",
        block,
        tag_id,
    )
    return tuple({(each.tag_id, each.day, each.fruit): each for each in found}.values())


def list_caliper_sizes(database: Database, block: EntryId) -> tuple[CaliperSize, ...]:
    """Return the current caliper size of each fruit and day, ordered by cluster and day."""
    return tuple(
        CaliperSize(block, each.tag_id, each.day, each.fruit, each.diameter_mm, each.source)
        for each in list_caliper_entries(database, block)
        if each.diameter_mm is not None
    )


def list_caliper_visits(
    database: Database, block: EntryId, tag_id: int | None = None
) -> dict[int, tuple[CaliperVisit, ...]]:
    """Return the days on which whole clusters were measured with calipers, by tag."""
    finished = fetch_rows(
        database,
        "SELECT DISTINCT tag_id, visit.day FROM current_calipered_cluster AS cluster"
        " JOIN current_visit AS visit ON visit.id = cluster.visit"
        " WHERE visit.block = ?1 AND coalesce(tag_id = ?2, 1) ORDER BY tag_id, visit.day",
        block,
        tag_id,
    )
    days: dict[tuple[int, date], dict[int, Sighting]] = {
        (row["tag_id"], date.fromisoformat(row["day"])): {} for row in finished
    }
    for entry in list_caliper_entries(database, block, tag_id) if days else ():
        number = parse_fruit_number(entry.fruit)
        if number is not None and (entry.tag_id, entry.day) in days:
            days[entry.tag_id, entry.day][number] = entry.sighting
    found: dict[int, tuple[CaliperVisit, ...]] = {}
    for (tag, day), sightings in days.items():
        found[tag] = (*found.get(tag, ()), CaliperVisit(day, tuple(sorted(sightings.items()))))
    return found


def get_entered_sizes(database: Database, block: EntryId, day: date) -> dict[EntryId, CaliperSize]:
    """Return the sizes that were entered in the app under this date, by row ID."""
    found = fetch_rows(
        database,
        "SELECT * FROM current_caliper_size WHERE block = ? AND day = ? AND source IS NULL"
        " ORDER BY logical_time",
        block,
        day.isoformat(),
    )
    return {row["id"]: from_columns(CaliperSize, row) for row in found}


def find_stranded_sizes(database: Database) -> dict[EntryId, CaliperSize]:
    """Return the sizes entered while someone else corrected their visit's date, with the new date.

    The key is the size's row ID. A size stays if another visit on its date has its cluster.
    """
    found = fetch_rows(
        database,
        "SELECT size.*, visit.day AS moved_to, written.device, written.seq, written.vector_clock,"
        " fixed.device AS fixed_by, fixed.seq AS fixed_seq"
        f" FROM {VisitDay.table} AS fix JOIN active_entry AS fixed ON fixed.id = fix.id"
        " JOIN current_visit AS visit ON visit.id = fix.visit AND visit.day = fix.day"
        " JOIN current_caliper_size AS size ON size.block = visit.block AND size.day != visit.day"
        " JOIN entry AS written ON written.id = size.id"
        " WHERE size.source IS NULL AND size.day IN ("
        " SELECT day FROM main.visit WHERE id = fix.visit"
        f" UNION SELECT day FROM {VisitDay.table} AS earlier WHERE earlier.visit = fix.visit)"
        " AND NOT EXISTS (SELECT 1 FROM current_visit AS other"
        " WHERE other.block = size.block AND other.day = size.day AND size.tag_id IN ("
        " SELECT tag_id FROM current_calipered_cluster AS done WHERE done.visit = other.id"
        " UNION SELECT tag_id FROM current_capture AS photo WHERE photo.visit = other.id))"
        " ORDER BY size.logical_time",
    )
    return {
        row["id"]: from_columns(CaliperSize, row | {"day": row["moved_to"]})
        for row in found
        if not knew(row, {"device": row["fixed_by"], "seq": row["fixed_seq"]})
    }
