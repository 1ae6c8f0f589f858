"""Choosing the entry that Undo or Redo means. `fold` decides what follows from that."""

from collections.abc import Collection, Iterable
from datetime import date

from fieldcam._util.text import format_day
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.captures import exclude_passes
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import NEXT_TREE
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.events import UndoScope
from fieldcam.storage.journal.season import Capture
from fieldcam.storage.store.store import Store
from fieldcam.types import cluster_name

PHOTO_UNDONE = "the photo was undone"
"""The reason of the entry that discards a photo for the undo key."""
WALK_SCOPES = UndoScope.WALK, UndoScope.FRUITLETS
STEP_UNDONE = "the step was undone"
"""The reason of an undo that Redo can take back."""


def undo_last(visit: OpenVisit) -> CommandOutcome:
    """Undo the latest step since the visit began, and move to its cluster.

    A step is a command, or a photo for which a person pressed the shutter. That photo is discarded,
    and never deleted. What the camera took by itself stays, because Retake is the key for that.
    """
    steps = _list_steps(visit)
    if (photo := _find_last_photo(visit, steps)) is not None:
        label = "the photo"
        tag_id, day = photo.tag_id, photo.day
        scans = visit.now.visit.scans
        if any(photo.id in scan.checked.views for scan in scans):  # Another crew has checked it.
            label = "the photo, with the corrections of its list,"
        visit.store.append(*exclude_passes(visit, [photo]), why=PHOTO_UNDONE)
    elif steps:
        label = revoke(visit.store, steps[-1], STEP_UNDONE)
        tag_id, day = _locate(visit, steps[-1])  # Undoing a tag correction changes it.
    else:
        raise CommandRefusedError("There is nothing to undo.")
    if tag_id is None:
        return CommandOutcome(f"Undone: {label}.")
    visit.move_to(tag_id)
    return CommandOutcome(f"Undone: {label} on {_name_scan(visit, tag_id, day)}.", reopened=tag_id)


def undo_in_cluster(visit: OpenVisit, tag_id: int) -> CommandOutcome:
    """Undo the latest command about one cluster. It discards no photo, and stays where it is."""
    steps = [entry for entry in _list_steps(visit) if _locate(visit, entry)[0] == tag_id]
    if not steps:
        raise CommandRefusedError(f"{cluster_name(tag_id).capitalize()} has no change to undo.")
    is_about_photos = steps[-1].events[0].undo_scope is UndoScope.WALK
    _, day = _locate(visit, steps[-1])
    label = revoke(visit.store, steps[-1], STEP_UNDONE)
    # The check may show another of the cluster's visits.
    message = f"Undone: {label} on {_name_dated_scan(tag_id, day)}."
    return CommandOutcome(message, reopened=tag_id if is_about_photos else None)


def undo_move_or_edit(visit: OpenVisit, tag_id: int | None) -> CommandOutcome:
    """Undo the latest step if it moved the walk on, or else the latest command about one cluster.

    This is for a touch screen, on which stray touches must not reach back to other clusters.
    """
    steps = _list_steps(visit)
    has_moved_on = steps and isinstance(steps[-1].command, events.Skipped | events.Moved)
    if has_moved_on and _find_last_photo(visit, steps) is None:
        return undo_last(visit)
    if tag_id is None:
        raise CommandRefusedError("There is nothing to undo.")
    return undo_in_cluster(visit, tag_id)


def redo(visit: OpenVisit, tag_id: int | None = None) -> CommandOutcome:
    """Take back the latest undo, unless a command or a photo has come since.

    Args:
        visit: The visit.
        tag_id: The only cluster whose step may be redone, or None for any.
    """
    season = visit.now.season
    device = visit.store.identity.device
    steps = _list_steps(visit)
    photo = _find_last_photo(visit, steps)
    last_steps = [photo.entry] if photo else steps[-1:]
    (began,) = (entry for entry in season.entries if entry.id == visit.id)
    since = max(entry.logical_time for entry in (began, *last_steps))
    own = [entry for entry in (*season.undos, *season.entries) if entry.device == device]
    undos = [entry for entry in own if entry.reason in (STEP_UNDONE, PHOTO_UNDONE)]
    undo = max(undos, key=lambda entry: entry.seq, default=None)
    if undo is None or undo.logical_time < since:
        raise CommandRefusedError("There is nothing to redo.")

    step = undo
    label = "the photo"
    if undo.reason == STEP_UNDONE:
        step = visit.store.journal.find(undo.events[0].parent or "") or undo
        label = _get_label(step)
    step_tag, day = _locate(visit, step)
    if tag_id not in (None, step_tag):
        raise CommandRefusedError(f"{cluster_name(tag_id).capitalize()} has nothing to redo.")
    visit.store.append(events.Undone(undo.id))
    is_active = any(entry.id == step.id for entry in visit.now.season.entries)
    if step is not undo and not is_active:  # The refusal rolls back the transaction.
        raise CommandRefusedError("This step cannot be redone, because its photos were withdrawn.")
    if step_tag is None:
        return CommandOutcome(f"Redone: {label}.")
    if tag_id is None:
        visit.move_to(step_tag)
    return CommandOutcome(f"Redone: {label} on {_name_scan(visit, step_tag, day)}.")


def filter_undoable(entries: Iterable[Entry], scopes: Collection[UndoScope]) -> list[Entry]:
    """Return the entries whose command can be undone in one of the `scopes`, such as Setup."""
    return [entry for entry in entries if entry.command and entry.command.undo_scope in scopes]


def revoke(store: Store, entry: Entry, why: str = "") -> str:
    """Undo an undoable entry, and return its name for the message, such as "the skip".

    With `STEP_UNDONE` as the reason, Redo can take that back.
    """
    store.append(events.Undone(entry.id), why=why)
    return _get_label(entry)


def _get_label(entry: Entry) -> str:
    return NEXT_TREE if entry.reason == NEXT_TREE else entry.events[0].undo_label


def _list_steps(visit: OpenVisit) -> list[Entry]:
    """Return this device's commands since the visit began that a walk can undo, oldest first.

    Imports and reprocessing are left out. So are the entries by which undo
    discarded a photo, or the next undo would bring that photo back. Going to the next tree is a
    step until the next photo, which is filed under that tree.
    """
    entries = visit.now.season.entries
    device = visit.store.identity.device
    began = next(index for index, entry in enumerate(entries) if entry.id == visit.id)
    steps: list[Entry] = []
    for entry in entries[began:]:
        if entry.device != device or not entry.is_by_person or entry.reason == PHOTO_UNDONE:
            continue
        if isinstance(entry.command, events.Captured):
            steps = [step for step in steps if step.reason != NEXT_TREE]
        if entry.reason == NEXT_TREE or filter_undoable([entry], WALK_SCOPES):
            steps.append(entry)
    return steps


def _locate(visit: OpenVisit, entry: Entry) -> tuple[int | None, date]:
    """Return the tag that an entry's command is about, or None if there is none, and its day."""
    about = visit.now.season.locate_command(entry)
    return (None, visit.now.day) if about is None else (about.tag_id, about.day)


def _name_scan(visit: OpenVisit, tag_id: int, day: date) -> str:
    """Name a cluster, with the day if that is not the one on the walk's screen."""
    return cluster_name(tag_id) if day == visit.now.day else _name_dated_scan(tag_id, day)


def _name_dated_scan(tag_id: int, day: date) -> str:
    return f"{cluster_name(tag_id)}, {format_day(day)}"


def _find_last_photo(visit: OpenVisit, steps: list[Entry]) -> Capture | None:
    """Return the operator's last own photo that stands, if it is newer than all `steps`."""
    since = steps[-1].logical_time if steps else 0  # Without steps, any photo is newer.
    for capture in reversed(visit.now.visit.captures):
        is_own = capture.entry.device == visit.store.identity.device and capture.entry.is_by_person
        is_step = is_own and not (capture.taken.is_followed or capture.is_discarded)
        if is_step and capture.entry.logical_time > since:
            return capture
    return None
