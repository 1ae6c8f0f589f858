"""Following a list's fruitlets through the live frames, for display only.

The fruitlets of a cluster turn as one body, by the turn that `previews.py` finds between frames.
Only the body's shift is then unknown, and all fruitlets' templates vote on it. So a leaf cannot
drag one ring away, and a fruitlet that comes out from behind one is found again. The matches also
correct the turn, whose errors would add up.

A view's result arrives seconds after its frame, and catches up through the frames since.
"""

import math
from collections import deque
from collections.abc import Mapping
from typing import NamedTuple

import cv2
import numpy as np

from fieldcam.types import Floats, ImageU8
from fieldcam.types.aiming import ImageMotion, LiveRing, RingSource
from fieldcam.types.images import as_rgb
from fieldcam.types.results import TYPICAL_DIAMETER_MM
from fieldcam.vision.calibration.rectification import CalibratedCamera
from fieldcam.vision.templates import (
    FRUIT_PX,
    LOST_DIFFERENCE,
    Image,
    compare_template,
    cut_template,
    find_match,
)

HISTORY_FRAMES = 56
"""About six seconds of frames. A result that is older than these gets no rings."""
SEARCH_RADIUS, AGREEMENT_RADIUS = 1.0, 0.3
"""How far the body's shift is searched, and each fruitlet's own match from it, in fruit widths."""
TEMPLATE_MOMENTUM = 0.85
"""The weight of the earlier frames in a template."""
MAX_LONE_FRAMES = 6
"""One template alone may be on a leaf, so after this many frames, a second must agree with it."""
MAX_UNMATCHED_FRAMES = 16
"""A fruitlet that no template has found for longer loses its ring until it is found again."""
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
        new_frames = [frame]
        # A view that found no fruit has not changed the list, and has no templates to offer.
        is_empty = source is not None and not any(fruit.is_detected for fruit in source.fruitlets)
        if source != self._source and not is_empty:
            self._source = source
            self._body = None
            times_s = [earlier.time_s for earlier in self._frames]
            if source is not None and camera is not None and source.time_s in times_s:
                first, *new_frames = list(self._frames)[times_s.index(source.time_s) :]
                self._body = _Body(source, first, camera)
        if self._body is None:
            return ()
        for new_frame in new_frames:
            self._body.advance(new_frame)
        return self._body.list_rings()


class _Body:
    """The fruitlets of one list, as a rigid body that moves through the frames."""

    def __init__(self, source: RingSource, frame: LiveFrame, camera: CalibratedCamera) -> None:
        self._fruitlets = source.fruitlets
        self._camera = camera
        self._centers_mm = np.array([fruitlet.center_mm for fruitlet in self._fruitlets])
        px_per_mm = camera.calibration.px_per_mm(float(self._centers_mm[:, 2].mean()))
        sizes_mm = [fruitlet.diameter_mm or TYPICAL_DIAMETER_MM for fruitlet in self._fruitlets]
        self._widths_px = px_per_mm * np.array(sizes_mm)
        # Templates are matched in frames that are smaller than the full image by this factor.
        self._step = frame.step * max(int(np.median(self._widths_px) / frame.step / FRUIT_PX), 1)
        self._shift_px = np.zeros(2)
        """How far the body has moved in the full image, apart from its turn."""
        self._velocity_px = np.zeros(2)
        self._lone_frames = 0
        self._unmatched_frames = np.zeros(len(self._fruitlets), int)
        self._is_found = True
        image = self._reduce(frame)
        self._templates = {
            index: cut_template(image, center_px, self._widths_px[index] / self._step)
            for index, center_px in enumerate(self._locate_px() / self._step)
            if self._fruitlets[index].is_detected
        }

    def list_rings(self) -> tuple[LiveRing, ...]:
        if not self._is_found:
            return ()
        rings = []
        for index, (x, y) in enumerate(self._locate_px().tolist()):
            if self._unmatched_frames[index] <= MAX_UNMATCHED_FRAMES:
                fruitlet = self._fruitlets[index]
                width_px = float(self._widths_px[index])
                rings.append(LiveRing(fruitlet.number, (x, y), width_px, fruitlet.diameter_mm))
        return tuple(rings)

    def advance(self, frame: LiveFrame) -> None:
        """Turn the body, find its shift, and update the templates of the fruitlets that agree."""
        if frame.motion is not None:
            self._turn(np.radians(frame.motion.turn_deg), self._centers_mm.mean(axis=0))
        image = self._reduce(frame)
        expected_px = (self._locate_px() + self._velocity_px) / self._step
        offsets_px = self._match(image, expected_px)
        is_alone = len(offsets_px) < min(len(self._templates), 2)
        self._lone_frames = self._lone_frames + 1 if is_alone else 0
        self._is_found = bool(offsets_px) and self._lone_frames <= MAX_LONE_FRAMES
        self._unmatched_frames += 1
        if self._is_found:
            self._unmatched_frames[list(offsets_px)] = 0
            self._correct_shape(offsets_px)
            self._velocity_px += self._step * np.mean(list(offsets_px.values()), axis=0)
            for index, offset_px in offsets_px.items():
                width_px = self._widths_px[index] / self._step
                seen = cut_template(image, expected_px[index] + offset_px, width_px)
                self._templates[index] = cv2.addWeighted(
                    self._templates[index], TEMPLATE_MOMENTUM, seen, 1 - TEMPLATE_MOMENTUM, 0
                )
        elif frame.motion is not None:
            self._velocity_px = np.array(frame.motion.pan) * self._camera.calibration.width_px
        self._shift_px += self._velocity_px

    def _turn(self, vector_rad: Floats, pivot_mm: Floats) -> None:
        rotation, _ = cv2.Rodrigues(vector_rad)
        self._centers_mm = (self._centers_mm - pivot_mm) @ rotation.T + pivot_mm

    def _correct_shape(self, offsets_px: Mapping[int, Floats]) -> None:
        """Explain how the matches' offsets differ: by a small turn, and the rest by some sway.

        The turn is a ridge regression, so that two or three matches cannot spin the body.
        """
        indices = list(offsets_px)
        residuals_px = self._step * np.array(list(offsets_px.values()))
        residuals_px -= residuals_px.mean(axis=0)
        pivot_mm = self._centers_mm[indices].mean(axis=0)
        px_per_mm = self._camera.calibration.px_per_mm(float(pivot_mm[2]))
        levers_px = px_per_mm * (self._centers_mm[indices] - pivot_mm)
        # These are the shifts in x and y for a turn of one radian about each axis.
        jacobian = np.vstack([[(0, z, -y), (-z, 0, x)] for x, y, z in levers_px])
        ridge = (MATCH_SD * np.median(self._widths_px) / math.radians(TURN_SD_DEG)) ** 2
        normal = jacobian.T @ jacobian + ridge * np.eye(3)
        turn_rad = np.linalg.solve(normal, jacobian.T @ residuals_px.ravel())
        self._turn(turn_rad, pivot_mm)
        residuals_px -= (jacobian @ turn_rad).reshape(-1, 2)
        self._centers_mm[indices, :2] += SWAY_GAIN * residuals_px / px_per_mm

    def _match(self, image: Image, expected_px: Floats) -> dict[int, Floats]:
        """Return the offset from its expected place of each fruitlet that is at the best shift."""
        width_px = float(np.median(self._widths_px)) / self._step
        reach_px = math.ceil(SEARCH_RADIUS * width_px)
        differences = {}
        for index, template in self._templates.items():
            center_px = expected_px[index]
            if (center_px >= 0).all() and (center_px < image.shape[1::-1]).all():
                differences[index] = compare_template(image, template, center_px, reach_px)
        if not differences:
            return {}
        votes = np.minimum(list(differences.values()), MAX_VOTE).sum(axis=0)
        _, _, best_px, _ = cv2.minMaxLoc(votes)
        slack_px = max(round(AGREEMENT_RADIUS * width_px), 1)
        left, top = np.maximum(np.array(best_px) - slack_px, 0)
        right, bottom = np.array(best_px) + slack_px + 1
        offsets_px = {}
        for index, own in differences.items():
            if (found_px := find_match(own[top:bottom, left:right])) is not None:
                offsets_px[index] = found_px + np.array([left, top]) - reach_px
        return offsets_px

    def _locate_px(self) -> Floats:
        """Return the fruitlets' (N, 2) centers in the full image."""
        return self._camera.project_to_preview_px(self._centers_mm) + self._shift_px

    def _reduce(self, frame: LiveFrame) -> Image:
        stride = self._step // frame.step
        return np.ascontiguousarray(as_rgb(frame.image[::stride, ::stride]))
