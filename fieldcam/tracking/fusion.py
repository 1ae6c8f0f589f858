"""Fusion of one visit's views into a single 3D survey of a cluster and its neighbors.

The views are put in an order that depends only on their content, from the middle of the pass
outward, and each is aligned with those before it. Each is then taken out and matched again with all
the others, which corrects the early matches. The survey's frame is the mean of the camera frames.
Views that were fitted jointly, as a phone's are, already have their poses and matches.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

import numpy as np
from scipy.spatial.transform import Rotation

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import (
    IDENTITY,
    UNMATCHED,
    Matching,
    Motion,
    PointSet,
    Pose,
    compute_t_log_density,
    match_points,
)
from fieldcam.tracking.appearance import compare_views
from fieldcam.tracking.surveys import (
    SIZE_SPREAD_MM,
    TOUCHING,
    PlacedDetection,
    Spot,
    Survey,
    list_sizes_mm,
    locate_detections,
    make_spot,
)
from fieldcam.tracking.tracks import F64, View
from fieldcam.types import (
    Flag,
    Status,
    TagPose,
)
from fieldcam.types.results import HARMLESS_FLAWS

RANGE_SLACK = 1.35
"""The factor by which a usable view may be nearer or farther than the working range."""
SWAY_MM, SWAY_RAD = 0.7, 0.06
"""The movement of a fruitlet relative to the cluster between two views, along each axis.

A spur sways as a whole, so the fruit of other spurs moves more, in proportion to its distance.
"""
BETWEEN_VIEWS = Motion((0, 30, 60, 90), 0.3, 0.9, 0.25, 6.0)
SEEN_AGAIN = 0.75
"""The probability that a view shows a fruitlet that all others showed."""
NEW_PER_MM3 = 6e-6
"""The density of the fruitlets that a further view reveals."""
WRONG_SIZES = 0.05
"""The fraction of sizes that are far off, mostly because a partly hidden fruitlet looks small."""
MIN_FIT_LOG_ODDS = 4.0
"""The fit that a view without a tag needs against many views. One view demands half as much again.

About 1% of the views of other clusters reached it, but a crowded cluster can fit by chance.
"""
MIN_COMPARABLE = 3
"""With fewer fruitlets on either side, their arrangement cannot contradict the tag."""
VIEWS_PER_MISFIT = 4
"""This many views that agree outweigh one that shows the tag beside other fruit."""
DEPTH_ERROR_SD_MM, GROSS_DEPTH_ERROR_SD_MM = 7.0, 25.0
"""The error of a depth that is wrong. The width in the image must confirm a gross one."""
SAME_WIDTH = 0.15
"""The fraction by which a fruitlet's width in two views may differ."""
MAX_DUPLICATE_SD = 2.8
"""Spots that are nearer, in standard deviations, are joined if no view shows both."""


def is_sound(view: View) -> bool:
    """Return whether the sizes that a view has can be trusted, despite any RETAKE verdict."""
    result = view.result
    if view.is_kept or result.verdict.status is not Status.RETAKE:
        return True
    working = result.calibration.working_range
    range_mm = result.tag.range_mm if result.tag else None
    if range_mm and not working.near_mm / RANGE_SLACK < range_mm < working.far_mm * RANGE_SLACK:
        return False
    return all(reason.code in HARMLESS_FLAWS for reason in result.verdict.reasons)


def list_distinct(views: Sequence[View]) -> list[View]:
    """Return the views without those that repeat an earlier one's pair of images.

    No two photos have the same subpixel tag corners. The detections of one pair can differ, because
    later views are searched only around the cluster.
    """
    distinct: dict[object, View] = {}
    for view in views:
        result = view.result
        found = tuple(f.center_px for f in result.fruitlets if Flag.MANUAL not in f.flags)
        distinct.setdefault(result.tag or found, view)
    return list(distinct.values())


def fuse_views(views: Sequence[View]) -> Survey:
    """Fuse a visit's views, leaving out any that is unsound, repeated, or of another cluster.

    Their order changes no spot. If they show two clusters, the one that was seen first counts,
    unless it has only one view and the other has more, or the other has four times as many.
    """
    sound = [view for view in views if is_sound(view)]
    return _fuse_first_group(tuple(list_distinct(sound)))


@lru_cache(maxsize=32)
def _fuse_first_group(views: tuple[View, ...]) -> Survey:
    """Fuse the views of one cluster as `fuse_views` says, and put them in their original order."""
    survey = _fuse(views)
    rest = [view for view in views if view not in dict(survey.poses)]
    if any(view.result.tag for view in rest):
        survey = _choose_survey(survey, _fuse(rest), views)
    poses = dict(survey.poses)
    spots = []
    for spot in survey.spots:
        as_taken = sorted(spot.detections, key=lambda each: views.index(each.view))
        spots.append(replace(spot, detections=tuple(as_taken)))
    misfits = [view for view in views if view not in poses and view.result.tag]
    has_misfit = len(misfits) * VIEWS_PER_MISFIT > len(poses)
    poses_as_taken = tuple((view, poses[view]) for view in views if view in poses)
    return Survey(poses_as_taken, tuple(spots), has_misfit)


def _choose_survey(one: Survey, other: Survey, views: Sequence[View]) -> Survey:
    """Return the survey that counts if `views`, in the order taken, show two clusters."""
    smaller, larger = sorted((one, other), key=lambda each: len(each.poses))
    if len(smaller.poses) * VIEWS_PER_MISFIT <= len(larger.poses):
        return larger
    if len(smaller.poses) == 1 and len(larger.poses) > 1:
        return larger
    smaller_start = min(views.index(view) for view, _ in smaller.poses)
    larger_start = min(views.index(view) for view, _ in larger.poses)
    return smaller if smaller_start <= larger_start else larger


def _fuse(views: Sequence[View]) -> Survey:
    """Align the views one by one, then match each again with all others, and join duplicates."""
    ordered = _sort_from_center(views)
    survey = _adopt_joint_fit(ordered)
    unplaced = [view for view in ordered if view not in dict(survey.poses)]
    for view in unplaced:
        survey = _add_view(survey, view)
    if len(ordered) > 2:
        for view in unplaced:
            survey = _add_view(_remove_view(survey, view), view)
    return _center_frame(Survey(survey.poses, _join_duplicates(survey)))


def _adopt_joint_fit(views: Sequence[View]) -> Survey:
    """Return the survey of the most views that were fitted together, which keeps their links."""
    fits: dict[str, dict[View, Pose]] = {}
    for view in views:
        if (fit := view.result.joint_fit) is not None:
            pose = Pose(np.zeros(3), np.array(fit.rotation), np.array(fit.translation_mm))
            fits.setdefault(fit.id, {})[view] = pose
    poses = max(fits.values(), key=len, default={})
    linked: dict[object, list[PlacedDetection]] = {}
    for view in poses:
        for each in locate_detections(view):
            linked.setdefault(each.link, []).append(each)
    return Survey(tuple(poses.items()), tuple(make_spot(each, poses) for each in linked.values()))


def _sort_from_center(views: Sequence[View]) -> list[View]:
    """Sort views by their angle from the others around the tag. Those without one come last."""
    sights = {}
    for view in views:
        tag = view.result.tag
        if tag is not None and tag.rotation is not None:
            sight_mm = np.array(tag.translation_mm) @ np.array(tag.rotation)
            sights[view] = sight_mm / np.linalg.norm(sight_mm)

    def rank(view: View) -> tuple[bool, float, int, list[tuple[float, float]]]:
        """Put empty views last, and break ties by content so that the given order has no effect."""
        distance = math.inf
        if view in sights:
            distance = sum(math.dist(sights[view], other) for other in sights.values())
        centers_px = sorted(each.center_px for each in view.fruitlets)
        is_empty = not centers_px
        return is_empty, round(distance, 6), -len(centers_px), centers_px

    return sorted(views, key=rank)


def _add_view(survey: Survey, view: View) -> Survey:
    """Return a survey with one more view, or unchanged if the view shows another cluster."""
    found = locate_detections(view)
    is_identified = view.result.tag is not None or (bool(view.target) and survey.tag is None)
    if not survey.spots:
        if not (is_identified or view.is_followed):
            return survey
        poses = dict(survey.poses)
        poses[view] = _align_tags(survey.tag, view.result.tag)
        spots = tuple(make_spot([each], poses) for each in found)
        return Survey(tuple(poses.items()), spots)
    matching = _match_view(survey, view)
    clear_detections = sum(each.support >= 1 for each in found)
    clear_spots = sum(spot.support >= 1 for spot in survey.spots)
    comparable = min(clear_detections, clear_spots)
    # Each fruitlet more doubles the chance of a fit by coincidence.
    fit = matching.log_evidence - comparable * math.log(2)
    if is_identified:
        is_taken = fit >= 0 or comparable < MIN_COMPARABLE
    elif view.is_followed:
        is_taken = fit > 0  # It is of this cluster, but only its fruit can say where it was taken.
    else:
        is_taken = fit >= MIN_FIT_LOG_ODDS * (1 + 0.5 / len(survey.poses))
    return _add_matches(survey, view, matching) if is_taken else survey


def _add_matches(survey: Survey, view: View, matching: Matching) -> Survey:
    """Add a view's detections, leaving out any that might be put with the wrong fruitlet."""
    spots = list(survey.spots)
    poses = {**dict(survey.poses), view: matching.pose}
    for column, detection in enumerate(locate_detections(view)):
        partner = matching.partners[column]
        if partner == UNMATCHED:
            spots.append(make_spot([detection], poses))
            continue
        is_certain = matching.probabilities[partner, column] >= MIN_MATCH_CONFIDENCE
        if is_certain or Flag.MANUAL in detection.fruitlet.flags:
            spots[partner] = make_spot([*spots[partner].detections, detection], poses)
    return Survey(tuple(poses.items()), tuple(spots))


def _remove_view(survey: Survey, view: View) -> Survey:
    poses = {other: pose for other, pose in survey.poses if other is not view}
    spots = []
    for spot in survey.spots:
        rest = [each for each in spot.detections if each.view is not view]
        if len(rest) == len(spot.detections):
            spots.append(spot)  # It keeps what it has cached.
        elif rest:
            spots.append(make_spot(rest, poses))
    return Survey(tuple(poses.items()), tuple(spots))


def _center_frame(survey: Survey) -> Survey:
    """Turn a survey's frame to the mean of its cameras' orientations."""
    if len(survey.poses) < 2:
        return survey
    rotations = Rotation.from_matrix([pose.rotation for _, pose in survey.poses])
    turn = rotations.mean().as_matrix()
    poses = []
    for view, pose in survey.poses:
        turned = replace(pose, origin_mm=turn @ pose.origin_mm, rotation=pose.rotation @ turn.T)
        poses.append((view, turned))
    spots = []
    for spot in survey.spots:
        covariance_mm2 = turn @ spot.covariance_mm2 @ turn.T
        spots.append(Spot(spot.detections, turn @ spot.center_mm, covariance_mm2))
    return Survey(tuple(poses), tuple(spots))


def _match_view(survey: Survey, view: View) -> Matching:
    """Match a view's detections to a survey's spots, by arrangement, size and look."""
    spots = survey.spots
    found = locate_detections(view)
    centers_mm = np.array([spot.center_mm for spot in spots])
    focuses_mm = []
    for other, pose in survey.poses:
        if (in_view_mm := _find_focus(other)) is not None:
            focuses_mm.append(pose.invert(in_view_mm))
    focus_mm = np.median(focuses_mm, axis=0)
    sway_mm2 = SWAY_MM**2 + SWAY_RAD**2 * ((centers_mm - focus_mm) ** 2).sum(axis=1)
    known = PointSet(
        centers_mm,
        np.array([spot.covariance_mm2 for spot in spots]) + sway_mm2[:, None, None] * np.eye(3),
        survey.tag,
        focus_mm,
    )
    seen = PointSet(
        np.reshape([each.center_mm for each in found], (-1, 3)),
        np.reshape([each.covariance_mm2 for each in found], (-1, 3, 3)),
        view.result.tag,
        _find_focus(view),
    )
    log_odds = _compute_size_log_odds(spots, found)
    # A spot that few views showed is hard to see or is no fruit, so it attracts matches less.
    support = np.array([spot.support for spot in spots])
    seen_again = SEEN_AGAIN * 2 * support / (support + len(survey.poses))
    log_odds += np.log(seen_again / (1 - seen_again) / NEW_PER_MM3)[:, None]
    log_odds += compare_views([spot.looks for spot in spots], [each.looks for each in found])
    return match_points(known, seen, log_odds, BETWEEN_VIEWS)


def _compute_size_log_odds(spots: Sequence[Spot], found: Sequence[PlacedDetection]) -> F64:
    """Return the (N, M) log odds of a match by size, which are 0 where a size is missing."""
    known_mm, known_sd = list_sizes_mm([spot.sighting for spot in spots])
    seen_mm, seen_sd = list_sizes_mm([each.fruitlet for each in found])
    variance = np.add.outer(known_sd**2, seen_sd**2)
    squared = np.subtract.outer(known_mm, seen_mm) ** 2 / variance
    density = np.exp(compute_t_log_density(squared, variance, 1))
    return np.asarray(np.nan_to_num(np.log(density * SIZE_SPREAD_MM + WRONG_SIZES)))


@lru_cache(maxsize=64)
def _find_focus(view: View) -> F64 | None:
    """Return the (3,) place of the cluster in a view's frame, or None if it shows no fruit."""
    found = locate_detections(view)
    if own_mm := [each.center_mm for each in found if each.fruitlet.in_target]:
        return np.asarray(np.mean(own_mm, axis=0))
    if not found:
        return None
    # Without a tag, the cluster is where the camera points, at the range of the fruit there.
    camera = view.result.calibration
    middle_px = np.array(camera.size_px) / 2
    central = sorted(found, key=lambda each: math.dist(each.fruitlet.center_px, middle_px))[:3]
    range_mm = np.array(np.median([each.center_mm[2] for each in central]))
    return np.asarray(camera.back_project(middle_px, range_mm), np.float64)


def _join_duplicates(survey: Survey) -> tuple[Spot, ...]:
    """Merge each spot into a stronger one that may be the same fruitlet, and that no view shares.

    Stereo matching sometimes gives a fruitlet the depth of the leaf beside it, which would split
    its track. If that is far off, the size is wrong by the same factor, and is dropped.
    """
    poses = dict(survey.poses)
    kept: list[Spot] = []
    for spot in sorted(survey.spots, key=lambda each: -each.support):
        views = {each.view for each in spot.detections}
        gaps_sd = {}
        for stronger in kept:
            if views.isdisjoint(each.view for each in stronger.detections):
                gaps_sd[stronger] = _measure_gap_sd(spot, stronger, poses)
        best = min(gaps_sd, key=lambda each: gaps_sd[each], default=None)
        if best is None or gaps_sd[best] > MAX_DUPLICATE_SD or spot.is_manual:
            kept.append(spot)
            continue
        joining = spot.detections
        if math.dist(spot.center_mm, best.center_mm) > 2 * DEPTH_ERROR_SD_MM:
            joining = tuple(
                replace(each, fruitlet=replace(each.fruitlet, diameter_mm=None, sd_mm=None))
                for each in joining
            )
        kept[kept.index(best)] = replace(best, detections=best.detections + joining)
    return tuple(kept)


def _measure_gap_sd(weak: Spot, strong: Spot, poses: Mapping[View, Pose]) -> float:
    """Return the distance between two spots in standard deviations, allowing for wrong depths.

    Only the depth of a spot that one view shows can be wrong. Spots that overlap have no gap.
    """
    gap_mm = weak.center_mm - strong.center_mm
    if np.linalg.norm(gap_mm) < TOUCHING * (weak.diameter_mm + strong.diameter_mm) / 2:
        return 0.0
    covariance = weak.covariance_mm2 + strong.covariance_mm2 + SWAY_MM**2 * np.eye(3)
    if len(strong.detections) == 1:
        covariance += DEPTH_ERROR_SD_MM**2 * _project_on_sight(strong, poses)
    if len(weak.detections) == 1:
        (seen,) = weak.detections
        ratio = 1.0
        if seen.fruitlet.diameter_mm and strong.sighting.diameter_mm:
            scale = poses[seen.view].apply(strong.center_mm)[2] / seen.center_mm[2]
            ratio = scale * seen.fruitlet.diameter_mm / strong.sighting.diameter_mm
        if ratio > 1 + SAME_WIDTH:
            return math.inf  # A leaf can make a fruitlet look smaller, but not larger.
        sd_mm = GROSS_DEPTH_ERROR_SD_MM if ratio > 1 - SAME_WIDTH else DEPTH_ERROR_SD_MM
        covariance += sd_mm**2 * _project_on_sight(weak, poses)
    return math.sqrt(gap_mm @ np.linalg.solve(covariance, gap_mm))


def _project_on_sight(spot: Spot, poses: Mapping[View, Pose]) -> F64:
    """Return the (3, 3) projection on the line of sight of a spot's first detection."""
    seen = spot.detections[0]
    sight_mm = seen.center_mm @ poses[seen.view].rotation
    return np.asarray(np.outer(sight_mm, sight_mm) / (sight_mm @ sight_mm))


def _align_tags(one: TagPose | None, other: TagPose | None) -> Pose:
    """Return the pose that takes one tag onto the other, or the identity if either lacks a pose."""
    if not (one and other and one.rotation and other.rotation):
        return IDENTITY
    rotation = np.array(other.rotation) @ np.array(one.rotation).T
    return Pose(np.array(one.translation_mm), rotation, np.array(other.translation_mm))
