"""Serialization of an `AnalysisResult` as one line of JSON.

The worker serializes a result once, and that text is stored. Arrays are unpacked only on demand. A
round trip changes disparities by at most 1/128 px and cloud points by at most 0.005 mm. `schema` is
the format version: older results are upgraded on loading, and newer ones are rejected.

The schema classes declare the names, types and order of the JSON fields. Fields that early versions
did not write have a default that means unknown. All others are required.

Masks are run-length encoded. Disparity maps and point clouds are stored as base64 of
zlib-compressed integers. Each decoder knows the expected size and rejects any other, so corrupted
or malicious input cannot exhaust memory.
"""

import base64
import json
import math
import zlib
from dataclasses import dataclass, fields
from typing import Any, Self

import msgspec
import numpy as np
import numpy.typing as npt

from fieldcam._util.limits import MAX_PIXELS
from fieldcam.errors import InvalidResultError
from fieldcam.types import (
    RESULT_SCHEMA_VERSION,
    AnalysisResult,
    BoolMask,
    Calibration,
    Detection,
    DisparityWindow,
    Ellipse,
    Expectation,
    Flag,
    FloatMap,
    Mask,
    Matcher,
    Method,
    Points,
    Region,
    Settings,
    TagPose,
    Verdict,
)

DISPARITY_STEPS_PER_PX = 64
CLOUD_STEPS_PER_MM = 100
UNKNOWN = 0
"""The stored value for an unknown disparity."""
MAX_STORED = int(np.iinfo(np.uint16).max)
COMPRESSION_LEVEL = 3
"""Higher levels take several times longer and save only a few percent."""
XY = tuple[float, float]
XYZ = tuple[float, float, float]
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


class Schema(msgspec.Struct, frozen=True, eq=False):
    """The base class of JSON object schemas. Unknown fields are ignored."""


def dump_json(record: msgspec.Struct) -> str:
    """Serialize a struct as one line of ASCII JSON, raising ValueError for NaN or infinity."""
    document = msgspec.to_builtins(record, enc_hook=_to_builtin)
    return json.dumps(document, separators=(",", ":"), allow_nan=False)


def _to_builtin(value: object) -> object:
    """Convert a NumPy scalar to a Python number."""
    if isinstance(value, np.generic):
        return value.item()
    raise TypeError(f"{type(value).__name__} is not JSON serializable")


class TagSchema(Schema, frozen=True):
    """The JSON schema of a `TagPose`."""

    id: int
    center_px: XY
    corners_px: tuple[XY, XY, XY, XY]
    translation_mm: XYZ | None
    rotation: tuple[XYZ, XYZ, XYZ] | None
    decision_margin: float

    @classmethod
    def from_value(cls, tag: TagPose) -> Self:
        """Convert a tag pose to its stored format."""
        return cls(**_dataclass_to_dict(tag))

    def to_value(self) -> TagPose:
        """Return the tag pose."""
        return TagPose(**_struct_to_dict(self))


class SettingsSchema(Schema, frozen=True):
    """The JSON schema of `Settings`."""

    method: Method
    stereo: Matcher
    whole_image: bool
    tag_size_mm: float

    def to_value(self) -> Settings:
        """Return the settings."""
        return Settings(**_struct_to_dict(self))


class MaskSchema(Schema, frozen=True):
    """The JSON schema of a `Mask`."""

    x0: int
    y0: int
    width: int
    height: int
    runs: list[int]
    """The output of `encode_mask`."""

    @classmethod
    def from_value(cls, mask: Mask) -> Self:
        """Run-length encode a mask."""
        height, width = mask.window.shape
        runs = encode_mask(mask.window)
        return cls(x0=mask.x0, y0=mask.y0, width=width, height=height, runs=runs)

    @property
    def area_px(self) -> int:
        """The number of foreground pixels."""
        return sum(self.runs[1::2])

    def to_value(self) -> Mask:
        """Decode the mask."""
        return Mask(self.x0, self.y0, decode_mask(self.runs, self.width, self.height))


class WindowSchema(Schema, frozen=True):
    """The JSON schema of a `DisparityWindow`."""

    x0: int
    y0: int
    width: int
    height: int
    lowest_px: float
    steps_per_px: float
    steps: str
    """The packed values from `encode_disparity`."""

    @classmethod
    def from_value(cls, window: DisparityWindow) -> Self:
        """Pack a disparity window."""
        packed = encode_disparity(window.disparity_px)
        return cls(x0=window.region.x0, y0=window.region.y0, **packed)

    def to_value(self) -> DisparityWindow:
        """Unpack the disparity window."""
        region = Region(self.x0, self.y0, self.x0 + self.width, self.y0 + self.height)
        disparity_px = decode_disparity(
            self.steps, self.width, self.height, self.lowest_px, self.steps_per_px
        )
        return DisparityWindow(region, disparity_px)


class FruitletSchema(Schema, frozen=True, kw_only=True):
    """The JSON schema of a `Detection`."""

    id: int
    in_target: bool
    diameter_mm: float | None
    sd_mm: float | None = None
    center_px: XY
    box_px: tuple[float, float, float, float]
    score: float
    disparity_px: float | None
    range_mm: float | None
    visible_fraction: float
    flags: tuple[Flag, ...]
    mask: MaskSchema
    outline: Ellipse | None
    cluster: int | None
    centroid_mm: XYZ | None
    cloud_points: int
    cloud: str
    """The output of `encode_cloud`."""
    appearance: bytes = b""

    @classmethod
    def from_value(cls, fruitlet: Detection) -> Self:
        """Convert a fruitlet, packing its mask and point cloud."""
        parts = _dataclass_to_dict(fruitlet)
        cloud_mm = parts.pop("cloud_mm")
        packed = {"cloud_points": len(cloud_mm), "cloud": encode_cloud(cloud_mm)}
        return cls(**parts | packed | {"mask": MaskSchema.from_value(fruitlet.mask)})

    def to_value(self) -> Detection:
        """Return the fruitlet with its mask and point cloud unpacked."""
        parts = _struct_to_dict(self)
        cloud_mm = decode_cloud(parts.pop("cloud"), parts.pop("cloud_points"))
        return Detection(**parts | {"mask": self.mask.to_value(), "cloud_mm": cloud_mm})


class ResultSchema(Schema, frozen=True, kw_only=True):
    """The JSON schema of an `AnalysisResult`."""

    schema: int
    software_version: str
    processor: str = ""
    models: dict[str, str]
    timing_ms: dict[str, float]
    calibration: Calibration
    settings: SettingsSchema
    expectation: Expectation
    tag: TagSchema | None
    tags_seen: tuple[int, ...]
    verdict: Verdict
    fruitlets: tuple[FruitletSchema, ...]
    faint_px: tuple[XY, ...] = ()
    unsure_px: tuple[XY, ...] = ()
    tag_size_error: float | None = None
    window: WindowSchema | None

    @classmethod
    def from_value(cls, result: AnalysisResult) -> Self:
        """Convert a result, reusing the parts that already serialize correctly."""
        parts = _dataclass_to_dict(result) | {"schema": RESULT_SCHEMA_VERSION}
        del parts["schema_version"]
        packed = {
            "fruitlets": tuple(map(FruitletSchema.from_value, result.fruitlets)),
            "window": None if result.window is None else WindowSchema.from_value(result.window),
        }
        return cls(**parts | packed)

    @property
    def target(self) -> tuple[FruitletSchema, ...]:
        """The fruitlets of the tagged cluster."""
        return tuple(each for each in self.fruitlets if each.in_target)

    def to_value(self) -> AnalysisResult:
        """Return the result, upgraded to the current schema version."""
        parts = _struct_to_dict(self) | {
            "settings": self.settings.to_value(),
            "tag": None if self.tag is None else self.tag.to_value(),
            "fruitlets": tuple(each.to_value() for each in self.fruitlets),
            "window": None if self.window is None else self.window.to_value(),
        }
        del parts["schema"]
        return AnalysisResult(**parts)


def _struct_to_dict(record: Schema) -> dict[str, Any]:
    return msgspec.structs.asdict(record)


def _dataclass_to_dict(value: TagPose | Detection | AnalysisResult) -> dict[str, Any]:
    return {each.name: getattr(value, each.name) for each in fields(value)}


@dataclass(frozen=True, slots=True, eq=False)
class EncodedResult:
    """A result in its stored format, with its arrays still packed."""

    text: str
    parsed: ResultSchema
    """The parsed text."""

    def decode(self) -> AnalysisResult:
        """Unpack the masks, clouds and disparity, raising InvalidResultError if corrupted."""
        return unpack_result(self.parsed)


def unpack_result(parsed: ResultSchema) -> AnalysisResult:
    """Unpack a parsed result's arrays, raising InvalidResultError if they are corrupted."""
    try:
        return parsed.to_value()
    except (OverflowError, ValueError, zlib.error) as error:
        raise InvalidResultError(CORRUPTED_MESSAGE) from error


def dump_result(result: AnalysisResult) -> str:
    """Serialize a result, raising ValueError if a number is not finite."""
    return dump_json(ResultSchema.from_value(result))


def parse_result(text: str) -> EncodedResult:
    """Parse a result without unpacking its arrays.

    Raises:
        InvalidResultError: If the text is not a result or has a newer format version.
    """
    _check_version(text)
    try:
        return EncodedResult(text, msgspec.json.decode(text, type=ResultSchema))
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidResultError(CORRUPTED_MESSAGE) from error


def load_result(text: str) -> AnalysisResult:
    """Parse and fully decode a result, raising InvalidResultError if it is invalid."""
    return parse_result(text).decode()


def parse_fruitlet(text: str) -> FruitletSchema:
    """Parse one fruitlet, raising InvalidResultError unless its mask and cloud can be unpacked."""
    try:
        parsed = msgspec.json.decode(text, type=FruitletSchema)
        parsed.to_value()
    except (msgspec.DecodeError, OverflowError, ValueError, RecursionError, zlib.error) as error:
        raise InvalidResultError(CORRUPTED_MESSAGE) from error
    return parsed


class _Version(Schema, frozen=True):
    schema: int


def _check_version(text: str) -> None:
    """Raise InvalidResultError unless the JSON is a result of a supported format version."""
    try:
        schema = msgspec.json.decode(text, type=_Version).schema
    except msgspec.ValidationError as error:
        raise InvalidResultError("The data is not a stored result.") from error
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise InvalidResultError("The stored result is corrupted: it is not valid JSON.") from error
    if schema > RESULT_SCHEMA_VERSION:
        raise InvalidResultError(
            f"The result was stored by a newer version of fieldcam (format version {schema};"
            f" this one supports up to {RESULT_SCHEMA_VERSION}).",
            "Update fieldcam on this machine.",
        )
