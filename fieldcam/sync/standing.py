"""The sync status of a data folder's captures."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from sqlite_utils import Database

from fieldcam.store.arrivals import copies_of
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.objects import Objects
from fieldcam.store.queries.devices import StoredPicture, stored_pictures, this_device
from fieldcam.sync.memory import TargetMemory, recall_all
from fieldcam.sync.names import LogName, RowNumbers
from fieldcam.sync.places import disk_of, disk_of_office
from fieldcam.values import EntryId


@dataclass(frozen=True, slots=True)
class TargetStanding:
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
    """The number of image files that the remote lacks although it has their rows."""
    let_go: int
    """The number of such files that are offloaded, so that they cannot be pushed again."""


@dataclass(frozen=True, slots=True)
class HomeStanding:
    """The sync status of a data folder across all remotes."""

    device: EntryId
    """The ID by which an office knows this machine."""
    pictures: int
    confirmed: int
    """The number of captures confirmed by at least one office."""
    waiting: int
    """The number of captures that exist on no other disk."""
    absent: int
    """The number of captures whose rows were pulled but whose images no remote has."""
    targets: tuple[TargetStanding, ...]
    """The remotes, most recently reached first."""


class Confirming(NamedTuple):
    """An office that has confirmed a capture."""

    office: str
    """The office's host name."""
    disk: str | None
    """The value from `identify_office_disk`."""


def home_standing(database: Database, data: Path) -> HomeStanding:
    """Compute the sync status from the saved states, without contacting any remote."""
    pictures, elsewhere = stored_pictures(database), images_elsewhere(data).keys()
    own, disk = this_device(database), disk_of(data)
    files = {path.name for path in Objects(data).names()}
    here = {each.id for each in pictures if files.issuperset(each.files)}
    named: set[EntryId] = set()
    confirmed: set[EntryId] = set()
    safe: set[EntryId] = set()
    targets = []
    for memory in recall_all(data):
        logs = memory.sent | _as_counted_here(memory.of_copies, own)
        there = {each.id for each in in_logs(pictures, logs, memory.lacking)}
        offices = confirmed_by(memory, pictures, own)
        known = offices.keys()
        named |= there | known
        confirmed |= known
        if not memory.shares_disk:
            safe |= there
        safe |= {
            each for each, by in offices.items() if any(o.disk not in (None, disk) for o in by)
        }
        let_go = len(memory.lacking & elsewhere)
        targets.append(
            TargetStanding(
                target=memory.target,
                place=memory.place,
                reached_at=memory.reached_at,
                shares_disk=memory.shares_disk,
                waiting=len(here - there - known),
                sent=len(there - known),
                confirmed=len(known),
                refused=tuple(sorted(memory.refused)),
                lacking=len(memory.lacking) - let_go,
                let_go=let_go,
            )
        )
    expected = {each.id for each in pictures if elsewhere.isdisjoint(each.files)}
    return HomeStanding(
        device=own,
        pictures=len(pictures),
        confirmed=len(confirmed),
        waiting=len(here - safe),
        absent=len(expected - here - named),
        targets=tuple(targets),
    )


def confirmed_by(
    memory: TargetMemory, pictures: Iterable[StoredPicture], own: EntryId
) -> dict[EntryId, set[Confirming]]:
    """Return the offices that have confirmed each capture, according to their receipts.

    For a cloned device, a sequence number is confirmed once the office has it from every clone.
    """
    taken: dict[str, set[str]] = {}
    for path, receipt in memory.receipts.items():
        taken.setdefault(path.rpartition("/")[0], set()).update(receipt.taken)
    found: dict[EntryId, set[Confirming]] = {}
    for path, receipt in memory.receipts.items():
        office = Confirming(receipt.office, disk_of_office(memory.target, path, receipt))
        of_copies = _as_counted_here(receipt.taken & memory.of_copies, own)
        unsure = _as_counted_here(memory.of_copies - taken[path.rpartition("/")[0]], own)
        there = in_logs(pictures, receipt.taken & memory.sent | of_copies, receipt.missing)
        for each in there - in_logs(pictures, unsure, frozenset()):
            found.setdefault(each.id, set()).add(office)
    return found


def _as_counted_here(paths: Iterable[str], own: EntryId) -> frozenset[str]:
    """Expand the logs of cloned devices to all device IDs that their rows may have locally."""
    return frozenset(
        replace(log, device=device).path
        for log in filter(None, map(LogName.parse, paths))
        for device in (log.device, *copies_of(log.device))
        if device != own
    )


def in_logs(
    pictures: Iterable[StoredPicture], paths: frozenset[str], without: frozenset[str]
) -> set[StoredPicture]:
    """Return the captures that are in these logs and have no file in `without`."""
    there = RowNumbers.of(paths)
    return {
        each
        for each in pictures
        if (each.device, each.seq) in there and without.isdisjoint(each.files)
    }
