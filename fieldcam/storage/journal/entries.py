"""A journal entry: the events of one command, with their author, time and vector clock.

An entry is stored, synced and undone as a whole. Its ID is the hash of its JSON, so the ID is also
its checksum, and an entry that arrives twice is the same entry.
"""

import operator
from collections.abc import Hashable, Sequence
from datetime import datetime
from functools import cached_property, reduce
from hashlib import sha256
from typing import Annotated

import msgspec
from msgspec import Meta

from fieldcam.storage.journal.events import (
    Captured,
    Count,
    Event,
    Line,
    PassEvent,
    Text,
    check_year,
    list_kinds,
)
from fieldcam.storage.journal.old_formats import format2, format3
from fieldcam.types import EntryId
from fieldcam.types.serialization import dump_json, unpack_array
from fieldcam.types.stored_lists import Id

IMPORT_OPERATOR, REPROCESS_OPERATOR = "import", "reprocess"
"""The operator names that `import` and `reprocess` record."""
FORMAT = 6
"""The format of what this version stores. `old_formats` reads the earlier ones."""
_KINDS = {kind.__name__: kind for kind in list_kinds()}
_OLD_KINDS = {kind.__name__: kind for kind in (*format2.KINDS, *format3.KINDS)}
"""In an old entry, these take the place of today's kinds of the same name."""
_KINDS_BY_AGE = {False: _KINDS, True: _KINDS | _OLD_KINDS}
_DECODERS = {
    is_old: msgspec.json.Decoder(reduce(operator.or_, kinds.values()), dec_hook=unpack_array)
    for is_old, kinds in _KINDS_BY_AGE.items()
}


class InvalidEntryError(ValueError):
    """An entry is not one that fieldcam could have written."""


class Moment(msgspec.Struct, frozen=True):
    """A point in time."""

    at: Annotated[datetime, Meta(tz=True)]
    """The wall-clock time, with the local offset."""
    boot: Line
    """The kernel's boot ID."""
    boot_ns: int
    """The monotonic time since boot, including suspend."""

    def __post_init__(self) -> None:
        check_year(self.at)

    def seconds_since(self, earlier: Moment) -> float | None:
        """Return the seconds since an earlier moment, or None if that time is unknown.

        Within one boot, the monotonic clock is used. Across boots there is only the wall clock, and
        a negative difference means that it cannot be trusted, as after a reset.
        """
        if earlier.boot == self.boot:
            return (self.boot_ns - earlier.boot_ns) / 1e9
        seconds = (self.at - earlier.at).total_seconds()
        return seconds if seconds >= 0 else None


class Header(msgspec.Struct, frozen=True, eq=False, omit_defaults=True, kw_only=True):
    """Who wrote an entry, when and why."""

    device: Line
    seq: Annotated[int, Meta(ge=1, le=10**12)]
    """Numbers the device's entries without gaps."""
    logical_time: Annotated[int, Meta(ge=0, le=2**62)]
    """A Lamport clock: larger than in any entry that the device had."""
    moment: Moment
    seen: dict[Line, Count] = {}
    """A vector clock: the last `seq` of each other device that this one had."""
    block: Id | None = None
    """The block whose season the entry is part of, or None if it is about the folder."""
    operator: Line = ""
    reason: Text = ""
    format: int | None = None
    """None before format 5."""

    @property
    def is_old(self) -> bool:
        """Whether the entry is of an earlier format."""
        return self.format is None


class _Encoded(Header, frozen=True, kw_only=True):
    """An entry whose events are still raw JSON."""

    events: Annotated[tuple[msgspec.Raw, ...], Meta(min_length=1)]


class Entry(Header, frozen=True, kw_only=True, dict=True):
    """One journal record: a header and the events that one command wrote atomically."""

    id: EntryId
    events: tuple[Event, ...]
    unknown: int = 0
    """The number of its events that are of a later version's kinds."""

    @cached_property
    def order(self) -> tuple[int, datetime, EntryId]:
        """The entry's place in a total order that is the same on every machine."""
        return self.logical_time, self.moment.at, self.id

    @cached_property
    def by_subject(self) -> dict[Hashable, list[Statement[Event]]]:
        """The entry's events, grouped by their `subject`, such as a visit, a scan or a capture.

        A `Captured` event is filed under this entry's ID, which is the new capture's ID, so that
        the fold finds it together with the later events about that capture.
        """
        statements: dict[Hashable, list[Statement[Event]]] = {}
        for event in self.events:
            subjects: Sequence[Hashable] = [event.subject]
            if isinstance(event, Captured):
                subjects = [self.id]
            elif isinstance(event, PassEvent) and event.captures:
                subjects = event.captures
            for subject in dict.fromkeys(subjects):
                statements.setdefault(subject, []).append(Statement(event, self))
        return statements

    @property
    def command(self) -> Event | None:
        """The first event, which stands for the command. None if all are of a later version."""
        return self.events[0] if self.events else None

    @property
    def is_by_person(self) -> bool:
        """Whether an operator wrote the entry, and not the import or reprocess command."""
        return self.operator not in (IMPORT_OPERATOR, REPROCESS_OPERATOR)

    def has_seen(self, other: Entry) -> bool:
        """Return whether this entry's device already had `other` when it wrote this entry.

        A device has all of its own earlier entries. For another device, `seen` gives the last
        sequence number that had arrived. Those start at 1, so 0 means that none had.
        """
        if self.device == other.device:
            return self.seq > other.seq
        return self.seen.get(other.device, 0) >= other.seq

    def is_concurrent(self, other: Entry) -> bool:
        """Return whether two entries were each written without knowledge of the other."""
        return not (self.id == other.id or self.has_seen(other) or other.has_seen(self))


class Statement[EventT: Event](msgspec.Struct, frozen=True, eq=False):
    """An event together with its journal entry, which gives its author and its order."""

    event: EventT
    entry: Entry


Statements = tuple[Statement[Event], ...]


class _Kind(msgspec.Struct):
    """Only the `kind` field of an event, for recognizing the events of later versions."""

    kind: str


def encode_entry(header: Header, events: Sequence[Event]) -> bytes:
    """Serialize an entry as one line of JSON, raising ValueError if a number is not finite."""
    return dump_json(msgspec.to_builtins(header) | {"format": FORMAT, "events": events})


def compute_entry_id(content: bytes) -> EntryId:
    """Return the ID of an entry, given its JSON."""
    return sha256(content).hexdigest()[:32]


def decode_entry(content: bytes) -> Entry:
    """Parse and validate an entry. Unknown fields are ignored, and unknown kinds are counted.

    Raises:
        InvalidEntryError: If its header, or an event of a known kind, is invalid.
    """
    try:
        encoded = msgspec.json.decode(content, type=_Encoded)
        decoded = [_decode_event(raw, encoded.is_old) for raw in encoded.events]
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise InvalidEntryError(str(error)) from error
    entry_id = compute_entry_id(content)
    known = tuple(event for event in decoded if event is not None)
    events = known
    if encoded.is_old:  # Formats 2 to 4 do not name themselves, so both conversions apply.
        as_format3 = format2.convert_events(known, encoded.block)
        events = tuple(new for old in as_format3 for new in format3.convert_event(old, entry_id))
    values = msgspec.structs.asdict(encoded)
    values.update(id=entry_id, events=events, unknown=len(decoded) - len(known))
    return Entry(**values)


def _decode_event(content: msgspec.Raw, is_old: bool) -> Event | None:
    """Parse and validate an event, or return None if only a later version knows its kind."""
    try:
        event: Event = _DECODERS[is_old].decode(content)
    except msgspec.ValidationError:
        if msgspec.json.decode(content, type=_Kind).kind in _KINDS_BY_AGE[is_old]:
            raise
        return None
    return event
