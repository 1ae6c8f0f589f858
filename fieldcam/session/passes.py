"""One pass around a cluster: when the aim is steady, where the camera is, and when a view is due.

Everything here is computed from analyzed previews and their times, which are in seconds on the
camera's clock. The same frames therefore give the same views on any machine.
"""

import math
from dataclasses import dataclass, field

import numpy as np

from fieldcam.types import Floats, TagPose
from fieldcam.types.aiming import (
    AIM_MM,
    OVAL_DEG,
    Coverage,
    Direction,
    ImageMotion,
    PreviewResult,
    compute_bearing,
)
from fieldcam.types.scans import MOVES, PASS_VIEWS, NextStep

ARC_VIEWS, STEP_DEG = 5, 18.0
"""The views of a straight arc of about 80°, and their spacing. Those of a loop are no closer."""
MIN_STEP_DEG = 10.0
"""A view that is nearer to an earlier one shows nothing new."""
STRAIGHTNESS = 0.92
"""A path is a straight arc while its ends are this fraction of its length apart."""
LOOP_DEG = 300.0
"""The length of a path from the front once around the full oval."""
RISE_WEIGHT = 1.5
"""A path that has reached some way up or down will reach about this much farther to the sides."""
VERTEX_DEG = 8.0
"""A path is measured in steps of this length, so that a tremor adds nothing to it."""
RETURN_DEG, MIN_LOOP_DEG = 15.0, 130.0
"""The camera has come back if it is this near to where it was at least this much path ago."""
AIM_S, MOVING_AIM_S = 0.25, 1.0
"""How long the aim must be steady if the camera is at rest, and if it or the leaves are moving."""
HIDDEN_S = 1.5
"""How long after the last reading of a tag its pass may start."""
STEADY_PAN, STEADY_RANGE_MM = 0.06, 30.0
"""How far a steady aim may wander, in image widths and in depth."""
RESTING_PARALLAX_PER_S = 0.012
"""In image widths. A trembling hand gives 0.002, and an arc at half speed about 0.02."""
CREEPING_PARALLAX_PER_S = 0.005
"""A slower move than that is steady enough for an aim, but above this it still adds up."""
BLURRING_PAN_PER_S = 0.4
"""In image widths. A view waits while the cluster crosses the image faster than this."""
LEFT_PAN, MOVED_PAN = 0.35, 0.15
"""The pans, in image widths, that take the center off a cluster, and that may reach a neighbor."""
TAG_WEIGHT = 0.6
"""The weight of the tag's direction against the image motion. A small tag's pose is noisy."""
CARD_SWING_DEG = 25.0
"""How far a card may turn in the wind before a camera that is at rest."""
FLIP_DEG = 10.0
"""A flat tag has two poses that look almost alike. The less likely must fit this much better."""
MIRROR = np.array([-1.0, -1.0, 1.0])
"""This turns the bearing of one of those poses into the other's."""
BACKWARD = np.array([0.0, 0.0, -1.0])
"""The direction from the cluster to the camera, in the camera's frame."""
STOP_DEG, STOP_S = 3.0, 0.7
"""A camera that covers less than this angle in this time has stopped."""
MAX_PAUSE_S = 1.8
"""A longer stop ends a pass, even if the camera has not come back."""
AWAY_S, UNREAD_S, MAX_LOOP_S = 0.5, 16.0, 25.0
"""How long the camera may point elsewhere, the tag may be unreadable, and a loop may take."""


@dataclass(slots=True)
class Aim:
    """Where the camera points, and how steadily."""

    seen: PreviewResult = field(default_factory=PreviewResult)
    time_s: float = -math.inf
    pan: Floats = field(default_factory=lambda: np.full(2, np.inf))
    """The (2,) shift of the image center since the previous preview, or infinity if unknown."""
    turn_deg: Floats = field(default_factory=lambda: np.zeros(3))
    """The scene's (3,) rotation vector since the previous preview, or zeros if it is unknown."""
    is_resting: bool = False
    """Whether the image motion shows that the camera is not circling, which takes some depth."""
    is_sharp: bool = False
    """Whether the cluster moves slowly enough for a photo."""
    tag: TagPose | None = None
    """The tag that it points at. One that becomes unreadable counts while the aim stays on it."""
    steady_since_s: float = math.inf
    _has_seen_depth: bool = False
    _read_s: float = -math.inf
    _drift: Floats = field(default_factory=lambda: np.zeros(2))
    _resting_since_s: float = math.inf
    _wander: Floats = field(default_factory=lambda: np.zeros(2))
    _range_mm: float | None = None

    def observe(self, seen: PreviewResult, time_s: float) -> None:
        """Advance to the next preview."""
        elapsed_s = time_s - self.time_s
        self.pan = _measure_pan(self.seen, seen)
        self.is_sharp = bool(np.hypot(*self.pan) < BLURRING_PAN_PER_S * elapsed_s)
        self._update_motion(seen, time_s, elapsed_s)
        self._update_tag(seen, time_s)
        self._update_steadiness(time_s, elapsed_s)
        self.seen = seen
        self.time_s = time_s

    def _update_motion(self, seen: PreviewResult, time_s: float, elapsed_s: float) -> None:
        """Judge by the parallax whether the camera is circling or at rest."""
        motion = seen.motion or ImageMotion()
        is_moving = motion.parallax > CREEPING_PARALLAX_PER_S * elapsed_s
        self.turn_deg = np.array(motion.turn_deg) if is_moving else np.zeros(3)
        self._has_seen_depth |= is_moving
        self.is_resting = self._has_seen_depth and seen.motion is not None and not is_moving
        if motion.parallax > RESTING_PARALLAX_PER_S * elapsed_s or self._resting_since_s > time_s:
            self._resting_since_s = time_s

    def _update_tag(self, seen: PreviewResult, time_s: float) -> None:
        """Take the tag that the camera points at, unless the last one is only briefly hidden."""
        self._drift = self._drift + self.pan
        is_hidden = self.tag is not None and seen.find_tag(self.tag.id) is None
        has_stayed = np.hypot(*self._drift) < STEADY_PAN and time_s - self._read_s < HIDDEN_S
        if not (is_hidden and has_stayed):
            self.tag = seen.aimed
            self._drift = np.zeros(2)
            self._read_s = time_s

    def _update_steadiness(self, time_s: float, elapsed_s: float) -> None:
        """Restart the steady time after a pan, a change of range, or a gap in the previews."""
        range_mm = None if self.tag is None else self.tag.range_mm
        self._wander = self._wander + self.pan
        self._range_mm = self._range_mm or range_mm
        has_changed_range = False
        if range_mm and self._range_mm:
            has_changed_range = abs(range_mm - self._range_mm) > STEADY_RANGE_MM
        has_jumped = elapsed_s > 2 * MOVING_AIM_S or np.hypot(*self._wander) > STEADY_PAN
        if has_jumped or has_changed_range:
            self.steady_since_s = time_s
            self._wander = np.zeros(2)
            self._range_mm = range_mm

    @property
    def steady_s(self) -> float:
        """How long the camera has pointed at the same place."""
        return self.time_s - self.steady_since_s

    @property
    def is_steady(self) -> bool:
        """Whether the operator has aimed for long enough to mean it."""
        resting_s = min(self.steady_s, self.time_s - self._resting_since_s)
        return resting_s >= AIM_S or self.steady_s >= MOVING_AIM_S


def _measure_pan(before: PreviewResult, after: PreviewResult) -> Floats:
    """Return the (2,) pan in image widths. Without texture, it is that of the tag."""
    if after.motion is not None:
        return np.array(after.motion.pan)
    tag = after.aimed
    earlier = None if tag is None else before.find_tag(tag.id)
    if tag is None or earlier is None:
        return np.full(2, np.inf)
    assert after.calibration is not None  # The tag has a pose.
    places_px = after.calibration.project(np.array([earlier.translation_mm, tag.translation_mm]))
    return np.asarray((places_px[1] - places_px[0]) / after.calibration.width_px)


def _make_rotation(vector_deg: Floats) -> Floats:
    """Return the (3, 3) matrix of a rotation vector. SciPy takes ten times as long for one."""
    if not (angle_deg := math.hypot(*vector_deg)):
        return np.eye(3)
    x, y, z = vector_deg / angle_deg
    cross = np.array([(0, -z, y), (z, 0, -x), (-y, x, 0)])
    angle_rad = math.radians(angle_deg)
    change = math.sin(angle_rad) * cross + (1 - math.cos(angle_rad)) * cross @ cross
    return np.asarray(np.eye(3) + change)


def _find_turn_deg(toward: Floats) -> Floats:
    """Return the shortest rotation vector that takes `BACKWARD` to a (3,) direction."""
    x, y, z = toward
    aside = max(math.hypot(x, y), 1e-12)
    return math.degrees(math.atan2(aside, -z)) * np.array([y, -x, 0.0]) / aside


class Compass:
    """The camera's direction from a cluster: the sum of its turns, which the tag keeps true."""

    def __init__(self, tag: TagPose | None) -> None:
        self._attitude = np.eye(3)
        """The rotation from the camera's present frame to its first."""
        self._anchors = () if tag is None else self._anchor(tag)
        """The rotation from the tag's frame to that first frame, for each of its two poses."""
        self._misfits_deg = np.array([0.0, FLIP_DEG])
        """How much each of them has disagreed with the turns so far."""

    def advance(self, aim: Aim, tag: TagPose | None) -> None:
        """Add the turn up to the next preview, and correct it with the tag if that was read."""
        self._attitude = self._attitude @ _make_rotation(-aim.turn_deg)
        if tag is None:
            return
        self._anchors = self._anchors or self._anchor(tag)
        bearing = compute_bearing(tag)
        # The first reading and this one each allow two poses, which gives (2, 2, 3) errors.
        errors_deg = np.zeros((2, 2, 3))
        for row, rotation in enumerate(self._anchors):
            for column, candidate in enumerate((bearing, MIRROR * bearing)):
                errors_deg[row, column] = _find_turn_deg(rotation @ candidate @ self._attitude)
        misses_deg = np.linalg.norm(errors_deg, axis=2)
        self._misfits_deg += misses_deg.min(axis=1)
        anchor = int(self._misfits_deg.argmin())
        as_read_deg, flipped_deg = misses_deg[anchor]
        pose = 1 if flipped_deg + FLIP_DEG < as_read_deg else 0
        miss_deg = misses_deg[anchor, pose]
        allowed_deg = CARD_SWING_DEG if aim.is_resting else 0.0
        if miss_deg > allowed_deg:
            weight = TAG_WEIGHT * (1 - allowed_deg / miss_deg)
            self._attitude = self._attitude @ _make_rotation(weight * errors_deg[anchor, pose])

    def _anchor(self, tag: TagPose) -> tuple[Floats, ...]:
        """Return the (3, 3) rotation from a tag's frame to the first frame, for both its poses."""
        # The turns leave out all pans, so the camera is taken to look straight at the tag.
        centering = _make_rotation(-_find_turn_deg(-np.array(tag.translation_mm)))
        pose = centering @ np.array(tag.rotation)
        flipped = np.outer(MIRROR, MIRROR) * pose
        return self._attitude @ pose, self._attitude @ flipped

    @property
    def direction_deg(self) -> Direction:
        """How far the camera has moved to the right and up."""
        x, y, z = self._attitude @ BACKWARD
        return math.degrees(math.atan2(x, -z)), math.degrees(math.atan2(-y, math.hypot(x, z)))


class Orbit:
    """The camera's position around one tag's cluster, which it follows even without the tag."""

    def __init__(self, tag_id: int, aim: Aim) -> None:
        self.tag_id = tag_id
        self.is_on_target = True
        """Whether the camera certainly points at this cluster."""
        self._tag = aim.seen.find_tag(tag_id)
        self.time_s = aim.time_s
        self._read_s = aim.time_s
        """When the tag was last read."""
        self._near_s = aim.time_s
        """When the camera last pointed near the cluster."""
        self._drift = np.zeros(2)
        """The pan since the tag was last read, or infinity if the tag was off center then."""
        self._pan = np.zeros(2)
        """The pan since the last photo."""
        self._has_rival = False
        """Whether the last tag that the camera was seen to point at is another one."""
        self.restart()

    def restart(self) -> None:
        """Forget the views, and measure directions from the camera's present one."""
        self._compass = Compass(self._tag)
        self.direction_deg: Direction = (0.0, 0.0)
        self.views_deg: list[Direction] = []
        self._mark_deg = self.direction_deg
        self._moved_s = self.time_s

    def note_photo(self) -> None:
        """Add a view. Its aim is the one that the operator means for this cluster."""
        self.views_deg.append(self.direction_deg)
        self._pan = np.zeros(2)

    def advance(self, aim: Aim) -> None:
        """Follow the camera to the next preview."""
        tag = aim.seen.find_tag(self.tag_id)
        self.time_s = aim.time_s
        self._compass.advance(aim, tag)
        self.direction_deg = self._compass.direction_deg
        self._tag = tag
        self._pan = self._pan + aim.pan
        if (aimed := aim.seen.aimed or tag) is not None:
            self._has_rival = aimed.id != self.tag_id
        if tag is None:
            self._drift = self._drift + aim.pan
        else:
            is_centered = aim.seen.measure_offset_mm(tag) < 1.25 * AIM_MM
            self._read_s = aim.time_s
            self._drift = np.full(2, 0.0 if is_centered else np.inf)
        drift = float(np.hypot(*self._drift))
        is_near = drift < LEFT_PAN
        may_mean_rival = self._has_rival and (self.has_panned or drift > MOVED_PAN)
        self.is_on_target = is_near and not may_mean_rival
        if is_near:
            self._near_s = aim.time_s
        if math.dist(self.direction_deg, self._mark_deg) >= STOP_DEG:
            self._mark_deg = self.direction_deg
            self._moved_s = aim.time_s

    @property
    def stopped_s(self) -> float:
        """How long the camera has stayed in one direction."""
        return self.time_s - self._moved_s

    @property
    def has_stopped(self) -> bool:
        """Whether the camera is no longer circling."""
        return self.stopped_s >= STOP_S

    @property
    def has_panned(self) -> bool:
        """Whether the aim has moved far enough since the last photo to be meant for a neighbor."""
        return bool(np.hypot(*self._pan) > MOVED_PAN)

    @property
    def has_left(self) -> bool:
        """Whether the camera has left the cluster, or cannot be known to be there."""
        return self.time_s - self._near_s > AWAY_S or self.time_s - self._read_s > UNREAD_S

    def describe(self, wanted_deg: Direction | None = None) -> Coverage:
        """Return the directions of the camera and of its views, for the screen."""
        return Coverage(self.direction_deg, tuple(self.views_deg), wanted_deg)


class Pass:
    """The choice of views along one movement of the hand, whose shape is not known in advance.

    A path that is still straight may be an arc, so it gets a view every `STEP_DEG`. Once it bends,
    the views that are left are spread over the rest of a loop as wide as the path has been.
    """

    def __init__(self, orbit: Orbit) -> None:
        orbit.restart()
        self.orbit = orbit
        self._vertices = [(orbit.direction_deg, 0.0)]
        """Directions along the path, each with the length of the path up to it."""
        self._length_deg = 0.0
        """The length of the path up to the camera."""
        self._viewed_deg = 0.0
        """The length of the path up to the last view."""
        self._reach_deg = 0.0
        self._begun_s = math.inf

    def advance(self) -> None:
        """Extend the path to the orbit's present direction."""
        here_deg = self.orbit.direction_deg
        vertex_deg, length_deg = self._vertices[-1]
        step_deg = math.dist(here_deg, vertex_deg)
        self._length_deg = length_deg + step_deg
        if step_deg >= VERTEX_DEG:
            self._vertices.append((here_deg, self._length_deg))
        right_deg, up_deg = here_deg
        self._reach_deg = max(self._reach_deg, math.hypot(right_deg, RISE_WEIGHT * up_deg))
        if math.hypot(*here_deg) >= MIN_STEP_DEG:
            self._begun_s = min(self._begun_s, self.orbit.time_s)

    def note_view(self) -> None:
        """Take note that the orbit has a new view."""
        self._viewed_deg = self._length_deg

    @property
    def views(self) -> int:
        """The number of saved views."""
        return len(self.orbit.views_deg)

    @property
    def is_complete(self) -> bool:
        """Whether it has all its views."""
        return self.views >= PASS_VIEWS

    @property
    def is_view_due(self) -> bool:
        """Whether the camera has reached the next view, or has ended up well away from all."""
        orbit = self.orbit
        if not self.views:
            return True
        if self.is_complete:
            return False
        gap_deg = min(math.dist(orbit.direction_deg, each) for each in orbit.views_deg)
        chord_deg = math.hypot(*orbit.direction_deg)
        is_straight = chord_deg >= STRAIGHTNESS * self._length_deg
        if is_straight and self.views < ARC_VIEWS:
            is_reached = self._length_deg >= STEP_DEG * self.views
            return gap_deg >= MIN_STEP_DEG and (is_reached or orbit.has_stopped)
        loop_deg = LOOP_DEG * min(self._reach_deg / OVAL_DEG[0], 1.0)
        # The last view comes half a step before the expected end, in case the loop is shorter.
        step_deg = (loop_deg - self._viewed_deg) / (PASS_VIEWS - self.views + 0.5)
        is_reached = self._length_deg >= self._viewed_deg + max(step_deg, STEP_DEG)
        if is_reached and gap_deg >= MIN_STEP_DEG:
            return True
        return self._is_over and gap_deg >= STEP_DEG

    @property
    def has_ended(self) -> bool:
        """Whether the pass ends without all its views. Until the movement begins, it waits."""
        is_waiting = self.is_view_due and self.orbit.is_on_target
        is_late = self.orbit.time_s - self._begun_s > MAX_LOOP_S
        return (self._is_over and not is_waiting) or is_late or self.orbit.has_left

    @property
    def _is_over(self) -> bool:
        """Whether the hand has stopped for good. A figure eight comes back without stopping."""
        if self._begun_s == math.inf or not self.orbit.has_stopped:
            return False
        has_come_back = any(
            math.dist(self.orbit.direction_deg, vertex_deg) < RETURN_DEG
            for vertex_deg, length_deg in self._vertices
            if self._length_deg - length_deg >= MIN_LOOP_DEG
        )
        # Half of a figure eight has come back too, but with no more views than an arc.
        is_closed = has_come_back and self.views > ARC_VIEWS
        is_leaving = not self.orbit.is_on_target
        return is_closed or is_leaving or self.orbit.stopped_s >= MAX_PAUSE_S


class Look:
    """The way to one more look. A scan counts it from the last view, but the hand has gone on."""

    def __init__(self, orbit: Orbit, step: NextStep, turn_deg: int) -> None:
        self.orbit = orbit
        self.asked = step, turn_deg
        last_deg = orbit.views_deg[-1] if orbit.views_deg else orbit.direction_deg
        right_deg, up_deg = np.add(last_deg, turn_deg * np.array(MOVES[step])).tolist()
        self.wanted_deg: Direction = right_deg, up_deg
        self._start_deg = orbit.direction_deg
        self._has_rested = orbit.has_stopped or not orbit.views_deg

    def advance(self) -> None:
        """Count the way from where the hand comes to rest, if it was still finishing its loop."""
        if self.orbit.has_stopped and not self._has_rested:
            self._start_deg = self.orbit.direction_deg
            self._has_rested = True

    @property
    def move(self) -> tuple[NextStep, int]:
        """The main direction of the way, and its length in degrees."""
        way_deg = np.subtract(self.wanted_deg, self._start_deg)
        step = max(MOVES, key=lambda each: float(way_deg @ MOVES[each]))
        rounded_deg = 5 * round(math.hypot(*way_deg) / 5)
        return step, max(rounded_deg, 5)

    @property
    def is_due(self) -> bool:
        """Whether the camera has got there, or has moved and stopped, as it must at a branch."""
        here_deg = self.orbit.direction_deg
        if math.dist(here_deg, self.wanted_deg) < MIN_STEP_DEG / 2:
            return True
        if self.orbit.has_stopped and math.dist(here_deg, self._start_deg) >= MIN_STEP_DEG:
            return True
        # The operator hears only the main direction, and so passes beside the wanted one.
        step, _ = self.move
        beyond_deg = np.subtract(here_deg, self.wanted_deg) @ MOVES[step]
        return bool(beyond_deg >= 0)
