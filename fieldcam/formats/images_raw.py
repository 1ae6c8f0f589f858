"""Image header validation, and encoding and decoding of raw PGM and PPM images.

OpenCV decodes a truncated file to a half-gray image with only a warning on stderr, and sizes
measured in it would look plausible. Every file's structure is therefore checked first. This module
does not need OpenCV.
"""

import re
import struct
import warnings
import zlib
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

import numpy as np

from fieldcam._util.limits import (
    IMAGE,
    MAX_IMAGE_PARTS,
    MAX_JPEG_SCANS,
    MAX_PIXELS,
    MAX_PNM_HEADER_BYTES,
    read_untrusted,
)
from fieldcam.errors import ImageReadError, PairMismatchError
from fieldcam.types import ImageU8

PNG_SIGNATURE = b"\x89PNG\r\n\x1a\n"
JPEG_SIGNATURE = b"\xff\xd8"
TIFF_SIGNATURES = (b"II*\0", b"MM\0*")
RAW_SUFFIXES = (".pgm", ".ppm")
"""The suffixes of files that hold unprocessed sensor pixels."""
PNM_CHANNELS = {b"P5": 1, b"P6": 3}
_GAP = rb"(?:\s|#[^\n]*\n)+"
PNM_HEADER = re.compile(
    rb"(P[56])" + _GAP + rb"(\d{1,6})" + _GAP + rb"(\d{1,6})" + _GAP + rb"(\d{1,6})\s"
)
JPEG_MARKER = re.compile(rb"\xff[^\x00\xd0-\xd7\xff]")
"""In compressed data, 0xFF is followed by 0x00 or a restart code. It may also be repeated."""
END_OF_IMAGE, START_OF_SCAN = 0xD9, 0xDA
TRUNCATED = "is truncated"
CORRUPTED = "is corrupted"
TOO_MANY_PARTS = "has too many chunks or segments"


@dataclass(frozen=True, slots=True)
class ImageHeader:
    """The header of a complete image file."""

    width_px: int
    height_px: int
    bits: int
    """Bits per channel."""
    channels: int = 0
    """The channel count, set only for uncompressed formats."""
    pixel_offset: int = 0
    """The offset of the first pixel, set only for uncompressed formats."""


class MalformedImageError(Exception):
    """An image file is malformed. The message follows the file name, as in `is truncated`."""


def parse_image_header(data: bytes) -> ImageHeader | None:
    """Return the header of a complete image file, or None if its format is unsupported."""
    if data.startswith(PNG_SIGNATURE):
        return _parse_png_header(data)
    if data.startswith(JPEG_SIGNATURE):
        return _parse_jpeg_header(data)
    if data.startswith(TIFF_SIGNATURES):
        return _parse_tiff_header(data)
    if data[:2] in PNM_CHANNELS:
        return _parse_pnm_header(data)
    return None


def _parse_png_header(data: bytes) -> ImageHeader:
    """Verify all chunks and their checksums up to the end marker."""
    header = None
    position = len(PNG_SIGNATURE)
    for _ in range(MAX_IMAGE_PARTS):
        if position + 12 > len(data):
            raise MalformedImageError(TRUNCATED)
        (length,) = struct.unpack_from(">I", data, position)
        end = position + 12 + length
        if end > len(data):
            raise MalformedImageError(TRUNCATED)
        (checksum,) = struct.unpack_from(">I", data, end - 4)
        if zlib.crc32(memoryview(data)[position + 4 : end - 4]) != checksum:
            raise MalformedImageError(CORRUPTED)
        kind = data[position + 4 : position + 8]
        if header is None:
            if kind != b"IHDR" or length != 13:
                raise MalformedImageError(CORRUPTED)
            header = ImageHeader(*struct.unpack_from(">IIB", data, position + 8))
        if kind == b"IEND":
            return header
        position = end
    raise MalformedImageError(TOO_MANY_PARTS)


def _parse_jpeg_header(data: bytes) -> ImageHeader:
    """Verify all segments and scans up to the end marker.

    Searching only for the end marker could find that of an embedded thumbnail.
    """
    header = None
    position = 2
    scans = 0
    for _ in range(MAX_IMAGE_PARTS):
        found = JPEG_MARKER.search(data, position)  # Skips compressed data.
        if found is None:
            raise MalformedImageError(TRUNCATED)
        position = found.end()
        marker = found[0][-1]
        if marker == END_OF_IMAGE:
            if header is None:
                raise MalformedImageError(CORRUPTED)
            return header
        scans += marker == START_OF_SCAN
        if scans > MAX_JPEG_SCANS:
            break
        if position + 2 > len(data):
            raise MalformedImageError(TRUNCATED)
        (length,) = struct.unpack_from(">H", data, position)
        if 0xC0 <= marker <= 0xCF and marker not in (0xC4, 0xC8, 0xCC):
            if length < 8 or position + 7 > len(data):
                raise MalformedImageError(CORRUPTED)
            bits, height, width = struct.unpack_from(">BHH", data, position + 2)
            header = ImageHeader(width, height, bits)
        position += length
    raise MalformedImageError(TOO_MANY_PARTS)


def _parse_tiff_header(data: bytes) -> ImageHeader:
    """Read the first image's tags with Pillow, and verify that all its strips or tiles exist."""
    from PIL import TiffImagePlugin as Tiff

    tags = Tiff.ImageFileDirectory_v2(data[:8].ljust(8, b"\0"))
    stream = BytesIO(data)
    try:
        with warnings.catch_warnings(action="error"):  # Pillow only warns about a cut-off file.
            stream.seek(tags.next)
            tags.load(stream)
            width, height = int(tags[Tiff.IMAGEWIDTH]), int(tags[Tiff.IMAGELENGTH])
            bits = int(max(tags.get(Tiff.BITSPERSAMPLE, (1,))))
            offsets = tags.get(Tiff.STRIPOFFSETS) or tags[Tiff.TILEOFFSETS]
            lengths = tags.get(Tiff.STRIPBYTECOUNTS) or tags[Tiff.TILEBYTECOUNTS]
            end = int(max(map(sum, zip(offsets, lengths, strict=True))))
            is_unsigned = set(tags.get(Tiff.SAMPLEFORMAT, (1,))) == {1}
    except (Warning, KeyError, TypeError, ValueError, OverflowError, struct.error) as error:
        raise MalformedImageError("is truncated or corrupted") from error
    if end > len(data):
        raise MalformedImageError(TRUNCATED)
    if not is_unsigned:
        raise MalformedImageError("has signed or floating-point pixels")
    return ImageHeader(width, height, bits)


def _parse_pnm_header(data: bytes) -> ImageHeader:
    """Parse a binary PGM or PPM header, raising MalformedImageError if the file is bad."""
    match = PNM_HEADER.match(data[:MAX_PNM_HEADER_BYTES])
    if match is None:
        raise MalformedImageError(CORRUPTED)
    width, height, largest = (int(number) for number in match.groups()[1:])
    if largest < 255:
        raise MalformedImageError(f"has a maximum gray level of {largest} instead of 255")
    channels = PNM_CHANNELS[match[1]]
    header = ImageHeader(width, height, 8 if largest == 255 else 16, channels, match.end())
    if len(data) - match.end() < width * height * channels:
        raise MalformedImageError(TRUNCATED)
    return header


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
    try:
        header = parse_image_header(content)
    except MalformedImageError as error:
        raise ImageReadError(f"{name} {error}.") from error
    if header is None or not header.pixel_offset or header.bits != 8:
        raise ImageReadError(f"{name} is not an 8-bit binary PGM or PPM file.")
    shape = (header.height_px, header.width_px, header.channels)
    count = header.height_px * header.width_px * header.channels
    pixels = np.frombuffer(content, np.uint8, count, header.pixel_offset).reshape(shape)
    return pixels[..., 0] if header.channels == 1 else pixels


@dataclass(frozen=True, slots=True)
class ImageFile:
    """An image file whose whole structure has been validated, but not decoded."""

    name: str
    """The name used in messages."""
    content: bytes
    header: ImageHeader

    @property
    def size_px(self) -> tuple[int, int]:
        """The image width and height."""
        return self.header.width_px, self.header.height_px

    @property
    def suffix(self) -> str:
        """The suffix that matches the content, regardless of the file's name."""
        if self.content.startswith(PNG_SIGNATURE):
            return ".png"
        if self.content.startswith(JPEG_SIGNATURE):
            return ".jpg"
        if self.content.startswith(TIFF_SIGNATURES):
            return ".tif"
        return ".pgm" if self.header.channels == 1 else ".ppm"


def read_image_file(path: Path) -> ImageFile:
    """Read and validate a PNG, JPEG, TIFF, PGM or PPM file."""
    return validate_image(read_untrusted(path, IMAGE), str(path))


def validate_image(content: bytes, name: str) -> ImageFile:
    """Return a PNG, JPEG, TIFF, PGM or PPM file's content with its header, without decoding it.

    Raise ImageReadError, using `name` in the message, if it is malformed or unsupported.
    """
    if not content:
        raise ImageReadError(f"{name} is empty.")
    try:
        header = parse_image_header(content)
    except MalformedImageError as error:
        raise ImageReadError(f"{name} {error}.", "Copy it again.") from error
    if header is None:
        raise ImageReadError(f"{name} is not a PNG, JPEG, TIFF, PGM or PPM image.")
    _check_header(name, header)
    return ImageFile(name, content, header)


def check_same_size(left: ImageFile, right: ImageFile) -> None:
    """Raise PairMismatchError if two images differ in size."""
    if left.size_px != right.size_px:
        raise PairMismatchError(
            f"{left.name} is {_format_size(left.size_px)}, but {right.name} is"
            f" {_format_size(right.size_px)}.",
            "Use the left and right images of the same photo.",
        )


def _check_header(name: str, header: ImageHeader) -> None:
    """Raise ImageReadError if an image's bit depth or dimensions are unsupported."""
    if header.bits > 8 and (header.bits != 16 or header.pixel_offset):
        raise ImageReadError(
            f"{name} has {header.bits} bits per channel.",
            "Convert it to 8 bits, or to a 16-bit PNG or TIFF.",
        )
    pixels = header.width_px * header.height_px
    if pixels > MAX_PIXELS:
        raise ImageReadError(
            f"{name} is {header.width_px} x {header.height_px} pixels, but the limit is"
            f" {MAX_PIXELS // 10**6} megapixels.",
            "Downscale it, or use a lower resolution.",
        )
    if pixels == 0:
        raise ImageReadError(
            f"{name} has an invalid size of {header.width_px} x {header.height_px} pixels."
        )


def _format_size(size_px: tuple[int, int]) -> str:
    return f"{size_px[0]} x {size_px[1]} pixels"
