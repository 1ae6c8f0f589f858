"""From pairs of pictures to whole fruitlets: one-to-one over all pictures at once.

Every pair of sightings in two compared pictures speaks for or against being one fruitlet.
Groups are joined, the best pair first, as long as the sum of what their members say of each
other is in favour; no picture shows two of a group.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise

import numpy as np

from fieldcam.growth.association.points import F64

FORBIDDEN_LOG_ODDS = -1e9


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
