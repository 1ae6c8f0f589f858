"""The bundle adjustment of a phone's pass: its cameras, fruitlets, focal length and card.

The frame is that of the card in its mean pose, and moves with the spur. A fruitlet is a sphere at
rest in it, which each view sees as a center and a width. The card's known size sets the scale. It
swings around its mean pose, by an amount that is estimated too (MacKay 1992), and it may drift
steadily. A drift looks like a change of scale unless the camera comes back, and so it widens the sd
of a one-way arc.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple, Self

import numpy as np
import numpy.typing as npt
from scipy.linalg import cho_factor, cho_solve
from scipy.spatial.transform import Rotation

from fieldcam.tracking.tracks import F64
from fieldcam.types import Calibration
from fieldcam.types.pass_results import CameraPose, Track
from fieldcam.types.results import TYPICAL_DIAMETER_MM
from fieldcam.vision.monocular.outlines import OutlinedView
from fieldcam.vision.monocular.view_selection import guess_camera

CORNER_SD_PX, CENTER_SD_PX = 0.4, 0.7
FOCAL_SD = 0.35
"""The relative error of the guessed focal length, which allows for a phone's other lenses."""
SWING_SD = (0.12, 2.5)
"""The prior swing of a card in each view, in radians and in millimeters."""
SWING_PRIOR_COUNT = 1.0
"""How many observations that prior is worth."""
DRIFT_SD_MM = 6.0
TAGGED_SD = (0.3, 0.3, 0.3, 60.0, 60.0, 150.0)
"""How far a camera may be from its estimate. With a tag, this only steadies the solver."""
UNTAGGED_SD = (0.18, 0.18, 0.18, 15.0, 15.0, 25.0)
OUTLIER_SD = 2.5
"""The residual at which the Cauchy loss halves its weight."""
SPUR_MM = 35.0
"""About how far a cluster's fruit is from its center. Beyond that, it may be another spur's."""
SWAY_RAD = 0.08
"""How such fruit sways with its distance, in a wind that gives the card its prior swing."""
LOG_SIZE_SD = 0.5
"""The spread of the log diameters of unrelated fruit."""
RAY_SD_MM = 0.3
TRIANGULATIONS = 5
"""Each gives less weight to the rays that missed the last, so that a wrong link moves no sphere."""
MAX_STEPS = 12
MIN_GAIN = 0.3
"""The solver stops when a step lowers the sum of the squared residuals by less."""
CORNERS = np.array([(-1, 1, 0), (1, 1, 0), (1, -1, 0), (-1, -1, 0)]) / 2


@dataclass(frozen=True, slots=True, eq=False)
class PassGeometry:
    """The intrinsics and the V camera poses of a phone pass, with the cluster's center."""

    camera: Calibration
    rotations: F64
    """(V, 3, 3)"""
    translations_mm: F64
    """(V, 3). With `rotations`, they map the card's mean frame to each camera's."""
    center_mm: F64
    """The (3,) center of the cluster. Until fruit is fitted, it is the point that was circled."""
    swing_sd: tuple[float, float] = SWING_SD

    @classmethod
    def guess(cls, views: Sequence[OutlinedView]) -> Self:
        """Initialize the poses from the views' orientations and tags. One view must have a tag."""
        rotations = Rotation.from_rotvec(
            [view.attitude_deg for view in views], degrees=True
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

    def get_pose(self, view: int) -> CameraPose:
        """Return a view's camera pose in the form that results store."""
        first, second, third = map(tuple, self.rotations[view].tolist())
        return CameraPose((first, second, third), tuple(self.translations_mm[view].tolist()))

    def to_camera(self, view: int, points_mm: F64) -> F64:
        """Map (..., 3) points to a view's camera frame."""
        return np.asarray(points_mm @ self.rotations[view].T + self.translations_mm[view])

    def estimate_sway_mm(self, centers_mm: F64) -> F64:
        """Return the (...) standard deviations of the sway of fruit at (..., 3) places."""
        beyond_mm = np.linalg.norm(centers_mm - self.center_mm, axis=-1) - SPUR_MM
        wind = min(self.swing_sd[1] / SWING_SD[1], 1)
        return np.asarray(wind * SWAY_RAD * beyond_mm.clip(min=0))


@dataclass(frozen=True, slots=True, eq=False)
class FittedSphere:
    """The sphere that bundle adjustment fitted to one fruit's track, with its residuals."""

    track: Track
    center_mm: F64
    """(3,)"""
    scale_sd: float
    """The relative error of its diameter that the geometry causes, without that of its outlines."""
    residuals_sd: F64
    """The (K,) reprojection errors of its outlines' centers, in standard deviations."""


@dataclass(frozen=True, slots=True, eq=False)
class Adjustment:
    """The result of bundle adjustment: the refined cameras and a sphere for each track."""

    geometry: PassGeometry
    fruit: list[FittedSphere]


class _Parameters(NamedTuple):
    """The bundle adjustment's parameters by name. A pose is a rotation vector and a translation."""

    log_zoom: F64
    """(1,) The focal length's log scale. The cameras' depths share it, to decorrelate the two."""
    drift_mm: F64
    """(3,)"""
    cameras: F64
    """(V, 6)"""
    swings: F64
    """(V, 6)"""
    spheres: F64
    """(N, 4) centers and log diameters."""


class _BundleProblem:
    """The least-squares problem of bundle adjustment, with residuals in standard deviations."""

    def __init__(
        self,
        views: Sequence[OutlinedView],
        geometry: PassGeometry,
        tracks: Sequence[Track],
        tag_size_mm: float,
    ) -> None:
        self.geometry = geometry
        self.view_count = len(views)
        self.fruit_count = len(tracks)
        refs = [ref for track in tracks for ref in track]
        outlines = [views[ref.view].outlines[ref.outline] for ref in refs]
        self.view_of = np.array([ref.view for ref in refs])
        self.fruit_of = np.repeat(range(len(tracks)), [len(track) for track in tracks])
        center_px = geometry.camera.cx_px, geometry.camera.cy_px
        self.centers_px = np.array([outline.center_px for outline in outlines]) - center_px
        self.widths_px = np.array(
            [outline.measure_width_px(geometry.camera) for outline in outlines]
        )
        self.width_sds = np.array([outline.width_sd for outline in outlines])
        spheres = self._triangulate()
        sways = geometry.estimate_sway_mm(spheres[:, :3]) / np.exp(spheres[:, 3])
        relative_sds = np.hypot(0.7 * self.width_sds, sways[self.fruit_of])
        self.center_sds_px = np.hypot(CENTER_SD_PX, relative_sds * self.widths_px)[:, None]

        tags = {k: view.tag for k, view in enumerate(views) if view.tag is not None}
        self.tagged = np.array(list(tags))
        self.corners_px = np.array([tag.corners_px for tag in tags.values()]) - center_px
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
        self.camera_sds = np.array([TAGGED_SD if view.tag else UNTAGGED_SD for view in views])
        self.start = np.concatenate(
            [np.zeros(4), self.cameras.ravel(), swings.ravel(), spheres.ravel()]
        )

    def _triangulate(self) -> F64:
        """Return the (N, 4) spheres where each track's rays meet, or else near the center."""
        geometry = self.geometry
        focal_px = geometry.camera.focal_px
        rotations = geometry.rotations[self.view_of]
        cameras_mm = -np.einsum("kij,ki->kj", rotations, geometry.translations_mm[self.view_of])
        ahead = np.column_stack([self.centers_px, np.full(len(rotations), focal_px)])
        rays = np.einsum("kij,ki->kj", rotations, ahead / np.linalg.norm(ahead, axis=1)[:, None])
        is_in_track = np.arange(self.fruit_count)[:, None] == self.fruit_of

        across = np.eye(3) - rays[:, :, None] * rays[:, None]
        gaps_mm = np.zeros(len(rays))
        for _ in range(TRIANGULATIONS):
            variances_mm2 = RAY_SD_MM**2 + (self.width_sds * TYPICAL_DIAMETER_MM) ** 2
            variances_mm2 *= 1 + (gaps_mm / SWING_SD[1]) ** 2
            weighted = across / variances_mm2[:, None, None]
            precisions = np.tensordot(is_in_track, weighted, 1) + np.eye(3) / SPUR_MM**2
            pulls = is_in_track @ np.einsum("kij,kj->ki", weighted, cameras_mm)
            pulls += geometry.center_mm / SPUR_MM**2
            centers_mm = np.linalg.solve(precisions, pulls[..., None])[..., 0]
            offsets_mm = centers_mm[self.fruit_of] - cameras_mm
            gaps_mm = np.linalg.norm(np.cross(offsets_mm, rays), axis=1)

        distances_mm = np.linalg.norm(offsets_mm, axis=1)
        weights = is_in_track * self.width_sds**-2
        log_mm = weights @ np.log(self.widths_px * distances_mm / focal_px) / weights.sum(axis=1)
        return np.column_stack([centers_mm, log_mm])

    def unpack(self, x: F64) -> _Parameters:
        """Split (..., P) parameter vectors into their named parts."""
        poses = 6 * self.view_count
        log_zoom, drift_mm, cameras, swings, spheres = np.split(
            x, np.cumsum([1, 3, poses, poses]), -1
        )
        shape = *x.shape[:-1], -1
        return _Parameters(
            log_zoom,
            drift_mm,
            cameras.reshape(*shape, 6),
            swings.reshape(*shape, 6),
            spheres.reshape(*shape, 4),
        )

    def compute_poses(self, parameters: _Parameters) -> tuple[F64, F64]:
        """Return the (..., V, 3, 3) rotations and the (..., V, 3) translations."""
        translations_mm = parameters.cameras[..., 3:].copy()
        translations_mm[..., 2] *= np.exp(parameters.log_zoom)
        return _to_matrices(parameters.cameras[..., :3]) @ self.geometry.rotations, translations_mm

    def compute_residuals(self, x: F64) -> F64:
        """Return the (R,) residuals of (P,) parameters."""
        return np.asarray(self._compute_batch(x[None])[0])

    def _compute_batch(self, x: F64) -> F64:
        """Return the (B, R) residuals of (B, P) parameters."""
        parameters = self.unpack(x)
        rotations, translations_mm = self.compute_poses(parameters)
        focal_px = self.geometry.camera.focal_px * np.exp(parameters.log_zoom)

        spheres = parameters.spheres[:, self.fruit_of]
        seen_mm = (rotations[:, self.view_of] @ spheres[..., :3, None])[..., 0]
        seen_mm += translations_mm[:, self.view_of]
        centers_px = focal_px[..., None] * seen_mm[..., :2] / seen_mm[..., 2:].clip(min=1)
        log_widths = spheres[..., 3] + np.log(focal_px / np.linalg.norm(seen_mm, axis=-1))

        shifts_mm = parameters.swings[..., 3:] + self.progress * parameters.drift_mm[:, None]
        cards_mm = (
            self.corners_mm @ _to_matrices(parameters.swings[..., :3]).mT + shifts_mm[:, :, None]
        )
        cards_mm = (cards_mm @ rotations.mT + translations_mm[:, :, None])[:, self.tagged]
        corners_px = focal_px[..., None, None] * cards_mm[..., :2] / cards_mm[..., 2:].clip(min=1)

        parts = (
            _apply_cauchy_loss((centers_px - self.centers_px) / self.center_sds_px),
            _apply_cauchy_loss((log_widths - np.log(self.widths_px)) / self.width_sds),
            _apply_cauchy_loss((corners_px - self.corners_px) / CORNER_SD_PX),
            parameters.swings / np.repeat(self.geometry.swing_sd, 3),
            (parameters.cameras - self.cameras) / self.camera_sds,
            (parameters.log_zoom + self.log_zoom) / FOCAL_SD,
            parameters.drift_mm / DRIFT_SD_MM,
        )
        return np.hstack([part.reshape(len(x), -1) for part in parts])

    def compute_jacobian(self, x: F64) -> F64:
        """Return the (R, P) derivatives of the residuals, by finite differences.

        A residual depends on only one view and one fruit, so all of them are varied at once.
        """
        views = self.view_count
        groups = np.r_[
            0:4,
            np.tile(np.r_[4:10], views),
            np.tile(np.r_[10:16], views),
            np.tile(np.r_[16:20], self.fruit_count),
        ]
        step = 1e-6
        residuals = self._compute_batch(x + step * (np.arange(-1, 20)[:, None] == groups))
        slopes = (residuals[1:] - residuals[0]) / step
        return np.asarray(slopes[groups].T * self._dependencies)

    @cached_property
    def _dependencies(self) -> npt.NDArray[np.bool_]:
        """Whether each of the (R, P) derivatives can differ from zero."""
        poses = np.repeat(range(self.view_count), 6)
        views = np.r_[
            self.view_of.repeat(2), self.view_of, self.tagged.repeat(8), poses, poses, [-1] * 4
        ]
        fruit = np.full(len(views), -1)
        fruit[: 3 * len(self.fruit_of)] = np.r_[self.fruit_of.repeat(2), self.fruit_of]
        on_view = views[:, None] == poses
        on_fruit = fruit[:, None] == np.repeat(range(self.fruit_count), 4)
        return np.hstack([np.ones((len(views), 4), np.bool_), on_view, on_view, on_fruit])


def adjust_bundle(
    views: Sequence[OutlinedView],
    geometry: PassGeometry,
    tracks: Sequence[Track],
    tag_size_mm: float,
) -> Adjustment:
    """Fit the cameras and one sphere per track to the tag corners and the fruit outlines.

    The swing's size and the cluster's center are estimated too, and take effect in the next call.
    """
    problem = _BundleProblem(views, geometry, tracks, tag_size_mm)
    solution, precision = _minimize(problem)
    parameters = problem.unpack(solution)
    variances = problem.unpack(np.diag(np.linalg.inv(precision)))
    rotations, translations_mm = problem.compute_poses(parameters)
    focal_px = geometry.camera.focal_px * float(np.exp(parameters.log_zoom[0]))
    camera = replace(geometry.camera, focal_px=focal_px)
    swing_sd = _estimate_swing_sd(parameters.swings, variances.swings, geometry.swing_sd)

    robust_residuals = problem.compute_residuals(solution)[: problem.centers_px.size].reshape(-1, 2)
    residuals_sd = OUTLIER_SD * np.sqrt(np.expm1((robust_residuals / OUTLIER_SD) ** 2).sum(axis=1))
    of_outlines = 1 / np.bincount(problem.fruit_of, problem.width_sds**-2)
    scale_sds = np.sqrt((variances.spheres[:, 3] - of_outlines).clip(min=0)).tolist()
    centers_mm = parameters.spheres[:, :3]
    fruit = [
        FittedSphere(track, centers_mm[k], scale_sds[k], residuals_sd[problem.fruit_of == k])
        for k, track in enumerate(tracks)
    ]

    # The point that was circled may be well behind the fruit. Recenter on the fruit, with less
    # weight for distant neighbors.
    apart = np.linalg.norm(centers_mm - geometry.center_mm, axis=1) / SPUR_MM
    center_mm = np.average(centers_mm[problem.fruit_of], 0, 1 / (1 + apart[problem.fruit_of] ** 4))
    return Adjustment(PassGeometry(camera, rotations, translations_mm, center_mm, swing_sd), fruit)


def predict_spheres(
    views: Sequence[OutlinedView],
    geometry: PassGeometry,
    tracks: Sequence[Track],
    tag_size_mm: float,
) -> tuple[F64, F64]:
    """Triangulate a sphere from each of N tracks, and return them with their joint covariance.

    Returns:
        The (N, 4) centers in mm with the log diameters, and their (4 N, 4 N) covariance. That
        includes the errors of the cameras, which the spheres share.
    """
    problem = _BundleProblem(views, geometry, tracks, tag_size_mm)
    jacobian = problem.compute_jacobian(problem.start)
    spheres = problem.unpack(problem.start).spheres
    prior = np.full(len(problem.start), 1e-6)
    prior[-spheres.size :] = np.tile([SPUR_MM, SPUR_MM, SPUR_MM, LOG_SIZE_SD], len(tracks)) ** -2
    covariance = np.linalg.inv(jacobian.T @ jacobian + np.diag(prior))
    return spheres, np.asarray(covariance[-spheres.size :, -spheres.size :], np.float64)


def _minimize(problem: _BundleProblem) -> tuple[F64, F64]:
    """Return the (P,) best parameters and their (P, P) precision, by Levenberg and Marquardt.

    SciPy's solver decomposes the whole Jacobian in each step, which takes several times as long.
    """
    x = problem.start
    residuals = problem.compute_residuals(x)
    damping = 1e-6
    for _ in range(MAX_STEPS):
        jacobian = problem.compute_jacobian(x)
        precision = jacobian.T @ jacobian + 1e-6 * np.eye(len(x))
        gain = 0.0
        while gain <= 0 and damping < 1e3:
            damped = precision + damping * np.diag(np.diag(precision))
            trial = x - cho_solve(cho_factor(damped), jacobian.T @ residuals)
            after = problem.compute_residuals(trial)
            gain = float(residuals @ residuals - after @ after)
            damping *= 0.2 if gain > 0 else 10
        if gain > 0:
            x = trial
            residuals = after
        if gain < MIN_GAIN:
            break
    return x, precision


def _estimate_swing_sd(
    swings: F64, variances: F64, assumed: tuple[float, float]
) -> tuple[float, float]:
    """Estimate the sd of the card's rotation and translation from its (V, 6) fitted swings."""
    squares = (swings**2).reshape(-1, 2, 3).sum(axis=(0, 2))
    determined = (1 - variances.reshape(-1, 2, 3) / np.square(assumed)[:, None]).sum(axis=(0, 2))
    squares += SWING_PRIOR_COUNT * np.square(SWING_SD)
    turn_rad, shift_mm = np.sqrt(squares / (determined + SWING_PRIOR_COUNT)).tolist()
    return turn_rad, shift_mm


def _apply_cauchy_loss(residuals: F64) -> F64:
    """Return residuals whose squares are the Cauchy loss. The priors must not get that loss."""
    return np.asarray(
        np.sign(residuals) * OUTLIER_SD * np.sqrt(np.log1p((residuals / OUTLIER_SD) ** 2))
    )


def _to_matrices(vectors_rad: F64) -> F64:
    return np.asarray(Rotation.from_rotvec(vectors_rad.reshape(-1, 3)).as_matrix()).reshape(
        *vectors_rad.shape, 3
    )
