"""Which picture is to be taken next."""

from fieldcam.session.deciding.here import (
    format_nothing_due,
    is_learning_route,
    require_capture,
    require_tag,
)
from fieldcam.session.doubt import ConfirmationRequiredError
from fieldcam.session.shutter import Shot
from fieldcam.session.viewing import WalkView
from fieldcam.values import ClusterState, EntryId, Expectation, cluster_name
from fieldcam.values.state import DisplayedCapture, Stage


def plan_shot(view: WalkView, confirmed: bool = False) -> Shot:
    """Return the capture that is due, raising ConfirmationRequiredError if none is."""
    (tag_id, tree), route = view.get_location(), view.get_route()
    shown = view.get_displayed(tag_id, route)
    if tag_id is None:
        return _plan_unknown_tag(view, shown, tree, confirmed)
    stop = route.find_stop(tag_id)
    if stop is not None and stop.state is ClusterState.ACCEPTED and not confirmed:
        raise ConfirmationRequiredError(
            f"{cluster_name(tag_id).capitalize()} is already done. Retake it?"
        )
    expected = view.get_expectation(tag_id)
    if shown is None:
        return Shot(expected, tree=tree)
    return Shot(expected, shown.record.view, retake_of=shown.id, tree=tree)


def plan_second_view(view: WalkView) -> Shot:
    """Return a request for an additional view of the current cluster."""
    shown, tag_id = require_capture(view), require_tag(view)
    expected, (_, tree) = view.get_expectation(tag_id), view.get_location()
    return Shot(expected, shown.record.view + 1, tree=tree)


def _plan_unknown_tag(
    view: WalkView, shown: DisplayedCapture | None, tree: EntryId | None, confirmed: bool
) -> Shot:
    """Return a request for an unknown cluster, replacing a capture that showed no tag."""
    if view.get_route().without_tags:
        return Shot(Expectation(view.allocate_untagged_id()), tree=tree)
    if not confirmed and not is_learning_route(view):
        raise ConfirmationRequiredError(
            f"{format_nothing_due(view)} Photograph a cluster that is not on the route?"
        )
    again = shown is not None and shown.stage is not Stage.ANALYZING
    replaced = shown.id if shown is not None and again else None
    return Shot(Expectation(), retake_of=replaced, tree=tree)
