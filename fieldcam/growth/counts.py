"""How many fruitlets a camera's lists may lack, by the counts at the tree.

The app chooses clusters to count at random, and compares the counts with what the camera listed
unaided. Their ratio estimates the error of the lists that nobody counted (Cochran 1977, chapter 6).
It is computed twice, each time with a few imaginary rows from one of the worst plausible cameras
(Walley 1996). Those decide alone until somebody counts, and lose weight with each count.

Counts do not move the estimate, because they don't say whether the missed or false fruitlets would
set. The forecast treats that as an open question.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from fieldcam.types import ClusterCount

MAX_MISSED = 0.3
"""The fraction of the fruitlets that a camera may miss. On unseen real frames, ours missed 24%."""
MAX_FALSE = 0.05
"""The fraction of the rows that may be false: 4% on rendered loops, and 5% on real frames."""
PRIOR_ROWS = 10
"""The worst plausible cameras weigh as much as this many counted rows."""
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
    standard_error: float | None
    """That of `counted - listed`, or None without a count."""
    is_different: bool
    """Whether the counts differ from the unaided lists by more than chance."""
    unrepaired: int
    """The fruitlets that all lists still lack, if the counts differ. A surplus is negative."""
    unrepaired_limits: tuple[float, float]
    """The fruitlets that they lack with the most false rows, and with the most misses."""
    unrepaired_se: float
    """The standard error of each limit."""

    @property
    def ratio(self) -> float | None:
        """The counted fruitlets per listed one, or None if there is none."""
        return self.counted / self.listed if self.listed else None


def check_counts(clusters: Sequence[ScannedCluster]) -> CountCheck:
    """Compare a visit's counts with its lists, and estimate what remains to be repaired."""
    sample = [
        (cluster.count.fruitlets, cluster.unaided)
        for cluster in clusters
        if cluster.count is not None and cluster.count.is_chosen
    ]
    counted = sum(count for count, _ in sample)
    listed = sum(rows for _, rows in sample)
    # These are not centered, so that a single count, or equal differences, leave some doubt.
    standard_error = math.hypot(*(count - rows for count, rows in sample))
    is_different = abs(counted - listed) > DIFFERENCE_SE * standard_error

    known = sum(cluster.count.fruitlets - cluster.listed for cluster in clusters if cluster.count)
    uncounted = [cluster for cluster in clusters if cluster.count is None]
    uncounted_rows = sum(cluster.unaided for cluster in uncounted)
    added = sum(cluster.listed - cluster.unaided for cluster in uncounted)

    def estimate_lack(ratio: float) -> float:
        error = (ratio - 1) * uncounted_rows
        # Repairs can use up an error, but they are no error themselves.
        return known + min(max(error - added, min(error, 0)), max(error, 0))

    low, high = (
        estimate_lack((counted + PRIOR_ROWS * worst) / (listed + PRIOR_ROWS))
        for worst in (1 - MAX_FALSE, 1 / (1 - MAX_MISSED))
    )
    extrapolation = uncounted_rows / (listed + PRIOR_ROWS)
    return CountCheck(
        clusters=len(sample),
        counted=counted,
        listed=listed,
        standard_error=standard_error if sample else None,
        is_different=is_different,
        unrepaired=round(estimate_lack(counted / max(listed, 1))) if is_different else 0,
        unrepaired_limits=(low, high),
        unrepaired_se=standard_error * math.sqrt(extrapolation * (1 + extrapolation)),
    )
