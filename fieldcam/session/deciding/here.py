"""Helpers for actions: the current cluster and capture, and learning the route.

A tag that is not on the route is added to the tree being walked.
"""

from fieldcam.session.doubt import CommandRefusedError
from fieldcam.session.over_days.growing import list_undecided_views
from fieldcam.session.summary import format_unfinished
from fieldcam.session.viewing import WalkView, is_learning
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.rows.judgements import Decision
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.values import Action, CaptureRecord, EntryId, ResultSummary
from fieldcam.values.events import Alternative
from fieldcam.values.state import DisplayedCapture, count_missing


def require_tag(view: WalkView) -> int:
    """Return the current tag, raising CommandRefusedError if there is none."""
    tag_id = view.get_current_tag()
    if tag_id is not None:
        return tag_id
    if view.get_displayed(None, view.get_route()) is not None:
        message = "This photo's tag is not known yet."
        raise CommandRefusedError(message, Alternative.SET_TAG_OR_RETAKE)
    if view.get_route().without_tags:
        raise CommandRefusedError("Take a photo first.")
    if is_learning_route(view):
        raise CommandRefusedError("Take a photo first. Its tag will be added to the route.")
    raise CommandRefusedError(
        f"{format_nothing_due(view)} Select a cluster on the route to return to it."
    )


def require_capture(view: WalkView) -> DisplayedCapture:
    """Return the current cluster's last capture, or raise CommandRefusedError."""
    shown = view.get_displayed(view.get_current_tag(), view.get_route())
    if shown is None:
        raise CommandRefusedError("This cluster has no photo yet.")
    return shown


def require_result(view: WalkView, capture: EntryId) -> tuple[CaptureRecord, ResultSummary]:
    """Return a capture of any visit and its result, or raise CommandRefusedError."""
    record = find_capture_record(view.store.database, capture)
    if record is None or record.result is None:
        raise CommandRefusedError("This photo has not been analyzed.")
    return record, record.result


def count_missing_now(view: WalkView, shown: DisplayedCapture) -> int:
    """Count the fruitlets missing from a capture compared with the last visit."""
    return count_missing(shown.record, view.get_expectation(require_tag(view)).fruitlets)


def accept_other_views(view: WalkView, record: CaptureRecord) -> tuple[Decision, ...]:
    """Return acceptances for the earlier, undecided views that accompany this capture."""
    if record.view == 1 or record.tag_id is None:
        return ()
    views = list_undecided_views(view.store.database, view.get_route().block, record.tag_id)
    earlier = (v for v in views if v.visit == record.visit and v.view < record.view)
    return tuple(Decision(each.id, Action.ACCEPT) for each in earlier)


def check_tag(shown: DisplayedCapture) -> None:
    """Raise CommandRefusedError if a capture shows a tag other than the expected one."""
    decoded, expected = shown.wrong_tag, shown.record.tag_id
    if decoded is not None:
        raise CommandRefusedError(
            f"Found tag {decoded}, expected {expected}.", Alternative.RETAKE_OR_SET_TAG
        )


def is_learning_route(view: WalkView) -> bool:
    """Return whether new tags are added to the route in the current tree."""
    return is_learning(view.get_route(), view.get_location()[1])


def format_nothing_due(view: WalkView) -> str:
    """Explain why no cluster is due."""
    return format_unfinished(view.get_route()) or "All clusters are done."


def advance(view: WalkView, tag_id: int) -> None:
    """Move to the next cluster that needs a capture, if `tag_id` is still the current one."""
    if view.get_current_tag() == tag_id:
        move_to(view, view.get_route().next_tag(tag_id))


def move_to(view: WalkView, tag_id: int | None) -> None:
    """Record a move to a tag, unless it is already the current one."""
    if view.get_current_tag() != tag_id:
        view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id))
