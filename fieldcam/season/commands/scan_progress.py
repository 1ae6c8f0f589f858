"""Ending and discarding a pass, and the lock of a confirmed list."""

from collections.abc import Iterable

from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, group_by_pass
from fieldcam.types import EntryId
from fieldcam.types.fruitlet_lists import FruitletList


def check_unlocked(listed: FruitletList) -> None:
    """Raise CommandRefusedError if a list is confirmed, so that its members must not change."""
    if listed.is_confirmed:
        raise CommandRefusedError("This list is confirmed. Reopen it first.")


def exclude_passes(visit: OpenVisit, captures: Iterable[Capture]) -> list[events.PassExcluded]:
    """Return the events that mark some captures for a retake, one for each of their passes."""
    block = visit.now.season.block.id
    active = (capture for capture in captures if not capture.facts.last(events.PassExcluded))
    return [
        events.PassExcluded(block, tuple(view.id for view in views), events.Exclusion.RETAKEN)
        for views in group_by_pass(active)
    ]


def end_pass(visit: OpenVisit, first_view: EntryId, is_complete: bool) -> None:
    """Record the end of a pass of the walk.

    Args:
        visit: The visit.
        first_view: The ID of the pass's first capture.
        is_complete: Whether the camera went far enough around the cluster.
    """
    season = visit.now.season
    first = season.captures[first_view]
    assert first.tag_id is not None  # A pass starts only at a tag.
    views = season.get_scan(first.tag_id, first.day).list_pass(first)
    view_ids = tuple(view.id for view in views)
    visit.store.append(events.PassRecorded(season.block.id, view_ids, is_complete))
