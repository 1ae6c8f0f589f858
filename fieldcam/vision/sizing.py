"""Fruitlet diameters from masks and disparity (paper Section III-F).

The network outlines the core of a fruitlet: the prolate spheroid that fills its body, without the
neck, the calyx or the taper toward the stalk. The minor axis of that silhouette is the diameter
from any direction. The default method fits only unoccluded edges, with subpixel accuracy. A
fruitlet that cannot be measured reliably gets a flag instead of a size. The paper's formula,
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

The ellipse fit is robust to a partial outline.
The ellipse is the set of points p with |L (p - c)| = 1, where L is symmetric. Its five parameters
are fitted by Gauss-Newton on first-order geometric distances, with reweighting to suppress
outliers. A weak shape prior reflects that the core is only moderately prolate, and the network's
prediction of the occluded arc has a low weight. Both matter only if the visible arc is short.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    BoolMask,
    Calibration,
    DisparityWindow,
    Ellipse,
    Flag,
    Floats,
    Instance,
    Mask,
)
from fieldcam.types.results import SpanPx, Uncertainty, get_center_px
from fieldcam.vision.outline import (
    Observation,
    find_occluded_arc,
    find_true_edge,
    trace_pixel_outline,
    trace_zero_contour,
)

MAX_ITERATIONS = 15
TOLERANCE = 1e-4
"""The step size at which the fit has converged, relative to the outline's size."""
ROBUST_SCALE = 3.0
"""The residual in standard deviations at which a point's weight falls to 25% (Geman-McClure)."""
SECTORS = 36
RIM = 0.85
"""Beyond this fraction of the radius, the surface is too steep for stereo matching."""
MIN_PIXELS = 20
"""The minimum number of pixels with depth needed for a size."""
MAX_PIXELS = 1500
"""Subsampling a surface to this many pixels does not change its medians."""
MARK_SD_PX = 0.8
"""The error with which a person marks one edge on an enlarged photo."""
SPAN_DEPTH_SD = 0.012
"""The relative error that stereo depth and the calibration add to a span."""
NO_POINTS: Floats = np.zeros((0, 2))


@dataclass(frozen=True, slots=True)
class FitParameters:
    """The noise model of an outline."""

    edge_sd_px: float = 0.2
    occluded_sd_fraction: float = 0.05
    """The standard deviation of the predicted occluded arc, as a fraction of the width."""
    correlation_px: float = 8.0
    """Outline points closer than this have correlated errors."""
    shape_sd: float = 0.1
    """The prior standard deviation of (major - minor) / (major + minor)."""


@dataclass(frozen=True, slots=True, eq=False)
class EllipseFit:
    """A fitted ellipse and the quality of the fit."""

    center_px: tuple[float, float]
    shape: Floats
    """The (2, 2) matrix L, in 1/px."""
    minor_sd_px: float
    """The standard deviation of the minor axis's full length."""
    residual_px: float
    """Robust spread of the edge points around the ellipse."""
    coverage: float
    """The fraction of the circumference that has edge points."""

    @property
    def ellipse(self) -> Ellipse:
        """The fit as a center, axes and an angle."""
        return to_ellipse(self.center_px, self.shape)

    def radius_at(self, points: Floats) -> Floats:
        """Return the distances of (N, 2) points from the center, in local ellipse radii."""
        return np.asarray(np.linalg.norm((points - self.center_px) @ self.shape, axis=1))


def to_ellipse(center_px: tuple[float, float], shape: Floats) -> Ellipse:
    """Convert an ellipse from center and matrix form to axis lengths and an angle.

    The (2, 2) `shape` matrix L, in 1/px, defines the points p with |L (p - center)| = 1.
    """
    values, axes = np.linalg.eigh(shape)
    angle = float(np.arctan2(axes[1, 0], axes[0, 0]))
    return Ellipse(center_px, 2.0 / float(values[0]), 2.0 / float(values[1]), angle)


def fit_ellipse(
    edge: Floats, occluded: Floats, parameters: FitParameters | None = None
) -> EllipseFit | None:
    """Fit an ellipse to (N, 2) edge points and, with low weight, (M, 2) occluded points.

    Returns:
        The fit, or None if the points are degenerate.
    """
    parameters = parameters or FitParameters()
    points = np.concatenate([edge, occluded])
    if len(edge) < 6:
        return None
    origin = points.mean(axis=0)
    size = float(np.sqrt(((points - origin) ** 2).sum(axis=1).mean()))
    if size < 1.0:
        return None
    problem = _Problem.build((points - origin) / size, len(edge), size, parameters)
    state = problem.solve()
    if state is None:
        return None
    center = state[:2] * size + origin
    shape = _matrix(state) / size
    residual = problem.spread(state)
    return EllipseFit(
        (float(center[0]), float(center[1])),
        shape,
        problem.minor_sd(state, residual) * size,
        residual * size,
        _coverage(edge, center, shape, max(3 * residual * size, 1.5)),
    )


@dataclass(frozen=True, slots=True, eq=False)
class _Problem:
    """A least-squares problem, normalized by the outline's size."""

    points: Floats
    is_edge: BoolMask
    sd: Floats
    """(N,) standard deviations of the points' distances to the ellipse."""
    effective_count: Floats
    """(N,) effective numbers of independent observations per point."""
    shape_sd: float

    @classmethod
    def build(cls, points: Floats, edges: int, size: float, parameters: FitParameters) -> _Problem:
        """Set up an ellipse fit for points whose first `edges` are true edge points.

        The rest are occluded and get less weight. The points were centered and divided by `size`,
        in pixels.
        """
        is_edge = np.arange(len(points)) < edges
        occluded_sd = max(parameters.occluded_sd_fraction * 2, parameters.edge_sd_px / size)
        return cls(
            points,
            is_edge,
            np.where(is_edge, parameters.edge_sd_px / size, occluded_sd),
            # A contour has 4 / pi zero crossings per pixel on average.
            np.full(len(points), np.pi / 4 / parameters.correlation_px),
            parameters.shape_sd,
        )

    def solve(self) -> Floats | None:
        """Fit the ellipse by robust Gauss-Newton; return its five parameters or None."""
        state = self._initial_guess()
        for k in range(MAX_ITERATIONS):
            # Start with a wide tolerance so that the fit can recover from a poor initial guess.
            widen = max(1.0, 8.0 * 0.4**k)
            distance, jacobian = _distances(self.points, state)
            normal, gradient = self._normal_equations(state, distance, jacobian, self.sd * widen)
            step = np.linalg.solve(normal, -gradient)
            state = state + step * min(1.0, 0.3 / max(float(np.abs(step).max()), 1e-12))
            if not _is_plausible(state):
                return None
            if widen == 1.0 and float(np.abs(step).max()) < TOLERANCE:
                break
        return state

    def spread(self, state: Floats) -> float:
        """Return the robust standard deviation of the edge residuals for a (5,) `state`."""
        distance, _ = _distances(self.points[self.is_edge], state)
        return _compute_robust_sd(distance)

    def minor_sd(self, state: Floats, spread: float) -> float:
        """Return the standard deviation of the fitted minor axis, in normalized units.

        `spread` is the standard deviation of the edge residuals.
        """
        distance, jacobian = _distances(self.points, state)
        sd = np.where(self.is_edge, np.maximum(self.sd, spread), self.sd)
        normal, _ = self._normal_equations(state, distance, jacobian, sd)
        values, axes = np.linalg.eigh(_matrix(state))
        v = axes[:, 1]
        slope = np.array([0.0, 0.0, v[0] ** 2, 2 * v[0] * v[1], v[1] ** 2])
        slope *= 2 / values[1] ** 2
        return float(np.sqrt(slope @ np.linalg.solve(normal, slope)))

    def _normal_equations(
        self, state: Floats, distance: Floats, jacobian: Floats, sd: Floats
    ) -> tuple[Floats, Floats]:
        """Return the (5, 5) normal matrix and (5,) gradient of the weighted least squares."""
        weight = self.effective_count / sd**2 / (1.0 + (distance / (ROBUST_SCALE * sd)) ** 2) ** 2
        normal = (jacobian * weight[:, None]).T @ jacobian
        gradient = jacobian.T @ (weight * distance)
        mean = (state[2] + state[4]) / 2
        for row in (np.array([0, 0, 0.5, 0, -0.5]), np.array([0, 0, 0, 1.0, 0])):
            row = row / (mean * self.shape_sd)
            normal += np.outer(row, row)
            gradient += row * (row @ state)
        return normal + np.eye(5) * 1e-9, gradient

    def _initial_guess(self) -> Floats:
        """Return the least-squares circle through all points (Kåsa) as the initial guess."""
        design = np.column_stack([self.points, np.ones(len(self.points))])
        weight = np.sqrt(np.where(self.is_edge, 1.0, 0.5))[:, None]
        target = (self.points**2).sum(axis=1)
        solved = np.linalg.lstsq(design * weight, target * weight[:, 0], rcond=None)[0]
        center = np.clip(solved[:2] / 2, -1.5, 1.5)
        radius = np.sqrt(np.clip(solved[2] + center @ center, 0.25, 4.0))
        return np.array([center[0], center[1], 1 / radius, 0.0, 1 / radius])


def _distances(points: Floats, state: Floats) -> tuple[Floats, Floats]:
    """Return the (N,) approximate distances of points from an ellipse, and their Jacobian.

    Distances are positive outside. `state` holds the center and the three entries of the symmetric
    shape matrix, so the Jacobian is (N, 5).
    """
    shape = _matrix(state)
    offset = points - state[:2]
    mapped = offset @ shape
    radius = np.maximum(np.linalg.norm(mapped, axis=1), 1e-9)
    unit = mapped / radius[:, None]
    normal = unit @ shape
    steep = np.maximum(np.linalg.norm(normal, axis=1), 1e-9)
    jacobian = np.column_stack(
        [
            -normal,
            unit[:, 0] * offset[:, 0],
            unit[:, 0] * offset[:, 1] + unit[:, 1] * offset[:, 0],
            unit[:, 1] * offset[:, 1],
        ]
    )
    return (radius - 1) / steep, jacobian / steep[:, None]


def _matrix(state: Floats) -> Floats:
    """Return the symmetric (2, 2) shape matrix from the five ellipse parameters."""
    return np.array([[state[2], state[3]], [state[3], state[4]]])


def _is_plausible(state: Floats) -> bool:
    """Return whether five ellipse parameters are finite and give reasonable axis lengths."""
    a, b, d = (float(v) for v in state[2:])
    if not math.isfinite(a + b + d + float(state[0]) + float(state[1])):
        return False
    mean = (a + d) / 2
    half = math.hypot((a - d) / 2, b)
    return mean - half > 0.05 and mean + half < 50.0


def _coverage(edge: Floats, center: Floats, shape: Floats, tolerance_px: float) -> float:
    """Return the fraction of an ellipse's angular sectors that have an edge point on it."""
    mapped = (edge - center) @ shape
    radius = np.linalg.norm(mapped, axis=1)
    on_it = np.abs(radius - 1) <= tolerance_px * float(np.linalg.eigvalsh(shape)[1])
    angle = np.arctan2(mapped[on_it, 1], mapped[on_it, 0])
    sectors = np.floor((angle + np.pi) / (2 * np.pi) * SECTORS).astype(int) % SECTORS
    return len(np.unique(sectors)) / SECTORS


@dataclass(frozen=True, slots=True)
class SizingParameters:
    """The thresholds that decide whether a detected fruitlet is sized."""

    fit: FitParameters = field(default_factory=FitParameters)
    uncertainty: Uncertainty = field(default_factory=Uncertainty)
    edge_bias_px: float = 0.0
    """The mean distance by which the network's zero contour lies outside the true edge."""
    min_score: float = 0.9
    """The score from which a detection is trusted. Weaker ones are often parts of two fruitlets.

    They are sized only if the network predicts its own width error, which reveals such outlines.
    """
    max_sd_mm: float = 0.6
    """A diameter with a larger standard deviation is not reported, except on large fruit."""
    allowed_sd_fraction: float = 0.06
    """A standard deviation within this fraction of the diameter is acceptable on large fruit."""
    max_sd_fraction: float = 0.12
    max_undetected_sd_fraction: float = 0.06
    """The limit for a fruitlet that has a low score or was added from a point."""
    min_coverage: float = 0.35
    min_visible_fraction: float = 0.55
    """With less of its body in view, such as behind its calyx, a fruitlet is only counted."""
    max_residual_px: float = 1.0
    max_residual_fraction: float = 0.03
    min_axis_ratio: float = 0.55
    max_depth_spread_mm: float = 6.0
    max_depth_spread_fraction: float = 0.25
    """A spread within this fraction of the diameter is acceptable on large fruit."""
    min_diameter_mm: float = 2.0
    max_diameter_mm: float = 120.0
    """Larger than any apple, so that no real object is refused for its size."""


@dataclass(frozen=True, slots=True, eq=False)
class Surface:
    """The raw disparity of one fruitlet's reliable pixels."""

    points_px: Floats
    """(N, 2) x, y in the image."""
    disparity_px: npt.NDArray[np.float32]
    """(N,)."""

    @classmethod
    def from_observation(cls, observed: Observation) -> Self:
        """Sample the image positions and disparities of pixels known to lie on the fruitlet."""
        return cls.from_mask(
            replace(observed.instance.visible, window=observed.known), observed.window
        )

    @classmethod
    def from_mask(cls, mask: Mask, window: DisparityWindow) -> Self:
        """Sample the image positions and disparities of a mask's pixels that have depth."""
        values = window.crop_to(mask.region)
        rows, columns = np.nonzero(mask.window & np.isfinite(values))
        step = len(rows) // MAX_PIXELS + 1
        rows, columns = rows[::step], columns[::step]
        points = np.stack([columns + mask.x0, rows + mask.y0], axis=1).astype(np.float64)
        return cls(points, values[rows, columns])

    @property
    def median_px(self) -> float | None:
        """The median disparity, or None if there are too few pixels."""
        enough = len(self.disparity_px) >= MIN_PIXELS
        return float(np.median(self.disparity_px)) if enough else None


def compute_diameter(
    fit: EllipseFit, surface: Surface, calibration: Calibration
) -> tuple[float, float]:
    """Return the equatorial diameter and the robust spread of the depth estimates, in mm."""
    focal = calibration.focal_px
    offset = (np.array(fit.center_px) - (calibration.cx_px, calibration.cy_px)) / focal
    oblique = float(np.sqrt(1 + offset @ offset))
    short_px = measure_width_px(fit, calibration)
    s = fit.radius_at(surface.points_px)
    used = s < RIM if (s < RIM).sum() >= MIN_PIXELS else np.ones(len(s), dtype=np.bool_)
    depth = calibration.range_mm(surface.disparity_px[used])
    ahead = np.sqrt(np.maximum(1 - s[used] ** 2, 0.0))
    tangent = short_px / 2 / focal
    sine = tangent / np.sqrt(1 + tangent**2)
    radius = 0.0
    for _ in range(4):
        # Distances are along the line of sight, and so is the surface's bulge.
        center = np.median(depth * oblique + radius * ahead)
        radius = float(center) * sine
    residual = depth * oblique + radius * ahead - center
    return float(2 * radius), _compute_robust_sd(residual)


def _compute_robust_sd(residuals: Floats) -> float:
    return float(1.4826 * np.median(np.abs(residuals)))  # the factor for normal errors


def _correct_obliqueness(shape: Floats, offset: Floats) -> Floats:
    """Transform an ellipse matrix to the plane perpendicular to its line of sight.

    `offset` is the (2,) distance of the center from the principal point, divided by the focal
    length. Locally, the image maps to that plane by J = cos (1 - (1 - cos) e e^T), where e points
    toward the principal point.
    """
    distance = float(np.linalg.norm(offset))
    if distance < 1e-9:
        return shape
    cosine = 1 / np.sqrt(1 + distance**2)
    toward = offset / distance
    stretch = (np.eye(2) + (1 / cosine - 1) * np.outer(toward, toward)) / cosine
    # The ellipse is |L J^-1 q| = 1. The symmetric root of its square has the same axes.
    turned = shape @ stretch
    values, axes = np.linalg.eigh(turned.T @ turned)
    return np.asarray(axes @ np.diag(np.sqrt(values)) @ axes.T, dtype=np.float64)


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
    observed: Observation, parameters: SizingParameters | None = None
) -> SizedOutline:
    """Measure a fruitlet's diameter from an ellipse fitted to its outline and its depth.

    This is the default method. The result's flags name any problems, such as occlusion or missing
    depth.
    """
    parameters = parameters or SizingParameters()
    surface = Surface.from_observation(observed)
    median = surface.median_px
    fit = _fit_outline(observed.instance, observed.occluders, parameters)
    problems = [Flag.CUT_BY_BORDER] if observed.is_cut else []
    if median is None:
        problems.append(Flag.NO_DEPTH)
    if fit is None:
        return SizedOutline(None, None, None, median, 1.0, (*problems, Flag.BAD_OUTLINE))
    ellipse = fit.ellipse
    visible = _visible_fraction(observed.instance, ellipse.area_px)
    problems += _outline_flags(fit, visible, observed.instance, parameters)
    diameter = sd = None
    if median is not None:
        calibration = observed.calibration
        diameter, spread = compute_diameter(fit, surface, calibration)
        outline_sd = fit.minor_sd_px * calibration.baseline_mm / median
        sd = parameters.uncertainty.sd_mm(diameter, outline_sd, observed.instance.width_sd)
        problems += _value_flags(diameter, sd, spread, parameters)
        limit_mm = parameters.max_undetected_sd_fraction * diameter
        if not observed.instance.is_detected and sd > limit_mm:
            problems.append(Flag.UNCERTAIN)
    flags = tuple(dict.fromkeys(problems))
    return SizedOutline(None if flags else diameter, sd, ellipse, median, visible, flags)


def size_without_depth(
    instance: Instance, occluders: Mask, px_per_mm: float, parameters: SizingParameters
) -> tuple[EllipseFit | None, SizedOutline]:
    """Fit an outline as `size_fruitlet` does, and size it roughly at an assumed image scale.

    Only the ratio of its standard deviation to its diameter does not depend on that scale.
    """
    fit = _fit_outline(instance, occluders, parameters)
    if fit is None:
        return None, SizedOutline(None, None, None, None, 1.0, (Flag.BAD_OUTLINE,))
    visible = _visible_fraction(instance, fit.ellipse.area_px)
    diameter_mm = fit.ellipse.minor_px / px_per_mm
    sd_mm = parameters.uncertainty.sd_mm(
        diameter_mm, fit.minor_sd_px / px_per_mm, instance.width_sd
    )
    problems = list(_outline_flags(fit, visible, instance, parameters))
    problems += _value_flags(diameter_mm, sd_mm, 0.0, parameters)
    if not instance.is_detected and sd_mm > parameters.max_undetected_sd_fraction * diameter_mm:
        problems.append(Flag.UNCERTAIN)
    flags = tuple(dict.fromkeys(problems))
    return fit, SizedOutline(
        None if flags else diameter_mm, sd_mm, fit.ellipse, None, visible, flags
    )


def measure_width_px(fit: EllipseFit, camera: Calibration) -> float:
    """Return the width that an outline would have if the camera looked straight at it."""
    offset = (np.array(fit.center_px) - (camera.cx_px, camera.cy_px)) / camera.focal_px
    return to_ellipse(fit.center_px, _correct_obliqueness(fit.shape, offset)).minor_px


def size_span(
    span_px: SpanPx, surface: Surface, calibration: Calibration
) -> tuple[float, float] | None:
    """Return the diameter and its standard deviation in mm from two marked edges.

    The rays through the marks touch the fruitlet, so half the angle between them is the viewing
    cone's. The result is None if the `surface` between the marks has too few pixels with depth.
    """
    if surface.median_px is None:
        return None
    ends_px = np.reshape(span_px, (2, 2)).astype(np.float64)
    rays = calibration.back_project(ends_px, np.ones(2))
    lengths = np.linalg.norm(rays, axis=1)
    sine = float(np.linalg.norm(rays[0] / lengths[0] - rays[1] / lengths[1])) / 2
    width_px = math.dist(*ends_px)
    s = np.linalg.norm(surface.points_px - get_center_px(span_px), axis=1) / (width_px / 2)
    ahead = np.sqrt(np.maximum(1 - s**2, 0.0))
    distances_mm = calibration.range_mm(surface.disparity_px) * lengths.mean()
    diameters_mm = 2 * distances_mm * sine / (1 - ahead * sine)
    diameter_mm = float(np.median(diameters_mm))
    spread_mm = _compute_robust_sd(diameters_mm - diameter_mm)
    relative_sd = math.hypot(math.sqrt(2) * MARK_SD_PX / width_px, SPAN_DEPTH_SD)
    return diameter_mm, math.hypot(relative_sd * diameter_mm, spread_mm)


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
    instance: Instance, occluders: Mask, parameters: SizingParameters
) -> EllipseFit | None:
    """Fit an ellipse to a fruitlet's outline, discounting occluded parts.

    The result is None if no ellipse fits.
    """
    mask = instance.visible
    outline = trace_zero_contour(instance.visible_logits, mask.x0, mask.y0)
    occluded = NO_POINTS
    is_edge = find_true_edge(outline, instance, occluders)
    if instance.whole_logits is not None:
        silhouette = trace_zero_contour(instance.whole_logits, mask.x0, mask.y0)
        occluded = find_occluded_arc(outline, silhouette)
    points = outline.points_px - parameters.edge_bias_px * outline.outward
    return fit_ellipse(points[is_edge], occluded, parameters.fit)


def _opencv_ellipse(points: Floats) -> Ellipse:
    """Fit an ellipse to (N, 2) points with `cv2.fitEllipse`, with the major axis first."""
    (x, y), (width, height), degrees = cv2.fitEllipse(points.astype(np.float32))
    angle = np.deg2rad(degrees if width >= height else degrees + 90.0)
    return Ellipse((float(x), float(y)), max(width, height), min(width, height), float(angle))


def _outline_flags(
    fit: EllipseFit, visible: float, instance: Instance, parameters: SizingParameters
) -> Iterator[Flag]:
    if fit.coverage < parameters.min_coverage or visible < parameters.min_visible_fraction:
        yield Flag.HIDDEN
    minor = fit.ellipse.minor_px
    rough = max(parameters.max_residual_px, parameters.max_residual_fraction * minor)
    flat = minor < parameters.min_axis_ratio * fit.ellipse.major_px
    is_weak = instance.width_sd is None and instance.score < parameters.min_score
    if fit.residual_px > rough or flat or is_weak:
        yield Flag.BAD_OUTLINE


def _value_flags(
    diameter_mm: float, sd_mm: float, spread_mm: float, parameters: SizingParameters
) -> Iterator[Flag]:
    """Yield flags if a diameter is too uncertain or implausible, or its depths disagree."""
    limit_mm = max(parameters.max_sd_mm, parameters.allowed_sd_fraction * diameter_mm)
    if sd_mm > min(limit_mm, parameters.max_sd_fraction * diameter_mm):
        yield Flag.HIDDEN
    plausible = parameters.min_diameter_mm <= diameter_mm <= parameters.max_diameter_mm
    relative_limit_mm = parameters.max_depth_spread_fraction * diameter_mm
    if spread_mm > max(parameters.max_depth_spread_mm, relative_limit_mm) or not plausible:
        yield Flag.OUTLIER
