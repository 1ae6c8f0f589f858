"""Actions that move along the route, choose the next capture or undo a command."""

from dataclasses import replace

from fieldcam.session.actions.context import (
    advance,
    ensure_next_tree,
    format_nothing_due,
    is_learning_route,
    move_to,
    require_tag,
)
from fieldcam.session.actions.scans import walk_on
from fieldcam.session.errors import CommandRefusedError, ConfirmationRequiredError
from fieldcam.session.shutter import Shot
from fieldcam.session.view import WalkView
from fieldcam.store.journal import get_logical_time
from fieldcam.store.queries.blocks import get_trees
from fieldcam.store.rows.annotations import Skip
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.store.undo import undo_for_cluster, undo_last
from fieldcam.types import OPEN_STATES, Action, ClusterState, cluster_name
from fieldcam.types.scans import NextStep
from fieldcam.types.state import Stage


def skip_cluster(view: WalkView, reason: str) -> str:
    """Skip the current cluster, move to the next unfinished one; return a status message."""
    tag_id = require_tag(view)
    view.store.append(Skip(view.visit, tag_id), why=reason or None)
    # The move is always recorded, so that a photo that is still being taken does not undo it.
    following = view.get_route().next_tag(tag_id)
    view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=following))
    message = f"{cluster_name(tag_id).capitalize()} skipped"
    return f"{message}: {reason}." if reason else f"{message}."


def go_to(view: WalkView, tag_id: int) -> str:
    """Move to a cluster in any state, finishing the scan that is left; return a status message.

    Raise CommandRefusedError if its tag is not on the route.
    """
    stop = view.get_route().find_stop(tag_id)
    if stop is None:
        raise CommandRefusedError(f"Tag {tag_id} is not on this route.")
    if (current := view.get_current_tag()) != tag_id:
        walk_on(view, current)
    move_to(view, tag_id)
    done = ", which is already done" if stop.state is ClusterState.ACCEPTED else ""
    return f"At {cluster_name(tag_id)}{done}."


def step(view: WalkView, by: int) -> str:
    """Move `by` clusters along the route, wrapping around, and return a status message.

    A negative `by` moves backward. An empty route raises CommandRefusedError.
    """
    tags = [stop.tag_id for stop in view.get_route().stops]
    if not tags:
        raise CommandRefusedError("This block has no clusters yet.")
    current = view.get_current_tag()
    if current not in tags:
        return go_to(view, tags[0 if by > 0 else -1])
    return go_to(view, tags[(tags.index(current) + by) % len(tags)])


def go_to_next_tree(view: WalkView) -> str:
    """Move to the next tree and return a status message.

    After the last tree, a new one is created if the current tree has a cluster.
    """
    tree = ensure_next_tree(view)
    walk_on(view, view.get_current_tag())
    route = view.get_route()
    stops = [stop for stop in route.stops if stop.tree == tree]
    due = [stop for stop in stops if stop.state in OPEN_STATES]
    tag_id = next((stop.tag_id for stop in due or stops), None)
    view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id, tree=tree))
    label = get_trees(view.store.database, route.block)[tree]
    return (
        f"Tree {label}."
        if stops
        else f"You are at tree {label}. Each new tag is added to the route."
    )


def follow_aim(view: WalkView, tag_id: int) -> None:
    """Move to the cluster that the camera points at, which may not be on the route yet."""
    current, tree = view.get_location()
    if current != tag_id:
        walk_on(view, current)
        # A new tag joins the tree that the operator is at.
        tree = None if view.get_route().find_stop(tag_id) else tree
        view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id, tree=tree))


def move_to_subject(view: WalkView, aimed: int | None, is_for_next: bool) -> None:
    """Move to the cluster that a press of the shutter means.

    That is the one that the camera points at. Without a live preview, the caller knows whether the
    press `is_for_next` cluster.
    """
    route, current = view.get_route(), view.get_current_tag()
    has_next = route.next_tag(current) is not None or is_learning_route(view)
    if aimed is not None and (route.find_stop(aimed) is not None or not route.planned):
        follow_aim(view, aimed)
    elif aimed is None and is_for_next and has_next and current is not None:
        advance(view, current)


def check_photo_is_due(view: WalkView) -> None:
    """Raise ConfirmationRequiredError if the current scan is complete, or no cluster is due."""
    tag_id, route = view.get_current_tag(), view.get_route()
    if tag_id is None:
        if not is_learning_route(view):
            raise ConfirmationRequiredError(
                f"{format_nothing_due(view)} Photograph a cluster that is not on the route?"
            )
        return
    stop, shown = route.find_stop(tag_id), view.get_displayed(tag_id, route)
    is_rejected = shown is not None and shown.record.action is Action.RETAKE
    is_finished = stop is not None and stop.state is ClusterState.ACCEPTED and not is_rejected
    listed = view.get_list(tag_id)
    if is_finished and (listed.next_step is NextStep.DONE or not listed.used):
        raise ConfirmationRequiredError(
            f"{cluster_name(tag_id).capitalize()} is already done. Add another photo?"
        )


def plan_shot(view: WalkView) -> Shot:
    """Return the capture request for the operator's current position."""
    tag_id, tree = view.get_location()
    shot = Shot(tag_id, tree, get_logical_time(view.store.database))
    if (shown := view.get_displayed(tag_id, view.get_route())) is None:
        return shot
    if tag_id is None:  # It replaces a capture that showed no tag.
        return shot if shown.stage is Stage.ANALYZING else replace(shot, retake_of=shown.id)
    if shown.record.action is Action.RETAKE:
        return replace(shot, view=shown.record.view, retake_of=shown.id)
    return replace(shot, view=shown.record.view + 1)


def undo_command(view: WalkView) -> str:
    """Undo the latest command or photo, move to its cluster and return a status message.

    Raise CommandRefusedError if there is nothing to undo.
    """
    undone = undo_last(view.store, view.visit, view.get_current_tag())
    if undone is None:
        raise CommandRefusedError("There is nothing to undo.")
    if undone.tag_id is None:
        return f"Undone: {undone.label}."
    move_to(view, undone.tag_id)
    return f"Undone: {undone.label} on {cluster_name(undone.tag_id)}."


def undo_fruit(view: WalkView, tag_id: int) -> str:
    """Undo this visit's latest change to a cluster's fruitlets, and return a status message.

    Raise CommandRefusedError if there is none.
    """
    if (undone := undo_for_cluster(view.store, view.visit, tag_id)) is None:
        raise CommandRefusedError(
            f"The fruitlets of {cluster_name(tag_id)} have no change to undo."
        )
    return f"Undone: {undone.label} on {cluster_name(tag_id)}."
