"""The one rule for whether a scan is measured, bare or unknown, with the doubts about its list.

The route, the tables and the forecast all follow it. An unknown scan stays to do, is left out of
the forecast, and is no reference for later scans.
"""

from statistics import fmean

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.proposal import Proposal
from fieldcam.tracking.reconstruction import Reconstruction
from fieldcam.tracking.tracks import ScanInput
from fieldcam.types import Answer, Presence, SizeSource
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, ScanOutcome
from fieldcam.types.stored_lists import Review

INLIERS_PER_OUTLIER = 4
"""This many views that agree outweigh one that shows the tag beside other fruit."""


def review_list(
    proposal: Proposal, reconstruction: Reconstruction, fits: bool, was_bare: bool
) -> Review:
    """Judge a proposal whose rows are filled in, and mark those that an earlier list ruled out.

    Args:
        proposal: The scan with its rows.
        reconstruction: The views that could be fused.
        fits: Whether they fit the earlier visits.
        was_bare: Whether the earlier scans have left the cluster bare.
    """
    scan = proposal.scan
    _check_gain(proposal, was_bare)
    is_mixed = _has_mixed_views(scan, reconstruction)
    ambiguity = _find_ambiguity(proposal, fits, was_bare, is_mixed)
    outcome = _decide_outcome(proposal, reconstruction, ambiguity, was_bare)
    is_open_first_visit = ambiguity is Ambiguity.WHICH_CLUSTER and not (
        proposal.earlier or is_mixed
    )
    if_settled = _decide_outcome(proposal, reconstruction, None, was_bare)
    used = tuple(view.id for view in reconstruction.poses)
    disagreements = {*proposal.disagreements, scan.disagreement}
    return Review(
        outcome,
        ambiguity,
        tuple(kind for kind in Disagreement if kind in disagreements),
        scan.source,
        used,
        is_partial=bool(used) and scan.interrupted_views.issuperset(used),
        is_complete=scan.is_complete,
        leaves_bare=outcome.leaves_bare(was_bare, scan.has_counted_fruit),
        may_be_settled=is_open_first_visit and if_settled is ScanOutcome.MEASURED,
        tag=reconstruction.tag,
    )


def _decide_outcome(
    proposal: Proposal, reconstruction: Reconstruction, ambiguity: Ambiguity | None, was_bare: bool
) -> ScanOutcome:
    scan = proposal.scan
    rows = []
    had_fruit = False
    for track, row in proposal.rows.items():
        if track.last is None or track.last.presence is not Presence.FALLEN or row.is_present:
            rows.append(row)
            had_fruit |= track.last is not None
    conclusive_views = {view.id for view in reconstruction.poses} - scan.interrupted_views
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
    if scan.is_sheet or scan.stored.confirmation is not None:
        return ScanOutcome.MEASURED
    if any(ref.view in conclusive_views for row in rows for ref in row.refs):
        return ScanOutcome.MEASURED
    # Without a photo or an earlier visit, nothing says that these rows are the whole cluster.
    are_stated = all(row.answer or row.source is SizeSource.CALIPERS for row in rows)
    if (had_fruit or conclusive_views) and are_stated:
        return ScanOutcome.MEASURED
    return ScanOutcome.UNKNOWN


def _has_mixed_views(scan: ScanInput, reconstruction: Reconstruction) -> bool:
    """Return whether too many of a scan's views show its tag beside other fruit."""
    outlier_views = reconstruction.outlier_views + scan.contradicting_views
    return outlier_views * INLIERS_PER_OUTLIER > len(reconstruction.poses)


def _lifts_bare(scan: ScanInput) -> bool:
    """Return whether a person has measured, counted or accepted fruit in a scan."""
    has_size = any(entry.diameter_mm for entry in scan.entries)
    return has_size or scan.has_counted_fruit or scan.stored.accepts_gain


def _find_ambiguity(
    proposal: Proposal, fits: bool, was_bare: bool, is_mixed: bool
) -> Ambiguity | None:
    """Return why a scan may be of the wrong cluster, if it may."""
    scan = proposal.scan
    is_confirmed = scan.stored.confirmation is not None
    memberships = [row.membership for row in proposal.rows.values() if row.detections]
    if scan.stored.is_other_cluster:
        return Ambiguity.OTHER_CLUSTER
    is_bare = was_bare or scan.is_called_bare
    if is_bare and memberships and not (is_confirmed or _lifts_bare(scan)):
        return Ambiguity.AFTER_BARE
    if not (fits or was_bare):  # No fruit can fit a bare cluster.
        return Ambiguity.UNLIKE_LAST_VISIT
    if is_confirmed:
        return None
    if memberships and fmean(memberships) < MIN_MATCH_CONFIDENCE:
        return Ambiguity.WHICH_CLUSTER
    return Ambiguity.MIXED_VIEWS if is_mixed else None


def _check_gain(proposal: Proposal, was_bare: bool) -> None:
    """Report fruit that an earlier list had ruled out, because none can appear.

    A complete list rules out all that it lacks, and any list rules out its removed fruit.
    """
    scan = proposal.scan
    removed = {row.number for row in scan.stored.removed if row.pixels}
    gain = 0
    for track, row in proposal.rows.items():
        is_accepted = _lifts_bare(scan) if was_bare else row.is_accepted
        was_hidden = track.last is not None and track.last.is_present and not track.last.detections
        if row.is_present and (is_accepted or row.entry_number):
            proposal.update(track, is_ruled_out=False)
        elif row.is_present and (row.is_ruled_out or was_bare):
            proposal.update(track, is_gained=True)
            gain += 1
        elif was_hidden and not row.is_present:
            gain -= 1  # It may have moved too far to be recognized.
        if scan.is_complete or track.number in removed:
            proposal.update(track, is_ruled_out=not row.is_present)
    if gain > 0:
        proposal.disagreements.add(Disagreement.GAINED_FRUIT)
