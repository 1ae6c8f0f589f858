"""The one rule for whether a scan is measured, bare or unknown.

The route, the tables and the forecast all follow it. An unknown scan stays to do, is left out of
the forecast, and is no reference for later scans.
"""

from collections.abc import Sequence, Set

from fieldcam.tracking.tracks import ScanInput, TrackedVisit
from fieldcam.types import Answer, Presence, SizeSource
from fieldcam.types.scans import Ambiguity, ScanOutcome


def decide_outcome(
    scan: ScanInput,
    usable_views: Set[str],
    rows: Sequence[TrackedVisit],
    ambiguity: Ambiguity | None,
    was_bare: bool,
) -> ScanOutcome:
    """Classify a scan as measured, bare or unknown.

    Args:
        scan: The views, and what a person said.
        usable_views: The IDs of the views that could be fused.
        rows: Today's state of each fruitlet, except those that had fallen before and still have.
        ambiguity: Why the views may show another cluster, if they may.
        was_bare: Whether the last scan with an outcome was bare.
    """
    conclusive_views = usable_views - scan.interrupted_views
    if not any(row.is_present for row in rows):
        if scan.has_counted_fruit:
            return ScanOutcome.UNKNOWN
        have_all_fallen = bool(rows) and all(row.answer is Answer.FALLEN for row in rows)
        is_still_bare = was_bare and ambiguity is None and bool(conclusive_views)
        if scan.is_called_bare or have_all_fallen or is_still_bare:
            return ScanOutcome.BARE
        return ScanOutcome.UNKNOWN
    # Views that do not fit the others are left out. If they are a minority, the list stands.
    is_outvoted = ambiguity is Ambiguity.MIXED_VIEWS and 2 * len(usable_views) > len(scan.views)
    if (ambiguity is not None and not is_outvoted) or not scan.is_ready:
        return ScanOutcome.UNKNOWN
    is_photographed = any(ref.view in conclusive_views for row in rows for ref in row.refs)
    if is_photographed or scan.calipers is not None or all(map(_is_stated_by_person, rows)):
        return ScanOutcome.MEASURED
    return ScanOutcome.UNKNOWN


def _is_stated_by_person(row: TrackedVisit) -> bool:
    if row.sighting.presence is Presence.SIZED:
        return row.sighting.source is SizeSource.CALIPERS
    return row.answer is not None
