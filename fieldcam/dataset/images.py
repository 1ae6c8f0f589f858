"""Rectified images of stored captures, and the thumbnails derived from them.

The UI process must not import this module, because it loads OpenCV.
"""

from collections.abc import Mapping
from contextlib import suppress
from datetime import date

from fieldcam.calibration.history import find_current_calibration
from fieldcam.calibration.rectification import demosaic_pair, load_cached_camera
from fieldcam.dataset.history import find_fullest_photo
from fieldcam.errors import CalibrationError, ImageReadError, StorageError
from fieldcam.io.images import decode_stored
from fieldcam.journal.lists import ClusterLists
from fieldcam.journal.season import Capture
from fieldcam.report.overlay import render_thumbnail
from fieldcam.store.captures import load_raw
from fieldcam.store.seasons import StoredSeason
from fieldcam.types import Calibration, DetectionRef, StereoPair


def load_rectified_pair(
    season: StoredSeason, capture: Capture, calibration: Calibration
) -> StereoPair:
    """Load a capture and rectify it as it was for the result with this calibration.

    A capture without a calibration of its own needs the current one to be that of the result.

    Raises:
        StorageError: If its files are missing.
        ImageReadError: If they are corrupted.
        CalibrationError: If that calibration is no longer available.
    """
    saved = season.locate_files(capture)
    pair = demosaic_pair(load_raw(saved, decode_stored))
    if saved.calibration is not None:
        return load_cached_camera(saved.calibration, pair.size_px).rectify(pair)
    if season.is_simulated or capture.taken.is_phone:  # These need no rectifying.
        return pair
    in_use = find_current_calibration(season.folder.path)
    camera = None if in_use is None else load_cached_camera(in_use, pair.size_px)
    if camera is None or camera.calibration != calibration:
        raise CalibrationError(
            "The photo has no stored calibration, and the one used to analyze it is no longer"
            " current."
        )
    return camera.rectify(pair)


def render_thumbnails(
    season: StoredSeason, clusters: Mapping[int, ClusterLists], until: date
) -> dict[int, bytes]:
    """Return by tag a JPEG of each cluster's last photo up to a day, with its fruitlets' numbers.

    Clusters without a capture, or whose files are missing or corrupted, are omitted.
    """
    found = {}
    for tag_id, lists in clusters.items():
        earlier = [listed for day, listed in lists.by_day.items() if day <= until]
        if (capture := find_fullest_photo(season, earlier)) is None:
            continue
        with suppress(StorageError, ImageReadError, CalibrationError):
            result = season.load_view(capture).result
            numbers = earlier[-1].numbers
            refs = {DetectionRef(capture.id, each.id): each for each in result.fruitlets}
            labeled = {str(numbers[ref]): each for ref, each in refs.items() if ref in numbers}
            left = load_rectified_pair(season, capture, result.calibration).left
            found[tag_id] = render_thumbnail(left, labeled)
    return found
