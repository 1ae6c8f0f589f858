"""The calibration of the camera in use, which is stored with each capture.

A capture taken before the camera was calibrated waits, and is analyzed with the first calibration
that appears.
"""

from dataclasses import dataclass, replace
from pathlib import Path

from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.formats.sources import read_serials
from fieldcam.calibration.rectified_file import rectified_file
from fieldcam.errors import CalibrationInvalid, FieldcamError, StorageError
from fieldcam.foreign.bounds import CALIBRATION
from fieldcam.foreign.files import read_foreign
from fieldcam.store.calibrations import calibration_in_use
from fieldcam.store.store import Store
from fieldcam.values import Calibration, SavedCapture

MISSING = (
    "The camera is not calibrated yet. Photos are saved and will be analyzed after you"
    " run `fieldcam calibrate`."
)

Version = tuple[Path, int, int]
"""A file's path, modification time in ns and size."""


@dataclass(frozen=True, slots=True)
class Found:
    """The state of the newest calibration."""

    name: str | None = None
    """The object name, or None if there is no usable calibration."""
    problem: str = ""
    serials: tuple[str, str] | None = None
    """The serial numbers of the left and right cameras, if the file has them."""


class OwnCalibration:
    """The data folder's newest calibration, checked again for each capture. Thread-safe."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._version: Version | None = None
        self._found = Found(problem=MISSING)

    @property
    def name(self) -> str | None:
        """The object name, or None if there is no usable calibration."""
        return self._look().name

    @property
    def problem(self) -> str:
        """The reason why captures cannot be analyzed, or empty if they can."""
        return self._look().problem

    @property
    def file(self) -> Path | None:
        """The stored, immutable calibration file."""
        name = self.name
        return None if name is None else self._store.objects.path(name)

    def doubt(self, serials: tuple[str, str]) -> str:
        """Return a warning if the calibration is not for these left and right serial numbers."""
        own = self._look().serials
        if own is None or own == serials:
            return ""
        if own == serials[::-1]:
            return "The left and right cameras were swapped after calibration. Calibrate again."
        return (
            f"The calibration is for another camera ({' and '.join(own)}). Sizes will be"
            " wrong until you run `fieldcam calibrate` with this one."
        )

    def completed(self, saved: SavedCapture) -> SavedCapture | None:
        """Add this calibration to a capture that has none. Return None if there is none to add."""
        if saved.calibration is not None:
            return saved
        file = self.file
        return None if file is None else replace(saved, calibration=file)

    def _look(self) -> Found:
        try:
            path = calibration_in_use(self._store.folder.path)
            version = None if path is None else _version(path)
            if version != self._version:
                self._found = self._judged(path)
                self._version = version
        except StorageError as error:
            return Found(problem=_waiting(error))
        return self._found

    def _judged(self, path: Path | None) -> Found:
        content = None if path is None else _read(path)
        if path is None or content is None:
            return Found(problem=MISSING)
        try:
            load_camera(path)
            serials = read_serials(path)
        except CalibrationInvalid as error:
            return Found(problem=_waiting(error))
        return Found(self._store.keep_calibration(content), serials=serials)


@dataclass(frozen=True, slots=True)
class KnownCalibration:
    """A calibration that is known in advance, such as that of a simulated camera."""

    name: str
    """The object name."""
    file: Path
    problem: str = ""

    def doubt(self, serials: tuple[str, str]) -> str:
        """Return no warning, because this calibration applies to any camera."""
        return ""

    def completed(self, saved: SavedCapture) -> SavedCapture:
        """Add this calibration to a capture that has none."""
        return saved if saved.calibration is not None else replace(saved, calibration=self.file)


CameraCalibration = OwnCalibration | KnownCalibration


def keep_known(store: Store, camera: Calibration | Path | None) -> KnownCalibration | None:
    """Store a calibration. Return None if there is none or it is not a single file."""
    if isinstance(camera, Calibration):
        content: bytes | None = rectified_file(camera)
    else:
        content = None if camera is None else _read(camera)
    if content is None:
        return None
    name = store.keep_calibration(content)
    return KnownCalibration(name, store.objects.path(name))


def _waiting(error: FieldcamError) -> str:
    return f"Photos are saved but not analyzed: {error}"


def _version(path: Path) -> Version | None:
    """Return a file's version, so that it need not be read again on every key press."""
    try:
        found = path.stat()
    except OSError:
        return None
    return path, found.st_mtime_ns, found.st_size


def _read(path: Path) -> bytes | None:
    try:
        return read_foreign(path, CALIBRATION)
    except CalibrationInvalid:
        return None
