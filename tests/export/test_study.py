"""The study's count of the fruitlets that get their own growth rate."""

import pytest

from export.evaluate.paper.clusters import (
    NamedCluster,
)
from export.evaluate.study import compute_study_forecast, count_own_rates
from export.evaluate.study_captures import DAYS, to_study_date
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import Tracking
from fieldcam.tracking.tracks import ScanInput, Track, TrackedVisit, build_block_record
from fieldcam.types import DetectionRef, Presence, Sighting
from fieldcam.types.fruitlet_lists import ScanOutcome

pytestmark = pytest.mark.export
FIRST, LAST = DAYS[0], DAYS[-1]


def make_track(number: int, confidence: float) -> Track:
    """Build a track that grows by 2 mm, and whose detections have its number as their ID."""
    visits = {
        to_study_date(day): TrackedVisit(
            Sighting(Presence.SIZED, 8 + day / 2, confidence=confidence if day else 1.0),
            (DetectionRef(str(day), number),),
        )
        for day in (FIRST, LAST)
    }
    return Track(number, visits)


@pytest.mark.parametrize(
    ("first", "last", "confidence", "own"),
    [
        pytest.param("b", "b", 1.0, 2, id="the same fruitlet"),
        pytest.param("b", "c", 1.0, 1, id="two fruitlets"),
        pytest.param("a", "a", 1.0, 1, id="a fruitlet that another track has"),
        pytest.param(None, None, 1.0, 1, id="a leaf"),
        pytest.param("b", "b", 0.5, 1, id="an uncertain match"),
    ],
)
def test_only_a_rate_from_one_fruitlet_is_its_own(
    first: str | None, last: str | None, confidence: float, own: int
) -> None:
    tracks = [make_track(1, 1.0), make_track(2, confidence)]
    labels = {(FIRST, 1): "a", (LAST, 1): "a", (FIRST, 2): first, (LAST, 2): last}
    names = {DetectionRef(str(day), id_): name for (day, id_), name in labels.items() if name}
    scans = {day: ScanInput(day, ()) for day in tracks[0].visits}
    tracking = Tracking(scans, tuple(tracks), outcomes=dict.fromkeys(scans, ScanOutcome.MEASURED))
    block = build_block_record("Gala", {17: list_visits(tracking)})
    forecast = compute_study_forecast(block)
    assert count_own_rates(NamedCluster(17, (), names), tracks, forecast) == own
    assert count_own_rates(NamedCluster(18, (), {}), [], forecast) == 0  # Its scans are unknown.
