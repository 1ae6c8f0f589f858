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
from fieldcam.growth.association.points import F64, Points, points_of
from fieldcam.growth.association.size_order import match_by_size_order
from fieldcam.growth.places import Association, ClusterVisit, View
from fieldcam.values import MatchWord, Place

VISITS_APART = 2
"""Captures are compared only if they are at most this many visits apart."""
STRONGEST = 6.0
"""The cap on the log odds from any one pair of captures."""
SAID = 100.0
"""The log odds of a manual match."""
ByPair = Mapping[tuple[int, int], F64]
"""An (N_i, N_j) matrix over the sightings of each pair of capture indices i < j."""


@dataclass(frozen=True, slots=True, eq=False)
class Picture:
    """One capture of a cluster, prepared for matching."""

    visit: int
    """The index of its visit."""
    day: date
    view: View
    points: Points


def pictures_of(visits: Sequence[ClusterVisit]) -> list[Picture]:
    """Return all captures in visit order."""
    return [
        Picture(k, visit.day, view, points_of(view))
        for k, visit in enumerate(visits)
        for view in visit.views
    ]


def compare(pictures: Sequence[Picture], method: Association) -> ByPair:
    """Return the confidence, from 0 to 1, that each pair of sightings is one fruitlet."""
    pairs = _near_pairs(pictures) if method is Association.GEOMETRY else _chain(pictures)
    return {(i, j): _certainty(pictures[i], pictures[j], method) for i, j in pairs}


def log_odds(
    pictures: Sequence[Picture], certainties: ByPair, words: Sequence[MatchWord]
) -> ByPair:
    """Convert confidences to log odds, overridden by the operator's manual matches."""
    odds = {pair: _bounded(certainty) for pair, certainty in certainties.items()}
    where = {
        seen.place: (k, n) for k, p in enumerate(pictures) for n, seen in enumerate(p.points.seen)
    }
    for word in words:
        _say(odds, pictures, where, word)
    return odds


def _certainty(first: Picture, second: Picture, method: Association) -> F64:
    match method:
        case Association.GEOMETRY:
            days = float((second.day - first.day).days)
            return match_by_geometry(first.points, second.points, days)
        case Association.PAPER:
            return match_by_paper(first.points, second.points)
        case Association.SIZE_ORDER:
            return match_by_size_order(first.points, second.points)


def _near_pairs(pictures: Sequence[Picture]) -> Iterator[tuple[int, int]]:
    for i, j in combinations(range(len(pictures)), 2):
        if pictures[j].visit - pictures[i].visit <= VISITS_APART:
            yield i, j


def _chain(pictures: Sequence[Picture]) -> Iterator[tuple[int, int]]:
    """Pair each visit's captures with its fullest one, then chain those, as in the paper."""
    fullest: dict[int, int] = {}
    for k, picture in enumerate(pictures):
        best = fullest.setdefault(picture.visit, k)
        if len(picture.points.seen) > len(pictures[best].points.seen):
            fullest[picture.visit] = k
    for k, picture in enumerate(pictures):
        if k != fullest[picture.visit]:
            yield min(k, fullest[picture.visit]), max(k, fullest[picture.visit])
    order = list(fullest.values())
    yield from pairwise(order)


def _bounded(certainty: F64) -> F64:
    with np.errstate(divide="ignore"):
        odds = np.log(certainty) - np.log1p(-certainty.clip(max=1.0))
    return np.asarray(odds.clip(-STRONGEST, STRONGEST))


def _say(
    odds: dict[tuple[int, int], F64],
    pictures: Sequence[Picture],
    where: Mapping[Place, tuple[int, int]],
    word: MatchWord,
) -> None:
    """Apply a manual match, unless its capture is no longer being compared."""
    if word.one not in where:
        return
    picture, row = where[word.one]
    if word.other is None:
        others = [k for k, p in enumerate(pictures) if p.view.id == word.not_in]
    else:
        others = [where[word.other][0]] if word.other in where else []
    for other in others:
        pair = min(picture, other), max(picture, other)
        sizes = tuple(len(pictures[k].points.seen) for k in pair)
        said = odds.setdefault(pair, np.zeros(sizes))
        turned = said if pair[0] == picture else said.T
        turned[row] = -SAID
        if word.other is not None:
            turned[:, where[word.other][1]] = -SAID
            turned[row, where[word.other][1]] = SAID
