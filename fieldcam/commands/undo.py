"""Choosing the entry that an undo key means. `fold` decides what follows from that."""

from collections.abc import Collection, Iterable

from fieldcam.commands import CommandOutcome
from fieldcam.commands.errors import CommandRefusedError
from fieldcam.commands.scans import NUMBERS_SHOWN, exclude_passes
from fieldcam.commands.visit import OpenVisit
from fieldcam.journal import events
from fieldcam.journal.entries import Entry, Statement
from fieldcam.journal.events import UndoScope
from fieldcam.journal.season import Capture
from fieldcam.store.store import Store
from fieldcam.types import cluster_name

PHOTO_UNDONE = "the photo was undone"
"""The reason of the entry that discards a photo for the undo key."""


def undo_last(visit: OpenVisit) -> CommandOutcome:
    """Undo the latest step since the visit began, and move to its cluster.

    A step is a command or a photo. The photo is discarded, and never deleted.
    """
    steps = _list_steps(visit, (UndoScope.WALK, UndoScope.FRUITLETS))
    if (photo := _find_last_photo(visit, steps)) is not None:
        _revoke_later_numbers(visit, photo.entry, photo.tag_id)
        visit.store.append(*exclude_passes(visit, [photo]), why=PHOTO_UNDONE)
        label = "the photo"
        tag_id = photo.tag_id
    elif steps:
        _revoke_later_numbers(visit, steps[-1], _get_tag(visit, steps[-1]))
        label = revoke(visit.store, steps[-1])
        tag_id = _get_tag(visit, steps[-1])  # Undoing a tag correction changes it.
    else:
        raise CommandRefusedError("There is nothing to undo.")
    if tag_id is None:
        return CommandOutcome(f"Undone: {label}.")
    visit.move_to(tag_id)
    return CommandOutcome(f"Undone: {label} on {cluster_name(tag_id)}.", reopened=tag_id)


def undo_fruitlets(visit: OpenVisit, tag_id: int) -> str:
    """Undo the latest change to one cluster's fruitlets."""
    steps = _list_steps(visit, (UndoScope.WALK, UndoScope.FRUITLETS))
    cluster_steps = [entry for entry in steps if _get_tag(visit, entry) == tag_id]
    if not (changes := filter_undoable(cluster_steps, [UndoScope.FRUITLETS])):
        raise CommandRefusedError(
            f"The fruitlets of {cluster_name(tag_id)} have no change to undo."
        )
    _revoke_later_numbers(visit, changes[-1], tag_id)
    label = revoke(visit.store, changes[-1])
    return f"Undone: {label} on {cluster_name(tag_id)}."


def filter_undoable(entries: Iterable[Entry], scopes: Collection[UndoScope]) -> list[Entry]:
    """Return the entries that can be undone in one of the `scopes`, such as the walk or Setup.

    An entry's first event stands for its command, and declares the scope.
    """
    undoable = []
    for entry in entries:
        undo = entry.events[0].undo if entry.events else None
        if undo is None:
            continue
        scope, _ = undo
        if scope in scopes:
            undoable.append(entry)
    return undoable


def revoke(store: Store, entry: Entry) -> str:
    """Undo an undoable entry, and return its name for the message, such as "the skip"."""
    undo = entry.events[0].undo
    assert undo is not None
    _, label = undo
    store.append(events.Undone(entry.id))
    return label


def _revoke_later_numbers(visit: OpenVisit, step: Entry, tag_id: int | None) -> None:
    """Undo the numbers that this app stored for a cluster after a step, since they depend on it."""
    for entry in visit.now.season.entries:
        is_later = entry.device == step.device and entry.has_seen(step)
        if is_later and entry.reason == NUMBERS_SHOWN and _get_tag(visit, entry) == tag_id:
            visit.store.append(events.Undone(entry.id))


def _list_steps(visit: OpenVisit, scopes: Collection[UndoScope]) -> list[Entry]:
    """Return this device's entries since the visit began that `scopes` can undo, oldest first.

    Imports, reprocessing and the app's own numbers are left out. So are the entries by which undo
    discarded a photo, or the next undo would bring that photo back.
    """
    entries = visit.now.season.entries
    device = visit.store.identity.device
    began = next(index for index, entry in enumerate(entries) if entry.id == visit.id)
    own = (
        entry
        for entry in entries[began:]
        if entry.device == device and entry.is_by_person
        if entry.reason not in (PHOTO_UNDONE, NUMBERS_SHOWN)
    )
    return filter_undoable(own, scopes)


def _get_tag(visit: OpenVisit, entry: Entry) -> int | None:
    """Return the tag of the cluster that an entry's command is about, or None if there is none."""
    about = visit.now.season.locate(Statement(entry.events[0], entry))
    return None if about is None else about.tag_id


def _find_last_photo(visit: OpenVisit, steps: list[Entry]) -> Capture | None:
    """Return this device's last photo that was not discarded, if it is newer than all `steps`."""
    since = steps[-1].logical_time if steps else 0  # Without steps, any photo is newer.
    for capture in reversed(visit.now.visit.captures):
        is_own = capture.entry.device == visit.store.identity.device and capture.entry.is_by_person
        if is_own and capture.entry.logical_time > since and not capture.is_discarded:
            return capture
    return None
