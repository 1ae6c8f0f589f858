"""The conversion of walk events into status messages and sounds."""

from dataclasses import dataclass

from fieldcam._util.text import format_count
from fieldcam.camera.autocapture.machine import PassEnded, PassStarted
from fieldcam.types import cluster_name
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.ui.views.band import Tune
from fieldcam.worker.submission import AnalysisFailed, VerdictReady
from fieldcam.workflows.walk import messages


@dataclass(frozen=True, slots=True)
class Notice:
    """A status message for the operator."""

    text: str
    bad: bool = False
    tune: Tune | None = None
    unsaved: bool = False
    """Whether something could not be written."""
    is_routine: bool = False
    """Whether the band says the same, so that it needs no line of its own."""
    speech: str = ""
    """What is said after the tune."""
    is_reply: bool = False
    """Whether it says what a command did, which the next photo makes out of date."""


LOW_BATTERY = Notice(
    "The battery is low. Charge or change it.", bad=True, tune=Tune.ERROR, speech="battery low"
)


def to_notice(event: messages.Message) -> Notice | None:
    """Return the notice for an event, or None if it only changes the display."""
    match event:
        case messages.Done(text):
            return Notice(text, is_reply=True)
        case messages.Refused(text):
            return Notice(text, bad=True)
        case messages.CorruptionFound(text):
            return Notice(text, bad=True, tune=Tune.ERROR)
        case messages.ProviderFailed(text):
            return Notice(text, bad=True)
        case messages.Saved(_, tag_id, duration_ms):
            text = f"{_format_cluster(tag_id)} saved ({duration_ms:.0f} ms)."
            return Notice(text, tune=Tune.PHOTO, is_routine=True)
        case PassStarted(tag_id):
            return Notice(f"{_format_cluster(tag_id)}: loop.", tune=Tune.CIRCLE, is_routine=True)
        case PassEnded(tag_id, views):
            text = f"{_format_cluster(tag_id)}: the loop took {format_count(views, 'photo')}."
            return Notice(text, tune=Tune.STOP, is_routine=True)
        case VerdictReady(_, tag_id, verdict, duration_ms, step):
            outcome = f"photo {verdict.status}" if step is None else step
            text = f"{_format_cluster(tag_id)}: {outcome} ({duration_ms / 1000:.1f} s)."
            if step is NextStep.RETAKE and verdict.reasons:
                return Notice(f"The photo was not used. {verdict.reasons[0].text}", bad=True)
            return Notice(text, is_routine=True)
        case AnalysisFailed(_, tag_id, error):
            return Notice(f"{_format_cluster(tag_id)}: {error}", bad=True, tune=Tune.ERROR)
        case messages.CameraReady(missed, notes):
            last = (f"The last photo was not taken: {missed}",) if missed else ()
            return Notice(
                " ".join(("The camera is ready.", *last, *notes)), is_routine=not (last or notes)
            )
        case messages.CameraFailed(error, lost=True):
            return Notice(str(error), bad=True, is_routine=True)
        case messages.CameraFailed(error) | messages.TaskFailed(error):
            return Notice(str(error), bad=True, tune=Tune.ERROR)
        case messages.StorageFailed(error):
            return Notice(f"Not saved: {error}", bad=True, tune=Tune.ERROR, unsaved=True)
        case _:
            return None


def _format_cluster(tag_id: int | None) -> str:
    return "New tag" if tag_id is None else cluster_name(tag_id).capitalize()
