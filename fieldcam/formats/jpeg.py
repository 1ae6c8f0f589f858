"""Decoding of JPEG photos and frames, with a check that no data was lost.

If bytes were lost but the end marker arrived, libjpeg shifts the rest of the image or fills it with
gray, and only gives a warning. It gives just the first one, and many cameras cause one by padding
their intact frames.
"""

import re

import cv2
import numpy as np
from simplejpeg import decode_jpeg

from fieldcam.errors import ImageReadError
from fieldcam.formats.images_raw import START_OF_IMAGE, START_OF_SCAN, validate_image
from fieldcam.types import ImageU8

JPEG_MARKER = re.compile(rb"\xff[^\x00\xd0-\xd7\xff]")
JFIF = b"\xff\xe0"
SEQUENTIAL_FRAMES = b"\xff\xc0", b"\xff\xc1"
SEQUENTIAL_SCAN = bytes([0, 63, 0])
"""The end of a sequential scan's header: all coefficients, with all their bits."""
EXTRANEOUS = re.compile(r"(\d+) extraneous bytes before marker 0x(\w\w)")
MAX_ALIGNMENT_BYTES = 32
"""Some cameras put a few arbitrary bytes before each marker, and libjpeg adds up several."""
FILL_LEVEL, FILL_PX = 128, (4, 32)
"""The gray that replaces missing blocks, and the rows and columns of eight blocks at half size."""


def decode_complete_jpeg(content: bytes) -> ImageU8 | None:
    """Decode a JPEG to (H, W, 3) RGB, or return None if it is invalid or incomplete."""
    try:
        validate_image(content, "The frame")
        content = _clean_header(content)
        try:
            return np.asarray(decode_jpeg(content, strict=True), np.uint8)
        except ValueError as error:
            warning = str(error)
        image = np.asarray(decode_jpeg(content, strict=False), np.uint8)
    except ImageReadError, ValueError:
        return None
    if "Corrupt JPEG" in warning and not _is_padding(warning, content):
        return None
    # A harmless warning hides any later one, but not the gray fill.
    is_fill = image[::2, ::2, 1] == FILL_LEVEL
    filled = cv2.erode(is_fill.astype(np.uint8), np.ones(FILL_PX, np.uint8))
    return None if filled.any() else image


def _clean_header(content: bytes) -> bytes:
    """Return a validated JPEG without padding between its header segments, or a JFIF version.

    simplejpeg refuses a header for any warning, and some cameras state an unknown version.
    Others leave a sequential scan's parameters unset. libjpeg ignores those, but its warning about
    them would hide one about lost data.
    """
    segments = [START_OF_IMAGE]
    position = len(START_OF_IMAGE)
    while (marker := JPEG_MARKER.search(content, position)) and marker[0] != START_OF_SCAN:
        position = marker.end() + int.from_bytes(content[marker.end() : marker.end() + 2])
        if marker[0] != JFIF:
            segments.append(content[marker.start() : position])
    scans = content[marker.start() :] if marker else b""
    if any(segment.startswith(SEQUENTIAL_FRAMES) for segment in segments):
        end = len(START_OF_SCAN) + int.from_bytes(scans[2:4])
        scans = scans[: end - len(SEQUENTIAL_SCAN)] + SEQUENTIAL_SCAN + scans[end:]
    return b"".join([*segments, scans])


def _is_padding(warning: str, content: bytes) -> bool:
    """Return whether libjpeg skipped only padding. After a gap, it may skip image data instead."""
    if (skipped := EXTRANEOUS.search(warning)) is None:
        return False
    count = int(skipped[1])
    marker = bytes([0xFF, int(skipped[2], 16)])
    end = content.find(marker, content.find(START_OF_SCAN))
    return count <= MAX_ALIGNMENT_BYTES or len(set(content[end - count : end])) == 1
