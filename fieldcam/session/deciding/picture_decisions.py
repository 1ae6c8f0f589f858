"""Actions on a capture: accepting, retaking, correcting and explaining missing fruitlets."""

from fieldcam.session.deciding.here import (
    accept_other_views,
    advance,
    check_tag,
    count_missing_now,
    move_to,
    require_capture,
    require_tag,
)
from fieldcam.session.deciding.learning import build_cluster
from fieldcam.session.doubt import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.viewing import WalkView
from fieldcam.store.rows.judgements import (
    Decision,
    FruitletMark,
    Note,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.values import HIGHEST_TAG_ID, Action, ClusterState, MarkKind, Status, cluster_name
from fieldcam.values.events import Alternative
from fieldcam.values.state import Stage


def accept(view: WalkView, confirmed: bool) -> str:
    """Accept the displayed capture, unless its tag is wrong or fruitlets are missing."""
    tag_id, shown = require_tag(view), require_capture(view)
    if shown.record.action is Action.ACCEPT:
        raise CommandRefusedError("This photo is already accepted.")
    check_tag(shown)
    if count_missing_now(view, shown):
        raise CommandRefusedError(
            "Fewer fruitlets than on the last visit.", Alternative.ANSWER_OR_RETAKE
        )
    if not confirmed and shown.status is Status.RETAKE:
        raise ConfirmationRequiredError("The verdict is RETAKE. Keep this photo anyway?")
    if not confirmed and shown.stage is not Stage.ANALYZED:
        raise ConfirmationRequiredError("This photo has no verdict. Keep it anyway?")
    view.store.append(Decision(shown.id, Action.ACCEPT), *accept_other_views(view, shown.record))
    advance(view, tag_id)
    return f"{cluster_name(tag_id).capitalize()} accepted."


def retake(view: WalkView) -> str:
    """Mark the displayed capture for retake, overriding any earlier decision."""
    view.store.append(Decision(require_capture(view).id, Action.RETAKE))
    tag_id = view.get_current_tag()
    return (
        "Retake the photo."
        if tag_id is None
        else f"{cluster_name(tag_id).capitalize()}: retake the photo."
    )


def correct_tag(view: WalkView, tag_id: int, confirmed: bool) -> str:
    """Set the displayed capture's tag. Adding a tag to a planned route needs confirmation."""
    shown, route = require_capture(view), view.get_route()
    if route.without_tags:
        raise CommandRefusedError("This block has no tags.")
    if not 0 <= tag_id <= HIGHEST_TAG_ID:
        raise CommandRefusedError(
            f"There is no tag {tag_id}. Tags range from 0 to {HIGHEST_TAG_ID}."
        )
    stop = route.find_stop(tag_id)
    done = stop is not None and stop.state is ClusterState.ACCEPTED
    if not confirmed and done and shown.record.tag_id != tag_id:
        raise ConfirmationRequiredError(
            f"Tag {tag_id} is already done. Is this another photo of it?"
        )
    if not confirmed and stop is None and route.planned:
        raise ConfirmationRequiredError(f"Tag {tag_id} is not on this route. Add it to this tree?")
    new = (build_cluster(view, shown.id, tag_id),) if stop is None else ()
    view.store.append(TagCorrection(shown.id, tag_id), *new)
    move_to(view, tag_id)
    return f"Photo assigned to tag {tag_id}."


def switch_target(view: WalkView) -> str:
    """Make the next cluster in the capture the target, wrapping around."""
    shown = require_capture(view)
    if shown.result is None or shown.record.result is None:
        raise CommandRefusedError("This photo has not been analyzed yet.")
    found = sorted({f.cluster for f in shown.result.fruitlets if f.cluster is not None})
    if len(found) < 2:
        raise CommandRefusedError("Only one cluster was found in this photo.")
    ids = {fruitlet.id for fruitlet in shown.target}
    now = next((f.cluster for f in shown.result.fruitlets if f.id in ids), None)
    chosen = found[(found.index(now) + 1) % len(found)] if now in found else found[0]
    view.store.append(TargetCorrection(shown.record.result.id, chosen))
    return f"Target is cluster {found.index(chosen) + 1} of {len(found)}."


def exclude_fruitlet(view: WalkView, fruitlet: int) -> str:
    """Mark a detection in the target cluster as not being a fruitlet."""
    shown = require_capture(view)
    seen = next((s for s in shown.target if s.id == fruitlet), None)
    if shown.record.result is None or seen is None:
        raise CommandRefusedError("Select a fruitlet in the list first.")
    if not seen.living:
        gone = "marked fallen" if MarkKind.FALLEN in seen.marks else "excluded"
        raise CommandRefusedError(f"Already {gone}.")
    result_id = shown.record.result.id
    view.store.append(FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, result_id, fruitlet))
    return "Excluded: not a fruitlet."


def write_note(view: WalkView, text: str) -> str:
    """Add a note to the displayed capture, or to the visit if there is none."""
    if not text.strip():
        raise CommandRefusedError("The note is empty.")
    shown = view.get_displayed(view.get_current_tag(), view.get_route())
    view.store.append(Note(text.strip(), view.visit if shown is None else shown.id))
    return "Note saved."
