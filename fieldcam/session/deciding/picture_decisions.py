"""Actions on a capture: accepting, retaking, correcting and explaining missing fruitlets."""

from fieldcam.session.deciding.here import (
    accepted_with,
    check_tag,
    missing_here,
    move_on,
    shown_here,
    stand_at,
    standing,
)
from fieldcam.session.deciding.learning import new_cluster
from fieldcam.session.doubt import Doubtful, NotNow
from fieldcam.session.viewing import WalkView
from fieldcam.store.rows.judgements import (
    Decision,
    FruitletMark,
    Note,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.values import HIGHEST_TAG_ID, Action, ClusterState, MarkKind, Status, cluster_name
from fieldcam.values.events import Instead
from fieldcam.values.state import Stage


def accept(view: WalkView, insist: bool) -> str:
    """Accept the displayed capture, unless its tag is wrong or fruitlets are missing."""
    tag_id, shown = standing(view), shown_here(view)
    if shown.record.action is Action.ACCEPT:
        raise NotNow("This photo is already accepted.")
    check_tag(shown)
    if missing_here(view, shown):
        raise NotNow("Fewer fruitlets than on the last visit.", Instead.ANSWER_OR_RETAKE)
    if not insist and shown.status is Status.RETAKE:
        raise Doubtful("The verdict is RETAKE. Keep this photo anyway?")
    if not insist and shown.stage is not Stage.READ:
        raise Doubtful("This photo has no verdict. Keep it anyway?")
    view.store.append(Decision(shown.id, Action.ACCEPT), *accepted_with(view, shown.record))
    move_on(view, tag_id)
    return f"{cluster_name(tag_id).capitalize()} accepted."


def retake(view: WalkView) -> str:
    """Mark the displayed capture for retake, overriding any earlier decision."""
    view.store.append(Decision(shown_here(view).id, Action.RETAKE))
    tag_id = view.standing()
    return (
        "Retake the photo."
        if tag_id is None
        else f"{cluster_name(tag_id).capitalize()}: retake the photo."
    )


def correct_tag(view: WalkView, tag_id: int, insist: bool) -> str:
    """Set the displayed capture's tag. Adding a tag to a planned route needs confirmation."""
    shown, route = shown_here(view), view.route()
    if route.without_tags:
        raise NotNow("This block has no tags.")
    if not 0 <= tag_id <= HIGHEST_TAG_ID:
        raise NotNow(f"There is no tag {tag_id}. Tags range from 0 to {HIGHEST_TAG_ID}.")
    stop = route.stop(tag_id)
    done = stop is not None and stop.state is ClusterState.ACCEPTED
    if not insist and done and shown.record.tag_id != tag_id:
        raise Doubtful(f"Tag {tag_id} is already done. Is this another photo of it?")
    if not insist and stop is None and route.planned:
        raise Doubtful(f"Tag {tag_id} is not on this route. Add it to this tree?")
    new = (new_cluster(view, shown.id, tag_id),) if stop is None else ()
    view.store.append(TagCorrection(shown.id, tag_id), *new)
    stand_at(view, tag_id)
    return f"Photo assigned to tag {tag_id}."


def other_target(view: WalkView) -> str:
    """Make the next cluster in the capture the target, wrapping around."""
    shown = shown_here(view)
    if shown.reading is None or shown.record.result is None:
        raise NotNow("This photo has not been analyzed yet.")
    found = sorted({f.cluster for f in shown.reading.fruitlets if f.cluster is not None})
    if len(found) < 2:
        raise NotNow("Only one cluster was found in this photo.")
    ids = {fruitlet.id for fruitlet in shown.target}
    now = next((f.cluster for f in shown.reading.fruitlets if f.id in ids), None)
    chosen = found[(found.index(now) + 1) % len(found)] if now in found else found[0]
    view.store.append(TargetCorrection(shown.record.result.id, chosen))
    return f"Target is cluster {found.index(chosen) + 1} of {len(found)}."


def strike(view: WalkView, fruitlet: int) -> str:
    """Mark a detection in the target cluster as not being a fruitlet."""
    shown = shown_here(view)
    seen = next((s for s in shown.target if s.id == fruitlet), None)
    if shown.record.result is None or seen is None:
        raise NotNow("Select a fruitlet in the list first.")
    if not seen.living:
        gone = "marked fallen" if MarkKind.FALLEN in seen.marks else "excluded"
        raise NotNow(f"Already {gone}.")
    reading = shown.record.result.id
    view.store.append(FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, reading, fruitlet))
    return "Excluded: not a fruitlet."


def write_note(view: WalkView, text: str) -> str:
    """Add a note to the displayed capture, or to the visit if there is none."""
    if not text.strip():
        raise NotNow("The note is empty.")
    shown = view.shown(view.standing(), view.route())
    view.store.append(Note(text.strip(), view.visit if shown is None else shown.id))
    return "Note saved."
