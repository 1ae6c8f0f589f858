"""Detection of calibration drift from a tag of known size.

The printed tag is the only object of known size, and both cameras see it. A wrong side length
indicates a wrong baseline or print scale. Corners on different rows indicate that the cameras have
rotated relative to each other.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from statistics import median

import numpy as np
import numpy.typing as npt

from fieldcam.types import TAG_SIZE_MM, AnalysisResult, Calibration, Floats, TagPose

Corners = npt.NDArray[np.float64]
TAG_SIZE_BIAS = -0.0055
"""The camera's gamma makes white bleed into black, even with a perfect calibration."""
MAX_SIDE_SPREAD = 0.03
"""Sides that differ by more have a misplaced corner. Within this, it moves their median by 1.5%."""
DRIFT_SIZE = 0.02
"""A larger relative size error is not noise. Fruitlet sizes have the same relative error."""
TagMatch = tuple[TagPose, TagPose]
"""The same tag in the left and in the right image."""
MIN_CAPTURES = 3


def tag_disparity_px(match: TagMatch) -> float:
    """Return the mean disparity of the tag's corners, negative if the cameras are swapped."""
    left, right = _corners(match)
    return float((left - right)[:, 0].mean())


def compute_tag_size_error(
    match: TagMatch, calibration: Calibration, tag_size_mm: float = TAG_SIZE_MM
) -> float | None:
    """Return the mean (measured - printed) / printed of the triangulated tag's sides.

    The result is None if a corner has no depth. Gamma makes white bleed into black: on rendered
    pairs with gamma 1.7 to 2.4, a good calibration gives -0.006 to -0.005 instead of 0.
    """
    sides_mm = _triangulate_sides_mm(match, calibration)
    return None if sides_mm is None else float(sides_mm.mean()) / tag_size_mm - 1.0


def compute_shared_size_error(
    match: TagMatch, calibration: Calibration, tag_size_mm: float, bleed_corrected_mm: float
) -> float | None:
    """Return the part of `compute_tag_size_error` that no single corner explains.

    A drift scales all sides alike. On a tilted or partly covered card, one corner's wrong depth
    can lengthen a side by a tenth, but it leaves two sides as they are. Such a corner also spoils
    the measurement of the bleed, by which `bleed_corrected_mm` differs from the printed size.
    """
    if (sides_mm := _triangulate_sides_mm(match, calibration)) is None:
        return None
    errors = sides_mm / bleed_corrected_mm - 1.0
    if np.ptp(errors) <= MAX_SIDE_SPREAD:
        return float(np.median(errors))
    errors = np.append(errors, sides_mm / tag_size_mm - 1.0)
    return float(np.clip(TAG_SIZE_BIAS, errors.min(), errors.max()))


def _triangulate_sides_mm(match: TagMatch, calibration: Calibration) -> Floats | None:
    left, right = _corners(match)
    disparity_px = left[:, 0] - right[:, 0]
    if (disparity_px <= 0).any():
        return None
    points_mm = calibration.back_project(left, calibration.range_mm(disparity_px))
    return np.asarray(np.linalg.norm(points_mm - np.roll(points_mm, 1, axis=0), axis=1))


def remove_size_bias(size_error: float) -> float:
    """Remove the gamma bias, leaving the error of the calibration or the printed tag.

    This value, not the raw error, agrees with a caliper measurement of the tag.
    """
    return size_error - TAG_SIZE_BIAS


def compute_excess_size_error(size_error: float | None) -> float:
    """Return the magnitude of a relative tag size error without the gamma bias; 1.0 for None."""
    return 1.0 if size_error is None else abs(remove_size_bias(size_error))


def row_disagreement_px(match: TagMatch) -> float:
    """Return the median vertical offset of the tag's corners between the two images."""
    left, right = _corners(match)
    return float(np.median(np.abs(left - right)[:, 1]))


def _corners(match: TagMatch) -> Corners:
    """Return the left and right corners as (2, 4, 2) float64 pixels."""
    return np.array([tag.corners_px for tag in match], np.float64)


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
        """The median relative tag size error after bias correction, or None with too few."""
        if len(self.errors) < MIN_CAPTURES:
            return None
        return remove_size_bias(median(self.errors))

    @property
    def drifted(self) -> bool:
        """Whether the median tag size error is large enough to suggest calibration drift.

        A single capture with this error would need the operator's approval.
        """
        return (
            self.drift is not None and compute_excess_size_error(median(self.errors)) > DRIFT_SIZE
        )


def collect_tag_sizes(results: Iterable[AnalysisResult]) -> TagSizes:
    """Collect tag size errors from results, newest first, that share the newest tag size."""
    known = [result for result in results if result.tag_size_error is not None]
    printed_mm = known[0].settings.tag_size_mm if known else TAG_SIZE_MM
    same = (result for result in known if result.settings.tag_size_mm == printed_mm)
    errors = (result.tag_size_error for result in same)
    return TagSizes(tuple(error for error in errors if error is not None), printed_mm)
