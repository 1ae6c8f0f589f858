"""A small numbered picture of each cluster, for a report.

The app's own process never imports this: it loads the image library.
"""

from collections.abc import Iterable
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import CalibrationInvalid, ImageUnreadable, StorageError
from fieldcam.growth.from_tracks import TrackedCluster
from fieldcam.report.thumbnails import cluster_thumbnail
from fieldcam.session.over_days.block_growth import KnownCluster
from fieldcam.session.over_days.left_images import rectified_left
from fieldcam.store.queries.counted import CountedPicture
from fieldcam.store.readings import stored_reading
from fieldcam.values import ClusterReading, Fruitlet


def cluster_pictures(
    database: Database, clusters: Iterable[tuple[KnownCluster, TrackedCluster]], until: date
) -> dict[int, bytes]:
    """Return a JPEG by tag of each cluster's last capture up to a day, with track numbers.

    Clusters without a capture, or whose files are missing or corrupted, are omitted.
    """
    found = {}
    for known, tracked in clusters:
        picture = _last_picture(known, until)
        if picture is not None and (data := _drawn(database, picture, tracked)) is not None:
            found[tracked.tag_id] = data
    return found


def _last_picture(known: KnownCluster, until: date) -> CountedPicture | None:
    """Return the capture with the most fruitlets on the last visit up to `until`."""
    visits = [visit for visit in known.rows.visits if visit.day <= until and visit.pictures]
    return max(visits[-1].pictures, key=lambda picture: picture.living) if visits else None


def _drawn(database: Database, picture: CountedPicture, tracked: TrackedCluster) -> bytes | None:
    reading = stored_reading(database, picture.result)
    try:
        left = rectified_left(database, picture.capture, reading.calibration)
    except (StorageError, ImageUnreadable, CalibrationInvalid):
        return None
    return cluster_thumbnail(left, _numbered(reading, picture, tracked))


def _numbered(
    reading: ClusterReading, picture: CountedPicture, tracked: TrackedCluster
) -> dict[str, Fruitlet]:
    numbers = {
        place.fruitlet: str(track.number)
        for track in tracked.tracks
        for visit in track.visits.values()
        for place in visit.places
        if place.reading == picture.result
    }
    return {numbers[f.id]: f for f in reading.fruitlets if f.id in numbers}
