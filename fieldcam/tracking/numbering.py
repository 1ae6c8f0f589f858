"""The number that names a fruitlet, which also links its camera and caliper sizes.

Tracking numbers a cluster's fruitlets in order of appearance. When a scan is finished, the numbers
are stored as labels of its detections, and from then on only the operator changes one: by matching
two fruitlets, which retires the newer number, or by giving a fruitlet another number, such as the
one written on it. Caliper sizes are entered under these numbers.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import date
from itertools import chain, count
from math import inf

from fieldcam.tracking.tracks import ClusterRecords, Label, Track, TrackedVisit, get_numbers
from fieldcam.types import CaliperVisit, FruitletRef, Presence, Sighting, SizeSource

Key = tuple[str, int]
"""A label's series and number."""
SIZE_RANK_CONFIDENCE = 0.5
"""The confidence of a match by size rank alone, which makes it an uncertain match."""


class Numbering:
    """The stored numbers of one cluster, as they apply to the tracks that are being built.

    Tracks are identified by their index in order of appearance. If crews numbered the cluster
    independently, the series of the earliest visit gives the numbers. The labels of the others
    still say which detections are the same fruitlet.
    """

    def __init__(self, records: ClusterRecords) -> None:
        self._labels: dict[FruitletRef, list[Key]] = {}
        for label in records.labels:
            self._labels.setdefault(label.ref, []).append((label.series, label.number))
        visits = {view.id: k for k, visit in enumerate(records.visits) for view in visit.views}
        first = min(records.labels, key=lambda e: visits.get(e.ref.result, inf), default=None)
        self._series = next(iter(visits), "") if first is None else first.series
        self._used = {label.number for label in records.labels if label.series == self._series}
        self._owners: dict[Key, int] = {}
        self._keys: dict[int, list[Key]] = {}

    def has_number(self, refs: Iterable[FruitletRef]) -> bool:
        """Return whether any of these detections has a label in the series that gives numbers."""
        return any(series == self._series for series, _ in self._get_keys(refs))

    def compare(self, refs: Iterable[FruitletRef], track: int) -> int:
        """Return 1 if labels put detections in a track, -1 if they rule it out, or else 0."""
        keys = self._get_keys(refs)
        if owners := {self._owners[key] for key in keys if key in self._owners}:
            return int(track in owners)
        # A number that no track has yet was given to a fruitlet that was new.
        return -any(mine == theirs for mine, _ in keys for theirs, _ in self._keys.get(track, ()))

    def note(self, refs: Iterable[FruitletRef], track: int) -> None:
        """Record the track that some detections joined, so that later labels like theirs follow."""
        keys = self._get_keys(refs)
        self._owners |= dict.fromkeys(keys, track)
        self._keys.setdefault(track, []).extend(keys)

    def assign(self, tracks: int) -> list[int]:
        """Return each track's oldest stored number that is free, or else an unused one."""
        unused = (number for number in count(1) if number not in self._used)
        numbers: list[int] = []
        for track in range(tracks):
            own = (n for series, n in self._keys.get(track, ()) if series == self._series)
            numbers.append(next(number for number in chain(own, unused) if number not in numbers))
        return numbers

    def list_new_labels(self, tracks: Iterable[Track]) -> tuple[Label, ...]:
        """Return the labels for the tracked detections that have none in the series yet."""
        return tuple(
            Label(ref, self._series, number)
            for ref, number in get_numbers(tracks).items()
            if not self.has_number([ref])
        )

    def _get_keys(self, refs: Iterable[FruitletRef]) -> list[Key]:
        return sorted({key for ref in refs for key in self._labels.get(ref, ())})


def apply_operator_numbers(tracks: Sequence[Track], records: ClusterRecords) -> tuple[Track, ...]:
    """Renumber the camera's tracks as the operator did, and add the visits made with calipers.

    Returns:
        The tracks in order of their numbers, each with an entry for every day since its first.
    """
    photographed = {visit.day for visit in records.visits if visit.views}
    calipers = [visit for visit in records.calipers if visit.day not in photographed]
    by_number = {t.number: dict(t.visits) for t in _renumber(tracks, records.pinned, calipers)}
    for visit in calipers:
        for number, seen in visit.sightings:
            by_number.setdefault(number, {})[visit.day] = TrackedVisit(seen)
    sources = {visit.day: SizeSource.CAMERA for visit in records.visits}
    sources |= {visit.day: SizeSource.CALIPERS for visit in calipers}
    absent, days = TrackedVisit(Sighting(Presence.NOT_SEEN)), sorted(sources)
    return tuple(
        Track(
            number,
            {d: replace(own.get(d, absent), source=sources[d]) for d in days if d >= min(own)},
        )
        for number, own in sorted(by_number.items())
    )


def _renumber(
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
