"""Commands about one fruitlet of a list: marks, matches and caliper sizes.

Each names its fruitlet with a `Pick`, and stores the numbers that the operator was looking at. A
key that is pressed twice therefore changes nothing more.
"""

from collections.abc import Callable, Container, Iterator, Mapping
from dataclasses import dataclass
from datetime import date
from itertools import takewhile
from typing import Any, Self

from fieldcam.season.commands import check_diameter
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.scan_progress import check_unlocked, locate_detection, store_numbers
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.lists import list_used_numbers
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Answer, DetectionRef, NumberScope, Presence
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.types.plausibility import FRUITLET_DIAMETER_MM

MAX_DIFFERENCE_MM = 3.0
MAX_DIFFERENCE_FRACTION = 1 / 3
"""A caliper size needs confirmation if it differs from the camera's by more than both."""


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

    @classmethod
    def of_new(cls, season: StoredSeason, tag_id: int, day: date, listed: FruitletList) -> Self:
        """Return the pick for a fruitlet to add to `listed`, with a never used number."""
        used = list_used_numbers(season.get_cluster(tag_id))
        used.update(row.number for row in listed.fruitlets)
        return cls(tag_id, day, max(used, default=0) + 1)


def find_row(visit: OpenVisit, pick: Pick) -> ListedFruitlet:
    """Return the picked fruitlet's row on the list as it is now.

    The list may have been renumbered since the screen showed it, so the pick's detection is tried
    before its number.

    Raises:
        CommandRefusedError: If the fruitlet is no longer listed, its scan was skipped, or a photo
            of that scan is being taken.
    """
    if (pick.tag_id, pick.day) == (visit.now.tag_id, visit.now.day):
        visit.check_not_exposing()
    if visit.now.season.get_scan(pick.tag_id, pick.day).is_skipped:
        raise CommandRefusedError("This cluster was skipped. Undo that, or measure it again.")
    listed = visit.now.season.load_list(pick.tag_id, pick.day)
    number = listed.numbers.get(pick.detection, pick.number) if pick.detection else pick.number
    if (row := listed.find(number)) is None:
        raise CommandRefusedError(f"Fruitlet {pick.number} is no longer on the list.")
    return row


def record_statement(
    visit: OpenVisit,
    pick: Pick,
    kind: Callable[..., events.FruitletEvent],
    **values: Any,  # noqa: ANN401
) -> ListedFruitlet:
    """Store an event about the picked fruitlet, unless the same one is stored already.

    Args:
        visit: The visit.
        pick: The fruitlet.
        kind: The event's class, such as `events.KingChosen`.
        **values: The fields that this class adds to `FruitletEvent`.

    Returns:
        The fruitlet's row, as it was before the event.
    """
    season = visit.now.season
    row = find_row(visit, pick)
    visit_id = visit.get_id_on(pick.day)
    seen_at = _locate_row(season, row)
    event = kind(visit_id, pick.tag_id, number=row.number, seen_at=seen_at, **values)
    if event not in season.get_scan(pick.tag_id, pick.day).facts.all(events.FruitletEvent):
        visit.store.append(event, *store_numbers(season, pick.tag_id, pick.day))
    return row


def _locate_row(season: StoredSeason, row: ListedFruitlet) -> events.PixelRef | None:
    """Return a capture and a pixel that show a fruitlet, or None if it is in no photo.

    The capture is of the list's day if possible, or else the latest earlier one.
    """
    if row.refs:
        return locate_detection(season, row.refs[0])
    if row.earlier_refs:
        return locate_detection(season, row.earlier_refs[-1])
    return None


def mark_king(visit: OpenVisit, pick: Pick) -> str:
    """Mark a fruitlet as its cluster's king (central) fruit, replacing an earlier choice."""
    row = record_statement(visit, pick, events.KingChosen)
    return f"Fruitlet {row.number} was marked as the king fruit."


def add_by_hand(visit: OpenVisit, pick: Pick, diameter_mm: float) -> str:
    """Add a fruitlet with its caliper size, under the number from `Pick.of_new`.

    An implausible size needs confirmation.
    """
    check_diameter(diameter_mm)
    if warning := FRUITLET_DIAMETER_MM.format_warning(diameter_mm):
        visit.confirm(f"{warning} Continue?")
    number = record_addition(visit, pick, diameter_mm)
    return f"Added fruitlet {number}, measured by hand ({diameter_mm:.2f} mm)."


def record_addition(visit: OpenVisit, pick: Pick, diameter_mm: float | None) -> int:
    """Store a fruitlet that no view shows, and return its number.

    Raises:
        CommandRefusedError: If the pick's number was added already, or the scan has no open list.
    """
    season = visit.now.season
    tag_id = pick.tag_id
    day = pick.day
    scan = season.get_scan(tag_id, day)
    listed = season.load_list(tag_id, day)
    check_unlocked(listed)
    if any(event.number == pick.number for event in scan.facts.all(events.Added)):
        raise CommandRefusedError(f"Fruitlet {pick.number} has already been added.")
    if not (scan.views or listed.outcome is not ScanOutcome.UNKNOWN):
        raise CommandRefusedError("This cluster has no usable photo. Take one first.")
    number = Pick.of_new(season, tag_id, day, listed).number  # A view may have taken the pick's.
    added = events.Added(visit.get_id_on(day), tag_id, number=number, diameter_mm=diameter_mm)
    visit.store.append(added, *store_numbers(season, tag_id, day))
    return number


def match(visit: OpenVisit, pick: Pick, number: int) -> str:
    """Record that the picked fruitlet is the same fruit as the one with `number`.

    If `number` is the fruitlet's own, this confirms its match with the earlier visit. If it is 0,
    which no fruitlet has, this undoes that match. If either fruitlet was only added by hand, it is
    merged into the other.
    """
    season = visit.now.season
    row = find_row(visit, pick)
    listed = season.load_list(pick.tag_id, pick.day)
    other = listed.find(number)
    if other is not None and other is not row:
        if _is_only_by_hand(row):
            return _merge_added(visit, pick, added=row, kept=other)
        if _is_only_by_hand(other):
            return _merge_added(visit, pick, added=other, kept=row)

    is_in_todays_photos = bool(row.refs)
    is_known_from_earlier = row.before is not None
    if number == 0 and is_in_todays_photos and is_known_from_earlier:
        # Undo the match: today's detections become a new fruitlet.
        unused_number = Pick.of_new(season, pick.tag_id, pick.day, listed).number
        stated = _renumber(season, pick.tag_id, pick.day, row, {row.number: unused_number})
    else:
        stated = _plan_match(season, pick.tag_id, pick.day, row, other)

    is_already_stored = set(stated) <= set(season.get_cluster(pick.tag_id).numbers)
    is_repeated_confirmation = row.number == number and is_already_stored
    if not is_repeated_confirmation:
        visit.store.append(*stated)
    return "Matched by hand." if number else "Unmatched by hand."


def _plan_match(
    season: StoredSeason, tag_id: int, day: date, row: ListedFruitlet, other: ListedFruitlet | None
) -> list[events.Numbered]:
    """Return the events that give two rows of a cluster's list on `day` the same number.

    Raises:
        CommandRefusedError: If `other` is None, because the requested number is not on the list,
            or if the rows are not from two different photos.
    """
    if other is not None and (pair := _find_earlier_and_today(row, other)) is not None:
        # Today's detections take the number of a fruitlet of an earlier visit.
        earlier, today = pair
        swap = {earlier.number: today.number, today.number: earlier.number}
        stated = _renumber(season, tag_id, day, today, swap)
        refs = earlier.earlier_refs
        return stated + confirm_last_photos(
            season, tag_id, refs, earlier.number, NumberScope.ANCHOR
        )
    if other is not None and other is not row and _may_be_same_fruit(row, other):
        # Two of today's rows are one fruitlet, which keeps the lower number.
        check_unlocked(season.load_list(tag_id, day))
        kept, merged = sorted((row, other), key=lambda fruitlet: fruitlet.number)
        return _renumber(season, tag_id, day, merged, {merged.number: kept.number})
    raise CommandRefusedError("A match needs a fruitlet from each of two photos.")


def _is_only_by_hand(row: ListedFruitlet) -> bool:
    """Return whether a fruitlet is new today and in no photo, so that the operator added it."""
    return row.before is None and not row.refs


def _merge_added(visit: OpenVisit, pick: Pick, added: ListedFruitlet, kept: ListedFruitlet) -> str:
    """Remove the fruitlet `added` by hand, because it is really the listed fruitlet `kept`.

    Its caliper size goes to `kept`. Without a size, it still shows that `kept` is on the tree, so
    `kept` is marked as still there if it counted as missing. Return a status message.
    """
    season = visit.now.season
    check_unlocked(season.load_list(pick.tag_id, pick.day))
    visit_and_tag = visit.get_id_on(pick.day), pick.tag_id
    kept_fields: dict[str, Any] = {"number": kept.number, "seen_at": _locate_row(season, kept)}
    stated: list[events.Event] = [events.Retracted(*visit_and_tag, number=added.number)]
    if added.diameter_mm is not None:
        size_mm = added.diameter_mm
        stated.append(
            events.Calipered(*visit_and_tag, **kept_fields, diameter_mm=size_mm, overrides=True)
        )
    elif kept.presence in (Presence.NOT_SEEN, Presence.FALLEN):
        stated.append(
            events.Missing(*visit_and_tag, **kept_fields, answer=Answer.HIDDEN, is_present=True)
        )
    visit.store.append(*stated, *store_numbers(season, pick.tag_id, pick.day))
    return f"Fruitlet {added.number} is now listed as fruitlet {kept.number}."


def _find_earlier_and_today(
    one: ListedFruitlet, other: ListedFruitlet
) -> tuple[ListedFruitlet, ListedFruitlet] | None:
    """Order two rows as (known from an earlier visit, in today's views), or return None.

    None means that neither order fits. Both may be the same row, whose match is being confirmed.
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

    A likely mistake needs confirmation.

    Args:
        visit: The visit.
        pick: The fruitlet.
        number: The number on its marker, which can differ from the pick's only for a photographed
            fruitlet. If calipers measured that number on an earlier visit, the fruitlet is matched
            with that one. Otherwise it is renumbered on all visits.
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

    # The row takes `number`, and any fruitlet that had that number takes the row's.
    scans = season.get_cluster(tag_id).scans.values()
    was_calipered_before = any(number in scan.caliper_sheet for scan in scans if scan.day < day)
    swap = {number: row.number, row.number: number}
    since = day if was_calipered_before else date.min  # `date.min` renumbers it on all visits.

    warnings = list(_iter_size_warnings(season.load_list(tag_id, day), row, number, diameter_mm))
    if number != row.number and _is_confirmed_on_other_day(season, tag_id, swap, since, day):
        warnings.append(
            "This also changes a number that was confirmed on another visit."
            " If only the match is wrong, change the match instead. Continue?"
        )
    visit.confirm(" ".join(warnings))  # An empty question needs no confirmation.

    # The form offers the row's own number, so a size under that number compares no visits.
    is_only_size = diameter_mm is not None and number == row.number
    scope = NumberScope.VISIT if is_only_size else NumberScope.LINK
    stated = _renumber(season, tag_id, day, row, swap, since, scope)
    if diameter_mm is None:
        visit.store.append(*stated)
        return f"This is fruitlet {number}."
    size = events.Calipered(
        visit.get_id_on(day),
        tag_id,
        number=number,
        seen_at=_locate_row(season, row),
        diameter_mm=diameter_mm,
        overrides=True,
    )
    visit.store.append(size, *stated)
    return f"This is fruitlet {number}, {diameter_mm:.2f} mm by caliper."


def _is_confirmed_on_other_day(
    season: StoredSeason, tag_id: int, numbers: Container[int], since: date, day: date
) -> bool:
    """Return whether a visit other than `day`, from `since` on, confirms one of the numbers."""
    for other_day, scan_list in season.load_lists(tag_id).by_day.items():
        if other_day < since or other_day == day:
            continue
        confirmed = (row for row in scan_list.fruitlets if row.refs and row.is_confirmed)
        if any(row.number in numbers for row in confirmed):
            return True
    return False


def _iter_size_warnings(
    listed: FruitletList, row: ListedFruitlet, number: int, calipers_mm: float | None
) -> Iterator[str]:
    """Yield the sentences of a question about a number or size that is probably a mistake.

    Giving `row` the `number` is questioned if that overrides a number that the operator confirmed.
    `calipers_mm`, if given, is questioned if it is far from the camera's size or is implausible.
    """
    if number != row.number and row.is_confirmed:
        yield f"This fruitlet already has the number {row.number}. Change it to {number}?"
    other = listed.find(number)
    if other is not None and other is not row and other.is_confirmed:
        yield f"Another fruitlet already has the number {number}. Move it to this one?"
    if calipers_mm is None:
        return
    camera_mm = row.camera_mm or calipers_mm  # Without a camera size, the difference is 0.
    if abs(calipers_mm - camera_mm) > max(MAX_DIFFERENCE_MM, MAX_DIFFERENCE_FRACTION * camera_mm):
        yield f"The camera measured {camera_mm:.2f} mm."
        yield f"Is the caliper size really {calipers_mm:.2f} mm?"
    elif warning := FRUITLET_DIAMETER_MM.format_warning(calipers_mm):
        yield f"{warning} Continue?"


def _renumber(
    season: StoredSeason,
    tag_id: int,
    day: date,
    row: ListedFruitlet,
    changes: Mapping[int, int],
    since: date | None = None,
    scope: NumberScope = NumberScope.LINK,
) -> list[events.Numbered]:
    """Return the events that renumber fruitlets, and mark one row's new number as confirmed.

    Args:
        season: The season.
        tag_id: The cluster.
        day: The day of the list that the operator is looking at.
        row: The row of that list whose new number the operator gave.
        changes: The new number for each old one, including that of `row`.
        since: The first day whose detections are renumbered, or None for `day`.
        scope: How much the operator confirms by giving that row its number.
    """
    first_day = since or day
    changed = {}
    for listed_on, scan_list in season.load_lists(tag_id).all_by_day.items():
        is_other_unknown = listed_on != day and scan_list.outcome is ScanOutcome.UNKNOWN
        if listed_on < first_day or is_other_unknown:
            continue
        for fruitlet in scan_list.fruitlets:
            if fruitlet.number in changes:
                for ref in fruitlet.refs:
                    changed[ref] = changes[fruitlet.number]
    confirmed = confirm_last_photos(season, tag_id, row.refs, changes[row.number], scope)
    confirmed_pixels = {(numbered.capture, numbered.at_px) for numbered in confirmed}
    numbered = store_numbers(season, tag_id, day, changed)
    unconfirmed = [
        event for event in numbered if (event.capture, event.at_px) not in confirmed_pixels
    ]
    return confirmed + unconfirmed


def confirm_last_photos(
    season: StoredSeason,
    tag_id: int,
    refs: tuple[DetectionRef, ...],
    number: int,
    scope: NumberScope,
) -> list[events.Numbered]:
    """Return the events that mark `number` as confirmed by the operator in a fruitlet's photos.

    `refs` are its detections, oldest first. Only those from the same day as the last are confirmed.
    A detection is skipped if its number is already confirmed with a wider `NumberScope`.
    """
    if not refs:
        return []
    last_day = season.captures[refs[-1].view].day
    stored = {
        (numbered.capture, numbered.at_px): numbered
        for numbered in season.get_cluster(tag_id).numbers
    }
    wider = list(takewhile(lambda number_scope: number_scope is not scope, NumberScope))
    confirmed = []
    for ref in refs:
        if season.captures[ref.view].day != last_day:
            continue
        place = locate_detection(season, ref)
        old = stored.get(place)
        is_new = old is None or not old.is_confirmed or old.number != number
        if is_new or (old is not None and old.scope not in wider):
            confirmed.append(events.Numbered(*place, tag_id, number, True, scope))
    return confirmed
