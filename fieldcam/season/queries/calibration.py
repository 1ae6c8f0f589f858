"""The calibration of the camera in use, which is stored with each capture.

A capture taken before the camera was calibrated waits, and is analyzed with the first calibration
that appears.
"""

from dataclasses import dataclass, replace
from pathlib import Path

from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam.errors import CalibrationError, FieldcamError, StorageError
from fieldcam.storage.journal.events import StoredFile
from fieldcam.storage.store.store import Store
from fieldcam.types import Calibration, SavedCapture
from fieldcam.vision.calibration.formats.readers import load_camera
from fieldcam.vision.calibration.formats.sources import read_serials
from fieldcam.vision.calibration.history import find_current_calibration
from fieldcam.vision.calibration.rig import format_rectified_calibration

UNCALIBRATED_MESSAGE = (
    "The camera is not calibrated yet. Photos are saved and will be analyzed after you"
    " run `fieldcam calibrate`."
)

FileVersion = tuple[Path, int, int]
"""A file's path, modification time in ns and size."""


@dataclass(frozen=True, slots=True)
class CalibrationState:
    """A calibration file, or the reason why there is none."""

    stored: StoredFile | None = None
    """The file, or None if there is no usable calibration."""
    problem: str = ""
    serials: tuple[str, str] | None = None
    """The serial numbers of the left and right cameras, if the file has them."""


class CameraCalibration:
    """The calibration that new captures are stored with. In this class, it never changes."""

    def __init__(self, store: Store, state: CalibrationState) -> None:
        self._store = store
        self._state = state

    @property
    def stored(self) -> StoredFile | None:
        """The file that captures refer to, or None if no calibration is usable."""
        return self._refresh().stored

    @property
    def problem(self) -> str:
        """The reason why captures cannot be analyzed, or empty if they can."""
        return self._refresh().problem

    @property
    def file(self) -> Path | None:
        """The stored, immutable calibration file, or None if there is no usable one."""
        stored = self.stored
        return None if stored is None else self._store.objects.path(stored.name)

    def check_serials(self, serials: tuple[str, str]) -> str:
        """Return a warning if the calibration is for other (left, right) serials, or else ""."""
        calibrated = self._refresh().serials
        if calibrated is None or calibrated == serials or not all(serials):
            return ""
        if calibrated == serials[::-1]:
            return "The left and right cameras were swapped after calibration. Calibrate again."
        return (
            f"The calibration is for another camera ({' and '.join(dict.fromkeys(calibrated))})."
            " Sizes will be wrong until you run `fieldcam calibrate` with this one."
        )

    def attach_to(self, saved: SavedCapture) -> SavedCapture | None:
        """Return the capture with a calibration: its own if it has one, or else this one.

        Return None if it has none and no usable calibration exists yet.
        """
        if saved.calibration is not None:
            return saved
        file = self.file
        return None if file is None else replace(saved, calibration=file)

    def _refresh(self) -> CalibrationState:
        return self._state


class LatestCalibration(CameraCalibration):
    """The data folder's newest calibration, checked again for each capture. Thread-safe."""

    def __init__(self, store: Store) -> None:
        super().__init__(store, CalibrationState(problem=UNCALIBRATED_MESSAGE))
        self._version: FileVersion | None = None

    def _refresh(self) -> CalibrationState:
        """Return the calibration state, reloading it if the newest file has changed."""
        try:
            path = find_current_calibration(self._store.folder.path)
            version = None if path is None else _get_version(path)
            if version != self._version:
                self._state = self._load(path)
                self._version = version
        except StorageError as error:
            return CalibrationState(problem=_format_problem(error))
        return self._state

    def _load(self, path: Path | None) -> CalibrationState:
        """Validate a calibration file and copy it to the store, or return why it is unusable."""
        if path is None:
            return CalibrationState(problem=UNCALIBRATED_MESSAGE)
        try:
            content = read_untrusted(path, CALIBRATION)
            load_camera(path)
            serials = read_serials(path)
        except CalibrationError as error:
            return CalibrationState(problem=_format_problem(error))
        return CalibrationState(self._store.save_calibration(content), serials=serials)


def store_fixed_calibration(store: Store, camera: Calibration | Path) -> CameraCalibration | None:
    """Copy a calibration that is known in advance, as a value or a file, into the data folder.

    Returns the stored calibration, or None if `camera` cannot be read as a single file.
    """
    if isinstance(camera, Calibration):
        content = format_rectified_calibration(camera)
    else:
        try:
            content = read_untrusted(camera, CALIBRATION)
        except CalibrationError:
            return None
    return CameraCalibration(store, CalibrationState(store.save_calibration(content)))


def _format_problem(error: FieldcamError) -> str:
    """Return the warning that photos are saved but not analyzed because of `error`."""
    return f"Photos are saved but not analyzed: {error}"


def _get_version(path: Path) -> FileVersion | None:
    """Return a file's (path, mtime in ns, size) for change detection, or None on error.

    This avoids reading the file again on every key press.
    """
    try:
        found = path.stat()
    except OSError:
        return None
    return path, found.st_mtime_ns, found.st_size
