"""Loading and validation of a recorded pair's files before they are imported."""

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from fieldcam._util.limits import CALIBRATION, read_untrusted
from fieldcam.errors import InputError, PairMismatchError
from fieldcam.formats.capture_folders import CaptureFile
from fieldcam.formats.images_raw import ImageFile, check_same_size, read_image_file
from fieldcam.types import PixelFormat
from fieldcam.types.images import check_size
from fieldcam.vision.calibration.formats.readers import load_camera


@dataclass(frozen=True, slots=True, eq=False)
class PairFiles:
    """The unmodified contents of both images and their calibration."""

    left: ImageFile
    right: ImageFile
    calibration: bytes
    is_side_by_side: bool = False
    """Whether `left` and `right` are the same file, which holds both sides."""

    @property
    def pixel_format(self) -> PixelFormat:
        """The pixel format. A PGM counts as grayscale, since it records no Bayer pattern."""
        if self.is_side_by_side:
            return PixelFormat.RGB8_SIDE_BY_SIDE
        return PixelFormat.MONO8 if self.left.suffix == ".pgm" else PixelFormat.RGB8


def read_pair_files(file: CaptureFile) -> PairFiles:
    """Load a pair's files, raising InputError if the pair could not be analyzed."""
    if file.calibration is None or file.obstacle:
        raise InputError(file.obstacle)
    left = read_image_file(file.left)
    if file.right == file.left:
        width, height = left.size_px
        if width % 2 or width < height:
            raise PairMismatchError(
                f"{left.name} is not a side-by-side frame.",
                "Name single images <tag>_<n>_left and <tag>_<n>_right.",
            )
        calibration = _read_valid_calibration(file.calibration, (width // 2, height))
        return PairFiles(left, left, calibration, is_side_by_side=True)
    right = read_image_file(file.right)
    check_same_size(left, right)
    if (left.suffix == ".pgm") != (right.suffix == ".pgm"):
        raise PairMismatchError(f"Only one of {left.name} and {right.name} is in color.")
    return PairFiles(left, right, _read_valid_calibration(file.calibration, left.size_px))


def _read_valid_calibration(path: Path, size_px: tuple[int, int]) -> bytes:
    """Return a calibration file's content after checking it against the image size."""
    content = read_untrusted(path, CALIBRATION)
    _check_calibration(path, content, size_px)
    return content


@lru_cache(maxsize=4)
def _check_calibration(path: Path, content: bytes, size_px: tuple[int, int]) -> None:
    """Parse a calibration once for each `content`, since the user may correct the file."""
    check_size(size_px, load_camera(path, size_px).size_px)
