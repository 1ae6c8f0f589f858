"""Arrays as short JSON values: masks as run lengths, maps and clouds as packed text.

Packed text is base64 of zlib of small integers. Every decoder knows from the
JSON around it how many bytes must come out, and refuses any other number: a
damaged or hostile text cannot fill the memory.
"""

import base64
import math
import zlib
from typing import Any

import numpy as np
import numpy.typing as npt

from fieldcam.foreign.bounds import MAX_PIXELS
from fieldcam.values import BoolMask, FloatMap, Points

DISPARITY_STEPS_PER_PX = 64
CLOUD_STEPS_PER_MM = 100

UNKNOWN = 0
"""The stored value for an unknown disparity."""

MAX_STORED = int(np.iinfo(np.uint16).max)

COMPRESSION_LEVEL = 3
"""Higher levels take several times longer and save only a few percent."""


def encode_mask(window: BoolMask) -> list[int]:
    """Run-length encode an (h, w) mask by rows. The first run is background and may be 0."""
    flat = np.concatenate(([False], window.ravel()))
    changes = np.flatnonzero(flat[1:] != flat[:-1])
    edges = np.concatenate(([0], changes, [window.size]))
    return [int(length) for length in np.diff(edges)]


def decode_mask(runs: list[int], width: int, height: int) -> BoolMask:
    """Decode run lengths to a (height, width) bool mask."""
    size = _checked_pixels(width, height)
    lengths = np.array(runs, dtype=np.int64)
    if lengths.ndim != 1 or (lengths < 0).any() or (lengths > size).any() or lengths.sum() != size:
        raise ValueError("the run lengths do not match the mask size")
    foreground = np.arange(lengths.size) % 2 == 1
    return np.repeat(foreground, lengths).reshape(height, width)


def encode_disparity(disparity_px: FloatMap) -> dict[str, Any]:
    """Pack an (H, W) disparity map in steps of 1/64 px above the floor of its minimum.

    A map that spans more than 1023 px, which no supported camera produces, uses coarser steps.
    """
    known = np.isfinite(disparity_px)
    lowest = _floor_of_stored(float(disparity_px[known].min())) if known.any() else 0
    span = float(disparity_px[known].max()) - lowest if known.any() else 0.0
    steps_per_px = min(DISPARITY_STEPS_PER_PX, (MAX_STORED - 1) / max(span, 1.0))
    above = np.where(known, disparity_px.astype(np.float64) - lowest, 0.0)
    steps = np.where(known, np.rint(above * steps_per_px) + 1, UNKNOWN).astype(np.uint16)
    return {
        "width": disparity_px.shape[1],
        "height": disparity_px.shape[0],
        "lowest_px": lowest,
        "steps_per_px": steps_per_px,
        "steps": _pack(_split_bytes(_delta_encode(steps))),
    }


def _floor_of_stored(disparity_px: float) -> int:
    # Round to a step first, so that encoding is idempotent. Otherwise -0.004 would get the offset
    # -1, decode to 0, and get the offset 0 when encoded again.
    return math.floor(round(disparity_px * DISPARITY_STEPS_PER_PX) / DISPARITY_STEPS_PER_PX)


def decode_disparity(
    text: str, width: int, height: int, lowest_px: float, steps_per_px: float
) -> FloatMap:
    """Unpack a (height, width) float32 disparity map, with NaN where it is unknown."""
    if not steps_per_px > 0:
        raise ValueError("the disparity step must be positive")
    size = _checked_pixels(width, height)
    halves = np.frombuffer(_unpack(text, 2 * size), np.uint8).reshape(2, height, width)
    steps = _delta_decode(halves[0].astype(np.uint16) << 8 | halves[1])
    disparity_px = lowest_px + (steps.astype(np.float64) - 1) / steps_per_px
    return np.where(steps == UNKNOWN, np.nan, disparity_px).astype(np.float32)


def encode_cloud(cloud_mm: Points) -> str:
    """Pack an (N, 3) point cloud in steps of 0.01 mm."""
    steps = np.rint(cloud_mm.astype(np.float64) * CLOUD_STEPS_PER_MM).astype("<i4")
    return _pack(np.ascontiguousarray(steps.T).tobytes())


def decode_cloud(text: str, points: int) -> Points:
    """Unpack a (points, 3) float32 point cloud in mm."""
    if not 0 <= points <= MAX_PIXELS:
        raise ValueError("invalid number of points in a cloud")
    steps = np.frombuffer(_unpack(text, points * 12), "<i4").reshape(3, points)
    return np.ascontiguousarray(steps.T / CLOUD_STEPS_PER_MM).astype(np.float32)


def _checked_pixels(width: int, height: int) -> int:
    if width < 0 or height < 0 or width * height > MAX_PIXELS:
        raise ValueError("invalid window size")
    return width * height


def _delta_encode(steps: npt.NDArray[np.uint16]) -> npt.NDArray[np.uint16]:
    """Subtract a planar prediction from each value, with uint16 wraparound."""
    across = np.diff(steps, axis=1, prepend=np.uint16(0))
    return np.diff(across, axis=0, prepend=np.uint16(0))


def _delta_decode(differences: npt.NDArray[np.uint16]) -> npt.NDArray[np.uint16]:
    down = np.cumsum(differences, axis=0, dtype=np.uint16)
    return np.cumsum(down, axis=1, dtype=np.uint16)


def _split_bytes(values: npt.NDArray[np.uint16]) -> bytes:
    """Return all high bytes followed by all low bytes, which compresses much better."""
    return (values >> 8).astype(np.uint8).tobytes() + values.astype(np.uint8).tobytes()


def _pack(data: bytes) -> str:
    return base64.b64encode(zlib.compress(data, COMPRESSION_LEVEL)).decode("ascii")


def _unpack(text: str, size: int) -> bytes:
    """Decompress text that must yield exactly `size` bytes."""
    unzipper = zlib.decompressobj()
    data = unzipper.decompress(base64.b64decode(text, validate=True), size + 1)
    if len(data) != size or not unzipper.eof:
        raise ValueError("packed data has the wrong length")
    return data
