"""Actions on a capture: accepting, retaking, correcting and explaining missing fruitlets."""

from fieldcam._util.text import format_count
from fieldcam.session.actions.context import (
    accept_other_views,
    advance,
    build_cluster,
    check_tag,
    check_tag_id,
    count_missing_now,
    move_to,
    require_capture,
    require_tag,
)
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.view import WalkView, count_unexplained
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.measurements import list_missing_annotations
from fieldcam.store.rows.annotations import (
    Decision,
    FruitletMark,
    Note,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.fruit import MissingFruitlet
from fieldcam.types import (
    Action,
    Answer,
    CaptureRecord,
    ClusterState,
    EntryId,
    FruitletRef,
    MarkKind,
    Status,
    cluster_name,
)
from fieldcam.types.commands import ExplainMissing
from fieldcam.types.events import Alternative
from fieldcam.types.state import DisplayedCapture, Stage

MAX_FRUITLETS = 20
"""No cluster has more fruitlets."""
MARKS = {Answer.FALLEN: MarkKind.FALLEN, Answer.HIDDEN: MarkKind.HIDDEN}


def accept(view: WalkView, confirmed: bool) -> str:
    """Accept the displayed capture and return a status message.

    Raise CommandRefusedError if it is already accepted, its tag is wrong or fruitlets are missing.
    `confirmed` means that the operator has already answered any confirmation question.
    """
    tag_id, shown = require_tag(view), require_capture(view)
    if shown.record.action is Action.ACCEPT:
        raise CommandRefusedError("This photo is already accepted.")
    check_tag(shown)
    if count_missing_now(view, shown):
        raise CommandRefusedError(
            "There are fewer fruitlets than on the last visit.", Alternative.ANSWER_OR_RETAKE
        )
    if not confirmed and shown.status is Status.RETAKE:
        raise ConfirmationRequiredError("The verdict is RETAKE. Keep this photo anyway?")
    if not confirmed and shown.stage is not Stage.ANALYZED:
        raise ConfirmationRequiredError("This photo has no verdict. Keep it anyway?")
    view.store.append(Decision(shown.id, Action.ACCEPT), *accept_other_views(view, shown.record))
    advance(view, tag_id)
    return f"{cluster_name(tag_id).capitalize()} accepted."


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


def exclude_fruitlet(view: WalkView, fruitlet: int) -> str:
    """Mark a target cluster detection as not a fruitlet and return a status message.

    `fruitlet` is its ID in the displayed capture. Raise CommandRefusedError if there is no such
    detection.
    """
    shown = require_capture(view)
    seen = next((s for s in shown.target if s.id == fruitlet), None)
    if shown.record.result is None or seen is None:
        raise CommandRefusedError("Select a fruitlet in the list first.")
    if not seen.living:
        gone = "marked fallen" if MarkKind.FALLEN in seen.marks else "excluded"
        raise CommandRefusedError(f"Already {gone}.")
    result_id = shown.record.result.id
    view.store.append(FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, result_id, fruitlet))
    return "Excluded because it is not a fruitlet."


def write_note(view: WalkView, text: str) -> str:
    """Add a note to the displayed capture, or else the visit; return a status message.

    An empty note raises CommandRefusedError.
    """
    if not text.strip():
        raise CommandRefusedError("The note is empty.")
    shown = view.get_displayed(view.get_current_tag(), view.get_route())
    view.store.append(Note(text.strip(), view.visit if shown is None else shown.id))
    return "Note saved."


def answer_question(view: WalkView, answer: Answer) -> str:
    """Record that missing fruitlets are fallen or hidden, and return a status message.

    If the displayed capture has fewer fruitlets than the last visit, the answer applies to the
    missing ones and the capture is accepted. Otherwise one more fruitlet of the cluster is marked.
    """
    tag_id, shown = require_tag(view), require_capture(view)
    if fewer := count_missing_now(view, shown):
        return _accept_with_answer(view, answer, tag_id, shown, fewer)
    _check_mark_limit(view, answer, tag_id, shown)
    view.store.append(FruitletMark.on_cluster(MARKS[answer], view.visit, tag_id))
    return f"One fruitlet of {cluster_name(tag_id)} was marked as {answer}."


def explain_missing(view: WalkView, command: ExplainMissing) -> str:
    """Mark one missing fruitlet as fallen or hidden, and return a status message.

    The capture is accepted once its last missing fruitlet is explained.
    """
    record, visit, tag_id = _require_undecided(view, command.capture)
    ref, mark = command.place, MARKS[command.answer]
    annotations = list_missing_annotations(view.store.database, visit, tag_id)
    if ref in {FruitletRef(annotation.result, annotation.fruitlet) for annotation in annotations}:
        raise CommandRefusedError("That fruitlet is already marked.", Alternative.UNDO_ANSWER)
    marks = view.list_marks(tag_id, visit)
    left = count_unexplained(view.store.database, view.get_route().block, record) - 1
    if left < 0:
        raise CommandRefusedError("No fruitlet is missing.", Alternative.MARK_UNSEEN)
    rows: list[Row] = [FruitletMark.on_cluster(mark, visit, tag_id)]
    if ref is not None:
        rows.insert(0, MissingFruitlet(visit, tag_id, ref.result, ref.fruitlet, command.answer))
    if left:
        view.store.append(*rows)
        return f"Marked as {command.answer}, with {format_count(left, 'fruitlet')} left to mark."
    alike = all(each.mark is mark for each in marks)
    _write_acceptance(view, record, visit, tag_id, command.answer if alike else None, rows)
    return (
        f"{cluster_name(tag_id).capitalize()} was accepted because all missing fruitlets are"
        " marked."
    )


def accept_capture(view: WalkView, capture: EntryId) -> str:
    """Accept an undecided capture of any visit and return a status message.

    Raise CommandRefusedError if it has no sizes or a missing fruitlet is still unexplained.
    """
    record, visit, tag_id = _require_undecided(view, capture)
    if record.result is None or record.result.status is Status.RETAKE:
        raise CommandRefusedError(
            "There are no sizes to accept because this photo has no verdict or must be retaken."
        )
    if left := count_unexplained(view.store.database, view.get_route().block, record):
        raise CommandRefusedError(
            f"You have {format_count(left, 'missing fruitlet')} to mark.", Alternative.COMPARE_DAYS
        )
    _write_acceptance(view, record, visit, tag_id)
    return f"{cluster_name(tag_id).capitalize()} accepted."


def _write_acceptance(
    view: WalkView,
    record: CaptureRecord,
    visit: EntryId,
    tag_id: int,
    answer: Answer | None = None,
    rows: list[Row] | None = None,
) -> None:
    """Store the acceptance of a capture and its earlier views, along with extra `rows`.

    If `visit` is the current one, the walk then advances to the next cluster.
    """
    decided = Decision(record.id, Action.ACCEPT, answer)
    view.store.append(decided, *accept_other_views(view, record), *(rows or ()))
    if visit == view.visit:
        advance(view, tag_id)


def _require_undecided(view: WalkView, capture: EntryId) -> tuple[CaptureRecord, EntryId, int]:
    """Return a capture that awaits a decision as (record, visit ID, tag ID).

    Raise CommandRefusedError if it was already decided or its cluster is unknown.
    """
    record = find_capture_record(view.store.database, capture)
    if record is None or record.visit is None or record.tag_id is None:
        raise CommandRefusedError("This photo's cluster is not known yet.")
    if record.action is not None:
        raise CommandRefusedError(
            "This photo has already been accepted or marked for retake.", Alternative.UNDO_DECISION
        )
    return record, record.visit, record.tag_id


def _accept_with_answer(
    view: WalkView, answer: Answer, tag_id: int, shown: DisplayedCapture, fewer: int
) -> str:
    """Accept a capture and mark its missing fruitlets as fallen or hidden, per `answer`.

    `fewer` is the number missing since the last visit. Those that are already marked are not marked
    again.
    """
    check_tag(shown)
    before = min(fewer, _count_marked(view, tag_id))
    rows: list[Row] = []
    if fewer > before:
        # Written last, so that an undo after a restart revokes it first.
        rows.append(FruitletMark.on_cluster(MARKS[answer], view.visit, tag_id, fewer - before))
    _write_acceptance(view, shown.record, view.visit, tag_id, answer, rows)
    known = f" ({before} already marked)" if before else ""
    return f"{cluster_name(tag_id).capitalize()} accepted, {fewer} {answer}{known}."


def _count_marked(view: WalkView, tag_id: int) -> int:
    return sum(mark.count for mark in view.list_marks(tag_id))


def _check_mark_limit(view: WalkView, answer: Answer, tag_id: int, shown: DisplayedCapture) -> None:
    """Raise CommandRefusedError if no fruitlet is left to mark as fallen or hidden.

    That is so when the seen and marked fruitlets account for the whole cluster. Marking one as
    fallen is also refused without an earlier visit.
    """
    before, marked = view.get_expectation(tag_id).fruitlets, _count_marked(view, tag_id)
    if before is None and answer is Answer.FALLEN:
        raise CommandRefusedError("This cluster has no earlier visit, so nothing can have fallen.")
    counts = shown.record.action in (None, Action.ACCEPT)
    known = marked + ((shown.living or 0) if counts else 0)
    if known < (MAX_FRUITLETS if before is None else before):
        return
    if marked:
        had = f"of the last visit's {before}" if before is not None else "fruitlets"
        raise CommandRefusedError(
            f"Cannot mark any more, because {known} {had} are already seen or marked."
        )
    raise CommandRefusedError("No fruitlet is missing.", Alternative.MARK_UNSEEN)
