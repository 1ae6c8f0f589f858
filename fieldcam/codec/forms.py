"""The stored form of a reading, declared: the names, kinds and order of its JSON.

A name that early versions did not write has a default here, which says that it is not
known; every other has to be there. `value` makes what the rest of fieldcam works with.
"""

import json
from dataclasses import fields
from typing import Any, Self

import msgspec
import numpy as np

from fieldcam.codec import packing
from fieldcam.values import (
    RESULT_SCHEMA_VERSION,
    AnalysisResult,
    Calibration,
    DisparityWindow,
    Ellipse,
    Expectation,
    Flag,
    Fruitlet,
    Mask,
    Matcher,
    Method,
    Region,
    Settings,
    TagPose,
    Verdict,
)

XY = tuple[float, float]
XYZ = tuple[float, float, float]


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
        runs = packing.encode_mask(mask.window)
        return cls(x0=mask.x0, y0=mask.y0, width=width, height=height, runs=runs)

    @property
    def area_px(self) -> int:
        """The number of foreground pixels."""
        return sum(self.runs[1::2])

    def to_value(self) -> Mask:
        """Decode the mask."""
        return Mask(self.x0, self.y0, packing.decode_mask(self.runs, self.width, self.height))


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
        packed = packing.encode_disparity(window.disparity_px)
        return cls(x0=window.region.x0, y0=window.region.y0, **packed)

    def to_value(self) -> DisparityWindow:
        """Unpack the disparity window."""
        region = Region(self.x0, self.y0, self.x0 + self.width, self.y0 + self.height)
        disparity_px = packing.decode_disparity(
            self.steps, self.width, self.height, self.lowest_px, self.steps_per_px
        )
        return DisparityWindow(region, disparity_px)


class FruitletSchema(Schema, frozen=True, kw_only=True):
    """The JSON schema of a `Fruitlet`."""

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

    @classmethod
    def from_value(cls, fruitlet: Fruitlet) -> Self:
        """Convert a fruitlet, packing its mask and point cloud."""
        parts = _dataclass_to_dict(fruitlet)
        cloud_mm = parts.pop("cloud_mm")
        packed = {"cloud_points": len(cloud_mm), "cloud": packing.encode_cloud(cloud_mm)}
        return cls(**parts | packed | {"mask": MaskSchema.from_value(fruitlet.mask)})

    def to_value(self) -> Fruitlet:
        """Return the fruitlet with its mask and point cloud unpacked."""
        parts = _struct_to_dict(self)
        cloud_mm = packing.decode_cloud(parts.pop("cloud"), parts.pop("cloud_points"))
        return Fruitlet(**parts | {"mask": self.mask.to_value(), "cloud_mm": cloud_mm})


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


def _dataclass_to_dict(value: TagPose | Fruitlet | AnalysisResult) -> dict[str, Any]:
    return {each.name: getattr(value, each.name) for each in fields(value)}
