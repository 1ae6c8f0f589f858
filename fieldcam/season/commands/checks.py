"""The commands of a check: correcting a list on its picture, and confirming it.

Each names its scan by tag and day, because a list can be checked from anywhere. A confirmed list is
locked until it is reopened.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

import msgspec

from fieldcam._util.text import format_count, format_sd
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.fruitlets import Pick, find_row, record_addition, record_statement
from fieldcam.season.commands.scan_progress import (
    check_unlocked,
    locate_detection,
    store_numbers,
    to_pixel,
)
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Answer, Detection, DetectionRef, EntryId, Presence, cluster_name
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, ListedFruitlet, ScanOutcome

LIST_CHANGED = "The list has just changed. Look at it again."


@dataclass(frozen=True, slots=True)
class ShownList:
    """A scan's list, as a screen showed it to the person who makes a statement about it."""

    tag_id: int
    day: date
    listed: FruitletList


@dataclass(frozen=True, slots=True)
class Outline:
    """A fruit that the operator pointed at in a photo."""

    capture: EntryId
    detection: Detection
    correction: str | None
    """The corrected calibration that it was measured with, as in `SavedCapture`."""
    is_circle: bool = False
    """Whether its size is that of a circle which the operator fitted."""


def include(visit: OpenVisit, shown: ShownList, ref: DetectionRef) -> str:
    """Put an unlisted fruit on the list with all of its views, and judge the others again."""
    season = visit.now.season
    listed = _load_current(visit, shown)
    check_unlocked(listed)
    refs = next((refs for refs in listed.unlisted if ref in refs), None)
    if refs is None:
        raise CommandRefusedError(LIST_CHANGED)
    included = [events.Included(*locate_detection(season, ref)) for ref in refs]
    visit.store.append(*included, *store_numbers(season, shown.tag_id, shown.day))

    now = visit.now.season.load_list(shown.tag_id, shown.day)
    if ref not in now.numbers:
        raise CommandRefusedError("That fruit is a part of another one on the list.")
    before = {ref for row in listed.fruitlets for ref in row.refs}
    joined = [row for row in now.fruitlets if row.refs and before.isdisjoint(row.refs)]
    left = [row for row in listed.fruitlets if row.refs and now.numbers.keys().isdisjoint(row.refs)]
    message = f"Added {format_numbers(joined or now.fruitlets[-1:])}."
    if left:
        message += f" {format_count(len(left), 'ring')} turned gray."
    return message


def can_remove(row: ListedFruitlet) -> bool:
    """Return whether a row is on the tree by its day's photos, or by a statement of that day."""
    return row.is_present or row.before is None


def remove(visit: OpenVisit, pick: Pick) -> str:
    """Take a fruit off a day's list, with everything that was said about it on that day.

    A fruitlet of an earlier visit keeps its row, and is then missing.
    """
    season = visit.now.season
    row = find_row(visit, pick)
    check_unlocked(season.load_list(pick.tag_id, pick.day))
    if not can_remove(row):
        raise CommandRefusedError(f"Fruitlet {row.number} is not on this visit's list.")
    stated: list[events.Event] = []
    for ref in row.refs:
        stated.append(events.Struck(*locate_detection(season, ref), row.number))
    statements = season.get_scan(pick.tag_id, pick.day).facts.all(events.FruitletEvent)
    if not row.refs or any(event.number == row.number for event in statements):
        stated.append(events.Retracted(visit.get_id_on(pick.day), pick.tag_id, number=row.number))
    visit.store.append(*stated, *store_numbers(season, pick.tag_id, pick.day))
    return f"Removed number {row.number}."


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
        raise CommandRefusedError("This photo is not one of the list's views.")
    is_circle = outline.is_circle
    outlined = events.Outlined(
        photo.id, outline.detection, is_circle, photo.correction_name, photo.warp, is_circle
    )
    numbered = store_numbers(season, photo.tag_id, photo.day)
    number = None if pick is None else find_row(visit, pick).number
    if number is not None:
        at_px = to_pixel(photo.warp.invert(outline.detection.center_px))
        numbered.append(events.Numbered(photo.id, at_px, photo.tag_id, number))
    visit.store.append(outlined, *numbered)

    # A refusal rolls back the transaction with that event.
    season = visit.now.season
    now = season.load_list(photo.tag_id, photo.day)
    *_, added = season.load_view(season.captures[photo.id]).result.fruitlets
    row = now.find(now.numbers.get(DetectionRef(photo.id, added.id), 0))
    if row is None or number not in (None, row.number):
        raise CommandRefusedError("That is another fruit. Try it in another view.")
    if row.diameter_mm is None:
        return f"Number {row.number} is listed without a size."
    return f"Number {row.number} is {row.diameter_mm:.2f} mm{format_sd(row.sd_mm)}."


def add_hidden(visit: OpenVisit, shown: ShownList, number: int | None = None) -> CommandOutcome:
    """Record that a fruitlet is on the tree although no view shows it, and ask for one more view.

    Args:
        visit: The visit.
        shown: The list.
        number: A missing fruitlet of the last visit, or None for one that no list has had.
    """
    listed = _load_unchanged(visit, shown)
    check_unlocked(listed)
    if number is None:
        new = Pick.of_new(visit.now.season, shown.tag_id, shown.day, listed)
        number = record_addition(visit, new, None)
    elif (row := listed.find(number)) is None or row.is_present:
        raise CommandRefusedError(f"Fruitlet {number} is not missing.")
    else:
        pick = Pick.of(shown.tag_id, shown.day, row)
        record_statement(visit, pick, events.Missing, answer=Answer.HIDDEN, is_present=True)
    reopened = shown.tag_id if shown.day == visit.now.day else None
    return CommandOutcome(f"Number {number} is hidden.", reopened=reopened)


def confirm_list(visit: OpenVisit, shown: ShownList, is_at_tree: bool) -> CommandOutcome:
    """Record that the listed fruit is the cluster's and, at the tree, that it has no other."""
    listed = _load_unchanged(visit, shown)
    present = [row for row in listed.fruitlets if row.is_present]
    if is_at_tree and not present:
        return call_bare(visit, shown)
    check_unlocked(listed)
    return _record_confirmation(visit, shown, present, is_at_tree)


def call_bare(visit: OpenVisit, shown: ShownList) -> CommandOutcome:
    """Record that a cluster has no fruit, so that any in its views is a neighbor's."""
    listed = _load_unchanged(visit, shown)
    if listed.present or listed.outcome is ScanOutcome.BARE:
        check_unlocked(listed)
    if visit.now.season.get_scan(shown.tag_id, shown.day).has_counted_fruit:
        raise CommandRefusedError("Somebody has counted fruit here. Correct that count first.")
    outcome = _record_confirmation(visit, shown, [], is_complete=True)
    rows = visit.now.season.load_list(shown.tag_id, shown.day).fruitlets
    if remaining := [row for row in rows if row.is_present]:
        raise CommandRefusedError(
            f"First remove {format_numbers(remaining)}, which a person added."
        )
    return outcome


def answer_link(visit: OpenVisit, shown: ShownList, is_same_cluster: bool) -> CommandOutcome:
    """Record whether a confirmed list and the last one, which it does not fit, are one cluster."""
    season = visit.now.season
    listed = _load_unchanged(visit, shown)
    confirmation = season.get_scan(shown.tag_id, shown.day).confirmation
    if confirmation is None or not listed.is_link_in_doubt:
        raise CommandRefusedError(LIST_CHANGED)
    lists = season.load_lists(shown.tag_id).by_day
    last_day = max(day for day in lists if day < shown.day and lists[day].used)
    earlier_refs = [ref for row in lists[last_day].fruitlets for ref in row.refs]
    earlier = tuple(locate_detection(season, ref) for ref in earlier_refs)
    stated: list[events.Event] = [
        msgspec.structs.replace(confirmation, is_same_cluster=is_same_cluster, earlier=earlier)
    ]
    if not is_same_cluster and lists[last_day].is_confirmed:
        stated.append(events.ListReopened(visit.get_id_on(last_day), shown.tag_id))
    visit.store.append(*stated)
    if is_same_cluster:
        return _describe_confirmation(visit, shown)
    return CommandOutcome(f"The list of {last_day:%b} {last_day.day} now needs a check.")


def reopen(visit: OpenVisit, shown: ShownList) -> str:
    """Unlock a confirmed list, which takes back the confirmation."""
    if not _load_current(visit, shown).is_confirmed:
        raise CommandRefusedError("This list is not confirmed.")
    visit.store.append(events.ListReopened(visit.get_id_on(shown.day), shown.tag_id))
    return "The list is open again."


def format_numbers(rows: Sequence[ListedFruitlet]) -> str:
    """Name at least one fruitlet, as in "number 4" or "numbers 2, 4 and 5"."""
    *others, last = (str(row.number) for row in rows)
    return f"numbers {', '.join(others)} and {last}" if others else f"number {last}"


def _load_current(visit: OpenVisit, shown: ShownList) -> FruitletList:
    """Return a scan's list as it is now, or raise CommandRefusedError if it cannot be checked."""
    now = visit.now
    if (shown.tag_id, shown.day) == (now.tag_id, now.day):
        visit.check_not_exposing()
    listed = now.season.load_list(shown.tag_id, shown.day)
    if not listed.used or listed.is_interrupted:
        raise CommandRefusedError("This cluster has no complete scan. Scan it first.")
    if now.season.get_scan(shown.tag_id, shown.day).is_analyzing:
        raise CommandRefusedError("A photo of this cluster is being analyzed. Wait for its list.")
    return listed


def _load_unchanged(visit: OpenVisit, shown: ShownList) -> FruitletList:
    """Return what `_load_current` does, or refuse if its rows are not those that were shown."""
    listed = _load_current(visit, shown)
    seen, current = (
        [(row.number, row.presence, row.refs) for row in fruitlet_list.fruitlets]
        for fruitlet_list in (shown.listed, listed)
    )
    if seen != current:
        raise CommandRefusedError(LIST_CHANGED)
    return listed


def _record_confirmation(
    visit: OpenVisit, shown: ShownList, rows: Sequence[ListedFruitlet], is_complete: bool
) -> CommandOutcome:
    season = visit.now.season
    confirmed = events.ListConfirmed(
        visit.get_id_on(shown.day),
        shown.tag_id,
        season.load_list(shown.tag_id, shown.day).used,
        tuple(_locate_fruitlet(season, row) for row in rows),
        is_complete,
    )
    numbers = store_numbers(season, shown.tag_id, shown.day) if rows else []
    visit.store.append(confirmed, *numbers)
    return _describe_confirmation(visit, shown)


def _locate_fruitlet(season: StoredSeason, row: ListedFruitlet) -> events.ConfirmedFruitlet:
    pixels = tuple(locate_detection(season, ref) for ref in row.refs)
    return events.ConfirmedFruitlet(row.number, pixels)


def _describe_confirmation(visit: OpenVisit, shown: ShownList) -> CommandOutcome:
    """Say what has followed from a confirmation, and end the scan if it is today's."""
    listed = visit.now.season.load_list(shown.tag_id, shown.day)
    name = cluster_name(shown.tag_id).capitalize()
    fallen = [row for row in listed.missing if row.presence is Presence.FALLEN]
    message = f"{name}: confirmed {format_count(listed.present, 'fruitlet')}."
    if listed.outcome is ScanOutcome.BARE:
        message = f"{name} is bare."
    elif listed.ambiguity is Ambiguity.UNLIKE_LATER_VISIT:
        message += " It stays out of the forecast. If the later list is the wrong one, reopen that."
    elif listed.outcome is ScanOutcome.UNKNOWN and not listed.is_link_in_doubt:
        message += " The scan is still left out of the forecast."
    elif listed.is_complete and fallen:
        message += f" {format_numbers(fallen).capitalize()} fell."
    return CommandOutcome(message, finished=shown.tag_id if shown.day == visit.now.day else None)
