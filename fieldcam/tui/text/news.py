"""The conversion of walk events into status messages and sounds."""

from dataclasses import dataclass, replace

from fieldcam.tui.keys import key
from fieldcam.tui.sound import Tune
from fieldcam.values import Status, cluster_name, events
from fieldcam.values.events import Instead, SyncOutcome, SyncResult
from fieldcam.values.state import WalkState
from fieldcam.words import number_of

TUNES = {Status.ACCEPT: Tune.GOOD, Status.CONFIRM: Tune.ASK, Status.RETAKE: Tune.BAD}


@dataclass(frozen=True, slots=True)
class News:
    """A status message for the operator."""

    sentence: str
    bad: bool = False
    tune: Tune | None = None
    unsaved: bool = False
    """Whether something could not be written."""
    late: bool = False
    """Whether it is asynchronous, so that it must not replace the reply to a key."""

    def followed_by(self, sentence: str) -> "News":
        """Return this notice with more text appended."""
        return replace(self, sentence=f"{self.sentence} {sentence}".lstrip())


def news(event: events.LiveEvent, state: WalkState | None = None) -> News | None:
    """Return the notice for an event, or None if it only changes the display.

    `state` is the last state that was shown.
    """
    match event:
        case events.Done(sentence):
            return News(sentence)
        case events.Refused(sentence, instead):
            return News(refusal(sentence, instead), bad=True)
        case events.Damaged(sentence):
            return News(sentence, bad=True, tune=Tune.BAD)
        case events.Unlocated(sentence):
            return News(sentence, bad=True)
        case events.Saved(_, tag_id, duration_ms):
            return News(f"{_name(tag_id)} saved ({duration_ms:.0f} ms).")
        case events.VerdictReady(capture, tag_id, verdict, duration_ms):
            status = verdict.status
            took = f"{duration_ms / 1000:.1f} s"
            shown = None if state is None else state.shown
            newer = shown is not None and shown.record.tag_id == tag_id and shown.id != capture.key
            name = _name(tag_id)
            if newer:
                name = f"An earlier photo of {name.lower()}"
            return News(f"{name}: {status.upper()} ({took}).", tune=TUNES[status], late=True)
        case events.AnalysisTrouble(_, tag_id, error):
            return News(f"{_name(tag_id)}: {error}", bad=True, tune=Tune.BAD)
        case events.CameraReady(missed, notes):
            last = (f"The last photo was not taken: {missed}",) if missed else ()
            return News(" ".join(("The camera is ready.", *last, *notes)))
        case events.CameraTrouble(error) | events.TaskFailed(error):
            return News(str(error), bad=True, tune=Tune.BAD)
        case events.StorageTrouble(error):
            return News(f"NOT SAVED: {error}", bad=True, tune=Tune.BAD, unsaved=True)
        case events.SyncEnded(results):
            message = " ".join(map(_format_sync_result, results))
            if any(each.outcome is SyncOutcome.FAILED for each in results):
                return News(message, bad=True, tune=Tune.BAD)
            return News(message, late=True)
        case _:
            return None


def _format_sync_result(result: SyncResult) -> str:
    sent = number_of(result.photos, "photo")
    outcome = {
        SyncOutcome.SENT: f"finished: {sent} sent.",
        SyncOutcome.NO_NEW_PHOTOS: "finished: no new photos.",
        SyncOutcome.FAILED: f"failed: {result.error}",
        SyncOutcome.CANCELED: "was canceled. Start it again on the Device screen.",
    }[result.outcome]
    return f"Sync to {result.target} {outcome}"


def refusal(sentence: str, instead: Instead | None) -> str:
    """Format the reason why a command was refused, with the keys that help."""
    return sentence if instead is None else f"{sentence.removesuffix('.')}: {_helps(instead)}."


def _helps(instead: Instead) -> str:
    return {
        Instead.ANSWER_OR_RETAKE: f"{key('F')} fallen, {key('H')} hidden, or {key('R')} retake",
        Instead.MARK_UNSEEN: f"{key('F')} and {key('H')} are for fruitlets that no photo shows",
        Instead.COMPARE_DAYS: "T compares the days, then press F or H",
        Instead.SAY_TAG_OR_RETAKE: f"{key('T')} sets it, {key('R')} retakes",
        Instead.RETAKE_OR_SAY_TAG: f"{key('R')} retakes, {key('T')} sets the tag",
        Instead.UNDO_ANSWER: f"{key('U')} on Walk undoes the last answer",
        Instead.UNDO_DECISION: f"{key('U')} on Walk undoes that",
        Instead.GIVE_TREES: f"import a CSV file in Set-up ({key('E')}, Route)",
    }[instead]


def _name(tag_id: int | None) -> str:
    return "New tag" if tag_id is None else cluster_name(tag_id).capitalize()
