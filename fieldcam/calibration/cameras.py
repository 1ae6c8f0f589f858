"""What makes a developed pair a rectified one, by what describes its camera."""

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from fieldcam.calibration.formats.readers import load_camera
from fieldcam.calibration.formats.sources import read_serials
from fieldcam.calibration.rectification import Rectifier
from fieldcam.values import Calibration, StereoPair


@dataclass(frozen=True, slots=True, eq=False)
class Camera:
    """Gives pairs that `calibration` describes."""

    calibration: Calibration
    rectifier: Rectifier | None = None
    """None where the pairs are rectified already."""
    serials: tuple[str, str] | None = None
    """Of the left and right camera that were calibrated; None if unknown."""

    def differs_from(self, serials: tuple[str, str] | None) -> bool:
        """Return whether these cameras are known not to be the calibrated ones, in order."""
        return None not in (serials, self.serials) and serials != self.serials

    def rectify(self, pair: StereoPair) -> StereoPair:
        return pair if self.rectifier is None else self.rectifier.rectify(pair)


def open_camera(source: Calibration | Path, size_px: tuple[int, int] | None = None) -> Camera:
    """`size_px` stands in where a file does not give the image size."""
    if isinstance(source, Calibration):
        return Camera(source)
    found, serials = load_camera(source, size_px), read_serials(source)
    if isinstance(found, Calibration):
        return Camera(found, serials=serials)
    return Camera(found.rectified, Rectifier(found), serials)


@lru_cache(maxsize=4)
def own_camera(calibration: Path, size_px: tuple[int, int]) -> Camera:
    """As `open_camera`, for files that never change."""
    return open_camera(calibration, size_px)
