"""Synthetic previews and aiming cues."""

import math
from dataclasses import replace

import numpy as np

from fieldcam.types import Floats, ImageU8, Preview, TagPose
from fieldcam.types.aiming import PreviewResult
from support.factories.results import CAMERA, TAG

RANGE = CAMERA.working_range
IN_RANGE_MM = RANGE.interpolate_mm(0.5)
BELOW_MM = 50.0
"""How far the image center is below the optical axis."""


def seen(*tags: TagPose) -> PreviewResult:
    return PreviewResult(tags, CAMERA)


def turn_scene(yaw_deg: float, rise_deg: float) -> Floats:
    """Return a scene's (3, 3) rotation for a camera that has moved right around it, and up."""
    cos, sin = math.cos(math.radians(yaw_deg)), math.sin(math.radians(yaw_deg))
    yaw = np.array([(cos, 0, sin), (0, 1, 0), (-sin, 0, cos)])
    cos, sin = math.cos(math.radians(rise_deg)), math.sin(math.radians(rise_deg))
    return np.asarray(np.array([(1, 0, 0), (0, cos, -sin), (0, sin, cos)]) @ yaw)


def tag(
    tag_id: int,
    range_mm: float = IN_RANGE_MM,
    yaw_deg: float = 0.0,
    aside_mm: float = 0.0,
    rise_deg: float = 0.0,
) -> TagPose:
    """Return a tag that is seen from the right and above, `aside_mm` right of the center line."""
    rotation = tuple(map(tuple, turn_scene(yaw_deg, rise_deg).tolist()))
    return replace(TAG, id=tag_id, translation_mm=(aside_mm, BELOW_MM, range_mm), rotation=rotation)


def make_preview(left: ImageU8 | None = None, step: int = 3) -> Preview:
    """Return a camera's preview of a full image, which is tiny and gray by default."""
    left = np.full((18, 24), 9, np.uint8) if left is None else left
    return Preview(left[::step, ::step], step, True, (left.shape[1], left.shape[0]))
