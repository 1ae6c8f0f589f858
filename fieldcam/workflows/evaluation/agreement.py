"""Agreement between camera and caliper sizes (Bland and Altman 1986)."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

MIN_PAIRS_FOR_LIMITS = 20
"""The minimum number of paired sizes for limits of agreement."""
MIN_CASES = 10
"""No statistic other than the count is reported for fewer cases."""
NORMAL95 = 1.96
"""The z-score of a two-sided 95% interval."""


@dataclass(frozen=True, slots=True)
class Agreement:
    """Statistics of the differences, camera minus calipers."""

    n: int
    bias_mm: float
    """The mean difference."""
    sd_mm: float | None
    """The sample standard deviation, or None for a single pair."""

    @property
    def reportable_bias_mm(self) -> float | None:
        """The bias, or None with fewer than `MIN_CASES` pairs."""
        return if_reportable(self.bias_mm, self.n)

    @property
    def limits_mm(self) -> tuple[float, float] | None:
        """The 95% limits of agreement, or None with fewer than `MIN_PAIRS_FOR_LIMITS` pairs.

        They assume normally distributed differences.
        """
        if self.sd_mm is None or self.n < MIN_PAIRS_FOR_LIMITS:
            return None
        return self.bias_mm - NORMAL95 * self.sd_mm, self.bias_mm + NORMAL95 * self.sd_mm


def if_reportable(figure: float | None, cases: int) -> float | None:
    """Return a statistic, or None if it is based on fewer than `MIN_CASES` cases."""
    return None if cases < MIN_CASES else figure


def compute_agreement(camera_mm: Sequence[float], calipers_mm: Sequence[float]) -> Agreement | None:
    """Compute the mean and standard deviation of camera minus caliper sizes.

    The two sequences are paired by index. The result is None if they are empty.
    """
    if not len(camera_mm):
        return None
    differences = np.subtract(camera_mm, calipers_mm)
    sd_mm = float(differences.std(ddof=1)) if len(differences) > 1 else None
    return Agreement(len(differences), float(differences.mean()), sd_mm)
