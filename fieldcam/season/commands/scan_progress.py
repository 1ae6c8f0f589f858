"""Ending a pass, and keeping a scan as it is."""

from collections.abc import Iterable
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import Alternative, CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import EntryId, Presence, ScanState, cluster_name
from fieldcam.types.fruitlet_lists import FruitletList, ScanOutcome


def check_unlocked(listed: FruitletList) -> None:
    """Raise CommandRefusedError if a list is confirmed, so that its members must not change."""
    if listed.is_confirmed:
        raise CommandRefusedError("This list is confirmed. Reopen it first.")


def exclude_passes(visit: OpenVisit, captures: Iterable[Capture]) -> list[events.PassExcluded]:
    """Return the events that mark some captures for a retake, one for each of their passes."""
    block = visit.now.season.block.id
    active = (capture for capture in captures if not capture.facts.last(events.PassExcluded))
    return [
        events.PassExcluded(block, tuple(view.id for view in views), events.Exclusion.RETAKEN)
        for views in group_by_pass(active)
    ]


def end_pass(visit: OpenVisit, first_view: EntryId, is_complete: bool) -> None:
    """Record the end of a pass of the walk.

    Args:
        visit: The visit.
        first_view: The ID of the pass's first capture.
        is_complete: Whether the camera went far enough around the cluster.
    """
    season = visit.now.season
    first = season.captures[first_view]
    assert first.tag_id is not None  # A pass starts only at a tag.
    views = season.get_scan(first.tag_id, first.day).list_pass(first)
    view_ids = tuple(view.id for view in views)
    visit.store.append(events.PassRecorded(season.block.id, view_ids, is_complete))


def finish_scan(visit: OpenVisit, scan: tuple[int, date] | None = None) -> CommandOutcome:
    """Accept a scan as it is, and move on if it is the current one.

    A measured scan counts without this, but an interrupted pass or an imported photo with a warning
    does not. Keeping a photo that is not analyzed, the scan's only photo although it is unusable,
    or an interrupted pass in place of a caliper sheet needs approval.

    Args:
        visit: The visit.
        scan: The tag and the day of the scan, or None for the current one.
    """
    if scan is None:
        visit.check_not_exposing()
        tag_id = visit.require_tag()
        day = visit.now.day
    else:
        tag_id, day = scan
    season = visit.now.season
    listed = season.load_list(tag_id, day)
    stored = season.get_scan(tag_id, day)
    captures = [capture for capture in stored.active if not capture.is_kept]
    usable = [capture for capture in captures if capture.may_be_used]
    # A caliper sheet measures the cluster meanwhile, so the list does not show such photos.
    has_good_photo = any(capture.may_be_used for capture in stored.conclusive)
    is_behind_sheet = stored.is_calipered and bool(captures) and not has_good_photo
    to_keep = [capture for capture in captures if capture.result is None]
    if listed.used:  # A photo whose analysis failed is worth keeping only if no other one counts.
        to_keep = [capture for capture in to_keep if not capture.failure]
    if to_keep:
        visit.require_approval("This photo has no verdict. Keep it anyway?")
    elif is_behind_sheet and usable:
        visit.require_approval("This pass was interrupted. Use it instead of the caliper sheet?")
        to_keep = usable
    elif is_behind_sheet or not (listed.used or season.load_state(tag_id, day).is_known):
        if not captures:
            raise CommandRefusedError("This cluster has no usable photo yet.")
        last = captures[-1]
        # Retaking the photo or setting its tag is possible only for the current scan.
        if scan is None and last.wrong_tag is not None:
            message = f"Found tag {last.wrong_tag} but expected {tag_id}."
            raise CommandRefusedError(message, Alternative.RETAKE_OR_SET_TAG)
        visit.require_approval("The verdict is RETAKE. Keep this photo anyway?")
        to_keep = [last]
    for capture in captures:
        if capture.has_unseen_warning or capture.id in listed.used:
            to_keep.append(capture)
    if to_keep:
        visit.store.append(*(events.Kept(capture.id) for capture in to_keep))
    is_today = day == visit.now.day
    if is_today:
        visit.advance(tag_id)
    message = _describe_finish(visit.now.season, tag_id, day, had_views=bool(listed.used))
    return CommandOutcome(message, finished=tag_id if is_today else None)


def _describe_finish(season: StoredSeason, tag_id: int, day: date, had_views: bool) -> str:
    """Return the message for a scan that was just finished, with counts if it had usable views."""
    name = cluster_name(tag_id).capitalize()
    state = season.load_state(tag_id, day)
    if state is ScanState.WAITING:
        return f"{name} will count once its photo is analyzed."
    if state is ScanState.BARE:
        return f"{name} is bare."
    listed = season.load_list(tag_id, day)
    if listed.outcome is ScanOutcome.UNKNOWN:
        cause = "may show another cluster" if listed.ambiguity else "show no fruit"
        return f"{name} stays to do, because its photos {cause}."
    if not had_views:
        return f"{name} is finished."
    on_tree = format_count(listed.on_tree, "fruitlet")
    return f"{name} is finished: {listed.count(Presence.SIZED)} of {on_tree} sized."
