"""Finding the outlines of each fruitlet in the views of a phone's pass.

An outline is a ray, which is treated as a point whose depth is very uncertain. Each view in turn is
matched with the fruit that the other views give, as the tracker matches stereo views. That also
corrects the view's pose, which the card's swing has put off by a few millimeters.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from fieldcam.phone.adjustment import Fruit, Geometry, OutlineRef
from fieldcam.phone.outlines import OutlinedView
from fieldcam.tracking.alignment import (
    UNMATCHED,
    Matching,
    Motion,
    PointSet,
    compute_t_log_density,
    match_points,
)
from fieldcam.tracking.appearance import compare_views
from fieldcam.tracking.tracks import F64
from fieldcam.types import TagPose

DEPTH_SD_MM = 35.0
"""How far a fruit may be in front of the aiming point, or behind it."""
ROUGH_SD_MM, FITTED_SD_MM = 1.2, 0.5
"""The error of a ray across its direction, before and after the cameras were adjusted."""
TAGGED = Motion((0,), 0.25, 0.8, 0.1, 5.0, log_scale_sd=1e-4)
UNTAGGED = Motion((0,), 0.35, 0.5, 0.18, 15.0, log_scale_sd=1e-4)
"""The errors of a view's pose."""
SEEN_AGAIN = 0.7
NEW_PER_MM3 = 4e-6
"""The density of the fruit that a further view reveals."""
LOG_SIZE_SPREAD, WRONG_SIZES = 0.7, 0.05
"""The range of unrelated fruit's log diameters, and the fraction of widths that are far off."""
MIN_PROBABILITY = 0.5
_ORIGIN = TagPose(0, (0, 0), (), (0, 0, 0), ((1, 0, 0), (0, 1, 0), (0, 0, 1)), 0.0)


def link_outlines(
    views: Sequence[OutlinedView], geometry: Geometry, fruit: Sequence[Fruit], ray_sd_mm: float
) -> tuple[Geometry, list[Fruit]]:
    """Match each view once more, and return the corrected poses and every outline's fruit.

    Args:
        views: The views of a pass.
        geometry: Their estimated poses.
        fruit: The links so far, if there are any.
        ray_sd_mm: `ROUGH_SD_MM` or `FITTED_SD_MM`.
    """
    geometry = replace(
        geometry,
        rotations=geometry.rotations.copy(),
        translations_mm=geometry.translations_mm.copy(),
    )
    groups = [each.refs for each in fruit]
    for index, view in enumerate(views):
        others = (tuple(ref for ref in refs if ref.view != index) for refs in groups)
        groups = [refs for refs in others if refs]
        own = [(OutlineRef(index, k),) for k in range(len(view.outlines))]
        if not (groups and own):
            groups += own
            continue
        known = [_triangulate(views, geometry, refs, ray_sd_mm) for refs in groups]
        rays = [_triangulate(views, geometry, refs, ray_sd_mm) for refs in own]
        matching = _match_view(views, geometry, known, rays)
        for column, row in enumerate(matching.partners):
            if row != UNMATCHED and matching.probabilities[row, column] >= MIN_PROBABILITY:
                groups[row] += own[column]
            else:
                groups.append(own[column])
        geometry.translations_mm[index] = geometry.to_camera(
            index, matching.pose.apply(np.zeros(3))
        )
        geometry.rotations[index] @= matching.pose.rotation
    return geometry, [_triangulate(views, geometry, refs, ray_sd_mm) for refs in groups]


def _triangulate(
    views: Sequence[OutlinedView],
    geometry: Geometry,
    refs: tuple[OutlineRef, ...],
    ray_sd_mm: float,
) -> Fruit:
    """Return the ball where some outlines' rays meet, near the aiming point."""
    outlines = [views[ref.view].outlines[ref.outline] for ref in refs]
    rotations = geometry.rotations[[ref.view for ref in refs]]
    cameras_mm = -np.einsum(
        "kij,ki->kj", rotations, geometry.translations_mm[[r.view for r in refs]]
    )
    ahead = geometry.camera.back_project(
        np.array([e.center_px for e in outlines]), np.ones(len(refs))
    )
    sights = np.einsum("kij,ki->kj", rotations, ahead / np.linalg.norm(ahead, axis=1)[:, None])
    widths = np.array([each.measure_width_px(geometry.camera) for each in outlines])
    sds = np.array([each.width_sd for each in outlines])

    across = np.eye(3) - sights[:, :, None] * sights[:, None]
    across /= np.hypot(ray_sd_mm, 6 * sds)[:, None, None] ** 2
    along = np.outer(sights[0], sights[0]) / DEPTH_SD_MM**2
    covariance_mm2 = np.linalg.inv(across.sum(axis=0) + along)
    center_mm = covariance_mm2 @ (
        np.einsum("kij,kj->i", across, cameras_mm) + along @ geometry.aim_mm
    )
    distances_mm = np.linalg.norm(center_mm - cameras_mm, axis=1)
    log_mm = np.average(np.log(widths * distances_mm / geometry.camera.focal_px), weights=sds**-2)
    return Fruit(refs, center_mm, covariance_mm2, math.exp(log_mm))


def _match_view(
    views: Sequence[OutlinedView], geometry: Geometry, known: Sequence[Fruit], rays: Sequence[Fruit]
) -> Matching:
    """Match the rays of one view with the known fruit, by arrangement, size and look."""
    index = rays[0].refs[0].view
    view = views[index]
    centers_mm = np.array([each.center_mm for each in known])
    covariances_mm2 = np.array([each.covariance_mm2 for each in known])
    sways_mm2 = geometry.estimate_sway_mm(centers_mm)[:, None, None] ** 2 * np.eye(3)
    first = PointSet(centers_mm, covariances_mm2 + sways_mm2, _ORIGIN, geometry.aim_mm)
    second = PointSet(
        np.array([each.center_mm for each in rays]),
        np.array([each.covariance_mm2 for each in rays]),
        _ORIGIN,
    )

    outlines = [[views[r.view].outlines[r.outline] for r in each.refs] for each in known]
    distances_mm = np.linalg.norm(geometry.to_camera(index, centers_mm), axis=1)
    expected = geometry.camera.focal_px * np.array([e.diameter_mm for e in known]) / distances_mm
    widths_px = np.array([each.measure_width_px(geometry.camera) for each in view.outlines])
    # The range of a view without a tag is only a guess.
    known_sds = np.array([min(each.width_sd for each in own) for own in outlines])
    variances = np.add.outer(known_sds**2, [each.width_sd**2 for each in view.outlines])
    variances += (0.025 if view.tag else 0.06) ** 2
    squared = np.log(expected[:, None] / widths_px) ** 2 / variances
    by_size: F64 = np.exp(compute_t_log_density(squared, variances, 1))
    log_odds = np.log(LOG_SIZE_SPREAD * by_size + WRONG_SIZES)

    # A fruit that few views showed is hard to see or is no fruit, so it attracts matches less.
    counts = np.array([len(each.refs) for each in known])
    seen_again = SEEN_AGAIN * 2 * counts / (counts + counts.max())
    log_odds += np.log(seen_again / (1 - seen_again) / NEW_PER_MM3)[:, None]
    looks = [tuple(look for each in own for look in each.looks) for own in outlines]
    log_odds += compare_views(looks, [each.looks for each in view.outlines])
    return match_points(first, second, log_odds, TAGGED if view.tag else UNTAGGED)
