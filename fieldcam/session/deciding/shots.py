"""Which picture is to be taken next."""

from fieldcam.session.deciding.here import learning, nothing_due, shown_here, standing
from fieldcam.session.doubt import Doubtful
from fieldcam.session.shutter import Shot
from fieldcam.session.viewing import WalkView
from fieldcam.values import ClusterState, EntryId, Expectation, cluster_name
from fieldcam.values.state import Shown, Stage


def due_shot(view: WalkView, insist: bool = False) -> Shot:
    """Return the capture that is due, raising ConfirmationRequiredError if none is."""
    (tag_id, tree), route = view.place(), view.route()
    shown = view.shown(tag_id, route)
    if tag_id is None:
        return _shot_of_any_tag(view, shown, tree, insist)
    stop = route.stop(tag_id)
    if stop is not None and stop.state is ClusterState.ACCEPTED and not insist:
        raise Doubtful(f"{cluster_name(tag_id).capitalize()} is already done. Retake it?")
    expected = view.expectation(tag_id)
    if shown is None:
        return Shot(expected, tree=tree)
    return Shot(expected, shown.record.view, retake_of=shown.id, tree=tree)


def second_shot(view: WalkView) -> Shot:
    """Return a request for an additional view of the current cluster."""
    shown, tag_id = shown_here(view), standing(view)
    expected, (_, tree) = view.expectation(tag_id), view.place()
    return Shot(expected, shown.record.view + 1, tree=tree)


def _shot_of_any_tag(
    view: WalkView, shown: Shown | None, tree: EntryId | None, insist: bool
) -> Shot:
    """Return a request for an unknown cluster, replacing a capture that showed no tag."""
    if view.route().without_tags:
        return Shot(Expectation(view.new_number()), tree=tree)
    if not insist and not learning(view):
        raise Doubtful(f"{nothing_due(view)} Photograph a cluster that is not on the route?")
    again = shown is not None and shown.stage is not Stage.ANALYSING
    replaced = shown.id if shown is not None and again else None
    return Shot(Expectation(), retake_of=replaced, tree=tree)
