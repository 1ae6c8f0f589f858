"""Reading and writing of image files."""

from io import BytesIO
from pathlib import Path

import cv2
import numpy as np
import numpy.typing as npt
from PIL.TiffImagePlugin import TiffImageFile

from fieldcam._util.atomic import check_target, write_target
from fieldcam.errors import ImageReadError
from fieldcam.formats.capture_folders import CaptureFile, PairPaths
from fieldcam.formats.images_raw import (
    RAW_SUFFIXES,
    ImageFile,
    check_same_size,
    decode_raw,
    read_image_file,
    validate_image,
)
from fieldcam.formats.jpeg import decode_complete_jpeg
from fieldcam.types import Calibration, ImageU8, RawPair, SideBySideFrame
from fieldcam.types.images import as_rgb, check_size, split_frame

MAX_12_BITS = 0xFFF


def read_image(path: Path) -> ImageU8:
    """Read a PNG, JPEG, TIFF, PGM or PPM file as (H, W, 3) uint8 RGB.

    Grayscale becomes three equal channels, and transparency is dropped. A JPEG's or a PNG's EXIF
    orientation is ignored, because the calibration refers to the sensor.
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


def read_views(files: CaptureFile | PairPaths) -> tuple[ImageU8, ImageU8]:
    """Read the (H, W, 3) left and right images of a pair of files or a side-by-side frame."""
    if files.left == files.right:
        return split_frame(read_image(files.left))
    return read_pair(files.left, files.right)


def decode_capture(captured: RawPair | SideBySideFrame) -> RawPair:
    """Return a camera's output as two arrays, decoding it if it is a side-by-side frame."""
    if isinstance(captured, RawPair):
        return captured
    return captured.to_pair(decode_stored(captured.content, f"frame{captured.suffix}"))


def decode_stored(content: bytes, name: str) -> ImageU8:
    """Decode a stored raw or imported image to (H, W) or (H, W, 3)."""
    decode = decode_raw if name.endswith(RAW_SUFFIXES) else decode_image
    return decode(content, name)


def check_matches_calibration(calibration: Calibration, image: ImageU8) -> None:
    """Raise PairMismatchError if an (H, W, 3) image's size differs from the calibration's."""
    check_size((image.shape[1], image.shape[0]), calibration.size_px)


def check_png_target(path: Path) -> None:
    """Raise InputError if `write_png` could not write to this path."""
    check_target(path, ".png", "the image is written as PNG")


def write_png(path: Path, image: ImageU8) -> None:
    """Write an (H, W, 3) RGB or (H, W) grayscale image as PNG."""
    write_target(path, encode_png(image))


def measure_sharpness(gray: ImageU8) -> float:
    """Return the variance of an (H, W) image's Laplacian, which blur lowers."""
    laplacian = cv2.Laplacian(np.ascontiguousarray(gray), cv2.CV_16S)
    return float(cv2.meanStdDev(laplacian)[1][0, 0] ** 2)


def encode_png(image: ImageU8) -> bytes:
    """Encode an (H, W, 3) RGB or (H, W) grayscale image as PNG."""
    stored = image if image.ndim == 2 else np.ascontiguousarray(image[..., ::-1])
    _done, encoded = cv2.imencode(".png", stored)
    return encoded.tobytes()


def encode_jpeg(image: ImageU8, quality: int) -> bytes:
    """Encode an (H, W, 3) RGB image as JPEG, with a quality of up to 100."""
    bgr = cv2.cvtColor(image, cv2.COLOR_RGB2BGR)
    _done, encoded = cv2.imencode(".jpg", bgr, [cv2.IMWRITE_JPEG_QUALITY, quality])
    return encoded.tobytes()


def _decode_pixels(file: ImageFile) -> ImageU8:
    """Decode a validated file to (H, W, 3) RGB."""
    if file.suffix in RAW_SUFFIXES:
        return as_rgb(decode_raw(file.content, file.name)).copy()
    is_jpeg = file.suffix == ".jpg"
    decoded = decode_complete_jpeg(file.content) if is_jpeg else _decode_lossless(file)
    if decoded is None or decoded.shape != (*file.size_px[::-1], 3):
        raise ImageReadError(
            f"{file.name} is corrupted.", "Copy it again, or take the photo again."
        )
    return decoded


def _decode_lossless(file: ImageFile) -> ImageU8 | None:
    """Decode a PNG or TIFF file to (H, W, 3) RGB, or return None if it is corrupted."""
    # OpenCV ignores a request for RGB order when it decodes a 16-bit TIFF.
    flags = cv2.IMREAD_IGNORE_ORIENTATION | cv2.IMREAD_ANYDEPTH | cv2.IMREAD_COLOR_BGR
    try:
        if file.suffix == ".tif":  # OpenCV goes on after a strip that it cannot decompress.
            TiffImageFile(BytesIO(file.content)).load()
        decoded = cv2.imdecode(np.frombuffer(file.content, np.uint8), flags)
    except cv2.error, OSError, ValueError:
        return None
    if decoded is None:
        return None
    cv2.cvtColor(decoded, cv2.COLOR_BGR2RGB, decoded)
    if decoded.dtype == np.uint16:
        return to_8_bits(np.asarray(decoded, np.uint16))
    return np.asarray(decoded, np.uint8)


def to_8_bits(image: npt.NDArray[np.uint16]) -> ImageU8:
    """Scale a 16-bit image of any shape to 8 bits.

    Machine vision software often saves 12-bit values without scaling them, and no header says so.
    Such an image is recognized by its range. A dark image that was scaled up has gaps between its
    levels instead, and stays dark.
    """
    is_unscaled = image.max() <= MAX_12_BITS and np.gcd.reduce(image, axis=None) == 1
    scale = np.float32(255 / (MAX_12_BITS if is_unscaled else 0xFFFF))
    return np.asarray(np.rint(image * scale), np.uint8)
