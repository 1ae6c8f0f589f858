"""Robust ellipse fitting to a partial outline, with an uncertainty estimate.

The ellipse is the set of points p with |L (p - c)| = 1, where L is symmetric. Its five parameters
are fitted by Gauss-Newton on first-order geometric distances, with reweighting to suppress
outliers. A weak shape prior reflects that fruitlets are only slightly prolate, and the network's
prediction of the occluded arc has a low weight. Both matter only if the visible arc is short.
"""

from __future__ import annotations

import math
from dataclasses import dataclass

import numpy as np

from fieldcam.types import BoolMask, Ellipse, Floats

MAX_ITERATIONS = 15
TOLERANCE = 1e-4
"""The step size at which the fit has converged, relative to the outline's size."""
ROBUST_SCALE = 3.0
"""The residual in standard deviations at which a point's weight falls to 25% (Geman-McClure)."""
SECTORS = 36


@dataclass(frozen=True, slots=True)
class FitParameters:
    """The noise model of an outline."""

    edge_sd_px: float = 0.2
    occluded_sd_fraction: float = 0.05
    """The standard deviation of the predicted occluded arc, as a fraction of the width."""
    correlation_px: float = 8.0
    """Outline points closer than this have correlated errors."""
    shape_sd: float = 0.05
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
        return float(1.4826 * np.median(np.abs(distance)))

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
    mean, half = (a + d) / 2, math.hypot((a - d) / 2, b)
    return mean - half > 0.05 and mean + half < 50.0


def _coverage(edge: Floats, center: Floats, shape: Floats, tolerance_px: float) -> float:
    """Return the fraction of an ellipse's angular sectors that have an edge point on it."""
    mapped = (edge - center) @ shape
    radius = np.linalg.norm(mapped, axis=1)
    on_it = np.abs(radius - 1) <= tolerance_px * float(np.linalg.eigvalsh(shape)[1])
    angle = np.arctan2(mapped[on_it, 1], mapped[on_it, 0])
    sectors = np.floor((angle + np.pi) / (2 * np.pi) * SECTORS).astype(int) % SECTORS
    return len(np.unique(sectors)) / SECTORS
