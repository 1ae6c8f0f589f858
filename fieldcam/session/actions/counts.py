"""Counting a cluster's fruitlets by eye, which checks the camera's list."""

from datetime import date

from fieldcam._util.text import format_count
from fieldcam.journal import events
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.visit import OpenVisit
from fieldcam.store.seasons import StoredSeason
from fieldcam.types import ScanState, cluster_name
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

    # A list that was repaired after an earlier count would hide the camera's error.
    compared = listed if scan.count is None or scan.count.listed is None else scan.count.listed
    if scan.count is None or scan.count.fruitlets != fruitlets:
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
