"""The matching methods that the default one is compared with.

The paper's method, as its authors later reimplemented it, centers the clouds, downsamples them to 1
mm and runs point-to-point ICP from the identity (30 mm, then 3 mm). It then applies the Hungarian
algorithm and discards matches of 10 mm or more. The other method matches by size rank alone.

Both match each view to the one of its visit that shows the most fruitlets, and those views from
visit to visit. Neither can tell whether a missing fruitlet has fallen.
"""

from collections.abc import Sequence
from datetime import date

import numpy as np
from scipy.optimize import linear_sum_assignment
from scipy.spatial import cKDTree

from fieldcam.tracking.tracks import (
    F64,
    Association,
    ScanInput,
    SizeRule,
    Track,
    TrackedVisit,
    View,
    combine_views,
)
from fieldcam.types import Detection, DetectionRef

GATE_MM = 10.0
ICP_RADII_MM = (30.0, 3.0)
ICP_ITERATIONS = 2000
ICP_TOLERANCE = 1e-6
"""ICP has converged when the rotation (rad) and translation (mm) change by less than this."""
MIN_POINTS = 3


def track_by_baseline(
    visits: Sequence[ScanInput], method: Association, rule: SizeRule
) -> tuple[Track, ...]:
    """Track a cluster with the paper's method or by size rank. Absences get no entries."""
    match = match_by_paper if method is Association.PAPER else match_by_size_order
    tracks: list[dict[date, list[tuple[View, Detection]]]] = []
    anchors: dict[Detection, int] = {}
    for visit in visits:
        views = sorted(visit.views, key=lambda view: -len(_list_placed(view)))
        for view in views:
            known = list(anchors)
            seen = _list_placed(view)
            indices = {seen[j]: anchors[known[i]] for i, j in match(known, seen)}
            for fruitlet in seen:
                if indices.setdefault(fruitlet, len(tracks)) == len(tracks):
                    tracks.append({})
                tracks[indices[fruitlet]].setdefault(visit.day, []).append((view, fruitlet))
            anchors = indices if view is views[0] else anchors
    return tuple(
        Track(number, {day: _combine(found, rule) for day, found in track.items()})
        for number, track in enumerate(tracks, start=1)
    )


def _list_placed(view: View) -> list[Detection]:
    placed = (each for each in view.target if each.centroid_mm is not None)
    return sorted(placed, key=lambda each: -(each.diameter_mm or 0.0))


def _combine(found: Sequence[tuple[View, Detection]], rule: SizeRule) -> TrackedVisit:
    refs = tuple(DetectionRef(view.id, fruitlet.id) for view, fruitlet in found)
    return TrackedVisit(combine_views((fruitlet for _, fruitlet in found), rule), refs)


def match_by_paper(
    first: Sequence[Detection], second: Sequence[Detection]
) -> list[tuple[int, int]]:
    """Return the index pairs of the fruitlets that match after aligning their point clouds."""
    if not first or not second:
        return []
    clouds = [[np.asarray(f.cloud_mm, np.float64) for f in side] for side in (first, second)]
    if not all(len(cloud) for side in clouds for cloud in side):
        clouds = [[np.asarray([f.centroid_mm]) for f in side] for side in (first, second)]
    source, target = (np.concatenate(side) for side in clouds)
    source_mean = source.mean(axis=0)
    target_mean = target.mean(axis=0)
    rotation, shift = _icp(source - source_mean, target - target_mean)
    moved = np.array([c.mean(axis=0) - source_mean for c in clouds[0]]) @ rotation.T + shift
    fixed = np.array([c.mean(axis=0) - target_mean for c in clouds[1]])
    distance = np.linalg.norm(moved[:, None] - fixed[None], axis=-1)
    pairs = zip(*linear_sum_assignment(distance), strict=True)
    return [(int(i), int(j)) for i, j in pairs if distance[i, j] < GATE_MM]


def _icp(source: F64, target: F64) -> tuple[F64, F64]:
    """Align two point clouds by iterative closest point; return rotation and translation.

    The (3, 3) rotation and (3,) translation move `source` onto `target`.
    """
    tree = cKDTree(target)
    rotation = np.eye(3)
    shift = np.zeros(3)
    for reach_mm in ICP_RADII_MM:
        for _ in range(ICP_ITERATIONS):
            distance, nearest = tree.query(source @ rotation.T + shift)
            near = np.asarray(distance < reach_mm)
            if near.sum() < MIN_POINTS:
                break
            turned, step = fit_rigid_transform(source[near], target[np.asarray(nearest)[near]])
            change = max(np.abs(turned - rotation).max(), np.abs(step - shift).max())
            rotation = turned
            shift = step
            if change < ICP_TOLERANCE:
                break
    return rotation, shift


def fit_rigid_transform(source: F64, target: F64) -> tuple[F64, F64]:
    """Fit a (3, 3) rotation and (3,) translation to paired (N, 3) points (Kabsch)."""
    source_mean = source.mean(axis=0)
    target_mean = target.mean(axis=0)
    u, _, vt = np.linalg.svd((source - source_mean).T @ (target - target_mean))
    sign = np.diag([1.0, 1.0, np.sign(np.linalg.det(vt.T @ u.T))])
    rotation = vt.T @ sign @ u.T
    return rotation, target_mean - rotation @ source_mean


def match_by_size_order(
    first: Sequence[Detection], second: Sequence[Detection]
) -> list[tuple[int, int]]:
    """Return the index pairs of fruitlets with equal size ranks. Unsized ones stay unmatched."""
    return list(zip(_rank_by_size(first), _rank_by_size(second), strict=False))


def _rank_by_size(fruitlets: Sequence[Detection]) -> list[int]:
    sizes_mm = {k: each.diameter_mm for k, each in enumerate(fruitlets) if each.diameter_mm}
    return sorted(sizes_mm, key=lambda k: -sizes_mm[k])
