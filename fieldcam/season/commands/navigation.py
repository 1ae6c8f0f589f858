"""Commands that move along the route, and the choice of the next capture."""

from dataclasses import dataclass, replace

from fieldcam.camera.autocapture.machine import PhotoRole
from fieldcam.season.commands.errors import ApprovalRequiredError, CommandRefusedError
from fieldcam.season.commands.location import FIRST_TREE, VisitState
from fieldcam.season.commands.route_text import format_unfinished
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.types import EntryId, cluster_name
from fieldcam.types.fruitlet_lists import NextStep

NEXT_TREE = "the move to the next tree"
"""The reason of that entry, by which Undo tells it from the moves that follow the camera."""
RETAKE_TO_SKIP = "To leave out a measured cluster, choose Retake and then Skip."


@dataclass(frozen=True, slots=True)
class PhotoRequest:
    """A request for one capture."""

    tag_id: int | None
    tree: str | None
    """The tree at the time of the request. A new tag is assigned to it."""
    logical_time: int
    """The journal's time at the request."""
    view: int = 1
    retake_of: EntryId | None = None
    pass_id: int | None = None
    """As in `Captured`."""
    is_followed: bool = False
    """As in `Expectation`."""


def skip_cluster(visit: OpenVisit, tag_id: int, reason: str = "") -> str:
    """Skip a cluster on this visit, and move to the next one that is due.

    `reason` is the operator's explanation, which is stored with the skip and may be empty.

    Raises:
        CommandRefusedError: If the cluster is not due.
    """
    if not visit.now.route.get_state(tag_id).is_due:
        raise CommandRefusedError(f"Tag {tag_id} is not due. {RETAKE_TO_SKIP}")
    visit.store.append(events.Skipped(visit.id, tag_id), why=reason)
    # The move is always recorded, so that a photo that is still being taken does not undo it.
    visit.advance(tag_id)
    message = f"{cluster_name(tag_id).capitalize()} skipped"
    return f"{message}: {reason}." if reason else f"{message}."


def go_to(visit: OpenVisit, tag_id: int) -> str:
    """Move to any cluster on the route."""
    stop = visit.now.route.find_stop(tag_id)
    if stop is None:
        raise CommandRefusedError(f"Tag {tag_id} is not on this route.")
    visit.move_to(tag_id)
    remark = ", which is already done" if stop.state.is_known else ""
    return f"At {cluster_name(tag_id)}{remark}."


def step(visit: OpenVisit, by: int) -> str:
    """Move `by` clusters along the route, or backward if it is negative, wrapping around.

    From a position that is not on the route, go to its first cluster, or backward to its last.
    """
    tags = visit.now.season.route
    current = visit.now.tag_id
    if not tags:
        raise CommandRefusedError("This block has no clusters yet.")
    if current not in tags:
        return go_to(visit, tags[0 if by > 0 else -1])
    return go_to(visit, tags[(tags.index(current) + by) % len(tags)])


def go_to_next_tree(visit: OpenVisit) -> str:
    """Move to the next tree's first cluster that is due, or to its first one if none is.

    After the last tree, add a new one. A tree without clusters has no current tag, and the tags
    that are photographed next join it.
    """
    tree = _choose_next_tree(visit.now)
    season = visit.now.season
    added = [] if tree in season.trees else [events.TreeListed(season.block.id, tree)]
    stops = [stop for stop in visit.now.route.stops if stop.tree == tree]
    due = [stop for stop in stops if stop.state.is_due]
    candidates = due or stops
    tag_id = candidates[0].tag_id if candidates else None
    visit.store.append(events.Moved(visit.id, tag_id, tree), *added, why=NEXT_TREE)
    if stops:
        return f"Tree {tree}."
    return f"You are at tree {tree}. Each new tag is added to the route."


def _choose_next_tree(now: VisitState) -> str:
    """Return the label of the next tree, or an unused number if the current one is the last.

    Raises:
        CommandRefusedError: If no tag on the route has a tree, or the last tree is still empty.
    """
    stops = now.route.stops
    trees = now.season.trees
    current = now.location.tree
    if stops and all(stop.tree is None for stop in stops):
        raise CommandRefusedError(
            "These tags are not assigned to trees. Choose Route in Setup to import a CSV file."
        )
    if current not in trees:
        return trees[0] if trees else FIRST_TREE
    if following := trees[trees.index(current) + 1 :]:
        return following[0]
    if all(stop.tree != current for stop in stops):
        raise CommandRefusedError(f"Tree {current} has no clusters yet.")
    number = len(trees) + 1
    while str(number) in trees:
        number += 1
    return str(number)


def follow_aim(visit: OpenVisit, tag_id: int) -> None:
    """Move to the cluster that the camera points at, which may not be on the route yet."""
    current, tree = visit.now.location
    if current != tag_id:
        # A new tag joins the tree that the operator is at.
        is_new = visit.now.route.find_stop(tag_id) is None
        visit.store.append(events.Moved(visit.id, tag_id, tree if is_new else None))


def claim_tag(visit: OpenVisit, tag_id: int) -> str:
    """Record that a tag is this block's, and go there. It joins a route that is being learned."""
    now = visit.now
    answer = events.BlockConfirmed(visit.id, tag_id)
    name = now.season.block.name
    if tag_id in now.season.route:
        visit.store.append(answer)
        visit.move_to(tag_id)
        return f"This is {name}. Measure tag {tag_id} now."
    if now.route.planned:
        visit.store.append(answer)
        return f"Tag {tag_id} is not on this route."
    added = events.TagAssigned(now.season.block.id, tag_id, now.tree_for_new_tag)
    visit.store.append(answer, added)
    visit.move_to(tag_id)
    return f"Added tag {tag_id} to {name}. Measure it now."


def ignore_tag(visit: OpenVisit, tag_id: int) -> str:
    """Stay in this block without another block's tag. Like any command, this drops the question."""
    return f"Tag {tag_id} was left out."


def move_to_subject(visit: OpenVisit, aimed: int | None, is_for_next: bool) -> None:
    """Move to the cluster that the operator means to photograph by pressing the shutter.

    Args:
        visit: The visit.
        aimed: The tag that the camera points at, or None if that is unknown. A tag that is not on a
            planned route is ignored.
        is_for_next: Whether to move on to the next cluster if `aimed` is None, because the current
            scan has just become complete.

    Raises:
        ForeignTagError: If the camera points at another block's tag.
    """
    if aimed is not None:
        visit.check_not_foreign(aimed)
        route = visit.now.route
        if route.find_stop(aimed) is not None or not route.planned:
            follow_aim(visit, aimed)
        return
    now = visit.now
    if now.tag_id is None:
        return
    if now.route.next_tag(now.tag_id) is not None:
        should_advance = is_for_next
    else:
        # No key leads to a tag that is not on the route yet, as after a restart. The photo's tag
        # is read, so one more of the current cluster would still join that.
        should_advance = now.is_learning and (is_for_next or _is_done(now, now.tag_id))
    if should_advance:
        visit.advance(now.tag_id)


def _is_done(now: VisitState, tag_id: int) -> bool:
    """Return whether a scan needs no more photos, and awaits no result and no retake."""
    scan = now.season.get_scan(tag_id, now.day)
    if scan.is_analyzing or (scan.captures and scan.captures[-1].is_discarded):
        return False
    listed = now.load_list(tag_id)
    # A scan without any views, as with calipers, has no series of photos to continue.
    needs_no_photo = listed.next_step is NextStep.DONE or not listed.used
    return now.route.get_state(tag_id).is_known and needs_no_photo


def check_photo_is_due(now: VisitState) -> None:
    """Raise ApprovalRequiredError if a press of the shutter is probably a mistake.

    It is if no cluster is left and the route takes no new tags, or if the current scan needs no
    more photos. Replacing a photo that was just discarded is no mistake.
    """
    if now.tag_id is None:
        if not now.is_learning:
            left = format_unfinished(now.route) or "All clusters are done."
            raise ApprovalRequiredError(f"{left} Photograph a cluster that is not on the route?")
        return
    if _is_done(now, now.tag_id):
        raise ApprovalRequiredError(
            f"{cluster_name(now.tag_id).capitalize()} is already done. Add another photo?"
        )


def plan_shot(now: VisitState, role: PhotoRole = PhotoRole.SINGLE) -> PhotoRequest:
    """Return the capture request for the operator's current position.

    The request has the next view number of the scan, and names any photo that it replaces. `role`
    decides its pass ID: a new pass is identified by the logical time of this request, a photo that
    joins one takes the ID of this machine's last active photo, and a single photo has none.
    """
    requested_at = now.season.entries[-1].logical_time
    shot = PhotoRequest(now.tag_id, now.tree_for_new_tag, requested_at)
    last = now.last_capture
    if now.tag_id is None:
        if last is not None and (last.result or last.failure):
            return replace(shot, retake_of=last.id)  # It replaces a capture that showed no tag.
        return shot
    active = now.season.get_scan(now.tag_id, now.day).active
    own_active = [capture for capture in active if capture.entry.device in now.own_devices]
    if role is PhotoRole.STARTS_PASS:
        shot = replace(shot, pass_id=requested_at)
    elif role is PhotoRole.JOINS_PASS and own_active:
        shot = replace(shot, pass_id=own_active[-1].taken.pass_id)
    if last is not None and last.is_discarded:
        shot = replace(shot, retake_of=last.id)
    last_view = active[-1].taken.view if active else 0
    return replace(shot, view=last_view + 1)
