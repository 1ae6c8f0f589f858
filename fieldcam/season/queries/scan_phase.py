"""How far the current cluster's scan has come, which decides what the band asks for."""

from enum import Enum, auto

from fieldcam.season.commands.state import WalkState
from fieldcam.types import ScanState
from fieldcam.types.fruitlet_lists import NextStep


class ScanPhase(Enum):
    """The situation at the current cluster, while no photo is being taken or analyzed."""

    NO_CLUSTER = auto()
    SKIPPED = auto()
    BARE = auto()
    INTERRUPTED = auto()
    UNSEEN_WARNING = auto()
    """An imported photo awaits a person's decision."""
    OTHER_FRUIT = auto()
    """A person has said that the photos do not show the cluster."""
    NEEDS_VIEW = auto()
    NEEDS_CHECK = auto()
    DONE = auto()


def find_scan_phase(state: WalkState) -> ScanPhase:
    """Return the phase by the route if that has settled the cluster, or else by its views."""
    if state.tag_id is None and state.shown is None:
        return ScanPhase.NO_CLUSTER
    listed = state.fruitlets
    if listed.is_empty and listed.needs_check and state.scan_state is not ScanState.WAITING:
        return ScanPhase.NEEDS_CHECK
    match state.scan_state:
        case ScanState.SKIPPED:
            return ScanPhase.SKIPPED
        case ScanState.BARE:
            return ScanPhase.BARE
        case ScanState.MEASURED if not listed.used:  # By hand.
            return ScanPhase.DONE
    return _find_phase_of_views(state)


def _find_phase_of_views(state: WalkState) -> ScanPhase:
    listed = state.fruitlets
    if listed.is_interrupted:
        return ScanPhase.INTERRUPTED
    if state.scan_state.is_due and state.tag_id is not None:
        views = state.season.get_scan(state.tag_id, state.day).views
        if any(view.has_unseen_warning for view in views):
            return ScanPhase.UNSEEN_WARNING
        if listed.is_confirmed and not listed.needs_check:
            return ScanPhase.OTHER_FRUIT
    by_step = {NextStep.DONE: ScanPhase.DONE, NextStep.CONFIRM: ScanPhase.NEEDS_CHECK}
    return by_step.get(listed.next_step, ScanPhase.NEEDS_VIEW)
