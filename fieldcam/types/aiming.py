"""What a live view shows about the aim, and what the operator should do about it."""

import math
from dataclasses import dataclass
from enum import StrEnum

import numpy as np

from fieldcam.types import Calibration, Floats, TagPose

AIM_MM = 80.0
"""A tag within this distance of the image's center line is being aimed at."""


class Guide(StrEnum):
    """What the next photo needs from the operator."""

    NOTHING = "nothing"
    """No photo is wanted now."""
    FIND_TAG = "find_tag"
    OTHER_TAG = "other_tag"
    """The camera points at another cluster, to which the walk is about to move."""
    FOREIGN_TAG = "foreign_tag"
    """The camera points at a tag that is not on the route."""
    CLOSER = "closer"
    FARTHER = "farther"
    MOVE = "move"
    """This angle has been photographed."""
    HOLD = "hold"
    """The aim is good, and the photo will be taken once the camera is steady."""
    PRESS = "press"
    """The aim is good, but the photo will not be taken automatically."""


@dataclass(frozen=True, slots=True)
class PreviewResult:
    """The tags in a preview. Their image positions are in the pixels of the small image."""

    tags: tuple[TagPose, ...] = ()
    calibration: Calibration | None = None
    """The calibration of the full image, or None if the camera has none."""

    @property
    def aimed(self) -> TagPose | None:
        """The tag that the camera points at, or None if there is none or it is in view twice."""
        offsets_mm = {tag: self._measure_offset_mm(tag) for tag in self.tags}
        nearest = min(offsets_mm, key=offsets_mm.__getitem__, default=None)
        if nearest is None or offsets_mm[nearest] > AIM_MM:
            return None
        return nearest if sum(tag.id == nearest.id for tag in self.tags) == 1 else None

    def _measure_offset_mm(self, tag: TagPose) -> float:
        if (camera := self.calibration) is None or tag.translation_mm is None:
            return math.inf
        aside_px = camera.project(np.array(tag.translation_mm)) - np.array(camera.size_px) / 2
        return float(np.linalg.norm(aside_px)) / camera.px_per_mm(tag.translation_mm[2])


@dataclass(frozen=True, slots=True)
class Cue:
    """The analysis of one preview."""

    seen: PreviewResult
    motion_per_s: float = 0.0
    """How fast the scene moves, in image widths per second."""
    flash_ready: bool | None = None
    """None if the camera has no flash."""
    guide: Guide = Guide.NOTHING
    turned: float | None = None
    """The fraction of the way to a useful new angle, or None if it is unknown or not wanted."""


def measure_angle_deg(one: Floats, other: Floats) -> float:
    """Return the angle between two (3,) unit vectors."""
    return math.degrees(math.acos(min(max(float(one @ other), -1.0), 1.0)))


def compute_bearing(tag: TagPose) -> Floats:
    """Return the (3,) unit vector from a tag with a pose to the camera, in the tag's frame."""
    toward_mm = -np.array(tag.translation_mm) @ np.array(tag.rotation)
    return np.asarray(toward_mm / np.linalg.norm(toward_mm))
