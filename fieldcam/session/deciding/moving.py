"""Actions that move along the route, choose the next capture or undo a command."""

from fieldcam.session.deciding.here import advance, move_to, require_tag
from fieldcam.session.deciding.learning import ensure_next_tree
from fieldcam.session.doubt import CommandRefusedError
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.blocks import get_trees
from fieldcam.store.rows.judgements import Skip
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.values import OPEN_STATES, ClusterState, cluster_name


def skip_cluster(view: WalkView, reason: str) -> str:
    """Skip the current cluster and move to the next one that needs a capture."""
    tag_id = require_tag(view)
    view.store.append(Skip(view.visit, tag_id), why=reason or None)
    advance(view, tag_id)
    message = f"{cluster_name(tag_id).capitalize()} skipped"
    return f"{message}: {reason}." if reason else f"{message}."


def go_to(view: WalkView, tag_id: int) -> str:
    """Move to a cluster in any state, provided that it is on the route."""
    stop = view.get_route().find_stop(tag_id)
    if stop is None:
        raise CommandRefusedError(f"Tag {tag_id} is not on this route.")
    move_to(view, tag_id)
    done = ", which is already done" if stop.state is ClusterState.ACCEPTED else ""
    return f"At {cluster_name(tag_id)}{done}."


def step(view: WalkView, by: int) -> str:
    """Move forward or backward along the route, wrapping around."""
    tags = [stop.tag_id for stop in view.get_route().stops]
    if not tags:
        raise CommandRefusedError("This block has no clusters yet.")
    current = view.get_current_tag()
    if current not in tags:
        return go_to(view, tags[0 if by > 0 else -1])
    return go_to(view, tags[(tags.index(current) + by) % len(tags)])


def go_to_next_tree(view: WalkView) -> str:
    """Move to the next tree. After the last, create one if the current tree has a cluster."""
    tree = ensure_next_tree(view)
    route = view.get_route()
    stops = [stop for stop in route.stops if stop.tree == tree]
    due = [stop for stop in stops if stop.state in OPEN_STATES]
    tag_id = next((stop.tag_id for stop in due or stops), None)
    view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id, tree=tree))
    label = get_trees(view.store.database, route.block)[tree]
    return (
        f"Tree {label}."
        if stops
        else f"Tree {label}: each tag you photograph is added to the route."
    )
