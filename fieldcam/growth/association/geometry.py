"""Association by what moves and grows: every way to lay one cluster on the other is weighed.

Guesses at the pose (none, one or two pairs of fruitlets; the camera's or the tag's turn as
a prior) each get their best one-to-one matches, in which a fruitlet may stay unmatched, and
then their best pose. The answer is not the best guess but the share of all guesses'
likelihood in which two fruitlets are one: a match with its confidence.
"""

import numpy as np
from scipy.optimize import linear_sum_assignment
from scipy.special import softmax

from fieldcam.growth.association.likelihood import MatchModel
from fieldcam.growth.association.points import F64, ClusterPoints
from fieldcam.growth.association.poses import UNMATCHED, Ints, Poses, generate_hypotheses

MAX_HYPOTHESES = 40
ROUNDS = 3
VARIED_ASSIGNMENTS = 4
"""The number of best assignments that are varied by swapping two matches or dropping one."""


def match_by_geometry(first: ClusterPoints, second: ClusterPoints, days: float) -> F64:
    """Return the (N, M) match confidences, from 0 to 1, for captures `days` apart."""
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
        """Return (H, N) assignments, with `UNMATCHED` entries, and their posterior weights."""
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
        odds = np.maximum(self._odds(poses), 0)
        either = np.minimum(odds.max(axis=2).sum(axis=1), odds.max(axis=1).sum(axis=1))
        return poses.select(np.argsort(poses.prior_cost() - either)[:MAX_HYPOTHESES])

    def _best_matches(self, poses: Poses) -> Ints:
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
        """Vary the best assignments by swapping two partners or dropping one."""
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
