"""The tracker, which is a pure function from a scan and the earlier lists to the scan's list.

It only proposes. Of a list that exists already, it fills in what an edit has left open, and keeps
the rest. Sizes are proposed again only if the scan has other results, and links only if the
earlier visits have. What a person has stated stays even then.

A scan is linked only to those before it whose outcome is known, so a failed or ambiguous scan is no
reference for the next. What a second visit learns about the first is stored with the second's list.
"""

import dataclasses
from collections.abc import Iterable, Sequence
from datetime import date

from msgspec.structs import replace

from fieldcam.tracking.baselines import apply_baseline
from fieldcam.tracking.fusion import fuse_views, is_usable
from fieldcam.tracking.guidance import build_guidance
from fieldcam.tracking.linking import Linker
from fieldcam.tracking.listing import list_fruitlets, select_known
from fieldcam.tracking.outcomes import review_list
from fieldcam.tracking.proposal import Proposal
from fieldcam.tracking.reconstruction import Reconstruction
from fieldcam.tracking.revision import drop_removed_additions, revise_members
from fieldcam.tracking.sheets import add_sheet
from fieldcam.tracking.tracks import Association, ScanInput, SizeRule
from fieldcam.types import DetectionRef, Presence
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, ScanOutcome
from fieldcam.types.stored_lists import UNTOUCHED, Revision, StoredList, compute_digest

CLEAR_MATCH_PROBABILITY = 0.999
"""A scan settles or revises a first visit if the two show one cluster with this probability."""


def track_fruitlets(
    scans: Sequence[ScanInput],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> dict[date, StoredList]:
    """Propose the list of each of a cluster's scans, for `listing.list_visits`.

    Args:
        scans: The cluster's scans in date order.
        method: How to match fruitlets. All but GEOMETRY are baselines that ignore the scans' rows.
        size_rule: How to combine a fruitlet's sizes in one visit; by default, the method's rule.
    """
    rule = size_rule or method.size_rule
    if method is not Association.GEOMETRY:
        return apply_baseline(scans, method, rule)
    return {scan.day: scan.stored for scan in complete_scans([], scans, rule)}


def complete_scans(
    earlier: Sequence[ScanInput], scans: Iterable[ScanInput], rule: SizeRule = SizeRule.MEAN
) -> list[ScanInput]:
    """Return some `earlier` scans that have their lists, and then later ones with theirs."""
    completed = list(earlier)
    for scan in scans:
        completed.append(dataclasses.replace(scan, stored=propose_list(scan, completed, rule)))
    return completed


def choose_list(
    scan: ScanInput, earlier: Sequence[ScanInput], lists: Iterable[StoredList]
) -> StoredList | None:
    """Return the first of a scan's former lists that keeps the most, if any has its results."""
    linked_to = _digest_visits(_list_known(earlier))
    fitting = (stored for stored in lists if _is_kept(stored, scan))
    return max(fitting, key=lambda stored: stored.linked_to == linked_to, default=None)


def propose_list(
    scan: ScanInput, earlier: Sequence[ScanInput], rule: SizeRule = SizeRule.MEAN
) -> StoredList:
    """Return a scan's complete list.

    Args:
        scan: The photos or the caliper sheet, with any list that the scan has had so far.
        earlier: The cluster's scans before it, each with its complete list.
        rule: How to combine a fruitlet's sizes.
    """
    known = _list_known(earlier)
    draft = scan.stored
    if not _is_kept(draft, scan):
        draft = draft.open_sizes() if scan.is_touched else UNTOUCHED
    linked_to = _digest_visits(known)
    if draft.review.ambiguity is Ambiguity.UNLIKE_LAST_VISIT or draft.linked_to != linked_to:
        draft = draft.open_links()
    scan = dataclasses.replace(scan, stored=draft if fuse_views(scan.views).poses else UNTOUCHED)

    unsettled = [] if known else _list_unsettled(earlier)
    was_bare = bool(earlier) and earlier[-1].stored.review.leaves_bare
    stored = _propose_with_revision(scan, known or unsettled[-1:], was_bare, rule)
    stored = stored or _propose_with_settling(scan, known, unsettled, was_bare, rule)

    unaided = draft.review.unaided if scan.is_touched else _count_photographed(stored)
    if unaided is None:
        alone = ScanInput(scan.day, tuple(view.unaided for view in scan.views))
        unaided = _count_photographed(_propose(alone, known, was_bare, rule)[0])
    return replace(
        stored,
        measured_on=_digest_results(scan),
        linked_to=linked_to,
        review=replace(stored.review, unaided=unaided if scan.source.is_camera else None),
    )


def _propose_with_revision(
    scan: ScanInput, firsts: Sequence[ScanInput], was_bare: bool, rule: SizeRule
) -> StoredList | None:
    """Return a second visit's list together with a better first one, if there is any."""
    if len(firsts) != 1:
        return None
    (first,) = firsts
    revision = scan.stored.revision
    is_new = scan.stored.measured_on is None and not scan.is_touched
    if is_new and not (first.is_touched or first.has_counted_fruit):
        revision = None
        draft = revise_members(first, scan)
    elif revision is not None and revision.day == first.day and revision.applies_to(first.stored):
        draft = drop_removed_additions(first.stored, revision.stored, scan.stored)
    else:
        return None
    if draft is not None:
        revised, _ = _propose(dataclasses.replace(first, stored=draft), [], False, rule)
        review = replace(revised.review, unaided=len(revised.rows))
        revision = Revision(first.day, replace(revised, review=review))
    if revision is None:
        return None
    first = dataclasses.replace(first, stored=revision.stored)
    joined, same_cluster = _propose(scan, [first], was_bare, rule)
    is_clear = same_cluster >= CLEAR_MATCH_PROBABILITY or not is_new
    if not (first.stored.is_known and joined.is_known and is_clear):
        return None
    return replace(joined, revision=revision)


def _propose_with_settling(
    scan: ScanInput,
    known: Sequence[ScanInput],
    open_visits: Sequence[ScanInput],
    was_bare: bool,
    rule: SizeRule,
) -> StoredList:
    """Return a scan's list, which continues an ambiguous first one that clearly has its fruit."""
    settled = [first for first in open_visits if first.day == scan.stored.review.settles]
    stored, _ = _propose(scan, known, was_bare, rule)
    for first in settled or (open_visits if stored.is_known else ()):
        joined, same_cluster = _propose(scan, [first], was_bare, rule)
        # If the first visit changed which fruit is listed today, it would be of a neighbor.
        is_same_fruit = _list_refs(joined) == _list_refs(stored)
        is_clear = is_same_fruit and same_cluster >= CLEAR_MATCH_PROBABILITY
        if joined.is_known and (settled or is_clear):
            return replace(joined, review=replace(joined.review, settles=first.day))
    return stored


def _propose(
    scan: ScanInput, earlier: Sequence[ScanInput], was_bare: bool, rule: SizeRule
) -> tuple[StoredList, float]:
    """Return a scan's list given some earlier ones, with `Linker.same_cluster`."""
    proposal = Proposal(scan, earlier)
    if Disagreement.EARLIER_CHANGED in scan.stored.review.disagreements:
        proposal.disagreements.add(Disagreement.EARLIER_CHANGED)  # Only a person settles it.
    reconstruction = Reconstruction()
    fits = True
    same_cluster = 0.0
    if fuse_views(scan.views).poses:
        linker = Linker(proposal, rule)
        linker.add_views()
        reconstruction, fits, same_cluster = linker.reconstruction, linker.fits, linker.same_cluster
    else:
        add_sheet(proposal)
    for track, row in proposal.rows.items():
        if scan.is_bare and not row.is_present:
            proposal.update(track, presence=Presence.FALLEN, fall_probability=1.0)
    review = review_list(proposal, reconstruction, fits, was_bare)
    rows = tuple(sorted(proposal.rows.values(), key=lambda row: row.number or 0))
    stored = replace(scan.stored, rows=rows, review=review, guidance=None, revision=None)
    if not review.used:
        return stored, same_cluster
    lists = {other.day: _as_known(other.stored) for other in earlier} | {scan.day: stored}
    listed = list_fruitlets(lists, scan.day)
    guidance = build_guidance(dataclasses.replace(scan, stored=stored), listed, reconstruction)
    return replace(stored, guidance=guidance), same_cluster


def _as_known(stored: StoredList) -> StoredList:
    return replace(stored, review=replace(stored.review, outcome=ScanOutcome.MEASURED))


def _list_known(earlier: Sequence[ScanInput]) -> list[ScanInput]:
    known = select_known({scan.day: scan.stored for scan in earlier})
    scans = (scan for scan in earlier if scan.day in known)
    return [
        scan
        if known[scan.day] is scan.stored
        else dataclasses.replace(scan, stored=known[scan.day])
        for scan in scans
    ]


def _list_unsettled(earlier: Sequence[ScanInput]) -> list[ScanInput]:
    return [scan for scan in earlier if scan.stored.review.may_be_settled]


def _is_kept(stored: StoredList, scan: ScanInput) -> bool:
    """Return whether a list has the sizes of a scan's results, and is more than provisional."""
    is_record = bool(stored.views) or stored.review.outcome is ScanOutcome.MEASURED
    return is_record and stored.measured_on == _digest_results(scan)


def _digest_results(scan: ScanInput) -> str:
    return compute_digest([(view.id, view.analysis) for view in scan.views if is_usable(view)])


def _digest_visits(known: Sequence[ScanInput]) -> str:
    return compute_digest([scan.stored.measured_on for scan in known])


def _list_refs(stored: StoredList) -> set[DetectionRef]:
    return {ref for row in stored.rows for ref in row.refs}


def _count_photographed(stored: StoredList) -> int:
    return sum(bool(row.detections) for row in stored.rows)
