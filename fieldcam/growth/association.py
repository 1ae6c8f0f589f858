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
from scipy.optimize import linear_sum_assignment
from scipy.spatial import cKDTree
from scipy.special import softmax

from fieldcam.growth.alignment import UNMATCHED, Ints, MatchModel, Poses, generate_hypotheses
from fieldcam.growth.tracks import (
    F64,
    Association,
    ClusterPoints,
    ClusterVisit,
    View,
    extract_points,
)
from fieldcam.types import FruitletRef, MatchAnnotation

MAX_HYPOTHESES = 40
ROUNDS = 3
VARIED_ASSIGNMENTS = 4
"""The number of best assignments that are varied by swapping two matches or dropping one."""
GATE_MM = 10.0
ICP_RADII_MM = (30.0, 3.0)
ICP_ITERATIONS = 2000
ICP_TOLERANCE = 1e-6
"""ICP has converged when the rotation (rad) and translation (mm) change by less than this."""
MIN_POINTS = 3
MAX_VISITS_APART = 2
"""Captures are compared only if they are at most this many visits apart."""
MAX_LOG_ODDS = 6.0
"""The cap on the log odds from any one pair of captures."""
MANUAL_LOG_ODDS = 100.0
"""The log odds of a manual match."""
ByPair = Mapping[tuple[int, int], F64]
"""An (N_i, N_j) matrix over the sightings of each pair of capture indices i < j."""
FORBIDDEN_LOG_ODDS = -1e9


def match_by_geometry(first: ClusterPoints, second: ClusterPoints, days: float) -> F64:
    """Return the (N, M) probabilities that fruitlets of two captures are the same one.

    They are based on 3D arrangement and size, for captures `days` apart.
    """
    certainty = np.zeros((len(first.seen), len(second.seen)))
    if not certainty.size:
        return certainty
    search = _AssignmentSearch(first, second, days, MatchModel())
    matches, weights = search.solve()
    for match, weight in zip(matches, weights, strict=True):
        known = np.flatnonzero(match != UNMATCHED)
        certainty[known, match[known]] += weight
    return certainty


class _AssignmentSearch:
    """A search over the plausible assignments between two captures' fruitlets."""

    def __init__(
        self, first: ClusterPoints, second: ClusterPoints, days: float, model: MatchModel
    ) -> None:
        self._a = first.centers_mm - first.centers_mm.mean(axis=0)
        self._b = second.centers_mm
        self._size_odds = model.size_log_odds(first, second, days)
        self._days, self._model = days, model
        self._hypotheses = generate_hypotheses(first, second, days, model)

    def solve(self) -> tuple[Ints, F64]:
        """Search for the likely matchings between two captures' fruitlets.

        Returns:
            An (H, N) array of each first-capture fruitlet's index in the second, or `UNMATCHED`,
            and the (H,) posterior weights of these matchings.
        """
        poses = self._select_promising(self._hypotheses)
        for _ in range(ROUNDS):
            matches = self._best_matches(poses)
            matches, chosen = np.unique(matches, axis=0, return_index=True)
            poses, log_likelihood = self._fit(poses.select(chosen), matches)
        best = np.argsort(-log_likelihood)[:VARIED_ASSIGNMENTS]
        variants = self._variants(matches, best)
        source = np.concatenate([np.full(len(v), k) for k, v in variants])
        more = np.concatenate([v for _, v in variants])
        _, likely = self._fit(poses.select(source), more)
        everything, chosen = np.unique(np.concatenate([matches, more]), axis=0, return_index=True)
        return everything, softmax(np.concatenate([log_likelihood, likely])[chosen])

    def _odds(self, poses: Poses) -> F64:
        """Return the (H, N, M) log odds of each match under each pose."""
        gaps = poses.transform(self._a)[:, :, None] - self._b[None, None]
        return self._model.position_log_odds(gaps, self._days) + self._size_odds

    def _select_promising(self, poses: Poses) -> Poses:
        """Keep the `MAX_HYPOTHESES` poses with the best quick match score and prior."""
        odds = np.maximum(self._odds(poses), 0)
        either = np.minimum(odds.max(axis=2).sum(axis=1), odds.max(axis=1).sum(axis=1))
        return poses.select(np.argsort(poses.prior_cost() - either)[:MAX_HYPOTHESES])

    def _best_matches(self, poses: Poses) -> Ints:
        """Return each pose's best one-to-one matching as (H, N) indices or `UNMATCHED`."""
        found = np.full((len(poses), len(self._a)), UNMATCHED, np.intp)
        for row, odds in zip(found, np.maximum(self._odds(poses), 0), strict=True):
            one, other = linear_sum_assignment(odds, maximize=True)
            row[one] = np.where(odds[one, other] > 0, other, UNMATCHED)
        return found

    def _fit(self, poses: Poses, matches: Ints) -> tuple[Poses, F64]:
        """Return the best pose for each assignment and its (H,) log likelihood."""
        matched = matches != UNMATCHED
        sd_mm = self._model.position_sd_mm(self._days)
        poses, log_width = poses.fit(self._a, self._b[matches], matched, sd_mm)
        odds = np.take_along_axis(self._odds(poses), matches[..., None].clip(0), axis=2)[..., 0]
        return poses, (odds * matched).sum(axis=1) - poses.prior_cost() + log_width

    @staticmethod
    def _variants(matches: Ints, best: Ints) -> list[tuple[int, Ints]]:
        """Return variations of the matchings indexed by `best`, as (index, variations) pairs.

        A variation swaps two fruitlets' partners or leaves one unmatched. The original is included.
        """
        found = []
        for k in best:
            assignment = matches[k]
            count = len(assignment)
            varied = [assignment.copy()]
            for i in range(count):
                alone = assignment.copy()
                alone[i] = UNMATCHED
                varied.append(alone)
                for j in range(i):
                    swapped = assignment.copy()
                    swapped[[i, j]] = assignment[[j, i]]
                    varied.append(swapped)
            found.append((int(k), np.array(varied)))
        return found


def match_by_paper(first: ClusterPoints, second: ClusterPoints) -> F64:
    """Match two captures' fruitlets by aligning point clouds, as in the original paper.

    Returns:
        An (N, M) array with 1 for a match and 0 otherwise.
    """
    certainty = np.zeros((len(first.seen), len(second.seen)))
    clouds = [[np.asarray(s.cloud_mm, np.float64) for s in p.seen] for p in (first, second)]
    if not all(len(cloud) for side in clouds for cloud in side) or not certainty.size:
        clouds = [[np.asarray([s.center_mm]) for s in p.seen] for p in (first, second)]
    if not certainty.size:
        return certainty
    source, target = (np.concatenate(side) for side in clouds)
    source_mean, target_mean = source.mean(axis=0), target.mean(axis=0)
    rotation, shift = _icp(source - source_mean, target - target_mean)
    moved = np.array([c.mean(axis=0) - source_mean for c in clouds[0]]) @ rotation.T + shift
    fixed = np.array([c.mean(axis=0) - target_mean for c in clouds[1]])
    distance = np.linalg.norm(moved[:, None] - fixed[None], axis=-1)
    for i, j in zip(*linear_sum_assignment(distance), strict=True):
        certainty[i, j] = float(distance[i, j] < GATE_MM)
    return certainty


def _icp(source: F64, target: F64) -> tuple[F64, F64]:
    """Align two point clouds by iterative closest point; return rotation and translation.

    The (3, 3) rotation and (3,) translation move `source` onto `target`.
    """
    tree = cKDTree(target)
    rotation, shift = np.eye(3), np.zeros(3)
    for reach_mm in ICP_RADII_MM:
        for _ in range(ICP_ITERATIONS):
            distance, nearest = tree.query(source @ rotation.T + shift)
            near = np.asarray(distance < reach_mm)
            if near.sum() < MIN_POINTS:
                break
            turned, step = fit_rigid_transform(source[near], target[np.asarray(nearest)[near]])
            change = max(np.abs(turned - rotation).max(), np.abs(step - shift).max())
            rotation, shift = turned, step
            if change < ICP_TOLERANCE:
                break
    return rotation, shift


def fit_rigid_transform(source: F64, target: F64) -> tuple[F64, F64]:
    """Fit a (3, 3) rotation and (3,) translation to paired (N, 3) points (Kabsch)."""
    source_mean, target_mean = source.mean(axis=0), target.mean(axis=0)
    u, _, vt = np.linalg.svd((source - source_mean).T @ (target - target_mean))
    sign = np.diag([1.0, 1.0, np.sign(np.linalg.det(vt.T @ u.T))])
    rotation = vt.T @ sign @ u.T
    return rotation, target_mean - rotation @ source_mean


def match_by_size_order(first: ClusterPoints, second: ClusterPoints) -> F64:
    """Return (N, M) match confidences by size rank. Unsized fruitlets stay unmatched."""
    certainty = np.zeros((len(first.seen), len(second.seen)))
    one, other = _largest_first(first), _largest_first(second)
    for i, j in zip(one, other, strict=False):
        certainty[i, j] = 1.0
    return certainty


def _largest_first(points: ClusterPoints) -> list[int]:
    """Return the indices of the sized fruitlets in order of decreasing diameter."""
    sizes = points.diameters_mm
    known = np.flatnonzero(np.isfinite(sizes))
    return [int(i) for i in known[np.argsort(-sizes[known], kind="stable")]]


@dataclass(frozen=True, slots=True, eq=False)
class PreparedView:
    """One capture of a cluster, prepared for matching."""

    visit: int
    """The index of its visit."""
    day: date
    view: View
    points: ClusterPoints


def prepare_views(visits: Sequence[ClusterVisit]) -> list[PreparedView]:
    """List all captures in visit order, each with its visit and 3D fruitlet positions."""
    return [
        PreparedView(k, visit.day, view, extract_points(view))
        for k, visit in enumerate(visits)
        for view in visit.views
    ]


def compare_views(captures: Sequence[PreparedView], method: Association) -> ByPair:
    """Return, by pair of capture indices, the confidences that their fruitlets match.

    Each value is an (N, M) array from 0 to 1. `method` also decides which captures are compared.
    """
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
    """Return the (N, M) confidences that fruitlets of two captures match, by `method`."""
    match method:
        case Association.GEOMETRY:
            days = float((second.day - first.day).days)
            return match_by_geometry(first.points, second.points, days)
        case Association.PAPER:
            return match_by_paper(first.points, second.points)
        case Association.SIZE_ORDER:
            return match_by_size_order(first.points, second.points)


def _nearby_pairs(captures: Sequence[PreparedView]) -> Iterator[tuple[int, int]]:
    """Yield the index pairs of captures that are at most `MAX_VISITS_APART` visits apart."""
    for i, j in combinations(range(len(captures)), 2):
        if captures[j].visit - captures[i].visit <= MAX_VISITS_APART:
            yield i, j


def _chained_pairs(captures: Sequence[PreparedView]) -> Iterator[tuple[int, int]]:
    """Yield the index pairs of captures to compare in the original paper's scheme.

    Each capture is paired with the one of its visit that shows the most fruitlets. Those are in
    turn paired from visit to visit.
    """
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
    """Convert probabilities to log odds, clipped to plus or minus `MAX_LOG_ODDS`."""
    with np.errstate(divide="ignore"):
        odds = np.log(certainty) - np.log1p(-certainty.clip(max=1.0))
    return np.asarray(odds.clip(-MAX_LOG_ODDS, MAX_LOG_ODDS))


def _apply_annotation(
    odds: dict[tuple[int, int], F64],
    captures: Sequence[PreparedView],
    locations: Mapping[FruitletRef, tuple[int, int]],
    annotation: MatchAnnotation,
) -> None:
    """Override `odds` in place with one of the operator's manual match decisions.

    Nothing changes if its capture is no longer being compared. `locations` maps each detection to
    its capture index and row.
    """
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


def group_sightings(counts: Sequence[int], odds: Mapping[tuple[int, int], F64]) -> list[list[int]]:
    """Group sightings into fruitlets, numbering them consecutively across captures.

    `counts` holds the number of sightings per capture. `odds` maps capture indices (i, j), with i <
    j, to the (N_i, N_j) log odds that two sightings are one fruitlet.
    """
    affinity = _build_affinity(counts, odds)
    groups = [[k] for k in range(len(affinity))]
    between = affinity.copy()
    while len(groups) > 1:
        one, other = sorted(divmod(int(np.argmax(between)), len(groups)))
        if between[one, other] <= 0:
            break
        groups[one] += groups.pop(other)
        between[one] += between[other]
        between[:, one] += between[:, other]
        between = np.delete(np.delete(between, other, axis=0), other, axis=1)
        between[one, one] = FORBIDDEN_LOG_ODDS
    return _refine_groups(groups, affinity)


def _build_affinity(counts: Sequence[int], odds: Mapping[tuple[int, int], F64]) -> F64:
    """Return the (S, S) log odds of all sightings, with 0 for pairs that were not compared."""
    start = np.concatenate([[0], np.cumsum(counts)]).astype(int)
    affinity = np.zeros((start[-1], start[-1]))
    for (i, j), found in odds.items():
        affinity[start[i] : start[i + 1], start[j] : start[j + 1]] = found
        affinity[start[j] : start[j + 1], start[i] : start[i + 1]] = found.T
    for one, other in pairwise(start):
        affinity[one:other, one:other] = FORBIDDEN_LOG_ODDS
    return affinity


def _refine_groups(groups: list[list[int]], affinity: F64) -> list[list[int]]:
    """Move single sightings to better-supported groups until none moves."""
    count = len(affinity)
    member = np.empty(count, np.intp)
    for k, group in enumerate(groups):
        member[group] = k
    for _ in range(count):
        before = member.copy()
        for sighting in range(count):
            support = np.zeros(int(member.max()) + 2)
            others = np.arange(count) != sighting
            np.add.at(support, member[others], affinity[sighting, others])
            best = int(np.argmax(support))
            if support[best] > support[member[sighting]] + 1e-9:
                member[sighting] = best
        if np.array_equal(before, member):
            break
    return [[int(k) for k in np.flatnonzero(member == g)] for g in np.unique(member)]
