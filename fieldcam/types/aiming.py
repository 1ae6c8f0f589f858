"""What a live preview shows about the aim, and what the operator should do about it."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Self

import numpy as np

from fieldcam.types import Calibration, EntryId, Floats, TagPose
from fieldcam.types.fruitlet_lists import FruitletList, NextStep

PREVIEW_INTERVAL_S = 0.125
"""The time between the previews of a walk."""
SUSPENDED_S = 5.0
"""How long a pass waits while it is unknown whether the camera points at its cluster."""
SUSPENDED_PREVIEWS = round(SUSPENDED_S / PREVIEW_INTERVAL_S)
"""The same wait, for code that has no frame times."""
GAP_S = 0.75
"""A hand can reach another cluster in this time, so only a certain match bridges a longer gap."""
AIM_MM = 80.0
"""A tag within this distance of the image's center line is being aimed at."""
OVAL_DEG = (55.0, 30.0)
"""How far a full loop reaches to each side, and up and down."""
MAP_MARGIN = 1.15
"""How far the map of directions extends, relative to a full oval."""
GAUGE_MARGIN = 0.4
"""How far the range gauge extends beyond each end of the working range, as a fraction of it."""
Direction = tuple[float, float]
"""How far the camera has moved around a cluster, in degrees to the right and up."""


class Guide(StrEnum):
    """What the next photo needs from the operator."""

    NOTHING = "nothing"
    """No photo is wanted now."""
    FIND_TAG = "find_tag"
    OTHER_TAG = "other_tag"
    """The camera points at another cluster, to which the walk is about to move."""
    FOREIGN_TAG = "foreign_tag"
    """The camera points at a tag that is not on the route."""
    CLOSER = "closer"
    FARTHER = "farther"
    MOVE = "move"
    """The scan needs one more look, from another angle."""
    HOLD = "hold"
    """The aim is good, and a pass starts once the camera is steady."""
    HOLD_FOR_VIEW = "hold_for_view"
    """The aim is good, and the scan's extra view is taken once the camera is steady."""
    CIRCLE = "circle"
    """A pass is under way."""
    SUSPENDED = "suspended"
    """A pass waits, because it is not known whether the camera still points at its cluster."""
    SAVING = "saving"
    """A pass waits, because its last photo is still not on the disk."""
    PRESS = "press"
    """The aim is good, but the photo will not be taken automatically."""

    @property
    def is_during_pass(self) -> bool:
        """Whether more views of a pass are to come."""
        return self in (Guide.CIRCLE, Guide.SUSPENDED, Guide.SAVING)


@dataclass(frozen=True, slots=True)
class ImageMotion:
    """How the scene moved between two previews, in image widths."""

    pan: tuple[float, float] = (0.0, 0.0)
    """The shift to the right and down of whatever is at the image center."""
    parallax: float = 0.0
    """The typical shift that no rotation of the camera explains."""
    turn_deg: tuple[float, float, float] = (0.0, 0.0, 0.0)
    """How the scene turned about whatever is at the image center, or zeros if that is unknown.

    It is a rotation vector in the camera's frame. Circling to the right turns the scene about +y.
    """
    is_certain: bool = True
    """Whether so much of the two images matches that they cannot show different places."""


def is_motion_lost(motion: ImageMotion | None, elapsed_s: float) -> bool:
    """Return whether nothing links a preview to the last, which was `elapsed_s` earlier."""
    return motion is None or (elapsed_s > GAP_S and not motion.is_certain)


@dataclass(frozen=True, slots=True)
class Relocalization:
    """A certain match of a preview with the last one before the image motion was lost."""

    previews_ago: int
    motion: ImageMotion


@dataclass(frozen=True, slots=True)
class RangeGauge:
    """The distance to the tag on a scale from 0 to 1."""

    position: float
    near: float
    far: float
    """With `near`, the ends of the working range on that scale."""
    label: str


@dataclass(frozen=True, slots=True)
class DirectionMap:
    """A pass as seen from behind the camera. Points are x, y from 0 to 1, from the top left."""

    camera: tuple[float, float]
    views: tuple[tuple[float, float], ...]
    wanted: tuple[float, float] | None
    oval: float = 1 / MAP_MARGIN
    """The width and height of a full loop, which is drawn in the center."""


@dataclass(frozen=True, slots=True)
class RingFruitlet:
    """A listed fruitlet as one view saw it, in that view's camera frame."""

    number: int
    center_mm: tuple[float, float, float]
    diameter_mm: float | None
    is_detected: bool
    """Whether this view shows it, and not only others."""


@dataclass(frozen=True, slots=True)
class RingSource:
    """The fruitlets of a list in its last view, from which their live rings start."""

    time_s: float
    """The time of that view's exposure, on the clock of the previews."""
    fruitlets: tuple[RingFruitlet, ...]

    @classmethod
    def from_list(cls, listed: FruitletList, times_s: Mapping[EntryId, float]) -> Self | None:
        """Return the source, or None if the list has no fruit or its last view no time."""
        if not listed.used or (view := listed.used[-1]) not in times_s:
            return None
        fruitlets = []
        for row in listed.fruitlets:
            is_detected = any(ref.view == view for ref in row.refs)
            # The other views predict its place, which is often wrong if few of them show it.
            is_located = is_detected or 2 * len(row.refs) >= len(listed.used)
            if is_located and row.place_mm is not None:
                fruitlets.append(
                    RingFruitlet(row.number, row.place_mm, row.diameter_mm, is_detected)
                )
        return cls(times_s[view], tuple(fruitlets)) if fruitlets else None


@dataclass(frozen=True, slots=True)
class LiveRing:
    """Where a listed fruitlet is in a live frame, in the pixels of the full, raw image."""

    number: int
    center_px: tuple[float, float]
    width_px: float
    diameter_mm: float | None


@dataclass(frozen=True, slots=True)
class PreviewResult:
    """The tags in a preview. Their image positions are in the pixels of the small image."""

    tags: tuple[TagPose, ...] = ()
    calibration: Calibration | None = None
    """The calibration of the full image, or None if the camera has none."""
    motion: ImageMotion | None = None
    """The motion since the previous preview, or None if the two have too little in common."""
    rings: tuple[LiveRing, ...] = ()
    """They are only for display."""
    relocalization: Relocalization | None = None

    @property
    def aimed(self) -> TagPose | None:
        """The tag that the camera points at, or None if there is none or it is in view twice."""
        nearest = self.central_tag
        if nearest is None or self.measure_offset_mm(nearest) > AIM_MM:
            return None
        return nearest if sum(tag.id == nearest.id for tag in self.tags) == 1 else None

    @property
    def central_tag(self) -> TagPose | None:
        """The tag with a pose that is nearest to the image's center line, however far that is."""
        posed = (tag for tag in self.tags if tag.translation_mm is not None)
        return min(posed, key=self.measure_offset_mm, default=None)

    def build_gauge(self) -> RangeGauge | None:
        """Return the range of the tag that is aimed at, or None if it is unknown."""
        tag = self.aimed
        if self.calibration is None or tag is None or tag.range_mm is None:
            return None
        working = self.calibration.working_range
        ends_mm = working.interpolate_mm(-GAUGE_MARGIN), working.interpolate_mm(1 + GAUGE_MARGIN)
        marks_mm = tag.range_mm, working.interpolate_mm(0), working.interpolate_mm(1)
        position, near, far = np.interp(marks_mm, ends_mm, (0, 1)).tolist()
        return RangeGauge(position, near, far, f"{tag.range_mm / 10:.0f} cm")

    def find_tag(self, tag_id: int) -> TagPose | None:
        """Return the most central tag with this ID and a pose, or None if there is none."""
        found = (tag for tag in self.tags if tag.id == tag_id and tag.rotation is not None)
        return min(found, key=self.measure_offset_mm, default=None)

    def measure_offset_mm(self, tag: TagPose) -> float:
        """Return a tag's distance from the image's center line, or infinity without a pose."""
        if (camera := self.calibration) is None or tag.translation_mm is None:
            return math.inf
        aside_px = camera.project(np.array(tag.translation_mm)) - np.array(camera.size_px) / 2
        return float(np.linalg.norm(aside_px)) / camera.px_per_mm(tag.translation_mm[2])


@dataclass(frozen=True, slots=True)
class Coverage:
    """Where the camera is and where it has taken views, measured from the start of its pass."""

    camera_deg: Direction
    views_deg: tuple[Direction, ...] = ()
    wanted_deg: Direction | None = None
    """Where the scan needs one more look."""

    def build_map(self) -> DirectionMap:
        """Place the directions on a map, which is shifted if the pass did not start in front."""
        all_deg = np.array([*self.views_deg, self.camera_deg, self.wanted_deg or self.camera_deg])
        half_deg = MAP_MARGIN * np.array(OVAL_DEG)
        center_deg = np.clip(0, all_deg.max(axis=0) - half_deg, all_deg.min(axis=0) + half_deg)
        offsets = np.clip((all_deg - center_deg) / half_deg, -0.999, 0.999).tolist()
        *views, camera, wanted = [((1 + right) / 2, (1 - up) / 2) for right, up in offsets]
        return DirectionMap(camera, tuple(views), wanted if self.wanted_deg else None)


@dataclass(frozen=True, slots=True)
class ScanAdvice:
    """What the live walk knows about a scan's next step, and the stored views do not show."""

    has_had_look: bool = False
    """Whether the scan gets no more views."""
    move: tuple[NextStep, int] | None = None
    """The way and the degrees to one more look from the camera, which has left the last view."""

    def apply(self, listed: FruitletList) -> FruitletList:
        """Return a list with the next step that the operator should hear."""
        if self.has_had_look:
            return listed.conclude()
        if self.move is None or not listed.next_step.is_move:
            return listed
        step, turn_deg = self.move
        return replace(listed, next_step=step, turn_deg=turn_deg)


@dataclass(frozen=True, slots=True)
class Cue:
    """What to show with one preview."""

    seen: PreviewResult
    guide: Guide = Guide.NOTHING
    coverage: Coverage | None = None
    """Known during a pass, and on the way to one more look."""


def measure_angle_deg(one: Floats, other: Floats) -> float:
    """Return the angle between two (3,) unit vectors."""
    return math.degrees(math.acos(min(max(float(one @ other), -1.0), 1.0)))


def compute_bearing(tag: TagPose) -> Floats:
    """Return the (3,) unit vector from a tag with a pose to the camera, in the tag's frame."""
    toward_mm = -np.array(tag.translation_mm) @ np.array(tag.rotation)
    return np.asarray(toward_mm / np.linalg.norm(toward_mm))
