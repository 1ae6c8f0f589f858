"""The analysis of a live preview: its tags, and how the camera has moved since the last one.

A camera that circles a cluster keeps it in place while the leaves in front and behind slide past
each other. That parallax tells a loop from a tremor or a pan, which move the whole image alike. It
also shows which way the camera went, and how far.
"""

import math
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import cast

import cv2
import numpy as np

from fieldcam.types import BoolMask, Calibration, Floats, ImageU8, Region, TagPose
from fieldcam.types.aiming import (
    SUSPENDED_PREVIEWS,
    ImageMotion,
    PreviewResult,
    Relocalization,
    is_motion_lost,
)
from fieldcam.vision.tags import SHADOW_CURVES, TagHint, detect_tags

HINT_PREVIEWS, HINT_SIDES = 16, 1.5
"""For how many previews, and within how many of its sides, a tag is sought where it last was."""
WHOLE_SEARCH_EVERY = 3
"""While no other tag is in view, only every so many previews get the whole search."""
NOWHERE = TagHint(region=Region(0, 0, 0, 0))
"""This leaves only the coarse search, which finds any tag that is not small or shaded."""
FLOW_WIDTH_PX = 360
MAX_CORNERS, MIN_CORNERS = 200, 12
MAX_ROUND_TRIP_PX = 1.0
"""A corner that is tracked forward and back must return to within this distance."""
PYRAMID_LEVELS = (3, 1)
"""Coarse levels follow a pan. Without them, a cluster is found in front of a racing background."""
WINDOW_PX = (16, 16)
"""OpenCV vectorizes the flow in rows of eight pixels, and is slow for any remainder."""
FLOW_CRITERIA = cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 12, 0.02
"""A corner that has not converged after this many steps is rarely right after more."""
MIN_COHERENT_CORNERS = 8
"""If fewer corners move as a neighbor does, the camera has turned too fast to follow.

Some corners always seem to be found again, even in another scene, but they move at random.
"""
CERTAIN_CORNERS = 30
"""If this many corners move as a neighbor does, two images show the same place."""
NEIGHBOR_PX, SAME_FLOW_PX = 30.0, 2.0
CARD_RADIUS = 1.5
"""How far a tag's card reaches from its center, relative to the tag's corners."""
CENTER_CORNERS = 15
"""This many corners nearest to the image center stand for the cluster."""
EPIPOLAR_PX = 0.5
"""A corner that is farther from its epipolar line is on a moving leaf, or was tracked wrongly."""
MAX_RANSAC_ROUNDS = 100
MAX_DEG_PER_PARALLAX = 2500.0
"""Foliage gives 400 to 1500° per image width of parallax. Far more is an error, as wind causes."""


@dataclass(frozen=True, eq=False)
class FlowImage:
    """An (h, w) image, with what the optical flow needs of it in each of its comparisons."""

    gray: ImageU8

    @cached_property
    def small(self) -> ImageU8:
        """The image at the width of the flow, with lifted shadows so that dark leaves count."""
        height = max(round(len(self.gray) * FLOW_WIDTH_PX / self.gray.shape[1]), 1)
        small = cv2.resize(self.gray, (FLOW_WIDTH_PX, height), interpolation=cv2.INTER_AREA)
        return np.asarray(cv2.LUT(small, SHADOW_CURVES[0]), np.uint8)

    @cached_property
    def corners_px(self) -> Floats:
        """The (N, 1, 2) corners of `small`."""
        corners = cast("Floats | None", cv2.goodFeaturesToTrack(self.small, MAX_CORNERS, 0.005, 7))
        return np.empty((0, 1, 2), np.float32) if corners is None else corners


class PreviewSequence:
    """An analyzer of one camera's previews, each of which builds on those before it."""

    def __init__(self, finds_motion: bool = True) -> None:
        self._finds_motion = finds_motion
        self._before: FlowImage | None = None
        self._before_s = 0.0
        self._keyframe: FlowImage | None = None
        """The last image before the motion was lost, until it is matched or a tag is aimed at."""
        self._keyframe_age = 0
        self._quiet_previews = 0
        """The number of previews in a row with no tag, or only the one that is aimed at."""
        self._hints: deque[TagHint | None] = deque(maxlen=HINT_PREVIEWS)

    def analyze(
        self,
        gray: ImageU8,
        step: int,
        camera: Calibration | None,
        tag_size_mm: float,
        time_s: float = 0.0,
    ) -> PreviewResult:
        """Find the tags in the next preview, and its motion since the last.

        The tags are not corrected for lens distortion, which is close enough for aiming.

        Args:
            gray: The (h, w) preview.
            step: The factor by which previews are smaller than the camera's images.
            camera: The calibration of the full image. Without it, the tags have no pose.
            tag_size_mm: The side of a tag's black square.
            time_s: The time of its exposure, if the previews may have gaps.
        """
        hint = next(filter(None, reversed(self._hints)), None)
        # A phone's import is in no hurry, and compares all tags of every frame.
        if self._finds_motion and self._quiet_previews % WHOLE_SEARCH_EVERY:
            hint = NOWHERE if hint is None else replace(hint, is_alone=True)
        tags = detect_tags(gray, camera and camera.subsample(step), tag_size_mm, hint)
        seen = PreviewResult(tags, camera)
        has_other_tag = any(tag is not seen.aimed for tag in tags)
        self._quiet_previews = 0 if has_other_tag else self._quiet_previews + 1
        image = FlowImage(gray)
        if self._before is not None and self._before.gray.shape == gray.shape:
            seen = replace(seen, motion=estimate_motion(self._before, image, camera, tags))
            seen = replace(seen, relocalization=self._relocalize(image, seen, time_s))
        else:
            self._keyframe = None
        if self._finds_motion:
            self._before = image
            self._before_s = time_s
        self._hints.append(None if seen.aimed is None else _hint_at(seen.aimed))
        return seen

    def _relocalize(
        self, image: FlowImage, seen: PreviewResult, time_s: float
    ) -> Relocalization | None:
        """Keep the image before a loss of the motion, and return a later image's match with it."""
        self._keyframe_age += 1
        if self._keyframe is None and is_motion_lost(seen.motion, time_s - self._before_s):
            self._keyframe = self._before
            self._keyframe_age = 1
        if seen.aimed is not None or self._keyframe_age > SUSPENDED_PREVIEWS:
            self._keyframe = None
        if self._keyframe is None or self._keyframe is self._before:
            return None
        motion = estimate_motion(self._keyframe, image, seen.calibration, seen.tags)
        if motion is None or not motion.is_certain:
            return None
        self._keyframe = None
        return Relocalization(self._keyframe_age, motion)


def _hint_at(tag: TagPose) -> TagHint:
    side_px = np.ptp(tag.corners_px, axis=0).max()
    return TagHint(tag.id, Region.around(tag.corners_px, HINT_SIDES * side_px))


def estimate_motion(
    before: FlowImage,
    after: FlowImage,
    camera: Calibration | None = None,
    tags: Sequence[TagPose] = (),
) -> ImageMotion | None:
    """Estimate the motion between two images, or return None if they do not overlap.

    Corners are tracked by Lucas and Kanade's method. The parallax is what remains of their flow
    after a homography, which explains any rotation of the camera. The turn needs the `camera`,
    at any resolution. A rough focal length is enough. The `tags` of the second image are ignored,
    because a card swings, and its strong corners would outvote the cluster.
    """
    if len(before.corners_px) < MIN_CORNERS:
        return None
    start, end = _match_corners(before.small, after.small, before.corners_px)
    is_coherent = _find_coherent(start, end)
    if is_coherent.sum() < MIN_COHERENT_CORNERS:
        return None
    scale = FLOW_WIDTH_PX / after.gray.shape[1]
    for tag in tags:
        radius_px = CARD_RADIUS * max(
            math.dist(tag.center_px, corner_px) for corner_px in tag.corners_px
        )
        is_clear = np.linalg.norm(end / scale - tag.center_px, axis=1) > radius_px
        start = start[is_clear]
        end = end[is_clear]
        is_coherent = is_coherent[is_clear]
    if len(start) < MIN_CORNERS or not is_coherent.any():
        return None
    # The stubs omit that OpenCV returns None for corners on one line.
    homography = cast("Floats | None", cv2.findHomography(start, end)[0])
    if homography is None:
        return None
    turned = cv2.perspectiveTransform(start[None], homography)[0]
    from_center_px = np.linalg.norm(start - np.array(before.small.shape[::-1]) / 2, axis=1)
    nearest = np.argsort(from_center_px)
    central = nearest[is_coherent[nearest]][:CENTER_CORNERS]
    # Leaves at other depths slide past a cluster that stays in place. Only the shift that most
    # central corners share is a pan.
    least_px, most_px = np.percentile((end - start)[central], (20, 80), axis=0)
    x, y = (np.clip(0, least_px, most_px) / FLOW_WIDTH_PX).tolist()
    parallax = float(np.median(np.linalg.norm(end - turned, axis=1))) / FLOW_WIDTH_PX
    is_certain = bool(is_coherent.sum() >= CERTAIN_CORNERS)
    if camera is None:
        return ImageMotion((x, y), parallax, is_certain=is_certain)
    turn_deg = _estimate_turn_deg(start, end, (x, y), camera)
    limit_deg = MAX_DEG_PER_PARALLAX * parallax
    if (angle_deg := np.linalg.norm(turn_deg[:2])) > limit_deg:
        turn_deg[:2] *= limit_deg / angle_deg
    return ImageMotion((x, y), parallax, tuple(turn_deg.tolist()), is_certain)


def _estimate_turn_deg(
    start: Floats, end: Floats, pan: tuple[float, float], camera: Calibration
) -> Floats:
    """Return the scene's (3,) rotation vector between two sets of (N, 2) corners, or zeros.

    It is the rotation of their essential matrix, without the part that only pans the image.
    """
    scale = FLOW_WIDTH_PX / camera.width_px
    focal_px = scale * camera.focal_px
    matrix = np.array(
        [(focal_px, 0, scale * camera.cx_px), (0, focal_px, scale * camera.cy_px), (0, 0, 1)]
    )
    essential, _ = cv2.findEssentialMat(
        start, end, matrix, cv2.USAC_MAGSAC, 0.99, EPIPOLAR_PX, MAX_RANSAC_ROUNDS
    )
    if essential is None or not np.isfinite(essential).all():
        return np.zeros(3)
    # The other solution is half a turn away.
    rotation = max(cv2.decomposeEssentialMat(essential[:3])[:2], key=np.trace)
    right_rad, down_rad = np.array(pan) * FLOW_WIDTH_PX / focal_px
    return np.degrees(cv2.Rodrigues(rotation)[0].ravel() - (-down_rad, right_rad, 0))


def _match_corners(first: ImageU8, second: ImageU8, corners: Floats) -> tuple[Floats, Floats]:
    """Return the (M, 2) places in both images of those (N, 1, 2) corners that can be tracked."""
    starts = []
    ends = []
    for levels in PYRAMID_LEVELS:
        ahead = _track(first, second, corners, levels)
        back = _track(second, first, ahead, levels)
        is_tracked = np.linalg.norm(back - corners, axis=-1) < MAX_ROUND_TRIP_PX
        starts.append(corners[is_tracked])
        ends.append(ahead[is_tracked])
        # After a pan, the fine levels would only add wrong matches.
        if is_tracked.mean() > 0.5:
            break
        corners = corners[~is_tracked[:, 0]]
    return np.vstack(starts), np.vstack(ends)


def _find_coherent(start: Floats, end: Floats) -> BoolMask:
    """Return which of (N, 2) corners have moved like another one nearby."""
    # Distances between complex numbers are several times faster than norms.
    places = start[:, 0] + 1j * start[:, 1]
    flow = end[:, 0] + 1j * end[:, 1] - places
    is_near = np.abs(places[:, None] - places) < NEIGHBOR_PX
    is_alike = np.abs(flow[:, None] - flow) < SAME_FLOW_PX
    return np.asarray((is_near & is_alike).sum(axis=1) > 1)


def _track(first: ImageU8, second: ImageU8, corners: Floats, levels: int) -> Floats:
    """Return where (N, 1, 2) corners of one image are in another, with NaN for the lost ones."""
    # OpenCV spends no time on a corner that is outside the image.
    found, is_found, _ = cv2.calcOpticalFlowPyrLK(
        first,
        second,
        np.nan_to_num(corners, nan=-1e4),
        corners.copy(),
        winSize=WINDOW_PX,
        maxLevel=levels,
        criteria=FLOW_CRITERIA,
    )
    return np.where(is_found[..., None], found, np.float32(np.nan))
