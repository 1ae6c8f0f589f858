"""The landmarks that a visit to a scene would give, with the errors of the image networks.

A visit has one photo, a few, or a loop, and may lack depth, a tag or votes for the spurs. Each
error has a range around what the bundled networks make on renders.
"""

from dataclasses import dataclass

import numpy as np
from numpy.random import Generator

from export.data.cluster_geometry import Scene, draw_scenes, normalize, vary
from fieldcam.tracking.alignment import Ints
from fieldcam.tracking.member_features import VisitGeometry
from fieldcam.tracking.reconstruction import (
    FAINT_SUPPORT,
    NO_DEPTH_SD_MM,
    SIZED_SD_MM,
    UNSIZED_SD_MM,
)
from fieldcam.tracking.spurs import SHARED_SD_MM, STALK_SD_MM, VIEW_SD_MM
from fieldcam.tracking.tracks import F64
from fieldcam.tracking.visibility import DETECTION_RATE
from fieldcam.types import BoolMask

VIEW_COUNTS = np.array([18, 8, 13, 4, 4, 4, 6, 11, 21, 3, 2, 6]) / 100
"""The probabilities of 1, 2 and more views."""
HARD_FRUIT_RATE = 0.04
"""The fraction of the fruit that the detector mostly misses even in plain view."""
NO_FRUIT = -1


@dataclass(frozen=True, slots=True, eq=False)
class Visit:
    """A visit's N landmarks with their truth."""

    geometry: VisitGeometry
    ids: Ints
    """The (N,) fruit that each landmark shows. A leaf or a misplaced copy has `NO_FRUIT`."""
    is_member: BoolMask


@dataclass(frozen=True, slots=True, eq=False)
class _Objects:
    """What the detector finds: fruit, then misplaced copies of it, then leaves."""

    centers_mm: F64
    spurs_mm: F64
    diameters_mm: F64
    is_detected: BoolMask
    """(N, V)"""
    visible: F64
    """The (N, V) fraction that each view shows."""
    is_fruit: BoolMask


def draw_visits(rng: Generator) -> tuple[Visit, Visit, F64]:
    """Draw two visits to one place, and the (N, M) probabilities that match their landmarks."""
    while True:
        first, second = (_visit(rng, scene) for scene in draw_scenes(rng))
        if first and second:
            return first, second, _match(rng, first, second)


def _visit(rng: Generator, scene: Scene) -> Visit | None:
    """Photograph a scene, and fuse the detections. Return None if there are none."""
    view_count = 1 + rng.choice(len(VIEW_COUNTS), p=VIEW_COUNTS)
    aim_mm = _choose_aim(rng, scene, view_count)
    bearings = rng.uniform(-1, 1, (view_count, 3)) * (1, rng.uniform(0, 0.8), 0)
    bearings = (bearings - bearings.mean(axis=0)) * vary(rng, 0.3, 2) + (0, 0, 1)
    cameras_mm = aim_mm - normalize(bearings) * vary(rng, 200, 520)
    viewing_rays = normalize(aim_mm + rng.normal(0, vary(rng, 1, 20), bearings.shape) - cameras_mm)

    objects = _detect(rng, scene, aim_mm, cameras_mm)
    is_found = objects.is_detected.any(axis=1)
    if not is_found.any():
        return None
    is_rare = objects.is_detected.mean(axis=1) < 0.4
    faint_rates = vary(rng, 0.02, 0.25) * (1 + 2 * is_rare) + 0.55 * ~objects.is_fruit
    is_faint = rng.random(objects.visible.shape) < faint_rates[:, None]
    support = np.where(is_faint, FAINT_SUPPORT, 1.0) * objects.is_detected
    is_sized = (support == 1) & (rng.random(support.shape) > vary(rng, 0.05, 0.4))
    rays = normalize(objects.centers_mm[:, None] - cameras_mm)
    centers_mm, covariances_mm2 = _place(rng, objects, rays, is_sized, is_faint, aim_mm)
    stalks_mm, stalk_precisions = _vote(rng, objects, rays, support)
    if view_count == 1 and rng.random() < 0.2:  # A flat picture puts all fruit at the tag's range.
        centers_mm[:, 2] = scene.tag_mm[2] + rng.normal(0, 1, len(centers_mm))
    measured_mm = objects.diameters_mm * rng.lognormal(0, 0.05, len(centers_mm))

    # A depth map has holes where something hides the fruit, and a phone's pass has none at all.
    has_hole = rng.random(support.shape) < vary(rng, 0.01, 0.25)
    visible = np.where(has_hole, rng.random(support.shape), objects.visible) * (rng.random() < 0.85)
    miss_probabilities = np.prod(1 - DETECTION_RATE * visible * ~objects.is_detected, axis=1)
    geometry = VisitGeometry(
        centers_mm[is_found],
        covariances_mm2[is_found],
        stalks_mm[is_found],
        stalk_precisions[is_found],
        np.where(is_sized.any(axis=1), measured_mm, np.nan)[is_found],
        support[is_found],
        miss_probabilities[is_found],
        scene.tag_mm if rng.random() < 0.94 else None,
        cameras_mm,
        viewing_rays,
    )
    ids = np.full(len(is_found), NO_FRUIT)
    ids[objects.is_fruit] = scene.ids
    is_member = np.isin(ids, scene.ids[scene.spur_of == 0])
    return Visit(geometry, ids[is_found], is_member[is_found])


def _choose_aim(rng: Generator, scene: Scene, view_count: int) -> F64:
    """Return the (3,) point that the operator keeps in the middle of the picture.

    It lies among the cluster's fruit, its spur and its tag. A few photos may be aimed anywhere
    near the tag, as the paper's were.
    """
    if rng.random() < 0.3 / view_count:
        return np.asarray(scene.tag_mm + rng.normal(0, 45, 3))
    own_mm = scene.centers_mm[scene.spur_of == 0]
    middle_mm = own_mm.mean(axis=0) if len(own_mm) else scene.spurs_mm[0]
    shares = rng.dirichlet((0.6, 0.6, 0.6))
    error_mm = vary(rng, 3, 19) * rng.standard_t(4, 3)
    return np.asarray(shares @ [middle_mm, scene.spurs_mm[0], scene.tag_mm] + error_mm)


def _detect(rng: Generator, scene: Scene, aim_mm: F64, cameras_mm: F64) -> _Objects:
    """Add copies and leaves to a scene's fruit, and decide which views detect each."""
    fruit_count, view_count = len(scene.ids), len(cameras_mm)
    (copied,) = np.nonzero(rng.random(fruit_count) < vary(rng, 0.001, 0.02) * (view_count - 1))
    leaf_count = rng.poisson(vary(rng, 0.02, 0.3) * view_count**0.8)
    # The tagged spur is in the most photos, so it has the most leaves that pass for fruit.
    leaf_spurs_mm = scene.spurs_mm[rng.integers(-1, len(scene.spurs_mm), leaf_count).clip(min=0)]
    leaves_mm = leaf_spurs_mm + 27 * rng.standard_t(4, (leaf_count, 3))
    # A copy is a detection that took the depth of the leaf beside it.
    showing = rng.integers(view_count, size=len(copied) + leaf_count)
    copies_mm = scene.centers_mm[copied]
    slips_mm = rng.choice((-1, 1), len(copied)) * rng.lognormal(np.log(22), 0.5, len(copied))
    copies_mm += slips_mm[:, None] * normalize(copies_mm - cameras_mm[showing[: len(copied)]])
    centers_mm = np.vstack([scene.centers_mm, copies_mm, leaves_mm])
    count = len(centers_mm)

    openness = rng.uniform(0, 4) + rng.normal(0, 1.2, (count, 1)) + rng.normal(0, 0.5, view_count)
    openness -= 5 * (rng.random((count, 1)) < 0.04)
    is_open = rng.logistic(size=openness.shape) < openness
    visible = np.where(
        is_open, rng.uniform(0.8, 1.4, is_open.shape), rng.random(is_open.shape) - 0.5
    )
    # Most photos of a loop are searched only around the cluster.
    middle_mm = scene.spurs_mm[0] if view_count > 3 and rng.random() < 0.6 else aim_mm
    reach_mm = vary(rng, 50, 200) * rng.lognormal(0, 0.3, view_count)
    is_searched = np.linalg.norm((centers_mm - middle_mm) * (1, 1, 0.6), axis=1)[:, None] < reach_mm
    visible = visible.clip(0, 1) * is_searched
    rates = np.zeros(count)
    rates[:fruit_count] = 1 - vary(rng, 0.02, 0.3) * rng.exponential(size=fruit_count).clip(max=3)
    rates[:fruit_count] *= np.where(rng.random(fruit_count) < HARD_FRUIT_RATE, 0.4, 1)
    rates[count - leaf_count :] = rng.beta(0.3, 3.5, leaf_count)
    is_detected = rng.random(visible.shape) < rates[:, None] * visible
    is_detected[np.arange(fruit_count, count), showing] = True
    is_detected[copied, showing[: len(copied)]] = False

    spurs_mm = scene.spurs_mm[scene.spur_of]
    spurs_mm = np.vstack([spurs_mm, spurs_mm[copied], leaf_spurs_mm])
    leaf_sizes_mm = rng.lognormal(np.log(8), 0.4, leaf_count)
    sizes_mm = np.concatenate([scene.diameters_mm, scene.diameters_mm[copied], leaf_sizes_mm])
    is_fruit = np.arange(count) < fruit_count
    return _Objects(centers_mm, spurs_mm, sizes_mm, is_detected, visible, is_fruit)


def _place(
    rng: Generator,
    objects: _Objects,
    rays: F64,
    is_sized: BoolMask,
    is_faint: BoolMask,
    aim_mm: F64,
) -> tuple[F64, F64]:
    """Return the (N, 3) fused centers and their (N, 3, 3) covariances, from (N, V, 3) rays."""
    lacks_depth = is_faint & (rng.random(is_faint.shape) < rng.uniform(0.3, 0.9))
    sds_mm = np.where(is_sized[..., None], SIZED_SD_MM, UNSIZED_SD_MM)
    sds_mm = np.where(lacks_depth[..., None], NO_DEPTH_SD_MM, sds_mm)
    offsets_mm = objects.centers_mm - aim_mm
    pose_sds_mm = vary(rng, 0.3, 1.5) * (1 + np.linalg.norm(offsets_mm, axis=1) / 60)
    variances_mm2 = sds_mm**2 + pose_sds_mm[:, None, None] ** 2 * (rays.shape[1] > 1)
    across, along = np.moveaxis(objects.is_detected[..., None] / variances_mm2, -1, 0)
    errors_mm = rng.standard_t(4, rays.shape) * np.sqrt(variances_mm2[..., :1])
    # A detection without depth is put at the range of the cluster.
    slips_mm = rng.standard_t(3, is_faint.shape) * sds_mm[..., 1]
    slips_mm -= lacks_depth * ((offsets_mm[:, None] * rays).sum(axis=2) + 0.7 * slips_mm)
    precision, pull = _sum_views(rays, across, along, errors_mm + slips_mm[..., None] * rays)
    covariances_mm2 = np.linalg.inv(precision + 1e-9 * np.eye(3))
    return objects.centers_mm + np.matvec(covariances_mm2, pull), covariances_mm2


def _vote(rng: Generator, objects: _Objects, rays: F64, support: F64) -> tuple[F64, F64]:
    """Return the (N, 3) fused stalks and their (N, 3, 3) precisions, as `combine_stalks` does."""
    count = len(support)
    stalks_mm = objects.spurs_mm - objects.centers_mm
    is_weak = support.sum(axis=1) < 3
    astray_rates = vary(rng, 0.015, 0.12) * (1 + is_weak) + 0.5 * ~objects.is_fruit
    is_astray = rng.random(count) < astray_rates
    # A vote that goes astray follows a neighbor's stalk, or a twig.
    elsewhere_mm = rng.permutation(objects.spurs_mm) - objects.centers_mm
    elsewhere_mm += rng.normal(0, vary(rng, 2, 60), (count, 3))
    elsewhere_mm = normalize(elsewhere_mm) * rng.uniform(12, 38, (count, 1))
    stalks_mm = np.where(is_astray[:, None], elsewhere_mm, stalks_mm)
    noise = vary(rng, 0.3, 4)
    stalks_mm += 0.7 * noise * rng.standard_t(4, (count, 3))
    sds_mm = 1.2 * np.sqrt(noise) * rng.lognormal(0.5 * is_astray[:, None], 0.5, support.shape)
    votes_mm = stalks_mm[:, None] + 0.7 * sds_mm[..., None] * rng.standard_t(5, rays.shape)
    has_vote = (support > 0) & (rng.random(support.shape) > vary(rng, 0.03, 0.4))
    has_vote &= (support.sum(axis=1, keepdims=True) >= 1) & (rng.random() < 0.72)
    across = has_vote / (sds_mm**2 + VIEW_SD_MM**2)
    precision, pull = _sum_views(rays, across, np.zeros_like(across), votes_mm)
    fused_mm = np.matvec(np.linalg.inv(precision + np.eye(3) / STALK_SD_MM**2), pull)
    return fused_mm, precision @ np.linalg.inv(np.eye(3) + SHARED_SD_MM**2 * precision)


def _sum_views(rays: F64, across: F64, along: F64, points_mm: F64) -> tuple[F64, F64]:
    """Return the (N, 3, 3) total precision of (N, V, 3) points, and their (N, 3) weighted sum.

    `across` and `along` are the (N, V) precisions relative to the (N, V, 3) lines of sight.
    """
    onto_rays = rays[..., None] * rays[..., None, :]
    precisions = across[..., None, None] * np.eye(3) + (along - across)[..., None, None] * onto_rays
    return precisions.sum(axis=1), np.matvec(precisions, points_mm).sum(axis=1)


def _match(rng: Generator, first: Visit, second: Visit) -> F64:
    """Return (N, M) probabilities like those of `match_visit`, with equal errors for all fruit."""
    is_same = np.equal.outer(first.ids, second.ids) & (first.ids != NO_FRUIT)[:, None]
    is_found = rng.random(is_same.shape) < rng.uniform(0.5, 1.1)
    # A wrong partner is a near one.
    gaps_mm = first.geometry.centers_mm[:, None] - second.geometry.centers_mm
    is_near = np.linalg.norm(gaps_mm, axis=2) < 22
    is_mistaken = is_near & (rng.random(is_same.shape) < vary(rng, 0.005, 0.15))
    matches = is_same * is_found * rng.beta(2, 0.2, is_same.shape)
    matches += is_mistaken * rng.beta(0.6, 0.8, is_same.shape)
    for axis in (0, 1):
        matches /= matches.sum(axis=axis, keepdims=True).clip(min=1)
    return np.asarray(matches)
