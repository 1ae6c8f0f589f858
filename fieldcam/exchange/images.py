"""Reading and writing of image files, and detection of partly corrupted images.

A memory card or cable loses bytes in file order. The gap is filled with a constant or a pattern, or
repeats a row, so it continues across rows and ends abruptly. A uniform area in a real scene, such
as the night sky or a saturated card, fades out or ends independently of the rows.
"""

from pathlib import Path

import cv2
import numpy as np

from fieldcam.disk.raw_images import decode_raw
from fieldcam.disk.targets import check_target, write_target
from fieldcam.errors import ImageReadError
from fieldcam.exchange.image_files import (
    ImageFile,
    check_same_size,
    read_image_file,
    validate_image,
)
from fieldcam.images.pixels import as_rgb, check_size
from fieldcam.values import Calibration, ImageU8


def read_image(path: Path) -> ImageU8:
    """Read an 8-bit PNG, JPEG, PGM or PPM file as (H, W, 3) RGB.

    Grayscale becomes three equal channels, and transparency is dropped. EXIF orientation is ignored
    because the calibration refers to the sensor.
    """
    return _decode_pixels(read_image_file(path))


def decode_image(content: bytes, name: str) -> ImageU8:
    """Decode file content to (H, W, 3) like `read_image`, using `name` in errors."""
    return _decode_pixels(validate_image(content, name))


def read_pair(left_path: Path, right_path: Path) -> tuple[ImageU8, ImageU8]:
    """Read the (H, W, 3) left and right images and check that their sizes match."""
    left, right = read_image_file(left_path), read_image_file(right_path)
    check_same_size(left, right)
    return _decode_pixels(left), _decode_pixels(right)


def check_matches_calibration(calibration: Calibration, image: ImageU8) -> None:
    """Raise PairMismatchError if an (H, W, 3) image's size differs from the calibration's."""
    check_size((image.shape[1], image.shape[0]), calibration.size_px)


def check_png_target(path: Path) -> None:
    """Raise InputError if `write_png` could not write to this path."""
    check_target(path, ".png", "the image is written as PNG")


def write_png(path: Path, image: ImageU8) -> None:
    """Write an (H, W, 3) RGB or (H, W) grayscale image as PNG."""
    write_target(path, encode_png(image))


def encode_png(image: ImageU8) -> bytes:
    """Encode an (H, W, 3) RGB or (H, W) grayscale image as PNG."""
    stored = image if image.ndim == 2 else np.ascontiguousarray(image[..., ::-1])
    _done, encoded = cv2.imencode(".png", stored)
    return encoded.tobytes()


def _decode_pixels(file: ImageFile) -> ImageU8:
    """Decode a validated file to (H, W, 3) RGB."""
    if file.header.pixel_offset:
        return as_rgb(decode_raw(file.content, file.name)).copy()
    flags = cv2.IMREAD_COLOR_RGB | cv2.IMREAD_IGNORE_ORIENTATION
    try:
        decoded = cv2.imdecode(np.frombuffer(file.content, np.uint8), flags)
    except cv2.error:
        decoded = None
    if decoded is None or decoded.shape != (file.header.height_px, file.header.width_px, 3):
        raise ImageReadError(f"{file.name} is corrupted.", "Copy it again.")
    return np.asarray(decoded, np.uint8)
