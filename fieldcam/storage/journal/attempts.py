"""The choice of a scan's current attempt, which is the views that its fruitlet list is made from.

A cluster may be scanned several times on one visit. Nothing is stored about that but the passes, so
withdrawing one leaves the scan as it was before. Each pass is compared with those before it:

1. A complete pass replaces an attempt whose outcome is unknown.
2. So does a deliberate photo, unless it shows the same fruit, and so is one more view of it.
3. A measured attempt gains only the views that fit it, and none of a pass with an unseen warning.
   Single photos are the exception, because the first is no more reliable than the next. They are
   fused, and the majority decides.
4. An interrupted pass replaces nothing, and a pass without a usable view changes nothing.
5. No pass replaces an attempt that a person has corrected or confirmed since, even as bare.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, Scan, group_by_pass
from fieldcam.tracking.tracks import View
from fieldcam.types import EntryId


def choose_attempt(
    scan: Scan, views: Mapping[EntryId, View], is_measured: Callable[[Scan], bool]
) -> Scan:
    """Return a scan whose `views` are only those of its current attempt.

    Args:
        scan: The scan, with all of its passes.
        views: Its loaded views by ID, without unreadable ones.
        is_measured: Returns whether a scan's views alone measure the cluster.
    """
    passes = group_by_pass(capture for capture in scan.views if capture.id in views)
    if len(passes) < 2:
        return scan
    from fieldcam.tracking.fusion import is_usable, select_fitting_views  # This loads SciPy.

    def list_usable(captures: Sequence[Capture]) -> list[Capture]:
        return [capture for capture in captures if is_usable(views[capture.id])]

    current, *later_passes = passes
    contradicting = 0
    for later in later_passes:
        earlier_usable = list_usable(current)
        later_usable = list_usable(later)
        is_conclusive = later[0] in scan.conclusive
        if not later_usable:
            current = current + later
            continue
        if not any(capture in scan.conclusive for capture in earlier_usable):
            current = later if is_conclusive else current + later
            continue

        earlier_views = [views[capture.id] for capture in earlier_usable]
        later_views = [views[capture.id] for capture in later_usable]
        fitting = select_fitting_views(earlier_views, later_views, is_lenient=_is_single(later))
        outliers = [capture for capture in later_usable if views[capture.id] not in fitting]
        may_replace = is_conclusive and (_is_complete(later) or bool(outliers))
        if _was_checked_since(scan, current, later[0]):
            may_replace = False
        if may_replace and not is_measured(_restrict(scan, current)):
            current = later
            contradicting = 0
        elif _is_single(later) and _is_single(earlier_usable):
            current = current + later
        elif not any(capture.has_unseen_warning for capture in later_usable):
            current = current + [capture for capture in later if capture not in outliers]
            if is_conclusive:
                contradicting += sum(bool(views[capture.id].target) for capture in outliers)
    return replace(_restrict(scan, current), contradicting_views=contradicting)


def _was_checked_since(scan: Scan, attempt: Sequence[Capture], later: Capture) -> bool:
    """Return whether a person corrected or confirmed an attempt once a later view existed."""
    view_ids = {capture.id for capture in attempt}
    entries = [
        statement.entry
        for statement in scan.facts.select(events.ListConfirmed)
        if not view_ids.isdisjoint(statement.event.captures)
    ]
    for capture in attempt:
        for statement in capture.facts.statements:
            event = statement.event
            is_matched_by_hand = isinstance(event, events.Numbered) and event.is_confirmed
            if is_matched_by_hand or isinstance(event, events.ViewCorrection):
                entries.append(statement.entry)
    return any(later.precedes(entry) for entry in entries)


def _restrict(scan: Scan, attempt: Sequence[Capture]) -> Scan:
    left_out = {capture.id for capture in scan.views if capture not in attempt}
    return replace(scan, left_out=frozenset(left_out))


def _is_single(captures: Sequence[Capture]) -> bool:
    return all(capture.taken.pass_id is None for capture in captures)


def _is_complete(captures: Sequence[Capture]) -> bool:
    ends = (capture.facts.last(events.PassRecorded) for capture in captures)
    return any(end is not None and end.is_complete for end in ends)
