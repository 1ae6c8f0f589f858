"""Rectified images of stored captures, and the thumbnails derived from them.

The UI process must not import this module, because it loads OpenCV.
"""

from collections.abc import Iterable
from datetime import date

from sqlite_utils import Database

from fieldcam.calibration.history import find_current_calibration
from fieldcam.calibration.rectification import CalibratedCamera, demosaic_pair, load_cached_camera
from fieldcam.dataset.forecast import CachedCluster
from fieldcam.errors import CalibrationError, ImageReadError, StorageError
from fieldcam.io.images import decode_stored
from fieldcam.report.overlay import render_thumbnail
from fieldcam.store.captures import fetch_result, load_raw
from fieldcam.store.queries.measurements import StoredView
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.tracking.tracks import TrackedCluster, get_numbers
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Detection,
    EntryId,
    FruitletRef,
    ImageU8,
    SavedCapture,
    StereoPair,
)


def load_rectified_left(database: Database, capture: EntryId, calibration: Calibration) -> ImageU8:
    """Return a capture's rectified (H, W, 3) left image, to which fruitlet masks refer.

    See `load_rectified_pair` for the errors.
    """
    return load_rectified_pair(database, capture, calibration).left


def load_rectified_pair(
    database: Database, capture: EntryId, calibration: Calibration
) -> StereoPair:
    """Load a capture and rectify it as it was for the result with this calibration.

    Raises:
        StorageError: If its files are missing.
        ImageReadError: If they are corrupted.
        CalibrationError: If that calibration is no longer available.
    """
    saved = find_saved_capture(database, capture)
    if saved is None:
        raise StorageError(f"There is no capture {capture} in the database.")
    raw = load_raw(saved, decode_stored)
    pair = demosaic_pair(raw)
    if saved.calibration is None and raw.simulated:  # Simulated images are rendered rectified.
        return pair
    return _find_camera(saved, pair.size_px, calibration).rectify(pair)


def _find_camera(
    saved: SavedCapture, size_px: tuple[int, int], calibration: Calibration
) -> CalibratedCamera:
    """Return the calibrated camera with which to rectify a stored capture.

    This is the capture's own stored calibration. Without one, the current calibration is used if it
    equals `calibration`, the one in the capture's result.

    Raises:
        CalibrationError: If neither is available.
    """
    if saved.calibration is not None:
        return load_cached_camera(saved.calibration, size_px)
    in_use = find_current_calibration(saved.record.parent)
    camera = None if in_use is None else load_cached_camera(in_use, size_px)
    if camera is None or camera.calibration != calibration:
        raise CalibrationError(
            "The photo has no stored calibration, and the one used to analyze it is no longer"
            " current."
        )
    return camera


def render_thumbnails(
    database: Database, clusters: Iterable[tuple[CachedCluster, TrackedCluster]], until: date
) -> dict[int, bytes]:
    """Return a JPEG by tag of each cluster's last capture up to a day, with track numbers.

    Clusters without a capture, or whose files are missing or corrupted, are omitted.
    """
    found = {}
    for known, tracked in clusters:
        visits = [visit for visit in known.rows.visits if visit.day <= until and visit.captures]
        capture = visits[-1].fullest if visits else None
        if (
            capture is not None
            and (data := _render_thumbnail(database, capture, tracked)) is not None
        ):
            found[tracked.tag_id] = data
    return found


def _render_thumbnail(
    database: Database, capture: StoredView, tracked: TrackedCluster
) -> bytes | None:
    result = fetch_result(database, capture.result)
    try:
        left = load_rectified_left(database, capture.capture, result.calibration)
    except (StorageError, ImageReadError, CalibrationError):
        return None
    return render_thumbnail(left, _number_fruitlets(result, capture, tracked))


def _number_fruitlets(
    result: AnalysisResult, capture: StoredView, tracked: TrackedCluster
) -> dict[str, Detection]:
    """Return a capture's tracked fruitlets, keyed by their track number as text."""
    numbers = get_numbers(tracked.tracks)
    refs = {FruitletRef(capture.result, each.id): each for each in result.fruitlets}
    return {str(numbers[ref]): each for ref, each in refs.items() if ref in numbers}
