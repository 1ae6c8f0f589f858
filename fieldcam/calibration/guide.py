"""Tells whoever holds the board what to do next, picture by picture.

The camera is not known yet, so distances and tilts are those of a usual lens: near
enough to say nearer or farther.
"""

from dataclasses import dataclass

import numpy as np

from fieldcam.calibration.boards import BoardView
from fieldcam.calibration.coverage import Coverage, PosedView, compute_coverage
from fieldcam.calibration.poses import estimate_rough_pose

ENOUGH_VIEWS = 20
MIN_MOVE_FRACTION = 0.04
"""The corner movement that makes a view new, as a fraction of the image width."""


@dataclass(frozen=True, slots=True)
class Advice:
    """Whether to keep a view, with a message for the operator."""

    keep: bool
    text: str


class Guide:
    """A collector of views that tells the operator how to hold the board next."""

    def __init__(self, size_px: tuple[int, int], enough: int = ENOUGH_VIEWS) -> None:
        """Require at least `enough` views, even if fewer give full coverage."""
        self._size_px, self._enough = size_px, enough
        self._seen: list[PosedView] = []

    @property
    def kept(self) -> int:
        """The number of views kept."""
        return len(self._seen)

    @property
    def coverage(self) -> Coverage:
        """The coverage of the views so far."""
        return compute_coverage(self._seen, self._size_px)

    @property
    def done(self) -> bool:
        """Whether there are enough views and their coverage is complete."""
        return self.kept >= self._enough and not self.coverage.missing_hints

    def consider(self, view: BoardView) -> Advice:
        """Keep a view if it adds information, and return advice for the next one."""
        pose = estimate_rough_pose(view.board_mm, view.left_px, self._size_px)
        if pose is None:
            return Advice(False, f"Cannot estimate the board's pose. {self.instruction}")
        seen = PosedView(view.left_px, view.right_px, pose)
        after = compute_coverage([*self._seen, seen], self._size_px)
        adds = len(after.missing_hints) < len(self.coverage.missing_hints)
        if self._is_duplicate(seen) or not (adds or self.kept < self._enough):
            return Advice(False, f"This view adds nothing new. {self.instruction}")
        self._seen.append(seen)
        return Advice(True, f"View {self.kept} kept. {self.instruction}")

    @property
    def instruction(self) -> str:
        """The instruction for how to hold the board next."""
        if self.done:
            return "There are enough views."
        parts = self.coverage.next_hints
        if not parts:
            return f"Vary the board's pose. Views still needed: {self._enough - self.kept}."
        return f"Hold the board {', '.join(parts)}."

    def _is_duplicate(self, seen: PosedView) -> bool:
        """Return whether a view nearly duplicates one that was kept."""
        far_px = MIN_MOVE_FRACTION * self._size_px[0]
        return any(_moved_px(seen, other) < far_px for other in self._seen)


def _moved_px(seen: PosedView, other: PosedView) -> float:
    """Return the mean movement of the corners, or of their bounding box if the sets differ."""
    if seen.left_px.shape == other.left_px.shape:
        return float(np.linalg.norm(seen.left_px - other.left_px, axis=1).mean())
    outlines = (
        [corners.min(axis=0), corners.max(axis=0)] for corners in (seen.left_px, other.left_px)
    )
    ours, theirs = (np.asarray(outline) for outline in outlines)
    return float(np.linalg.norm(ours - theirs, axis=1).mean())
