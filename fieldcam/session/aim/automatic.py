"""Fires by itself once all cues are right for a moment; never twice at one cluster."""

from dataclasses import dataclass, field

from fieldcam.values import ClusterState
from fieldcam.values.cue import Cue
from fieldcam.values.state import CameraState, WalkState

REQUIRED_PREVIEWS = 2
"""The number of consecutive good previews required, which take about a second."""


@dataclass(slots=True)
class AutoCapture:
    """A trigger that fires once per cluster when the cues stay good. It is off by default."""

    on: bool = False
    _fired: set[int] = field(default_factory=set)
    _tag_id: int | None = None
    _streak: int = 0
    """The number of consecutive good previews at the current cluster."""

    def toggle(self) -> None:
        """Turn automatic capture on or off."""
        self.on, self._streak = not self.on, 0

    def is_eligible(self, state: WalkState) -> bool:
        """Return whether the current cluster can still be captured automatically.

        It cannot if it has a capture, or if it is new, because a new tag stays in view.
        """
        new = state.tag_id is None
        return not new and state.tag_id not in self._fired and state.shown is None

    def should_fire(self, cue: Cue, state: WalkState) -> bool:
        """Process a cue and return whether to capture now."""
        if state.tag_id != self._tag_id:
            self._tag_id, self._streak = state.tag_id, 0
        is_good = (
            cue.ready and cue.expected_tag == state.tag_id and state.camera is CameraState.READY
        )
        self._streak = self._streak + 1 if is_good else 0
        if not self.on or self._streak < REQUIRED_PREVIEWS or not self.is_eligible(state):
            return False
        if state.tag_id is not None:
            self._fired.add(state.tag_id)
        self._streak = 0
        return True


def has_advanced(before: WalkState, state: WalkState) -> bool:
    """Return whether the cluster of `before` was just accepted and the next has no capture."""
    if before.tag_id is None or state.tag_id in (None, before.tag_id) or state.shown is not None:
        return False
    stops = (walk.route.find_stop(before.tag_id) for walk in (before, state))
    then, now = (stop is not None and stop.state is ClusterState.ACCEPTED for stop in stops)
    return now and not then
