"""Choosing the entry that an undo key means. `fold` decides what follows from that."""

from collections.abc import Collection, Iterable

from fieldcam.commands import CommandOutcome
from fieldcam.commands.errors import CommandRefusedError
from fieldcam.commands.scans import SCAN_DONE, restore_superseded
from fieldcam.commands.visit import OpenVisit
from fieldcam.journal import events
from fieldcam.journal.entries import Entry, Statement
from fieldcam.journal.events import UndoScope
from fieldcam.journal.season import PHOTO_UNDONE, Capture
from fieldcam.store.store import Store
from fieldcam.types import Action, cluster_name


def undo_last(visit: OpenVisit) -> CommandOutcome:
    """Undo the latest step since the visit began, and move to its cluster.

    A step is a command, or a photo of the current open scan. Such a photo is rejected, and never
    deleted. A scan that finished automatically is undone together with the step that completed it.
    """
    tag_id = visit.now.tag_id
    steps = _list_steps(visit, (UndoScope.WALK, UndoScope.FRUITLETS))
    label = ""  # What was undone, for the message. It is empty until something is.
    photo = _find_open_photo(visit, tag_id, steps)
    if photo is None and steps and steps[-1].reason == SCAN_DONE:
        # Undo the automatic finish first, and then the photo or command that caused it.
        tag_id = _get_tag(visit, steps[-1])
        label = revoke(visit.store, steps.pop())
        photo = _find_open_photo(visit, tag_id, steps)
    if photo is not None:
        visit.store.append(events.Decided(photo.id, Action.RETAKE), why=PHOTO_UNDONE)
        label = "the photo"
        if tag_id is not None and not visit.now.season.get_scan(tag_id, photo.day).kept:
            restore_superseded(visit.store, [photo])
    elif steps:
        label = revoke(visit.store, steps[-1])
        tag_id = _get_tag(visit, steps[-1])  # Undoing a tag correction changes it.
    elif not label:
        raise CommandRefusedError("There is nothing to undo.")
    if tag_id is None:
        return CommandOutcome(f"Undone: {label}.")
    visit.move_to(tag_id)
    return CommandOutcome(f"Undone: {label} on {cluster_name(tag_id)}.", reopened=tag_id)


def undo_fruitlets(visit: OpenVisit, tag_id: int) -> str:
    """Undo the latest change to one cluster's fruitlets, and the finish that it brought about."""
    steps = _list_steps(visit, (UndoScope.WALK, UndoScope.FRUITLETS))
    cluster_steps = [entry for entry in steps if _get_tag(visit, entry) == tag_id]
    if not (changes := filter_undoable(cluster_steps, [UndoScope.FRUITLETS])):
        raise CommandRefusedError(
            f"The fruitlets of {cluster_name(tag_id)} have no change to undo."
        )
    last_step = cluster_steps[-1]
    last_change = changes[-1]
    is_finished_by_change = last_step.reason == SCAN_DONE and last_step.seq == last_change.seq + 1
    if is_finished_by_change:
        revoke(visit.store, last_step)
    label = revoke(visit.store, last_change)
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


def _list_steps(visit: OpenVisit, scopes: Collection[UndoScope]) -> list[Entry]:
    """Return this device's entries since the visit began that `scopes` can undo, oldest first.

    Imports and reprocessing are left out. So are the entries by which undo rejected a photo, or the
    next undo would bring that photo back.
    """
    entries = visit.now.season.entries
    device = visit.store.identity.device
    began = next(index for index, entry in enumerate(entries) if entry.id == visit.id)
    own = (
        entry
        for entry in entries[began:]
        if entry.device == device and entry.is_by_person and entry.reason != PHOTO_UNDONE
    )
    return filter_undoable(own, scopes)


def _get_tag(visit: OpenVisit, entry: Entry) -> int | None:
    """Return the tag of the cluster that an entry's command is about, or None if there is none."""
    about = visit.now.season.locate(Statement(entry.events[0], entry))
    return None if about is None else about.tag_id


def _find_open_photo(visit: OpenVisit, tag_id: int | None, steps: list[Entry]) -> Capture | None:
    """Return this device's last undecided photo of a cluster, if it is newer than all `steps`.

    Undo then means that photo instead of the last step. If `tag_id` is None, the photos whose tag
    is unknown are searched.
    """
    now = visit.now
    since = steps[-1].logical_time if steps else 0  # Without steps, any photo is newer.
    if tag_id is None:
        photos = [
            capture
            for capture in now.visit.captures
            if capture.tag_id is None and not capture.action
        ]
    else:
        photos = now.season.get_scan(tag_id, now.day).undecided
    for capture in reversed(photos):
        is_own = capture.entry.device == visit.store.identity.device and capture.entry.is_by_person
        if is_own and capture.entry.logical_time > since:
            return capture
    return None
