"""Synthetic aiming cues."""

from dataclasses import replace

from fieldcam.types import TagPose, WorkingRange
from fieldcam.types.state import Cue, PreviewTags
from support.factories.results import TAG

RANGE = WorkingRange(300.0, 600.0)


def seen(*tags: TagPose) -> PreviewTags:
    return PreviewTags(tags, RANGE)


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
