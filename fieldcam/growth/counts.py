"""Counts by eye, which check a camera's lists. They do not move the estimate.

The app chooses clusters to count at random, and compares the counts with what the camera listed
unaided. If the two clearly differ, their ratio estimates the error of the lists that nobody counted
(a ratio estimator; Cochran 1977, chapter 6). A count does not say whether the missed or false
fruitlets would set, so the forecast treats that as an open question.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from fieldcam.types import ClusterCount

MIN_CHECKED_CLUSTERS = 15
"""In simulated blocks, the ratio from ten clusters added more error than it removed."""
DIFFERENCE_SE = 2.0
"""Counts and lists differ if their sums are more than this many standard errors apart."""


@dataclass(frozen=True, slots=True)
class ScannedCluster:
    """The numbers of fruitlets on the tree in one cluster that a camera scanned."""

    unaided: int
    """By the camera's list without that visit's corrections."""
    listed: int
    """By the list as it is now."""
    count: ClusterCount | None


@dataclass(frozen=True, slots=True)
class CountCheck:
    """The counts of the chosen clusters against what the camera listed unaided."""

    clusters: int
    counted: int
    listed: int
    standard_error: float | None = None
    """That of `counted - listed`, or None if too few clusters were counted for a check."""
    unrepaired: int = 0
    """The fruitlets that all lists still lack, if the counts differ. A surplus is negative."""
    unrepaired_se: float = 0.0
    """The standard error of that estimate."""

    @property
    def ratio(self) -> float | None:
        """The counted fruitlets per listed one, or None without a check."""
        return None if self.standard_error is None else self.counted / self.listed

    @property
    def is_different(self) -> bool:
        """Whether the counts differ from the unaided lists by more than chance."""
        if self.standard_error is None:
            return False
        return abs(self.counted - self.listed) > DIFFERENCE_SE * self.standard_error


def check_counts(clusters: Sequence[ScannedCluster]) -> CountCheck:
    """Compare a visit's counts with its lists, and estimate what remains to be repaired."""
    sample = [
        (cluster.count.fruitlets, cluster.unaided)
        for cluster in clusters
        if cluster.count is not None and cluster.count.is_chosen
    ]
    counted, listed = np.array(sample, int).reshape(-1, 2).T
    check = CountCheck(len(sample), int(counted.sum()), int(listed.sum()))
    if check.clusters < MIN_CHECKED_CLUSTERS or not check.listed:
        return check
    unsampled_fraction = 1 - len(sample) / len(clusters)
    standard_error = math.sqrt(np.var(counted - listed, ddof=1) * len(sample) * unsampled_fraction)
    check = replace(check, standard_error=standard_error)
    if not check.is_different:
        return check

    known = sum(cluster.count.fruitlets - cluster.listed for cluster in clusters if cluster.count)
    uncounted = [cluster for cluster in clusters if cluster.count is None]
    error_per_row = check.counted / check.listed - 1
    estimated = error_per_row * sum(cluster.unaided for cluster in uncounted)
    estimated -= sum(cluster.listed - cluster.unaided for cluster in uncounted)
    if estimated * error_per_row <= 0:  # More was repaired than the sample suggests.
        return replace(check, unrepaired=known)
    total_se = standard_error * sum(cluster.unaided for cluster in clusters) / check.listed
    return replace(check, unrepaired=round(known + estimated), unrepaired_se=total_se)
