"""The conversion of walk events into status messages and sounds."""

from dataclasses import dataclass, replace

from fieldcam._util.text import format_count
from fieldcam.tui.keys import get_key_label
from fieldcam.tui.sound import Tune
from fieldcam.types import Status, cluster_name, events
from fieldcam.types.events import Alternative, SyncOutcome, SyncResult
from fieldcam.types.scans import NextStep
from fieldcam.types.state import WalkState

TUNES = {Status.ACCEPT: Tune.GOOD, Status.CONFIRM: Tune.ASK, Status.RETAKE: Tune.BAD}
STEP_TUNES = {NextStep.DONE: Tune.GOOD, NextStep.CONFIRM: Tune.ASK, NextStep.RETAKE: Tune.BAD}


@dataclass(frozen=True, slots=True)
class Notice:
    """A status message for the operator."""

    text: str
    bad: bool = False
    tune: Tune | None = None
    unsaved: bool = False
    """Whether something could not be written."""
    late: bool = False
    """Whether it is asynchronous, so that it must not replace the reply to a key."""

    def extend(self, text: str) -> "Notice":
        """Return this notice with more text appended."""
        return replace(self, text=f"{self.text} {text}".lstrip())


def to_notice(event: events.LiveEvent, state: WalkState | None = None) -> Notice | None:
    """Return the notice for an event, or None if it only changes the display.

    `state` is the last state that was shown.
    """
    match event:
        case events.Done(text):
            return Notice(text)
        case events.Refused(text, alternative):
            return Notice(format_refusal(text, alternative), bad=True)
        case events.CorruptionFound(text):
            return Notice(text, bad=True, tune=Tune.BAD)
        case events.PositionLost(text):
            return Notice(text, bad=True)
        case events.Saved(_, tag_id, duration_ms):
            return Notice(f"{_format_cluster(tag_id)} saved ({duration_ms:.0f} ms).")
        case events.VerdictReady(capture, tag_id, verdict, duration_ms, step):
            took = f"{duration_ms / 1000:.1f} s"
            shown = None if state is None else state.shown
            newer = shown is not None and shown.record.tag_id == tag_id and shown.id != capture.key
            name = _format_cluster(tag_id)
            if newer:
                name = f"An earlier photo of {name.lower()}"
            if step is None or newer:
                outcome, tune = f"photo {verdict.status.upper()}", TUNES[verdict.status]
            else:
                outcome, tune = step.upper(), STEP_TUNES.get(step, Tune.MORE)
            return Notice(f"{name}: {outcome} ({took}).", tune=tune, late=True)
        case events.AnalysisFailed(_, tag_id, error):
            return Notice(f"{_format_cluster(tag_id)}: {error}", bad=True, tune=Tune.BAD)
        case events.CameraReady(missed, notes):
            last = (f"The last photo was not taken: {missed}",) if missed else ()
            return Notice(" ".join(("The camera is ready.", *last, *notes)))
        case events.CameraFailed(error) | events.TaskFailed(error):
            return Notice(str(error), bad=True, tune=Tune.BAD)
        case events.StorageFailed(error):
            return Notice(f"NOT SAVED: {error}", bad=True, tune=Tune.BAD, unsaved=True)
        case events.SyncEnded(results):
            message = " ".join(map(_format_sync_result, results))
            if any(each.outcome is SyncOutcome.FAILED for each in results):
                return Notice(message, bad=True, tune=Tune.BAD)
            return Notice(message, late=True)
        case _:
            return None


def _format_sync_result(result: SyncResult) -> str:
    """Return a sentence on how a sync to one remote ended."""
    sent = format_count(result.photos, "photo")
    outcome = {
        SyncOutcome.SENT: f"finished and sent {sent}.",
        SyncOutcome.NO_NEW_PHOTOS: "finished. There were no new photos.",
        SyncOutcome.FAILED: f"failed: {result.error}",
        SyncOutcome.CANCELED: "was canceled. Start it again on the Device screen.",
    }[result.outcome]
    return f"Sync to {result.target} {outcome}"


def format_refusal(text: str, alternative: Alternative | None) -> str:
    """Format the reason why a command was refused, with the keys that help."""
    return text if alternative is None else f"{text} {_format_alternative(alternative)}."


def _format_alternative(alternative: Alternative) -> str:
    """Return the key hint that tells the operator what to do instead of a refused command."""
    return {
        Alternative.ADD_FRUITLET: f"If the list lacks one, press {get_key_label('+')}",
        Alternative.SET_TAG_OR_RETAKE: (
            f"Press {get_key_label('T')} to set the tag or {get_key_label('R')} to retake the photo"
        ),
        Alternative.RETAKE_OR_SET_TAG: (
            f"Press {get_key_label('R')} to retake the photo or {get_key_label('T')} to set the tag"
        ),
        Alternative.MARK_EDGES: "On the Photo screen, press E to mark its edges",
        Alternative.ASSIGN_TREES: (
            f"Press {get_key_label('E')} for Setup, then choose Route to import a CSV file"
        ),
    }[alternative]


def _format_cluster(tag_id: int | None) -> str:
    return "New tag" if tag_id is None else cluster_name(tag_id).capitalize()
