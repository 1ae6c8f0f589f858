"""A small numbered picture of each cluster, for a report.

The app's own process never imports this: it loads the image library.
"""

from collections.abc import Iterable
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import CalibrationError, ImageReadError, StorageError
from fieldcam.growth.from_tracks import TrackedCluster
from fieldcam.report.thumbnails import render_thumbnail
from fieldcam.session.over_days.block_growth import CachedCluster
from fieldcam.session.over_days.left_images import load_rectified_left
from fieldcam.store.queries.counted import AcceptedCapture
from fieldcam.store.readings import fetch_result
from fieldcam.values import AnalysisResult, Fruitlet


def render_thumbnails(
    database: Database, clusters: Iterable[tuple[CachedCluster, TrackedCluster]], until: date
) -> dict[int, bytes]:
    """Return a JPEG by tag of each cluster's last capture up to a day, with track numbers.

    Clusters without a capture, or whose files are missing or corrupted, are omitted.
    """
    found = {}
    for known, tracked in clusters:
        capture = _find_last_capture(known, until)
        if (
            capture is not None
            and (data := _render_thumbnail(database, capture, tracked)) is not None
        ):
            found[tracked.tag_id] = data
    return found


def _find_last_capture(known: CachedCluster, until: date) -> AcceptedCapture | None:
    """Return the capture with the most fruitlets on the last visit up to `until`."""
    visits = [visit for visit in known.rows.visits if visit.day <= until and visit.captures]
    return max(visits[-1].captures, key=lambda capture: capture.living) if visits else None


def _render_thumbnail(
    database: Database, capture: AcceptedCapture, tracked: TrackedCluster
) -> bytes | None:
    result = fetch_result(database, capture.result)
    try:
        left = load_rectified_left(database, capture.capture, result.calibration)
    except (StorageError, ImageReadError, CalibrationError):
        return None
    return render_thumbnail(left, _number_fruitlets(result, capture, tracked))


def _number_fruitlets(
    result: AnalysisResult, capture: AcceptedCapture, tracked: TrackedCluster
) -> dict[str, Fruitlet]:
    numbers = {
        ref.fruitlet: str(track.number)
        for track in tracked.tracks
        for visit in track.visits.values()
        for ref in visit.refs
        if ref.reading == capture.result
    }
    return {numbers[f.id]: f for f in result.fruitlets if f.id in numbers}
