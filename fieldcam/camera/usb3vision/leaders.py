"""Leaders and trailers: what a camera sends before and after each block of image data. Pure.

Little-endian. The layout is that which the aravis, NI and Wireshark sources agree on.
"""

import struct
from dataclasses import dataclass

LEADER_PREFIX = 0x4C563355
"""The bytes `U3VL`."""
TRAILER_PREFIX = 0x54563355
"""The bytes `U3VT`."""

_LEADER = struct.Struct("<IHHQHHQ")
_IMAGE = struct.Struct("<III8xH2x")
"""The pixel format, width, height and row padding."""
_TRAILER = struct.Struct("<IHHQHHQ")
_HEIGHT = struct.Struct("<I")

LEADER_BYTES = _LEADER.size + _IMAGE.size
"""The size of an image leader."""
TRAILER_BYTES = _TRAILER.size + _HEIGHT.size
"""The size of an image trailer."""
_MAX_TRAILER_BYTES = 64
_IMAGES = (0x0001, 0x4001)
"""The payload types of an image without and with chunk data."""


@dataclass(frozen=True, slots=True)
class ImageInfo:
    """The geometry and format of a block's image."""

    pixel_format: int
    """A PFNC value."""
    width_px: int
    height_px: int
    padding_x_bytes: int
    """The padding after each row."""

    @property
    def row_bits(self) -> int:
        """The bits in one row. Bits 16 to 23 of a PFNC value hold the bits per pixel."""
        return self.width_px * (self.pixel_format >> 16 & 0xFF)

    @property
    def size_bytes(self) -> int:
        """The image's total size. Without padding, packed pixels continue across rows."""
        if self.padding_x_bytes:
            return self.height_px * (-(-self.row_bits // 8) + self.padding_x_bytes)
        return -(-self.height_px * self.row_bits // 8)


@dataclass(frozen=True, slots=True)
class Leader:
    """The header that precedes a block's data."""

    block_id: int
    payload_type: int
    timestamp_ns: int
    """The time on the camera's own clock."""
    image: ImageInfo | None
    """None if the block is not a plain image."""


@dataclass(frozen=True, slots=True)
class Trailer:
    """The footer that follows a block's data."""

    block_id: int
    status: int
    valid_bytes: int
    """The number of valid data bytes."""
    height_px: int | None
    """The number of rows actually sent, or None if the block is not an image."""


def parse_leader(transfer: bytes) -> Leader | None:
    """Parse a transfer as a leader, or return None if it is not one."""
    if len(transfer) < _LEADER.size:
        return None
    prefix, _, size, block_id, _, payload_type, timestamp_ns = _LEADER.unpack_from(transfer)
    if prefix != LEADER_PREFIX or not _LEADER.size <= size <= len(transfer):
        return None
    image = None
    if payload_type in _IMAGES:
        if size < LEADER_BYTES:
            return None
        image = ImageInfo(*_IMAGE.unpack_from(transfer, _LEADER.size))
    return Leader(block_id, payload_type, timestamp_ns, image)


def parse_trailer(transfer: bytes) -> Trailer | None:
    """Parse a transfer as a trailer, or return None if it is not one."""
    if len(transfer) < _TRAILER.size:
        return None
    prefix, _, size, block_id, status, _, valid_bytes = _TRAILER.unpack_from(transfer)
    if prefix != TRAILER_PREFIX or not _TRAILER.size <= size <= len(transfer):
        return None
    height_px = None
    if size >= TRAILER_BYTES:
        (height_px,) = _HEIGHT.unpack_from(transfer, _TRAILER.size)
    return Trailer(block_id, status, valid_bytes, height_px)


def find_trailer_at_end(tail: bytes) -> tuple[Trailer, int] | None:
    """Find a trailer at the end of some bytes, and return it with its offset.

    If the data fills its last packet, nothing separates it from the trailer, and one read returns
    both.
    """
    start = tail.rfind(TRAILER_PREFIX.to_bytes(4, "little"), -_MAX_TRAILER_BYTES)
    trailer = None if start < 0 else parse_trailer(tail[start:])
    return None if trailer is None else (trailer, start)
