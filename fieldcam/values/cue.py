"""What tells the operator that the camera is aimed right; pure."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from math import dist

from fieldcam.values import FARTHEST_MM, NEAREST_MM, TagPose

MAX_MOVED_MM = 8.0
"""The limit between two previews half a second apart. The flash freezes much faster motion."""


class Zone(StrEnum):
    """The tag's distance relative to the working range."""

    NEAR = "near"
    GOOD = "good"
    FAR = "far"


@dataclass(frozen=True, slots=True)
class Cue:
    """Aiming feedback from one preview frame."""

    expected_tag: int | None
    """The current cluster's tag, or None if a new tag is to be learned."""
    visible_tags: tuple[int, ...] = ()
    """All tags in view."""
    position_mm: tuple[float, float, float] | None = None
    """The expected tag's center in the camera frame. None unless it is visible exactly once."""
    moved_mm: float | None = None
    """The movement since the previous preview. None if either lacks the tag or its range."""
    flash_ready: bool = False
    problem: str = ""
    """The reason why tags could not be detected, or empty."""

    @property
    def range_mm(self) -> float | None:
        """The distance to the expected tag, or None if it is unknown."""
        return None if self.position_mm is None else self.position_mm[2]

    @property
    def in_view(self) -> bool:
        """Whether the expected tag is visible once or, if none is expected, any single tag."""
        return (
            len(self.visible_tags) == 1
            if self.expected_tag is None
            else self.visible_tags.count(self.expected_tag) == 1
        )

    @property
    def zone(self) -> Zone | None:
        """The expected tag's distance zone, or None if its range is unknown."""
        if self.range_mm is None:
            return None
        if self.range_mm < NEAREST_MM:
            return Zone.NEAR
        return Zone.FAR if self.range_mm > FARTHEST_MM else Zone.GOOD

    @property
    def still(self) -> bool | None:
        """Whether the camera is steady, or None if the movement is unknown."""
        return None if self.moved_mm is None else self.moved_mm <= MAX_MOVED_MM

    @property
    def ready(self) -> bool:
        """Whether the tag is in range, the camera is steady and the flash is ready."""
        return self.zone is Zone.GOOD and self.still is True and self.flash_ready


def compute_cue(
    due: int | None, tags: Sequence[TagPose], before: Cue | None, flash_ready: bool
) -> Cue:
    """Compute the aiming cue from the visible tags and the previous cue, `before`."""
    poses = [tag for tag in tags if due in (None, tag.id)]
    position_mm = poses[0].translation_mm if len(poses) == 1 else None
    last_mm = before.position_mm if before is not None and before.expected_tag == due else None
    moved_mm = None if last_mm is None or position_mm is None else dist(last_mm, position_mm)
    return Cue(due, tuple(sorted(tag.id for tag in tags)), position_mm, moved_mm, flash_ready)
