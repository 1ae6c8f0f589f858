"""Image files as they lie on the disk: complete, 8-bit and of one size, but not decoded.

Finding this out loads no image library.
"""

from dataclasses import dataclass
from pathlib import Path

from fieldcam.disk.image_headers import (
    JPEG_SIGNATURE,
    PNG_SIGNATURE,
    ImageHeader,
    MalformedImageError,
    parse_image_header,
)
from fieldcam.errors import ImageReadError, PairMismatchError
from fieldcam.foreign.bounds import IMAGE, MAX_PIXELS
from fieldcam.foreign.files import read_untrusted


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
        return ".pgm" if self.header.channels == 1 else ".ppm"


def read_image_file(path: Path) -> ImageFile:
    """Read and validate a PNG, JPEG, PGM or PPM file."""
    return validate_image(read_untrusted(path, IMAGE), str(path))


def validate_image(content: bytes, name: str) -> ImageFile:
    """Validate the content of a PNG, JPEG, PGM or PPM file."""
    if not content:
        raise ImageReadError(f"{name} is empty.")
    try:
        header = parse_image_header(content)
    except MalformedImageError as error:
        raise ImageReadError(f"{name} {error}.", "Copy it again.") from error
    if header is None:
        raise ImageReadError(f"{name} is not a PNG, JPEG, PGM or PPM image.")
    _check_header(name, header)
    return ImageFile(name, content, header)


def check_same_size(left: ImageFile, right: ImageFile) -> None:
    """Raise PairMismatchError if two images differ in size."""
    if left.size_px != right.size_px:
        raise PairMismatchError(
            f"{left.name} is {_format_size(left.size_px)}, but {right.name} is"
            f" {_format_size(right.size_px)}.",
            "Use the left and right images of the same capture.",
        )


def _check_header(name: str, header: ImageHeader) -> None:
    if header.bits > 8:
        raise ImageReadError(f"{name} has {header.bits} bits per channel.", "Convert it to 8 bits.")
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
