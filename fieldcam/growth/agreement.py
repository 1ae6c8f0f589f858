"""How well two ways to measure agree (Bland and Altman 1986)."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

ENOUGH = 20
"""Fruitlets measured both ways that allow a first honest statement."""
MIN_CASES = 10
"""Fewer cases than this have a mean of their own: nothing is stated of them but their number."""
NORMAL95 = 1.96
"""Standard deviations on either side of the mean that hold 95 %."""


@dataclass(frozen=True, slots=True)
class Agreement:
    """Differences, camera less calipers."""

    n: int
    bias_mm: float
    """Their mean."""
    sd_mm: float | None
    """Their standard deviation (n - 1); None for a single one."""

    @property
    def stated_bias_mm(self) -> float | None:
        """None where fewer than MIN_CASES were measured both ways."""
        return stated(self.bias_mm, self.n)

    @property
    def limits_mm(self) -> tuple[float, float] | None:
        """Between these lie 95 % of the differences, as far as they are normal.

        None where fewer than ENOUGH were measured both ways.
        """
        if self.sd_mm is None or self.n < ENOUGH:
            return None
        return self.bias_mm - NORMAL95 * self.sd_mm, self.bias_mm + NORMAL95 * self.sd_mm


def stated(figure: float | None, cases: int) -> float | None:
    """A mean, a share or a fit; None where it rests on fewer than MIN_CASES cases."""
    return None if cases < MIN_CASES else figure


def stated_share_pct(right: int, cases: int) -> float | None:
    """None likewise."""
    return stated(100.0 * right / max(cases, 1), cases)


def agreement(camera_mm: Sequence[float], calipers_mm: Sequence[float]) -> Agreement | None:
    """Of fruit that were measured both ways, in the same order; None where there are none."""
    if not len(camera_mm):
        return None
    differences = np.subtract(camera_mm, calipers_mm)
    sd_mm = float(differences.std(ddof=1)) if len(differences) > 1 else None
    return Agreement(len(differences), float(differences.mean()), sd_mm)
