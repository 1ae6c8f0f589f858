"""The sync status of a data folder's captures and other records."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple

from msgspec.structs import replace

from fieldcam._util.text import format_count
from fieldcam.storage.store.journal import is_image
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.sync.layout import SeqRanges
from fieldcam.storage.sync.push import StoredCapture, list_stored_captures
from fieldcam.storage.sync.state import (
    Receipt,
    RemoteState,
    load_all_states,
    load_newest_receipts,
    read_office_receipts,
    read_trusted_offices,
)
from fieldcam.storage.sync.trust import find_other_offices, find_retirements
from fieldcam.types import EntryId

_FROM_START: Mapping[EntryId, int] = MappingProxyType({})


@dataclass(frozen=True, slots=True)
class RemoteStatus:
    """The sync status of one remote."""

    target: str
    place: str
    """A folder's ID, which distinguishes drives that share a mount point."""
    reached_at: datetime | None
    shares_disk: bool
    """Whether it is on the same disk as the data folder."""
    waiting: int
    """The number of local captures that the remote lacks."""
    sent: int
    """The number of captures on the remote that no office has confirmed."""
    confirmed: int
    """The number of captures confirmed by an office's receipt."""
    refused: tuple[str, ...]
    """The reasons why an office rejected logs."""
    lacking: int
    """The number of files that the remote lacks although it has their entries."""
    unknown_offices: tuple[str, ...] = ()
    """The fingerprints of the offices whose receipts are ignored because they are not trusted."""
    records_waiting: int = 0
    """The number of records, such as caliper sizes and decisions, that the remote lacks."""


@dataclass(frozen=True, slots=True)
class SyncStatus:
    """The sync status of a data folder across all remotes."""

    device: EntryId
    """The ID by which an office knows this machine."""
    captures: int
    confirmed: int
    """The number of captures confirmed by at least one office."""
    waiting: int
    """The number of captures that are neither on another disk nor confirmed."""
    absent: int
    """The number of captures whose entries were pulled but whose images no remote has."""
    targets: tuple[RemoteStatus, ...]
    """The remotes, most recently reached first."""
    fingerprint: str = ""
    earlier_fingerprints: tuple[str, ...] = ()
    """Those that signed this folder's entries before it was copied or restored."""
    records: int = 0
    """The number of records, such as caliper sizes and decisions."""
    records_confirmed: int = 0
    records_waiting: int = 0
    """The number of records that are neither on another disk nor confirmed."""
    received: int = 0
    """The number of captures that this folder has confirmed as an office. Laptops have them too."""
    records_received: int = 0

    @property
    def is_office(self) -> bool:
        """Whether the folder has ingested other devices' work."""
        return self.records_received > 0


class Unsynced(NamedTuple):
    """What is neither on another disk nor confirmed by an office."""

    photos: int
    records: int

    @property
    def label(self) -> str:
        """The photos, or the records if there are no photos, or "" if there is nothing."""
        if self.photos:
            return format_count(self.photos, "photo")
        return format_count(self.records, "record") if self.records else ""


class _Copy(NamedTuple):
    """The entries that a remote or an office has."""

    logs: frozenset[str]
    missing: frozenset[str]
    """The files of these entries that it lacks."""


def count_unsynced(store: StoreReader, after: Mapping[EntryId, int] = _FROM_START) -> Unsynced:
    """Count what is only on this disk, fast enough to do between the clusters of a walk.

    `after` holds each device's last sequence number that is of no interest.
    """
    copies = _list_safe_copies(_load_states(store.folder.path)) + _list_laptop_copies(store)
    copies.append(_find_office_work(store))
    if any(copy.missing for copy in copies):  # Only then must each photo's files be looked up.
        status = compute_sync_status(store)
        return Unsynced(status.waiting, status.records_waiting)
    safe = SeqRanges.from_logs(path for copy in copies for path in copy.logs)
    photos = 0
    records = 0
    for device, summary in store.journal.list_devices().items():
        for first, last in (*safe.find_gaps(device), (safe.get_last(device) + 1, summary.last_seq)):
            start = max(first, after.get(device, 0) + 1)
            new_photos, new_records = store.journal.count_range(device, start, last)
            photos += new_photos
            records += new_records
    return Unsynced(photos, records)


def compute_sync_status(store: StoreReader) -> SyncStatus:
    """Compute the sync status from the saved states, without contacting any remote."""
    data = store.folder.path
    captures = list_stored_captures(store.journal)
    *earlier, own = store.own_devices or ("",)
    files = set(store.objects.iter_names())
    local = {capture.id for capture in captures if not any(map(is_image, capture.files - files))}
    named: set[EntryId] = set()
    office_work = _find_office_work(store)
    confirmed = _find_copied(captures, [office_work])
    targets = []
    trusted = read_trusted_offices(data)
    retired = set(find_retirements(store))
    records = store.journal.list_records()
    states = _load_states(data)
    laptop_copies = _list_laptop_copies(store)
    safe_copies = [*_list_safe_copies(states), *laptop_copies, office_work]
    confirmed_copies = [copy for state in states for copy in _list_office_copies(state)]
    for state in states:
        remote_copy = _Copy(state.sent, state.lacking)
        on_remote = _find_copied(captures, [remote_copy])
        known = _find_copied(captures, _list_office_copies(state))
        named |= on_remote | known
        confirmed |= known
        targets.append(
            RemoteStatus(
                target=state.target,
                place=state.place,
                reached_at=state.reached_at,
                shares_disk=state.shares_disk,
                waiting=len(local - on_remote - known),
                sent=len(on_remote - known),
                confirmed=len(known),
                refused=tuple(sorted(state.refused)),
                lacking=len(state.lacking),
                unknown_offices=tuple(
                    sorted(set(map(format_fingerprint, state.unknown_offices)) - trusted - retired)
                ),
                records_waiting=len(records) - _count_copied(records, [remote_copy]),
            )
        )
    return SyncStatus(
        device=own,
        captures=len(captures),
        confirmed=len(confirmed),
        waiting=len(local - _find_copied(captures, safe_copies)),
        absent=len({capture.id for capture in captures} - local - named),
        targets=tuple(targets),
        fingerprint=format_fingerprint(own),
        earlier_fingerprints=tuple(map(format_fingerprint, earlier)),
        records=len(records),
        records_confirmed=_count_copied(records, [*confirmed_copies, office_work]),
        records_waiting=len(records) - _count_copied(records, safe_copies),
        received=len(local & _find_copied(captures, laptop_copies)),
        records_received=_count_copied(records, laptop_copies),
    )


def _load_states(data: Path) -> list[RemoteState]:
    """Load the states of all remotes, with only the parts of their receipts that still hold."""
    newest = load_newest_receipts(data)
    trusted = read_trusted_offices(data)
    return [
        replace(state, receipts=dict(_limit_receipts(state.receipts, newest, trusted)))
        for state in load_all_states(data)
    ]


def _limit_receipts(
    receipts: Mapping[str, Receipt], newest: Mapping[str, Receipt], trusted: frozenset[str]
) -> Iterator[tuple[str, Receipt]]:
    """Yield the receipts of the trusted offices, without what they have withdrawn since."""
    for path, receipt in receipts.items():
        if format_fingerprint(path.split("/")[1]) in trusted:
            last = newest.get(path, receipt)
            taken = receipt.taken & last.taken
            missing = receipt.missing | last.missing
            yield path, replace(receipt, taken=taken, missing=missing)


def _list_office_copies(state: RemoteState) -> list[_Copy]:
    """Return what each trusted office has confirmed by a receipt on a remote."""
    receipts = state.receipts.values()
    return [_Copy(receipt.taken & state.sent, receipt.missing) for receipt in receipts]


def _find_office_work(store: StoreReader) -> _Copy:
    """Return the trusted offices' own entries that were pulled, which need no receipt."""
    trusted = find_other_offices(store)
    logs = store.journal.list_ingested_logs()
    pulled = (path for path in logs if format_fingerprint(path.split("/")[1]) in trusted)
    return _Copy(frozenset(pulled), frozenset())


def _list_laptop_copies(store: StoreReader) -> list[_Copy]:
    """Return what this folder has confirmed as an office, to laptops that are not lost."""
    receipts = read_office_receipts(store.folder.path)
    retired = find_retirements(store) if receipts else {}
    return [
        _Copy(receipt.taken, frozenset())
        for device, receipt in receipts.items()
        if device not in store.own_devices and format_fingerprint(device) not in retired
    ]


def _list_safe_copies(states: Iterable[RemoteState]) -> list[_Copy]:
    """Return the copies that would survive this disk: on another one, or at a trusted office."""
    copies = []
    for state in states:
        copies += _list_office_copies(state)
        if not state.shares_disk:
            copies.append(_Copy(state.sent, state.lacking))
    return copies


def _count_copied(records: Sequence[tuple[EntryId, int]], copies: Iterable[_Copy]) -> int:
    numbers = SeqRanges.from_logs(path for copy in copies for path in copy.logs)
    return sum(record in numbers for record in records)


def _find_copied(captures: Sequence[StoredCapture], copies: Iterable[_Copy]) -> set[EntryId]:
    """Return the captures whose entry and files are all in one of the copies."""
    copied = set()
    for copy in copies:
        numbers = SeqRanges.from_logs(copy.logs)
        for capture in captures:
            if capture.is_in(numbers, copy.missing):
                copied.add(capture.id)
    return copied
