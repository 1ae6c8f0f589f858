"""The commands of a check: correcting a list on its picture, and confirming it.

Each names its scan by tag and day, because a list can be checked from anywhere. A confirmed list is
locked until it is reopened. `tracking/editing.py` has the edits, and these commands store them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from typing import TYPE_CHECKING, Self

from fieldcam._util.text import format_count, format_day, format_sd
from fieldcam.errors import CorruptResultError
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import DetectionRef, cluster_name
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.types.stored_lists import Outline

if TYPE_CHECKING:
    from fieldcam.tracking.editing import EditableList

LIST_CHANGED = "The list has just changed. Look at it again."
COMPARE_FIRST = "This list does not fit the last visit. Compare the two first."
OTHER_CLUSTER_HINT = "To list only its cluster, select it."


@dataclass(frozen=True, slots=True)
class ShownList:
    """A scan's list, as a screen showed it to the person who makes a statement about it."""

    tag_id: int
    day: date
    listed: FruitletList


@dataclass(frozen=True, slots=True)
class Pick:
    """The fruitlet that the operator means, as a screen showed it."""

    tag_id: int
    day: date
    number: int
    detection: DetectionRef | None = None
    """One of its detections, which finds it if the list has changed since."""

    @classmethod
    def of(cls, tag_id: int, day: date, row: ListedFruitlet) -> Self:
        """Return the pick for a row of a cluster's fruitlet list on a day."""
        refs = row.refs or row.earlier_refs
        return cls(tag_id, day, row.number, refs[0] if refs else None)


def check_unlocked(listed: FruitletList) -> None:
    """Raise CommandRefusedError if a list is confirmed, so that its members must not change."""
    if listed.is_confirmed:
        raise CommandRefusedError("This list is confirmed. Reopen it first.")


def find_row(visit: OpenVisit, pick: Pick) -> ListedFruitlet:
    """Return the picked fruitlet's row on the list as it is now.

    The list may have been renumbered since the screen showed it, so the pick's number is used
    only if it has no detection.

    Raises:
        CommandRefusedError: If the fruitlet is no longer listed, its scan was skipped, or a photo
            of that scan is being taken.
    """
    visit.check_not_exposing(pick.tag_id, pick.day)
    if visit.now.season.get_scan(pick.tag_id, pick.day).is_skipped:
        raise CommandRefusedError("This cluster was skipped. Undo that, or measure it again.")
    listed = visit.now.season.load_list(pick.tag_id, pick.day)
    number = listed.numbers.get(pick.detection) if pick.detection else pick.number
    if number is None or (row := listed.find(number)) is None:
        raise CommandRefusedError(f"Fruitlet {pick.number} is no longer on the list.")
    return row


def open_list(visit: OpenVisit, tag_id: int, day: date) -> EditableList:
    """Load a scan's list for an edit. This loads SciPy, so the UI thread must not call it."""
    from fieldcam.tracking.editing import EditableList

    season = visit.now.season
    for stored in season.load_lists(tag_id).stored.values():
        for key in stored.review.used:  # Without one, the edit would change sizes or lose links.
            try:
                season.load_view(season.captures[key])
            except CorruptResultError as error:
                raise CommandRefusedError(str(error)) from error
    return EditableList.open(season.load_scans(tag_id), day)


def store_list(
    visit: OpenVisit, tag_id: int, edited: EditableList, summary: str, *others: events.Event
) -> str:
    """Store an edited list with any other events of its command. `summary` names the change.

    Returns:
        The end of the command's message. It names the rows that are now linked to other fruitlets,
        and the other visits' lists that now need a check.
    """
    day = edited.day
    before = visit.now.season.load_lists(tag_id)
    visit.store.save_lists(visit.now.season, [tag_id])  # The later lists must stay as they are.
    stored = edited.scan.stored
    visit_id = visit.get_id_on(day, tag_id)
    event = events.ListStored(
        visit_id, tag_id, stored, summary, not stored.is_known, before.bases[day]
    )
    visit.store.append(event, *others)

    after = visit.now.season.load_lists(tag_id)
    numbers = after.all_by_day[day].numbers
    photographed = {row.number for row in after.all_by_day[day].fruitlets if row.refs}
    message = ""
    for row in before.all_by_day[day].fruitlets:
        if row.refs and (number := numbers.get(row.refs[0], row.number)) != row.number:
            message += f" Number {row.number} is now {number}."
        elif row.is_present and not row.refs and row.number in photographed:
            message += f" It takes the place of the hidden number {row.number}."
    for other_day in after.unchecked:
        was_dropped = other_day in before.by_day and other_day not in after.by_day
        if other_day != day and (was_dropped or other_day not in before.unchecked):
            message += f" The list of {format_day(other_day)} now needs a check."
    return message


def include(visit: OpenVisit, shown: ShownList, ref: DetectionRef, pick: Pick | None = None) -> str:
    """Put an unlisted fruit on the list with all of its views, as any picked row without one."""
    editable = _open_current(visit, shown)
    check_unlocked(editable.listed)
    refs = next((refs for refs in editable.listed.unlisted if ref in refs), None)
    sought = None if pick is None else find_row(visit, pick)
    if refs is None or (sought and sought.refs):
        raise CommandRefusedError(LIST_CHANGED)
    edited = editable.include(refs, None if sought is None else sought.number)
    message = _describe_members(editable.listed, edited.listed)
    message += store_list(visit, shown.tag_id, edited, "fruitlet added on the photo")
    alone = edited.choose_cluster(edited.listed.numbers[ref]).listed
    if any(row.refs and row.refs[0] not in alone.numbers for row in edited.listed.fruitlets):
        message += f" {OTHER_CLUSTER_HINT}"
    return message


def choose_cluster(visit: OpenVisit, pick: Pick) -> str:
    """List the cluster of a fruit that a person has added, in place of the camera's choice."""
    row = find_row(visit, pick)
    editable = _open_current(visit, pick)
    check_unlocked(editable.listed)
    edited = editable.choose_cluster(row.number)
    if not (message := _describe_members(editable.listed, edited.listed)):
        raise CommandRefusedError(f"The list already has the cluster of number {row.number}.")
    summary = f"the cluster of fruitlet {row.number} chosen"
    return message + store_list(visit, pick.tag_id, edited, summary)


def _describe_members(before: FruitletList, now: FruitletList) -> str:
    """Name the photographed rows that a list has gained and lost."""
    sentences = []
    for verb, one, other in ("Added", now, before), ("Removed", before, now):
        shared = {ref for row in other.fruitlets for ref in row.refs}
        if rows := [row for row in one.fruitlets if row.refs and shared.isdisjoint(row.refs)]:
            sentences.append(f"{verb} {format_numbers(rows)}.")
    return " ".join(sentences)


def can_remove(row: ListedFruitlet) -> bool:
    """Return whether a row is on the tree by its day's photos, or by a statement of that day."""
    return row.is_present or row.before is None


def remove(visit: OpenVisit, pick: Pick) -> str:
    """Take a fruit off a day's list. A fruitlet of an earlier visit keeps its row, as not seen."""
    row = find_row(visit, pick)
    editable = _open_current(visit, pick)
    check_unlocked(editable.listed)
    if not can_remove(row):
        raise CommandRefusedError(f"Fruitlet {row.number} is not on this visit's list.")
    summary = f"fruitlet {row.number} removed"
    effects = store_list(visit, pick.tag_id, editable.exclude(row), summary)
    return f"Removed number {row.number}.{effects}"


def can_match(row: ListedFruitlet, listed: FruitletList) -> bool:
    """Return whether a row is photographed, on an open list that continues an earlier one."""
    is_open = not (listed.is_confirmed or listed.is_link_in_doubt)
    return is_open and bool(row.refs) and listed.count_before is not None


def match(visit: OpenVisit, pick: Pick, earlier: int | None) -> str:
    """Record which fruitlet of an earlier visit a photographed one is.

    Args:
        visit: The visit.
        pick: The photographed fruitlet.
        earlier: The earlier fruitlet's number, or None if the photographed one is new.
    """
    row = find_row(visit, pick)
    editable = _open_current(visit, pick)
    listed = editable.listed
    check_unlocked(listed)
    if listed.is_link_in_doubt:
        raise CommandRefusedError(COMPARE_FIRST)
    if not can_match(row, listed):
        raise CommandRefusedError("A match needs a photo of the fruitlet, and an earlier visit.")
    other = None if earlier is None else listed.find(earlier)
    if earlier is not None and (other is None or other.before is None):
        raise CommandRefusedError(f"No earlier visit has a fruitlet {earlier}.")
    summary = "marked as new" if earlier is None else f"matched with the earlier number {earlier}"
    edited = editable.match(row, other)
    effects = store_list(visit, pick.tag_id, edited, f"fruitlet {row.number} {summary}")
    return f"{summary.capitalize()}.{effects}"


def add_outline(visit: OpenVisit, outline: Outline, pick: Pick | None = None) -> str:
    """Put a fruit that was measured by hand on its list.

    Args:
        visit: The visit.
        outline: The fruit, in a usable view of any visit.
        pick: The listed fruitlet that it is, or None if the operator did not say.
    """
    season = visit.now.season
    photo = season.captures.get(outline.capture)
    if photo is None or photo.tag_id is None:
        raise CommandRefusedError("This photo's tag is not known yet.")
    if photo.correction_name != outline.correction:
        raise CommandRefusedError("The photo's calibration has just changed. Point at it again.")
    listed = season.load_list(photo.tag_id, photo.day)
    check_unlocked(listed)
    if photo.id not in listed.used:
        raise CommandRefusedError("The list does not use this photo.")
    picked = None if pick is None else find_row(visit, pick).number
    edited, number = open_list(visit, photo.tag_id, photo.day).add_outline(outline, picked)
    if number is None or (row := edited.listed.find(number)) is None:
        raise CommandRefusedError("That is another fruit. Try it in another photo.")
    message = f"Number {number} is listed without a size."
    if row.diameter_mm is not None:
        message = f"Number {number} is {row.diameter_mm:.2f} mm{format_sd(row.sd_mm)}."
    return message + store_list(
        visit, photo.tag_id, edited, f"fruitlet {number} marked on the photo"
    )


def add_hidden(visit: OpenVisit, shown: ShownList, number: int | None = None) -> CommandOutcome:
    """Record that a fruitlet is on the tree although no view shows it, and ask for one more view.

    Args:
        visit: The visit.
        shown: The list.
        number: A missing fruitlet of the last visit, or None for one that no list has had.
    """
    editable = _open_unchanged(visit, shown)
    check_unlocked(editable.listed)
    row = None if number is None else editable.listed.find(number)
    if number is not None and (row is None or row.is_present):
        raise CommandRefusedError(f"Fruitlet {number} is not missing.")
    number = number or editable.listed.next_number
    edited = editable.add_hidden(row)
    effects = store_list(visit, shown.tag_id, edited, f"fruitlet {number} hidden")
    reopened = shown.tag_id if shown.day == visit.now.day else None
    return CommandOutcome(f"Number {number} is hidden.{effects}", reopened=reopened)


def confirm_list(visit: OpenVisit, shown: ShownList, is_at_tree: bool) -> CommandOutcome:
    """Record that the listed fruit is the cluster's and, at the tree, that it has no other.

    For a list that is marked as another cluster's, record that the views show none of its fruit.
    """
    editable = _open_unchanged(visit, shown)
    listed = editable.listed
    if listed.is_link_in_doubt:
        raise CommandRefusedError(COMPARE_FIRST)
    if listed.ambiguity is Ambiguity.OTHER_CLUSTER:
        return _store_confirmation(visit, shown, editable.confirm_none(is_bare=False))
    if is_at_tree and not (listed.present or listed.is_partial):
        return call_bare(visit, shown)
    check_unlocked(listed)
    is_count = is_at_tree and not listed.is_partial
    return _store_confirmation(visit, shown, editable.confirm(is_at_tree), is_count)


def call_bare(visit: OpenVisit, shown: ShownList) -> CommandOutcome:
    """Record that a cluster has no fruit, so that any in its views is a neighbor's."""
    editable = _open_unchanged(visit, shown)
    if editable.listed.is_partial:
        raise CommandRefusedError("The loop covered too little to show that. Circle it again.")
    if editable.listed.outcome is not ScanOutcome.UNKNOWN:
        check_unlocked(editable.listed)
    if editable.scan.has_counted_fruit:
        raise CommandRefusedError("Somebody has counted fruit here. Correct that count first.")
    return _store_confirmation(visit, shown, editable.confirm_none(is_bare=True))


def mark_same_cluster(visit: OpenVisit, shown: ShownList) -> str:
    """Record that a list and the last one, which it does not fit, show one cluster."""
    editable = _open_unchanged(visit, shown)
    if not editable.listed.is_link_in_doubt:
        raise CommandRefusedError(LIST_CHANGED)
    effects = store_list(
        visit, shown.tag_id, editable.mark_same_cluster(), "same cluster as before"
    )
    return f"Both visits show one cluster.{effects}"


def mark_other_cluster(visit: OpenVisit, shown: ShownList, day: date) -> CommandOutcome:
    """Record that the list of `day`, one of two that do not fit, is not of the tag's cluster."""
    listed = _open_unchanged(visit, shown).listed
    if not listed.is_link_in_doubt or day not in (shown.day, listed.compared_with):
        raise CommandRefusedError(LIST_CHANGED)
    edited = open_list(visit, shown.tag_id, day).mark_other_cluster()
    effects = store_list(visit, shown.tag_id, edited, "marked as another cluster")
    message = f"The list of {format_day(day)} is left out until it is corrected.{effects}"
    if visit.now.season.get_scan(shown.tag_id, day).has_own_sheet:
        message = f"The caliper sheet of {format_day(day)} now counts, and not its photos.{effects}"
    return CommandOutcome(message, retaken=shown.tag_id if day == visit.now.day else None)


def reopen(visit: OpenVisit, shown: ShownList) -> str:
    """Take back a list's confirmation, and any answer about which cluster it shows."""
    editable = _open_current(visit, shown)
    if not (editable.listed.is_confirmed or editable.scan.stored.is_other_cluster):
        raise CommandRefusedError("This list is not confirmed.")
    effects = store_list(visit, shown.tag_id, editable.reopen(), "list reopened")
    return f"The list is open again.{effects}"


def format_numbers(rows: Sequence[ListedFruitlet]) -> str:
    """Name at least one fruitlet, as in "number 4" or "numbers 2, 4 and 5"."""
    *others, last = (str(row.number) for row in rows)
    return f"numbers {', '.join(others)} and {last}" if others else f"number {last}"


def _open_current(visit: OpenVisit, shown: ShownList | Pick) -> EditableList:
    """Return a scan's list as it is now, or raise CommandRefusedError if it cannot be checked."""
    season = visit.now.season
    visit.check_not_exposing(shown.tag_id, shown.day)
    listed = season.load_list(shown.tag_id, shown.day)
    if not listed.used:
        raise CommandRefusedError("This cluster has no usable photo. Circle it first.")
    if season.get_scan(shown.tag_id, shown.day).is_analyzing:
        raise CommandRefusedError("A photo of this cluster is being analyzed. Wait for its list.")
    return open_list(visit, shown.tag_id, shown.day)


def _open_unchanged(visit: OpenVisit, shown: ShownList) -> EditableList:
    """Return what `_open_current` does, or refuse if the list is not as it was shown."""
    editable = _open_current(visit, shown)
    if editable.listed.fingerprint != shown.listed.fingerprint:
        raise CommandRefusedError(LIST_CHANGED)
    return editable


def _store_confirmation(
    visit: OpenVisit, shown: ShownList, edited: EditableList, is_count: bool = False
) -> CommandOutcome:
    """Store a confirmed list, say what follows from it, and end the scan if it is today's.

    `is_count` says whether the person has compared the whole list with the tree.
    """
    listed = edited.listed
    name = cluster_name(shown.tag_id).capitalize()
    summary = f"confirmed {format_count(listed.present, 'fruitlet')}"
    message = f"{name}: {summary}."
    if listed.outcome is ScanOutcome.BARE:
        summary = "called bare"
        message = f"{name} is bare."
    elif listed.outcome is ScanOutcome.UNKNOWN:
        message += " The list is still left out of the forecast."
    elif fallen := [row for row in listed.missing if row.is_fall_stated]:
        message += f" {format_numbers(fallen).capitalize()} fell."
    views = visit.now.season.get_scan(shown.tag_id, shown.day).views
    warned = [view for view in views if view.has_unseen_warning and view.id in listed.used]
    if warned:
        message += " Its photos are used despite their warning."
    others: list[events.Event] = [events.Kept(view.id) for view in warned]
    count = visit.now.season.get_scan(shown.tag_id, shown.day).count
    if is_count and count and count != listed.present:
        visit_id = visit.get_id_on(shown.day, shown.tag_id)
        others.append(events.Counted(visit_id, shown.tag_id, listed.present))
        message += f" That replaces the count of {count}."
    message += store_list(visit, shown.tag_id, edited, summary, *others)
    return CommandOutcome(message, finished=shown.tag_id if shown.day == visit.now.day else None)
