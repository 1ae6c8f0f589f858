"""The demo's loops as an image source for the emulated rig."""

from collections.abc import Callable
from time import monotonic

import cv2
import numpy as np

from export.simulator.passes import AIM_S, PAN_S, PASS_S
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.ui.demo.truth import load_truth

from .scenes import Image, mosaic


class Loops:
    """An image source that aims at a cluster, and circles it once the first photo is taken."""

    def __init__(self) -> None:
        self.calibration = CALIBRATION.read_bytes()
        self.count_flashes: Callable[[], int] = lambda: 0
        """How often the rig has fired. A preview uses no flash, so each one is a photo."""
        self._walk = load_truth(VISITS[0].video)
        self._index = -1
        self.advance()

    def __call__(self, ordinal: int) -> tuple[Image, Image]:
        if self.count_flashes() == self._flashes_before:
            self._aimed_s = monotonic()
        frames = self._frames
        frame = int((monotonic() - self._aimed_s) * self._walk.frames_per_s)
        return frames[min(frame, len(frames) - 1)]

    def advance(self) -> int:
        """Aim at the next cluster, wrapping around, and return its tag."""
        self._index = (self._index + 1) % len(self._walk.passes)
        loop = self._walk.passes[self._index]
        aimed, end = (round(time_s * self._walk.frames_per_s) for time_s in (PAN_S + AIM_S, PASS_S))
        reader = cv2.VideoCapture(str(VISITS[0].video))
        reader.set(cv2.CAP_PROP_POS_FRAMES, loop.first_frame + aimed)
        halves = (np.hsplit(reader.read()[1][..., ::-1], 2) for _ in range(aimed, end))
        frames = [(mosaic(left), mosaic(right)) for left, right in halves]
        reader.release()
        self._flashes_before, self._aimed_s = self.count_flashes(), monotonic()
        self._frames = frames
        return loop.tag_id
