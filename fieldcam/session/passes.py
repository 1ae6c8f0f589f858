"""One pass around a cluster: when the aim is steady, how far the camera has swung, and its views.

Everything here is computed from analyzed previews and their times, which are in seconds on the
camera's clock. The same frames therefore give the same views on any machine.
"""

import math
from dataclasses import dataclass, field

import numpy as np

from fieldcam.types import Floats, TagPose
from fieldcam.types.aiming import (
    AIM_MM,
    ArcProgress,
    PreviewResult,
    compute_bearing,
    measure_angle_deg,
)
from fieldcam.types.scans import PASS_VIEWS

STEP_DEG = 18.0
"""The angle between views. It is under 20°, so that a swing of about 80° reaches the last one."""
PASS_DEG = STEP_DEG * (PASS_VIEWS - 1)
MIN_STEP_DEG = 10.0
"""A view that is nearer to the previous one shows nothing new."""
AIM_S, MOVING_AIM_S = 0.25, 1.0
"""How long the aim must be steady if the camera is at rest, and if it or the leaves are moving."""
HIDDEN_S = 1.5
"""How long after the last reading of a tag its pass may start."""
STEADY_PAN, STEADY_RANGE_MM = 0.06, 30.0
"""How far a steady aim may wander, in image widths and in depth."""
RESTING_PARALLAX_PER_S = 0.012
"""In image widths. A trembling hand gives 0.002, and a swing at half speed about 0.02."""
BLURRING_PAN_PER_S = 0.4
"""In image widths. A view waits while the cluster crosses the image faster than this."""
LEFT_PAN, MOVED_PAN = 0.35, 0.15
"""The pans, in image widths, that take the center off a cluster, and that may reach a neighbor."""
DEG_PER_PARALLAX = 450.0
"""The swing per image width of parallax in typical foliage, until the tag gives a better figure."""
TAG_WEIGHT = 0.6
"""The weight of the tag's angle against the image motion. A small tag's pose is noisy."""
STOP_DEG, STOP_S = 3.0, 0.7
"""A swing that covers less than this angle in this time has stopped."""
AWAY_S, UNREAD_S, MAX_SWING_S = 0.5, 12.0, 15.0
"""How long the camera may point elsewhere, the tag may be unreadable, and a swing may take."""
MIRROR = np.array([-1.0, -1.0, 1.0])
"""A flat tag has two poses that look almost alike. This turns one's bearing into the other's."""


@dataclass(slots=True)
class Aim:
    """Where the camera points, and how steadily."""

    seen: PreviewResult = field(default_factory=PreviewResult)
    time_s: float = -math.inf
    pan: Floats = field(default_factory=lambda: np.full(2, np.inf))
    """The (2,) shift of the image center since the previous preview, or infinity if unknown."""
    parallax: float = 0.0
    """The parallax since the previous preview, or 0 if the camera is at rest."""
    is_sharp: bool = False
    """Whether the cluster moves slowly enough for a photo."""
    tag: TagPose | None = None
    """The tag that it points at. One that becomes unreadable counts while the aim stays on it."""
    steady_since_s: float = math.inf
    _read_s: float = -math.inf
    _drift: Floats = field(default_factory=lambda: np.zeros(2))
    _resting_since_s: float = math.inf
    _wander: Floats = field(default_factory=lambda: np.zeros(2))
    _range_mm: float | None = None

    def observe(self, seen: PreviewResult, time_s: float) -> None:
        """Advance to the next preview."""
        elapsed_s, self.pan = time_s - self.time_s, _measure_pan(self.seen, seen)
        self.is_sharp = bool(np.hypot(*self.pan) < BLURRING_PAN_PER_S * elapsed_s)
        parallax = 0.0 if seen.motion is None else seen.motion.parallax
        self.parallax = parallax if parallax > RESTING_PARALLAX_PER_S * elapsed_s else 0.0
        if self.parallax or self._resting_since_s > time_s:
            self._resting_since_s = time_s
        self._drift = self._drift + self.pan
        is_hidden = self.tag is not None and seen.find_tag(self.tag.id) is None
        has_stayed = np.hypot(*self._drift) < STEADY_PAN and time_s - self._read_s < HIDDEN_S
        if not (is_hidden and has_stayed):
            self.tag, self._drift, self._read_s = seen.aimed, np.zeros(2), time_s
        range_mm = None if self.tag is None else self.tag.range_mm
        self._wander, self._range_mm = self._wander + self.pan, self._range_mm or range_mm
        is_approaching = abs((range_mm or 0) - (self._range_mm or 0)) > STEADY_RANGE_MM
        has_jumped = elapsed_s > 2 * MOVING_AIM_S or np.hypot(*self._wander) > STEADY_PAN
        if has_jumped or (range_mm and is_approaching):
            self.steady_since_s, self._wander, self._range_mm = time_s, np.zeros(2), range_mm
        self.seen, self.time_s = seen, time_s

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
    if (tag := after.aimed) is None or (earlier := before.find_tag(tag.id)) is None:
        return np.full(2, np.inf)
    assert after.calibration is not None  # The tag has a pose.
    places_px = after.calibration.project(np.array([earlier.translation_mm, tag.translation_mm]))
    return np.asarray((places_px[1] - places_px[0]) / after.calibration.width_px)


class Arc:
    """The camera's path around one tag's cluster, which it follows even without the tag."""

    def __init__(self, tag_id: int, aim: Aim) -> None:
        self.tag_id = tag_id
        self.is_on_target = True
        """Whether the camera certainly points at this cluster."""
        self._tag = aim.seen.find_tag(tag_id)
        self._time_s = self._read_s = self._near_s = aim.time_s
        self._drift, self._pan = np.zeros(2), np.zeros(2)
        """The pan since the tag was last read, and since the last photo."""
        self._has_rival = False
        """Whether the last tag that the camera was seen to point at is another one."""
        self._measured_deg, self._measured_parallax = STEP_DEG, STEP_DEG / DEG_PER_PARALLAX
        self.restart()

    def restart(self) -> None:
        """Measure the angle from the camera's present position."""
        self.angle_deg, self._step_deg = 0.0, 0.0
        self._mark_deg, self._moved_s = 0.0, self._time_s
        self._anchor = None if self._tag is None else (compute_bearing(self._tag), 0.0)

    def note_photo(self) -> None:
        """Take note that the present aim is the one that the operator means for this cluster."""
        self._pan = np.zeros(2)

    def advance(self, aim: Aim) -> None:
        """Follow the camera to the next preview."""
        tag, self._time_s = aim.seen.find_tag(self.tag_id), aim.time_s
        self._advance_angle(tag, aim.parallax)
        self._tag, self._pan = tag, self._pan + aim.pan
        if (aimed := aim.seen.aimed or tag) is not None:
            self._has_rival = aimed.id != self.tag_id
        if tag is None:
            self._drift = self._drift + aim.pan
        else:
            is_centered = aim.seen.measure_offset_mm(tag) < 1.25 * AIM_MM
            self._read_s, self._drift = aim.time_s, np.full(2, 0.0 if is_centered else np.inf)
        drift = float(np.hypot(*self._drift))
        is_near = drift < LEFT_PAN
        is_lured = self._has_rival and (self.has_panned or drift > MOVED_PAN)
        self.is_on_target = is_near and not is_lured
        if is_near:
            self._near_s = aim.time_s
        if abs(self.angle_deg - self._mark_deg) >= STOP_DEG:
            self._mark_deg, self._moved_s = self.angle_deg, aim.time_s

    def _advance_angle(self, tag: TagPose | None, parallax: float) -> None:
        """Predict the angle from the parallax, and correct it with the tag if that was read."""
        before_deg = self.angle_deg
        self.angle_deg += min(parallax * self._measured_deg / self._measured_parallax, STEP_DEG)
        if tag is None:
            return
        bearing = compute_bearing(tag)
        anchor, anchor_deg = self._anchor = self._anchor or (bearing, self.angle_deg)
        poses_deg = (anchor_deg + measure_angle_deg(anchor, bearing * m) for m in (1, MIRROR))
        # The two poses meet in front of the card. Looking ahead carries the swing through there.
        ahead_deg = before_deg + 2 * max(self._step_deg, self.angle_deg - before_deg)
        measured_deg = min(poses_deg, key=lambda each: abs(each - ahead_deg))
        self.angle_deg += TAG_WEIGHT * (measured_deg - self.angle_deg)
        self._step_deg = self.angle_deg - before_deg
        if parallax and self._tag is not None:
            self._measured_deg = max(self._measured_deg + self._step_deg, STEP_DEG)
            self._measured_parallax += parallax

    @property
    def has_stopped(self) -> bool:
        """Whether the camera is no longer swinging."""
        return self._time_s - self._moved_s >= STOP_S

    @property
    def has_panned(self) -> bool:
        """Whether the aim has moved far enough since the last photo to be meant for a neighbor."""
        return bool(np.hypot(*self._pan) > MOVED_PAN)

    @property
    def has_left(self) -> bool:
        """Whether the camera has left the cluster, or cannot be known to be there."""
        return self._time_s - self._near_s > AWAY_S or self._time_s - self._read_s > UNREAD_S


@dataclass(slots=True)
class Pass:
    """The views of one swing along an arc."""

    arc: Arc
    views_deg: list[float] = field(default_factory=list)
    """The angle of each saved view."""
    _swinging_since_s: float = math.inf

    @property
    def is_view_due(self) -> bool:
        """Whether the camera has reached the next view, or has stopped well beyond the last."""
        if not self.views_deg:
            return True
        is_new = self.arc.angle_deg >= self.views_deg[-1] + MIN_STEP_DEG
        is_reached = self.arc.angle_deg >= STEP_DEG * len(self.views_deg)
        return is_new and (is_reached or self.arc.has_stopped) and not self.is_complete

    @property
    def is_complete(self) -> bool:
        """Whether it has all its views, or one from the end of the arc."""
        return len(self.views_deg) >= PASS_VIEWS or max(self.views_deg, default=0) >= PASS_DEG

    def has_ended(self, time_s: float) -> bool:
        """Return whether a swing was cut short. Until the swing begins, a pass waits."""
        if self.arc.angle_deg >= MIN_STEP_DEG:
            self._swinging_since_s = min(self._swinging_since_s, time_s)
        swinging_s = time_s - self._swinging_since_s
        is_waiting = self.is_view_due and self.arc.is_on_target
        has_stopped = swinging_s >= 0 and self.arc.has_stopped and not is_waiting
        return has_stopped or swinging_s > MAX_SWING_S or self.arc.has_left

    @property
    def progress(self) -> ArcProgress:
        """How far the camera is along the arc, and where the views were taken."""
        here, *views = (
            min(max(each / PASS_DEG, 0.0), 1.0) for each in (self.arc.angle_deg, *self.views_deg)
        )
        return ArcProgress(here, tuple(views))
