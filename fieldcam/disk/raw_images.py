"""Raw images as binary PGM (one channel) and PPM (RGB): the sensor's bytes and a short header."""

import numpy as np

from fieldcam.disk.image_headers import RAW_SUFFIXES, MalformedImageError, parse_image_header
from fieldcam.errors import ImageReadError
from fieldcam.values import ImageU8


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
