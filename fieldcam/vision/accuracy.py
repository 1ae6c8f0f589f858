"""Measuring balls of known diameter with the fruit pipeline, and estimating its bias from them.

Balls in one photo share its lighting and blur, so their errors are correlated. Confidence intervals
therefore use the larger of the ordinary and the cluster-robust standard error, with the photos as
clusters (Cameron and Miller, 2015).
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
from scipy.special import stdtrit

from fieldcam.errors import InputError, ModelError
from fieldcam.types import (
    FIRST_UNTAGGED_ID,
    Calibration,
    Expectation,
    Floats,
    Reason,
    ReasonCode,
    Settings,
    StereoPair,
)
from fieldcam.types.accuracy import AccuracyResult, BallSize, Estimate
from fieldcam.types.results import find_manual_fruitlet
from fieldcam.vision.pipeline import Pipeline

IMAGE_PROBLEMS = {
    ReasonCode.TOO_DARK,
    ReasonCode.OVEREXPOSED,
    ReasonCode.BLURRED,
    ReasonCode.SWAPPED_CAMERAS,
    ReasonCode.MISPAIRED,
    ReasonCode.TORN,
    ReasonCode.ALREADY_RECTIFIED,
    ReasonCode.CALIBRATION_DRIFT,
}
"""The verdict reasons that apply to a photo without a cluster."""
MAX_POINTS = 20
MAX_SCALE_ERROR = 2.0
"""If some objects are within this factor of the true diameter, the balls are among those."""
MAX_DEVIATION = 0.15
"""An object whose size differs from the median by more than this fraction is not a ball."""
MIN_RANGE_SPAN = 0.1
"""The distances must vary by this fraction of their mean to show a trend."""


def measure_balls(
    pipeline: Pipeline, name: str, pair: StereoPair, calibration: Calibration
) -> tuple[list[BallSize], list[Reason]]:
    """Size the round objects anywhere in a rectified pair, as if they were fruit.

    The detector was trained on fruit and may be unsure about a bead. Its weak detections are
    therefore measured too, as if an operator had pointed at them.

    Returns:
        The sizes, labeled with the photo's `name`, and the problems of the photo.
    """
    expectation, settings = Expectation(FIRST_UNTAGGED_ID), Settings(whole_image=True)
    result = pipeline.analyze(pair, calibration, expectation, settings)
    problems = [each for each in result.verdict.reasons if each.code in IMAGE_PROBLEMS]
    if pair.torn:
        return [], problems
    found = [each for each in result.fruitlets if each.diameter_mm is not None]
    unsized = [each.center_px for each in result.fruitlets if each.diameter_mm is None]
    # Without its unsized detections, the result lets the network draw new outlines there.
    result = replace(result, fruitlets=tuple(found))
    for point_px in (*unsized, *result.faint_px)[:MAX_POINTS]:
        if find_manual_fruitlet(found, point_px) is not None:
            continue
        with suppress(InputError, ModelError):  # There is no depth, or the network is a custom one.
            new = pipeline.measure_at(pair, result, point_px)
            if new is not None and not any(new.mask.iou(each.mask) > 0.3 for each in found):
                found.append(new)
    sizes = [
        BallSize(name, each.diameter_mm, each.range_mm)
        for each in found
        if each.diameter_mm is not None and each.range_mm is not None
    ]
    return sizes, problems


def compute_accuracy(sizes: Sequence[BallSize], true_diameter_mm: float) -> AccuracyResult:
    """Estimate the bias, the scatter and the trend with distance of measured balls.

    Other round objects are excluded by their difference from the measured median, not from the true
    diameter, which would hide the very bias that is being tested.
    """
    if not sizes:
        return AccuracyResult(true_diameter_mm, (), (), None, None, None)
    ratios = np.array([each.diameter_mm for each in sizes]) / true_diameter_mm
    likely = ratios[np.abs(np.log(ratios)) < np.log(MAX_SCALE_ERROR)]
    median = np.quantile(likely if len(likely) else ratios, 0.5, method="lower")
    is_ball = np.abs(ratios / median - 1) <= MAX_DEVIATION
    balls = tuple(each for each, keep in zip(sizes, is_ball, strict=True) if keep)
    errors_pct, photos = 100 * (ratios[is_ball] - 1), [each.photo for each in balls]
    ranges_mm = np.array([each.range_mm for each in balls])
    trend = None
    if np.ptp(ranges_mm) > MIN_RANGE_SPAN * ranges_mm.mean():
        offsets = (ranges_mm - ranges_mm.mean()) / 100
        trend = _fit_coefficient(offsets, errors_pct - errors_pct.mean(), photos, parameters=2)
    return AccuracyResult(
        true_diameter_mm,
        balls,
        excluded=tuple(each for each, keep in zip(sizes, is_ball, strict=True) if not keep),
        bias_pct=_fit_coefficient(np.ones(len(balls)), errors_pct, photos, parameters=1),
        sd_pct=float(errors_pct.std(ddof=1)) if len(balls) > 1 else None,
        trend_pct_per_100mm=trend,
    )


def _fit_coefficient(x: Floats, y: Floats, photos: Sequence[str], parameters: int) -> Estimate:
    """Fit y = b x to (N,) values by least squares, in a model with this many `parameters`."""
    coefficient = float(x @ y / (x @ x))
    residuals = y - coefficient * x
    names, photo_of = np.unique(photos, return_inverse=True)
    if (freedom := len(names) - parameters) < 1:
        return Estimate(coefficient, None)
    ordinary = residuals @ residuals / (len(y) - parameters) / (x @ x)
    robust = (np.bincount(photo_of, x * residuals) ** 2).sum() / (x @ x) ** 2 * len(names) / freedom
    half_width = float(stdtrit(freedom, 0.975) * np.sqrt(max(ordinary, robust)))
    return Estimate(coefficient, (coefficient - half_width, coefficient + half_width))
