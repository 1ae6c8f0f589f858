"""The study's account of the fruitlets that a forecast leaves out."""

import pytest

from export.evaluate.study import find_not_seen_ids
from export.evaluate.study_data import to_study_date
from fieldcam.tracking.tracks import Track, TrackedVisit
from fieldcam.types import FruitletRef, Presence, Sighting

pytestmark = pytest.mark.export


def make_track(number: int, *presences: Presence) -> Track:
    """Build a track whose detections have its number as their ID."""
    visits = {
        to_study_date(day): TrackedVisit(
            Sighting(presence),
            (FruitletRef(f"day {day}", number),) if presence is Presence.SEEN else (),
        )
        for day, presence in enumerate(presences)
    }
    return Track(number, visits)


def test_only_true_fruitlets_missed_on_the_last_visit_are_listed() -> None:
    seen, missed = Presence.SEEN, Presence.NOT_SEEN
    tracks = [
        make_track(1, seen, seen, missed),
        make_track(2, seen, missed, seen),
        make_track(3, seen, missed, Presence.FALLEN),
        make_track(4, seen, missed, missed),  # a false detection
    ]
    identities = {FruitletRef("day 0", number): 10 + number for number in (1, 2, 3)}
    assert find_not_seen_ids(tracks, identities) == {11}
