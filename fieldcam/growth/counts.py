"""Counts by eye, which check the length of a camera's lists and correct it.

A counted cluster has as many fruitlets as were counted. The app also chooses clusters to count at
random. If their counts clearly differ from their lists, the ratio of the two scales the lists of
the clusters that nobody counted (a ratio estimator; Cochran 1977, chapter 6).
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.types import ClusterCount, Floats

MIN_CHECKED_CLUSTERS = 15
"""In simulated blocks, the ratio from ten clusters added more error than it removed."""
DIFFERENCE_SE = 2.0
"""Counts and lists differ if their sums are more than this many standard errors apart."""


@dataclass(frozen=True, slots=True)
class CountCheck:
    """The counts of the chosen clusters against their lists as they stood at the time."""

    clusters: int
    counted: int
    listed: int
    standard_error: float | None
    """That of `counted - listed`, or None if too few clusters were counted for a check."""

    @property
    def ratio(self) -> float | None:
        """The counted fruitlets per listed one, or None without a check."""
        return None if self.standard_error is None else self.counted / self.listed

    @property
    def is_applied(self) -> bool:
        """Whether the counts differ from the lists, so that `ratio` scales the other clusters."""
        if self.standard_error is None:
            return False
        return abs(self.counted - self.listed) > DIFFERENCE_SE * self.standard_error


@dataclass(frozen=True, slots=True)
class CountedTotal:
    """The number of fruitlets on the tree, by the counts and the other clusters' lists."""

    check: CountCheck
    clusters: int
    """The clusters that were counted, whether or not the app chose them."""
    counted: float
    """Their fruitlets."""
    uncounted: int
    """The listed fruitlets of the other clusters."""

    @property
    def fruitlets(self) -> float:
        """The fruitlets of all clusters."""
        ratio = self.check.ratio if self.check.is_applied else None
        return self.counted + self.uncounted * (1.0 if ratio is None else ratio)


class VisitCounts:
    """The counts and the lists of a block's C clusters on one visit."""

    def __init__(
        self, counts: Sequence[ClusterCount | None], listed: Floats, weights: Floats
    ) -> None:
        """Compare the counts with the lists.

        Args:
            counts: Each cluster's count, if it has one.
            listed: (C,) fruitlets on the tree by each list as it is now, with any repairs.
            weights: (C,) how much each cluster counts in the crop load.
        """
        is_counted = np.array([each is not None for each in counts])
        counted = np.array([0 if each is None else each.fruitlets for each in counts])
        self._counted = weights * counted
        self._uncounted = weights * listed * ~is_counted
        self._listed = weights * listed

        checks = {
            index: (each.fruitlets, each.listed)
            for index, each in enumerate(counts)
            if each is not None and each.is_chosen and each.listed is not None
        }
        self._checked = np.array(list(checks), np.intp)
        self._pairs = np.reshape(list(checks.values()), (-1, 2))
        check = _compare(self._pairs, int(np.count_nonzero(weights)))
        clusters = np.count_nonzero(weights * is_counted)
        self.total = CountedTotal(
            check, int(clusters), float(self._counted.sum()), round(self._uncounted.sum())
        )

    def compute_factors(self, samples: Floats) -> Floats:
        """Return the (R,) fruitlets on the tree per listed one, for (R, C) sampling weights.

        The ratio varies from sample to sample even if it is not applied. It then varies around 1.
        """
        check = self.total.check
        ratios = np.ones(len(samples))
        if check.ratio is not None:
            counted, listed = (samples[:, self._checked] @ self._pairs).T
            errors = counted / listed - check.ratio
            ratios = errors + (check.ratio if check.is_applied else 1.0)
        fruitlets = samples @ self._counted + ratios * (samples @ self._uncounted)
        return np.asarray(fruitlets / (samples @ self._listed))


def _compare(pairs: Floats, population: int) -> CountCheck:
    """Sum the (N, 2) counted and listed fruitlets of a sample from `population` clusters."""
    counted, listed = (int(each) for each in pairs.sum(axis=0))
    clusters = len(pairs)
    if clusters < MIN_CHECKED_CLUSTERS or not listed:
        return CountCheck(clusters, counted, listed, None)
    variance = float(np.var(pairs[:, 0] - pairs[:, 1], ddof=1))
    unsampled_fraction = max(1 - clusters / population, 0.0)
    return CountCheck(
        clusters, counted, listed, math.sqrt(variance * clusters * unsampled_fraction)
    )
