"""Synthetic aiming cues."""

from dataclasses import replace
from datetime import UTC, datetime

import numpy as np

from fieldcam.types import ImageU8, PixelFormat, Preview, RawPair, TagPose, WorkingRange
from fieldcam.types.state import Cue, PreviewFruitlet, PreviewResult
from support.factories.results import TAG

RANGE = WorkingRange(300.0, 600.0)


def seen(*tags: TagPose) -> PreviewResult:
    return PreviewResult(tags, RANGE)


def tag(tag_id: int, range_mm: float = 440.0) -> TagPose:
    return replace(TAG, id=tag_id, translation_mm=(0.0, 50.0, range_mm))


def good_cue(due: int, range_mm: float = 440.0) -> Cue:
    return Cue(
        due,
        (due,),
        tag(due, range_mm).translation_mm,
        moved_mm=2.0,
        flash_ready=True,
        working_range=RANGE,
    )


def make_fruitlets(*diameters_mm: float | None) -> tuple[PreviewFruitlet, ...]:
    """Return fruitlets in a zigzag around the center of a preview of 480 x 360 pixels."""
    return tuple(
        PreviewFruitlet((200.0 + 20 * index, 160.0 + 30 * (index % 2)), 14.0, diameter_mm)
        for index, diameter_mm in enumerate(diameters_mm)
    )


def make_preview(
    left: ImageU8 | None = None, right: ImageU8 | None = None, step: int = 3
) -> Preview:
    """Return a camera's preview of two full images, which are tiny and gray by default."""
    left = np.full((18, 24), 9, np.uint8) if left is None else left
    pixel_format = PixelFormat.MONO8 if left.ndim == 2 else PixelFormat.RGB8
    taken_at = datetime(2026, 5, 19, tzinfo=UTC)
    frame = RawPair(left, left if right is None else right, pixel_format, taken_at, 0, 0, "", "", 0)
    return Preview(left[::step, ::step], step, True, frame)
