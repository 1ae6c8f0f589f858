"""The bundle adjustment of a phone's pass: its cameras, fruitlets, focal length and card.

The frame is that of the card in its mean pose, and moves with the spur. A fruitlet is a ball at
rest in it, which each view sees as a center and a width. The card's known size sets the scale. It
swings around its mean pose, by an amount that is estimated too (MacKay 1992), and it may drift
steadily. A drift looks like a change of scale unless the camera comes back, and so it widens the ±
of a one-way arc.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, Self

import numpy as np
import numpy.typing as npt
from scipy.optimize import least_squares
from scipy.spatial.transform import Rotation
from threadpoolctl import threadpool_limits

from fieldcam.phone.outlines import OutlinedView
from fieldcam.phone.passes import guess_camera
from fieldcam.tracking.tracks import F64
from fieldcam.types import Calibration

CORNER_SD_PX, CENTER_SD_PX = 0.4, 0.7
FOCAL_SD = 0.35
"""The relative error of the guessed focal length, which allows for a phone's other lenses."""
SWING_SD = (0.12, 2.5)
"""The prior swing of a card in each view, in radians and in millimeters."""
SWING_PRIOR_COUNT = 1.0
"""How many observations that prior is worth."""
DRIFT_SD_MM = 6.0
CAMERA_SD = (0.3, 0.3, 0.3, 60.0, 60.0, 150.0)
"""How far a camera may be from its first estimate. This only steadies views that show little."""
OUTLIER_SD = 2.5
"""The residual at which the Cauchy loss halves its weight."""
SPUR_MM, SWAY_RAD = 35.0, 0.08
"""Farther from the aiming point, fruit may be another spur's, and so sways in proportion."""
MAX_EVALUATIONS = 20
CORNERS = np.array([(-1, 1, 0), (1, 1, 0), (1, -1, 0), (-1, -1, 0)]) / 2


class OutlineRef(NamedTuple):
    """The indices of a view in its pass, and of an outline in that view."""

    view: int
    outline: int


@dataclass(frozen=True, slots=True, eq=False)
class Fruit:
    """The outlines of one fruitlet in different views, and the ball that they show."""

    refs: tuple[OutlineRef, ...]
    center_mm: F64
    """(3,)"""
    covariance_mm2: F64
    """The (3, 3) uncertainty of its center."""
    diameter_mm: float


@dataclass(frozen=True, slots=True, eq=False)
class Geometry:
    """Where the V cameras of a pass were."""

    camera: Calibration
    rotations: F64
    """(V, 3, 3)"""
    translations_mm: F64
    """(V, 3). With `rotations`, they map the card's mean frame to each camera's."""
    aim_mm: F64
    """The (3,) point that the camera circled."""
    swing_sd: tuple[float, float] = SWING_SD

    @classmethod
    def guess(cls, views: Sequence[OutlinedView]) -> Self:
        """Place the cameras by their attitudes and tags. At least one view must have a tag."""
        rotations = Rotation.from_rotvec(
            [each.attitude_deg for each in views], degrees=True
        ).as_matrix()
        tagged = [k for k, view in enumerate(views) if view.tag is not None]
        tags_mm = np.array([view.tag.translation_mm for view in views if view.tag is not None])
        # The lines of sight meet at the aiming point. A weak pull keeps that near the card.
        across = rotations[tagged, :2].reshape(-1, 3)
        aim_mm = np.linalg.solve(
            across.T @ across + 0.2 * np.eye(3), -across.T @ tags_mm[:, :2].ravel()
        )
        ranges_mm = tags_mm[:, 2] + rotations[tagged, 2] @ aim_mm
        translations_mm = -rotations @ aim_mm
        translations_mm[:, 2] += np.interp(range(len(views)), tagged, ranges_mm)
        translations_mm[tagged] = tags_mm
        return cls(guess_camera(views[0].size_px), rotations, translations_mm, aim_mm)

    def to_camera(self, view: int, points_mm: F64) -> F64:
        """Map (..., 3) points to a view's camera frame."""
        return np.asarray(points_mm @ self.rotations[view].T + self.translations_mm[view])

    def estimate_sway_mm(self, centers_mm: F64) -> F64:
        """Return the (...) standard deviations of the sway of fruit at (..., 3) places."""
        beyond_mm = np.linalg.norm(centers_mm - self.aim_mm, axis=-1) - SPUR_MM
        return np.asarray(SWAY_RAD * beyond_mm.clip(min=0))


@dataclass(frozen=True, slots=True, eq=False)
class Adjustment:
    """The outcome of adjusting a pass."""

    geometry: Geometry
    fruit: list[Fruit]
    scale_sds: F64
    """The (N,) relative errors of the diameters that the geometry causes, without the outlines'."""


class _Unknowns(NamedTuple):
    """The parameters, each with any leading axes. A pose is a rotation vector and a translation."""

    log_zoom: F64
    """(1,) The change of the focal length. The ranges follow it, which keeps the two apart."""
    drift_mm: F64
    """(3,)"""
    cameras: F64
    """(V, 6)"""
    swings: F64
    """(V, 6)"""
    balls: F64
    """(N, 4) centers and log diameters."""


class _Problem:
    """The residuals of an adjustment, in standard deviations."""

    def __init__(
        self,
        views: Sequence[OutlinedView],
        geometry: Geometry,
        fruit: Sequence[Fruit],
        tag_size_mm: float,
    ) -> None:
        self.geometry = geometry
        self.view_count = len(views)
        refs = [ref for each in fruit for ref in each.refs]
        outlines = [views[ref.view].outlines[ref.outline] for ref in refs]
        self.view_of = np.array([ref.view for ref in refs])
        self.fruit_of = np.repeat(range(len(fruit)), [len(each.refs) for each in fruit])
        middle_px = geometry.camera.cx_px, geometry.camera.cy_px
        self.centers_px = np.array([each.center_px for each in outlines]) - middle_px
        self.widths_px = np.array([each.measure_width_px(geometry.camera) for each in outlines])
        self.width_sds = np.array([each.width_sd for each in outlines])
        sways = np.array([geometry.estimate_sway_mm(e.center_mm) / e.diameter_mm for e in fruit])
        wobbles = np.hypot(0.7 * self.width_sds, sways[self.fruit_of])
        self.center_sds_px = np.hypot(CENTER_SD_PX, wobbles * self.widths_px)[:, None]

        tags = {k: view.tag for k, view in enumerate(views) if view.tag is not None}
        self.tagged = np.array(list(tags))
        self.corners_px = np.array([tag.corners_px for tag in tags.values()]) - middle_px
        self.corners_mm = tag_size_mm * CORNERS
        times_s = np.array([view.time_s for view in views])
        self.progress = (times_s - times_s.mean())[:, None] / max(np.ptp(times_s), 1e-3)

        # Each card starts in the pose that its own corners give, so that they fit from the start.
        swings = np.zeros((len(views), 6))
        zoom = geometry.camera.focal_px / guess_camera(geometry.camera.size_px).focal_px
        for k, tag in tags.items():
            back = geometry.rotations[k].T
            swings[k, :3] = Rotation.from_matrix(back @ np.array(tag.rotation)).as_rotvec()
            swings[k, 3:] = back @ (
                np.array(tag.translation_mm) * (1, 1, zoom) - geometry.translations_mm[k]
            )
        self.log_zoom = np.log(zoom)
        self.cameras = np.hstack([np.zeros((len(views), 3)), geometry.translations_mm])
        balls = np.array([(*each.center_mm, np.log(each.diameter_mm)) for each in fruit])
        self.start = np.concatenate(
            [np.zeros(4), self.cameras.ravel(), swings.ravel(), balls.ravel()]
        )

    def unpack(self, x: F64) -> _Unknowns:
        """Name the parts of (..., P) parameters."""
        poses = 6 * self.view_count
        log_zoom, drift_mm, cameras, swings, balls = np.split(
            x, np.cumsum([1, 3, poses, poses]), -1
        )
        shape = *x.shape[:-1], -1
        return _Unknowns(
            log_zoom,
            drift_mm,
            cameras.reshape(*shape, 6),
            swings.reshape(*shape, 6),
            balls.reshape(*shape, 4),
        )

    def place_cameras(self, unknowns: _Unknowns) -> tuple[F64, F64]:
        """Return the (..., V, 3, 3) rotations and the (..., V, 3) translations."""
        translations_mm = unknowns.cameras[..., 3:].copy()
        translations_mm[..., 2] *= np.exp(unknowns.log_zoom)
        return _to_matrices(unknowns.cameras[..., :3]) @ self.geometry.rotations, translations_mm

    def compute_residuals(self, x: F64) -> F64:
        """Return the (R,) residuals of (P,) parameters."""
        return np.asarray(self._compute_batch(x[None])[0])

    def _compute_batch(self, x: F64) -> F64:
        """Return the (B, R) residuals of (B, P) parameters."""
        unknowns = self.unpack(x)
        rotations, translations_mm = self.place_cameras(unknowns)
        focal_px = self.geometry.camera.focal_px * np.exp(unknowns.log_zoom)

        balls = unknowns.balls[:, self.fruit_of]
        seen_mm = (rotations[:, self.view_of] @ balls[..., :3, None])[..., 0]
        seen_mm += translations_mm[:, self.view_of]
        centers_px = focal_px[..., None] * seen_mm[..., :2] / seen_mm[..., 2:].clip(min=1)
        log_widths = balls[..., 3] + np.log(focal_px / np.linalg.norm(seen_mm, axis=-1))

        shifts_mm = unknowns.swings[..., 3:] + self.progress * unknowns.drift_mm[:, None]
        cards_mm = (
            self.corners_mm @ _to_matrices(unknowns.swings[..., :3]).mT + shifts_mm[:, :, None]
        )
        cards_mm = (cards_mm @ rotations.mT + translations_mm[:, :, None])[:, self.tagged]
        corners_px = focal_px[..., None, None] * cards_mm[..., :2] / cards_mm[..., 2:].clip(min=1)

        parts = (
            _soften((centers_px - self.centers_px) / self.center_sds_px),
            _soften((log_widths - np.log(self.widths_px)) / self.width_sds),
            _soften((corners_px - self.corners_px) / CORNER_SD_PX),
            unknowns.swings / np.repeat(self.geometry.swing_sd, 3),
            (unknowns.cameras - self.cameras) / CAMERA_SD,
            (unknowns.log_zoom + self.log_zoom) / FOCAL_SD,
            unknowns.drift_mm / DRIFT_SD_MM,
        )
        return np.hstack([each.reshape(len(x), -1) for each in parts])

    def compute_jacobian(self, x: F64) -> F64:
        """Return the (R, P) derivatives of the residuals, by finite differences.

        A residual depends on only one view and one fruit, so all of them are varied at once.
        """
        views = self.view_count
        fruit = self.fruit_of[-1] + 1
        groups = np.r_[
            0:4,
            np.tile(np.r_[4:10], views),
            np.tile(np.r_[10:16], views),
            np.tile(np.r_[16:20], fruit),
        ]
        step = 1e-6
        residuals = self._compute_batch(x + step * (np.arange(-1, 20)[:, None] == groups))
        slopes = (residuals[1:] - residuals[0]) / step
        return np.asarray(slopes[groups].T * self._list_dependencies())

    def _list_dependencies(self) -> npt.NDArray[np.bool_]:
        """Return whether each of the (R, P) derivatives can differ from zero."""
        poses = np.repeat(range(self.view_count), 6)
        views = np.r_[
            self.view_of.repeat(2), self.view_of, self.tagged.repeat(8), poses, poses, [-1] * 4
        ]
        fruit = np.full(len(views), -1)
        fruit[: 3 * len(self.fruit_of)] = np.r_[self.fruit_of.repeat(2), self.fruit_of]
        on_view = views[:, None] == poses
        on_fruit = fruit[:, None] == np.repeat(range(self.fruit_of[-1] + 1), 4)
        return np.hstack([np.ones((len(views), 4), np.bool_), on_view, on_view, on_fruit])


def adjust(
    views: Sequence[OutlinedView], geometry: Geometry, fruit: Sequence[Fruit], tag_size_mm: float
) -> Adjustment:
    """Fit a pass's geometry and at least one fruit, starting from their estimates.

    The swing's size is estimated from the fit, so it takes effect in the next call.
    """
    problem = _Problem(views, geometry, fruit, tag_size_mm)
    # With a second thread on a busy computer, the solver took twenty times as long.
    with threadpool_limits(1, "blas"):
        solution = least_squares(
            problem.compute_residuals,
            problem.start,
            problem.compute_jacobian,
            x_scale="jac",
            ftol=1e-3,
            max_nfev=MAX_EVALUATIONS,
        )
        jacobian = np.asarray(solution.jac, np.float64)
        covariance = np.linalg.inv(jacobian.T @ jacobian + 1e-6 * np.eye(len(solution.x)))
    found = problem.unpack(solution.x)
    variances = problem.unpack(np.diag(covariance))
    rotations, translations_mm = problem.place_cameras(found)
    camera = replace(
        geometry.camera, focal_px=geometry.camera.focal_px * float(np.exp(found.log_zoom[0]))
    )
    swing_sd = _estimate_swing_sd(found.swings, variances.swings, geometry.swing_sd)
    fitted = [
        replace(each, center_mm=ball[:3], diameter_mm=float(np.exp(ball[3])))
        for each, ball in zip(fruit, found.balls, strict=True)
    ]
    of_outlines = 1 / np.bincount(problem.fruit_of, problem.width_sds**-2)
    scale_sds = np.sqrt((variances.balls[:, 3] - of_outlines).clip(min=0))
    return Adjustment(
        Geometry(camera, rotations, translations_mm, geometry.aim_mm, swing_sd), fitted, scale_sds
    )


def _estimate_swing_sd(
    swings: F64, variances: F64, assumed: tuple[float, float]
) -> tuple[float, float]:
    """Return the size of (V, 6) swings, counting each as far as the views determine it."""
    squares = (swings**2).reshape(-1, 2, 3).sum(axis=(0, 2))
    determined = (1 - variances.reshape(-1, 2, 3) / np.square(assumed)[:, None]).sum(axis=(0, 2))
    squares += SWING_PRIOR_COUNT * np.square(SWING_SD)
    turn_rad, shift_mm = np.sqrt(squares / (determined + SWING_PRIOR_COUNT)).tolist()
    return turn_rad, shift_mm


def _soften(residuals: F64) -> F64:
    """Return residuals whose squares are the Cauchy loss. The priors must not get that loss."""
    return np.asarray(
        np.sign(residuals) * OUTLIER_SD * np.sqrt(np.log1p((residuals / OUTLIER_SD) ** 2))
    )


def _to_matrices(vectors_rad: F64) -> F64:
    return np.asarray(Rotation.from_rotvec(vectors_rad.reshape(-1, 3)).as_matrix()).reshape(
        *vectors_rad.shape, 3
    )
