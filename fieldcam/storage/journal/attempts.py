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
from dataclasses import dataclass

from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Statement
from fieldcam.storage.journal.season import Capture, Scan, group_by_pass
from fieldcam.tracking.tracks import View
from fieldcam.types import EntryId
from fieldcam.types.stored_lists import UNTOUCHED, StoredList


@dataclass(frozen=True, slots=True, eq=False)
class Attempt:
    """The captures of a scan that its list is made from."""

    scan: Scan
    captures: Sequence[Capture]
    """Some of the scan's views, with all of its active captures that have no result."""
    contradicting_views: int = 0
    """The number of later views that were left out, because they show other fruit."""

    @property
    def checked(self) -> StoredList:
        """The scan's stored list, unless a new pass has replaced its views. A bare one stays."""
        checked = self.scan.checked
        has_its_views = {capture.id for capture in self.captures}.issuperset(checked.views)
        return checked if has_its_views or checked.is_bare else UNTOUCHED

    @property
    def has_replaced_list(self) -> bool:
        """Whether a new pass or a withdrawal has dropped a person's list, and no edit followed."""
        scan = self.scan
        last = scan.facts.last(events.ListStored) or scan.withdrawn_list
        if last is None or self.checked is not UNTOUCHED:
            return False
        if last.checked.is_other_cluster or not (last.checked.members or last.checked.is_bare):
            return False  # It said that it was no list of this cluster.
        set_aside = {capture.id for capture in scan.captures if capture not in scan.active}
        return set_aside.isdisjoint(last.checked.views)


def choose_attempt(
    scan: Scan, views: Mapping[EntryId, View], is_measured: Callable[[Attempt], bool]
) -> Attempt:
    """Return a scan's current attempt.

    Args:
        scan: The scan, with all of its passes.
        views: Its loaded views by ID, without unreadable ones.
        is_measured: Returns whether an attempt's views alone measure the cluster.
    """
    passes = group_by_pass(capture for capture in scan.views if capture.id in views)
    if len(passes) < 2:
        return Attempt(scan, scan.active)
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
        is_complete = any(capture.is_of_complete_pass for capture in later)
        may_replace = is_conclusive and (is_complete or bool(outliers))
        if is_replaceable and may_replace and not is_measured(_build_attempt(scan, current)):
            current = later
            contradicting = 0
        elif stored is None and _is_single(later) and _is_single(earlier_usable):
            current = current + later
        elif not any(capture.has_unseen_warning for capture in later_usable):
            current = current + [capture for capture in later if capture not in outliers]
            if is_conclusive:
                contradicting += sum(bool(views[capture.id].target) for capture in outliers)
    return _build_attempt(scan, current, contradicting)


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


def _build_attempt(scan: Scan, chosen: Sequence[Capture], contradicting_views: int = 0) -> Attempt:
    captures = [capture for capture in scan.active if capture in chosen or capture.result is None]
    return Attempt(scan, captures, contradicting_views)


def _is_single(captures: Sequence[Capture]) -> bool:
    return all(capture.taken.pass_id is None for capture in captures)
