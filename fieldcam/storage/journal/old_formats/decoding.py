"""The conversion of the events of formats 2 to 4, whose entries do not name their format."""

from collections.abc import Sequence

from fieldcam.storage.journal.events import Event
from fieldcam.storage.journal.old_formats import format2, format3
from fieldcam.types import EntryId

OLD_KINDS: tuple[type[Event], ...] = (*format2.KINDS, *format3.KINDS)
"""These take the place of today's kinds of the same name."""


def convert_events(
    stored: Sequence[Event], entry: EntryId, block: EntryId | None
) -> tuple[Event, ...]:
    """Return what the events of an old entry mean today."""
    events = format2.convert_events(stored, block)
    return tuple(new for event in events for new in format3.convert_event(event, entry))
