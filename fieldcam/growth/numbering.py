"""The number that names a fruitlet, which also links its camera and caliper sizes.

Tracking numbers a cluster's fruitlets in order of appearance. The operator can give a fruitlet
another number, such as the one written on it. Caliper sizes are entered under these numbers.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import date
from itertools import count

from fieldcam.growth.tracks import Track, TrackedVisit
from fieldcam.types import (
    CaliperVisit,
    FruitletNumbers,
    FruitletRef,
    Presence,
    Sighting,
    SizeSource,
)

SIZE_RANK_CONFIDENCE = 0.5
"""The confidence of a match by size rank alone, which makes it an uncertain match."""


def get_numbers(tracks: Iterable[Track]) -> FruitletNumbers:
    """Return the number of each detection that belongs to a track."""
    return {
        ref: track.number
        for track in tracks
        for visit in track.visits.values()
        for ref in visit.refs
    }


def renumber(
    tracks: Sequence[Track],
    pinned: Sequence[tuple[FruitletRef, int]],
    calipers: Sequence[CaliperVisit],
) -> tuple[Track, ...]:
    """Give the camera's tracks the operator's numbers, changing as few others as possible.

    A fruitlet that was measured with calipers before it was first photographed has no known
    position. Unless the operator numbered it in a photo, it is matched by size rank.

    Args:
        tracks: The tracks, numbered in order of appearance and decreasing size.
        pinned: The numbers that the operator gave to detections, oldest first.
        calipers: The cluster's caliper visits in date order.

    Returns:
        The tracks in order of their new numbers, which are distinct.
    """
    original, given = get_numbers(tracks), dict[int, int]()
    for ref, number in reversed(pinned):
        if ref in original and number not in given.values():
            given.setdefault(original[ref], number)
    found = []
    for track in tracks:
        first_day = min(track.visits)
        earlier = [visit for visit in calipers if visit.day < first_day]
        if track.number not in given:
            waiting = [n for n in _rank_by_size(earlier) if n not in given.values()]
            taken = {*given.values(), *(n for visit in earlier for n, _ in visit.sightings)}
            if waiting:
                given[track.number], track = waiting[0], _flag_match(track, first_day)
            elif track.number in taken:
                taken |= {other.number for other in tracks if other.number not in given}
                given[track.number] = next(n for n in count(1) if n not in taken)
        found.append(replace(track, number=given.setdefault(track.number, track.number)))
    return tuple(sorted(found, key=lambda track: track.number))


def _rank_by_size(visits: Sequence[CaliperVisit]) -> list[int]:
    """Return the numbers of the fruitlets that are left after these visits, largest first."""
    known = {
        number: seen.diameter_mm
        for visit in visits
        for number, seen in visit.sightings
        if seen.presence is not Presence.NOT_SEEN
    }
    sizes_mm = {number: size_mm for number, size_mm in known.items() if size_mm is not None}
    return sorted(sizes_mm, key=lambda number: -sizes_mm[number])


def _flag_match(track: Track, day: date) -> Track:
    """Mark a track's match with the visits before `day` as uncertain."""
    visit = track.visits[day]
    sighting = replace(visit.sighting, confidence=SIZE_RANK_CONFIDENCE)
    return replace(track, visits={**track.visits, day: replace(visit, sighting=sighting)})


def add_caliper_visits(
    tracks: Sequence[Track], calipers: Sequence[CaliperVisit], camera_days: Iterable[date]
) -> tuple[Track, ...]:
    """Add caliper visits to the camera's tracks, starting a track for each unknown number.

    Args:
        tracks: The tracks with their final numbers.
        calipers: The caliper visits on days without an accepted capture.
        camera_days: The days of the visits that `tracks` cover.
    """
    by_number = {track.number: dict(track.visits) for track in tracks}
    for visit in calipers:
        for number, seen in visit.sightings:
            entry = TrackedVisit(seen, (), source=SizeSource.CALIPERS)
            by_number.setdefault(number, {})[visit.day] = entry
    sources = dict.fromkeys(camera_days, SizeSource.CAMERA)
    sources |= {visit.day: SizeSource.CALIPERS for visit in calipers}
    return tuple(
        Track(number, _fill_gaps(visits, sources)) for number, visits in sorted(by_number.items())
    )


def _fill_gaps(
    visits: dict[date, TrackedVisit], sources: dict[date, SizeSource]
) -> dict[date, TrackedVisit]:
    """Return an entry for every day since the first. A fallen fruitlet stays fallen."""
    filled, absent = {}, Presence.NOT_SEEN
    for day in sorted(day for day in sources if day >= min(visits)):
        entry = visits.get(day) or TrackedVisit(Sighting(absent), ())
        filled[day] = replace(entry, source=sources[day])
        is_fallen = entry.sighting.presence is Presence.FALLEN
        absent = Presence.FALLEN if is_fallen else Presence.NOT_SEEN
    return filled
