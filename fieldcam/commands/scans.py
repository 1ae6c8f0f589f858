"""Ending a pass, finishing a scan, and storing the numbers of its fruitlet list."""

from collections.abc import Collection, Iterable, Mapping
from datetime import date

from fieldcam._util.text import format_count
from fieldcam.commands import CommandOutcome
from fieldcam.commands.errors import Alternative, CommandRefusedError
from fieldcam.commands.visit import OpenVisit
from fieldcam.journal import events
from fieldcam.journal.season import Capture, group_by_pass
from fieldcam.store.seasons import StoredSeason
from fieldcam.store.store import Store
from fieldcam.types import Action, DetectionRef, EntryId, Presence, ScanState, cluster_name
from fieldcam.types.results import PointPx
from fieldcam.types.scans import NextStep, ScanOutcome

SCAN_DONE = "the last step completed the scan"
"""The reason of an entry that finished a scan automatically. It is undone with that step."""


def exclude_passes(visit: OpenVisit, captures: Iterable[Capture]) -> list[events.PassExcluded]:
    """Return the events that mark some captures for a retake, one for each of their passes."""
    block = visit.now.season.block.id
    active = (capture for capture in captures if not capture.facts.last(events.PassExcluded))
    return [
        events.PassExcluded(block, tuple(view.id for view in views), events.Exclusion.RETAKEN)
        for views in group_by_pass(active)
    ]


def end_pass(
    visit: OpenVisit, first_view: EntryId, is_complete: bool, superseded: Collection[Capture]
) -> None:
    """Record the end of a pass of the walk, and finish its scan if that needs nothing more.

    Args:
        visit: The visit.
        first_view: The ID of the pass's first capture.
        is_complete: Whether the camera went far enough around the cluster.
        superseded: The earlier captures that left the scan unknown. A complete pass excludes them,
            so that a failed or doubted attempt cannot spoil it.
    """
    season = visit.now.season
    first = season.captures[first_view]
    assert first.tag_id is not None  # A pass starts only at a tag.
    scan = season.get_scan(first.tag_id, first.day)
    views = scan.list_pass(first)
    ended = events.PassRecorded(season.block.id, tuple(view.id for view in views), is_complete)
    replaced = []
    if is_complete and first in scan.kept:
        replaced = [capture for capture in superseded if capture.tag_id == first.tag_id]
    visit.store.append(ended, *exclude_passes(visit, replaced))
    if first.tag_id == visit.now.tag_id:
        finish_if_done(visit)
    else:
        walk_on(visit, first.tag_id)


def restore_superseded(store: Store, captures: Iterable[Capture]) -> None:
    """Lift the exclusions that were recorded with the passes of some captures."""
    ends = (end.entry for capture in captures for end in capture.facts.select(events.PassRecorded))
    for entry in dict.fromkeys(ends):
        if any(isinstance(event, events.PassExcluded) for event in entry.events):
            store.append(events.Undone(entry.id))


def finish_scan(visit: OpenVisit, scan: tuple[int, date] | None = None) -> CommandOutcome:
    """Finish a scan, and move on if it is the current one.

    Fruitlets that are still missing count as not seen. Keeping a photo that is not analyzed, or the
    scan's only photo although it is unusable, needs confirmation.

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
    undecided = season.get_scan(tag_id, day).undecided
    usable_views = season.load_list(tag_id, day).used
    unanalyzed = [capture for capture in undecided if capture.result is None]
    if usable_views:  # A photo whose analysis failed is worth keeping only if no other one counts.
        unanalyzed = [capture for capture in unanalyzed if not capture.failure]
    kept_anyway = [capture.id for capture in unanalyzed]
    if kept_anyway:
        visit.confirm("This photo has no verdict. Keep it anyway?")
    elif not usable_views and season.load_state(tag_id, day) is not ScanState.BARE:
        if not undecided:
            raise CommandRefusedError("This cluster has no usable photo yet.")
        last = undecided[-1]
        # Retaking the photo or setting its tag is possible only for the current scan.
        if scan is None and last.wrong_tag is not None:
            message = f"Found tag {last.wrong_tag} but expected {tag_id}."
            raise CommandRefusedError(message, Alternative.RETAKE_OR_SET_TAG)
        visit.confirm("The verdict is RETAKE. Keep this photo anyway?")
        kept_anyway = [last.id]
    record_finish(visit, tag_id, day, kept_anyway, is_by_person=True)
    is_today = day == visit.now.day
    if is_today:
        visit.advance(tag_id)
    message = _describe_finish(visit.now.season, tag_id, day, had_views=bool(usable_views))
    return CommandOutcome(message, finished=tag_id if is_today else None)


def _describe_finish(season: StoredSeason, tag_id: int, day: date, had_views: bool) -> str:
    """Return the message for a scan that was just finished, with counts if it had usable views."""
    name = cluster_name(tag_id).capitalize()
    if season.get_scan(tag_id, day).state is ScanState.WAITING:
        return f"{name} will count once its photo is analyzed."
    if season.load_state(tag_id, day) is ScanState.BARE:
        return f"{name} is bare."
    listed = season.load_list(tag_id, day)
    if listed.outcome is ScanOutcome.UNKNOWN:
        cause = "may show another cluster" if listed.ambiguity else "show no fruit"
        return f"{name} stays to do, because its photos {cause}."
    if not had_views:
        return f"{name} is finished."
    on_tree = format_count(listed.on_tree, "fruitlet")
    return f"{name} is finished: {listed.count(Presence.SIZED)} of {on_tree} sized."


def confirm_cluster(visit: OpenVisit, tag_id: int, day: date) -> CommandOutcome:
    """Record that an ambiguous scan does show its tag's cluster, and store its numbers."""
    season = visit.now.season
    if season.load_list(tag_id, day).ambiguity is None:
        raise CommandRefusedError("This cluster needs no confirmation.")
    confirmed = events.ClusterConfirmed(visit.get_id_on(day), tag_id)
    visit.store.append(confirmed, *store_numbers(season, tag_id, day))
    finish_if_done(visit)
    message = f"These are the fruitlets of {cluster_name(tag_id)}."
    # Coming back to answer may have started another pass, which is needless now.
    return CommandOutcome(message, finished=tag_id if day == visit.now.day else None)


def finish_if_done(visit: OpenVisit) -> None:
    """Finish the current scan if it needs nothing more, and stay so that it can be checked."""
    now = visit.now
    if (tag_id := now.tag_id) is None:
        return
    scan = now.season.get_scan(tag_id, now.day)
    listed = now.load_list(tag_id)
    if scan.is_analyzing or listed.next_step is not NextStep.DONE:
        return
    if scan.state.is_due and not (listed.used and scan.conclusive):
        # The operator has accounted for every fruitlet.
        visit.store.append(events.CalipersFinished(visit.id, tag_id), why=SCAN_DONE)
    elif record_finish(visit, tag_id, now.day, why=SCAN_DONE):
        visit.move_to(tag_id)  # An accepted capture would otherwise lead on to the next cluster.


def walk_on(visit: OpenVisit, tag_id: int | None) -> None:
    """Finish the open scan of a cluster that the operator has left, once it is all analyzed.

    If the cluster already has a whole caliper sheet, the new views replace it only if they make a
    complete scan. Otherwise they are rejected. Nothing happens if `tag_id` is None or off the
    route.
    """
    now = visit.now
    if tag_id is None or now.route.find_stop(tag_id) is None:
        return
    scan = now.season.get_scan(tag_id, now.day)
    if not scan.undecided or scan.is_analyzing:
        return
    would_replace_sheet = scan.is_calipered and scan.state is ScanState.OPEN
    if would_replace_sheet and now.load_list(tag_id).final_step is not NextStep.DONE:
        visit.store.append(
            *(events.Decided(capture.id, Action.RETAKE) for capture in scan.undecided)
        )
    else:
        record_finish(visit, tag_id, now.day)


def record_finish(
    visit: OpenVisit,
    tag_id: int,
    day: date,
    kept: Collection[EntryId] = (),
    why: str = "",
    is_by_person: bool = False,
) -> bool:
    """Accept a scan's usable views, reject the other analyzed ones, and store its numbers.

    Args:
        visit: The visit.
        tag_id: The scan's tag.
        day: The scan's day.
        kept: The captures that the operator accepts although they are unusable or not analyzed.
        why: The reason to store with the entry, which is `SCAN_DONE` for an automatic finish.
        is_by_person: Whether a person finishes it, which alone can accept an interrupted pass.

    Returns:
        Whether anything was written. Nothing is if no capture awaits a decision, or if the scan
            would be left without a view.
    """
    season = visit.now.season
    scan = season.get_scan(tag_id, day)
    listed = season.load_list(tag_id, day)
    if listed.is_interrupted and not is_by_person:
        return False
    accepted = {*listed.used, *kept}
    unreadable = season.load_lists(tag_id).unreadable
    # Neither storing its matches nor rejecting a view may settle a doubt in a person's place.
    is_doubted = listed.ambiguity is not None and listed.outcome is ScanOutcome.UNKNOWN
    decisions = []
    for capture in scan.undecided:
        if not (is_by_person or capture in scan.conclusive):
            continue
        if capture.id in accepted:
            follows_verdict = capture.id not in kept
            decisions.append(events.Decided(capture.id, Action.ACCEPT, follows_verdict))
        elif capture.result and capture.id not in unreadable and not is_doubted:
            decisions.append(events.Decided(capture.id, Action.RETAKE, follows_verdict=True))
    if not decisions or not accepted:
        return False
    numbers = [] if is_doubted else store_numbers(season, tag_id, day)
    visit.store.append(*decisions, *numbers, why=why)
    return True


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


def locate_detection(season: StoredSeason, ref: DetectionRef) -> tuple[EntryId, events.Pixel]:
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
