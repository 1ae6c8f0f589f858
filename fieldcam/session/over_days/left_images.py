"""Rectified images of stored captures, and the thumbnails and colors derived from them.

The UI process must not import this module, because it loads OpenCV.
"""

from sqlite_utils import Database

from fieldcam.analysis.work import decode_stored
from fieldcam.calibration.cameras import CalibratedCamera, load_cached_camera
from fieldcam.calibration.rectification import demosaic_pair
from fieldcam.errors import CalibrationError, StorageError
from fieldcam.store.calibrations import find_current_calibration
from fieldcam.store.captures import load_raw
from fieldcam.store.queries.resuming import find_saved_capture
from fieldcam.values import Calibration, EntryId, ImageU8, SavedCapture, StereoPair


def load_rectified_left(database: Database, capture: EntryId, calibration: Calibration) -> ImageU8:
    """Return the (H, W, 3) left image from `load_rectified_pair`, to which masks refer."""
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
    """Return a capture's own camera, or the current one if it was analyzed with that."""
    if saved.calibration is not None:
        return load_cached_camera(saved.calibration, size_px)
    in_use = find_current_calibration(saved.record.parent)
    camera = None if in_use is None else load_cached_camera(in_use, size_px)
    if camera is None or camera.calibration != calibration:
        raise CalibrationError(
            "It has no stored calibration, and the one used to analyze it is no longer current."
        )
    return camera
