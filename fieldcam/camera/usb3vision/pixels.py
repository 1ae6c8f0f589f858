"""Conversion of PFNC pixel formats to the 8-bit images of a `RawPair`.

Deeper formats keep their 8 most significant bits. Bayer mosaics are left for the analysis to
demosaic.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from fieldcam.camera.usb3vision.frames import ImageInfo, UsbFrame
from fieldcam.camera.usb3vision.transport import Bytes
from fieldcam.errors import UnsupportedCameraError
from fieldcam.types import ImageU8, PixelFormat

Rows = Bytes
"""(H, n) uint8 bytes of each row, without padding."""


@dataclass(frozen=True, slots=True)
class Coding:
    """How a PFNC format stores its pixels."""

    pixel_format: PixelFormat
    to_8_bits: Callable[[Rows], Bytes]
    """A function from (H, n) uint8 bytes to (H, W) or (H, W * 3) uint8 pixels."""


def decode_frame(frame: UsbFrame) -> tuple[ImageU8, PixelFormat]:
    """Decode a frame to (H, W, 3) for RGB8, or else (H, W).

    For 8-bit formats, the image shares the frame's memory.

    Raises:
        UnsupportedCameraError: If the block is not an image or its format is unknown.
    """
    info = frame.leader.image
    if info is None:
        raise UnsupportedCameraError(
            f"The camera sends blocks of type 0x{frame.leader.payload_type:04X}, not plain images."
        )
    coding = CODINGS.get(info.pixel_format)
    if coding is None:
        raise UnsupportedCameraError(
            f"The camera's pixel format 0x{info.pixel_format:08X} is not supported.",
            "Set PixelFormat to one of the 8-bit Bayer formats.",
        )
    pixels = coding.to_8_bits(_rows(frame.payload, info))
    if coding.pixel_format is PixelFormat.RGB8:
        pixels = pixels.reshape(info.height_px, info.width_px, 3)
    return pixels, coding.pixel_format


def _rows(payload: Bytes, info: ImageInfo) -> Rows:
    """Reshape a frame's bytes to (H, bytes per row), dropping the row padding."""
    if not info.size_bytes or info.row_bits % 8:
        raise UnsupportedCameraError(
            f"The camera sends images of {info.width_px} x {info.height_px} pixels, whose"
            " rows do not end on a byte boundary.",
            "Set Width to a multiple of 8.",
        )
    row_bytes = info.row_bits // 8
    rows = payload[: info.size_bytes].reshape(info.height_px, -1)
    return rows[:, :row_bytes]


def _identity(rows: Rows) -> Bytes:
    return rows


def _reversed_channels(rows: Rows) -> Bytes:
    return rows.reshape(len(rows), -1, 3)[..., ::-1]


def _unpacked(bits: int) -> Callable[[Rows], Bytes]:
    """Return a decoder that reduces two-byte pixels with `bits` valid bits to 8 bits.

    The pixels are little-endian.
    """

    def high_bits(rows: Rows) -> Bytes:
        values = np.ascontiguousarray(rows).view("<u2")
        return np.asarray(values >> (bits - 8), np.uint8)

    return high_bits


def _packed_10(rows: Rows) -> Bytes:
    """Decode four pixels from five bytes, least significant bits first."""
    b0, b1, b2, b3, b4 = _groups(rows, 5)
    return _interleave(
        b0 >> 2 | b1 << 6,
        b1 >> 4 | b2 << 4,
        b2 >> 6 | b3 << 2,
        b4,
    )


def _packed_12(rows: Rows) -> Bytes:
    """Decode two pixels from three bytes, least significant bits first."""
    b0, b1, b2 = _groups(rows, 3)
    return _interleave(b0 >> 4 | b1 << 4, b2)


def _high_bytes_outside(rows: Rows) -> Bytes:
    """Decode two pixels from three bytes whose middle byte holds both pixels' low bits."""
    b0, _, b2 = _groups(rows, 3)
    return _interleave(b0, b2)


def _groups(rows: Rows, length: int) -> list[Bytes]:
    """Split rows into one (H, groups) uint8 array per byte position in a group."""
    return [rows[:, offset::length] for offset in range(length)]


def _interleave(*pixels: npt.NDArray[np.integer[Any]]) -> Bytes:
    """Interleave (H, groups) arrays, one per pixel position in a group, into (H, W)."""
    joined = np.stack(pixels, axis=-1).reshape(len(pixels[0]), -1)
    return joined.astype(np.uint8, copy=False)


_BAYER = (
    PixelFormat.BAYER_GR8,
    PixelFormat.BAYER_RG8,
    PixelFormat.BAYER_GB8,
    PixelFormat.BAYER_BG8,
)


def _family(
    mono: int, bayer: tuple[int, int, int, int], to_8_bits: Callable[[Rows], Bytes]
) -> dict[int, Coding]:
    """Map the pixel format codes of one bit depth to codings that share a decoder.

    `mono` is the monochrome code, and `bayer` holds the GR, RG, GB and BG codes.
    """
    mosaics = dict(zip(bayer, _BAYER, strict=True))
    return {
        value: Coding(pixel_format, to_8_bits)
        for value, pixel_format in {mono: PixelFormat.MONO8, **mosaics}.items()
    }


CODINGS: dict[int, Coding] = {
    **_family(0x01080001, (0x01080008, 0x01080009, 0x0108000A, 0x0108000B), _identity),
    **_family(0x01100003, (0x0110000C, 0x0110000D, 0x0110000E, 0x0110000F), _unpacked(10)),
    **_family(0x01100005, (0x01100010, 0x01100011, 0x01100012, 0x01100013), _unpacked(12)),
    **_family(0x01100007, (0x0110002E, 0x0110002F, 0x01100030, 0x01100031), _unpacked(16)),
    **_family(0x010A0046, (0x010A0056, 0x010A0058, 0x010A0054, 0x010A0052), _packed_10),
    **_family(0x010C0047, (0x010C0057, 0x010C0059, 0x010C0055, 0x010C0053), _packed_12),
    **_family(0x010C0004, (0x010C0026, 0x010C0027, 0x010C0028, 0x010C0029), _high_bytes_outside),
    **_family(0x010C0006, (0x010C002A, 0x010C002B, 0x010C002C, 0x010C002D), _high_bytes_outside),
    0x02180014: Coding(PixelFormat.RGB8, _identity),
    0x02180015: Coding(PixelFormat.RGB8, _reversed_channels),
}
"""The supported codings by PFNC value."""
