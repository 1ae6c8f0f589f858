"""A scripted hand, which yields the analyzed previews of aiming, circling and walking on."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field

import cv2
import numpy as np

from export.simulator.passes import follow_path_deg
from fieldcam.camera.autocapture.orbit import MAX_PAUSE_S
from fieldcam.types import Floats, TagPose
from fieldcam.types.aiming import ImageMotion, PreviewResult
from support.factories.cues import BELOW_MM, IN_RANGE_MM, tag, turn_scene
from support.factories.results import CAMERA

FRAME_S = 0.125
DEG_PER_PARALLAX = 450.0
"""The turn per image width of parallax in typical foliage."""
Frames = Iterator[tuple[PreviewResult, float]]
"""Previews with their times in seconds."""


@dataclass
class Hand:
    """A camera in a hand. Its fields may be changed between any two frames."""

    at: int | None = None
    """The cluster that it points at."""
    yaw_deg: float = -40.0
    rise_deg: float = 0.0
    range_mm: float = IN_RANGE_MM
    is_tag_readable: bool = True
    neighbor: TagPose | None = None
    tremor: float = 0.0
    """The standard deviation of the aim, in image widths."""
    tag_noise_deg: float = 0.0
    card_deg: float = 0.0
    """How far the card swings to each side, about once a second."""
    flip_rate: float = 0.0
    """The fraction of the frames in which the tag has its mirror pose."""
    turn_noise: float = 0.0
    """The relative error of each turn in the image motion. Rendered frames give about 0.1."""
    wind: float = 0.0
    """The parallax per frame of moving leaves."""
    depth: float = 1.0
    """The parallax of a swing, relative to typical foliage."""
    time_s: float = 0.0
    _aim: np.ndarray = field(default_factory=lambda: np.zeros(2))
    _rng: np.random.Generator = field(default_factory=lambda: np.random.default_rng(0))
    _flow_rng: np.random.Generator = field(default_factory=lambda: np.random.default_rng(1))

    def hold(self, seconds: float) -> Frames:
        return self.swing(0.0, seconds)

    def stay(self) -> Frames:
        """Hold for long enough to end any pass, in few frames."""
        for _ in range(4):
            self.time_s += MAX_PAUSE_S / 3 - FRAME_S
            yield self._step(0.0, 0.0)

    def swing(self, degrees: float, seconds: float, rise_deg: float = 0.0) -> Frames:
        """Move in a straight line, to the right and up."""
        frames = round(seconds / FRAME_S)
        for _ in range(frames):
            yield self._step(degrees / frames, rise_deg / frames)

    def trace(self, path_deg: Floats, seconds: float) -> Frames:
        """Move along an (N, 2) path, shifted so that it begins where the hand is."""
        fractions = np.linspace(0, 1, round(seconds / FRAME_S) + 1)
        places_deg = [follow_path_deg(path_deg, each) for each in fractions]
        for right_deg, up_deg in np.diff(places_deg, axis=0).tolist():
            yield self._step(right_deg, up_deg)

    def _step(self, right_deg: float, up_deg: float) -> tuple[PreviewResult, float]:
        before = turn_scene(self.yaw_deg, self.rise_deg)
        self.yaw_deg += right_deg
        self.rise_deg += up_deg
        turn = turn_scene(self.yaw_deg, self.rise_deg) @ before.T
        turn_deg = np.degrees(cv2.Rodrigues(turn)[0].ravel())
        step_deg = math.hypot(right_deg, up_deg)
        error_deg = self.turn_noise * step_deg + DEG_PER_PARALLAX * self.wind
        turn_deg[:2] += self._flow_rng.normal(0, error_deg, 2)
        aim, self._aim = self._aim, self._rng.normal(0, self.tremor, 2)
        x, y = (self._aim - aim).tolist()
        parallax = self.depth * step_deg / DEG_PER_PARALLAX + self.wind
        return self._look(ImageMotion((x, y), parallax, tuple(turn_deg.tolist())))

    def walk_to(self, tag_id: int | None, pan: float = 1.0, seconds: float = 0.5) -> Frames:
        """Pan by this many image widths to another cluster, or to none."""
        self.at, self.neighbor, frames = None, None, round(seconds / FRAME_S)
        for index in range(frames):
            if index == frames - 1:
                self.at, self.yaw_deg, self.is_tag_readable = tag_id, -40.0, True
                self.rise_deg = 0.0
            yield self._look(ImageMotion((pan / frames, 0.0), 0.01))

    def _look(self, motion: ImageMotion) -> tuple[PreviewResult, float]:
        self.time_s += FRAME_S
        tags = [self.neighbor] if self.neighbor else []
        if self.at is not None and self.is_tag_readable:
            yaw_deg = self.yaw_deg + self._rng.normal(0, self.tag_noise_deg)
            yaw_deg += self.card_deg * math.sin(7 * self.time_s)
            rise_deg = self.rise_deg
            if self._flow_rng.random() < self.flip_rate:
                # The pose is mirrored about the line of sight, and the tag is below the center.
                yaw_deg = -yaw_deg
                rise_deg = -rise_deg - 2 * math.degrees(math.atan(BELOW_MM / self.range_mm))
            tags.append(tag(self.at, self.range_mm, yaw_deg, rise_deg=rise_deg))
        return PreviewResult(tuple(tags), CAMERA, motion), self.time_s


def cover(move: Frames) -> Frames:
    """Yield the previews of a move with a leaf before the lens."""
    for _, time_s in move:
        yield PreviewResult((), CAMERA), time_s


def stall(move: Frames) -> Frames:
    """Yield only the last preview of a move, which has nothing in common with the one before it."""
    *_, (seen, time_s) = move
    yield PreviewResult(seen.tags, CAMERA), time_s
