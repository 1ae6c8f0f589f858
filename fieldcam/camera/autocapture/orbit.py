"""One pass around a cluster: when the aim is steady, where the camera is, and when a view is due.

Everything here is computed from analyzed previews and their times, which are in seconds on the
camera's clock. The same frames therefore give the same views on any machine.
"""

import math
from dataclasses import dataclass, field, replace
from itertools import combinations

import numpy as np

from fieldcam.types import Floats, TagPose
from fieldcam.types.aiming import (
    AIM_MM,
    OVAL_DEG,
    SUSPENDED_S,
    Coverage,
    Direction,
    ImageMotion,
    PreviewResult,
    compute_bearing,
    is_motion_lost,
)
from fieldcam.types.fruitlet_lists import MOVES, PASS_VIEWS, NextStep

ARC_VIEWS, STEP_DEG = 5, 18.0
"""The views of a straight arc of about 80°, and their spacing. Those of a loop are no closer."""
COMPLETE_DEG = 50.0
"""Views this far apart complete a pass. An arc of 80° has them even if it loses its last view."""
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
CIRCLING_PARALLAX_PER_S = 0.08
"""Rendered wind gives up to 0.05, so more than this shows that the camera itself is moving."""
MAX_UNREAD_CIRCLING_S = 1.0
"""A view is due after circling this long without the tag, whose direction may then be lost.

Leaves in the wind do not fit one motion, which makes the turn between two previews too small.
"""
BLURRING_PAN_PER_S = 0.4
"""In image widths. A view waits while the cluster crosses the image faster than this."""
LEFT_PAN, MOVED_PAN = 0.35, 0.15
"""The pans, in image widths, that take the center off a cluster, and that may reach a neighbor."""
BLIND_PAN = 1.0
"""The pan that ends a suspended pass. A smaller one may be that of a leaf before the lens."""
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
"""A longer stop ends a complete pass. An incomplete one waits for the movement to go on."""
AWAY_S, UNREAD_S, MAX_LOOP_S = 0.5, 16.0, 25.0
"""How long the camera may point elsewhere, the tag may be unreadable, and a loop may take."""


@dataclass(slots=True)
class Aim:
    """Where the camera points, and how steadily."""

    seen: PreviewResult = field(default_factory=PreviewResult)
    time_s: float = -math.inf
    """The time of the last preview, or minus infinity before the first."""
    pan: Floats = field(default_factory=lambda: np.full(2, np.inf))
    """The (2,) shift of the image center since the previous preview, or infinity if unknown."""
    turn_deg: Floats = field(default_factory=lambda: np.zeros(3))
    """The scene's (3,) rotation vector since the previous preview, or zeros if it is unknown."""
    is_resting: bool = False
    """Whether the image motion shows that the camera is not circling, which takes some depth."""
    circled_s: float = 0.0
    """The time since the previous preview if the camera has clearly circled, or else 0."""
    is_sharp: bool = False
    """Whether the cluster moves slowly enough for a photo."""
    tag: TagPose | None = None
    """The tag that it points at. One that becomes unreadable counts while the aim stays on it."""
    steady_since_s: float = math.inf
    """When the aim last moved, or infinity before the first preview."""
    _has_seen_depth: bool = False
    """Whether any preview has shown parallax. Until then, its absence proves no rest."""
    _read_s: float = -math.inf
    """When `tag` was last taken from a preview, or minus infinity before the first."""
    _drift: Floats = field(default_factory=lambda: np.zeros(2))
    """The pan since then."""
    _resting_since_s: float = math.inf
    """When the parallax last showed movement, or infinity before the first preview."""
    _wander: Floats = field(default_factory=lambda: np.zeros(2))
    """The pan since `steady_since_s`."""
    _range_mm: float | None = None
    """The tag's first known distance since `steady_since_s`."""

    def observe(self, seen: PreviewResult, time_s: float) -> None:
        """Update the pan, sharpness, motion, tag and steadiness from a preview at `time_s`."""
        elapsed_s = time_s - self.time_s
        if is_motion_lost(seen.motion, elapsed_s):
            seen = replace(seen, motion=None)
        self.pan = _measure_pan(self.seen, seen)
        self.is_sharp = bool(np.hypot(*self.pan) < BLURRING_PAN_PER_S * elapsed_s)
        self._update_motion(seen, time_s, elapsed_s)
        self._update_tag(seen, time_s)
        self._update_steadiness(time_s, elapsed_s)
        self.seen = seen
        self.time_s = time_s

    def _update_motion(self, seen: PreviewResult, time_s: float, elapsed_s: float) -> None:
        """Judge by the parallax whether the camera is circling or at rest.

        Parallax is the image shift that only a change of the camera's position explains. Its limits
        are rates, so they are scaled by `elapsed_s`, the time since the previous preview.
        """
        motion = seen.motion or ImageMotion()
        is_moving = motion.parallax > CREEPING_PARALLAX_PER_S * elapsed_s
        self.turn_deg = np.array(motion.turn_deg) if is_moving else np.zeros(3)
        is_circling = motion.parallax > CIRCLING_PARALLAX_PER_S * elapsed_s
        self.circled_s = elapsed_s if is_circling else 0.0
        self._has_seen_depth |= is_moving
        self.is_resting = self._has_seen_depth and seen.motion is not None and not is_moving
        is_too_fast_for_aim = motion.parallax > RESTING_PARALLAX_PER_S * elapsed_s
        is_rest_untimed = self._resting_since_s > time_s  # It is infinity at the first preview.
        if is_too_fast_for_aim or is_rest_untimed:
            self._resting_since_s = time_s

    def _update_tag(self, seen: PreviewResult, time_s: float) -> None:
        """Set `tag` to the tag that the camera points at in a preview, which may be None.

        If the last tag has become unreadable, keep it for up to `HIDDEN_S` while the aim stays put.
        """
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
        has_gap = elapsed_s > 2 * MOVING_AIM_S
        has_panned = np.hypot(*self._wander) > STEADY_PAN
        if has_gap or has_panned or has_changed_range:
            self.steady_since_s = time_s
            self._wander = np.zeros(2)
            self._range_mm = range_mm

    @property
    def steady_s(self) -> float:
        """How long the camera has pointed at the same place."""
        return self.time_s - self.steady_since_s

    @property
    def is_steady(self) -> bool:
        """Whether the camera has pointed at one place for long enough to be aimed on purpose.

        That takes `AIM_S` if the camera is also at rest, or the longer `MOVING_AIM_S` if it or the
        leaves are moving.
        """
        resting_s = min(self.steady_s, self.time_s - self._resting_since_s)
        return resting_s >= AIM_S or self.steady_s >= MOVING_AIM_S


def _measure_pan(before: PreviewResult, after: PreviewResult) -> Floats:
    """Return the (2,) shift of the scene between two previews, in image widths.

    If the image motion is unknown, as without texture, use the shift of the tag that is aimed at.
    If that tag is not in both previews either, return infinity, which exceeds every limit on a pan.
    """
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
    # This is Rodrigues' formula, with the cross-product matrix of the unit axis.
    x, y, z = vector_deg / angle_deg
    cross = np.array([(0, -z, y), (z, 0, -x), (-y, x, 0)])
    angle_rad = math.radians(angle_deg)
    change = math.sin(angle_rad) * cross + (1 - math.cos(angle_rad)) * cross @ cross
    return np.asarray(np.eye(3) + change)


def _find_turn_deg(toward: Floats) -> Floats:
    """Return the shortest rotation vector that takes `BACKWARD` to a (3,) direction."""
    x, y, z = toward
    aside = max(math.hypot(x, y), 1e-12)  # This avoids 0 / 0 for a direction along the z axis.
    return np.asarray(math.degrees(math.atan2(aside, -z)) * np.array([y, -x, 0.0]) / aside)


class OrientationFilter:
    """An estimate of the camera's direction from a cluster, from image motion and tag poses."""

    def __init__(self, tag: TagPose | None) -> None:
        """Start at the camera's present direction. `tag` is None if it is unreadable now."""
        self._attitude = np.eye(3)
        """The rotation from the camera's present frame to its first."""
        self._anchors = () if tag is None else self._compute_anchors(tag)
        """The rotation from the tag's frame to that first frame, for each of its two poses.

        It is empty until the tag has been read.
        """
        self._misfits_deg = np.array([0.0, FLIP_DEG])
        """How much each of them has disagreed with the turns so far."""

    def turn(self, turn_deg: Floats) -> None:
        """Add the scene's (3,) rotation vector from the image motion."""
        self._attitude = self._attitude @ _make_rotation(-turn_deg)

    def correct(self, tag: TagPose, is_resting: bool) -> None:
        """Correct the drift of the summed turns with a reading of the tag.

        A flat tag has two mirrored poses that look almost alike. Of the first reading's two, use
        the one that has agreed best with the turns so far. Of this reading's two, use the one as
        read, unless the other fits better by `FLIP_DEG`. Then rotate part of the way toward the
        direction that they give.
        """
        self._anchors = self._anchors or self._compute_anchors(tag)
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
        # If the camera is at rest, a small disagreement is the tag's card swinging in the wind.
        allowed_deg = CARD_SWING_DEG if is_resting else 0.0
        if miss_deg > allowed_deg:
            weight = TAG_WEIGHT * (1 - allowed_deg / miss_deg)
            self._attitude = self._attitude @ _make_rotation(weight * errors_deg[anchor, pose])

    def reset(self, tag: TagPose) -> None:
        """Take the direction from a tag's pose as it was read, after turns have been missed.

        The last direction would otherwise choose between the two poses, and may choose wrongly.
        """
        if self._anchors:
            anchor = self._anchors[int(self._misfits_deg.argmin())]
            error_deg = _find_turn_deg(anchor @ compute_bearing(tag) @ self._attitude)
            self._attitude = self._attitude @ _make_rotation(error_deg)

    def _compute_anchors(self, tag: TagPose) -> tuple[Floats, ...]:
        """Return the (3, 3) rotation from a tag's frame to the first frame, for both its poses."""
        # The turns leave out all pans, so the camera is taken to look straight at the tag.
        centering = _make_rotation(-_find_turn_deg(-np.array(tag.translation_mm)))
        pose = centering @ np.array(tag.rotation)
        flipped = np.outer(MIRROR, MIRROR) * pose
        return self._attitude @ pose, self._attitude @ flipped

    @property
    def direction_deg(self) -> Direction:
        """The angles by which the camera has moved around the cluster, to the right and up."""
        x, y, z = self._attitude @ BACKWARD
        return math.degrees(math.atan2(x, -z)), math.degrees(math.atan2(-y, math.hypot(x, z)))


class Orbit:
    """The camera's position around one tag's cluster, which it follows even without the tag."""

    def __init__(self, tag_id: int, aim: Aim) -> None:
        """Start following the cluster of a tag from the camera's present `aim`."""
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
        """The pan since the tag was last read."""
        self._offset_mm = 0.0
        """How far the tag was from the image's center line then."""
        self._blind_pan = np.zeros(2)
        """The part of the pan that was measured since the orbit was suspended."""
        self._aimed_s = aim.time_s
        """When the camera last pointed near the cluster, with its tag last read near the center."""
        self._pan: Floats = np.zeros(2)
        """The pan since the last photo."""
        self._lost_previews = 0
        """The number of previews since the last one in which the cluster's place was known."""
        self.has_left = False
        """Whether the camera has left the cluster, or has not been known to be there for long."""
        self._has_rival = False
        """Whether the last tag that the camera was seen to point at is another one."""
        self.unread_circling_s = 0.0
        """How long the camera has circled without ordering a photo or reading the tag."""
        self.restart()

    def restart(self) -> None:
        """Forget the views, and measure directions from the camera's present one."""
        self._orientation = OrientationFilter(self._tag)
        self.direction_deg: Direction = (0.0, 0.0)
        self.views_deg: list[Direction] = []
        self._mark_deg = self.direction_deg
        """The direction at `_moved_s`."""
        self._moved_s = self.time_s
        """When the camera last completed a move of `STOP_DEG`."""

    def restart_pause(self) -> None:
        """Forget for how long the camera has stopped, because the operator was asked to."""
        self._moved_s = self.time_s

    def record_view(self, direction_deg: Direction, pan: Floats) -> None:
        """Add a saved view. `pan` is the (2,) shift since it was ordered, in image widths."""
        self.views_deg.append(direction_deg)
        self._pan = pan

    def advance(self, aim: Aim) -> None:
        """Update the camera's direction, whether it is on target, and when it last moved.

        The camera is on target while it has panned little since it last saw the tag near the image
        center. After it was seen to point at another tag, a smaller pan takes it off target.

        If its motion is lost there, the orbit is suspended. It goes on when the tag is read, or
        when a preview matches the last one that was followed. An aim that has only wandered, so
        that the tag is still in view, gets as much time to come back.
        """
        tag = aim.seen.find_tag(self.tag_id)
        self._tag = tag
        self.time_s = aim.time_s
        self._pan = self._pan + aim.pan
        if (aimed := aim.seen.aimed or tag) is not None:
            self._has_rival = aimed.id != self.tag_id
        if aim.time_s - self._aimed_s > SUSPENDED_S:
            self.is_on_target = False
            self.has_left = True
            return

        match = aim.seen.relocalization
        was_near = np.hypot(*self._drift) < LEFT_PAN
        is_lost = self.is_suspended or (was_near and np.isinf(aim.pan).any())
        if not is_lost:
            self._follow(aim, aim.pan, aim.turn_deg)
        elif match is not None and match.previews_ago == self._lost_previews + 1:
            self._follow(aim, np.array(match.motion.pan), np.array(match.motion.turn_deg))
        elif tag is not None:
            if self.is_suspended:
                self._orientation.reset(tag)
            self._follow(aim, aim.pan, aim.turn_deg)
        else:
            self._lost_previews += 1
            self._blind_pan += np.nan_to_num(aim.pan, posinf=0)
            self.has_left = bool(np.hypot(*self._blind_pan) > BLIND_PAN)
            self.is_on_target = False
        # A steady aim at another tag starts its pass, which must not wait for this one.
        is_at_other = aim.tag is not None and aim.tag.id != self.tag_id and aim.is_steady
        if is_at_other and (self.is_suspended or not self._is_centered):
            self.has_left = True

    def _follow(self, aim: Aim, pan: Floats, turn_deg: Floats) -> None:
        """Advance by the (2,) pan and the (3,) turn since the last preview that was followed."""
        if self.is_suspended:
            self._moved_s = aim.time_s  # Nothing shows that the camera has stopped meanwhile.
        self._lost_previews = 0
        self._blind_pan = np.zeros(2)
        self._orientation.turn(turn_deg)
        if (tag := self._tag) is None:
            self._drift = self._drift + pan
            self.unread_circling_s += aim.circled_s
        else:
            self.unread_circling_s = 0.0
            self._orientation.correct(tag, aim.is_resting)
            self._offset_mm = aim.seen.measure_offset_mm(tag)
            self._read_s = aim.time_s
            self._drift = np.zeros(2)
        self.direction_deg = self._orientation.direction_deg
        drift = float(np.hypot(*self._drift))
        is_near = drift < LEFT_PAN
        may_mean_rival = self._has_rival and (self.has_panned or drift > MOVED_PAN)
        may_mean_rival |= self._offset_mm > AIM_MM and drift > MOVED_PAN
        self.is_on_target = is_near and self._is_centered and not may_mean_rival
        if is_near:
            self._near_s = aim.time_s
        if is_near and self._is_centered:
            self._aimed_s = aim.time_s
        self.has_left = aim.time_s - self._near_s > AWAY_S or aim.time_s - self._read_s > UNREAD_S
        if aim.circled_s or math.dist(self.direction_deg, self._mark_deg) >= STOP_DEG:
            self._mark_deg = self.direction_deg
            self._moved_s = aim.time_s

    @property
    def _is_centered(self) -> bool:
        return self._offset_mm < 1.25 * AIM_MM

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
    def is_suspended(self) -> bool:
        """Whether it is unknown if the camera still points at the cluster."""
        return self._lost_previews > 0

    def describe(self, wanted_deg: Direction | None = None) -> Coverage:
        """Return the directions of the camera and of its views, for the screen."""
        return Coverage(self.direction_deg, tuple(self.views_deg), wanted_deg)


class ViewSelector:
    """The choice of views along one movement of the hand, whose shape is not known in advance.

    A path that is still straight may be an arc, so it gets a view every `STEP_DEG`. Once it bends,
    the views that are left are spread over the rest of a loop as wide as the path has been.
    """

    def __init__(self, orbit: Orbit) -> None:
        orbit.restart()
        self.orbit = orbit
        self._vertices = [(orbit.direction_deg, 0.0)]
        """Directions along the path, each with the length of the path up to it."""
        self.length_deg = 0.0
        """The length of the path up to the camera."""
        self._viewed_deg = 0.0
        """The length of the path up to the last view."""
        self._reach_deg = 0.0
        """The estimated half width of the loop, from the farthest that the path has reached."""
        self._begun_s = math.inf
        """When the camera first moved `MIN_STEP_DEG` from the start, or infinity until then."""

    def advance(self) -> None:
        """Extend the path to the orbit's present direction.

        Also note how wide the path has become, and when the movement began.
        """
        here_deg = self.orbit.direction_deg
        vertex_deg, length_deg = self._vertices[-1]
        step_deg = math.dist(here_deg, vertex_deg)
        self.length_deg = length_deg + step_deg
        if step_deg >= VERTEX_DEG:
            self._vertices.append((here_deg, self.length_deg))
        right_deg, up_deg = here_deg
        self._reach_deg = max(self._reach_deg, math.hypot(right_deg, RISE_WEIGHT * up_deg))
        if math.hypot(*here_deg) >= MIN_STEP_DEG:
            self._begun_s = min(self._begun_s, self.orbit.time_s)

    def record_view(self, length_deg: float) -> None:
        """Record the path length at a saved view, from which the next one is spaced."""
        self._viewed_deg = length_deg

    @property
    def views(self) -> int:
        """The number of saved views."""
        return len(self.orbit.views_deg)

    @property
    def is_full(self) -> bool:
        """Whether the pass has all `PASS_VIEWS` views of a full loop."""
        return self.views >= PASS_VIEWS

    @property
    def is_complete(self) -> bool:
        """Whether its views can measure the cluster, like those of half an oval or of an arc."""
        spans_deg = (math.dist(*pair) for pair in combinations(self.orbit.views_deg, 2))
        return self.views >= ARC_VIEWS or max(spans_deg, default=0.0) >= COMPLETE_DEG

    @property
    def is_view_due(self) -> bool:
        """Whether the next view should be taken at the camera's present direction.

        The first view is due at once. On a straight arc, one is due every `STEP_DEG`, or where the
        camera stops. On a loop, the remaining views are spread over its expected length, and one is
        due where the movement ends, if that is far from all. No view is due near an earlier one.
        """
        orbit = self.orbit
        if not self.views:
            return True
        if self.is_full:
            return False
        if orbit.unread_circling_s >= MAX_UNREAD_CIRCLING_S:
            return True
        nearest_view_deg = min(
            math.dist(orbit.direction_deg, view_deg) for view_deg in orbit.views_deg
        )
        chord_deg = math.hypot(*orbit.direction_deg)  # The direct distance from the start.
        is_straight = chord_deg >= STRAIGHTNESS * self.length_deg
        if is_straight and self.views < ARC_VIEWS:
            is_reached = self.length_deg >= STEP_DEG * self.views
            return nearest_view_deg >= MIN_STEP_DEG and (is_reached or orbit.has_stopped)

        # The path is treated as a loop, whose expected length shrinks if it is narrower than usual.
        loop_deg = LOOP_DEG * min(self._reach_deg / OVAL_DEG[0], 1.0)
        # The last view comes half a step before the expected end, in case the loop is shorter.
        step_deg = (loop_deg - self._viewed_deg) / (PASS_VIEWS - self.views + 0.5)
        is_reached = self.length_deg >= self._viewed_deg + max(step_deg, STEP_DEG)
        if is_reached and nearest_view_deg >= MIN_STEP_DEG:
            return True
        return self._is_movement_over and nearest_view_deg >= STEP_DEG

    @property
    def has_ended(self) -> bool:
        """Whether the pass must end although it lacks some views.

        It ends when the movement is over and no last view is about to be taken, `MAX_LOOP_S` after
        the movement began, or when the camera leaves the cluster. Only the last can happen before
        the movement begins.
        """
        is_view_coming = self.is_view_due and self.orbit.is_on_target
        has_timed_out = self.orbit.time_s - self._begun_s > MAX_LOOP_S
        return (
            (self._is_movement_over and not is_view_coming) or has_timed_out or self.orbit.has_left
        )

    @property
    def _is_movement_over(self) -> bool:
        """Whether the camera has stopped for good, and is not just pausing.

        It has if it stopped after closing a loop, or off the cluster, or for `MAX_PAUSE_S`. Coming
        back without stopping is not enough, because a figure eight does that halfway.
        """
        has_begun = self._begun_s != math.inf
        if not has_begun or not self.orbit.has_stopped:
            return False
        has_come_back = any(
            math.dist(self.orbit.direction_deg, vertex_deg) < RETURN_DEG
            for vertex_deg, length_deg in self._vertices
            if self.length_deg - length_deg >= MIN_LOOP_DEG
        )
        # Half of a figure eight has come back too, but with no more views than an arc.
        has_closed_loop = has_come_back and self.views > ARC_VIEWS
        if self.orbit.is_suspended:  # The camera only seems to have stopped.
            return has_closed_loop
        is_leaving = not self.orbit.is_on_target
        has_paused = self.is_complete and self.orbit.stopped_s >= MAX_PAUSE_S
        return has_closed_loop or is_leaving or has_paused


class PendingView:
    """Where a photo was ordered. The camera moves on, and its pass may end, before it is saved."""

    def __init__(self, orbit: Orbit, selector: ViewSelector | None) -> None:
        """Note the camera's present position. `selector` is None outside a pass."""
        self.orbit = orbit
        self.selector = selector
        self._direction_deg = orbit.direction_deg
        self._length_deg = 0.0 if selector is None else selector.length_deg
        self._pan = np.zeros(2)
        """The pan since the order."""

    def advance(self, aim: Aim) -> None:
        """Add the pan of the latest preview."""
        self._pan = self._pan + aim.pan

    def record(self) -> None:
        """Add the saved photo to the views of its orbit and its pass."""
        self.orbit.record_view(self._direction_deg, self._pan)
        if self.selector is not None:
            self.selector.record_view(self._length_deg)


class ExtraView:
    """The guidance to the extra view that a scan asks for after its pass.

    The scan gives the move from its last view. The camera has moved on since, so the operator is
    told the move from where it came to rest.
    """

    def __init__(self, orbit: Orbit, step: NextStep, turn_deg: int) -> None:
        """Aim for the direction that is `turn_deg` from the last view, toward `step`."""
        self.orbit = orbit
        self.asked = step, turn_deg
        last_deg = orbit.views_deg[-1] if orbit.views_deg else orbit.direction_deg
        right_deg, up_deg = np.add(last_deg, turn_deg * np.array(MOVES[step])).tolist()
        self.wanted_deg: Direction = right_deg, up_deg
        self._start_deg = orbit.direction_deg
        self._has_rested = orbit.has_stopped or not orbit.views_deg
        """Whether `_start_deg` is final. Without views, there is no loop to finish first."""

    def advance(self) -> None:
        """Move the starting point to where the camera first stops, if it was still circling."""
        if self.orbit.has_stopped and not self._has_rested:
            self._start_deg = self.orbit.direction_deg
            self._has_rested = True

    @property
    def move(self) -> tuple[NextStep, int]:
        """The move from the starting point to the wanted direction, as told to the operator.

        It is the nearest of left, right, up and down, and the angle in multiples of 5°, at least
        5°.
        """
        way_deg = np.subtract(self.wanted_deg, self._start_deg)
        step = max(MOVES, key=lambda step: float(way_deg @ MOVES[step]))
        rounded_deg = 5 * round(math.hypot(*way_deg) / 5)
        return step, max(rounded_deg, 5)

    @property
    def is_due(self) -> bool:
        """Whether the extra view should be taken now.

        It should if the camera has reached the wanted direction, has moved some way and stopped (a
        branch may block it), or has gone past the wanted direction.
        """
        here_deg = self.orbit.direction_deg
        if math.dist(here_deg, self.wanted_deg) < MIN_STEP_DEG / 2:
            return True
        if self.orbit.has_stopped and math.dist(here_deg, self._start_deg) >= MIN_STEP_DEG:
            return True
        # The operator hears only the main direction, and so passes beside the wanted one.
        step, _ = self.move
        beyond_deg = np.subtract(here_deg, self.wanted_deg) @ MOVES[step]
        return bool(beyond_deg >= 0)
