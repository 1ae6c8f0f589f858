"""The undo keys: on the walk for any command, on a cluster's own screens for its fruitlets."""

from fieldcam.session.deciding.here import move_to
from fieldcam.session.doubt import CommandRefusedError
from fieldcam.session.viewing import WalkView
from fieldcam.store.undoing import FRUIT_KINDS, MATCH_KINDS, Undone, undo_for_cluster, undo_last
from fieldcam.values import cluster_name


def undo_command(view: WalkView) -> str:
    """Undo the latest command and move to the cluster that it affected."""
    undone = undo_last(view.store, view.visit)
    if undone is None:
        raise CommandRefusedError("There is nothing to undo.")
    if undone.tag_id is None:
        return f"Undone: {undone.label}."
    move_to(view, undone.tag_id)
    return f"Undone: {undone.label} on {cluster_name(undone.tag_id)}."


def undo_match(view: WalkView, tag_id: int) -> str:
    """Undo the latest manual match for a cluster on this visit."""
    return _format_undo(
        undo_for_cluster(view.store, view.visit, tag_id, MATCH_KINDS), "match", tag_id
    )


def undo_fruit(view: WalkView, tag_id: int) -> str:
    """Undo the latest name, size or king mark for a cluster on this visit."""
    undone = undo_for_cluster(view.store, view.visit, tag_id, FRUIT_KINDS)
    return _format_undo(undone, "size, name or king", tag_id)


def _format_undo(undone: Undone | None, what: str, tag_id: int) -> str:
    """Describe an undo, or refuse with `what` as the kind of annotation that was not found."""
    if undone is None:
        raise CommandRefusedError(
            f"No {what} to undo for {cluster_name(tag_id)}. Undo decisions on the Walk screen."
        )
    return f"Undone: {undone.label} on {cluster_name(tag_id)}."
