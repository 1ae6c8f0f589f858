"""Probabilistic alignment of a cluster between two captures.

A pose hypothesis rotates, scales and translates the first capture's centered points onto the
second's. Many hypotheses are handled at once, along the first axis (H) of every array.

The match model gives the log odds that two sightings are the same fruitlet. If they are, their
positions differ by stem movement, growth and measurement error, and their sizes by nonnegative
growth. Different fruitlets can be anywhere in the cluster and have any size. The parameters were
measured on rendered tuning blocks (`export.evaluate.study_captures`).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation
from scipy.special import log_ndtr

from fieldcam.growth.tracks import F64, ClusterPoints

Bools = npt.NDArray[np.bool_]
Ints = npt.NDArray[np.intp]
UNMATCHED = -1
"""The partner index of an unmatched fruitlet."""
STEPS = 2
"""Gauss-Newton iterations. The problem is nearly linear."""
SAME_GAP_SD = 3.0
"""Two inter-fruitlet distances correspond only if they differ by fewer standard deviations."""
MIN_SINE = 1e-7
"""Below this sine, the axis of a half turn is numerically undefined."""
ANYWHERE_SD_MM = 100.0
"""The prior standard deviation of a cluster's center if there is no tag."""


@dataclass(frozen=True, slots=True)
class MatchModel:
    """A model of movement and growth between two captures. `_sd` is a standard deviation."""

    still_sd_mm: float = 2.0
    """The per-axis position error within a cluster on the same day, mostly from depth."""
    bent_sd_mm: float = 4.8
    """The same error on different days, when stems bend and fruitlets push each other aside."""
    rotation_sd_rad: float = 0.45
    """The cluster's apparent rotation about each axis, from both the camera and the spur."""
    swing_sd_mm: float = 15.0
    """The per-axis movement of the cluster's center relative to its tag."""
    spread_per_day: float = 0.032
    """The relative daily growth of the distances between fruitlet centers."""
    spread_sd_per_day: float = 0.03
    rate_mm_per_day: float = 0.45
    rate_sd_mm_per_day: float = 0.35
    size_sd_mm: float = 0.3
    """The floor on a size's standard deviation, because the worst errors go undetected."""
    reach_mm: float = 110.0
    """The side of the cube in which an unrelated detection may lie."""
    size_range_mm: float = 8.0
    seen_fraction: float = 0.9
    """The fraction of one capture's fruitlets that the other also shows."""

    def position_sd_mm(self, days: float) -> float:
        """Return the per-axis standard deviation of a fruitlet's position."""
        return self.still_sd_mm if days == 0 else self.bent_sd_mm

    def spread_sd(self, days: float) -> float:
        """Return the standard deviation of the cluster's log scale change."""
        return 0.01 + self.spread_sd_per_day * abs(days)

    def position_log_odds(self, gaps_mm: F64, days: float) -> F64:
        """Return (..., N, M) log odds that two detections are one fruitlet, by position.

        `gaps_mm` holds their (..., N, M, 3) position differences after alignment.
        """
        sd = self.position_sd_mm(days)
        log_odds = -((gaps_mm**2).sum(axis=-1)) / (2 * sd**2)
        log_odds += 3 * np.log(self.reach_mm / (sd * np.sqrt(2 * np.pi)))
        fraction = self.seen_fraction
        log_odds += np.log(fraction / (1 - fraction) ** 2) / 2
        return np.asarray(log_odds)

    def size_log_odds(self, first: ClusterPoints, second: ClusterPoints, days: float) -> F64:
        """Return (N, M) log odds that two detections are one fruitlet, by plausible growth.

        The log odds are 0 where either size is missing.
        """
        grown_mm = second.diameters_mm[None, :] - first.diameters_mm[:, None]
        error_mm = np.hypot.outer(*(np.fmax(p.sds_mm, self.size_sd_mm) for p in (first, second)))
        odds = self._growth_log_density(grown_mm, error_mm, days) + np.log(self.size_range_mm)
        return np.asarray(np.where(np.isfinite(odds), odds, 0.0))

    def _growth_log_density(self, grown_mm: F64, error_mm: F64, days: float) -> F64:
        """Return the log density of zero-truncated normal growth plus a normal error."""
        mean_mm, sd_mm = self.rate_mm_per_day * days, self.rate_sd_mm_per_day * days
        total_mm = np.hypot(sd_mm, error_mm)
        density = -(((grown_mm - mean_mm) / total_mm) ** 2) / 2
        density -= np.log(total_mm * np.sqrt(2 * np.pi))
        if days == 0:
            return np.asarray(density)
        likely = (grown_mm * sd_mm**2 + mean_mm * error_mm**2) / (sd_mm * error_mm * total_mm)
        return np.asarray(density + log_ndtr(likely) - log_ndtr(mean_mm / sd_mm))


@dataclass(frozen=True, slots=True, eq=False)
class PosePrior:
    """The prior on a cluster's pose before its fruitlets are matched."""

    rotation: F64
    """(H, 3, 3)"""
    center_mm: F64
    """The (H, 3) center in the second camera's frame."""
    center_sd_mm: float
    log_scale: float
    log_scale_sd: float
    rotation_sd_rad: float

    def select(self, chosen: Ints) -> PosePrior:
        """Return the priors at the given (n,) indices."""
        return PosePrior(
            self.rotation[chosen], self.center_mm[chosen], self.center_sd_mm, self.log_scale,
            self.log_scale_sd, self.rotation_sd_rad,
        )  # fmt: skip

    @property
    def sd(self) -> F64:
        """The (7,) standard deviations of the rotation, center and log scale."""
        return np.array(
            [self.rotation_sd_rad] * 3 + [self.center_sd_mm] * 3 + [self.log_scale_sd], np.float64
        )


@dataclass(frozen=True, slots=True, eq=False)
class Poses:
    """Pose hypotheses, each with its prior."""

    rotation: F64
    """(H, 3, 3)"""
    center_mm: F64
    """(H, 3)"""
    log_scale: F64
    """(H,)"""
    prior: PosePrior

    def __len__(self) -> int:
        return len(self.rotation)

    def select(self, chosen: Ints) -> Poses:
        """Return the hypotheses at the given (n,) indices."""
        return Poses(
            self.rotation[chosen], self.center_mm[chosen], self.log_scale[chosen],
            self.prior.select(chosen),
        )  # fmt: skip

    def offsets(self, centers_mm: F64) -> F64:
        """Return the (H, N, 3) rotated and scaled offsets of points from the cluster's center."""
        turned = np.einsum("hij,nj->hni", self.rotation, centers_mm)
        return np.asarray(turned * np.exp(self.log_scale)[:, None, None])

    def transform(self, centers_mm: F64) -> F64:
        """Return the (H, N, 3) points in the second camera's frame."""
        return self.offsets(centers_mm) + self.center_mm[:, None]

    def prior_cost(self) -> F64:
        """Return the (H,) negative log prior, up to a constant."""
        return np.asarray(((self._deviation() / self.prior.sd) ** 2).sum(axis=1) / 2)

    def _deviation(self) -> F64:
        """Return the (H, 7) deviations of the rotation, center and log scale from the prior."""
        turn = to_rotation_vectors(self.rotation @ self.prior.rotation.transpose(0, 2, 1))
        shift = self.center_mm - self.prior.center_mm
        spread = self.log_scale - self.prior.log_scale
        return np.concatenate([turn, shift, spread[:, None]], axis=1)

    def fit(self, source: F64, target: F64, matched: Bools, sd_mm: float) -> tuple[Poses, F64]:
        """Fit the most likely poses for (N, 3) points matched to (H, N, 3) targets.

        Returns:
            The poses, and the (H,) log ratio of posterior to prior volume (Laplace approximation).
        """
        poses = self
        for _ in range(STEPS):
            poses, precision = poses._step(source, target, matched, sd_mm)
        return poses, -np.linalg.slogdet(precision)[1] / 2 - np.log(self.prior.sd).sum()

    def precision(self, source: F64, matched: Bools, sd_mm: float) -> F64:
        """Return the (H, 7, 7) precision matrices of the rotation, center and log scale."""
        return self._precision_from_jacobian(self._jacobian(source, matched), sd_mm)

    def _precision_from_jacobian(self, jacobian: F64, sd_mm: float) -> F64:
        """Return the (H, 7, 7) posterior precision matrices from an (H, N, 3, 7) Jacobian.

        `sd_mm` is the per-axis standard deviation of a fruitlet's position.
        """
        flat = jacobian.reshape(len(self), -1, jacobian.shape[-1])
        held = flat.transpose(0, 2, 1) @ flat / sd_mm**2
        return np.asarray(held + np.diag(self.prior.sd**-2))

    def _jacobian(self, source: F64, matched: Bools) -> F64:
        """Return the (H, N, 3, 7) Jacobian of positions by rotation, center and log scale."""
        arm = self.offsets(source)
        still = np.broadcast_to(np.eye(3), (*arm.shape, 3))
        cross = np.asarray(arm @ _CROSS).reshape(*arm.shape[:-1], 3, 3)
        full = np.concatenate([-cross, still, arm[..., None]], axis=-1)
        return np.asarray(full * matched[..., None, None])

    def _step(self, source: F64, target: F64, matched: Bools, sd_mm: float) -> tuple[Poses, F64]:
        """Take one Gauss-Newton step; return the new poses and their precision matrices."""
        gap = (target - self.transform(source)) * matched[..., None]
        jacobian = self._jacobian(source, matched)
        pull = np.einsum("hnki,hnk->hi", jacobian, gap) / sd_mm**2
        pull -= self._deviation() / self.prior.sd**2
        precision = self._precision_from_jacobian(jacobian, sd_mm)
        step = np.linalg.solve(precision, pull[..., None])[..., 0]
        rotation = Rotation.from_rotvec(step[:, :3]).as_matrix() @ self.rotation
        fitted = Poses(
            rotation, self.center_mm + step[:, 3:6], self.log_scale + step[:, 6], self.prior
        )
        return fitted, precision


def to_rotation_vectors(rotation: F64) -> F64:
    """Convert (H, 3, 3) rotation matrices to (H, 3) rotation vectors in radians.

    SciPy's version validates each matrix, which took a third of the association time.
    """
    k, m, n = (1, 2, 0), (2, 0, 1), (0, 1, 2)
    axis = (rotation[:, m, k] - rotation[:, k, m]) / 2
    sine = np.linalg.norm(axis, axis=1)
    cosine = (rotation[:, n, n].sum(axis=1) - 1) / 2
    found = axis * (np.arctan2(sine, cosine) / np.maximum(sine, MIN_SINE))[:, None]
    half = (sine < MIN_SINE) & (cosine < 0)
    if half.any():
        found[half] = Rotation.from_matrix(rotation[half]).as_rotvec()
    return np.asarray(found)


def make_prior_poses(
    first: ClusterPoints, second: ClusterPoints, days: float, model: MatchModel
) -> Poses:
    """Return initial guesses of a cluster's pose in the second of two captures.

    One assumes an unchanged viewpoint. Another follows the tag's rotation, if it is known. `days`
    is the time between the captures.
    """
    center = first.centers_mm.mean(axis=0)
    rotations = _expected_rotations(first, second)
    if first.tag_mm is not None and second.tag_mm is not None:
        centers = [second.tag_mm + r @ (center - first.tag_mm) for r in rotations]
        sd_mm = model.swing_sd_mm
    else:
        known = second.centers_mm if second.seen else first.centers_mm
        centers = [known.mean(axis=0) for _ in rotations]
        sd_mm = ANYWHERE_SD_MM
    # The limit keeps a mistyped year from overflowing the scale.
    spread = min(model.spread_per_day * days, 1.0)
    expected = PosePrior(
        np.array(rotations),
        np.array(centers),
        sd_mm,
        spread,
        model.spread_sd(days),
        model.rotation_sd_rad,
    )
    return Poses(expected.rotation, expected.center_mm, np.full(len(rotations), spread), expected)


def generate_hypotheses(
    first: ClusterPoints, second: ClusterPoints, days: float, model: MatchModel
) -> Poses:
    """Generate candidate poses that map a cluster from the first capture to the second.

    They are the prior poses alone, and those poses aligned on one or two assumed fruitlet matches.
    """
    start = make_prior_poses(first, second, days, model)
    b = second.centers_mm
    source, rotations, centers = [], [], []
    for k, arms in enumerate(start.offsets(first.centers_mm - first.centers_mm.mean(axis=0))):
        one = (b[None] - arms[:, None]).reshape(-1, 3)
        turns, shifts = _align_pairs(arms, b, SAME_GAP_SD * model.position_sd_mm(days))
        still = np.broadcast_to(start.rotation[k], (len(one) + 1, 3, 3))
        rotations += [still, turns @ start.rotation[k]]
        centers += [start.center_mm[k][None], one, shifts]
        source += [k] * (len(still) + len(turns))
    known = start.select(np.array(source))
    return Poses(np.concatenate(rotations), np.concatenate(centers), known.log_scale, known.prior)


def _expected_rotations(first: ClusterPoints, second: ClusterPoints) -> list[F64]:
    """Return the identity and, if known, the tag's rotation between the captures."""
    found: list[F64] = [np.eye(3)]
    if first.tag_rotation is not None and second.tag_rotation is not None:
        found.append(second.tag_rotation @ first.tag_rotation.T)
    return found


def _align_pairs(arms: F64, b: F64, slack_mm: float) -> tuple[F64, F64]:
    """Return the smallest rotations, with shifts, that map two fruitlets onto two others.

    `arms` holds the first capture's (N, 3) offsets from the cluster's center, and `b` the second's
    (M, 3) centers. Only pairs whose spacings differ by less than `slack_mm` are aligned.
    """
    i, k = np.nonzero(~np.eye(len(arms), dtype=bool))
    j, m = np.nonzero(~np.eye(len(b), dtype=bool))
    before, after = arms[k] - arms[i], b[m] - b[j]
    lengths = np.linalg.norm(before, axis=1), np.linalg.norm(after, axis=1)
    one, other = np.nonzero(np.abs(lengths[0][:, None] - lengths[1][None]) < slack_mm)
    turns = _minimal_rotations(before[one], after[other])
    halfway = (arms[i] + arms[k])[one] / 2
    return turns, (b[j] + b[m])[other] / 2 - np.einsum("hij,hj->hi", turns, halfway)


def _minimal_rotations(source: F64, target: F64) -> F64:
    """Return the (H, 3, 3) smallest rotations from (H, 3) directions to others."""
    u = source / np.maximum(np.linalg.norm(source, axis=1, keepdims=True), 1e-9)
    v = target / np.maximum(np.linalg.norm(target, axis=1, keepdims=True), 1e-9)
    axis = np.cross(u, v)
    sine = np.linalg.norm(axis, axis=1, keepdims=True)
    angle = np.arctan2(sine[:, 0], (u * v).sum(axis=1))
    return Rotation.from_rotvec(axis / np.maximum(sine, 1e-9) * angle[:, None]).as_matrix()


_CROSS = np.array([[0, 0, 0, 0, 0, -1, 0, 1, 0], [0, 0, 1, 0, 0, 0, -1, 0, 0],
                   [0, -1, 0, 1, 0, 0, 0, 0, 0]], np.float64)  # fmt: skip


@dataclass(frozen=True, slots=True, eq=False)
class PredictedPosition:
    """The predicted position of a fruitlet's center."""

    center_mm: F64
    """The (3,) position in the second capture's camera frame."""
    sd_mm: float
    """The standard deviation along each axis."""


def predict_positions(
    first: ClusterPoints, second: ClusterPoints, partner: Ints, days: float, wanted: Sequence[int]
) -> list[PredictedPosition]:
    """Predict where the `wanted` fruitlets of `first` are in `second`.

    `partner` holds each fruitlet's (N,) index in `second`, or `UNMATCHED`.
    """
    model = MatchModel()
    center = first.centers_mm.mean(axis=0)
    poses = make_prior_poses(first, second, days, model)
    matches = np.broadcast_to(partner, (len(poses), len(partner)))
    target = second.centers_mm[matches.clip(0)] if second.seen else np.zeros((*matches.shape, 3))
    sd_mm = model.position_sd_mm(days)
    fitted, log_width = poses.fit(first.centers_mm - center, target, matches != UNMATCHED, sd_mm)
    arms = fitted.transform(first.centers_mm - center)
    gaps = np.where((matches != UNMATCHED)[..., None], target - arms, 0.0)
    likely = log_width - fitted.prior_cost() - (gaps**2).sum(axis=(1, 2)) / (2 * sd_mm**2)
    best = fitted.select(np.array([np.argmax(likely)]))
    arm = best.offsets(first.centers_mm - center)[0]
    precision = best.precision(first.centers_mm - center, matches[:1] != UNMATCHED, sd_mm)[0]
    covariance = np.linalg.inv(precision)
    return [
        PredictedPosition(
            arm[k] + best.center_mm[0], float(np.hypot(sd_mm, _pose_error_mm(arm[k], covariance)))
        )
        for k in wanted
    ]


def _pose_error_mm(arm: F64, covariance: F64) -> float:
    """Return the per-axis standard deviation that pose uncertainty adds to a point.

    `arm` is the point's (3,) offset from the cluster's center. `covariance` is the (7, 7)
    covariance of the rotation, center and log scale.
    """
    x, y, z = arm
    rotation = np.array([[0, z, -y], [-z, 0, x], [y, -x, 0]])
    jacobian = np.concatenate([rotation, np.eye(3), arm[:, None]], axis=1)
    return float(np.sqrt(np.trace(jacobian @ covariance @ jacobian.T) / 3))
