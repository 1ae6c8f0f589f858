"""Matching of fruitlets between captures (paper, "Growth Rate Tracking").

The default method is geometric. It generates pose hypotheses from zero, one or two fruitlet pairs,
with the camera's or the tag's rotation as a prior. Each hypothesis gets its best one-to-one
assignment, which may leave fruitlets unmatched, and then its best pose. A match's confidence is its
fraction of the total likelihood of all hypotheses.

The paper's method, as its authors later reimplemented it, centers the clouds, downsamples them to 1
mm and runs point-to-point ICP from the identity (30 mm, then 3 mm). It then applies the Hungarian
algorithm and discards matches of 10 mm or more. The third method matches by size rank alone.

Pairwise matches are combined into fruitlets by greedy merging, best pair first, while the summed
log odds are positive. No group may contain two sightings from one capture.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import combinations, pairwise

import numpy as np

from fieldcam.growth.association.geometry import match_by_geometry
from fieldcam.growth.association.paper import match_by_paper
from fieldcam.growth.association.points import F64, ClusterPoints, extract_points
from fieldcam.growth.association.size_order import match_by_size_order
from fieldcam.growth.places import Association, ClusterVisit, View
from fieldcam.values import FruitletRef, MatchAnnotation

MAX_VISITS_APART = 2
"""Captures are compared only if they are at most this many visits apart."""
MAX_LOG_ODDS = 6.0
"""The cap on the log odds from any one pair of captures."""
MANUAL_LOG_ODDS = 100.0
"""The log odds of a manual match."""
ByPair = Mapping[tuple[int, int], F64]
"""An (N_i, N_j) matrix over the sightings of each pair of capture indices i < j."""


@dataclass(frozen=True, slots=True, eq=False)
class PreparedView:
    """One capture of a cluster, prepared for matching."""

    visit: int
    """The index of its visit."""
    day: date
    view: View
    points: ClusterPoints


def prepare_views(visits: Sequence[ClusterVisit]) -> list[PreparedView]:
    """Return all captures in visit order."""
    return [
        PreparedView(k, visit.day, view, extract_points(view))
        for k, visit in enumerate(visits)
        for view in visit.views
    ]


def compare_views(captures: Sequence[PreparedView], method: Association) -> ByPair:
    """Return the confidence, from 0 to 1, that each pair of sightings is one fruitlet."""
    pairs = _nearby_pairs(captures) if method is Association.GEOMETRY else _chained_pairs(captures)
    return {(i, j): _match_views(captures[i], captures[j], method) for i, j in pairs}


def compute_log_odds(
    captures: Sequence[PreparedView], certainties: ByPair, annotations: Sequence[MatchAnnotation]
) -> ByPair:
    """Convert confidences to log odds, overridden by the operator's manual matches."""
    odds = {pair: _to_bounded_log_odds(certainty) for pair, certainty in certainties.items()}
    locations = {
        seen.ref: (k, n) for k, p in enumerate(captures) for n, seen in enumerate(p.points.seen)
    }
    for annotation in annotations:
        _apply_annotation(odds, captures, locations, annotation)
    return odds


def _match_views(first: PreparedView, second: PreparedView, method: Association) -> F64:
    match method:
        case Association.GEOMETRY:
            days = float((second.day - first.day).days)
            return match_by_geometry(first.points, second.points, days)
        case Association.PAPER:
            return match_by_paper(first.points, second.points)
        case Association.SIZE_ORDER:
            return match_by_size_order(first.points, second.points)


def _nearby_pairs(captures: Sequence[PreparedView]) -> Iterator[tuple[int, int]]:
    for i, j in combinations(range(len(captures)), 2):
        if captures[j].visit - captures[i].visit <= MAX_VISITS_APART:
            yield i, j


def _chained_pairs(captures: Sequence[PreparedView]) -> Iterator[tuple[int, int]]:
    """Pair each visit's captures with its fullest one, then chain those, as in the paper."""
    fullest: dict[int, int] = {}
    for k, capture in enumerate(captures):
        best = fullest.setdefault(capture.visit, k)
        if len(capture.points.seen) > len(captures[best].points.seen):
            fullest[capture.visit] = k
    for k, capture in enumerate(captures):
        if k != fullest[capture.visit]:
            yield min(k, fullest[capture.visit]), max(k, fullest[capture.visit])
    order = list(fullest.values())
    yield from pairwise(order)


def _to_bounded_log_odds(certainty: F64) -> F64:
    with np.errstate(divide="ignore"):
        odds = np.log(certainty) - np.log1p(-certainty.clip(max=1.0))
    return np.asarray(odds.clip(-MAX_LOG_ODDS, MAX_LOG_ODDS))


def _apply_annotation(
    odds: dict[tuple[int, int], F64],
    captures: Sequence[PreparedView],
    locations: Mapping[FruitletRef, tuple[int, int]],
    annotation: MatchAnnotation,
) -> None:
    """Apply a manual match, unless its capture is no longer being compared."""
    if annotation.one not in locations:
        return
    capture, row = locations[annotation.one]
    if annotation.other is None:
        others = [k for k, p in enumerate(captures) if p.view.id == annotation.not_in]
    else:
        others = [locations[annotation.other][0]] if annotation.other in locations else []
    for other in others:
        pair = min(capture, other), max(capture, other)
        sizes = tuple(len(captures[k].points.seen) for k in pair)
        matrix = odds.setdefault(pair, np.zeros(sizes))
        oriented = matrix if pair[0] == capture else matrix.T
        oriented[row] = -MANUAL_LOG_ODDS
        if annotation.other is not None:
            oriented[:, locations[annotation.other][1]] = -MANUAL_LOG_ODDS
            oriented[row, locations[annotation.other][1]] = MANUAL_LOG_ODDS
