"""Following a list's fruitlets through the live frames, for display only.

The fruitlets of a cluster move as one body. From one frame to the next, that is expected to move as
its tag does, or else by the turn and the pan that `previews.py` finds. All fruitlets' templates
then vote on its shift. So a leaf cannot drag one ring away, and a fruitlet that comes out from
behind one is found again. The matches also correct the turn, whose errors would add up.

A fruitlet has a ring only while it is matched. In daylight, half of the other rings would be wrong.

A view's result arrives seconds after its frame, and catches up through the frames since.
"""

import math
from collections import deque
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

import cv2
import numpy as np

from fieldcam.types import Floats, ImageU8, TagPose
from fieldcam.types.aiming import ImageMotion, LiveRing, RingFruitlet, RingSource, is_motion_lost
from fieldcam.types.images import as_rgb
from fieldcam.types.results import TYPICAL_DIAMETER_MM
from fieldcam.vision.calibration.rectification import CalibratedCamera
from fieldcam.vision.templates import (
    LOST_DIFFERENCE,
    Image,
    compare_template,
    cut_template,
    find_match,
)

HISTORY_FRAMES = 56
"""Seven seconds of frames. A result that is older than these gets no rings."""
MAX_OFFSET_S = 0.2
"""A view that is farther in time from every frame gets no rings."""
MATCHED_WIDTH_PX = 12
"""Frames are reduced until a fruit is this wide. The search grows with its fourth power."""
TEMPLATE_SCALE = 0.9
"""A template covers this much of its fruit's width, because the background changes in a loop."""
TAG_SEARCH_RADIUS, SEARCH_RADIUS, AGREEMENT_RADIUS = 0.8, 1.7, 0.3
"""In fruit widths: the search for the shift with the tag and without, and then for each match."""
MAX_TAG_MISFIT_DEG = 12.0
"""If the tag's turn is farther from the image's, its card has swung or its pose has flipped."""
TEMPLATE_MOMENTUM = 0.6
"""The weight of the earlier frames in a template."""
MIN_MATCHES = 2
"""One template alone may be on a leaf."""
TURN_SD_DEG, MATCH_SD = 2.0, 0.1
"""The error of the turn between two frames, and that of a match in fruit widths."""
SWAY_GAIN = 0.2
"""The fraction of a fruitlet's remaining offset by which it moves within the body."""
MAX_VOTE = LOST_DIFFERENCE + 2
"""The cap on a template's difference, so that a hidden fruitlet has no say."""


class LiveFrame(NamedTuple):
    """A preview with its time, the factor by which it is reduced, and the motion that led to it."""

    time_s: float
    image: ImageU8
    step: int
    motion: ImageMotion | None
    tag: TagPose | None = None
    """The tag that is nearest to the image center, with its pose."""


class RingFollower:
    """The rings of one camera's previews, which it must be given in order."""

    def __init__(self) -> None:
        self._frames: deque[LiveFrame] = deque(maxlen=HISTORY_FRAMES)
        self._source: RingSource | None = None
        self._body: _Body | None = None

    def follow(
        self, frame: LiveFrame, source: RingSource | None, camera: CalibratedCamera | None
    ) -> tuple[LiveRing, ...]:
        """Return the rings of the latest list in the next frame, or none if they may be wrong."""
        self._frames.append(frame)
        # A view that found no fruit has not changed the list, and has no templates to offer.
        is_empty = source is not None and not any(fruit.is_detected for fruit in source.fruitlets)
        if source != self._source and not is_empty:
            self._source = source
            self._body = None if source is None or camera is None else self._start(source, camera)
        if self._body is None:
            return ()
        for later in self._frames:
            elapsed_s = later.time_s - self._body.frame.time_s
            if elapsed_s <= 0:
                continue
            is_lost = is_motion_lost(later.motion, elapsed_s)
            if is_lost and not _has_same_tag(self._body.frame, later):
                self._body = None  # The templates would find something in any scene.
                return ()
            self._body.advance(later)
        return self._body.list_rings()

    def _start(self, source: RingSource, camera: CalibratedCamera) -> _Body | None:
        """Place a view's fruitlets in the nearest frame, or return None if no frame is near."""
        nearest = min(self._frames, key=lambda frame: abs(frame.time_s - source.time_s))
        offset_s = nearest.time_s - source.time_s
        if abs(offset_s) > MAX_OFFSET_S:
            return None
        centers_mm = np.array([fruitlet.center_mm for fruitlet in source.fruitlets])
        # Most photos are taken between two previews, while the hand moves on.
        for before, after in pairwise(self._frames):
            if before.time_s < source.time_s < after.time_s:
                moved_mm = _move_with_tag(centers_mm, before, after)
                if moved_mm is None:
                    moved_mm = _move_with_image(centers_mm, after.motion, camera)
                centers_mm += (moved_mm - centers_mm) * offset_s / (after.time_s - before.time_s)
        return _Body(source.fruitlets, centers_mm, nearest, camera)


def _has_same_tag(before: LiveFrame, after: LiveFrame) -> bool:
    return before.tag is not None and after.tag is not None and before.tag.id == after.tag.id


def _move_with_tag(centers_mm: Floats, before: LiveFrame, after: LiveFrame) -> Floats | None:
    """Move (N, 3) points as the tag has between two frames, or return None if that is unsure."""
    if not _has_same_tag(before, after):
        return None
    assert before.tag is not None and after.tag is not None
    rotation = np.array(after.tag.rotation) @ np.array(before.tag.rotation).T
    turn_deg = np.degrees(cv2.Rodrigues(rotation)[0].ravel())
    if after.motion and math.dist(turn_deg, after.motion.turn_deg) > MAX_TAG_MISFIT_DEG:
        return None
    from_tag_mm = centers_mm - np.array(before.tag.translation_mm)
    return np.asarray(from_tag_mm @ rotation.T + np.array(after.tag.translation_mm))


def _move_with_image(
    centers_mm: Floats, motion: ImageMotion | None, camera: CalibratedCamera
) -> Floats:
    """Turn and pan (N, 3) points by the image motion, if that is known."""
    if motion is None:
        return centers_mm.copy()
    pivot_mm = centers_mm.mean(axis=0)
    width_mm = camera.calibration.width_px / camera.calibration.px_per_mm(float(pivot_mm[2]))
    moved_mm = _turn(centers_mm, np.radians(motion.turn_deg), pivot_mm)
    moved_mm[:, :2] += width_mm * np.array(motion.pan)
    return moved_mm


def _turn(centers_mm: Floats, vector_rad: Floats, pivot_mm: Floats) -> Floats:
    rotation, _ = cv2.Rodrigues(vector_rad)
    return np.asarray((centers_mm - pivot_mm) @ rotation.T + pivot_mm)


class _Body:
    """The fruitlets of one list, as a rigid body that moves through the frames."""

    def __init__(
        self,
        fruitlets: Sequence[RingFruitlet],
        centers_mm: Floats,
        frame: LiveFrame,
        camera: CalibratedCamera,
    ) -> None:
        self.frame = frame
        """The frame in whose camera's coordinates the centers are."""
        self._fruitlets = fruitlets
        self._camera = camera
        self._centers_mm = centers_mm
        px_per_mm = camera.calibration.px_per_mm(float(self._centers_mm[:, 2].mean()))
        sizes_mm = [fruitlet.diameter_mm or TYPICAL_DIAMETER_MM for fruitlet in self._fruitlets]
        self._widths_px = px_per_mm * np.array(sizes_mm)
        # Templates are matched in frames that are smaller than the full image by this factor.
        self._step = max(float(np.median(self._widths_px)) / MATCHED_WIDTH_PX, frame.step)
        image = self._reduce(frame)
        self._templates = {
            index: self._cut_template(image, index, center_px)
            for index, center_px in enumerate(self._locate_px() / self._step)
            if self._fruitlets[index].is_detected
        }
        self._matched = list(self._templates)
        """The indices of the fruitlets that were found in the frame."""

    def list_rings(self) -> tuple[LiveRing, ...]:
        if len(self._matched) < min(len(self._templates), MIN_MATCHES):
            return ()
        rings = []
        for index, (x, y) in enumerate(self._locate_px().tolist()):
            if index in self._matched:
                fruitlet = self._fruitlets[index]
                width_px = float(self._widths_px[index])
                rings.append(LiveRing(fruitlet.number, (x, y), width_px, fruitlet.diameter_mm))
        return tuple(rings)

    def advance(self, frame: LiveFrame) -> None:
        """Move the body to the next frame, and update the templates of the fruitlets that agree."""
        moved_mm = _move_with_tag(self._centers_mm, self.frame, frame)
        radius = TAG_SEARCH_RADIUS
        if moved_mm is None:
            moved_mm = _move_with_image(self._centers_mm, frame.motion, self._camera)
            radius = SEARCH_RADIUS
        self._centers_mm = moved_mm
        self.frame = frame
        image = self._reduce(frame)
        expected_px = self._locate_px() / self._step
        offsets_px = self._match(image, expected_px, radius)
        self._matched = list(offsets_px)
        if offsets_px:
            self._correct_pose(offsets_px)
        for index, offset_px in offsets_px.items():
            seen = self._cut_template(image, index, expected_px[index] + offset_px)
            self._templates[index] = cv2.addWeighted(
                self._templates[index], TEMPLATE_MOMENTUM, seen, 1 - TEMPLATE_MOMENTUM, 0
            )

    def _cut_template(self, image: Image, index: int, center_px: Floats) -> Image:
        return cut_template(image, center_px, TEMPLATE_SCALE * self._widths_px[index] / self._step)

    def _correct_pose(self, offsets_px: Mapping[int, Floats]) -> None:
        """Explain the matches' offsets: by a shift, by a small turn, and the rest by some sway.

        The turn is a ridge regression, so that two or three matches cannot spin the body.
        """
        indices = list(offsets_px)
        residuals_px = self._step * np.array(list(offsets_px.values()))
        shift_px = residuals_px.mean(axis=0)
        residuals_px -= shift_px
        pivot_mm = self._centers_mm[indices].mean(axis=0)
        px_per_mm = self._camera.calibration.px_per_mm(float(pivot_mm[2]))
        levers_px = px_per_mm * (self._centers_mm[indices] - pivot_mm)
        # These are the shifts in x and y for a turn of one radian about each axis.
        jacobian = np.vstack([[(0, z, -y), (-z, 0, x)] for x, y, z in levers_px])
        ridge = (MATCH_SD * np.median(self._widths_px) / math.radians(TURN_SD_DEG)) ** 2
        normal = jacobian.T @ jacobian + ridge * np.eye(3)
        turn_rad = np.linalg.solve(normal, jacobian.T @ residuals_px.ravel())
        self._centers_mm = _turn(self._centers_mm, turn_rad, pivot_mm)
        self._centers_mm[:, :2] += shift_px / px_per_mm
        residuals_px -= (jacobian @ turn_rad).reshape(-1, 2)
        self._centers_mm[indices, :2] += SWAY_GAIN * residuals_px / px_per_mm

    def _match(self, image: Image, expected_px: Floats, radius: float) -> dict[int, Floats]:
        """Return the offset from its expected place of each fruitlet that is at the best shift."""
        width_px = float(np.median(self._widths_px)) / self._step
        reach_px = math.ceil(radius * width_px)
        differences = {}
        for index, template in self._templates.items():
            center_px = expected_px[index]
            if (center_px >= 0).all() and (center_px < image.shape[1::-1]).all():
                differences[index] = compare_template(image, template, center_px, reach_px)
        if not differences:
            return {}
        votes = np.minimum(list(differences.values()), MAX_VOTE).sum(axis=0)
        _, _, best_px, _ = cv2.minMaxLoc(votes)
        slack_px = math.ceil(AGREEMENT_RADIUS * width_px)
        left, top = np.maximum(np.array(best_px) - slack_px, 0)
        right, bottom = np.array(best_px) + slack_px + 1
        offsets_px = {}
        for index, own in differences.items():
            if (found_px := find_match(own[top:bottom, left:right])) is not None:
                offsets_px[index] = found_px + np.array([left, top]) - reach_px
        return offsets_px

    def _locate_px(self) -> Floats:
        """Return the fruitlets' (N, 2) centers in the full image."""
        return self._camera.project_to_preview_px(self._centers_mm)

    def _reduce(self, frame: LiveFrame) -> Image:
        scale = frame.step / self._step
        height, width = frame.image.shape[:2]
        size = round(scale * width), round(scale * height)
        # Unlike resizing, this keeps pixel 0 in its place.
        return cv2.warpAffine(as_rgb(frame.image), scale * np.eye(2, 3), size)
