"""The hands-free walk: which cluster the operator is at, and when to take its next photo.

The pilot only decides. It has no clock, camera or store, and its commands are those of the keys.
"""

import math
from collections import defaultdict
from dataclasses import dataclass, field

from fieldcam.types import Action, ClusterState, Floats, TagPose
from fieldcam.types import commands as c
from fieldcam.types.aiming import Cue, Guide, PreviewResult, compute_bearing, measure_angle_deg
from fieldcam.types.blocks import SETTLED_STATES
from fieldcam.types.scans import NextStep
from fieldcam.types.state import CameraState, WalkState

STEADY_PER_S = 0.06
"""In image widths. This is about 2 cm per second at the cluster."""
MIN_TRAVEL = 0.05
"""The motion, in image widths, that tells a move to another angle from a tremor."""
STEADY_S, UNSURE_STEADY_S = 0.15, 1.0
"""How long to hold still, and how long if the tag does not show that the angle is new."""
NEW_ANGLE_DEG, FILL_ANGLE_DEG = 28.0, 14.0
"""The separation from all earlier photos that the first three need, and that later ones need."""
SWITCH_S, NEXT_TAG_S = 1.0, 0.3
"""How long to aim at another tag, and at the one that was announced as the next."""
KEEP_CHOICE_S = 5.0
"""How long a cluster chosen by key stays current while the camera points at an open one."""
EDGE_ON_S = 5.0
"""How long after losing its tag the camera is assumed to be still at the cluster."""
MAX_PHOTOS, MAX_PHOTOS_IN_PLACE = 8, 2
"""The automatic photos per cluster, and without moving. Beyond that, the operator must ask."""


@dataclass(slots=True)
class _Scan:
    """What the pilot remembers about one cluster."""

    bearings: list[Floats] = field(default_factory=list)
    photos: int = 0
    is_closed: bool = False
    """Whether the operator finished it early."""


class Pilot:
    """A follower of the operator's aim. All times are in seconds on one monotonic clock."""

    def __init__(self) -> None:
        self.is_automatic = True
        self._state: WalkState | None = None
        self._scans: defaultdict[int | None, _Scan] = defaultdict(_Scan)
        self._aimed: TagPose | None = None
        self._observed_s = self._aimed_since_s = self._chosen_s = self._tag_seen_s = -math.inf
        self._steady_since_s = self._useful_since_s = math.inf
        self._travel, self._photos_in_place = 0.0, 0
        self.turned: float | None = None
        """The value of `Cue.turned` for the last preview."""
        self.reopened: int | None = None
        """The tag of which the operator last asked for another view, until a key finishes it."""
        self.has_just_finished = False
        """Whether the current scan was finished since the operator came to its cluster."""

    def note_state(self, state: WalkState, now_s: float) -> None:
        """Take note of the walk's new state."""
        before, self._state = self._state, state
        if before is not None and before.tag_id != state.tag_id:
            self._photos_in_place, self._tag_seen_s, self._chosen_s = 0, -math.inf, now_s
            self.has_just_finished = False
        elif before is not None and len(state.fruitlets.used) > len(before.fruitlets.used):
            self._tag_seen_s = now_s  # A view that counts shows the cluster as surely as its tag.
        if (
            before is not None
            and before.tag_id == state.tag_id
            and before.cluster_state is not state.cluster_state
        ):
            self.has_just_finished = state.cluster_state is ClusterState.ACCEPTED

    def note_command(self, command: c.Command, tag_id: int | None) -> None:
        """Take note of a command of the operator's that applied to a cluster."""
        if isinstance(command, c.FinishScan):
            self._scans[tag_id].is_closed, self.reopened = True, None
        elif isinstance(command, c.Retake | c.AddByHand | c.UndoLast):
            scan, self._photos_in_place = self._scans[tag_id], 0
            scan.is_closed, scan.photos, self.reopened = False, 0, tag_id
            # The operator needs a moment to aim again, or to undo another step.
            self._steady_since_s, self.has_just_finished = math.inf, False
            if not isinstance(command, c.AddByHand):
                del scan.bearings[-1:]

    def note_photo(self, tag_id: int | None) -> None:
        """Take note that the shutter was released, by anyone."""
        scan = self._scans[tag_id]
        scan.photos += 1
        if self._aimed is not None and self._aimed.id == tag_id:
            scan.bearings.append(compute_bearing(self._aimed))
        self._photos_in_place += 1
        self._travel, self._tag_seen_s = 0.0, -math.inf
        self._steady_since_s = self._useful_since_s = math.inf

    def get_aimed_tag(self, now_s: float) -> int | None:
        """Return the tag that the camera points at, or None if that is not known now."""
        return self._aimed.id if self._aimed is not None and self.is_watching(now_s) else None

    def is_watching(self, now_s: float) -> bool:
        """Return whether previews are arriving."""
        return now_s - self._observed_s < SWITCH_S

    def observe(self, cue: Cue, now_s: float) -> tuple[Guide, c.Shoot | c.OpenCluster | None]:
        """Return what to tell the operator about a preview, and the command that is due, if any."""
        if (state := self._state) is None or cue.seen.calibration is None:
            return Guide.NOTHING, None
        self.turned = None
        self._watch(cue, state, now_s)
        if (aimed := self._aimed) is not None and aimed.id != state.tag_id:
            return self._follow(aimed, cue.seen, state, now_s)
        guide, hold_s = self._judge_aim(cue.seen, state, now_s)
        if hold_s is None:
            self._useful_since_s = math.inf
            return guide, None
        if not self.is_automatic or self._is_spent(state):
            return Guide.PRESS if guide is Guide.HOLD else guide, None
        self._useful_since_s = min(self._useful_since_s, now_s)
        is_due = now_s - self._steady_since_s >= hold_s and cue.flash_ready is not False
        return guide, c.Shoot() if is_due else None

    def _watch(self, cue: Cue, state: WalkState, now_s: float) -> None:
        """Update what the camera points at, how far it has moved, and how long it was steady."""
        aimed, before = cue.seen.aimed, self._aimed
        elapsed_s = now_s - self._observed_s
        if (aimed and aimed.id) != (before and before.id) or elapsed_s > 2 * SWITCH_S:
            self._aimed_since_s = now_s
        if elapsed_s > 2 * SWITCH_S:
            self._useful_since_s = math.inf
        if aimed is not None:
            self._tag_seen_s = now_s if aimed.id == state.tag_id else -math.inf
        # In wind, or in an unsteady hand, waiting longer would not give a better photo.
        waited_s = max(now_s - self._useful_since_s - 1, 0.0)
        if cue.motion_per_s > STEADY_PER_S * (1 + waited_s):
            self._steady_since_s = math.inf
        else:
            self._steady_since_s = min(self._steady_since_s, now_s)
        if cue.motion_per_s > STEADY_PER_S:
            self._travel += cue.motion_per_s * min(elapsed_s, 0.3)
        if self._travel > MIN_TRAVEL:
            self._photos_in_place = 0
        self._aimed, self._observed_s = aimed, now_s

    def _follow(
        self, aimed: TagPose, seen: PreviewResult, state: WalkState, now_s: float
    ) -> tuple[Guide, c.OpenCluster | None]:
        """Move to another cluster once the camera has pointed at its tag for long enough."""
        stop = state.route.find_stop(aimed.id)
        if stop is None and state.route.planned:
            return Guide.FOREIGN_TAG, None
        is_settled = stop is not None and stop.state in SETTLED_STATES
        is_left_by_key = self._aimed_since_s <= self._chosen_s
        if is_left_by_key and (is_settled or now_s - self._chosen_s < KEEP_CHOICE_S):
            return Guide.FIND_TAG, None
        if _judge_range(aimed, seen) is Guide.CLOSER:  # It may only be in the background.
            self._aimed_since_s = now_s
            return Guide.CLOSER, None
        is_announced = state.cluster_state is ClusterState.ACCEPTED and aimed.id == state.next_tag
        is_due = now_s - self._aimed_since_s >= (NEXT_TAG_S if is_announced else SWITCH_S)
        is_free = state.camera is not CameraState.EXPOSING
        return Guide.OTHER_TAG, c.OpenCluster(aimed.id) if is_due and is_free else None

    def _judge_aim(
        self, seen: PreviewResult, state: WalkState, now_s: float
    ) -> tuple[Guide, float | None]:
        """Return the guide, and how long to be steady before a photo, or None if none is useful."""
        if not self._wants_photo(state):
            return Guide.NOTHING, None
        listed, has_moved = state.fruitlets, self._travel > MIN_TRAVEL
        if (aimed := self._aimed) is None:
            # From the side, the card may be edge-on. The scan uses such a view only if it fits.
            if not listed.used or now_s - self._tag_seen_s > EDGE_ON_S:
                return Guide.FIND_TAG, None
            is_steady = has_moved and self._steady_since_s <= now_s
            return (Guide.HOLD, UNSURE_STEADY_S) if is_steady else (Guide.MOVE, None)
        if (wrong_range := _judge_range(aimed, seen)) is not None:
            return wrong_range, None
        is_rejected = state.shown is not None and state.shown.record.action is Action.RETAKE
        if is_rejected or listed.next_step is NextStep.RETAKE:
            return Guide.HOLD, UNSURE_STEADY_S if state.shown else STEADY_S
        taken, bearing = self._scans[state.tag_id].bearings, compute_bearing(aimed)
        apart_deg = NEW_ANGLE_DEG if len(taken) < 3 else FILL_ANGLE_DEG
        self.turned = min([1.0, *(measure_angle_deg(bearing, each) / apart_deg for each in taken)])
        if self.turned == 1:
            return Guide.HOLD, STEADY_S
        # A small tag's pose is ambiguous, and its card swings, so the operator may know better.
        return Guide.MOVE, 2 * UNSURE_STEADY_S if has_moved else None

    def _wants_photo(self, state: WalkState) -> bool:
        """Return whether the current scan needs a view, and the camera and worker are free."""
        stop = None if state.tag_id is None else state.route.find_stop(state.tag_id)
        if stop is None or stop.is_calipered or self._scans[stop.tag_id].is_closed:
            return False
        is_open = state.fruitlets.next_step not in (NextStep.DONE, NextStep.CONFIRM)
        is_waiting = stop.state in (ClusterState.WAITING, ClusterState.SKIPPED)
        return is_open and not is_waiting and state.camera is CameraState.READY

    def _is_spent(self, state: WalkState) -> bool:
        """Return whether more automatic photos would probably only fill the disk."""
        photos = self._scans[state.tag_id].photos
        return photos >= MAX_PHOTOS or self._photos_in_place >= MAX_PHOTOS_IN_PLACE


def _judge_range(tag: TagPose, seen: PreviewResult) -> Guide | None:
    """Return the way to move if a tag is outside the working range, or else None."""
    assert seen.calibration is not None and tag.range_mm is not None  # It has a pose.
    working = seen.calibration.working_range
    if tag.range_mm in working:
        return None
    return Guide.FARTHER if tag.range_mm < working.near_mm else Guide.CLOSER
