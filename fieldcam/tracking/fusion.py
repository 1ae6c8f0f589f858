"""Fusion of one visit's views into a single 3D survey of a cluster and its neighbors.

The views are put in an order that depends only on their content, from the middle of the pass
outward, and each is aligned with those before it. Each is then taken out and matched again with all
the others, which corrects the early matches. The survey's frame is the mean of the camera frames.
A phone's pass is a survey already, so it is added whole, and its tracks are never taken apart.
"""

import math
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

import numpy as np

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.alignment import (
    IDENTITY,
    UNMATCHED,
    Matching,
    Motion,
    PointSet,
    Pose,
    average_rotations,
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
from fieldcam.tracking.tracks import F64, Sized, View
from fieldcam.types import (
    Flag,
    Status,
    TagPose,
)
from fieldcam.types.passes import CameraPlace, PassFruit
from fieldcam.types.results import HARMLESS_FLAWS

RANGE_SLACK = 1.35
"""The factor by which a usable view may be nearer or farther than the working range."""
SWAY_MM, SWAY_RAD = 0.7, 0.06
"""The movement of a fruitlet relative to the cluster between two views, along each axis.

A spur sways as a whole, so the fruit of other spurs moves more, in proportion to its distance.
"""
BETWEEN_VIEWS = Motion((0, 30, 60, 90), 0.3, 0.9, 0.25, 6.0)
BETWEEN_PASSES = Motion((0,), 0.3, 0.5, 0.15, 6.0, log_scale_sd=0.02)
"""Two passes see a cluster from the same side, and its card may have turned or moved a little."""
SAME_PASS_LOG_ODDS = 4.0
"""The evidence per fruitlet that two passes need. On renders, other clusters stayed below 3."""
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
    """Return whether a view's sizes can be trusted.

    They can if the operator kept the view, or if its verdict is not RETAKE. Despite a
    RETAKE, they can if the tag is not far outside the working range and no flaw biases the sizes.
    """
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

    A repeat is recognized by its tag, because no two photos have the same subpixel tag corners. The
    detector's fruit centers are compared only if there is no tag. They can differ for one pair,
    because later views are searched only around the cluster.
    """
    distinct: dict[object, View] = {}
    for view in views:
        result = view.result
        centers_px = tuple(f.center_px for f in result.fruitlets if Flag.MANUAL not in f.flags)
        distinct.setdefault(result.tag or centers_px, view)
    return list(distinct.values())


def fuse_views(views: Sequence[View]) -> Survey:
    """Fuse a visit's views, leaving out any that is unsound, repeated, or of another cluster.

    Their order does not change the spots. If they show two clusters, the one with more counts.
    """
    sound = [view for view in views if is_sound(view)]
    return _fuse_one_cluster(tuple(list_distinct(sound)))


@lru_cache(maxsize=32)
def _fuse_one_cluster(views: tuple[View, ...]) -> Survey:
    """Fuse the views that show one cluster, and put the survey's views in the order taken."""
    survey = _fuse(views)
    left_out = [view for view in views if view not in dict(survey.poses)]
    if len(left_out) > len(survey.poses):  # The middle view may be of another cluster.
        survey = max(survey, _fuse(left_out), key=lambda each: len(each.poses))

    poses = dict(survey.poses)
    spots = []
    for spot in survey.spots:
        as_taken = sorted(spot.detections, key=lambda each: views.index(each.view))
        spots.append(replace(spot, detections=tuple(as_taken)))
    # A misfit is a view that shows the tag but was left out. A few among many views are tolerated.
    misfits = [view for view in views if view not in poses and view.result.tag]
    has_misfit = len(misfits) * VIEWS_PER_MISFIT > len(poses)
    poses_as_taken = tuple((view, poses[view]) for view in views if view in poses)
    return Survey(poses_as_taken, tuple(spots), has_misfit)


def _fuse(views: Sequence[View]) -> Survey:
    """Align the views one by one, then match each again with all others, and join duplicates.

    A view that does not fit is left out.
    """
    ordered = _sort_from_center(views)
    survey = Survey()
    for whole in _survey_passes(ordered):
        survey = _add_pass(survey, whole)
    single = [view for view in ordered if _get_place(view) is None]
    for view in single:
        survey = _add_view(survey, view)
    if len(ordered) > 2:
        # The early views were matched with only a few others, so their matches may be wrong.
        for view in single:
            survey = _add_view(_remove_view(survey, view), view)
    return _center_frame(Survey(survey.poses, _join_duplicates(survey) if single else survey.spots))


def _get_place(view: View) -> CameraPlace | None:
    """Return where the fit of a phone's pass put a view's camera, or None for any other view."""
    return view.part and view.part.whole.views[view.part.view].place


def _survey_passes(views: Sequence[View]) -> list[Survey]:
    """Return the survey of each phone's pass among some views, the one with the most first."""
    passes: dict[tuple[PassFruit, ...], dict[View, Pose]] = {}
    for view in views:
        if view.part and (place := _get_place(view)):
            pose = Pose(np.zeros(3), np.array(place.rotation), np.array(place.translation_mm))
            passes.setdefault(view.part.whole.fruit, {})[view] = pose
    surveys = []
    for poses in sorted(passes.values(), key=len, reverse=True):
        tracks: dict[Hashable, list[PlacedDetection]] = {}
        for each in (each for view in poses for each in locate_detections(view)):
            tracks.setdefault(each.measurement, []).append(each)
        spots = tuple(make_spot(track, poses) for track in tracks.values())
        surveys.append(Survey(tuple(poses.items()), spots))
    return surveys


@dataclass(frozen=True, slots=True)
class SurveyMatch:
    """How the surveys of two passes fit each other, if nothing has grown or moved in between."""

    pose: Pose
    """From the frame of the first to that of the second."""
    partners: dict[Spot, Spot]
    """The first one's spot for each of the second one's that has a match."""
    is_same: bool
    """Whether they fit as two passes of one cluster on one day do."""


def match_surveys(one: Survey, other: Survey) -> SurveyMatch:
    """Match the spots of two passes, by their arrangement, sizes and appearance."""
    known, seen = (
        [spot for spot in each.spots if len(spot.detections) > 1 or spot.support >= 1]
        for each in (one, other)
    )
    if not (known and seen):
        return SurveyMatch(IDENTITY, {}, is_same=False)
    log_odds = _compute_size_log_odds(known, [spot.sighting for spot in seen])
    log_odds += math.log(SEEN_AGAIN / (1 - SEEN_AGAIN) / NEW_PER_MM3)
    log_odds += compare_views([spot.looks for spot in known], [spot.looks for spot in seen])
    matching = match_points(
        _list_points(one, known), _list_points(other, seen), log_odds, BETWEEN_PASSES
    )
    partners = {spot: known[k] for spot, k in zip(seen, matching.partners, strict=True) if k >= 0}
    count = max(min(len(known), len(seen), len(one.chosen), len(other.chosen)), 1)
    return SurveyMatch(matching.pose, partners, matching.log_evidence >= count * SAME_PASS_LOG_ODDS)


def _add_pass(survey: Survey, other: Survey) -> Survey:
    """Return a survey with that of another pass added, or unchanged if it shows another cluster."""
    if not survey.spots:
        return other
    match = match_surveys(survey, other)
    if not match.is_same:
        return survey
    moved = match.pose
    poses = dict(survey.poses)
    for view, pose in other.poses:
        rotation = pose.rotation @ moved.rotation
        poses[view] = Pose(moved.origin_mm, rotation, pose.apply(moved.center_mm), moved.scale)
    tracks = {spot: spot.detections for spot in survey.spots}
    for spot in other.spots:
        partner = match.partners.get(spot, spot)
        tracks[partner] = tracks.get(partner, ()) + spot.detections
    return Survey(tuple(poses.items()), tuple(make_spot(each, poses) for each in tracks.values()))


def _list_points(survey: Survey, spots: Sequence[Spot]) -> PointSet:
    """Return some of a survey's spots for matching, allowing for their sway."""
    centers_mm = np.array([spot.center_mm for spot in spots])
    # The cluster's center is the median of the views' estimates of it, in the survey's frame.
    focuses_mm = []
    for view, pose in survey.poses:
        if (in_view_mm := _find_focus(view)) is not None:
            focuses_mm.append(pose.invert(in_view_mm))
    focus_mm = np.median(focuses_mm, axis=0)
    # The farther a spot is from the cluster's center, the more it may have swayed between views.
    sway_mm2 = SWAY_MM**2 + SWAY_RAD**2 * ((centers_mm - focus_mm) ** 2).sum(axis=1)
    covariances_mm2 = np.array([spot.covariance_mm2 for spot in spots])
    covariances_mm2 += sway_mm2[:, None, None] * np.eye(3)
    return PointSet(centers_mm, covariances_mm2, survey.tag, focus_mm)


def _sort_from_center(views: Sequence[View]) -> list[View]:
    """Sort views from the middle of the pass outward, by the direction in which they see the tag.

    The middle view is the one whose direction is nearest to all the others. Views without a tag
    pose come after those with one, and views without fruit come last.
    """
    directions = {}
    for view in views:
        tag = view.result.tag
        if tag is not None and tag.rotation is not None:
            sight_mm = np.array(tag.translation_mm) @ np.array(tag.rotation)
            directions[view] = sight_mm / np.linalg.norm(sight_mm)

    def rank(view: View) -> tuple[bool, float, int, list[tuple[float, float]]]:
        """Return a sort key that breaks ties by content, so that the given order has no effect."""
        distance = math.inf  # This puts a view without a tag pose after the others.
        if view in directions:
            distance = sum(math.dist(directions[view], other) for other in directions.values())
        centers_px = sorted(each.center_px for each in view.fruitlets)
        is_empty = not centers_px
        return is_empty, round(distance, 6), -len(centers_px), centers_px

    return sorted(views, key=rank)


def _add_view(survey: Survey, view: View) -> Survey:
    """Return a survey with one more view, or unchanged if the view may show another cluster.

    The view's fruit must fit the survey's spots. A weak fit is enough if the tag or the preview
    identifies the cluster, and otherwise a strong one is required.
    """
    detections = locate_detections(view)
    # The tag identifies the cluster. While the survey has no tag, the view's own target does.
    is_identified = view.result.tag is not None or (bool(view.target) and survey.tag is None)
    if not survey.spots:  # There is nothing to match, so each detection starts a spot.
        if not (is_identified or view.is_followed):
            return survey
        poses = dict(survey.poses)
        poses[view] = _align_tags(survey.tag, view.result.tag)
        spots = tuple(make_spot([each], poses) for each in detections)
        return Survey(tuple(poses.items()), spots)
    matching = _match_view(survey, view)
    is_accepted = _is_fit_sufficient(survey, view, matching, is_identified)
    return _add_matches(survey, view, matching) if is_accepted else survey


def _add_matches(survey: Survey, view: View, matching: Matching) -> Survey:
    """Return a survey with a view added, given the `matching` of its detections to the spots.

    A detection without a match starts a new spot, and a matched one joins its spot. If the match is
    uncertain, the detection is left out, unless the operator outlined it.
    """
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
    """Return a survey without a view's detections, and without the spots that only it showed."""
    poses = {other: pose for other, pose in survey.poses if other is not view}
    spots = []
    for spot in survey.spots:
        rest = [each for each in spot.detections if each.view is not view]
        if len(rest) == len(spot.detections):
            spots.append(spot)  # Reusing the object keeps its cached properties.
        elif rest:
            spots.append(make_spot(rest, poses))
    return Survey(tuple(poses.items()), tuple(spots))


def _is_fit_sufficient(survey: Survey, view: View, matching: Matching, is_identified: bool) -> bool:
    """Return whether a view's fruit fits a survey's spots well enough to add the view.

    Args:
        survey: The views so far, with at least one spot.
        view: The new view.
        matching: The match of its detections to the spots.
        is_identified: Whether the view's tag or target identifies the cluster. The fit then only
            has to be no worse than chance, and is not tested if there are too few fruitlets.
    """
    clear_detections = sum(each.support >= 1 for each in locate_detections(view))
    clear_spots = sum(spot.support >= 1 for spot in survey.spots)
    comparable_count = min(clear_detections, clear_spots)
    # Each additional fruitlet doubles the chance of a fit by coincidence.
    fit_log_odds = matching.log_evidence - comparable_count * math.log(2)
    if is_identified:
        return fit_log_odds >= 0 or comparable_count < MIN_COMPARABLE
    if view.is_followed:
        # The preview followed the cluster since it read the tag, but only fruit can give the pose.
        return fit_log_odds > 0
    # Only the fruit identifies the cluster. The fewer views the survey has, the higher the limit.
    return fit_log_odds >= MIN_FIT_LOG_ODDS * (1 + 0.5 / len(survey.poses))


def _center_frame(survey: Survey) -> Survey:
    """Return a survey whose frame is rotated to the mean of its cameras' orientations."""
    if len(survey.poses) < 2:
        return survey
    turn = average_rotations([pose.rotation for _, pose in survey.poses])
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
    """Match a view's detections to a survey's spots, by arrangement, size and appearance."""
    spots = survey.spots
    detections = locate_detections(view)
    view_points = PointSet(
        np.reshape([each.center_mm for each in detections], (-1, 3)),
        np.reshape([each.covariance_mm2 for each in detections], (-1, 3, 3)),
        view.result.tag,
        _find_focus(view),
    )
    log_odds = _compute_size_log_odds(spots, [each.fruitlet for each in detections])
    # A spot that few views showed is hard to see or is no fruit, so it attracts matches less.
    support = np.array([spot.support for spot in spots])
    seen_again = SEEN_AGAIN * 2 * support / (support + len(survey.poses))
    log_odds += np.log(seen_again / (1 - seen_again) / NEW_PER_MM3)[:, None]
    log_odds += compare_views([spot.looks for spot in spots], [each.looks for each in detections])
    return match_points(_list_points(survey, spots), view_points, log_odds, BETWEEN_VIEWS)


def _compute_size_log_odds(spots: Sequence[Spot], sizes: Sequence[Sized]) -> F64:
    """Return the (N, M) log odds that each spot and each of some sizes are of one fruitlet.

    The density of their size difference is compared with that of an unrelated size, 1 /
    `SIZE_SPREAD_MM`. `WRONG_SIZES` keeps one bad size from ruling out a match. A missing size gives
    0, which is no evidence.
    """
    known_mm, known_sd = list_sizes_mm([spot.sighting for spot in spots])
    seen_mm, seen_sd = list_sizes_mm(sizes)
    variance = np.add.outer(known_sd**2, seen_sd**2)
    squared = np.subtract.outer(known_mm, seen_mm) ** 2 / variance
    density = np.exp(compute_t_log_density(squared, variance, 1))
    return np.asarray(np.nan_to_num(np.log(density * SIZE_SPREAD_MM + WRONG_SIZES)))


@lru_cache(maxsize=64)
def _find_focus(view: View) -> F64 | None:
    """Return the cluster's (3,) center in a view's camera frame, or None if it shows no fruit.

    It is the mean position of the detections in the view's target cluster, if there are any.
    """
    detections = locate_detections(view)
    if target_mm := [each.center_mm for each in detections if each.fruitlet.in_target]:
        return np.asarray(np.mean(target_mm, axis=0))
    if not detections:
        return None
    # Without a target, take the image center, at the range of the three detections nearest to it.
    camera = view.result.calibration
    image_center_px = np.array(camera.size_px) / 2
    central = sorted(
        detections, key=lambda each: math.dist(each.fruitlet.center_px, image_center_px)
    )[:3]
    range_mm = np.array(np.median([each.center_mm[2] for each in central]))
    return np.asarray(camera.back_project(image_center_px, range_mm), np.float64)


def _join_duplicates(survey: Survey) -> tuple[Spot, ...]:
    """Return a survey's spots, with those that are probably one fruitlet merged.

    Stereo matching sometimes gives a fruitlet the depth of the leaf beside it, which makes a second
    spot and would split its track. A spot is merged into the nearest one with more support, unless
    a view shows both, they are too far apart, or the operator pointed at it.
    """
    poses = dict(survey.poses)
    kept: list[Spot] = []
    for spot in sorted(survey.spots, key=lambda each: -each.support):
        views = {each.view for each in spot.detections}
        gaps_sd = {}
        for stronger in kept:
            if views.isdisjoint(each.view for each in stronger.detections):
                gaps_sd[stronger] = _measure_gap_sd(spot, stronger, poses)
        nearest = min(gaps_sd, key=lambda each: gaps_sd[each], default=None)
        if nearest is None or gaps_sd[nearest] > MAX_DUPLICATE_SD or spot.is_manual:
            kept.append(spot)
            continue
        joining = spot.detections
        if math.dist(spot.center_mm, nearest.center_mm) > 2 * DEPTH_ERROR_SD_MM:
            # The depth is far off, so the size is wrong by the same factor and is dropped.
            joining = tuple(
                replace(each, fruitlet=replace(each.fruitlet, diameter_mm=None, sd_mm=None))
                for each in joining
            )
        kept[kept.index(nearest)] = replace(nearest, detections=nearest.detections + joining)
    return tuple(kept)


def _measure_gap_sd(weak: Spot, strong: Spot, poses: Mapping[View, Pose]) -> float:
    """Return the Mahalanobis distance between two spots, allowing for wrong depths.

    A spot that only one view shows may have a wrong depth, so it gets more variance along that
    view's line of sight.

    Args:
        weak: The spot that may be a duplicate.
        strong: The spot with more support, into which it would be merged.
        poses: The transform from the survey's frame to each view's.

    Returns:
        The distance in standard deviations. It is 0 if the spots overlap, and infinite if `weak` is
        too wide in its image to be the same fruitlet.
    """
    gap_mm = weak.center_mm - strong.center_mm
    if np.linalg.norm(gap_mm) < TOUCHING * (weak.diameter_mm + strong.diameter_mm) / 2:
        return 0.0
    covariance = weak.covariance_mm2 + strong.covariance_mm2 + SWAY_MM**2 * np.eye(3)
    if len(strong.detections) == 1:
        covariance += DEPTH_ERROR_SD_MM**2 * _project_on_sight(strong, poses)
    if len(weak.detections) == 1:
        (detection,) = weak.detections
        # Compare the sizes as if both were at the strong spot's depth. Without sizes, they agree.
        size_ratio = 1.0
        if detection.fruitlet.diameter_mm and strong.sighting.diameter_mm:
            scale = poses[detection.view].apply(strong.center_mm)[2] / detection.center_mm[2]
            size_ratio = scale * detection.fruitlet.diameter_mm / strong.sighting.diameter_mm
        if size_ratio > 1 + SAME_WIDTH:
            return math.inf  # A leaf can make a fruitlet look smaller, but not larger.
        # A gross depth error is allowed only if the sizes then agree.
        sd_mm = GROSS_DEPTH_ERROR_SD_MM if size_ratio > 1 - SAME_WIDTH else DEPTH_ERROR_SD_MM
        covariance += sd_mm**2 * _project_on_sight(weak, poses)
    return math.sqrt(gap_mm @ np.linalg.solve(covariance, gap_mm))


def _project_on_sight(spot: Spot, poses: Mapping[View, Pose]) -> F64:
    """Return the (3, 3) matrix that projects onto the line of sight of a spot's first detection.

    It is in the survey's frame. Multiplied by a variance, it is the covariance of a depth error.
    """
    seen = spot.detections[0]
    sight_mm = seen.center_mm @ poses[seen.view].rotation
    return np.asarray(np.outer(sight_mm, sight_mm) / (sight_mm @ sight_mm))


def _align_tags(one: TagPose | None, other: TagPose | None) -> Pose:
    """Return the pose that takes one tag onto the other, or the identity if either lacks a pose."""
    if not (one and other and one.rotation and other.rotation):
        return IDENTITY
    rotation = np.array(other.rotation) @ np.array(one.rotation).T
    return Pose(np.array(one.translation_mm), rotation, np.array(other.translation_mm))
