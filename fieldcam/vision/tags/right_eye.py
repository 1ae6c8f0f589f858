"""Finds in the right eye the tag that the left eye read."""

import math
from dataclasses import replace
from typing import Protocol

import numpy as np

from fieldcam.values import TAG_SIZE_MM, Calibration, ImageU8, Region, TagPose
from fieldcam.vision.tags.detection import choose_tag

MIN_CROP_PX = 32


class TagReader(Protocol):
    """A function that detects the tags in an image."""

    def __call__(
        self,
        image: ImageU8,
        calibration: Calibration | None = None,
        tag_size_mm: float = TAG_SIZE_MM,
    ) -> tuple[TagPose, ...]: ...


def find_in_right(
    read_tags: TagReader, right: ImageU8, tag: TagPose | None, calibration: Calibration
) -> TagPose | None:
    """Find a left-image tag in the (H, W, 3) right image, without computing its pose.

    The expected region is searched first, and then the whole image.
    """
    if tag is None:
        return None
    everywhere = Region.whole(right.shape[1], right.shape[0])
    for region in (predict_right_region(tag, calibration, everywhere), everywhere):
        if region is None:
            continue
        found = read_tags(np.ascontiguousarray(right[region.slices]), None)
        same = [_to_image_coordinates(t, region) for t in found if t.id == tag.id]
        if same:
            return choose_tag(same, tag.id, (everywhere.width, everywhere.height))
    return None


def predict_right_region(tag: TagPose, calibration: Calibration, image: Region) -> Region | None:
    """Return the tag's expected region in the right image, with a margin of one tag width."""
    if tag.range_mm is None:
        return None
    columns = [x for x, _ in tag.corners_px]
    rows = [y for _, y in tag.corners_px]
    margin = max(max(columns) - min(columns), max(rows) - min(rows))
    shift = calibration.disparity_px(tag.range_mm)
    region = Region(
        math.floor(min(columns) - shift - margin),
        math.floor(min(rows) - margin),
        math.ceil(max(columns) - shift + margin),
        math.ceil(max(rows) + margin),
    ).intersect(image)
    large_enough = min(region.width, region.height) >= MIN_CROP_PX
    return region if large_enough else None


def _to_image_coordinates(tag: TagPose, region: Region) -> TagPose:
    """Convert a tag detected in a crop to whole-image coordinates."""
    x, y = tag.center_px
    return replace(
        tag,
        center_px=(x + region.x0, y + region.y0),
        corners_px=tuple((cx + region.x0, cy + region.y0) for cx, cy in tag.corners_px),
    )
