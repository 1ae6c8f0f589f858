"""Commands about a pass or a photo: ending or discarding it, correcting its tag, and notes."""

from collections.abc import Iterable
from datetime import date

from fieldcam._util.text import escape_surrogates, format_count
from fieldcam.season.commands import CommandOutcome, check_tag_id
from fieldcam.season.commands.checks import check_unlocked
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.types import EntryId, Status, cluster_name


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


def retake(visit: OpenVisit) -> CommandOutcome:
    """Discard the latest pass with its extra views, or else the last single photo.

    A scan that found no fruit is discarded whole. Pressing the key again discards the scan's
    earlier photos, after asking.
    """
    last = visit.require_capture()
    now = visit.now
    if (tag_id := now.tag_id) is None:  # The photo's tag is not known, so it is in no scan.
        if not last.is_discarded:
            visit.store.append(*exclude_passes(visit, [last]))
        return CommandOutcome("Retake the photo.")
    scan = now.season.get_scan(tag_id, now.day)
    if now.route.get_state(tag_id).is_known:
        check_unlocked(now.load_list(tag_id))
    name = cluster_name(tag_id)
    is_single = last.taken.pass_id is None
    attempt = scan.captures if now.load_list(tag_id).is_empty else scan.list_pass(last)
    discarded = [capture for capture in attempt if capture in scan.active]
    if scan.active and not discarded:
        visit.require_approval(f"Discard the earlier photos of {name} too?")
        attempt = discarded = scan.active
    message = f"Retake the photo of {name}." if is_single else f"Circle {name} again."
    if discarded:
        visit.store.append(*exclude_passes(visit, attempt))
        if not is_single:
            message = f"Discarded {format_count(len(discarded), 'photo')}. {message}"
        if scan.stored_list and not set(scan.checked.views).isdisjoint(
            view.id for view in discarded
        ):
            message += " Dropped its corrections, which Undo brings back."
    if discarded and scan.has_own_sheet and not visit.now.load_list(tag_id).used:
        message += " Until then, its caliper sheet counts."
    if is_single:
        return CommandOutcome(message, reopened=tag_id)
    return CommandOutcome(message, retaken=tag_id)


def discard_foreign_photo(visit: OpenVisit, key: EntryId) -> None:
    """Discard a photo that shows another block's tag, and leave that tag if it led there."""
    photo = visit.now.season.captures[key]
    visit.store.append(*exclude_passes(visit, [photo]), why="it shows another block's tag")
    if photo.taken.tag_expected is None and visit.now.tag_id == photo.tag_id:
        visit.store.append(events.Moved(visit.id, None, photo.taken.tree))


def confirm_date(visit: OpenVisit, tag_id: int, day: date) -> str:
    """Record that a scan's photos are all of its day, although their sizes differ."""
    visit.store.append(events.DateConfirmed(visit.get_id_on(day, tag_id), tag_id))
    return f"The photos of tag {tag_id} keep their date."


def correct_tag(visit: OpenVisit, tag_id: int) -> CommandOutcome:
    """Assign the latest pass or single photo to another tag, and move to that cluster.

    A tag that is already done, or is not on a planned route, needs approval. A count that was
    entered under the wrong tag since those photos is void.
    """
    last = visit.require_capture()
    now = visit.now
    check_tag_id(tag_id)
    visit.check_not_foreign(tag_id)
    captures = [last]
    had_list = False
    voided = []
    if last.tag_id is not None:
        scan = now.season.get_scan(last.tag_id, now.day)
        captures = [capture for capture in scan.list_pass(last) if capture in scan.active]
        if not captures:
            raise CommandRefusedError("This photo was discarded. Undo that first, or take another.")
        if last.tag_id != tag_id:
            had_list = captures[0].id in scan.checked.views
            statements = scan.facts.statements
            since = [said.event for said in statements if captures[0].precedes(said.entry)]
            if any(
                isinstance(event, events.CaliperEntry | events.CalipersFinished) for event in since
            ):
                raise CommandRefusedError(f"Undo the caliper entries of tag {scan.tag_id} first.")
            if any(isinstance(event, events.Counted) for event in since):
                voided.append(events.Counted(visit.id, scan.tag_id, None))
    stop = now.route.find_stop(tag_id)
    if stop is not None and stop.state.is_known and last.tag_id != tag_id:
        visit.require_approval(f"Tag {tag_id} is already done. Is this another photo of it?")
    if stop is None and now.route.planned:
        visit.require_approval(f"Tag {tag_id} is not on this route. Add it to this tree?")

    keys = tuple(capture.id for capture in captures)
    visit.store.append(*(events.TagCorrected(key, tag_id) for key in keys), *voided)
    # The photos must now count in the new tag's scan, unless the operator had discarded them.
    # Otherwise the command is refused, which rolls back its transaction with the events above.
    was_discarded_untagged = last.is_discarded and last.tag_id is None
    active = visit.now.season.get_scan(tag_id, now.day).active
    if not was_discarded_untagged and not any(capture.id in keys for capture in active):
        raise CommandRefusedError(f"Tag {tag_id} was skipped or found bare since. Circle it again.")
    visit.move_to(tag_id)

    what = "The photo was" if len(keys) == 1 else f"{len(keys)} photos were"
    message = f"{what} assigned to tag {tag_id}."
    if was_discarded_untagged:
        message += " It was discarded, so take another."
    if had_list:
        message += " Check its list again."
    if voided:
        message += " Enter your count again."
    # Only a verdict of RETAKE can be due to the tag. The other views keep their sizes.
    to_reanalyze = tuple(
        capture.id
        for capture in captures
        if capture.result is None or capture.result.status is Status.RETAKE
    )
    return CommandOutcome(message, to_reanalyze=to_reanalyze)


def write_note(visit: OpenVisit, text: str) -> str:
    """Add a note to the displayed capture, or else to the visit."""
    if not (text := escape_surrogates(text.strip())):
        raise CommandRefusedError("The note is empty.")
    capture = visit.now.last_capture
    note = events.PhotoNoted(capture.id, text) if capture else events.VisitNoted(visit.id, text)
    visit.store.append(note)
    return "Note saved."
