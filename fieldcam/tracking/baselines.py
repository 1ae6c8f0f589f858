"""The matching methods that the default one is compared with.

The paper's method, as its authors later reimplemented it, centers the clouds, downsamples them to 1
mm and runs point-to-point ICP from the identity (30 mm, then 3 mm). It then applies the Hungarian
algorithm and discards matches of 10 mm or more. The other method matches by size rank alone.

Both match each view to the one of its visit that shows the most fruitlets, and those views from
visit to visit. Neither can tell whether a missing fruitlet has fallen.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from itertools import count

import numpy as np
from msgspec.structs import replace
from scipy.optimize import linear_sum_assignment
from scipy.spatial import cKDTree

from fieldcam.tracking.sheets import apply_entry
from fieldcam.tracking.tracks import (
    F64,
    Association,
    ScanInput,
    SizeRule,
    View,
    combine_views,
    locate_refs,
)
from fieldcam.types import Detection, DetectionRef, Presence
from fieldcam.types.fruitlet_lists import ScanOutcome
from fieldcam.types.stored_lists import Review, StoredList, StoredRow

GATE_MM = 10.0
ICP_RADII_MM = (30.0, 3.0)
ICP_ITERATIONS = 2000
ICP_TOLERANCE = 1e-6
"""ICP has converged when the rotation (rad) and translation (mm) change by less than this."""
MIN_POINTS = 3


def apply_baseline(
    scans: Sequence[ScanInput], method: Association, rule: SizeRule
) -> dict[date, StoredList]:
    """List a cluster's fruitlets with one of the methods that the default one is compared with.

    Each visit's fullest view, which shows the most fruitlets, is matched to that of the visit
    before. The visit's other views are then matched to its fullest view.

    Args:
        scans: The cluster's scans in date order. Each keeps the outcome of its list, if it has one.
        method: PAPER for the paper's method. Any other value matches by size rank.
        rule: How to combine a fruitlet's sizes in the views of one visit.
    """
    new_numbers = count(1)
    anchors: dict[Detection, int] = {}  # The numbers in the latest visit's fullest view.
    rows: dict[int, StoredRow] = {}
    lists: dict[date, StoredList] = {}
    for scan in scans:
        rows = {number: _mark_missing(row) for number, row in rows.items()}
        by_number: dict[int, list[tuple[View, Detection]]] = {}
        views = sorted(
            filter(_list_located, scan.views), key=lambda view: -len(_list_located(view))
        )
        for view in views:
            numbers = _number_fruitlets(view, anchors, method, new_numbers)
            anchors = numbers if view is views[0] else anchors
            for fruitlet, number in numbers.items():
                by_number.setdefault(number, []).append((view, fruitlet))
        rows |= {number: _combine(number, seen, rule) for number, seen in by_number.items()}
        shown = {
            at: row.number for stored in lists.values() for row in stored.rows for at in row.pixels
        }
        for entry in scan.entries:
            number = next(filter(None, map(shown.get, reversed(entry.earlier))), entry.number)
            rows[number] = apply_entry(StoredRow(number), entry)
        review = Review(ScanOutcome.MEASURED, source=scan.source, is_complete=scan.is_complete)
        if scan.stored.measured_on is not None:
            review = replace(review, outcome=scan.stored.review.outcome)
        if scan.source.is_camera:
            unaided = scan.stored.review.unaided if scan.is_touched else None
            review = replace(review, unaided=unaided or len(by_number))
        lists[scan.day] = StoredList(rows=tuple(rows.values()), review=review)
    return lists


def _mark_missing(row: StoredRow) -> StoredRow:
    has_fallen = row.presence is Presence.FALLEN
    return StoredRow(row.number, presence=Presence.FALLEN if has_fallen else Presence.NOT_SEEN)


def _number_fruitlets(
    view: View, anchors: Mapping[Detection, int], method: Association, new_numbers: Iterator[int]
) -> dict[Detection, int]:
    """Give each fruitlet of a view the number of the anchor that it matches, or a new number."""
    match = match_by_paper if method is Association.PAPER else match_by_size_order
    known = list(anchors)
    seen = _list_located(view)
    numbers = {}
    for known_index, seen_index in match(known, seen):
        numbers[seen[seen_index]] = anchors[known[known_index]]
    for fruitlet in seen:
        if fruitlet not in numbers:
            numbers[fruitlet] = next(new_numbers)
    return numbers


def _list_located(view: View) -> list[Detection]:
    """Return a view's target fruitlets that have a 3D position, the largest first."""
    placed = (fruitlet for fruitlet in view.target if fruitlet.centroid_mm is not None)
    return sorted(placed, key=lambda detection: -(detection.diameter_mm or 0.0))


def _combine(number: int, seen: Sequence[tuple[View, Detection]], rule: SizeRule) -> StoredRow:
    """Combine a fruitlet's detections in one visit's views into its row."""
    views, fruitlets = zip(*seen, strict=True)
    refs = [DetectionRef(view.id, fruitlet.id) for view, fruitlet in seen]
    row = StoredRow(number, locate_refs(views, refs), detections=tuple(k.id for k in fruitlets))
    return row.with_size(combine_views(fruitlets, rule))


def match_by_paper(
    first: Sequence[Detection], second: Sequence[Detection]
) -> list[tuple[int, int]]:
    """Match two views' fruitlets as the paper does, and return (first, second) index pairs.

    The point clouds are centered and aligned by ICP. The fruitlets' centers are then paired by the
    Hungarian algorithm, and pairs that are `GATE_MM` or more apart are dropped.
    """
    if not first or not second:
        return []
    first_clouds = [np.asarray(detection.cloud_mm, np.float64) for detection in first]
    second_clouds = [np.asarray(detection.cloud_mm, np.float64) for detection in second]
    if any(len(cloud) == 0 for cloud in (*first_clouds, *second_clouds)):
        # If any fruitlet has no point cloud, all are represented by their centroids.
        first_clouds = [np.asarray([detection.centroid_mm]) for detection in first]
        second_clouds = [np.asarray([detection.centroid_mm]) for detection in second]
    source = np.concatenate(first_clouds)
    target = np.concatenate(second_clouds)
    source_mean = source.mean(axis=0)
    target_mean = target.mean(axis=0)
    rotation, shift = _icp(source - source_mean, target - target_mean)

    first_centers = np.array([cloud.mean(axis=0) - source_mean for cloud in first_clouds])
    second_centers = np.array([cloud.mean(axis=0) - target_mean for cloud in second_clouds])
    moved = first_centers @ rotation.T + shift
    distance = np.linalg.norm(moved[:, None] - second_centers[None], axis=-1)
    rows, columns = linear_sum_assignment(distance)
    pairs = zip(rows, columns, strict=True)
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
            new_rotation, new_shift = fit_rigid_transform(
                source[near], target[np.asarray(nearest)[near]]
            )
            change = max(np.abs(new_rotation - rotation).max(), np.abs(new_shift - shift).max())
            rotation = new_rotation
            shift = new_shift
            if change < ICP_TOLERANCE:
                break
    return rotation, shift


def fit_rigid_transform(source: F64, target: F64) -> tuple[F64, F64]:
    """Fit a (3, 3) rotation and (3,) translation to paired (N, 3) points (Kabsch)."""
    source_mean = source.mean(axis=0)
    target_mean = target.mean(axis=0)
    u, _, vt = np.linalg.svd((source - source_mean).T @ (target - target_mean))
    # Flip the last axis if the best orthogonal fit is a reflection.
    sign = np.diag([1.0, 1.0, np.sign(np.linalg.det(vt.T @ u.T))])
    rotation = vt.T @ sign @ u.T
    return rotation, target_mean - rotation @ source_mean


def match_by_size_order(
    first: Sequence[Detection], second: Sequence[Detection]
) -> list[tuple[int, int]]:
    """Return the index pairs of fruitlets with equal size ranks. Unsized ones stay unmatched."""
    return list(zip(_rank_by_size(first), _rank_by_size(second), strict=False))


def _rank_by_size(fruitlets: Sequence[Detection]) -> list[int]:
    """Return the indices of the fruitlets that have a size, the largest first."""
    sizes_mm = {
        k: detection.diameter_mm for k, detection in enumerate(fruitlets) if detection.diameter_mm
    }
    return sorted(sizes_mm, key=lambda k: -sizes_mm[k])
