"""Fruitlets that the last visit had and a picture does not show: fallen, or hidden."""

from fieldcam.session.deciding.here import (
    accepted_with,
    check_tag,
    missing_here,
    move_on,
    shown_here,
    standing,
)
from fieldcam.session.doubt import NotNow
from fieldcam.session.viewing import WalkView, left_to_tell
from fieldcam.store.queries.counted import missing_words
from fieldcam.store.queries.history import capture_record
from fieldcam.store.rows.fruit import MissingWord
from fieldcam.store.rows.judgements import Decision, FruitletMark
from fieldcam.store.rows.row import Row
from fieldcam.values import (
    Action,
    Answer,
    CaptureRecord,
    EntryId,
    MarkKind,
    Place,
    Status,
    cluster_name,
)
from fieldcam.values.commands import TellMissing
from fieldcam.values.events import Instead
from fieldcam.values.state import Shown
from fieldcam.words import number_of

MAX_FRUITLETS = 20
"""No cluster has more fruitlets."""
MARKS = {Answer.FALLEN: MarkKind.FALLEN, Answer.HIDDEN: MarkKind.HIDDEN}


def answer_question(view: WalkView, answer: Answer) -> str:
    """Answer a CONFIRM question and accept the capture, or mark one fruitlet if none is open."""
    tag_id, shown = standing(view), shown_here(view)
    if fewer := missing_here(view, shown):
        return _answered(view, answer, tag_id, shown, fewer)
    _check_room(view, answer, tag_id, shown)
    view.store.append(FruitletMark.on_cluster(MARKS[answer], view.visit, tag_id))
    return f"One fruitlet of {cluster_name(tag_id)} marked {answer}."


def tell_missing(view: WalkView, told: TellMissing) -> str:
    """Mark one missing fruitlet as fallen or hidden, and accept the capture after the last."""
    record, visit, tag_id = _open_question(view, told.capture)
    place, mark = told.place, MARKS[told.answer]
    words = missing_words(view.store.database, visit, tag_id)
    if place in {Place(word.result, word.fruitlet) for word in words}:
        raise NotNow("That fruitlet is already marked.", Instead.UNDO_ANSWER)
    marks = view.marks(tag_id, visit)
    left = left_to_tell(view.store.database, view.route().block, record) - 1
    if left < 0:
        raise NotNow("No fruitlet is missing.", Instead.MARK_UNSEEN)
    rows: list[Row] = [FruitletMark.on_cluster(mark, visit, tag_id)]
    if place is not None:
        rows.insert(0, MissingWord(visit, tag_id, place.reading, place.fruitlet, told.answer))
    if left:
        view.store.append(*rows)
        return f"Marked {told.answer}. {number_of(left, 'fruitlet')} left to mark."
    alike = all(each.mark is mark for each in marks)
    _accept(view, record, visit, tag_id, told.answer if alike else None, rows)
    return f"{cluster_name(tag_id).capitalize()} accepted: all missing fruitlets are marked."


def accept_picture(view: WalkView, capture: EntryId) -> str:
    """Accept a capture of any visit, provided that no missing fruitlet is unexplained."""
    record, visit, tag_id = _open_question(view, capture)
    if record.result is None or record.result.status is Status.RETAKE:
        raise NotNow("There are no sizes to accept: the verdict is RETAKE or missing.")
    if left := left_to_tell(view.store.database, view.route().block, record):
        raise NotNow(f"{number_of(left, 'fruitlet')} missing.", Instead.COMPARE_DAYS)
    _accept(view, record, visit, tag_id)
    return f"{cluster_name(tag_id).capitalize()} accepted."


def _accept(
    view: WalkView,
    picture: CaptureRecord,
    visit: EntryId,
    tag_id: int,
    answer: Answer | None = None,
    rows: list[Row] | None = None,
) -> None:
    decided = Decision(picture.id, Action.ACCEPT, answer)
    view.store.append(decided, *accepted_with(view, picture), *(rows or ()))
    if visit == view.visit:
        move_on(view, tag_id)


def _open_question(view: WalkView, capture: EntryId) -> tuple[CaptureRecord, EntryId, int]:
    """Return an undecided capture with its visit and tag, or raise CommandRefusedError."""
    record = capture_record(view.store.database, capture)
    if record is None or record.visit is None or record.tag_id is None:
        raise NotNow("This photo's cluster is not known yet.")
    if record.action is not None:
        raise NotNow("This photo is already decided.", Instead.UNDO_DECISION)
    return record, record.visit, record.tag_id


def _answered(view: WalkView, answer: Answer, tag_id: int, shown: Shown, fewer: int) -> str:
    """Accept a capture and mark the missing fruitlets that are not marked yet."""
    check_tag(shown)
    before = min(fewer, _marked(view, tag_id))
    rows: list[Row] = []
    if fewer > before:
        # Written last, so that an undo after a restart revokes it first.
        rows.append(FruitletMark.on_cluster(MARKS[answer], view.visit, tag_id, fewer - before))
    _accept(view, shown.record, view.visit, tag_id, answer, rows)
    known = f" ({before} already marked)" if before else ""
    return f"{cluster_name(tag_id).capitalize()} accepted, {fewer} {answer}{known}."


def _marked(view: WalkView, tag_id: int) -> int:
    """Count this cluster's fruitlets marked as fallen or hidden on this visit."""
    return sum(mark.count for mark in view.marks(tag_id))


def _check_room(view: WalkView, answer: Answer, tag_id: int, shown: Shown) -> None:
    """Refuse a mark if the seen and marked fruitlets already account for the whole cluster."""
    before, marked = view.expectation(tag_id).fruitlets, _marked(view, tag_id)
    if before is None and answer is Answer.FALLEN:
        raise NotNow("This cluster has no earlier visit, so nothing can have fallen.")
    counts = shown.record.action in (None, Action.ACCEPT)
    known = marked + ((shown.living or 0) if counts else 0)
    if known < (MAX_FRUITLETS if before is None else before):
        return
    if marked:
        had = f"of the last visit's {before}" if before is not None else "fruitlets"
        raise NotNow(f"Cannot mark more: {known} {had} are already seen or marked.")
    raise NotNow("No fruitlet is missing.", Instead.MARK_UNSEEN)
