"""The true sizes beside a rendered walk, which `python -m export record-walk` writes."""

import math
from pathlib import Path

import msgspec

from fieldcam.types.results import PointPx

SAME_FRUITLET_PX = 15.0
"""About half the width of a small fruitlet."""


class TrueFruitlet(msgspec.Struct, frozen=True):
    """A fruitlet of the tagged cluster during one pass."""

    id: int
    """The same on every day, and unrelated to the number that the app gives it."""
    diameter_mm: float
    centers_px: tuple[PointPx, ...]
    """Its center in the left image of each of the pass's frames."""


class TruePass(msgspec.Struct, frozen=True):
    """The frames that show one cluster."""

    tag_id: int
    first_frame: int
    fruitlets: tuple[TrueFruitlet, ...]


class TrueWalk(msgspec.Struct, frozen=True):
    """The passes of one video, in order."""

    frames_per_s: int
    passes: tuple[TruePass, ...]

    def find_pass(self, time_s: float) -> TruePass:
        """Return the pass that the frame at a time of the video belongs to."""
        frame = round(time_s * self.frames_per_s)
        return next(
            true_pass for true_pass in reversed(self.passes) if true_pass.first_frame <= frame
        )

    def find_fruitlet(self, time_s: float, center_px: PointPx) -> TrueFruitlet | None:
        """Return the fruitlet at a position of the left image at a time, or None if none is."""
        shown = self.find_pass(time_s)
        index = round(time_s * self.frames_per_s) - shown.first_frame
        misses_px = {
            fruitlet: math.dist(fruitlet.centers_px[index], center_px)
            for fruitlet in shown.fruitlets
        }
        nearest = min(misses_px, key=misses_px.__getitem__, default=None)
        return nearest if nearest and misses_px[nearest] < SAME_FRUITLET_PX else None


def load_truth(video: Path) -> TrueWalk:
    """Load the JSON file beside a rendered video."""
    return msgspec.json.decode(video.with_suffix(".json").read_bytes(), type=TrueWalk)
