"""Commands about a photo: rejecting it, correcting its tag or cluster, outlines and notes."""

from fieldcam._util.text import escape_surrogates, format_sd
from fieldcam.journal import events
from fieldcam.journal.lists import is_replaced
from fieldcam.session.actions import Outcome, check_tag_id
from fieldcam.session.actions.scans import finish_if_done, to_pixel
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.messages import Alternative
from fieldcam.session.state import DisplayedCapture
from fieldcam.session.visit import OpenVisit
from fieldcam.types import Action, Detection, EntryId, Flag, cluster_name

UNSIZED_REASONS = {
    Flag.CUT_BY_BORDER: "it is at the edge of the measured area",
    Flag.HIDDEN: "too much of it is hidden",
    Flag.NO_DEPTH: "only one of the two cameras sees it",
    Flag.OUTLIER: "the size would be implausible",
    Flag.MANUAL: "its outline is too uncertain",
}
"""Why a fruitlet that was pointed at has no size. The first entry whose flag it has applies."""


def retake(visit: OpenVisit) -> Outcome:
    """Reject the displayed capture, even if it was accepted."""
    capture, tag_id = visit.require_capture(), visit.now.tag_id
    if capture.action is not Action.RETAKE:
        visit.store.append(events.Decided(capture.id, Action.RETAKE))
    of_cluster = "" if tag_id is None else f" of {cluster_name(tag_id)}"
    return Outcome(f"Retake the photo{of_cluster}.", reopened=tag_id)


def correct_tag(visit: OpenVisit, tag_id: int) -> Outcome:
    """Set the displayed capture's tag. A tag that is done or off the route needs confirmation."""
    capture, route = visit.require_capture(), visit.now.route
    check_tag_id(tag_id)
    stop = route.find_stop(tag_id)
    if stop is not None and stop.state.is_finished and capture.tag_id != tag_id:
        visit.confirm(f"Tag {tag_id} is already done. Is this another photo of it?")
    if stop is None and route.planned:
        visit.confirm(f"Tag {tag_id} is not on this route. Add it to this tree?")
    visit.store.append(events.TagCorrected(capture.id, tag_id))
    visit.move_to(tag_id)
    return Outcome(f"The photo was assigned to tag {tag_id}.", retagged=tag_id)


def switch_target(visit: OpenVisit) -> str:
    """Make the next cluster in the displayed photo the tagged one, wrapping around."""
    shown = _require_analyzed(visit, visit.require_capture().id)
    assert shown.view is not None
    examples = {each.cluster: each for each in shown.view.fruitlets}
    found = sorted(each for each in examples if each is not None)
    if len(found) < 2:
        raise CommandRefusedError("Only one cluster was found in this photo.")
    current = next((each.cluster for each in shown.target), None)
    index = (found.index(current) + 1) % len(found) if current in found else 0
    visit.store.append(events.TargetChosen(shown.id, to_pixel(examples[found[index]].center_px)))
    finish_if_done(visit)
    return f"The target is cluster {index + 1} of {len(found)}."


def write_note(visit: OpenVisit, text: str) -> str:
    """Add a note to the displayed capture, or else to the visit."""
    if not (text := escape_surrogates(text.strip())):
        raise CommandRefusedError("The note is empty.")
    capture = visit.now.last_capture
    note = events.PhotoNoted(capture.id, text) if capture else events.VisitNoted(visit.id, text)
    visit.store.append(note)
    return "Note saved."


def add_outline(visit: OpenVisit, capture: EntryId, found: Detection | None, is_span: bool) -> str:
    """Add the fruit that the worker measured at a point, or between two edges, to any capture.

    A point is refused if it would give the cluster neither a new fruitlet nor a new size. A span
    replaces the outline that covers its center, which corrects two fruitlets outlined as one.
    """
    if found is None:
        raise CommandRefusedError("No fruit was found there.", Alternative.MARK_EDGES)
    outlined = events.Outlined(capture, found, is_span)
    same = [
        each for each in _require_analyzed(visit, capture).target if is_replaced(each, outlined)
    ]
    if not is_span and any(each.diameter_mm is not None for each in same):
        raise CommandRefusedError("That fruitlet is already measured.")
    if found.diameter_mm is None:
        reason = next(text for flag, text in UNSIZED_REASONS.items() if flag in found.flags)
        if same:
            message = f"That fruitlet has no size because {reason}."
            raise CommandRefusedError(message, Alternative.MARK_EDGES)
        message = f"Added a fruitlet without a size, because {reason}."
    elif is_span and same:
        size = f"{found.diameter_mm:.2f} mm{format_sd(found.sd_mm)}"
        message = f"Replaced the outline: {size}. If it held two fruitlets, mark the other too."
    else:
        message = f"Added a fruitlet of {found.diameter_mm:.2f} mm{format_sd(found.sd_mm)}."
    visit.store.append(outlined)
    finish_if_done(visit)
    return message


def _require_analyzed(visit: OpenVisit, capture: EntryId) -> DisplayedCapture:
    season = visit.now.season
    if (shown := DisplayedCapture.load(season, season.captures[capture])).view is None:
        raise CommandRefusedError("This photo has not been analyzed yet.")
    return shown
