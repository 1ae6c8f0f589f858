"""Rectified images of stored captures, and the thumbnails and colors derived from them.

The UI process must not import this module, because it loads OpenCV.
"""

from sqlite_utils import Database

from fieldcam.analysis.work import decode_stored
from fieldcam.calibration.cameras import Camera, own_camera
from fieldcam.calibration.rectification import develop
from fieldcam.errors import CalibrationInvalid, StorageError
from fieldcam.store.calibrations import calibration_in_use
from fieldcam.store.captures import load_raw
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.values import Calibration, EntryId, ImageU8, SavedCapture, StereoPair


def rectified_left(database: Database, capture: EntryId, read_with: Calibration) -> ImageU8:
    """Return the (H, W, 3) left image from `load_rectified_pair`, to which masks refer."""
    return rectified_pair(database, capture, read_with).left


def rectified_pair(database: Database, capture: EntryId, read_with: Calibration) -> StereoPair:
    """Load a capture and rectify it as it was for the result with this calibration.

    Raises:
        StorageError: If its files are missing.
        ImageReadError: If they are corrupted.
        CalibrationError: If that calibration is no longer available.
    """
    saved = saved_capture(database, capture)
    if saved is None:
        raise StorageError(f"There is no capture {capture} in the database.")
    raw = load_raw(saved, decode_stored)
    pair = develop(raw)
    if saved.calibration is None and raw.simulated:  # Simulated images are rendered rectified.
        return pair
    return _camera(saved, pair.size_px, read_with).rectify(pair)


def _camera(saved: SavedCapture, size_px: tuple[int, int], read_with: Calibration) -> Camera:
    """Return a capture's own camera, or the current one if it was analyzed with that."""
    if saved.calibration is not None:
        return own_camera(saved.calibration, size_px)
    in_use = calibration_in_use(saved.record.parent)
    camera = None if in_use is None else own_camera(in_use, size_px)
    if camera is None or camera.calibration != read_with:
        raise CalibrationInvalid(
            "It has no stored calibration, and the one used to analyze it is no longer current."
        )
    return camera
