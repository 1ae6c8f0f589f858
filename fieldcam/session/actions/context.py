"""Helpers for actions: the current cluster and capture, and learning the route.

A tag that is not on the route is added to the tree being walked.
"""

from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.view import WalkView, format_unfinished, is_learning
from fieldcam.store.clusters import load_numbers
from fieldcam.store.queries.blocks import get_trees
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.walks import find_tree_at_capture
from fieldcam.store.rows.orchard import Cluster
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.store import Store
from fieldcam.types import HIGHEST_TAG_ID, Action, CaptureRecord, EntryId, ResultSummary, Status
from fieldcam.types.events import Alternative
from fieldcam.types.results import HARMLESS_FLAWS
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import DisplayedCapture

FIRST_TREE = "1"
MAX_MM = 100.0
"""No apple is this large in its first weeks."""


def require_tag(view: WalkView) -> int:
    """Return the current tag, raising CommandRefusedError if there is none."""
    tag_id = view.get_current_tag()
    if tag_id is not None:
        return tag_id
    if view.get_displayed(None, view.get_route()) is not None:
        message = "This photo's tag is not known yet."
        raise CommandRefusedError(message, Alternative.SET_TAG_OR_RETAKE)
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
    """Return a numbered capture of any visit and its result, or raise CommandRefusedError."""
    database = view.store.database
    record = find_capture_record(database, capture)
    if record is not None:
        record = record.with_numbers(load_numbers(database, view.get_route().block, record.tag_id))
    if record is None or record.result is None:
        raise CommandRefusedError("This photo has not been analyzed.")
    return record, record.result


def check_tag(shown: DisplayedCapture) -> None:
    """Raise CommandRefusedError if a capture shows a tag other than the expected one."""
    decoded, expected = shown.wrong_tag, shown.record.tag_id
    if decoded is not None:
        raise CommandRefusedError(
            f"Found tag {decoded} but expected {expected}.", Alternative.RETAKE_OR_SET_TAG
        )


def check_tag_id(tag_id: int) -> None:
    """Raise CommandRefusedError if there is no such tag."""
    if not 0 <= tag_id <= HIGHEST_TAG_ID:
        raise CommandRefusedError(
            f"There is no tag {tag_id}. Tags range from 0 to {HIGHEST_TAG_ID}."
        )


def check_diameter(diameter_mm: float) -> None:
    """Raise CommandRefusedError unless a typed diameter is above 0 and at most `MAX_MM`."""
    if not 0 < diameter_mm <= MAX_MM:
        raise CommandRefusedError(f"The diameter must be between 0 and {MAX_MM:g} mm.")


def is_learning_route(view: WalkView) -> bool:
    """Return whether unknown tags photographed in the current tree join the route."""
    return is_learning(view.get_route(), view.get_location()[1])


def format_nothing_due(view: WalkView) -> str:
    """Explain why no cluster is next: list the unfinished ones or say that all are done."""
    return format_unfinished(view.get_route()) or "All clusters are done."


def advance(view: WalkView, tag_id: int) -> None:
    """Move to the next cluster that needs a capture, if `tag_id` is still the current one."""
    if view.get_current_tag() == tag_id:
        move_to(view, view.get_route().next_tag(tag_id))


def move_to(view: WalkView, tag_id: int | None) -> None:
    """Record a move to a tag, unless it is already the current one."""
    if view.get_current_tag() != tag_id:
        view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id))


def learn_cluster(view: WalkView, capture: EntryId, result: EncodedResult) -> tuple[Cluster, ...]:
    """Return a row that adds the result's tag to the route, or () if none is needed.

    No row is needed if no tag was read, it differs from the capture's tag or it is already on the
    route. A tag that only the live preview suggested joins with its first usable photo, so that a
    glance at another trial's tag adds nothing.
    """
    record, tag = find_capture_record(view.store.database, capture), result.parsed.tag
    if tag is None or record is None or record.tag_id not in (None, tag.id):
        return ()
    verdict = result.parsed.verdict
    is_flawed = verdict.status is Status.RETAKE and not HARMLESS_FLAWS.issuperset(
        each.code for each in verdict.reasons
    )
    if record.tag_expected is not None and (is_flawed or record.action is Action.RETAKE):
        return ()
    if view.get_route().find_stop(tag.id) is not None:
        return ()
    return (build_cluster(view, capture, tag.id),)


def build_cluster(view: WalkView, capture: EntryId, tag_id: int) -> Cluster:
    """Build the row that assigns a tag to the tree that was current at a capture.

    If that tree is unknown, the block's first tree is used, and created if necessary.
    """
    tree = find_tree_at_capture(view.store.database, view.visit, capture)
    return Cluster(view.get_route().block, tag_id, ensure_tree(view, tree))


def ensure_tree(view: WalkView, tree: EntryId | None) -> EntryId:
    """Return `tree` if the block has it, or else its first tree, which is created if necessary."""
    block = view.get_route().block
    # A route import may have removed the tree since the operator went to it.
    if tree is not None and tree in get_trees(view.store.database, block):
        return tree
    return _ensure_first_tree(view.store, block)


def ensure_next_tree(view: WalkView) -> EntryId:
    """Return the block's next tree, creating one after the last."""
    route, (_, current) = view.get_route(), view.get_location()
    if route.stops and all(stop.tree is None for stop in route.stops):
        raise CommandRefusedError("These tags are not assigned to trees.", Alternative.ASSIGN_TREES)
    known = get_trees(view.store.database, route.block)
    if current is None or current not in known:
        return _ensure_first_tree(view.store, route.block)
    following = [*known][[*known].index(current) + 1 :]
    if following:
        return following[0]
    if all(stop.tree != current for stop in route.stops):
        raise CommandRefusedError(f"Tree {known[current]} has no clusters yet.")
    number = len(known) + 1
    while str(number) in known.values():
        number += 1
    return view.store.ensure_tree(route.block, str(number))


def _ensure_first_tree(store: Store, block: EntryId) -> EntryId:
    known = get_trees(store.database, block)
    return next(iter(known), None) or store.ensure_tree(block, FIRST_TREE)
