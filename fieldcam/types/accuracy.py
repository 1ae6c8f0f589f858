"""The outcome of checking a camera's accuracy on balls of known diameter."""

from dataclasses import dataclass
from enum import StrEnum

TOLERANCE_PCT = 2.0
MIN_MEASUREMENTS = 10


class AccuracyOutcome(StrEnum):
    """Where the bias's confidence interval lies relative to `TOLERANCE_PCT`."""

    PASS = "pass"
    FAIL = "fail"
    INCONCLUSIVE = "inconclusive"


@dataclass(frozen=True, slots=True)
class BallSize:
    """One ball as measured in one photo."""

    photo: str
    diameter_mm: float
    range_mm: float


@dataclass(frozen=True, slots=True)
class Estimate:
    """A value with its 95% confidence interval, which is None if the data cannot give one."""

    value: float
    interval95: tuple[float, float] | None


@dataclass(frozen=True, slots=True)
class AccuracyResult:
    """The errors of measured balls, in percent of their true diameter. Unknown values are None."""

    true_diameter_mm: float
    balls: tuple[BallSize, ...]
    excluded: tuple[BallSize, ...]
    """Round objects whose size is so different that they cannot be the same balls."""
    bias_pct: Estimate | None
    sd_pct: float | None
    trend_pct_per_100mm: Estimate | None
    """The change of the error with the distance from the camera."""

    @property
    def outcome(self) -> AccuracyOutcome:
        """Pass if the bias is certainly within the tolerance, and fail if it certainly is not."""
        interval = None if self.bias_pct is None else self.bias_pct.interval95
        if interval is None or len(self.balls) < MIN_MEASUREMENTS:
            return AccuracyOutcome.INCONCLUSIVE
        low, high = interval
        if low >= -TOLERANCE_PCT and high <= TOLERANCE_PCT:
            return AccuracyOutcome.PASS
        is_outside = low > TOLERANCE_PCT or high < -TOLERANCE_PCT
        return AccuracyOutcome.FAIL if is_outside else AccuracyOutcome.INCONCLUSIVE

    def compute_error_pct(self, ball: BallSize) -> float:
        """Return how much too large a ball was measured."""
        return 100 * (ball.diameter_mm / self.true_diameter_mm - 1)
