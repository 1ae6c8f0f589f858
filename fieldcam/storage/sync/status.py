"""The sync status of a data folder's captures and other records."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from fieldcam._util.system import UNKNOWN_DISK, identify_disk
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.sync.layout import SeqRanges
from fieldcam.storage.sync.push import StoredCapture, list_stored_captures
from fieldcam.storage.sync.remotes import identify_office_disk
from fieldcam.storage.sync.state import (
    Receipt,
    RemoteState,
    load_all_states,
    load_newest_receipts,
    read_retired,
    read_trusted_offices,
)
from fieldcam.types import EntryId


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
    """The number of captures that exist on no other disk."""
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
    """The number of records that exist on no other disk."""


class ConfirmingOffice(NamedTuple):
    """An office that has confirmed a capture."""

    office: str
    """The office's host name."""
    disk: str | None
    """The value from `identify_office_disk`."""


def compute_sync_status(store: StoreReader) -> SyncStatus:
    """Compute the sync status from the saved states, without contacting any remote."""
    data = store.folder.path
    captures = list_stored_captures(store.journal)
    *earlier, own = store.own_devices or ("",)
    files = {path.name for path in store.objects.iter_paths()}
    disk = identify_disk(data)
    local = {capture.id for capture in captures if files.issuperset(capture.files)}
    named: set[EntryId] = set()
    confirmed: set[EntryId] = set()
    safe: set[EntryId] = set()
    targets = []
    trusted = read_trusted_offices(data)
    newest = load_newest_receipts(data)
    retired = read_retired(data)
    records = store.journal.list_records()
    confirmed_logs: set[str] = set()
    safe_logs: set[str] = set()
    for saved in load_all_states(data):
        state = replace(saved, receipts=dict(_limit_receipts(saved.receipts, newest, retired)))
        if not state.shares_disk:
            safe_logs |= state.sent
        for receipt in state.receipts.values():
            confirmed_logs |= (taken := receipt.taken & state.sent)
            if identify_office_disk(state.target, receipt) not in (None, UNKNOWN_DISK, disk):
                safe_logs |= taken
        on_remote = {capture.id for capture in filter_in_logs(captures, state.sent, state.lacking)}
        offices = find_confirmations(state, captures)
        known = offices.keys()
        named |= on_remote | known
        confirmed |= known
        if not state.shares_disk:
            safe |= on_remote
        safe |= {
            fingerprint
            for fingerprint, by in offices.items()
            if any(o.disk not in (None, UNKNOWN_DISK, disk) for o in by)
        }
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
                records_waiting=len(records) - _count_in_logs(records, state.sent),
            )
        )
    return SyncStatus(
        device=own,
        captures=len(captures),
        confirmed=len(confirmed),
        waiting=len(local - safe),
        absent=len({capture.id for capture in captures} - local - named),
        targets=tuple(targets),
        fingerprint=format_fingerprint(own),
        earlier_fingerprints=tuple(map(format_fingerprint, earlier)),
        records=len(records),
        records_confirmed=_count_in_logs(records, confirmed_logs),
        records_waiting=len(records) - _count_in_logs(records, safe_logs),
    )


def _limit_receipts(
    receipts: Mapping[str, Receipt], newest: Mapping[str, Receipt], retired: frozenset[str]
) -> Iterator[tuple[str, Receipt]]:
    """Yield the receipts of offices that still exist, without what they have withdrawn since."""
    for path, receipt in receipts.items():
        if format_fingerprint(path.split("/")[1]) not in retired:
            last = newest.get(path, receipt)
            taken = receipt.taken & last.taken
            missing = receipt.missing | last.missing
            yield path, replace(receipt, taken=taken, missing=missing)


def _count_in_logs(records: Sequence[tuple[EntryId, int]], paths: Iterable[str]) -> int:
    numbers = SeqRanges.from_logs(paths)
    return sum(record in numbers for record in records)


def find_confirmations(
    state: RemoteState, captures: Sequence[StoredCapture]
) -> dict[EntryId, set[ConfirmingOffice]]:
    """Return the offices that have confirmed each capture, according to their receipts."""
    found: dict[EntryId, set[ConfirmingOffice]] = {}
    for receipt in state.receipts.values():
        office = ConfirmingOffice(receipt.office, identify_office_disk(state.target, receipt))
        for capture in filter_in_logs(captures, receipt.taken & state.sent, receipt.missing):
            found.setdefault(capture.id, set()).add(office)
    return found


def filter_in_logs(
    captures: Iterable[StoredCapture], paths: frozenset[str], without: frozenset[str]
) -> set[StoredCapture]:
    """Return the captures whose entries are in the log files `paths`.

    Captures with an image named in `without` are excluded.
    """
    on_remote = SeqRanges.from_logs(paths)
    return {
        capture
        for capture in captures
        if (capture.device, capture.seq) in on_remote and without.isdisjoint(capture.files)
    }
