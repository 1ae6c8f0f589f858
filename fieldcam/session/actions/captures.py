"""Actions on the displayed capture: rejecting it, correcting its tag or cluster, and notes."""

from fieldcam.session.actions.context import (
    build_cluster,
    check_tag_id,
    move_to,
    require_capture,
)
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.view import WalkView
from fieldcam.store.rows.annotations import (
    Decision,
    Note,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.types import (
    Action,
    ClusterState,
    cluster_name,
)


def retake(view: WalkView) -> str:
    """Mark the displayed capture for retake and return a status message.

    This overrides any earlier decision.
    """
    view.store.append(Decision(require_capture(view).id, Action.RETAKE))
    tag_id = view.get_current_tag()
    return "Retake the photo." if tag_id is None else f"Retake the photo of {cluster_name(tag_id)}."


def correct_tag(view: WalkView, tag_id: int, confirmed: bool) -> str:
    """Set the displayed capture's tag and return a status message.

    Adding a tag to a planned route needs `confirmed`. An invalid tag raises CommandRefusedError.
    """
    shown, route = require_capture(view), view.get_route()
    check_tag_id(tag_id)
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
    return f"The photo was assigned to tag {tag_id}."


def switch_target(view: WalkView) -> str:
    """Make the next cluster in the displayed photo the target; return a status message.

    The choice wraps around. Raise CommandRefusedError if the photo has not been analyzed.
    """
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
    return f"The target is cluster {found.index(chosen) + 1} of {len(found)}."


def write_note(view: WalkView, text: str) -> str:
    """Add a note to the displayed capture, or else the visit; return a status message.

    An empty note raises CommandRefusedError.
    """
    if not text.strip():
        raise CommandRefusedError("The note is empty.")
    shown = view.get_displayed(view.get_current_tag(), view.get_route())
    view.store.append(Note(text.strip(), view.visit if shown is None else shown.id))
    return "Note saved."
