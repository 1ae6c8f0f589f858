"""Which devices a data folder has admitted, and which it treats as retired.

A folder's own latest statement about a device decides. Without one, another office's statement
does, so that a folder restored from a backup refuses a stolen laptop from the start. Laptops that
pull no records learn of retirements from their office's receipts, which `state.py` remembers.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from fieldcam.storage.journal.entries import Entry, Statement
from fieldcam.storage.journal.events import DeviceNamed, DeviceRetired, Event
from fieldcam.storage.journal.fold import fold_catalog
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.sync.state import read_retired, read_trusted_offices
from fieldcam.types import EntryId


class Retirement(NamedTuple):
    """How much of a retired device's work still counts, and who says so."""

    last_seq: int
    """The last entry from before the retirement, or 0 if only a receipt tells which those are."""
    author: EntryId | None
    """The device that recorded it, or None if it is not in the journal."""


def find_retirements(store: StoreReader, arriving: Iterable[Entry] = ()) -> dict[str, Retirement]:
    """Return the retired laptops and offices by fingerprint.

    `arriving` holds entries that count although they are not stored yet.
    """
    data = store.folder.path
    facts = fold_catalog([*store.journal.read(None)[0], *arriving]).facts
    statements = [
        statement
        for statement in facts.statements
        if isinstance(statement.event, DeviceNamed | DeviceRetired)
    ]
    trusted = read_trusted_offices(data)

    def select(is_author: Callable[[str], bool]) -> list[Statement[Event]]:
        return [
            statement
            for statement in statements
            if is_author(format_fingerprint(statement.entry.device))
        ]

    own = select(set(map(format_fingerprint, store.own_devices)).__contains__)
    reported = dict.fromkeys(read_retired(data), Retirement(0, None))
    # A thief can sign retirements too, so those of a device that is known to be lost are void.
    lost = _replay([*select(trusted.__contains__), *own]).keys() | reported.keys()
    others = select(lambda author: author not in lost)
    exempt = {*trusted, *map(format_fingerprint, store.own_devices[-1:])}
    retirements = _replay([*others, *own]) | reported
    return {key: retirement for key, retirement in retirements.items() if key not in exempt}


def _replay(statements: Iterable[Statement[Event]]) -> dict[str, Retirement]:
    """Return the retirements that no later naming has reversed."""
    retirements = {}
    for statement in statements:
        event, author = statement.event, statement.entry.device
        if isinstance(event, DeviceRetired):
            retirements[event.fingerprint] = Retirement(event.last_seq, author)
        elif isinstance(event, DeviceNamed) and event.device != author:
            retirements.pop(format_fingerprint(event.device), None)
    return retirements


def get_admitted_devices(store: StoreReader) -> frozenset[EntryId]:
    """Return a folder's own devices, and those that it has named and not retired since."""
    namings = store.load_catalog().facts.select(DeviceNamed)
    own = store.own_devices
    named = {statement.event.device for statement in namings if statement.entry.device in own}
    retired = find_retirements(store)
    return frozenset(own).union(key for key in named if format_fingerprint(key) not in retired)


def find_other_offices(store: StoreReader) -> frozenset[str]:
    """Return the fingerprints of the trusted offices, unless one is this folder itself."""
    own = map(format_fingerprint, store.own_devices)
    return read_trusted_offices(store.folder.path).difference(own)
