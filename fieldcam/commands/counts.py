"""Counting a cluster's fruitlets by eye, which checks the camera's list."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.commands.errors import CommandRefusedError
from fieldcam.commands.visit import OpenVisit
from fieldcam.journal import events
from fieldcam.journal.entries import Entry
from fieldcam.journal.fold import RESULT_EVENTS, fold
from fieldcam.journal.season import Scan
from fieldcam.store.seasons import StoredSeason
from fieldcam.types import ClusterCount, ScanState, cluster_name
from fieldcam.types.scans import NextStep

MAX_USUAL_DIFFERENCE = 3
"""A count that is further from the list may be mistyped, or of another cluster."""


def enter_count(visit: OpenVisit, tag_id: int, day: date, fruitlets: int) -> str:
    """Record how many fruitlets a scanned cluster has on the tree, replacing an earlier count.

    A count that is far from the list needs confirmation.
    """
    season = visit.now.season
    scan = season.get_scan(tag_id, day)
    name = cluster_name(tag_id).capitalize()
    if not 0 <= fruitlets <= events.MAX_COUNTED:
        raise CommandRefusedError(f"A count must be between 0 and {events.MAX_COUNTED}.")
    if (tag_id, day) == (visit.now.tag_id, visit.now.day):
        visit.check_not_exposing()
    if scan.state is ScanState.BY_CALIPERS:
        raise CommandRefusedError(f"{name} has no photo that counts. Its sheet is its count.")
    if scan.state is ScanState.SKIPPED:
        raise CommandRefusedError("This cluster was skipped. Undo that, or measure it again.")
    listed = count_listed(season, tag_id, day)
    if listed is None:
        raise CommandRefusedError("Finish the scan first. The count is compared with its list.")
    counted = format_count(fruitlets, "fruitlet")
    if abs(fruitlets - listed) > MAX_USUAL_DIFFERENCE:
        visit.confirm(f"The list has {listed}. Does {cluster_name(tag_id)} really have {counted}?")

    earlier = find_compared_length(scan)
    compared = listed if earlier is None else earlier
    if scan.count != ClusterCount(fruitlets, compared):
        visit.store.append(events.Counted(visit.get_id_on(day), tag_id, fruitlets, compared))
    if fruitlets == listed:
        return f"{name}: counted {counted}, as listed."
    return f"{name}: counted {counted}, but {listed} listed. The count is used."


def count_listed(season: StoredSeason, tag_id: int, day: date) -> int | None:
    """Count the fruitlets that a camera's list has on the tree, or return None if it is unready."""
    scan = season.get_scan(tag_id, day)
    listed = season.load_list(tag_id, day)
    needs_no_view = scan.state.is_finished or listed.next_step in (NextStep.DONE, NextStep.CONFIRM)
    if not listed.used or scan.is_analyzing or not needs_no_view:
        return None
    return listed.present


def find_compared_length(scan: Scan) -> int | None:
    """Return the list's length at an earlier count, unless all views of that time are discarded.

    A new count keeps it, because a list that was repaired since would hide the camera's error.
    """
    counts = [*scan.facts.select(events.Counted), *scan.facts.select(events.CalipersFinished)]
    is_same_list = any(view.precedes(each.entry) for each in counts for view in scan.views)
    return scan.count.listed if scan.count is not None and is_same_list else None


def count_without_sheet(
    season: StoredSeason, tag_id: int, day: date, entries: Iterable[Entry]
) -> int | None:
    """Return what `count_listed` gives for some of a season's entries, without a caliper sheet's.

    Each entry of a sheet has already repaired the list that the sheet is to check.
    """
    kept = list(season.catalog.entries)
    for entry in entries:
        event = entry.events[0] if entry.events else None
        is_on_sheet = (
            isinstance(event, events.Calipered | events.Missing)
            and event.seen_at is None
            and (event.tag_id, season.days.get(event.visit)) == (tag_id, day)
        )
        if not is_on_sheet:
            kept.append(entry)
    return count_listed(replace(season, clusters=fold(kept, season.block.id).clusters), tag_id, day)


def load_count(season: StoredSeason, scan: Scan) -> ClusterCount | None:
    """Return a scan's count, with the length that the current results would have given its list.

    The stored length holds unless the views were analyzed again after the count. It would then
    show the errors of another analysis than the one that made the other clusters' lists.
    """
    count = scan.count
    if count is None or count.listed is None:
        return count
    counted = next(each for each in season.entries if _has_compared(each, season, scan, count))
    is_reanalyzed = any(
        _changes_result(each.event) and not counted.knew(each.entry)
        for capture in scan.captures
        if counted.knew(capture.entry)
        for each in capture.facts.statements
    )
    if not is_reanalyzed:
        return count
    entries = [
        entry
        for entry in season.entries
        if counted.knew(entry) or any(isinstance(each, RESULT_EVENTS) for each in entry.events)
    ]
    return replace(count, listed=count_without_sheet(season, scan.tag_id, scan.day, entries))


def _has_compared(entry: Entry, season: StoredSeason, scan: Scan, count: ClusterCount) -> bool:
    return any(
        isinstance(each, events.Counted | events.CalipersFinished)
        and (each.tag_id, season.days.get(each.visit)) == (scan.tag_id, scan.day)
        and each.listed == count.listed
        for each in entry.events
    )


def _changes_result(event: events.Event) -> bool:
    is_comparison = isinstance(event, events.Analyzed) and event.is_comparison
    return isinstance(event, RESULT_EVENTS) and not is_comparison
