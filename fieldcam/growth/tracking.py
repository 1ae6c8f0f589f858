"""Tracking of a cluster's fruitlets across visits (paper, "Growth Rate Tracking")."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import accumulate

import numpy as np

from fieldcam.growth.association import (
    ByPair,
    PreparedView,
    compare_views,
    compute_log_odds,
    group_sightings,
    prepare_views,
)
from fieldcam.growth.missing import (
    FallProbabilities,
    PointIndices,
    classify_absences,
    estimate_fall_probabilities,
)
from fieldcam.growth.tracks import (
    Association,
    ClusterVisit,
    SeenFruitlet,
    SizeRule,
    Track,
    TrackedVisit,
    combine_views,
)
from fieldcam.types import MatchAnnotation, Presence, Sighting


def track_fruitlets(
    visits: Sequence[ClusterVisit],
    method: Association = Association.GEOMETRY,
    annotations: Sequence[MatchAnnotation] = (),
    size_rule: SizeRule | None = None,
) -> tuple[Track, ...]:
    """Track each fruitlet of a cluster from its first appearance through all later visits.

    `visits` must be in date order. `size_rule` defaults to that of the method.
    """
    captures = prepare_views(visits)
    certainties = compare_views(captures, method)
    fruitlets = _group_fruitlets(captures, compute_log_odds(captures, certainties, annotations))
    if method is Association.GEOMETRY:
        chances = estimate_fall_probabilities(visits, captures, fruitlets)
    else:
        chances = _zero_fall_probabilities(visits, captures, fruitlets)
    fates = classify_absences(visits, captures, fruitlets, chances)
    rule = size_rule or method.size_rule
    return tuple(
        _build_track(number, visits, captures, indices, fate, certainties, annotations, rule)
        for number, (indices, fate) in enumerate(zip(fruitlets, fates, strict=True), start=1)
    )


def _group_fruitlets(captures: Sequence[PreparedView], odds: ByPair) -> list[PointIndices]:
    """Group detections into fruitlets, ordered by first appearance and decreasing size.

    Each fruitlet maps the index of every capture that shows it to its index in that capture.
    """
    counts = [len(p.points.seen) for p in captures]
    start = [0, *accumulate(counts)]
    found: list[PointIndices] = []
    for group in group_sightings(counts, odds):
        members = np.searchsorted(start, group, side="right") - 1
        found.append({int(k): n - start[k] for k, n in zip(members, group, strict=True)})
    return sorted(found, key=lambda indices: _appearance_key(captures, indices))


def _appearance_key(captures: Sequence[PreparedView], indices: PointIndices) -> tuple[float, ...]:
    """Return a key that sorts fruitlets by the first capture, then by decreasing size.

    Fruitlets that the operator added come last in their capture, in the order of adding, so that
    neither they nor a second view change the numbers on the screen.
    """
    first = min(indices)
    seen = captures[first].points.seen[indices[first]]
    return first, seen.ref.fruitlet if seen.is_manual else -(seen.diameter_mm or 0.0)


def _zero_fall_probabilities(
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    fruitlets: Sequence[PointIndices],
) -> FallProbabilities:
    """Return zero fall probabilities, because the other methods cannot estimate them."""
    found = []
    for indices in fruitlets:
        seen_on = {captures[k].visit for k in indices}
        later = range(min(seen_on), len(visits))
        found.append({k: 0.0 for k in later if k not in seen_on})
    return found


def _build_track(
    number: int,
    visits: Sequence[ClusterVisit],
    captures: Sequence[PreparedView],
    indices: PointIndices,
    fate: dict[int, Presence],
    certainties: ByPair,
    annotations: Sequence[MatchAnnotation],
    size_rule: SizeRule,
) -> Track:
    """Build one fruitlet's track, with its size, presence and match confidence per visit.

    `indices` maps capture indices to the fruitlet's index in each. `fate` gives its presence on the
    visits that missed it.
    """
    annotated = {
        ref
        for annotation in annotations
        for ref in (annotation.one, annotation.other)
        if ref is not None
    }
    tracked = {}
    for k, visit in enumerate(visits):
        here = {p: n for p, n in indices.items() if captures[p].visit == k}
        seen = [captures[p].points.seen[n] for p, n in here.items()]
        if seen:
            refs = tuple(s.ref for s in seen)
            fallen = any(
                captures[p].view.fallen & {s.ref.fruitlet} for p, s in zip(here, seen, strict=True)
            )
            by_hand = bool(annotated & set(refs))
            confidence = 1.0 if by_hand else _mean_confidence(here, indices, certainties)
            sighting = _make_sighting(seen, fallen, confidence, size_rule)
            tracked[visit.day] = TrackedVisit(sighting, refs, by_hand)
        elif k in fate:
            tracked[visit.day] = TrackedVisit(Sighting(fate[k]), ())
    return Track(number, tracked)


def _make_sighting(
    seen: Sequence[SeenFruitlet], fallen: bool, confidence: float, size_rule: SizeRule
) -> Sighting:
    """Combine a fruitlet's detections on one visit, or record it as fallen without a size.

    `size_rule` picks the detection whose size is used, and `confidence` is that of the match with
    earlier visits.
    """
    if fallen:
        return Sighting(Presence.FALLEN, None, confidence)
    return replace(combine_views(seen, size_rule), confidence=confidence)


def _mean_confidence(here: PointIndices, indices: PointIndices, certainties: ByPair) -> float:
    """Return a fruitlet's mean match confidence between one visit and earlier captures.

    `here` and `indices` map capture indices to the fruitlet's index, for this visit and for all
    visits. The result is 1 if there are no earlier captures.
    """
    found = [
        float(certainties[other, p][indices[other], n])
        for p, n in here.items()
        for other in indices
        if other not in here and (other, p) in certainties
    ]
    return float(np.mean(found)) if found else 1.0
