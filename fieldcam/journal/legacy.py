"""The conversion of older versions' events, so that the fold knows only the current ones.

Two changes need none. Before version 0.8.0, a pass had no end, but finishing a scan accepted its
views, and an accepted view is still used. A count also stored its list's length, which is ignored.
"""

from msgspec.structs import replace

from fieldcam.journal import events
from fieldcam.types import Answer, EntryId


def convert_event(event: events.Event, block: EntryId | None) -> events.Event:
    """Return an event of a block's entry as the current version would have written it."""
    if isinstance(event, events.Withdrawn) and block is not None:
        return events.PassExcluded(block, (event.capture,), events.Exclusion.WITHDRAWN)
    if isinstance(event, events.Missing) and event.answer is Answer.HIDDEN and event.seen_at:
        return replace(event, is_present=True)  # Version 0.5.0 lacked that field.
    return event
