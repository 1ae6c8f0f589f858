"""Commands about one fruitlet of a list: marks, matches and caliper sizes.

Each names its fruitlet with a `Pick`, and its event names the row by its pixels. A key that is
pressed twice therefore changes nothing more. Only joining two rows, or swapping numbers with a row
that was added by hand, stores a list.
"""

from collections.abc import Iterator, Mapping
from datetime import date

from msgspec.structs import replace

from fieldcam.season.commands import check_diameter
from fieldcam.season.commands.checks import (
    Pick,
    find_row,
    open_list,
    plan_list,
    plan_retraction,
    store_list,
)
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.scan_progress import check_unlocked
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import DetectionRef
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.types.plausibility import FRUITLET_DIAMETER_MM

MAX_DIFFERENCE_MM = 3.0
MAX_DIFFERENCE_FRACTION = 1 / 3
"""A caliper size needs approval if it differs from the camera's by more than both."""


def plan_entry(visit: OpenVisit, event: events.RowEvent, day: date) -> list[events.RowEvent]:
    """Return the events that store an entry for the row that has its number on a day's list."""
    entry = _tie_to_row(visit, event, day)
    season = visit.now.season
    listed = season.load_list(event.tag_id, day)
    if listed.is_link_in_doubt and (row := listed.find(event.number)) and row.before:
        # The number means the earlier fruitlet, and not what today's photos matched by chance.
        entry = replace(entry, pixels=season.locate_refs(row.earlier_refs))
    return [entry, *_plan_renumbering(visit, event.tag_id, day, {}, entry)]


def _tie_to_row(visit: OpenVisit, event: events.RowEvent, day: date) -> events.RowEvent:
    season = visit.now.season
    listed = season.load_list(event.tag_id, day)
    event = replace(event, views=listed.used)
    row = listed.find(event.number)
    if row is None or _is_only_by_hand(row):
        return replace(event, pixels=(), is_new=bool(listed.used or listed.numbers))
    previous = season.get_scan(event.tag_id, day).entries.get(row.entry_number or 0)
    is_new = previous is not None and previous.event.is_new
    return replace(event, pixels=season.locate_refs(_list_refs(listed, row)), is_new=is_new)


def _list_refs(listed: FruitletList, row: ListedFruitlet) -> tuple[DetectionRef, ...]:
    """Return a row's detections. If the list may be of another cluster, its links are chance."""
    if listed.is_link_in_doubt and row.refs:
        return row.refs
    return row.earlier_refs + row.refs


def _plan_renumbering(
    visit: OpenVisit,
    tag_id: int,
    day: date,
    changes: Mapping[int, int],
    new_entry: events.RowEvent | None = None,
) -> list[events.RowEvent]:
    """Return the events that move a scan's entries to their rows' numbers.

    Args:
        visit: The visit.
        tag_id: The cluster.
        day: The scan's day.
        changes: The new number of each row that gets another.
        new_entry: An entry that the caller stores, in place of its row's earlier one.
    """
    season = visit.now.season
    entries = season.get_scan(tag_id, day).entries
    moved = {}
    vacated = set()
    for row in season.load_list(tag_id, day).fruitlets:
        number = changes.get(row.number, row.number)
        if row.entry_number is not None and row.entry_number != number:
            moved[number] = replace(entries[row.entry_number].event, number=number)
            vacated.add(row.entry_number)
    vacated -= moved.keys()
    if new_entry is not None:
        moved.pop(new_entry.number, None)
        vacated.discard(new_entry.number)
    scan = visit.get_id_on(day), tag_id
    return [
        *moved.values(),
        *(events.Retracted(*scan, number=number) for number in sorted(vacated)),
    ]


def add_by_hand(visit: OpenVisit, pick: Pick, diameter_mm: float) -> str:
    """Add a fruitlet with its caliper size. The pick has the `next_number` of the list shown.

    An implausible size needs approval.
    """
    check_diameter(diameter_mm)
    if warning := FRUITLET_DIAMETER_MM.format_warning(diameter_mm):
        visit.require_approval(f"{warning} Continue?")
    scan = visit.now.season.get_scan(pick.tag_id, pick.day)
    listed = visit.now.season.load_list(pick.tag_id, pick.day)
    check_unlocked(listed)
    if pick.number in scan.entries:
        raise CommandRefusedError(f"Fruitlet {pick.number} has already been added.")
    if not (scan.views or listed.outcome is not ScanOutcome.UNKNOWN):
        raise CommandRefusedError("This cluster has no usable photo. Take one first.")
    number = listed.next_number  # A view may have taken the pick's.
    visit_id = visit.get_id_on(pick.day)
    added = events.Added(visit_id, pick.tag_id, number=number, diameter_mm=diameter_mm)
    visit.store.append(*plan_entry(visit, added, pick.day))
    return f"Added fruitlet {number}, measured by hand ({diameter_mm:.2f} mm)."


def match(visit: OpenVisit, pick: Pick, number: int) -> str:
    """Record that the picked fruitlet is the same fruit as the one with `number`.

    If `number` is the fruitlet's own, this states its match with the earlier visit. If it is 0,
    which no fruitlet has, this undoes that match. Two rows of today become one.
    """
    row = find_row(visit, pick)
    listed = visit.now.season.load_list(pick.tag_id, pick.day)
    if number == 0 and row.refs and row.before is not None:
        _store_match(visit, pick, row, None)
        return "Unmatched by hand."
    if (other := listed.find(number)) is not None:
        if other is not row and _is_only_by_hand(row):
            return _join_rows(visit, pick, kept=other, merged=row)
        if other is not row and _is_only_by_hand(other):
            return _join_rows(visit, pick, kept=row, merged=other)
        if (pair := _find_earlier_and_today(row, other)) is not None:
            earlier, today = pair
            _store_match(visit, pick, today, earlier)
            return "Matched by hand."
        if _may_be_same_fruit(row, other):
            kept, merged = sorted((row, other), key=lambda fruitlet: fruitlet.number)
            return _join_rows(visit, pick, kept, merged)
    raise CommandRefusedError("A match needs a fruitlet from each of two photos.")


def _store_match(
    visit: OpenVisit,
    pick: Pick,
    row: ListedFruitlet,
    earlier: ListedFruitlet | None,
    size: events.Calipered | None = None,
) -> None:
    """Link a photographed row to an earlier fruitlet or to none, with its entry or a new size."""
    season = visit.now.season
    listed = season.load_list(pick.tag_id, pick.day)
    entries = season.get_scan(pick.tag_id, pick.day).entries
    number = listed.next_number if earlier is None else earlier.number
    pixels = season.locate_refs(row.refs if earlier is None else earlier.earlier_refs + row.refs)
    scan = visit.get_id_on(pick.day), pick.tag_id
    matched = events.Matched(*scan, number=number, views=listed.used)

    # An entry for the earlier fruitlet is about this fruit too, unless a photo shows another.
    is_unseen = earlier is not None and not earlier.refs
    owners = [row, earlier] if earlier and is_unseen and earlier.diameter_mm else [row]
    kept = [entries[owner.entry_number].event for owner in owners if owner.entry_number]
    value = size or next(iter(kept), matched)
    entry = replace(value, number=number, pixels=pixels, is_new=earlier is None, views=listed.used)
    if entry in kept:
        return
    stated = [entry] if size or isinstance(entry, events.Matched) else [matched, entry]

    changes = {row.number: number} if is_unseen else {number: row.number, row.number: number}
    for moved in _plan_renumbering(visit, pick.tag_id, pick.day, changes, entry):
        if earlier is not None and moved.number == row.number and moved.pixels:
            # The fruit that had this number keeps its entry, but loses its link.
            moved = replace(moved, pixels=season.locate_refs(earlier.refs))
        stated.append(moved)
    for day in season.get_cluster(pick.tag_id).scans:
        if day > pick.day and not is_unseen:
            stated += _plan_renumbering(visit, pick.tag_id, day, changes)
    visit.store.append(*stated)


def _is_only_by_hand(row: ListedFruitlet) -> bool:
    """Return whether a fruitlet is new today and in no photo, so that the operator added it."""
    return row.before is None and not row.refs


def _join_rows(visit: OpenVisit, pick: Pick, kept: ListedFruitlet, merged: ListedFruitlet) -> str:
    """Make one row of two, which gets any caliper size of the `merged` one. Return a message."""
    season = visit.now.season
    check_unlocked(season.load_list(pick.tag_id, pick.day))
    stated: list[events.RowEvent] = [*plan_retraction(visit, pick.tag_id, pick.day, merged)]
    if merged.entry_number is not None:
        entry = season.get_scan(pick.tag_id, pick.day).entries[merged.entry_number].event
        if isinstance(entry, events.Added | events.Calipered):
            stated.append(_tie_to_row(visit, replace(entry, number=kept.number), pick.day))
    message = f"Fruitlet {merged.number} is now listed as fruitlet {kept.number}."
    editable = open_list(visit, pick.tag_id, pick.day)
    if merged.refs:
        edited = editable.join(kept.number, merged.number)
    elif not editable.scan.is_touched:
        visit.store.append(*stated)
        return message
    elif kept.is_present or merged.diameter_mm:
        edited = editable.exclude(merged)
    else:
        edited = editable.exclude(merged).add_hidden(kept)
    summary = f"fruitlet {merged.number} joined to {kept.number}"
    return message + store_list(visit, pick.tag_id, edited, summary, *stated)


def _find_earlier_and_today(
    one: ListedFruitlet, other: ListedFruitlet
) -> tuple[ListedFruitlet, ListedFruitlet] | None:
    """Order two rows as (known from an earlier visit, in today's views), or return None.

    None means that neither order fits. Both may be the same row, whose match is being stated.
    """
    if other.before and one.refs:
        return other, one
    if one.before and other.refs:
        return one, other
    return None


def _may_be_same_fruit(one: ListedFruitlet, other: ListedFruitlet) -> bool:
    """Return whether both rows are in today's views, but never in the same one.

    Two detections in one photo are certainly two fruits.
    """
    if not one.refs or not other.refs:
        return False
    views = {ref.view for ref in one.refs}
    return views.isdisjoint(ref.view for ref in other.refs)


def enter_size(visit: OpenVisit, pick: Pick, number: int, diameter_mm: float | None) -> str:
    """Record a fruitlet's caliper size, which replaces the camera's, and the number on its marker.

    A likely mistake needs approval.

    Args:
        visit: The visit.
        pick: The fruitlet.
        number: The number on its marker, which can differ from the pick's only for a photographed
            fruitlet. If calipers measured that number on an earlier visit, or if a new fruitlet
            gets that of a missing one, the two are matched. Otherwise it is renumbered on all
            visits.
        diameter_mm: Its caliper size, or None to record only the number.
    """
    season = visit.now.season
    row = find_row(visit, pick)
    tag_id = pick.tag_id
    day = pick.day
    is_photographed = bool(row.refs)
    if not is_photographed and number != row.number:
        raise CommandRefusedError("Only a fruitlet in this visit's photos can get another number.")
    if not is_photographed and diameter_mm is None:
        raise CommandRefusedError("Type the fruitlet's diameter.")
    if not row.is_present:  # A size would put it on the list.
        check_unlocked(season.load_list(tag_id, day))
    if diameter_mm is not None:
        check_diameter(diameter_mm)

    listed = season.load_list(tag_id, day)
    days = season.get_cluster(tag_id).scans
    other = listed.find(number)
    was_calipered_before = any(number in season.load_sheet(tag_id, on) for on in days if on < day)
    is_found_again = row.before is None and other in listed.missing
    is_match = (was_calipered_before or is_found_again) and other is not None and other is not row
    # Otherwise, the row takes `number`, and any fruitlet that had that number takes the row's.
    swap = {number: row.number, row.number: number}
    elsewhere = []
    if number != row.number and not is_match:
        for other_day in sorted(days.keys() - {day}):
            elsewhere += _plan_renumbering(visit, tag_id, other_day, swap)

    warnings = list(_iter_size_warnings(listed, row, number, diameter_mm))
    if elsewhere:
        warnings.append(
            "This also changes a number that was entered on another visit."
            " If only the match is wrong, change the match instead. Continue?"
        )
    visit.require_approval(" ".join(warnings))  # An empty question needs no approval.

    scan = visit.get_id_on(day), tag_id
    size = None
    if diameter_mm is not None:
        seen_at = next(iter(season.locate_refs(row.refs or row.earlier_refs[-1:])), None)
        size = events.Calipered(
            *scan, number=row.number, seen_at=seen_at, diameter_mm=diameter_mm, overrides=True
        )
    if is_match:
        _store_match(visit, pick, row, other, size)
    else:
        previous = season.get_scan(tag_id, day).entries.get(row.entry_number or 0)
        value = size or (previous.event if previous else events.Matched(*scan, number=row.number))
        entry = replace(_tie_to_row(visit, replace(value, number=row.number), day), number=number)
        stated = entry, *_plan_renumbering(visit, tag_id, day, swap, entry), *elsewhere
        visit.store.append(*stated, *_plan_kept_labels(visit, tag_id, row, other))
    if diameter_mm is None:
        return f"This is fruitlet {number}."
    return f"This is fruitlet {number}, {diameter_mm:.2f} mm by caliper."


def _plan_kept_labels(
    visit: OpenVisit, tag_id: int, row: ListedFruitlet, other: ListedFruitlet | None
) -> list[events.ListStored]:
    """Return the event that keeps the other rows' numbers when `row` and `other` swap theirs.

    A proposed list is numbered around the fruitlets that no photo shows. So if one of those takes
    the number of `row`, the list on which `row` first appeared must be stored.
    """
    if other is None or other is row or other.refs or other.earlier_refs:
        return []
    first_ref, *_ = row.earlier_refs + row.refs
    editable = open_list(visit, tag_id, visit.now.season.captures[first_ref.view].day)
    if editable.scan.is_touched:
        return []
    return [plan_list(visit, tag_id, editable.reopen(), "two numbers swapped")]


def _iter_size_warnings(
    listed: FruitletList, row: ListedFruitlet, number: int, calipers_mm: float | None
) -> Iterator[str]:
    """Yield the sentences of a question about a number or size that is probably a mistake.

    Giving `row` the `number` is questioned if that overrides a number that the operator entered.
    `calipers_mm`, if given, is questioned if it is far from the camera's size or is implausible.
    """
    if number != row.number and row.entry_number is not None:
        yield f"This fruitlet already has the number {row.number}. Change it to {number}?"
    other = listed.find(number)
    if other is not None and other is not row and other.entry_number is not None:
        yield f"Another fruitlet already has the number {number}. Move it to this one?"
    if calipers_mm is None:
        return
    camera_mm = row.camera_mm or calipers_mm  # Without a camera size, the difference is 0.
    if abs(calipers_mm - camera_mm) > max(MAX_DIFFERENCE_MM, MAX_DIFFERENCE_FRACTION * camera_mm):
        yield f"The camera measured {camera_mm:.2f} mm."
        yield f"Is the caliper size really {calipers_mm:.2f} mm?"
    elif warning := FRUITLET_DIAMETER_MM.format_warning(calipers_mm):
        yield f"{warning} Continue?"
