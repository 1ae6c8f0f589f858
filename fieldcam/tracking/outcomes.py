"""The one rule for whether a scan is measured, bare or unknown.

The route, the tables and the forecast all follow it. An unknown scan stays to do, is left out of
the forecast, and is no reference for later scans.
"""

from collections.abc import Iterable

from fieldcam.tracking.reconstruction import Reconstruction
from fieldcam.tracking.tracks import ScanInput, Track, TrackedVisit
from fieldcam.types import Answer, Presence, SizeSource
from fieldcam.types.fruitlet_lists import Ambiguity, ScanOutcome


def decide_outcome(
    scan: ScanInput,
    reconstruction: Reconstruction,
    tracks: Iterable[Track],
    ambiguity: Ambiguity | None,
    was_bare: bool,
) -> ScanOutcome:
    """Classify a scan as measured, bare or unknown.

    Args:
        scan: The views, and what a person said.
        reconstruction: The views that could be fused.
        tracks: The cluster's fruitlets up to this scan.
        ambiguity: Why the views may show another cluster, if they may.
        was_bare: Whether the last scan with an outcome was bare.
    """
    rows = []
    had_fruit = False
    for track in tracks:
        *earlier, today = track.visits.values()
        if not earlier or earlier[-1].sighting.presence is not Presence.FALLEN:
            rows.append(today)
            had_fruit |= bool(earlier)
    conclusive_views = {view.id for view, _ in reconstruction.poses} - scan.interrupted_views
    if not any(row.is_present for row in rows):
        if scan.has_counted_fruit:
            return ScanOutcome.UNKNOWN
        have_all_fallen = bool(rows) and all(row.answer is Answer.FALLEN for row in rows)
        is_still_bare = was_bare and ambiguity is None and bool(conclusive_views)
        if scan.is_bare or have_all_fallen or is_still_bare:
            return ScanOutcome.BARE
        return ScanOutcome.UNKNOWN
    # Views that do not fit the others are left out. If they are a minority, the list stands.
    is_minority = reconstruction.outlier_views < len(reconstruction.poses)
    is_outvoted = ambiguity is Ambiguity.MIXED_VIEWS and is_minority
    if (ambiguity is not None and not is_outvoted) or not scan.is_ready:
        return ScanOutcome.UNKNOWN
    if scan.is_sheet or scan.checked.confirmation is not None:
        return ScanOutcome.MEASURED
    if any(ref.view in conclusive_views for row in rows for ref in row.refs):
        return ScanOutcome.MEASURED
    # Without a photo or an earlier visit, nothing says that these rows are the whole cluster.
    if (had_fruit or conclusive_views) and all(map(_is_stated_by_person, rows)):
        return ScanOutcome.MEASURED
    return ScanOutcome.UNKNOWN


def _is_stated_by_person(row: TrackedVisit) -> bool:
    return row.answer is not None or row.sighting.source is SizeSource.CALIPERS
