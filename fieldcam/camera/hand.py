"""A virtual camera in a simulated hand, which moves around a cluster and from tag to tag.

Ray tracing is too slow for video. The hand therefore stops only at the angles of `SCAN_YAWS_DEG`,
whose views are rendered, and the frames in between are warped from those.
"""

import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from time import monotonic

import numpy as np
from PIL import Image

from fieldcam.camera.virtual import CaptureRequest, CaptureSource, Prepared, VirtualCamera
from fieldcam.types import ClusterState, ImageU8, Preview
from fieldcam.types.cameras import PREVIEW_STEP, SCAN_YAWS_DEG
from fieldcam.types.scans import NextStep
from fieldcam.types.state import CameraState, WalkState

FLASH_S = 0.8
"""The flash's recharge time."""
MOVE_S, PATIENCE_S = 1.5, 6.0
WAITING_FRAME_S = 0.25
LINGER_S = {NextStep.DONE: 0.5, NextStep.CONFIRM: 5.0}
"""How long the hand stays at a cluster that needs no more views."""
MAX_WARP_DEG = 25.0
TREMOR_PX = 1.5
DISTANCES = (0.6, 1.0, 1.3, 1.7)
"""The distances to choose from, as multiples of the one that is rendered."""


@dataclass(frozen=True, slots=True)
class Stance:
    """A place where the hand can stop."""

    tag_id: int
    yaw_deg: int = 0


class HandHeldCamera(VirtualCamera):
    """A virtual camera with a live view, moved by a scan's cues or by `turn` and `approach`."""

    def __init__(self, source: CaptureSource, clock: Callable[[], float] = monotonic) -> None:
        super().__init__(source)
        self.follows_cues = True
        self.tremor_px = TREMOR_PX
        self._clock, self._flashed_s, self._framed_s = clock, -math.inf, -math.inf
        self._goal, self._start_s = Stance(self._aim), 0.0
        self._photos: Counter[Stance] = Counter()
        self._cued: object = None
        """What the hand last reacted to."""
        self._current: int | None = None
        self._distance = 1.0
        self._shown: tuple[Stance, Prepared] | None = None
        """Where the hand last stopped, and the view from there."""

    def move_to(self, goal: Stance, delay_s: float = 0.0) -> None:
        """Move to another angle or cluster. The hand sets off once the view there is rendered."""
        with self._lock:
            if goal != self._goal and goal.tag_id in self.tag_ids:
                self._goal, self._aim, self._start_s = goal, goal.tag_id, self._clock() + delay_s
                self._prefetch()

    def aim(self, tag_id: int | None) -> None:
        """Move to a tag's cluster, unless the hand is at it or on its way."""
        if tag_id is not None and tag_id != self._goal.tag_id:
            self.move_to(Stance(tag_id))

    def turn(self, steps: int) -> None:
        """Move to the right around the cluster by this many stops, or to the left if negative."""
        yaws_deg = sorted(SCAN_YAWS_DEG)
        index = min(max(yaws_deg.index(self._goal.yaw_deg) + steps, 0), len(yaws_deg) - 1)
        self.move_to(replace(self._goal, yaw_deg=yaws_deg[index]))

    def approach(self, steps: int) -> None:
        """Move closer by this many of the `DISTANCES`, or back if negative. Photos ignore this."""
        index = min(max(DISTANCES.index(self._distance) - steps, 0), len(DISTANCES) - 1)
        self._distance = DISTANCES[index]

    def react(self, state: WalkState) -> None:
        """Go to the walk's current cluster and, if the hand `follows_cues`, do as it asks."""
        if state.tag_id != self._current:
            self._current = state.tag_id
            self.aim(state.tag_id)
        listed = state.fruitlets
        cue = state.tag_id, state.shown and state.shown.id, listed.next_step
        is_busy = (
            state.camera is CameraState.EXPOSING or state.cluster_state is ClusterState.WAITING
        )
        if not self.follows_cues:
            self._cued = None
        elif cue != self._cued and not is_busy and state.shown and state.tag_id is not None:
            self._cued, self._distance = cue, 1.0
            if listed.next_step not in LINGER_S:
                self.move_to(self._choose_stance(state.tag_id, listed.next_step))
            elif state.next_tag is not None:
                self.move_to(Stance(state.next_tag), LINGER_S[listed.next_step])

    def _choose_stance(self, tag_id: int, step: NextStep) -> Stance:
        """Return the widest new angle on the side that a scan asks for, or else any new one."""
        side, here_deg = {NextStep.LEFT: -1, NextStep.RIGHT: 1}.get(step, 0), self._goal.yaw_deg
        return min(
            (Stance(tag_id, yaw_deg) for yaw_deg in SCAN_YAWS_DEG),
            key=lambda each: (self._photos[each], side * (each.yaw_deg - here_deg) < 0),
        )

    def preview(self, deadline_s: float) -> Preview | None:
        """Return the live view, or None until the first one is rendered."""
        is_stuck = self._flashed_s < self._start_s < self._clock() - PATIENCE_S
        has_arrived = self._shown is not None and self._shown[0] == self._goal
        if self.follows_cues and has_arrived and is_stuck:  # The tag cannot be read from here.
            following = (SCAN_YAWS_DEG.index(self._goal.yaw_deg) + 1) % len(SCAN_YAWS_DEG)
            self.move_to(replace(self._goal, yaw_deg=SCAN_YAWS_DEG[following]))
        with self._lock:
            self._check_cable()
            goal, now_s = self._goal, self._clock()
            pending = self._prefetched.get(self._make_request())
            ahead = pending.result() if pending is not None and pending.done() else None
            if ahead is None:
                self._start_s = max(self._start_s, now_s)
            elif self._shown is None or (goal != self._shown[0] and now_s > self._start_s + MOVE_S):
                self._shown = goal, ahead
            # While the hand waits for a view, rendering it needs the CPU more than the video does.
            is_waiting = ahead is None and now_s - self._framed_s < WAITING_FRAME_S
            if self._shown is None or is_waiting:
                return None
            self._framed_s = now_s
            (here, view), fraction = self._shown, max(now_s - self._start_s, 0) / MOVE_S
        if ahead is None or goal == here:
            goal, ahead, fraction = here, view, 0.0
        image = self._compose(view, ahead, here, goal, (1 - math.cos(math.pi * fraction)) / 2)
        height, width = view.pair.left.shape[:2]
        is_charged = now_s - self._flashed_s > FLASH_S if view.pair.has_flash else None
        return Preview(image, PREVIEW_STEP, is_charged, (width, height))

    def _compose(
        self, view: Prepared, ahead: Prepared, here: Stance, goal: Stance, fraction: float
    ) -> ImageU8:
        """Return the (h, w, 3) frame at a fraction of the way from one stance to another."""
        assert view.live is not None and self.calibration is not None
        is_same = here.tag_id == goal.tag_id
        turn_deg, pan_px = (goal.yaw_deg - here.yaw_deg, 0) if is_same else (0, view.live.shape[1])
        px_per_mm = self.calibration.px_per_mm(self.calibration.working_range.interpolate_mm(0.5))
        tremor_px = self.tremor_px * np.sin(np.array([2.3, 3.1]) * self._clock())

        def warp(source: Prepared, along: float) -> Image.Image:
            angle = math.radians(np.clip(along * turn_deg, -MAX_WARP_DEG, MAX_WARP_DEG))
            shift_px = tremor_px[0] + along * pan_px, tremor_px[1]
            return _warp(source, angle, px_per_mm / PREVIEW_STEP, shift_px, self._distance)

        weight = min(max(3 * fraction - 1, 0.0), 1.0)  # The views dissolve in the middle third.
        if weight in (0.0, 1.0):
            return np.asarray(warp(ahead, fraction - 1) if weight else warp(view, fraction))
        return np.asarray(Image.blend(warp(view, fraction), warp(ahead, fraction - 1), weight))

    def _get_view(self, stance: Stance | None = None) -> int:
        """Return the number of the next view from a stance, which determines its angle."""
        stance = stance or self._goal
        return SCAN_YAWS_DEG.index(stance.yaw_deg) + len(SCAN_YAWS_DEG) * self._photos[stance]

    def _count_photo(self) -> None:
        self._photos[self._goal] += 1
        self._flashed_s = self._clock()

    def _list_likely(self) -> list[CaptureRequest]:
        around = (Stance(self._aim, yaw_deg) for yaw_deg in SCAN_YAWS_DEG[:3])
        others = [each for each in (*around, Stance(self._next_tag)) if not self._photos[each]]
        likely = [CaptureRequest(each.tag_id, self._get_view(each)) for each in others]
        # A second photo from the same place is rare, and would hold up the others.
        is_wanted = (
            not self._photos[self._goal] or self._shown is None or self._shown[0] != self._goal
        )
        return [self._make_request(), *likely] if is_wanted else likely


def _warp(
    view: Prepared, angle: float, px_per_mm: float, shift_px: tuple[float, float], distance: float
) -> Image.Image:
    """Approximate a live view after an orbit to the right by `angle` radians, a pan and a zoom."""
    assert view.live is not None and view.behind_mm is not None
    height, width = view.behind_mm.shape
    rows = (np.arange(height) - height / 2) * distance + height / 2 + shift_px[1]
    across = (np.arange(width, dtype=np.float32) - width / 2) * distance + np.float32(shift_px[0])
    indices = rows.round().clip(0, height - 1).astype(np.intp)
    if not angle:
        columns = (across + width / 2).round().clip(0, width - 1).astype(np.intp)
        return Image.fromarray(view.live.take(indices, 0).take(columns, 1))
    turned = (across - view.behind_mm * np.float32(px_per_mm * math.sin(angle))) / math.cos(angle)
    flat = (turned + width / 2).clip(0, width - 1).astype(np.intp) + width * indices[:, None]
    return Image.fromarray(view.live.reshape(-1, 3).take(flat, 0))
