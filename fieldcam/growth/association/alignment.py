"""Where a fruitlet of one picture ought to be in another one."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fieldcam.growth.association.likelihood import MatchModel
from fieldcam.growth.association.points import F64, ClusterPoints
from fieldcam.growth.association.poses import UNMATCHED, Ints, make_prior_poses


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
    """Return the per-axis standard deviation that pose uncertainty adds to a point."""
    x, y, z = arm
    rotation = np.array([[0, z, -y], [-z, 0, x], [y, -x, 0]])
    jacobian = np.concatenate([rotation, np.eye(3), arm[:, None]], axis=1)
    return float(np.sqrt(np.trace(jacobian @ covariance @ jacobian.T) / 3))
