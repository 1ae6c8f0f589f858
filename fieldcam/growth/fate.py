"""Fallen, or not seen? A fruitlet that is missing is looked for where it ought to hang.

Its place is predicted from its neighbours. Where the picture shows something nearer there,
the fruitlet may hang behind it; where one looks past the place at what lies behind, it would
have been found. What is left open is kept as a probability (Bayes' rule), and whoever is not
shown to have fallen counts as not seen.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.growth.association.alignment import PredictedPosition
from fieldcam.growth.association.points import F64, ClusterPoints
from fieldcam.growth.places import View
from fieldcam.values import DisparityWindow, Floats

POSITION_SAMPLES = 64
SLACK_MM = 3.0
"""The depth tolerance for a surface to count as the fruitlet's own."""
TOUCHING = 0.8
"""The minimum distance between two fruitlet centers, as a fraction of the sum of their radii."""
DETECTION_RATES = (0.995, 0.8)
"""The detection rates of a present fruitlet if none, or at least half, of its likely positions are
occluded.

The second is high because the position is known only to about one radius. Both were measured on
separate blocks (docs/growth-quality.md).
"""
FULL_OCCLUSION_FRACTION = 0.5
NEAR_SD = 3.0
"""A new fruitlet within this many standard deviations of the position may be the missing one."""
FAINT_NEAR_SD = 2.0
"""The same limit for faint detections, which are more common."""
FALL_PER_VISIT = 0.1
"""The prior probability that a fruitlet falls between two visits."""
MIN_FALLEN_PROBABILITY = 0.6
"""The probability at which a fruitlet counts as fallen rather than not seen."""


@dataclass(frozen=True, slots=True, eq=False)
class Inspection:
    """A capture that lacks a fruitlet, and the fruitlet's predicted position in it."""

    view: View
    points: ClusterPoints
    position: PredictedPosition
    diameter_mm: float
    newcomers_mm: F64
    """The (M, 3) centers of the capture's fruitlets that match no earlier fruitlet."""


def estimate_detection_rate(inspection: Inspection) -> float:
    """Return the probability that the capture would show the fruitlet if it were present."""
    if inspection.view.result.window is None:
        return 0.0
    occluded = _occluded_fraction(inspection, inspection.view.result.window)
    past, before = DETECTION_RATES
    return past + (before - past) * min(occluded / FULL_OCCLUSION_FRACTION, 1)


def has_candidate(inspection: Inspection) -> bool:
    """Return whether an unmatched, depthless or faint detection could be the fruitlet."""
    reach_mm = NEAR_SD * inspection.position.sd_mm
    gaps = np.linalg.norm(inspection.newcomers_mm - inspection.position.center_mm, axis=1)
    if (gaps < reach_mm).any():
        return True
    result = inspection.view.result
    flat = [f.center_px for f in result.fruitlets if f.range_mm is None]
    faint_reach_mm = FAINT_NEAR_SD * inspection.position.sd_mm
    return _is_near(inspection, flat, reach_mm) or _is_near(
        inspection, result.faint_px, faint_reach_mm
    )


def _is_near(
    inspection: Inspection, points_px: Sequence[tuple[float, float]], reach_mm: float
) -> bool:
    """Return whether any image point is near the predicted position."""
    calibration, center_mm = inspection.view.result.calibration, inspection.position.center_mm
    column, row = calibration.project(center_mm)
    gaps = (np.hypot(u - column, v - row) for u, v in points_px)
    reach_px = reach_mm * calibration.px_per_mm(float(center_mm[2]))
    return any(gap < reach_px for gap in gaps)


def _occluded_fraction(inspection: Inspection, window: DisparityWindow) -> float:
    """Return the fraction of the fruitlet's likely front surface that is not clear space.

    There the fruitlet could be occluded, or visible but undetected. Pixels without a disparity
    count as distant background.
    """
    calibration = inspection.view.result.calibration
    rng = np.random.default_rng(0)
    offsets = rng.normal(size=(POSITION_SAMPLES, 3)) * inspection.position.sd_mm
    centers = inspection.position.center_mm + offsets
    free = centers[_is_free(centers, inspection)]
    free = free[free[:, 2] > inspection.diameter_mm]
    if not len(free):
        return 1.0
    fronts = np.repeat(free[:, None], len(_DISK), axis=1)
    fronts[..., :2] += _DISK * inspection.diameter_mm / 2
    seen = _sample_disparity(window, calibration.project(fronts))
    return float(np.mean(seen > calibration.disparity_px(fronts[..., 2] + SLACK_MM)))


def compute_fall_probabilities(detection_rates: Sequence[float]) -> list[float]:
    """Return the probability of having fallen by each of consecutive missed visits.

    `detection_rates` holds each visit's probability of detecting the fruitlet if present.
    """
    missed = 1 - np.asarray(detection_rates, np.float64)
    hanging = np.concatenate([[1.0], np.cumprod(missed * (1 - FALL_PER_VISIT))])
    falls = hanging[:-1] * FALL_PER_VISIT
    return [float(x) for x in np.cumsum(falls) / (falls.sum() + hanging[-1])]


def _is_free(centers_mm: F64, inspection: Inspection) -> F64:
    """Return whether each of (K, 3) positions is clear of the detected fruitlets."""
    points = inspection.points
    if not points.seen:
        return np.ones(len(centers_mm), np.bool_)
    radii = np.nan_to_num(points.diameters_mm, nan=inspection.diameter_mm) / 2
    gaps = np.linalg.norm(centers_mm[:, None] - points.centers_mm[None], axis=2)
    return np.asarray((gaps > TOUCHING * (radii + inspection.diameter_mm / 2)).all(axis=1))


def _sample_disparity(window: DisparityWindow, positions_px: Floats) -> F64:
    """Sample (...) disparities at (..., 2) pixels, with infinity outside the window."""
    region = window.region
    column, row = np.moveaxis(np.rint(positions_px).astype(int) - (region.x0, region.y0), -1, 0)
    inside = (column >= 0) & (column < region.width) & (row >= 0) & (row < region.height)
    found = window.disparity_px[row.clip(0, region.height - 1), column.clip(0, region.width - 1)]
    return np.where(inside, found, np.inf)


def disk_points(count: int) -> F64:
    """Return (count, 2) points spread evenly over the unit disk."""
    k = np.arange(count)
    radius, angle = np.sqrt((k + 0.5) / count), k * np.pi * (3 - np.sqrt(5))
    return np.stack([radius * np.cos(angle), radius * np.sin(angle)], axis=1)


_DISK = disk_points(32)
