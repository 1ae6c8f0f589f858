"""Measuring balls of known diameter, and estimating a camera's bias from them.

The networks only find the balls. They have learned the shape of fruitlets, so their outlines would
add a bias that is not the camera's. A ball's edge is instead traced in both images, where it is a
cone of rays. The two cones' axes meet at its center, and their opening gives its diameter.

Balls in one photo share its lighting and blur, so their errors are correlated. Confidence intervals
therefore use the larger of the ordinary and the cluster-robust standard error, with the photos as
clusters (Cameron and Miller, 2015).
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import numpy as np
from scipy.ndimage import gaussian_filter1d, map_coordinates
from scipy.special import stdtrit

from fieldcam.errors import InputError, ModelError
from fieldcam.types import (
    UNTAGGED_ID,
    Calibration,
    Detection,
    Expectation,
    Floats,
    ImageU8,
    Instance,
    Reason,
    ReasonCode,
    Region,
    Settings,
    StereoPair,
)
from fieldcam.types.accuracy import AccuracyResult, BallSize, Estimate
from fieldcam.types.results import PointPx, find_manual_fruitlet
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.segmentation import Detections, Segmentation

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
LARGEST_FRUIT_MM = 25.0
MAX_SCALE_ERROR = 2.0
"""If some objects are within this factor of the true diameter, the balls are among those."""
MAX_DEVIATION = 0.15
"""An object whose size differs from the median by more than this fraction is not a ball."""
EDGE_RAYS, EDGE_STEP_PX, EDGE_REACH = 90, 0.25, 0.2
"""The edge is sought in this many directions, within this fraction of the expected radius."""
MAX_ROUGHNESS, MAX_MISMATCH = 0.02, 0.03
"""The limits on the edge's scatter and on the difference between the images, per radius."""
MIN_RANGE_SPAN = 0.1
"""The distances must vary by this fraction of their mean to show a trend."""


@dataclass(frozen=True, slots=True)
class BallSegmenter:
    """A segmenter that sees large balls at the size of the fruit that it was trained on."""

    segmenter: Segmentation
    diameter_mm: float

    def segment(self, image: ImageU8, region: Region, px_per_mm: float) -> Detections:
        """Detect balls, as `Segmentation.segment` does fruitlets."""
        return self.segmenter.segment(image, region, self._shrink(px_per_mm))

    def outline_at(self, image: ImageU8, point_px: PointPx, px_per_mm: float) -> Instance | None:
        """Outline the ball at a point, or return None if there is none."""
        return self.segmenter.outline_at(image, point_px, self._shrink(px_per_mm))

    def _shrink(self, px_per_mm: float) -> float:
        return px_per_mm * max(self.diameter_mm / LARGEST_FRUIT_MM, 1.0)


def measure_balls(
    pipeline: Pipeline, name: str, pair: StereoPair, calibration: Calibration
) -> tuple[list[BallSize], list[Reason]]:
    """Size the round objects anywhere in a rectified pair.

    The detector was trained on fruit and may be unsure about a bead. Its weak detections are
    therefore measured too, as if an operator had pointed at them.

    Returns:
        The sizes, labeled with the photo's `name`, and the problems of the photo.
    """
    expectation = Expectation(UNTAGGED_ID)
    settings = Settings(whole_image=True)
    result = pipeline.analyze(pair, calibration, expectation, settings)
    problems = [reason for reason in result.verdict.reasons if reason.code in IMAGE_PROBLEMS]
    if pair.torn:
        return [], problems
    found = [fruitlet for fruitlet in result.fruitlets if fruitlet.diameter_mm is not None]
    unsized = [fruitlet.center_px for fruitlet in result.fruitlets if fruitlet.diameter_mm is None]
    # Without its unsized detections, the result lets the network draw new outlines there.
    result = replace(result, fruitlets=tuple(found))
    for point_px in (*unsized, *result.faint_px)[:MAX_POINTS]:
        if find_manual_fruitlet(found, point_px) is not None:
            continue
        with suppress(InputError, ModelError):  # There is no depth, or the network is a custom one.
            new = pipeline.measure_at(pair, result, point_px)
            if new is not None and not any(
                new.mask.iou(detection.mask) > 0.3 for detection in found
            ):
                found.append(new)
    spheres = filter(None, (fit_sphere(pair, calibration, detection) for detection in found))
    return [BallSize(name, *sphere) for sphere in spheres], problems


def fit_sphere(
    pair: StereoPair, calibration: Calibration, found: Detection
) -> tuple[float, float] | None:
    """Return a detected ball's diameter and its center's depth in mm, or None if it is no ball."""
    if found.diameter_mm is None or found.range_mm is None:
        return None
    radius_px = found.diameter_mm / 2 * calibration.px_per_mm(found.range_mm)
    # On average, a sphere's visible surface is a third of its diameter nearer than its center.
    shift_px = calibration.disparity_px(found.range_mm + found.diameter_mm / 3)
    centers_px = np.array(found.center_px) - [(0, 0), (shift_px, 0)]
    left, right = (
        _fit_cone(image, calibration, center_px, radius_px)
        for image, center_px in zip((pair.left, pair.right), centers_px, strict=True)
    )
    if left is None or right is None:
        return None
    left_axis, left_sine = left
    right_axis, right_sine = right
    axes = np.array([left_axis, right_axis])
    sines = np.array([left_sine, right_sine])
    slopes = axes[:, 0] / axes[:, 2]
    if slopes[0] <= slopes[1]:
        return None
    depth_mm = calibration.baseline_mm / (slopes[0] - slopes[1])
    radii_mm = depth_mm / axes[:, 2] * sines
    is_consistent = np.ptp(radii_mm) < MAX_MISMATCH * radii_mm.mean()
    return (float(radii_mm.sum()), float(depth_mm)) if is_consistent else None


def _fit_cone(
    image: ImageU8, calibration: Calibration, center_px: Floats, radius_px: float
) -> tuple[Floats, float] | None:
    """Trace a ball's edge; return the (3,) unit axis of its rays and the sine of their angle."""
    angles = np.linspace(0, 2 * np.pi, EDGE_RAYS, endpoint=False)
    directions = np.stack([np.cos(angles), np.sin(angles)], axis=1)
    for reach in (EDGE_REACH, EDGE_REACH / 2):
        reach_px = max(reach * radius_px, 4.0)
        radii_px = np.arange(radius_px - reach_px, radius_px + reach_px, EDGE_STEP_PX)
        x, y = (center_px + directions[:, None] * radii_px[:, None]).transpose(2, 0, 1)
        channels = np.atleast_3d(image).transpose(2, 0, 1)
        profiles = [
            map_coordinates(channel, [y, x], float, order=1, mode="nearest") for channel in channels
        ]
        slopes = gaussian_filter1d(profiles, 0.5 / EDGE_STEP_PX, order=1, mode="nearest")
        strength = np.square(slopes).sum(axis=0)
        # The centroid of the strongest step, which is finer than its peak.
        is_near = np.abs(radii_px - radii_px[strength.argmax(axis=1), None]) < 1.5
        weights = is_near * strength**2 + 1e-12
        edge_px = center_px + directions * (weights @ radii_px / weights.sum(axis=1))[:, None]
        rays = calibration.back_project(edge_px, np.ones(EDGE_RAYS))
        rays /= np.linalg.norm(rays, axis=1, keepdims=True)
        is_used = np.ones(EDGE_RAYS, bool)
        for _ in range(8):  # Shadows and touching balls hide a part of the edge.
            scaled_axis = np.linalg.lstsq(rays[is_used], np.ones(is_used.sum()))[0]
            cosine = min(1 / float(np.linalg.norm(scaled_axis)), 1.0)
            errors = np.abs(
                np.arccos((rays @ scaled_axis * cosine).clip(-1, 1)) - np.arccos(cosine)
            )
            is_used = errors <= 2.5 * np.median(errors)
        axis = scaled_axis * cosine
        sine = float(np.sqrt(1 - cosine**2))
        if axis[2] <= 0 or np.median(errors) > EDGE_REACH * sine:
            return None
        center_px = calibration.project(axis)
        radius_px = sine * calibration.focal_px / axis[2] ** 1.5
    return (axis, sine) if np.median(errors) < MAX_ROUGHNESS * sine else None


def compute_accuracy(sizes: Sequence[BallSize], true_diameter_mm: float) -> AccuracyResult:
    """Estimate the bias, the scatter and the trend with distance of measured balls.

    Other round objects are excluded by their difference from the measured median, not from the true
    diameter, which would hide the very bias that is being tested.
    """
    if not sizes:
        return AccuracyResult(true_diameter_mm, (), (), None, None, None)
    ratios = np.array([size.diameter_mm for size in sizes]) / true_diameter_mm
    likely = ratios[np.abs(np.log(ratios)) < np.log(MAX_SCALE_ERROR)]
    median = np.quantile(likely if len(likely) else ratios, 0.5, method="lower")
    is_ball = np.abs(ratios / median - 1) <= MAX_DEVIATION
    balls = tuple(size for size, keep in zip(sizes, is_ball, strict=True) if keep)
    errors_pct = 100 * (ratios[is_ball] - 1)
    photos = [size.photo for size in balls]
    ranges_mm = np.array([size.range_mm for size in balls])
    trend = None
    if np.ptp(ranges_mm) > MIN_RANGE_SPAN * ranges_mm.mean():
        offsets = (ranges_mm - ranges_mm.mean()) / 100
        trend = _fit_coefficient(offsets, errors_pct - errors_pct.mean(), photos, parameters=2)
    return AccuracyResult(
        true_diameter_mm,
        balls,
        excluded=tuple(size for size, keep in zip(sizes, is_ball, strict=True) if not keep),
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
