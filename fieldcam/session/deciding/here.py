"""Helpers for actions: the current cluster and capture, and learning the route.

A tag that is not on the route is added to the tree being walked.
"""

from fieldcam.session.doubt import NotNow
from fieldcam.session.over_days.growing import undecided_views
from fieldcam.session.summary import left_over
from fieldcam.session.viewing import WalkView, is_learning
from fieldcam.store.queries.history import capture_record
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.values import Action, CaptureRecord, EntryId, ReadingSummary
from fieldcam.values.events import Instead
from fieldcam.values.state import Shown, missing


def standing(view: WalkView) -> int:
    """Return the current tag, raising CommandRefusedError if there is none."""
    tag_id = view.standing()
    if tag_id is not None:
        return tag_id
    if view.shown(None, view.route()) is not None:
        sentence = "This photo's tag is not known yet."
        raise NotNow(sentence, Instead.SAY_TAG_OR_RETAKE)
    if view.route().without_tags:
        raise NotNow("Take a photo first.")
    if learning(view):
        raise NotNow("Take a photo first. Its tag will be added to the route.")
    raise NotNow(f"{nothing_due(view)} Select a cluster on the route to return to it.")


def shown_here(view: WalkView) -> Shown:
    """Return the current cluster's last capture, or raise CommandRefusedError."""
    shown = view.shown(view.standing(), view.route())
    if shown is None:
        raise NotNow("This cluster has no photo yet.")
    return shown


def read_picture(view: WalkView, capture: EntryId) -> tuple[CaptureRecord, ReadingSummary]:
    """Return a capture of any visit and its result, or raise CommandRefusedError."""
    record = capture_record(view.store.database, capture)
    if record is None or record.result is None:
        raise NotNow("This photo has not been analyzed.")
    return record, record.result


def missing_here(view: WalkView, shown: Shown) -> int:
    """Count the fruitlets missing from a capture compared with the last visit."""
    return missing(shown.record, view.expectation(standing(view)).fruitlets)


def accepted_with(view: WalkView, picture: CaptureRecord) -> tuple[Decision, ...]:
    """Return acceptances for the earlier, undecided views that accompany this capture."""
    if picture.view == 1 or picture.tag_id is None:
        return ()
    views = undecided_views(view.store.database, view.route().block, picture.tag_id)
    beside = (v for v in views if v.visit == picture.visit and v.view < picture.view)
    return tuple(Decision(each.id, Action.ACCEPT) for each in beside)


def check_tag(shown: Shown) -> None:
    """Raise CommandRefusedError if a capture shows a tag other than the expected one."""
    read, due = shown.wrong_tag, shown.record.tag_id
    if read is not None:
        raise NotNow(f"Found tag {read}, expected {due}.", Instead.RETAKE_OR_SAY_TAG)


def learning(view: WalkView) -> bool:
    """Return whether new tags are added to the route in the current tree."""
    return is_learning(view.route(), view.place()[1])


def nothing_due(view: WalkView) -> str:
    """Explain why no cluster is due."""
    return left_over(view.route()) or "All clusters are done."


def move_on(view: WalkView, tag_id: int) -> None:
    """Move to the next cluster that needs a capture, if `tag_id` is still the current one."""
    if view.standing() == tag_id:
        stand_at(view, view.route().next_tag(tag_id))


def stand_at(view: WalkView, tag_id: int | None) -> None:
    """Record a move to a tag, unless it is already the current one."""
    if view.standing() != tag_id:
        view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id))
