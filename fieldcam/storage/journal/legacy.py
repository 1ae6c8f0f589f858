"""The events of older versions, and their conversion, so that the fold knows only current ones.

Before version 0.9.0, the app stored its own decisions: it accepted or rejected each view when it
finished a scan, and excluded the passes that a later one replaced. Those are derived now. An
acceptance is still read, as if a person had kept the view, because passes had no recorded end
before version 0.8.0, and because it may have answered a warning.

Before version 0.10.0, each correction on a picture was an event, and the app stored its numbers.
Those corrections are not replayed: they only make their scan unknown. The numbers only tie the
caliper entries of that time to their fruit. These classes declare just the fields that are read.
"""

import math
from collections.abc import Iterator, Sequence

from msgspec import Raw
from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import CaptureEvent, Event, Exclusion, FruitletEvent, ScanEvent
from fieldcam.types import Action, Answer, EntryId
from fieldcam.types.checked_lists import CheckedList, Confirmation, Id, Number, Pixel

SAME_FRUIT_PX = 8
"""Another analysis moves a fruitlet's center by less, and two fruitlets are farther apart."""
_REPLACING_EVENTS = events.PassRecorded, events.CalipersFinished, events.Counted
"""An exclusion in one entry with such an event was the app's."""


class Decided(CaptureEvent, frozen=True):
    """The capture was accepted for its scan, or rejected, before version 0.9.0."""

    action: Action
    follows_verdict: bool | None = None
    """Whether the app decided. Before version 0.7.0, this was not recorded."""


class Withdrawn(CaptureEvent, frozen=True):
    """The capture's import was taken back before version 0.8.0."""


class ViewCorrection(CaptureEvent, frozen=True):
    """A correction on one picture."""

    def describe(self) -> str:
        """Return its line in a list of corrections."""
        return "corrected before version 0.10.0"


class Outlined(ViewCorrection, frozen=True):
    """A fruit was measured by hand."""


class Included(ViewCorrection, frozen=True):
    """A detection was put on the list."""


class Struck(ViewCorrection, frozen=True):
    """A detection was removed from the list."""


class TargetChosen(ViewCorrection, frozen=True):
    """Another cluster was chosen."""


class Numbered(CaptureEvent, frozen=True):
    """A detection got a number, from the app unless it `is_confirmed`."""

    at_px: Pixel
    tag_id: events.Count
    number: Number
    is_confirmed: bool = False


class ClusterConfirmed(ScanEvent, frozen=True):
    """The list was said to be of the tag's cluster."""


class Unphotographed(ScanEvent, frozen=True):
    """A fruitlet that was sized by hand was said to be in no view."""


class ListEvent(ScanEvent, frozen=True):
    """A statement about whether the scan's list is final."""

    @property
    def fact(self) -> str:
        """The name of `ListStored`, so that these replace each other."""
        return "the list"


class ListConfirmed(ListEvent, frozen=True):
    """The list was confirmed."""

    captures: tuple[Id, ...]
    fruitlets: tuple[Raw, ...]
    is_complete: bool

    def describe(self) -> str:
        """Return its line in a list of corrections."""
        return "confirmed before version 0.10.0"


class ListReopened(ListEvent, frozen=True):
    """The confirmation was taken back."""


def is_old_correction(command: Event) -> bool:
    """Return whether the first event of an entry is a correction that is no longer replayed."""
    match command:
        case ViewCorrection() | ClusterConfirmed() | ListConfirmed() | Numbered(is_confirmed=True):
            return True
        case events.Added(diameter_mm=None) | events.Missing(is_present=True):
            return True
    return False


def tie_to_fruit(
    event: FruitletEvent, numbers: Sequence[Numbered], is_first: bool
) -> FruitletEvent:
    """Return an old statement with its fruit's pixels and its last number.

    Args:
        event: The statement.
        numbers: The numbers that were stored for its cluster's captures up to its day, in the order
            of the captures, without those of a crew that its author did not know of.
        is_first: Whether no earlier visit has a statement with its number.
    """
    latest = {(stored.capture, stored.at_px): stored.number for stored in numbers}
    number = event.number
    shown = []
    if event.seen_at is not None:
        shown.append(event.seen_at)
        for (capture, at_px), last_number in latest.items():
            if capture == event.seen_at[0] and math.dist(at_px, event.seen_at[1]) < SAME_FRUIT_PX:
                number = last_number
    pixels = (*(pixel for pixel in latest if latest[pixel] == number), *shown)
    is_new = isinstance(event, events.Added) or (is_first and bool(numbers))
    return replace(event, number=number, pixels=pixels, is_new=is_new and not pixels)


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
            case ListConfirmed(fruitlets=(), is_complete=True):
                bare = CheckedList(event.captures, confirmation=Confirmation(0, is_complete=True))
                yield events.ListStored(event.visit, event.tag_id, bare, "called bare")
            case events.Missing(answer=Answer.HIDDEN, pixels=None) if event.seen_at:
                yield replace(event, is_present=True)  # Version 0.5.0 lacked that field.
            case _:
                yield event
