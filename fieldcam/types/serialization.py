"""The JSON form of an `AnalysisResult` or a `PassResult`, and of the arrays in them.

msgspec derives the format from the dataclasses, and this module adds the arrays. A round trip
changes disparities by at most 1/128 px and cloud points by at most 0.005 mm.

Masks are run-length encoded. Disparity maps and point clouds are stored as base64 of
zlib-compressed integers. Each decoder knows the expected size and rejects any other, so corrupted
or malicious input cannot exhaust memory.
"""

import base64
import json
import math
import zlib
from dataclasses import dataclass
from typing import Any

import msgspec
import numpy as np
import numpy.typing as npt

from fieldcam._util.limits import MAX_PIXELS
from fieldcam.errors import InvalidResultError
from fieldcam.types import (
    RESULT_SCHEMA_VERSION,
    AnalysisResult,
    BoolMask,
    Detection,
    FloatMap,
    Points,
)
from fieldcam.types.pass_results import PASS_SCHEMA_VERSION, OutlineRef, PassResult

DISPARITY_STEPS_PER_PX = 64
CLOUD_STEPS_PER_MM = 100
UNKNOWN = 0
"""The stored value for an unknown disparity."""
MAX_STORED = int(np.iinfo(np.uint16).max)
COMPRESSION_LEVEL = 3
"""Higher levels take several times longer and save only a few percent."""
CORRUPTED_MESSAGE = "The stored result is corrupted."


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
    """Compress an (H, W) disparity map and return the fields that store it in JSON.

    Values are rounded to steps of 1/64 px above the floor of the map's minimum. A map that spans
    more than 1023 px, which no supported camera produces, uses coarser steps.
    """
    known = np.isfinite(disparity_px)
    lowest = _floor_quantized(float(disparity_px[known].min())) if known.any() else 0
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


def _floor_quantized(disparity_px: float) -> int:
    """Round a disparity to the stored 1/64 px step, then down to a whole pixel."""
    # Round to a step first, so that encoding is idempotent. Otherwise -0.004 would get the offset
    # -1, decode to 0, and get the offset 0 when encoded again.
    return math.floor(round(disparity_px * DISPARITY_STEPS_PER_PX) / DISPARITY_STEPS_PER_PX)


def decode_disparity(
    steps: str, width: int, height: int, lowest_px: float, steps_per_px: float
) -> FloatMap:
    """Unpack a (height, width) float32 disparity map, with NaN where it is unknown."""
    if not steps_per_px > 0:
        raise ValueError("the disparity step must be positive")
    size = _checked_pixels(width, height)
    halves = np.frombuffer(_unpack(steps, 2 * size), np.uint8).reshape(2, height, width)
    stored = _delta_decode(halves[0].astype(np.uint16) << 8 | halves[1])
    disparity_px = lowest_px + (stored.astype(np.float64) - 1) / steps_per_px
    return np.where(stored == UNKNOWN, np.nan, disparity_px).astype(np.float32)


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
    """Return width times height, raising ValueError if negative or above `MAX_PIXELS`."""
    if width < 0 or height < 0 or width * height > MAX_PIXELS:
        raise ValueError("invalid window size")
    return width * height


def _delta_encode(steps: npt.NDArray[np.uint16]) -> npt.NDArray[np.uint16]:
    """Replace values by their differences along rows and columns, to compress better.

    The arithmetic wraps around as uint16.
    """
    across = np.diff(steps, axis=1, prepend=np.uint16(0))
    return np.diff(across, axis=0, prepend=np.uint16(0))


def _delta_decode(differences: npt.NDArray[np.uint16]) -> npt.NDArray[np.uint16]:
    """Reverse `_delta_encode` by summing along columns and rows, wrapping as uint16."""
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


def pack_array(value: object) -> object:
    """Convert a NumPy value to JSON types. This is the `enc_hook` for msgspec."""
    if isinstance(value, np.generic):
        return value.item()
    if not isinstance(value, np.ndarray):
        raise TypeError(f"{type(value).__name__} is not JSON serializable")
    height, width = value.shape
    if value.dtype == np.bool_:
        return {"width": width, "height": height, "runs": encode_mask(value)}
    if width == 3 and np.isfinite(value).all():
        return {"points": height, "cloud": encode_cloud(value)}
    return encode_disparity(value)


def unpack_array(kind: type, packed: Any) -> object:  # noqa: ANN401
    """Reverse `pack_array`, raising ValueError or TypeError. This is the `dec_hook` for msgspec."""
    try:
        if "runs" in packed:
            return decode_mask(**packed)
        if "cloud" in packed:
            return decode_cloud(packed["cloud"], packed["points"])
        return decode_disparity(**packed)
    except (KeyError, OverflowError, zlib.error) as error:
        raise ValueError("invalid array") from error


def dump_json(value: object) -> bytes:
    """Serialize a value as one line of ASCII JSON, raising ValueError for NaN or infinity."""
    # msgspec's own encoder would turn NaN into null, which means "not measured".
    document = msgspec.to_builtins(value, enc_hook=pack_array)
    return json.dumps(document, separators=(",", ":"), allow_nan=False).encode()


def load_result(content: bytes) -> AnalysisResult:
    """Parse what `dump_json` made of a view's result. See `parse_result` for the errors."""
    return parse_result(content).decoded


class _Kind(msgspec.Struct):
    schema_version: int
    views: list[msgspec.Raw] | None = None
    """Only a pass has these."""


def check_detection(detection: Detection) -> None:
    """Raise ValueError if a parsed detection's mask, point cloud or spur vote is invalid."""
    if detection.mask.window.dtype != np.bool_ or detection.cloud_mm.shape[1] != 3:
        raise ValueError("an array is of the wrong kind")
    vote = detection.spur
    if vote and not (vote.sd_px > 0 and math.hypot(*vote.at_px) < MAX_PIXELS):
        raise ValueError("the vote for a spur is impossible")


def _check_shapes(result: AnalysisResult) -> None:
    for detection in result.fruitlets:
        check_detection(detection)
    if (window := result.window) and window.disparity_px.shape != (
        window.region.height,
        window.region.width,
    ):
        raise ValueError("the disparity does not fill its region")
    tag = result.tag
    if tag and (len(tag.corners_px) != 4 or (tag.rotation is not None and len(tag.rotation) != 3)):
        raise ValueError("the tag's pose is incomplete")


def _check_pass(whole: PassResult) -> None:
    refs = {
        OutlineRef(index, k)
        for index, view in enumerate(whole.views)
        for k in range(len(view.outlines))
    }
    is_in_order = all(whole.views[view].outlines[k].id == k for view, k in refs)
    if not (whole.views and is_in_order and refs.issuperset(whole.fruit_of)):
        raise ValueError("the tracks do not fit the views")
    for result in whole.view_results:
        _check_shapes(result)


@dataclass(frozen=True, slots=True, eq=False)
class EncodedResult:
    """A result with its JSON, which is stored just as the worker wrote it."""

    content: bytes
    decoded: AnalysisResult
    """Of a phone's pass, this is the first view, whose verdict is that of all."""
    whole_pass: PassResult | None = None

    @property
    def view_results(self) -> tuple[AnalysisResult, ...]:
        """The result of each view that it is about."""
        return self.whole_pass.view_results if self.whole_pass else (self.decoded,)


def parse_result(content: bytes) -> EncodedResult:
    """Parse what `dump_json` made of the result of a view or a pass, and keep its JSON.

    Raises:
        InvalidResultError: If the content is not a result, or has a newer format version.
    """
    try:
        kind = msgspec.json.decode(content, type=_Kind)
        supported = RESULT_SCHEMA_VERSION if kind.views is None else PASS_SCHEMA_VERSION
        if kind.schema_version <= supported and kind.views is None:
            result = msgspec.json.decode(content, type=AnalysisResult, dec_hook=unpack_array)
            _check_shapes(result)
            return EncodedResult(content, result)
        if kind.schema_version <= supported:
            whole = msgspec.json.decode(content, type=PassResult, dec_hook=unpack_array)
            _check_pass(whole)
            return EncodedResult(content, whole.view_results[0], whole)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidResultError(CORRUPTED_MESSAGE) from error
    raise InvalidResultError(
        "The result was stored by a newer version of fieldcam (format version"
        f" {kind.schema_version}; this one supports up to {supported}).",
        "Update fieldcam on this machine.",
    )
