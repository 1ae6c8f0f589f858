"""The route learned by walking: a tag that it does not have joins the tree that is walked."""

from fieldcam.codec.readings import EncodedResult
from fieldcam.session.doubt import CommandRefusedError
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.blocks import get_trees
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.resuming import find_tree_at_capture
from fieldcam.store.rows.orchard import Cluster
from fieldcam.store.store import Store
from fieldcam.values import EntryId
from fieldcam.values.events import Alternative

FIRST_TREE = "1"


def learn_cluster(view: WalkView, capture: EntryId, result: EncodedResult) -> tuple[Cluster, ...]:
    """Return the cluster row for a decoded tag that is new to the route, if there is one."""
    record, tag = find_capture_record(view.store.database, capture), result.parsed.tag
    if tag is None or record is None or record.tag_id not in (None, tag.id):
        return ()
    if view.get_route().find_stop(tag.id) is not None:
        return ()
    return (build_cluster(view, capture, tag.id),)


def build_cluster(view: WalkView, capture: EntryId, tag_id: int) -> Cluster:
    """Build a cluster in the tree that was current when the capture was taken."""
    block = view.get_route().block
    tree = find_tree_at_capture(view.store.database, view.visit, capture)
    # A route import may have removed the tree since the operator went to it.
    if tree not in get_trees(view.store.database, block):
        tree = _ensure_first_tree(view.store, block)
    return Cluster(block, tag_id, tree)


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
