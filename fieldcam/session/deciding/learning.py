"""The route learned by walking: a tag that it does not have joins the tree that is walked."""

from fieldcam.codec.readings import EncodedReading
from fieldcam.session.doubt import NotNow
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.blocks import trees
from fieldcam.store.queries.history import capture_record
from fieldcam.store.queries.resuming import tree_when_taken
from fieldcam.store.rows.orchard import Cluster
from fieldcam.store.store import Store
from fieldcam.values import EntryId
from fieldcam.values.events import Instead

FIRST_TREE = "1"


def learned(view: WalkView, capture: EntryId, reading: EncodedReading) -> tuple[Cluster, ...]:
    """Return the cluster row for a decoded tag that is new to the route, if there is one."""
    record, tag = capture_record(view.store.database, capture), reading.form.tag
    if tag is None or record is None or record.tag_id not in (None, tag.id):
        return ()
    if view.route().stop(tag.id) is not None:
        return ()
    return (new_cluster(view, capture, tag.id),)


def new_cluster(view: WalkView, capture: EntryId, tag_id: int) -> Cluster:
    """Build a cluster in the tree that was current when the capture was taken."""
    block = view.route().block
    tree = tree_when_taken(view.store.database, view.visit, capture)
    # A route import may have removed the tree since the operator went to it.
    if tree not in trees(view.store.database, block):
        tree = _first_tree(view.store, block)
    return Cluster(block, tag_id, tree)


def tree_after(view: WalkView) -> EntryId:
    """Return the block's next tree, creating one after the last."""
    route, (_, here) = view.route(), view.place()
    if route.stops and all(stop.tree is None for stop in route.stops):
        raise NotNow("These tags are not assigned to trees.", Instead.GIVE_TREES)
    known = trees(view.store.database, route.block)
    if here is None or here not in known:
        return _first_tree(view.store, route.block)
    following = [*known][[*known].index(here) + 1 :]
    if following:
        return following[0]
    if all(stop.tree != here for stop in route.stops):
        raise NotNow(f"Tree {known[here]} has no clusters yet.")
    number = len(known) + 1
    while str(number) in known.values():
        number += 1
    return view.store.tree(route.block, str(number))


def _first_tree(store: Store, block: EntryId) -> EntryId:
    known = trees(store.database, block)
    return next(iter(known), None) or store.tree(block, FIRST_TREE)
