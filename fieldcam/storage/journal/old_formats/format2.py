"""The events of format 2 (versions 0.5.0 to 0.9.0) that format 3 no longer wrote.

Each correction on a picture was an event about one detection, and the app stored its own numbers
and, before version 0.9.0, its own decisions. Those are derived now.
"""

from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import CaptureEvent, Event, Exclusion, UndoScope
from fieldcam.storage.journal.old_formats import format3
from fieldcam.types import Action, Answer, Detection, EntryId
from fieldcam.types.serialization import check_detection
from fieldcam.types.stored_lists import (
    Confirmation,
    Id,
    Number,
    Pixel,
    Pixels,
    StoredList,
    StoredRow,
)
from fieldcam.types.warps import PixelWarp

_REPLACING_EVENTS = events.PassRecorded, events.CalipersFinished, events.Counted
"""An exclusion in one entry with such an event was the app's."""


class Decided(CaptureEvent, frozen=True):
    """The capture was accepted for its scan, or rejected."""

    action: Action
    follows_verdict: bool | None = None
    """Whether the app decided. Before version 0.7.0, this was not recorded."""


class Withdrawn(CaptureEvent, frozen=True):
    """The capture's import was taken back."""


class Outlined(CaptureEvent, frozen=True):
    """A person pointed at a fruit. The fields are those of an `Outline`."""

    undo = UndoScope.FRUITLETS, "the added fruitlet"
    detection: Detection
    is_span: bool = False
    correction: str | None = None
    warp: PixelWarp = PixelWarp()
    is_circle: bool = False

    def __post_init__(self) -> None:
        check_detection(self.detection)

    def describe(self) -> str:
        return "fruitlet marked on the photo"


class Included(CaptureEvent, frozen=True):
    """A person put the fruit at a pixel on the list."""

    undo = UndoScope.FRUITLETS, "the added fruitlet"
    at_px: Pixel

    def describe(self) -> str:
        return "fruitlet added on the photo"


class TargetChosen(CaptureEvent, frozen=True):
    """A person said that the fruit at a pixel is of the tag's cluster."""

    undo = UndoScope.WALK, "the target choice"
    at_px: Pixel

    def describe(self) -> str:
        return f"the cluster at pixel {self.at_px[0]}, {self.at_px[1]} is the target"


class Struck(CaptureEvent, frozen=True):
    """A person took the fruit at a pixel off the list."""

    undo = UndoScope.FRUITLETS, "removing the fruitlet"
    at_px: Pixel
    number: Number

    def describe(self) -> str:
        return f"fruitlet {self.number} removed"


class Numbered(CaptureEvent, frozen=True):
    """The fruit at a pixel got a number, from the app unless it `is_confirmed`."""

    undo = UndoScope.FRUITLETS, "the match"
    at_px: Pixel
    tag_id: events.Count
    number: Number
    is_confirmed: bool = False
    scope: str = "link"
    """What a person confirmed. Only a link says which earlier fruitlet this is."""

    def describe(self) -> str:
        return f"fruitlet {self.number} identified by hand" if self.is_confirmed else ""


class ClusterConfirmed(events.ScanEvent, frozen=True):
    """A person said that the list shows the tag's cluster, and that of the earlier visits."""

    undo = UndoScope.FRUITLETS, "the answer"

    def describe(self) -> str:
        return "cluster confirmed"


class Unphotographed(events.ScanEvent, frozen=True):
    """A fruitlet that was sized by hand is in no view, which its lack of pixels says too."""

    number: Number

    def describe(self) -> str:
        return f"note: fruitlet {self.number} is in no photo"


class _ConfirmedFruitlet(msgspec.Struct, frozen=True):
    number: Number
    pixels: Pixels = ()


class ListConfirmed(events.ScanEvent, frozen=True):
    """A person confirmed a list. It is read as a `ConfirmedList`."""

    captures: tuple[Id, ...]
    fruitlets: tuple[_ConfirmedFruitlet, ...]
    is_complete: bool
    is_same_cluster: bool | None = None
    earlier: Pixels = ()
    """The detections of the earlier list that the person compared with this one."""


class ConfirmedList(events.ListStored, frozen=True):
    """A confirmed list that names neither its missing rows nor the fruit that it leaves out."""

    other_cluster: Pixels = ()
    """The detections of an earlier list that the person took for another cluster's."""


class ListReopened(events.ScanEvent, frozen=True):
    """A confirmation was taken back."""

    undo = UndoScope.FRUITLETS, "reopening the list"
    fact = events.ListStored.fact  # These replace each other.

    def describe(self) -> str:
        return "list reopened"


KINDS = (
    *(Decided, Withdrawn, Outlined, Included, TargetChosen, Struck, Numbered),
    *(ClusterConfirmed, Unphotographed, ListConfirmed, ListReopened),
)
"""The kinds that are stored under these names."""


def convert_events(stored: Sequence[Event], block: EntryId | None) -> Iterator[Event]:
    """Yield the events of a block's entry as format 3 would have them."""
    # The app rejected views when it finished their scan, and so accepted others.
    decisions = [event for event in stored if isinstance(event, Decided)]
    is_finish = any(decision.action is Action.ACCEPT for decision in decisions)
    is_replacement = any(isinstance(event, _REPLACING_EVENTS) for event in stored)
    for event in stored:
        match event:
            case Decided(action=Action.ACCEPT):  # Passes had no recorded end before version 0.8.0.
                yield events.Kept(event.capture)
            case Decided() if block is not None:
                is_by_app = is_finish if event.follows_verdict is None else event.follows_verdict
                if not is_by_app:
                    yield events.PassExcluded(block, (event.capture,), Exclusion.RETAKEN)
            case Withdrawn() if block is not None:
                yield events.PassExcluded(block, (event.capture,), Exclusion.WITHDRAWN)
            case events.PassExcluded() if is_replacement:
                continue
            case ListConfirmed():
                yield _convert_confirmation(event)
            case format3.Missing(answer=Answer.HIDDEN, pixels=None) if event.seen_at:
                yield replace(event, is_present=True)  # Version 0.5.0 lacked that field.
            case _:
                yield event


def _convert_confirmation(event: ListConfirmed) -> ConfirmedList:
    rows = tuple(StoredRow(row.number, row.pixels) for row in event.fruitlets)
    own = tuple(at for row in rows for at in row.pixels)
    checked = StoredList(
        event.captures,
        rows,
        confirmation=Confirmation.COMPLETE if event.is_complete else Confirmation.MEMBERS,
        counted=len(rows) if event.is_complete else None,
        same_cluster=event.earlier + own if event.is_same_cluster else (),
    )
    summary = "called bare" if checked.is_bare else "list confirmed"
    other_cluster = event.earlier if event.is_same_cluster is False and rows else ()
    return ConfirmedList(
        event.visit, event.tag_id, checked, summary, not rows, other_cluster=other_cluster
    )
