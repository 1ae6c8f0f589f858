"""Rectified images of stored captures.

The UI process must not import this module, because it loads OpenCV.
"""

from fieldcam.errors import CalibrationError
from fieldcam.formats.images import decode_stored
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.captures import load_raw
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Calibration, StereoPair
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.calibration.rectification import demosaic_pair, load_cached_camera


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
