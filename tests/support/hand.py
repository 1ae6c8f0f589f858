"""A scripted hand, which yields the analyzed previews of aiming, swinging and walking on."""

from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np

from fieldcam.session.passes import DEG_PER_PARALLAX
from fieldcam.types import TagPose
from fieldcam.types.aiming import ImageMotion, PreviewResult
from support.factories.cues import IN_RANGE_MM, tag
from support.factories.results import CAMERA

FRAME_S = 0.125
Frames = Iterator[tuple[PreviewResult, float]]
"""Previews with their times in seconds."""


@dataclass
class Hand:
    """A camera in a hand. Its fields may be changed between any two frames."""

    at: int | None = None
    """The cluster that it points at."""
    yaw_deg: float = -40.0
    range_mm: float = IN_RANGE_MM
    is_tag_readable: bool = True
    neighbor: TagPose | None = None
    tremor: float = 0.0
    """The standard deviation of the aim, in image widths."""
    tag_noise_deg: float = 0.0
    wind: float = 0.0
    """The parallax per frame of moving leaves."""
    depth: float = 1.0
    """The parallax of a swing, relative to typical foliage."""
    time_s: float = 0.0
    _aim: np.ndarray = field(default_factory=lambda: np.zeros(2))
    _rng: np.random.Generator = field(default_factory=lambda: np.random.default_rng(0))

    def hold(self, seconds: float) -> Frames:
        return self.swing(0.0, seconds)

    def swing(self, degrees: float, seconds: float) -> Frames:
        frames = round(seconds / FRAME_S)
        for _ in range(frames):
            self.yaw_deg += degrees / frames
            before, self._aim = self._aim, self._rng.normal(0, self.tremor, 2)
            x, y = (self._aim - before).tolist()
            parallax = self.depth * abs(degrees) / frames / DEG_PER_PARALLAX
            yield self._look(ImageMotion((x, y), parallax + self.wind))

    def walk_to(self, tag_id: int | None, pan: float = 1.0, seconds: float = 0.5) -> Frames:
        """Pan by this many image widths to another cluster, or to none."""
        self.at, self.neighbor, frames = None, None, round(seconds / FRAME_S)
        for index in range(frames):
            if index == frames - 1:
                self.at, self.yaw_deg, self.is_tag_readable = tag_id, -40.0, True
            yield self._look(ImageMotion((pan / frames, 0.0), 0.01))

    def _look(self, motion: ImageMotion) -> tuple[PreviewResult, float]:
        self.time_s += FRAME_S
        tags = [self.neighbor] if self.neighbor else []
        if self.at is not None and self.is_tag_readable:
            yaw_deg = self.yaw_deg + self._rng.normal(0, self.tag_noise_deg)
            tags.append(tag(self.at, self.range_mm, yaw_deg))
        return PreviewResult(tuple(tags), CAMERA, motion), self.time_s
