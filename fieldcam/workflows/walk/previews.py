"""The frame rate of the live preview. No frame is ever stored."""

import math
from dataclasses import replace
from time import monotonic

from fieldcam.types.aiming import Guide
from fieldcam.workflows.walk.messages import Listener, Previewed

FRAME_S, IDLE_FRAME_S = 0.1, 1.0
"""The time between frames: normally, and when the camera is put down."""
WAITING_SLOWDOWN = 3
"""Frames are this much rarer while the operator waits for a list, which needs the cores."""
LIVE_S = 1.8
"""How long a frame may look live. It is longer than any time between frames."""
IDLE_AFTER_S = 120.0
MAX_IDLE_PAN = 0.002
"""In image widths per frame. No hand holds a camera this still for long."""


class PreviewFeed:
    """A rate limiter that forwards a walk's preview frames to the screen."""

    def __init__(self, notify: Listener, frame_s: float = FRAME_S) -> None:
        self._notify = notify
        self._frame_s = frame_s
        self._moved_s = monotonic()
        """When the camera last moved."""
        self._shown_guide: Guide | None = None
        """The guide of the last frame, or None if that was left out."""

    def choose_interval_s(self, is_waiting_for_list: bool = False) -> float:
        """Return the time from the start of the last frame to that of the next one."""
        if monotonic() - self._moved_s > IDLE_AFTER_S:
            return IDLE_FRAME_S
        if is_waiting_for_list:
            return WAITING_SLOWDOWN * self._frame_s
        return self._frame_s

    def show(self, frame: Previewed, is_behind: bool = False) -> None:
        """Send a frame to the screen, with the time at which it stops being live.

        Also note whether the camera has moved, which keeps up the full frame rate. While the
        analysis `is_behind`, every other frame is left out unless it has a new guide, because
        drawing it would delay the verdict.
        """
        now_s = monotonic()
        motion = frame.cue.seen.motion
        # Without a motion, this frame has too little in common with the last one to compare them.
        may_have_moved = motion is None or math.hypot(*motion.pan) > MAX_IDLE_PAN
        if may_have_moved:
            self._moved_s = now_s
        is_due = not is_behind or frame.cue.guide is not self._shown_guide
        self._shown_guide = frame.cue.guide if is_due else None
        if is_due:
            self._notify(replace(frame, expires_s=now_s + LIVE_S))

    def wake(self) -> None:
        """Return to the full frame rate."""
        self._moved_s = monotonic()
