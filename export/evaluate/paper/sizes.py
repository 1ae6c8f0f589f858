"""The size errors of the paper's Table 2."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from export.evaluate.paper.pairs import SizePair, SizingScore, get_paired_sizes, score_sizes
from fieldcam.types import Floats
from fieldcam.workflows.evaluation.agreement import if_reportable


@dataclass(frozen=True, slots=True)
class SizeErrors(SizingScore):
    """A sizing score with the paper's statistics, which are None if there are too few pairs."""

    mae_mm: float | None
    mape_pct: float | None
    """The mean absolute error as a percentage of the caliper size."""
    r2: float | None
    """The R² of a linear fit of camera on caliper sizes. It ignores bias and scale."""

    @property
    def sized_pct(self) -> float | None:
        """The percentage of caliper-measured fruit that the camera sized."""
        return reportable_pct(self.sized, self.measured)


def compute_size_errors(pairs: Sequence[SizePair]) -> SizeErrors:
    """Compute the paper's statistics for one day's pairs or for all days."""
    score = score_sizes(pairs)
    camera, calipers = get_paired_sizes(pairs)
    errors = camera - calipers
    return SizeErrors(
        score.measured,
        score.sized,
        score.outliers,
        score.agreement,
        mae_mm=_reportable_mean(np.abs(errors)),
        mape_pct=_reportable_mean(100.0 * np.abs(errors / calipers)),
        r2=line_r2(calipers, camera),
    )


def reportable_pct(right: int, cases: int) -> float | None:
    """Return a percentage, or None if it is based on fewer than `MIN_CASES` cases."""
    return if_reportable(100.0 * right / max(cases, 1), cases)


def line_r2(x: Floats, y: Floats) -> float | None:
    """Return the R² of a linear fit of (N,) y on (N,) x."""
    if not len(x) or np.ptp(x) == 0 or np.ptp(y) == 0:
        return None
    return if_reportable(float(np.corrcoef(x, y)[0, 1] ** 2), len(x))


def _reportable_mean(errors: Floats) -> float | None:
    """Return the mean error, or None if there are fewer than `MIN_CASES` values."""
    return if_reportable(float(errors.mean()), len(errors)) if len(errors) else None
