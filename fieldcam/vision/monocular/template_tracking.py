"""Template tracking of each fruit outline through the video frames between a pass's views.

A fruit hardly changes from one frame to the next, so its patch is found again by template matching.
Dense optical flow fails here, because the background moves much faster than the fruit. A leaf that
passes in front can drag a patch away, so two outlines are linked only if each leads to the other.
"""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Self

import cv2
import numpy as np

from fieldcam.tracking.tracks import F64
from fieldcam.types import ImageU8
from fieldcam.types.pass_results import OutlineRef, Track
from fieldcam.vision.monocular.outlines import OutlinedView
from fieldcam.vision.templates import FRUIT_PX, Image, compare_template, cut_template, find_match

SEARCH_RADIUS = 0.75
"""How far from its predicted place a patch is searched for, in widths of the fruit."""
MAX_MATCH_DISTANCE = 0.35
"""How near to an outline's center a patch must arrive, in the same unit."""
MAX_WIDTH_RATIO = 1.35
TEMPLATE_MOMENTUM = 0.7
"""The weight of the earlier frames in a template. The fruit stays in it, and the rest fades."""


class _Patch(NamedTuple):
    """The center, width and template of a tracked fruit in a downscaled frame."""

    center_px: F64
    width_px: float
    template: Image | None = None
    """The running average of its pixels, or None in the frame in which it was detected."""

    def measure_distance(self, other: Self) -> float:
        """Return the distance to another patch's center, in widths of this one."""
        return math.dist(self.center_px, other.center_px) / self.width_px


_Patches = Mapping[OutlineRef, _Patch]


def track_outlines(views: Sequence[OutlinedView], video_frames: Sequence[ImageU8]) -> list[Track]:
    """Link the views' outlines into tracks by template matching. A track may have one outline.

    Args:
        views: The views of a pass, in order.
        video_frames: Its (h, w, 3) frames at any resolution, or none if they were not kept.
    """
    refs = [OutlineRef(v, k) for v, view in enumerate(views) for k in range(len(view.outlines))]
    successors = _find_links(views, video_frames) if refs and video_frames else {}
    tracks = []
    for ref in sorted(set(refs).difference(successors.values())):
        track = [ref]
        while track[-1] in successors:
            track.append(successors[track[-1]])
        tracks.append(tuple(track))
    return tracks


def _find_links(
    views: Sequence[OutlinedView], video_frames: Sequence[ImageU8]
) -> dict[OutlineRef, OutlineRef]:
    """Map each outline to its successor, if forward and backward tracking agree."""
    typical_px = np.median([outline.width_px for view in views for outline in view.outlines])
    full_px = views[0].size_px
    scale = min(FRUIT_PX / float(typical_px), video_frames[0].shape[1] / full_px[0])
    size_px = round(scale * full_px[0]), round(scale * full_px[1])
    frames = [cv2.resize(frame, size_px, interpolation=cv2.INTER_AREA) for frame in video_frames]

    outlined: list[dict[OutlineRef, _Patch]] = [{} for _ in frames]
    for index, view in enumerate(views):
        for k, outline in enumerate(view.outlines):
            center_px = (np.array(outline.center_px) + 0.5) * scale - 0.5
            outlined[view.loop_frame][OutlineRef(index, k)] = _Patch(
                center_px, scale * outline.width_px
            )
    forward = _track_patches(frames, outlined)
    backward = _track_patches(frames[::-1], outlined[::-1])
    return {start: end for start, end in forward.items() if backward.get(end) == start}


def _track_patches(
    frames: Sequence[Image], outlined: Sequence[_Patches]
) -> dict[OutlineRef, OutlineRef]:
    """Track each outline's patch through the frames, and map it to the outline that it reaches.

    A patch that meets no outline in a view goes on, because the detector may have missed its fruit.
    """
    links = {}
    moving = dict(outlined[0])
    shift_px = np.zeros(2)
    for before, after, outlines in zip(frames, frames[1:], outlined[1:], strict=False):
        moved = {}
        for ref, patch in moving.items():
            if (tracked := _find_patch(before, after, patch, shift_px)) is not None:
                moved[ref] = tracked
        shifts_px = [patch.center_px - moving[ref].center_px for ref, patch in moved.items()]
        shift_px = np.median(shifts_px, axis=0) if moved else np.zeros(2)

        for end, outline in outlines.items():
            gaps = {ref: patch.measure_distance(outline) for ref, patch in moved.items()}
            # All patches that reach this outline stop, and only the nearest is linked to it.
            candidates = {ref: moved.pop(ref) for ref in gaps if gaps[ref] < MAX_MATCH_DISTANCE}
            if candidates:
                start = min(candidates, key=gaps.__getitem__)
                width_ratio = outline.width_px / candidates[start].width_px
                if 1 / MAX_WIDTH_RATIO < width_ratio < MAX_WIDTH_RATIO:
                    links[start] = end
        moving = {**moved, **outlines}
    return links


def _find_patch(before: Image, after: Image, patch: _Patch, shift_px: F64) -> _Patch | None:
    """Find a patch in the next frame near its predicted shift, or return None if it is lost."""
    reach = math.ceil(SEARCH_RADIUS * patch.width_px)
    expected_px = patch.center_px + shift_px
    if (expected_px < 0).any() or (expected_px >= after.shape[1::-1]).any():
        return None
    template = cut_template(before, patch.center_px, patch.width_px)
    if patch.template is not None:
        template = cv2.addWeighted(
            patch.template, TEMPLATE_MOMENTUM, template, 1 - TEMPLATE_MOMENTUM, 0
        )
    offset_px = find_match(compare_template(after, template, expected_px, reach))
    if offset_px is None:
        return None
    return _Patch(expected_px + offset_px - reach, patch.width_px, template)
