"""The events of older versions, and their conversion, so that the fold knows only current ones.

Before version 0.9.0, the app stored its own decisions: it accepted or rejected each view when it
finished a scan, and excluded the passes that a later one replaced. Those are derived now. An
acceptance is still read, as if a person had kept the view, because passes had no recorded end
before version 0.8.0, and because it may have answered a warning.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import CaptureEvent, Event, Exclusion
from fieldcam.types import Action, Answer, EntryId

_REPLACING_EVENTS = events.PassRecorded, events.CalipersFinished, events.Counted
"""An exclusion in one entry with such an event was the app's."""


class Decided(CaptureEvent, frozen=True):
    """The capture was accepted for its scan, or rejected, before version 0.9.0."""

    action: Action
    follows_verdict: bool | None = None
    """Whether the app decided. Before version 0.7.0, this was not recorded."""


class Withdrawn(CaptureEvent, frozen=True):
    """The capture's import was taken back before version 0.8.0."""


def convert_events(stored: Sequence[Event], block: EntryId | None) -> Iterator[Event]:
    """Yield the events of a block's entry as the current version would have written them."""
    decisions = [event for event in stored if isinstance(event, Decided)]
    # The app rejected views when it finished their scan, and so accepted others.
    is_finish = any(decision.action is Action.ACCEPT for decision in decisions)
    is_replacement = any(isinstance(event, _REPLACING_EVENTS) for event in stored)
    for event in stored:
        match event:
            case Decided(action=Action.ACCEPT):
                yield events.Kept(event.capture)
            case Decided() if block is not None:
                is_by_app = is_finish if event.follows_verdict is None else event.follows_verdict
                if not is_by_app:
                    yield events.PassExcluded(block, (event.capture,), Exclusion.RETAKEN)
            case Withdrawn() if block is not None:
                yield events.PassExcluded(block, (event.capture,), Exclusion.WITHDRAWN)
            case events.PassExcluded() if is_replacement:
                continue
            case events.ClusterConfirmed(captures=()):
                # Its entry stored the numbers of the views that it was about.
                numbered = (other.capture for other in stored if isinstance(other, events.Numbered))
                yield replace(event, captures=tuple(dict.fromkeys(numbered)))
            case events.Missing(answer=Answer.HIDDEN) if event.seen_at:
                yield replace(event, is_present=True)  # Version 0.5.0 lacked that field.
            case _:
                yield event
