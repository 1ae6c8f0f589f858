"""What the tags of stored readings say about the calibration, as the verdicts take it."""

from collections.abc import Iterable
from dataclasses import dataclass
from statistics import median

from fieldcam.calibration.drift import DRIFT_SIZE, compute_excess_size_error, remove_size_bias
from fieldcam.values import TAG_SIZE_MM, AnalysisResult

MIN_CAPTURES = 3


@dataclass(frozen=True, slots=True)
class TagSizes:
    """The tag size errors of recent captures."""

    errors: tuple[float, ...]
    """The (measured - printed) / printed side for each capture with a triangulated tag."""
    printed_mm: float = TAG_SIZE_MM

    @property
    def measured_mm(self) -> float | None:
        """The median measured tag side without bias correction, or None without captures."""
        return self.printed_mm * (1 + median(self.errors)) if self.errors else None

    @property
    def drift(self) -> float | None:
        """The median bias-corrected error, or None if there are too few captures."""
        if len(self.errors) < MIN_CAPTURES:
            return None
        return remove_size_bias(median(self.errors))

    @property
    def drifted(self) -> bool:
        """Whether a capture with the median error would need confirmation."""
        return (
            self.drift is not None and compute_excess_size_error(median(self.errors)) > DRIFT_SIZE
        )


def collect_tag_sizes(results: Iterable[AnalysisResult]) -> TagSizes:
    """Collect tag size errors from results, newest first, that share the newest tag size."""
    known = [each for each in results if each.tag_size_error is not None]
    printed_mm = known[0].settings.tag_size_mm if known else TAG_SIZE_MM
    same = (each for each in known if each.settings.tag_size_mm == printed_mm)
    errors = (each.tag_size_error for each in same)
    return TagSizes(tuple(error for error in errors if error is not None), printed_mm)
