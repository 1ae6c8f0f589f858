"""Ending a pass, keeping a scan as it is, and storing the numbers of its fruitlet list."""

from collections.abc import Iterable, Mapping
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.season.commands import CommandOutcome
from fieldcam.season.commands.errors import Alternative, CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import DetectionRef, EntryId, Presence, ScanState, cluster_name
from fieldcam.types.fruitlet_lists import FruitletList, NextStep, ScanOutcome
from fieldcam.types.results import PointPx

NUMBERS_SHOWN = "the app showed these numbers"
"""The reason of an entry that only stores a list's numbers, and so is no step for Undo."""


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
    store_final_numbers(visit, first.tag_id)


def finish_scan(visit: OpenVisit, scan: tuple[int, date] | None = None) -> CommandOutcome:
    """Accept a scan as it is, and move on if it is the current one.

    A measured scan counts without this, but an interrupted pass or an imported photo with a warning
    does not. Keeping a photo that is not analyzed, the scan's only photo although it is unusable,
    or an interrupted pass in place of a caliper sheet needs confirmation.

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
        visit.confirm("This photo has no verdict. Keep it anyway?")
    elif is_behind_sheet and usable:
        visit.confirm("This pass was interrupted. Use it instead of the caliper sheet?")
        to_keep = usable
    elif is_behind_sheet or not (listed.used or season.load_state(tag_id, day).is_known):
        if not captures:
            raise CommandRefusedError("This cluster has no usable photo yet.")
        last = captures[-1]
        # Retaking the photo or setting its tag is possible only for the current scan.
        if scan is None and last.wrong_tag is not None:
            message = f"Found tag {last.wrong_tag} but expected {tag_id}."
            raise CommandRefusedError(message, Alternative.RETAKE_OR_SET_TAG)
        visit.confirm("The verdict is RETAKE. Keep this photo anyway?")
        to_keep = [last]
    for capture in captures:
        if capture.has_unseen_warning or capture.id in listed.used:
            to_keep.append(capture)
    if to_keep:
        visit.store.append(*(events.Kept(capture.id) for capture in to_keep))
    store_shown_numbers(visit, tag_id, day)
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


def store_final_numbers(visit: OpenVisit, tag_id: int | None) -> None:
    """Store the numbers of today's scan of a cluster, if it is complete or was left.

    Before that, another view may still correct a match.
    """
    now = visit.now
    if tag_id is None:
        return
    if tag_id != now.tag_id or now.load_list(tag_id).next_step is NextStep.DONE:
        store_shown_numbers(visit, tag_id, now.day)


def store_shown_numbers(visit: OpenVisit, tag_id: int, day: date) -> None:
    """Store the numbers of a measured scan, so that only the operator can change them from now on.

    A capture that has numbers gets no more. They would outlast a later pass that is withdrawn.
    """
    season = visit.now.season
    if season.get_scan(tag_id, day).is_analyzing:
        return
    listed = season.load_list(tag_id, day)
    if listed.outcome is not ScanOutcome.MEASURED:
        return
    numbered = {stored.capture for stored in season.get_cluster(tag_id).numbers}
    if all(ref.view in numbered for ref in listed.numbers):
        return  # Finding that nothing is new would load the views of every visit.
    shown = store_numbers(season, tag_id, day)
    if new := [number for number in shown if number.capture not in numbered]:
        visit.store.append(*new, why=NUMBERS_SHOWN)


def store_numbers(
    season: StoredSeason, tag_id: int, day: date, changed: Mapping[DetectionRef, int] | None = None
) -> list[events.Numbered]:
    """Return the events that would store the fruitlet numbers on a cluster's list of a day.

    All of a scan's numbers are stored at once, because together they define its cluster. Numbers
    that are already stored get no event. `changed` gives some detections another number than the
    list shows. The caller appends the events.
    """
    known_days = season.load_lists(tag_id).by_day
    if day not in known_days and any(later > day for later in known_days) and not changed:
        return []  # Later scans were numbered without this one, so it must take their numbers.
    scans = season.load_scans(tag_id)
    stored = {ref: number.value for scan in scans for ref, number in scan.numbers.items()}
    wanted = dict(season.load_list(tag_id, day).numbers)
    if changed:
        wanted.update(changed)
    numbered = []
    for ref, number in wanted.items():
        if stored.get(ref) != number:
            capture, at_px = locate_detection(season, ref)
            numbered.append(events.Numbered(capture, at_px, tag_id, number))
    return numbered


def locate_detection(season: StoredSeason, ref: DetectionRef) -> events.PixelRef:
    """Return the capture and the pixel under which a statement about a detection is stored.

    The pixel is the detection's center as the capture's first calibration rectifies it, so that it
    stays valid after a recalibration.
    """
    view = season.load_view(season.captures[ref.view])
    center_px = next(
        fruitlet.center_px for fruitlet in view.result.fruitlets if fruitlet.id == ref.detection
    )
    return ref.view, to_pixel(view.warp.invert(center_px))


def to_pixel(point_px: PointPx) -> events.Pixel:
    """Round a position to the nearest pixel."""
    return round(point_px[0]), round(point_px[1])
