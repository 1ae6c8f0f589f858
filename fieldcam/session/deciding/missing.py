"""Fruitlets that the last visit had and a picture does not show: fallen, or hidden."""

from fieldcam.session.deciding.here import (
    accept_other_views,
    advance,
    check_tag,
    count_missing_now,
    require_capture,
    require_tag,
)
from fieldcam.session.doubt import CommandRefusedError
from fieldcam.session.viewing import WalkView, count_unexplained
from fieldcam.store.queries.counted import list_missing_annotations
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.rows.fruit import MissingFruitlet
from fieldcam.store.rows.judgements import Decision, FruitletMark
from fieldcam.store.rows.row import Row
from fieldcam.values import (
    Action,
    Answer,
    CaptureRecord,
    EntryId,
    FruitletRef,
    MarkKind,
    Status,
    cluster_name,
)
from fieldcam.values.commands import ExplainMissing
from fieldcam.values.events import Alternative
from fieldcam.values.state import DisplayedCapture
from fieldcam.words import format_count

MAX_FRUITLETS = 20
"""No cluster has more fruitlets."""
MARKS = {Answer.FALLEN: MarkKind.FALLEN, Answer.HIDDEN: MarkKind.HIDDEN}


def answer_question(view: WalkView, answer: Answer) -> str:
    """Answer a CONFIRM question and accept the capture, or mark one fruitlet if none is open."""
    tag_id, shown = require_tag(view), require_capture(view)
    if fewer := count_missing_now(view, shown):
        return _accept_with_answer(view, answer, tag_id, shown, fewer)
    _check_mark_limit(view, answer, tag_id, shown)
    view.store.append(FruitletMark.on_cluster(MARKS[answer], view.visit, tag_id))
    return f"One fruitlet of {cluster_name(tag_id)} marked {answer}."


def explain_missing(view: WalkView, command: ExplainMissing) -> str:
    """Mark one missing fruitlet as fallen or hidden, and accept the capture after the last."""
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
        rows.insert(0, MissingFruitlet(visit, tag_id, ref.reading, ref.fruitlet, command.answer))
    if left:
        view.store.append(*rows)
        return f"Marked {command.answer}. {format_count(left, 'fruitlet')} left to mark."
    alike = all(each.mark is mark for each in marks)
    _write_acceptance(view, record, visit, tag_id, command.answer if alike else None, rows)
    return f"{cluster_name(tag_id).capitalize()} accepted: all missing fruitlets are marked."


def accept_capture(view: WalkView, capture: EntryId) -> str:
    """Accept a capture of any visit, provided that no missing fruitlet is unexplained."""
    record, visit, tag_id = _require_undecided(view, capture)
    if record.result is None or record.result.status is Status.RETAKE:
        raise CommandRefusedError("There are no sizes to accept: the verdict is RETAKE or missing.")
    if left := count_unexplained(view.store.database, view.get_route().block, record):
        raise CommandRefusedError(
            f"{format_count(left, 'fruitlet')} missing.", Alternative.COMPARE_DAYS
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
    decided = Decision(record.id, Action.ACCEPT, answer)
    view.store.append(decided, *accept_other_views(view, record), *(rows or ()))
    if visit == view.visit:
        advance(view, tag_id)


def _require_undecided(view: WalkView, capture: EntryId) -> tuple[CaptureRecord, EntryId, int]:
    """Return an undecided capture with its visit and tag, or raise CommandRefusedError."""
    record = find_capture_record(view.store.database, capture)
    if record is None or record.visit is None or record.tag_id is None:
        raise CommandRefusedError("This photo's cluster is not known yet.")
    if record.action is not None:
        raise CommandRefusedError("This photo is already decided.", Alternative.UNDO_DECISION)
    return record, record.visit, record.tag_id


def _accept_with_answer(
    view: WalkView, answer: Answer, tag_id: int, shown: DisplayedCapture, fewer: int
) -> str:
    """Accept a capture and mark the missing fruitlets that are not marked yet."""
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
    """Count this cluster's fruitlets marked as fallen or hidden on this visit."""
    return sum(mark.count for mark in view.list_marks(tag_id))


def _check_mark_limit(view: WalkView, answer: Answer, tag_id: int, shown: DisplayedCapture) -> None:
    """Refuse a mark if the seen and marked fruitlets already account for the whole cluster."""
    before, marked = view.get_expectation(tag_id).fruitlets, _count_marked(view, tag_id)
    if before is None and answer is Answer.FALLEN:
        raise CommandRefusedError("This cluster has no earlier visit, so nothing can have fallen.")
    counts = shown.record.action in (None, Action.ACCEPT)
    known = marked + ((shown.living or 0) if counts else 0)
    if known < (MAX_FRUITLETS if before is None else before):
        return
    if marked:
        had = f"of the last visit's {before}" if before is not None else "fruitlets"
        raise CommandRefusedError(f"Cannot mark more: {known} {had} are already seen or marked.")
    raise CommandRefusedError("No fruitlet is missing.", Alternative.MARK_UNSEEN)
