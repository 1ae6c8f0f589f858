"""Image header validation, and encoding and decoding of raw PGM and PPM images.

OpenCV decodes a truncated file to a half-gray image with only a warning on stderr, and sizes
measured in it would look plausible. Every file's structure is therefore checked first. This module
does not need OpenCV.
"""

import struct
import warnings
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

import numpy as np

from fieldcam._util.limits import (
    IMAGE,
    MAX_HEADER_READS,
    MAX_JPEG_SCANS,
    MAX_PIXELS,
    read_untrusted,
)
from fieldcam.errors import ImageReadError, PairMismatchError
from fieldcam.types import ImageU8

RAW_SUFFIXES = (".pgm", ".ppm")
"""The suffixes of files that hold unprocessed sensor pixels."""
START_OF_IMAGE, START_OF_SCAN, END_OF_IMAGE = b"\xff\xd8", b"\xff\xda", b"\xff\xd9"
_SUFFIXES = {
    b"\x89P": ".png",
    START_OF_IMAGE: ".jpg",
    b"II": ".tif",
    b"MM": ".tif",
    b"P5": ".pgm",
    b"P6": ".ppm",
}
"""The suffix of a file by its first two bytes."""
ORIENTATION, QUARTER_TURNS = 274, (5, 6, 7, 8)
"""A TIFF tag, and its values that swap width and height. OpenCV cannot be told to ignore it."""
_COPY_HINT = "Copy it again."
_CONVERT_HINT = "Convert it to 8 bits, or to a 16-bit PNG or TIFF."

# Pillow warns of corrupted EXIF data, which is not used, and of a cut-off TIFF, which is refused.
warnings.filterwarnings("ignore", module="PIL.TiffImagePlugin")


@dataclass(frozen=True, slots=True)
class ImageFile:
    """An image file whose structure has been validated, but not decoded."""

    name: str
    """The name used in messages."""
    content: bytes
    suffix: str
    """The suffix that matches the content, regardless of the file's name."""
    size_px: tuple[int, int]
    """The image width and height."""
    pixel_offset: int
    """Where the pixels of a PGM or PPM file begin."""


class _LimitedStream(BytesIO):
    """A stream that ends early, because Pillow takes many seconds for millions of empty chunks."""

    reads = 0

    def read(self, size: int | None = -1, /) -> bytes:
        self.reads += 1
        return super().read(size) if self.reads <= MAX_HEADER_READS else b""


def raw_suffix(image: ImageU8) -> str:
    """Return `.pgm` for an (H, W) image or `.ppm` for an (H, W, 3) image."""
    return RAW_SUFFIXES[image.ndim == 3]


def encode_raw(image: ImageU8) -> bytes:
    """Encode an (H, W) or (H, W, 3) uint8 image as binary PGM or PPM."""
    magic = b"P5" if image.ndim == 2 else b"P6"
    height, width = image.shape[:2]
    return b"%s\n%d %d\n255\n" % (magic, width, height) + np.ascontiguousarray(image).tobytes()


def decode_raw(content: bytes, name: str) -> ImageU8:
    """Decode a PGM file to (H, W) or a PPM file to (H, W, 3), using `name` in errors."""
    if _SUFFIXES.get(content[:2]) not in RAW_SUFFIXES:
        raise ImageReadError(f"{name} is not an 8-bit binary PGM or PPM file.")
    file = validate_image(content, name)
    width, height = file.size_px
    shape = (height, width) if file.suffix == ".pgm" else (height, width, 3)
    return np.ndarray(shape, np.uint8, content, file.pixel_offset)


def read_image_file(path: Path) -> ImageFile:
    """Read and validate a PNG, JPEG, TIFF, PGM or PPM file."""
    return validate_image(read_untrusted(path, IMAGE), str(path))


def validate_image(content: bytes, name: str) -> ImageFile:
    """Return a PNG, JPEG, TIFF, PGM or PPM file's content with its header, without decoding it.

    Raise ImageReadError, using `name` in the message, if it is malformed or unsupported.
    """
    if not content:
        raise ImageReadError(f"{name} is empty.")
    if (suffix := _SUFFIXES.get(content[:2])) is None:
        raise ImageReadError(f"{name} is not a PNG, JPEG, TIFF, PGM or PPM image.")
    try:
        size_px, offset, end = _read_structure(content, suffix, name)
    except (OSError, SyntaxError, ValueError, LookupError, TypeError, struct.error) as error:
        raise ImageReadError(f"{name} is truncated or corrupted.", _COPY_HINT) from error
    if size_px[0] * size_px[1] > MAX_PIXELS:
        raise ImageReadError(
            f"{name} is {_format_size(size_px)}, but the limit is"
            f" {MAX_PIXELS // 10**6} megapixels.",
            "Downscale it, or use a lower resolution.",
        )
    if end > len(content):
        raise ImageReadError(f"{name} is truncated.", _COPY_HINT)
    return ImageFile(name, content, suffix, size_px, offset)


def _read_structure(content: bytes, suffix: str, name: str) -> tuple[tuple[int, int], int, int]:
    """Return an image's width and height, the offset of its raw pixels, and where its data ends."""
    # `Image.open` would load every plugin, and apply a limit of its own to the pixels.
    from PIL import JpegImagePlugin, PngImagePlugin, PpmImagePlugin

    stream = _LimitedStream(content)
    if suffix == ".png":
        png = PngImagePlugin.PngImageFile(stream)
        png.verify()  # This stops before the last checksum.
        return png.size, 0, stream.tell() + 4
    if suffix == ".jpg":
        size_px = JpegImagePlugin.JpegImageFile(stream).size
        # The stream is now past any thumbnail, which has an end marker too.
        end = content.index(END_OF_IMAGE, stream.tell())
        if content.count(START_OF_SCAN, stream.tell(), end) >= MAX_JPEG_SCANS:
            raise ImageReadError(f"{name} has over {MAX_JPEG_SCANS} scans.", "Save it as PNG.")
        return size_px, 0, end
    if suffix == ".tif":
        from PIL import TiffImagePlugin as Tiff

        tags = Tiff.TiffImageFile(stream).tag_v2
        size_px = tags[Tiff.IMAGEWIDTH], tags[Tiff.IMAGELENGTH]  # Pillow's size is after rotation.
        bits = max(tags.get(Tiff.BITSPERSAMPLE, (1,)))
        if set(tags.get(Tiff.SAMPLEFORMAT, (1,))) != {1}:
            raise ImageReadError(f"{name} has signed or floating-point pixels.", _CONVERT_HINT)
        if bits > 8 and bits != 16:
            raise ImageReadError(f"{name} has {bits} bits per channel.", _CONVERT_HINT)
        if tags.get(ORIENTATION, 1) in QUARTER_TURNS:
            raise ImageReadError(f"{name} is marked as rotated.", "Use the camera's own file.")
        offsets = tags.get(Tiff.STRIPOFFSETS) or tags[Tiff.TILEOFFSETS]
        lengths = tags.get(Tiff.STRIPBYTECOUNTS) or tags[Tiff.TILEBYTECOUNTS]
        return size_px, 0, max(map(sum, zip(offsets, lengths, strict=True)))
    raw = PpmImagePlugin.PpmImageFile(stream)
    (pixels,) = raw.tile
    if pixels.codec_name != "raw" or raw.mode == "I":
        raise ImageReadError(f"{name} has a maximum gray level other than 255.", _CONVERT_HINT)
    return raw.size, pixels.offset, pixels.offset + raw.width * raw.height * len(raw.getbands())


def check_same_size(left: ImageFile, right: ImageFile) -> None:
    """Raise PairMismatchError if two images differ in size."""
    if left.size_px != right.size_px:
        raise PairMismatchError(
            f"{left.name} is {_format_size(left.size_px)}, but {right.name} is"
            f" {_format_size(right.size_px)}.",
            "Use the left and right images of the same photo.",
        )


def _format_size(size_px: tuple[int, int]) -> str:
    return f"{size_px[0]} x {size_px[1]} pixels"
