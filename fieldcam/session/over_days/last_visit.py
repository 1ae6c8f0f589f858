"""What the last visit shows of the cluster where somebody stands, and what became of it since."""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date

from sqlite_utils import Database

from fieldcam.growth.grown import Growth, growth_of
from fieldcam.growth.noise import NOISE
from fieldcam.growth.places import ClusterVisit, Track
from fieldcam.growth.warnings.doubts import growth_doubt, is_doubtful
from fieldcam.session.over_days.growing import (
    ClusterRows,
    rows_with_undecided,
    tracks_of,
    visits_read,
)
from fieldcam.session.viewing import shown_picture
from fieldcam.store.queries.counted import CountedVisit
from fieldcam.store.queries.history import capture_record
from fieldcam.store.readings import stored_reading
from fieldcam.values import Answer, Ellipse, EntryId, Place, Presence, SizeSource
from fieldcam.values.state import Shown, WalkState


@dataclass(frozen=True, slots=True)
class GrownSince:
    """The growth of one fruitlet in the current capture."""

    growth: Growth | None
    """None unless it has a size on both visits."""
    sd_mm: float | None
    """The standard deviation of its current size, or None if unknown."""
    doubtful: bool
    """Whether the match is uncertain or one of the two sizes is implausible."""


@dataclass(frozen=True, slots=True)
class MissingSince:
    """A fruitlet that had not fallen by the last visit and is in no current capture."""

    number: int
    """The track number, as on the Two days screen."""
    diameter_mm: float | None
    """The last known diameter."""
    presence: Presence
    """FALLEN if its position is visible and empty, otherwise NOT_SEEN."""
    told: Answer | None
    """The operator's answer."""
    outline: Ellipse | None
    """Its predicted outline in the current capture, or None if unknown."""


@dataclass(frozen=True, slots=True, eq=False)
class LastVisit:
    """A cluster's last visit and the changes since."""

    tag_id: int
    rows: ClusterRows
    """The input rows."""
    shown: Shown
    """The last visit's accepted capture with the most fruitlets."""
    reading: EntryId | None = None
    """The result of the current capture, or None if there is none yet."""
    grown: Mapping[int, GrownSince] = field(default_factory=dict)
    """The growth of that result's fruitlets, by ID."""
    missing: tuple[MissingSince, ...] = ()


def last_visit(
    database: Database, state: WalkState, before: LastVisit | None = None
) -> LastVisit | None:
    """Compare the current cluster with its last visit, reusing `before` if it is current.

    Returns None if no earlier visit has an accepted capture of the cluster.
    """
    if state.tag_id is None:
        return None
    rows = rows_with_undecided(database, state.route.block, state.tag_id, since=state.day)
    rows = replace(rows, visits=tuple(v for v in rows.visits if v.day <= state.day))
    now = None if state.shown is None or state.shown.reading is None else state.shown.record.result
    reading = None if now is None else now.id
    if before is not None and before.rows == rows and before.reading == reading:
        return before
    earlier = [visit for visit in rows.visits if visit.day < state.day and visit.pictures]
    if not earlier:
        return None
    found = LastVisit(state.tag_id, rows, _fullest(database, earlier[-1]), reading)
    today = rows.visits[-1]
    if reading is None or reading not in [picture.result for picture in today.pictures]:
        return found
    visits = visits_read(database, rows)
    tracks = tracks_of(rows, visits)
    return replace(
        found,
        grown=dict(_grown(tracks, (earlier[-1].day, today.day), reading)),
        missing=tuple(_missing(visits, tracks, today.day, reading, dict(today.told))),
    )


def _fullest(database: Database, visit: CountedVisit) -> Shown:
    picture = max(visit.pictures, key=lambda picture: picture.living)
    record = capture_record(database, picture.capture)
    assert record is not None  # Accepted captures exist.
    return shown_picture(database, record, stored_reading(database, picture.result))


def _grown(
    tracks: Sequence[Track], days: tuple[date, date], reading: EntryId
) -> Iterator[tuple[int, GrownSince]]:
    """Yield each fruitlet's growth, using the day's more precise size as the forecast does."""
    for track in tracks:
        before, now = (track.visits.get(day) for day in days)
        if before is None or now is None or not before.places:
            continue
        growth = growth_of((days[0], before.sighting), (days[1], now.sighting))
        wrong = growth is not None and growth_doubt(growth, NOISE[SizeSource.CAMERA]) is not None
        doubtful = wrong or is_doubtful(now.sighting)
        for place in now.places:
            if place.reading == reading:
                yield place.fruitlet, GrownSince(growth, now.sighting.sd_mm, doubtful)


def _missing(
    visits: Sequence[ClusterVisit],
    tracks: Sequence[Track],
    today: date,
    reading: EntryId,
    told: Mapping[Place, Answer],
) -> Iterator[MissingSince]:
    """Yield the missing fruitlets that had not fallen by the last visit."""
    gone = [track for track in tracks if _went_missing(track, today)]
    expected = _expected(visits, tracks, {track.number for track in gone}, today, reading)
    for track in gone:
        before = [visit for day, visit in sorted(track.visits.items()) if day < today]
        sizes = [v.sighting.diameter_mm for v in before if v.sighting.diameter_mm is not None]
        places = [place for visit in before for place in visit.places]
        yield MissingSince(
            track.number,
            sizes[-1] if sizes else None,
            track.visits[today].sighting.presence,
            next((told[place] for place in places if place in told), None),
            expected.get(track.number),
        )


def _went_missing(track: Track, today: date) -> bool:
    before = [day for day in track.visits if day < today]
    if not before or track.visits[today].places:
        return False
    return track.visits[max(before)].sighting.presence is not Presence.FALLEN


def _expected(
    visits: Sequence[ClusterVisit],
    tracks: Sequence[Track],
    missing: Set[int],
    today: date,
    reading: EntryId,
) -> dict[int, Ellipse]:
    """Predict the outline of each missing fruitlet from the newest capture that shows it.

    This imports SciPy, so screens must call it from a worker thread.
    """
    from fieldcam.growth.expected import expected_places

    views = [(visit.day, view) for visit in visits for view in visit.views]
    now = next(view for _, view in views if view.id == reading)
    found: dict[int, Ellipse] = {}
    for day, view in reversed(views):
        if day < today and missing - found.keys():
            found = expected_places(tracks, (day, view), (today, now)) | found
    return found
