"""Counting a cluster's fruitlets by eye, which checks the camera's list or calls it bare."""

from datetime import date

from fieldcam._util.text import format_count
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Scan
from fieldcam.types import cluster_name
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome

MAX_USUAL_DIFFERENCE = 3
"""A count that is further from the list may be mistyped, or of another cluster."""


def enter_count(visit: OpenVisit, tag_id: int, day: date, fruitlets: int) -> CommandOutcome:
    """Record how many fruitlets a scanned cluster has on the tree, replacing an earlier count.

    A count of 0 says that the cluster is bare, and needs no scan. A count that is far from the list
    needs approval.
    """
    season = visit.now.season
    scan = season.get_scan(tag_id, day)
    name = cluster_name(tag_id).capitalize()
    if not 0 <= fruitlets <= events.MAX_COUNTED:
        raise CommandRefusedError(f"A count must be between 0 and {events.MAX_COUNTED}.")
    visit.check_not_exposing(tag_id, day)
    listed = season.load_list(tag_id, day)
    if scan.has_own_sheet and not listed.used:
        raise CommandRefusedError(f"{name} was measured with calipers, so it needs no count.")
    if scan.is_skipped:
        raise CommandRefusedError("This cluster was skipped. Undo that, or measure it again.")
    if fruitlets and not (scan.called_bare or _is_list_complete(scan, listed)):
        raise CommandRefusedError("Complete the loop first. The count is compared with its list.")
    counted = format_count(fruitlets, "fruitlet")
    is_unusual = not fruitlets or abs(fruitlets - listed.present) > MAX_USUAL_DIFFERENCE
    if listed.present and is_unusual:
        visit.require_approval(
            f"The list has {listed.present}. Does {cluster_name(tag_id)} really have {counted}?"
        )
    # A repeated count of 0 still has an effect, because it sets aside any views since the last.
    has_views_since = not fruitlets and (scan.active or listed.outcome is not ScanOutcome.BARE)
    if scan.count != fruitlets or has_views_since:
        visit.store.append(events.Counted(visit.get_id_on(day, tag_id), tag_id, fruitlets))

    listed = visit.now.season.load_list(tag_id, day)
    if not fruitlets:
        return CommandOutcome(f"{name} is bare.", finished=tag_id if day == visit.now.day else None)
    if not listed.present:
        message = f"{name}: counted {counted}, but none listed. Circle it again."
        return CommandOutcome(message, retaken=tag_id if day == visit.now.day else None)
    if fruitlets == listed.present:
        return CommandOutcome(f"{name}: counted {counted}, as listed.")
    return CommandOutcome(
        f"{name}: counted {counted}, but {listed.present} listed. Correct the list."
    )


def _is_list_complete(scan: Scan, listed: FruitletList) -> bool:
    """Return whether a camera's list is one that a count can be compared with."""
    return bool(listed.used) and not (scan.is_analyzing or listed.is_interrupted)
