"""Actions that move along the route, choose the next capture or undo a command."""

from fieldcam.session.deciding.here import move_on, stand_at, standing
from fieldcam.session.deciding.learning import tree_after
from fieldcam.session.doubt import NotNow
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.blocks import trees
from fieldcam.store.rows.judgements import Skip
from fieldcam.store.rows.walk import Event, EventKind
from fieldcam.values import OPEN_STATES, ClusterState, cluster_name


def skip(view: WalkView, why: str) -> str:
    """Skip the current cluster and move to the next one that needs a capture."""
    tag_id = standing(view)
    view.store.append(Skip(view.visit, tag_id), why=why or None)
    move_on(view, tag_id)
    told = f"{cluster_name(tag_id).capitalize()} skipped"
    return f"{told}: {why}." if why else f"{told}."


def go_to(view: WalkView, tag_id: int) -> str:
    """Move to a cluster in any state, provided that it is on the route."""
    stop = view.route().stop(tag_id)
    if stop is None:
        raise NotNow(f"Tag {tag_id} is not on this route.")
    stand_at(view, tag_id)
    done = ", which is already done" if stop.state is ClusterState.ACCEPTED else ""
    return f"At {cluster_name(tag_id)}{done}."


def step(view: WalkView, by: int) -> str:
    """Move forward or backward along the route, wrapping around."""
    tags = [stop.tag_id for stop in view.route().stops]
    if not tags:
        raise NotNow("This block has no clusters yet.")
    here = view.standing()
    if here not in tags:
        return go_to(view, tags[0 if by > 0 else -1])
    return go_to(view, tags[(tags.index(here) + by) % len(tags)])


def next_tree(view: WalkView) -> str:
    """Move to the next tree. After the last, create one if the current tree has a cluster."""
    tree = tree_after(view)
    route = view.route()
    stops = [stop for stop in route.stops if stop.tree == tree]
    due = [stop for stop in stops if stop.state in OPEN_STATES]
    tag_id = next((stop.tag_id for stop in due or stops), None)
    view.store.append(Event(EventKind.WENT_TO, view.visit, tag_id=tag_id, tree=tree))
    label = trees(view.store.database, route.block)[tree]
    return (
        f"Tree {label}."
        if stops
        else f"Tree {label}: each tag you photograph is added to the route."
    )
