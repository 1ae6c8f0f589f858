"""Image header validation, and encoding and decoding of raw PGM and PPM images.

OpenCV decodes a truncated file to a half-gray image with only a warning on stderr, and sizes
measured in it would look plausible. Every file's structure is therefore checked first. This module
does not need OpenCV.
"""

import re
import struct
import zlib
from dataclasses import dataclass

from fieldcam.foreign.bounds import MAX_IMAGE_PARTS, MAX_JPEG_SCANS, MAX_PNM_HEADER_BYTES

PNG_SIGNATURE = b"\x89PNG\r\n\x1a\n"
JPEG_SIGNATURE = b"\xff\xd8"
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
    """Return the header of a complete PNG, JPEG, PGM or PPM file, or None for other formats."""
    if data.startswith(PNG_SIGNATURE):
        return _parse_png_header(data)
    if data.startswith(JPEG_SIGNATURE):
        return _parse_jpeg_header(data)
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
    position, scans = 2, 0
    for _ in range(MAX_IMAGE_PARTS):
        found = JPEG_MARKER.search(data, position)  # Skips compressed data.
        if found is None:
            raise MalformedImageError(TRUNCATED)
        position, marker = found.end(), found[0][-1]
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


def _parse_pnm_header(data: bytes) -> ImageHeader:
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
