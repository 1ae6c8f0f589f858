"""Tracks built from fruitlet IDs, for screens that show tracking."""

from collections.abc import Callable
from dataclasses import replace
from datetime import date

import pytest

from fieldcam.tracking.tracker import Tracking
from fieldcam.tracking.tracks import (
    ClusterRecords,
    Track,
    TrackedVisit,
    combine_views,
)
from fieldcam.types import FruitletRef, Presence, Sighting

SURE_OF = {2: 0.6}
"""Match confidence by fruitlet ID; all others have 1."""


def track_with(
    monkeypatch: pytest.MonkeyPatch, track: Callable[[ClusterRecords], tuple[Track, ...]]
) -> None:
    """Replace the tracker for the Growth screen."""
    monkeypatch.setattr(
        "fieldcam.dataset.forecast.track_records", lambda records, *_: Tracking(track(records))
    )


def tracked_by_id(records: ClusterRecords) -> tuple[Track, ...]:
    """Match fruitlets with equal IDs across days, and treat missing ones as fallen."""
    numbers = {f.id for visit in records.visits for view in visit.views for f in view.result.target}
    reported = {
        place for annotation in records.matches for place in (annotation.one, annotation.other)
    }
    tracks = []
    for number in sorted(numbers):
        visits: dict[date, TrackedVisit] = {}
        for visit in records.visits:
            found = [
                (FruitletRef(view.id, f.id), f)
                for view in visit.views
                for f in view.result.target
                if f.id == number
            ]
            places = tuple(place for place, _ in found)
            sighting = combine_views([f for _, f in found])
            if sighting.presence is Presence.SIZED:
                confidence = SURE_OF.get(number, 1.0) if visits else 1.0
                sighting = replace(sighting, confidence=confidence)
                visits[visit.day] = TrackedVisit(sighting, places, bool(reported & set(places)))
            elif visits:
                visits[visit.day] = TrackedVisit(Sighting(Presence.FALLEN), ())
        tracks.append(Track(number + 1, visits))
    return tuple(tracks)
