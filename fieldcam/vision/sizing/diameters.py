"""Fruitlet diameters from masks and disparity (paper Section III-F).

A fruitlet is assumed to be slightly prolate, so the minor axis of its silhouette is its equatorial
diameter from any direction. The default method fits only unoccluded edges, with subpixel accuracy.
A fruitlet that cannot be measured reliably gets a flag instead of a size. The paper's formula,
baseline * minor / disparity, is also available.

The silhouette is where the viewing cone touches the fruitlet. For a sphere of radius R at distance
D, the cone's half-angle a satisfies sin a = R / D, and its radius on an image plane perpendicular
to the line of sight is r = f tan a. Hence R = D sin(atan(r / f)). This gives three corrections that
the paper omits.

First, D is the distance to the center, not to the visible surface. At s radii from the silhouette's
center, the surface is R sqrt(1 - s^2) closer. Each visible pixel gives an estimate of the center's
depth, and their median is robust to partial occlusion.

Second, the tangent circle lies in front of the center, which sin(atan) accounts for.

Third, away from the principal point the image plane is oblique to the line of sight. Lengths are
stretched by 1 / cos^2 radially and 1 / cos tangentially. The ellipse is corrected for this before
its minor axis is measured.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import cv2
import numpy as np

from fieldcam.values import BoolMask, Ellipse, Flag, Floats, Instance
from fieldcam.vision.sizing.ellipse import EllipseFit, fit_ellipse
from fieldcam.vision.sizing.observations import Observation
from fieldcam.vision.sizing.outline import (
    Outline,
    find_occluded_arc,
    find_true_edge,
    trace_pixel_outline,
    trace_zero_contour,
)
from fieldcam.vision.sizing.parameters import Corrections, SizingParameters
from fieldcam.vision.sizing.surface import Surface, compute_diameter

NO_POINTS: Floats = np.zeros((0, 2))


@dataclass(frozen=True, slots=True, eq=False)
class SizedOutline:
    """The sizing result for one fruitlet."""

    diameter_mm: float | None
    sd_mm: float | None
    """The standard deviation of the diameter, or None if it could not be estimated."""
    outline: Ellipse | None
    disparity_px: float | None
    """The median disparity of the visible surface."""
    visible_fraction: float
    flags: tuple[Flag, ...]


def size_fruitlet(
    observed: Observation,
    parameters: SizingParameters | None = None,
    corrections: Corrections | None = None,
) -> SizedOutline:
    """Size a fruitlet with the default method."""
    parameters, corrections = parameters or SizingParameters(), corrections or Corrections()
    surface = Surface.from_observation(observed)
    median = surface.median_px
    fit = _fit_outline(observed, parameters, corrections)
    problems = [Flag.CUT_BY_BORDER] if observed.is_cut else []
    problems += [Flag.NO_DEPTH] if median is None else []
    if fit is None:
        return SizedOutline(None, None, None, median, 1.0, (*problems, Flag.BAD_OUTLINE))
    ellipse = fit.ellipse
    visible = _visible_fraction(observed.instance, ellipse.area_px)
    problems += _outline_flags(fit, visible, observed.instance.score, parameters)
    diameter = sd = None
    if median is not None:
        calibration = observed.calibration
        diameter, spread = compute_diameter(fit, surface, calibration, corrections)
        outline_sd = fit.minor_sd_px * calibration.baseline_mm / median
        sd = parameters.uncertainty.sd_mm(diameter, outline_sd, observed.instance.width_sd)
        problems += _value_flags(diameter, sd, spread, parameters)
    flags = tuple(dict.fromkeys(problems))
    return SizedOutline(None if flags else diameter, sd, ellipse, median, visible, flags)


def _visible_fraction(instance: Instance, outline_area_px: float) -> float:
    """Return the smaller of the predicted visible fraction and mask area / outline area.

    The area ratio alone misses occluders that leave no dent in the outline.
    """
    of_outline = instance.visible.area_px / outline_area_px
    seen = 1.0 if instance.seen_fraction is None else instance.seen_fraction
    return float(np.clip(min(of_outline, seen), 0.0, 1.0))


def size_by_paper(observed: Observation) -> SizedOutline:
    """Size a fruitlet as in the paper: fitEllipse, then baseline * minor / median disparity."""
    points = trace_pixel_outline(observed.instance.visible)
    surface = Surface.from_observation(observed)
    median = surface.median_px
    if len(points) < 5:
        return SizedOutline(None, None, None, median, 1.0, (Flag.BAD_OUTLINE,))
    ellipse = _opencv_ellipse(points)
    if median is None:
        return SizedOutline(None, None, ellipse, None, 1.0, (Flag.NO_DEPTH,))
    diameter = observed.calibration.baseline_mm * ellipse.minor_px / median
    return SizedOutline(diameter, None, ellipse, median, 1.0, ())


def _fit_outline(
    observed: Observation, parameters: SizingParameters, corrections: Corrections
) -> EllipseFit | None:
    instance = observed.instance
    mask = instance.visible
    outline = trace_zero_contour(instance.visible_logits, mask.x0, mask.y0)
    occluded = NO_POINTS
    is_edge = np.ones(len(outline.points_px), dtype=np.bool_)
    if corrections.own_edge:
        is_edge = find_true_edge(outline, instance, observed.occluders)
        if instance.whole_logits is not None:
            silhouette = trace_zero_contour(instance.whole_logits, mask.x0, mask.y0)
            occluded = find_occluded_arc(outline, silhouette)
    points = outline.points_px - parameters.edge_bias_px * outline.outward
    if not corrections.subpixel:
        points = trace_pixel_outline(mask)
        is_edge = _label_from_nearest(points, outline, is_edge)
    if corrections.robust:
        return fit_ellipse(points[is_edge], occluded, parameters.fit)
    return _fit_with_opencv(points[is_edge])


def _label_from_nearest(points: Floats, outline: Outline, is_edge: BoolMask) -> BoolMask:
    """Give each point the `is_edge` value of its nearest outline point."""
    if len(points) == 0 or len(is_edge) == 0:
        return np.zeros(len(points), dtype=np.bool_)
    gaps = ((points[:, None] - outline.points_px[None]) ** 2).sum(axis=2)
    return np.asarray(is_edge[gaps.argmin(axis=1)], dtype=np.bool_)


def _fit_with_opencv(points: Floats) -> EllipseFit | None:
    if len(points) < 6:
        return None
    ellipse = _opencv_ellipse(points)
    if ellipse.minor_px < 1.0:
        return None
    along = np.array([np.cos(ellipse.angle_rad), np.sin(ellipse.angle_rad)])
    across = np.array([-along[1], along[0]])
    shape = 2 / ellipse.major_px * np.outer(along, along)
    shape += 2 / ellipse.minor_px * np.outer(across, across)
    return EllipseFit(ellipse.center_px, shape, 0.0, 0.0, 1.0)


def _opencv_ellipse(points: Floats) -> Ellipse:
    (x, y), (width, height), degrees = cv2.fitEllipse(points.astype(np.float32))
    angle = np.deg2rad(degrees if width >= height else degrees + 90.0)
    return Ellipse((float(x), float(y)), max(width, height), min(width, height), float(angle))


def _outline_flags(
    fit: EllipseFit, visible: float, score: float, parameters: SizingParameters
) -> Iterator[Flag]:
    if fit.coverage < parameters.min_coverage or visible < parameters.min_visible_fraction:
        yield Flag.HIDDEN
    minor = fit.ellipse.minor_px
    rough = max(parameters.max_residual_px, parameters.max_residual_fraction * minor)
    flat = minor < parameters.min_axis_ratio * fit.ellipse.major_px
    if fit.residual_px > rough or flat or score < parameters.min_score:
        yield Flag.BAD_OUTLINE


def _value_flags(
    diameter_mm: float, sd_mm: float, spread_mm: float, parameters: SizingParameters
) -> Iterator[Flag]:
    if sd_mm > min(parameters.max_sd_mm, parameters.max_sd_fraction * diameter_mm):
        yield Flag.HIDDEN
    plausible = parameters.min_diameter_mm <= diameter_mm <= parameters.max_diameter_mm
    if spread_mm > parameters.max_depth_spread_mm or not plausible:
        yield Flag.OUTLIER
