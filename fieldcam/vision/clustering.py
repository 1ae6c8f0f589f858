"""Point clouds of fruitlets, and their grouping into clusters (paper Section III-E).

Disparity is smoothed and depth edges are removed only within each fruitlet's window.

Clustering follows Algorithm 1 of the paper.
The algorithm finds Louvain communities among fruitlets closer than tau1, merges pairs into their
nearest community, repeats this with tau2 for the remaining fruitlets, and then adds single
fruitlets. Centroids are sorted and the seed is fixed, so the input order does not matter. Community
centroids are recomputed after each merge. A distance of exactly tau makes no edge.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import networkx as nx
import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    BoolMask,
    Calibration,
    DisparityWindow,
    FloatMap,
    Floats,
    Mask,
    Points,
    Region,
)

NO_POINTS: Points = np.zeros((0, 3), dtype=np.float32)
FAR_PX = 50.0
"""Unknown disparities are set this far below the others, so that the filter ignores them."""
NEIGHBORS_PX = 2
"""The margin around a mask that the filters use. More distant pixels belong to other surfaces."""
Community = tuple[int, ...]
HANGING_MM = 20.0
"""The distance from a tag's center up to the top edge of its card."""
SINGLE_FACTOR = 1.4
"""The factor on the distance from the tag for a community of only one fruitlet."""
TARGET_CAP_MM = 150.0
"""The maximum distance from the tag to the target cluster."""


@dataclass(frozen=True, slots=True)
class CloudParameters:
    """Filter settings, using the authors' values where they are known."""

    bilateral_diameter_px: int = 15
    bilateral_color_px: float = 1.0
    bilateral_space_px: float = 10.0
    jump_ratio: float = 0.004
    """The relative depth difference between neighbors that counts as an edge."""
    min_points: int = 60
    max_from_median_mm: float = 20.0
    max_range_iqr_mm: float = 20.0
    """A cloud with a larger interquartile depth range is smeared, and its median is unreliable."""
    max_view_axis: float = 1.0
    """A cloud is smeared if the cosine between its longest axis and the line of sight exceeds this.

    The authors' 0.8 also rejects small fruitlets whose median is accurate to a pixel. 1 disables
    the test.
    """
    grid_mm: float = 1.0


PAPER_CLOUDS = CloudParameters(min_points=100, max_range_iqr_mm=np.inf, max_view_axis=0.8)


@dataclass(frozen=True, slots=True, eq=False)
class FruitletCloud:
    """The visible surface of one fruitlet, which is empty if its depth is unusable."""

    points_mm: Points
    """The points, downsampled to the grid."""
    centroid_mm: tuple[float, float, float] | None
    """The median point before downsampling."""
    known: BoolMask
    """The pixels of the mask's window that have a reliable disparity."""


def compute_cloud(
    mask: Mask,
    window: DisparityWindow,
    calibration: Calibration,
    parameters: CloudParameters | None = None,
) -> FruitletCloud:
    """Compute the points of one fruitlet's visible surface in the camera frame."""
    parameters = parameters or CloudParameters()
    tight = mask.tight
    region = tight.region.expand(NEIGHBORS_PX)
    smooth = filter_bilateral(window.crop_to(region), parameters)
    smooth[find_depth_edges(smooth, parameters.jump_ratio)] = np.nan
    inner = smooth[NEIGHBORS_PX:-NEIGHBORS_PX, NEIGHBORS_PX:-NEIGHBORS_PX]
    inside = np.where(tight.window, inner, np.nan)
    points, pixels = back_project(inside, tight.region, calibration)
    kept = find_inliers(points, parameters)
    known = np.zeros(mask.window.shape, dtype=np.bool_)
    if kept is None:
        return FruitletCloud(NO_POINTS, None, known)
    known[pixels[0][kept] + tight.y0 - mask.y0, pixels[1][kept] + tight.x0 - mask.x0] = True
    x, y, z = (float(v) for v in np.median(points[kept], axis=0))
    return FruitletCloud(downsample(points[kept], parameters.grid_mm), (x, y, z), known)


def filter_bilateral(disparity: FloatMap, parameters: CloudParameters) -> FloatMap:
    """Apply a bilateral filter to an (H, W) disparity map, ignoring unknown pixels."""
    known = np.isfinite(disparity)
    if not known.any():
        return disparity.copy()
    low, high = float(disparity[known].min()), float(disparity[known].max())
    # The filter tabulates its weights over the whole value range, so clip outliers first.
    median = float(np.median(disparity[known]))
    low, high = max(low, median - 2 * FAR_PX), min(high, median + 2 * FAR_PX)
    filled = np.where(known, np.clip(disparity, low, high), low - FAR_PX).astype(np.float32)
    smooth = cv2.bilateralFilter(
        filled,
        parameters.bilateral_diameter_px,
        parameters.bilateral_color_px,
        parameters.bilateral_space_px,
        borderType=cv2.BORDER_REPLICATE,
    )
    return np.where(known, smooth, np.nan).astype(np.float32)


def find_depth_edges(disparity: FloatMap, jump_ratio: float) -> BoolMask:
    """Return an (H, W) mask of depth discontinuities, ignoring unknown neighbors."""
    known = np.isfinite(disparity)
    depth = (1.0 / np.where(known, disparity, 1.0)).astype(np.float32)
    kernel = np.ones((3, 3), np.uint8)
    highest = cv2.dilate(np.where(known, depth, -np.inf).astype(np.float32), kernel)
    lowest = cv2.erode(np.where(known, depth, np.inf).astype(np.float32), kernel)
    jump = np.maximum(np.abs(highest - depth), np.abs(depth - lowest)) / depth
    edges = (known & (jump > jump_ratio)).astype(np.uint8)
    return cv2.morphologyEx(edges, cv2.MORPH_CLOSE, kernel) > 0


def back_project(
    disparity: FloatMap, region: Region, calibration: Calibration
) -> tuple[Points, tuple[npt.NDArray[np.intp], npt.NDArray[np.intp]]]:
    """Return the (N, 3) points in mm of a region's known pixels, with their rows and columns."""
    rows, columns = np.nonzero(disparity > 0)
    positions = np.stack([columns + region.x0, rows + region.y0], axis=1).astype(np.float64)
    range_mm = calibration.range_mm(disparity[rows, columns])
    return calibration.back_project(positions, range_mm).astype(np.float32), (rows, columns)


def find_inliers(points: Points, parameters: CloudParameters) -> BoolMask | None:
    """Return an (N,) mask of the points on one compact surface, or None if there is none."""
    if len(points) < parameters.min_points:
        return None
    median = np.median(points, axis=0)
    near = np.linalg.norm(points - median, axis=1) <= parameters.max_from_median_mm
    if near.sum() < parameters.min_points:
        return None
    quartiles = np.percentile(points[:, 2], [25, 75])
    if quartiles[1] - quartiles[0] > parameters.max_range_iqr_mm:
        return None
    view = median / np.linalg.norm(median)
    _, axes = np.linalg.eigh(np.cov(points[near].T))
    smeared = abs(float(axes[:, -1] @ view)) > parameters.max_view_axis
    return None if smeared else np.asarray(near, dtype=np.bool_)


def downsample(points: Points, grid_mm: float) -> Points:
    """Return the (M, 3) means of the occupied cells of a voxel grid in the camera frame."""
    if len(points) == 0:
        return NO_POINTS
    cells = np.floor(points / grid_mm).astype(np.int64)
    cells -= cells.min(axis=0)
    extent = cells.max(axis=0) + 1
    keys = (cells[:, 0] * extent[1] + cells[:, 1]) * extent[2] + cells[:, 2]
    _, cell, count = np.unique(keys, return_inverse=True, return_counts=True)
    sums = [np.bincount(cell, weights=points[:, axis]) for axis in range(3)]
    return (np.stack(sums, axis=1) / count[:, None]).astype(np.float32)


@dataclass(frozen=True, slots=True)
class ClusterParameters:
    """The thresholds of Algorithm 1. Only `merge_mm` and `reclaim_mm` are not the authors'."""

    tau1_mm: float = 36.0
    tau2_mm: float = 50.0
    merge_mm: float = 38.0
    """d_c: the maximum distance of a merged community's members from its centroid.

    This is tighter than the authors' 50 mm, which merges a neighboring cluster into the target when
    only two of its fruitlets are visible.
    """
    single_mm: float = 40.0
    """d_u: the same limit after adding a single fruitlet."""
    reclaim_mm: float = 30.0
    """The same limit for moving a fruitlet from another community to the target."""
    seed: int = 0


PAPER_CLUSTERS = ClusterParameters(merge_mm=50.0)


def find_clusters(
    centroids_mm: Floats, parameters: ClusterParameters | None = None
) -> tuple[Community, ...]:
    """Group fruitlets into clusters by their (N, 3) centroids, as tuples of indices.

    Each fruitlet joins at most one cluster (graph community).
    """
    parameters = parameters or ClusterParameters()
    order = np.lexsort(centroids_mm.T[::-1])
    points = centroids_mm[order]
    indices = list(range(len(points)))
    groups = _find_communities(points, indices, parameters.tau1_mm, parameters.seed)
    groups = _merge_pairs(points, groups, parameters.merge_mm)
    left = _unassigned(indices, groups)
    groups += _find_communities(points, left, parameters.tau2_mm, parameters.seed)
    groups = _merge_pairs(points, groups, parameters.merge_mm)
    groups = _merge_singles(points, groups, indices, parameters.single_mm)
    return tuple(sorted(tuple(sorted(int(order[i]) for i in group)) for group in groups))


def find_target_cluster(
    communities: Sequence[Community], centroids_mm: Floats, tag_mm: Sequence[float]
) -> int | None:
    """Return the index of the community nearest the tag, or None if it is too far away.

    Community members are indices into the (N, 3) `centroids_mm`. `tag_mm` has shape (3,).
    """
    if not communities:
        return None
    distances = [tag_distance_mm(centroids_mm[list(c)], np.array(tag_mm)) for c in communities]
    best = int(np.argmin(distances))
    return best if distances[best] <= TARGET_CAP_MM else None


def add_singletons(
    communities: Sequence[Community], certain: Sequence[int]
) -> tuple[Community, ...]:
    """Add each unclustered fruitlet whose index is in `certain` as a cluster of its own.

    Otherwise a cluster with only one fruitlet left would lose its tag to the next cluster.
    Low-confidence detections near the tag must not be in `certain`.
    """
    return tuple(sorted([*communities, *((i,) for i in _unassigned(certain, communities))]))


def merge_split_clusters(
    communities: Sequence[Community], centroids_mm: Floats, merge_mm: float
) -> tuple[Community, ...]:
    """Merge communities of any size, nearest first, while their union fits one bud.

    Members are indices into the (N, 3) `centroids_mm`. A union fits if all its members are closer
    than `merge_mm` to its centroid.

    Louvain splits large clusters of large fruitlets into halves of three or more, which the paper's
    merging of pairs does not fix.
    """
    groups = sorted(sorted(c) for c in communities)
    while True:
        centers = [centroids_mm[g].mean(axis=0) for g in groups]
        candidates = [
            (float(np.linalg.norm(centers[i] - centers[j])), i, j)
            for j in range(len(groups))
            for i in range(j)
            if _is_compact(centroids_mm, groups[i] + groups[j], merge_mm)
        ]
        if not candidates:
            return tuple(tuple(g) for g in groups)
        groups = _merge_groups(groups, min(candidates)[1:])


def reclaim_fruitlets(
    communities: Sequence[Community], target: int, centroids_mm: Floats, limit_mm: float
) -> tuple[Community, ...]:
    """Move fruitlets into the community at index `target` while it stays compact.

    One fruitlet of a neighboring cluster can pull part of the target into its own community, which
    is then too wide to merge back.

    Returns:
        The communities in their original order. Some may have become empty.
    """
    members = list(communities[target])
    others = [i for k, community in enumerate(communities) if k != target for i in community]
    while fitting := [i for i in others if _is_compact(centroids_mm, [*members, i], limit_mm)]:
        distances_mm = np.linalg.norm(
            centroids_mm[fitting] - centroids_mm[members].mean(axis=0), axis=1
        )
        members.append(fitting[int(distances_mm.argmin())])
        others.remove(members[-1])
    remaining = [tuple(i for i in community if i in others) for community in communities]
    remaining[target] = tuple(sorted(members))
    return tuple(remaining)


def tag_distance_mm(members: Floats, tag: Floats) -> float:
    """Return the distance from a (3,) tag position to a group of (N, 3) fruitlets.

    This is the mean of the distances to the centroid and to the nearest member. The first alone
    favors small communities, and the second a neighboring cluster's outlier. A
    single fruitlet counts as farther away, because it is more often a stray than a whole cluster.
    """
    nearest = np.linalg.norm(members - tag, axis=1).min()
    distance_mm = float(nearest + np.linalg.norm(members.mean(axis=0) - tag)) / 2
    return distance_mm * (SINGLE_FACTOR if len(members) == 1 else 1)


def _find_communities(
    points: Floats, nodes: Sequence[int], tau_mm: float, seed: int
) -> list[list[int]]:
    """Group the points indexed by `nodes` with Louvain graph community detection.

    Points closer than `tau_mm` are linked, more strongly the closer they are. Only groups of two or
    more are returned.
    """
    graph: nx.Graph[int] = nx.Graph()
    for position, i in enumerate(nodes):
        for j in nodes[position + 1 :]:
            weight = 1.0 - float(np.linalg.norm(points[i] - points[j])) / tau_mm
            if weight > 0.0:
                graph.add_edge(i, j, weight=weight)
    if graph.number_of_edges() == 0:
        return []
    found = nx.community.louvain_communities(graph, weight="weight", seed=seed)
    return sorted(sorted(group) for group in found if len(group) > 1)


def _merge_pairs(points: Floats, groups: Sequence[list[int]], limit_mm: float) -> list[list[int]]:
    """Merge communities of two into their nearest neighbors, closest first (MergeCommunities)."""
    groups = list(groups)
    while (pair := _closest_pair(points, groups, limit_mm)) is not None:
        groups = _merge_groups(groups, pair)
    return groups


def _merge_groups(groups: Sequence[list[int]], pair: tuple[int, int]) -> list[list[int]]:
    one, other = (groups[k] for k in pair)
    return sorted([*(g for k, g in enumerate(groups) if k not in pair), sorted(one + other)])


def _closest_pair(
    points: Floats, groups: Sequence[list[int]], limit_mm: float
) -> tuple[int, int] | None:
    """Return the indices of the closest two-fruitlet group and neighbor that can merge.

    They can merge if all members are within `limit_mm` of their joint centroid. The result is None
    if no pair can.
    """
    centers = [points[g].mean(axis=0) for g in groups]
    candidates = []
    for small, group in enumerate(groups):
        others = [k for k in range(len(groups)) if k != small]
        if len(group) > 2 or not others:
            continue
        near = min(others, key=lambda k: float(np.linalg.norm(centers[k] - centers[small])))
        if _is_compact(points, group + groups[near], limit_mm):
            candidates.append((float(np.linalg.norm(centers[near] - centers[small])), small, near))
    return min(candidates)[1:] if candidates else None


def _merge_singles(
    points: Floats, groups: Sequence[list[int]], indices: Sequence[int], limit_mm: float
) -> list[list[int]]:
    """Add unassigned fruitlets to communities, nearest first (MergeUnassigned)."""
    groups = [list(g) for g in groups]
    while True:
        centers = [points[g].mean(axis=0) for g in groups]
        candidates = [
            (float(np.linalg.norm(points[i] - center)), i, k)
            for i in _unassigned(indices, groups)
            for k, center in enumerate(centers)
            if _is_compact(points, [*groups[k], i], limit_mm)
        ]
        if not candidates:
            return groups
        _, single, group = min(candidates)
        groups[group] = sorted([*groups[group], single])


def _is_compact(points: Floats, members: Sequence[int], limit_mm: float) -> bool:
    """Return whether all members are within a limit of their centroid."""
    chosen = points[list(members)]
    return bool((np.linalg.norm(chosen - chosen.mean(axis=0), axis=1) < limit_mm).all())


def _unassigned(indices: Sequence[int], groups: Sequence[Sequence[int]]) -> list[int]:
    taken = {i for group in groups for i in group}
    return [i for i in indices if i not in taken]
