"""The events of format 3 (version 0.10.0) that later formats lack or store differently.

A caliper size could replace the camera's, and a match was an entry under a fruitlet's number. Each
such entry names its row by the pixels of all of that row's detections.
"""

from collections.abc import Iterator, Sequence
from typing import Annotated, Literal

import msgspec
from msgspec import Meta
from msgspec.structs import asdict, replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import Event, UndoScope
from fieldcam.types import EntryId, Presence
from fieldcam.types.stored_lists import (
    Author,
    Confirmation,
    Id,
    Link,
    Millimeters,
    Number,
    PixelRef,
    Pixels,
    StoredList,
    StoredRow,
)


class Position(msgspec.Struct, frozen=True):
    """A GPS position."""

    latitude_deg: float
    longitude_deg: float
    accuracy_m: float

    def to_note(self, capture: EntryId) -> events.PhotoNoted:
        place = f"{self.latitude_deg:.7f}, {self.longitude_deg:.7f} (±{self.accuracy_m:.1f} m)"
        return events.PhotoNoted(capture, f"GPS position {place}")


class Captured(events.Captured, frozen=True):
    """A capture, with the place where it was taken."""

    position: Position | None = None


class Restarted(events.ScanEvent, frozen=True):
    """The operator discarded all that had been stated about the scan."""

    undo = UndoScope.WALK, "starting again"

    def describe(self) -> str:
        return "started again"


class KingChosen(events.ScanEvent, frozen=True):
    """A fruitlet is the cluster's king (central) fruit, which is now only a note."""

    undo = UndoScope.FRUITLETS, "the king fruit"
    number: Number

    def describe(self) -> str:
        return f"note: fruitlet {self.number} is the king"


class Calipered(events.Calipered, frozen=True, kw_only=True):
    """A size on a caliper sheet, or one that was entered for a row of the camera's list."""

    pixels: Pixels | None = None
    """The row's detections up to this visit, oldest first. Only format 3 has them."""
    views: tuple[Id, ...] = ()
    """The views of this visit's list."""
    seen_at: PixelRef | None = None
    """One of the row's detections, unless the size was entered on a sheet."""
    is_new: bool = False
    """Whether the row is none of the earlier visits' fruitlets."""
    overrides: bool = False
    """Whether it replaces the camera's size, unless it is a line of a finished sheet."""


class Missing(events.Missing, frozen=True, kw_only=True):
    """A fruitlet has fallen, or was not found. The first four fields are as in `Calipered`."""

    pixels: Pixels | None = None
    views: tuple[Id, ...] = ()
    seen_at: PixelRef | None = None
    is_new: bool = False
    is_present: bool = False
    """Whether it was called hidden on a picture, which only format 2 stored here."""


class Matched(events.CaliperEntry, frozen=True, kw_only=True):
    """A person gave a photographed fruit its number, and said which earlier one it is, if any."""

    undo = UndoScope.FRUITLETS, "the match"
    pixels: Pixels = ()
    is_new: bool = False

    def describe(self) -> str:
        return f"fruitlet {self.number} identified by hand"


class Added(events.CaliperEntry, frozen=True, kw_only=True):
    """A person added a fruitlet that no view shows. With a size, it is read as `Calipered`."""

    undo = UndoScope.FRUITLETS, "the added fruitlet"
    diameter_mm: Millimeters | None = None
    pixels: Pixels | None = None

    def describe(self) -> str:
        return f"fruitlet {self.number} added by hand"


class AddedWithSize(Calipered, frozen=True, kw_only=True):
    """An `Added` fruitlet that was measured with calipers."""

    def describe(self) -> str:
        return f"fruitlet {self.number} added by hand, {self.diameter_mm:.2f} mm"


class Retracted(events.CaliperEntry, frozen=True, kw_only=True):
    """The entry under a number was taken back, or has moved to another number."""

    undo = UndoScope.FRUITLETS, "removing the fruitlet"

    def describe(self) -> str:
        return f"entry of fruitlet {self.number} removed"


class _Confirmation(msgspec.Struct, frozen=True):
    present: Annotated[int, Meta(ge=0)]
    """The fruitlets on the tree, with those that only a caliper entry lists."""
    is_complete: bool


class _Row(StoredRow, frozen=True):
    """A member of a list, or else a missing fruitlet with its `absence`."""

    is_added: bool = False
    earlier: Pixels = ()
    """The earlier detections of a fruitlet that no photo shows."""
    match: Link | None = None
    absence: Literal["stated_fall", "inferred_fall", "not_seen"] | None = None


class _CheckedList(StoredList, frozen=True):
    """A list of format 3 or 4. No value of one can be taken for a value of the other."""

    rows: tuple[_Row, ...] = ()
    missing: tuple[_Row, ...] = ()
    removed: tuple[StoredRow | PixelRef, ...] = ()  # type: ignore[assignment]
    unlisted: Pixels | None = None  # type: ignore[assignment]
    confirmation: Confirmation | _Confirmation | None = None  # type: ignore[assignment]
    highest_number: Annotated[int, Meta(ge=0, le=999)] = msgspec.field(
        default=0, name="last_number"
    )
    accepted_gain: int | None = None


class ListStored(events.ListStored, frozen=True):
    """A list as either format stored it."""

    checked: _CheckedList


KINDS = Captured, Restarted, KingChosen, Calipered, Missing, Matched, Added, Retracted, ListStored
"""The kinds that are stored under these names."""


def convert_event(event: Event, entry: EntryId) -> Iterator[Event]:
    """Yield what one of an entry's events means today."""
    match event:
        case Captured(position=Position() as position):
            yield event
            yield position.to_note(entry)
        case ListStored():
            fields = asdict(event)
            fields["checked"] = _convert_list(event.checked)
            yield events.ListStored(**fields)
        case Added(diameter_mm=float()):
            yield AddedWithSize(**asdict(event), is_new=not event.pixels, overrides=True)
        case Calipered(pixels=tuple() as pixels) | Missing(pixels=tuple() as pixels):
            yield replace(event, earlier=tuple(at for at in pixels if at[0] not in event.views))
        case _:
            yield event


def _convert_list(old: _CheckedList) -> StoredList:
    rows = tuple(map(_convert_row, old.rows))
    if old.accepted_gain is not None:
        rows = tuple(replace(row, is_accepted=True) for row in rows)
    removed = [
        row if isinstance(row, StoredRow) else StoredRow(None, (row,)) for row in old.removed
    ]
    if old.highest_number:  # A removed row keeps its number from being given out again.
        removed.append(StoredRow(old.highest_number))
    fields = {name: getattr(old, name) for name in StoredList.__struct_fields__}
    fields.update(
        rows=(*rows, *map(_convert_row, old.missing)),
        removed=tuple(removed),
        unlisted=old.unlisted or (),
        confirmation=_convert_confirmation(old.confirmation, rows),
    )
    return StoredList(**fields)


def _convert_row(old: _Row) -> StoredRow:
    stated = old.match if old.pixels else Link(old.number, old.earlier)
    link = stated and replace(stated, confidence=1.0, made_by=Author.PERSON)
    made_by = Author.PERSON if old.is_added or old.absence == "stated_fall" else Author.TRACKER
    absence = Presence.NOT_SEEN if old.absence == "not_seen" else Presence.FALLEN
    presence = Presence.SEEN if old.absence is None else absence
    row = StoredRow(old.number, old.pixels, old.outline, link, made_by, presence)
    return replace(row, is_accepted=old.is_accepted)


def _convert_confirmation(
    old: Confirmation | _Confirmation | None, rows: Sequence[StoredRow]
) -> Confirmation | None:
    if not isinstance(old, _Confirmation):
        return old
    # Without rows, a complete list would now say that the cluster is bare.
    is_only_by_hand = old.present and not rows
    return (
        Confirmation.COMPLETE if old.is_complete and not is_only_by_hand else Confirmation.MEMBERS
    )
