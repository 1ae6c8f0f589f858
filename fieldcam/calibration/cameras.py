"""What makes a developed pair a rectified one, by what describes its camera."""

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.formats.sources import read_serials
from fieldcam.calibration.rectification import Rectifier
from fieldcam.values import Calibration, StereoPair


@dataclass(frozen=True, slots=True, eq=False)
class CalibratedCamera:
    """A calibration and the rectifier that produces matching pairs."""

    calibration: Calibration
    rectifier: Rectifier | None = None
    """None if the pairs are already rectified."""
    serials: tuple[str, str] | None = None
    """The serial numbers of the calibrated left and right cameras, or None if unknown."""

    def differs_from(self, serials: tuple[str, str] | None) -> bool:
        """Return whether these cameras are known not to be the calibrated ones, in order."""
        return None not in (serials, self.serials) and serials != self.serials

    def rectify(self, pair: StereoPair) -> StereoPair:
        """Rectify a pair, unless it is already rectified."""
        return pair if self.rectifier is None else self.rectifier.rectify(pair)


def load_calibrated_camera(
    source: Calibration | Path, size_px: tuple[int, int] | None = None
) -> CalibratedCamera:
    """Load a calibrated camera, using `size_px` if the file lacks the image size."""
    if isinstance(source, Calibration):
        return CalibratedCamera(source)
    found, serials = load_camera(source, size_px), read_serials(source)
    if isinstance(found, Calibration):
        return CalibratedCamera(found, serials=serials)
    return CalibratedCamera(found.rectified, Rectifier(found), serials)


@lru_cache(maxsize=4)
def load_cached_camera(calibration: Path, size_px: tuple[int, int]) -> CalibratedCamera:
    """Load a calibrated camera from a file that never changes, caching the result."""
    return load_calibrated_camera(calibration, size_px)
