"""The choice of a scan's current attempt, which is the views that its fruitlet list is made from.

A cluster may be scanned several times on one visit. Nothing is stored about that but the passes, so
withdrawing one leaves the scan as it was before. Each pass is compared with those before it:

1. A complete pass replaces an attempt whose outcome is unknown.
2. So does a deliberate photo, unless it shows the same fruit, and so is one more view of it.
3. A measured attempt gains only the views that fit it, and none of a pass with an unseen warning.
   Single photos are the exception, because the first is no more reliable than the next. They are
   fused, and the majority decides.
4. An interrupted pass replaces nothing, and a pass without a usable view changes nothing.
5. A stored list names its own views, and only the passes that its author did not have are compared
   with those. None replaces it unless the edit left the scan unknown. A bare list stays, but moves
   on to a new pass, so that a person can look at any fruit in that.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Statement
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
    if (stored := scan.stored_list) is not None:
        passes = _regroup(passes, stored)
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
        is_replaceable = stored is None or stored.event.is_unknown or scan.checked.is_bare
        if is_replaceable and not any(capture in scan.conclusive for capture in earlier_usable):
            current = later if is_conclusive else current + later
            continue

        earlier_views = [views[capture.id] for capture in earlier_usable]
        later_views = [views[capture.id] for capture in later_usable]
        fitting = select_fitting_views(earlier_views, later_views, is_lenient=_is_single(later))
        outliers = [capture for capture in later_usable if views[capture.id] not in fitting]
        may_replace = is_conclusive and (_is_complete(later) or bool(outliers))
        if is_replaceable and may_replace and not is_measured(_restrict(scan, current)):
            current = later
            contradicting = 0
        elif stored is None and _is_single(later) and _is_single(earlier_usable):
            current = current + later
        elif not any(capture.has_unseen_warning for capture in later_usable):
            current = current + [capture for capture in later if capture not in outliers]
            if is_conclusive:
                contradicting += sum(bool(views[capture.id].target) for capture in outliers)
    return replace(_restrict(scan, current), contradicting_views=contradicting)


def _regroup(
    passes: Sequence[list[Capture]], stored: Statement[events.ListStored]
) -> list[list[Capture]]:
    """Return a stored list's views with their extra views, and then the passes that came later."""
    view_ids = stored.event.checked.views
    attempt = []
    later_passes = []
    for captures in passes:
        listed = [capture for capture in captures if capture.id in view_ids]
        later = [capture for capture in captures if not stored.entry.has_seen(capture.entry)]
        if listed:
            attempt += listed + later
        elif later:
            later_passes.append(later)
    return [attempt, *later_passes]


def _restrict(scan: Scan, attempt: Sequence[Capture]) -> Scan:
    left_out = {capture.id for capture in scan.views if capture not in attempt}
    return replace(scan, left_out=frozenset(left_out))


def _is_single(captures: Sequence[Capture]) -> bool:
    return all(capture.taken.pass_id is None for capture in captures)


def _is_complete(captures: Sequence[Capture]) -> bool:
    ends = (capture.facts.last(events.PassRecorded) for capture in captures)
    return any(end is not None and end.is_complete for end in ends)
