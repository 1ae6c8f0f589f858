"""The paper's association: whole-cluster ICP, coarse then fine, then the Hungarian algorithm.

As re-coded by its authors for a later comparison: clouds centred on their own means
and thinned to 1 mm, point-to-point ICP from the identity (30 mm, then 3 mm), matches
of 10 mm and more discarded.
"""

import numpy as np
from scipy.optimize import linear_sum_assignment
from scipy.spatial import cKDTree

from fieldcam.growth.association.points import F64, ClusterPoints

GATE_MM = 10.0
ICP_RADII_MM = (30.0, 3.0)
ICP_ITERATIONS = 2000
ICP_TOLERANCE = 1e-6
"""ICP has converged when the rotation (rad) and translation (mm) change by less than this."""
MIN_POINTS = 3


def match_by_paper(first: ClusterPoints, second: ClusterPoints) -> F64:
    """Return (N, M) match confidences by the paper's method: 1 for a match, otherwise 0."""
    certainty = np.zeros((len(first.seen), len(second.seen)))
    clouds = [[np.asarray(s.cloud_mm, np.float64) for s in p.seen] for p in (first, second)]
    if not all(len(cloud) for side in clouds for cloud in side) or not certainty.size:
        clouds = [[np.asarray([s.center_mm]) for s in p.seen] for p in (first, second)]
    if not certainty.size:
        return certainty
    source, target = (np.concatenate(side) for side in clouds)
    source_mean, target_mean = source.mean(axis=0), target.mean(axis=0)
    rotation, shift = _icp(source - source_mean, target - target_mean)
    moved = np.array([c.mean(axis=0) - source_mean for c in clouds[0]]) @ rotation.T + shift
    fixed = np.array([c.mean(axis=0) - target_mean for c in clouds[1]])
    distance = np.linalg.norm(moved[:, None] - fixed[None], axis=-1)
    for i, j in zip(*linear_sum_assignment(distance), strict=True):
        certainty[i, j] = float(distance[i, j] < GATE_MM)
    return certainty


def _icp(source: F64, target: F64) -> tuple[F64, F64]:
    """Return the (3, 3) rotation and (3,) translation that align one cloud with another."""
    tree = cKDTree(target)
    rotation, shift = np.eye(3), np.zeros(3)
    for reach_mm in ICP_RADII_MM:
        for _ in range(ICP_ITERATIONS):
            distance, nearest = tree.query(source @ rotation.T + shift)
            near = np.asarray(distance < reach_mm)
            if near.sum() < MIN_POINTS:
                break
            turned, step = fit_rigid_transform(source[near], target[np.asarray(nearest)[near]])
            change = max(np.abs(turned - rotation).max(), np.abs(step - shift).max())
            rotation, shift = turned, step
            if change < ICP_TOLERANCE:
                break
    return rotation, shift


def fit_rigid_transform(source: F64, target: F64) -> tuple[F64, F64]:
    """Fit a (3, 3) rotation and (3,) translation to paired (N, 3) points (Kabsch)."""
    source_mean, target_mean = source.mean(axis=0), target.mean(axis=0)
    u, _, vt = np.linalg.svd((source - source_mean).T @ (target - target_mean))
    sign = np.diag([1.0, 1.0, np.sign(np.linalg.det(vt.T @ u.T))])
    rotation = vt.T @ sign @ u.T
    return rotation, target_mean - rotation @ source_mean
