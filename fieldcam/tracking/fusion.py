"""Fusion of one visit's views into a single 3D reconstruction of a cluster and its neighbors.

The views are put in an order that depends only on their content, from the middle of the pass
outward, and each is aligned with those before it. Each is then taken out and matched again with all
the others, which corrects the early matches. The reconstruction's frame is the mean of the camera
frames. A phone's pass is a reconstruction already, so it is added whole, and its tracks are never
taken apart.

The operator's corrections are applied afterward, so that a tap on one fruit cannot change which
detections belong to another.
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
    MotionPrior,
    PointSet,
    Pose,
    average_rotations,
    compute_t_log_density,
    match_points,
)
from fieldcam.tracking.appearance import compare_views
from fieldcam.tracking.reconstruction import (
    MIN_SEPARATION,
    SIZE_SPREAD_MM,
    Landmark,
    LandmarkObservation,
    Reconstruction,
    apply_outlines,
    build_observations,
    list_sizes_mm,
    make_landmark,
)
from fieldcam.tracking.tracks import F64, SizeEstimate, View
from fieldcam.types import Flag, Status, TagPose
from fieldcam.types.pass_results import CameraPose, PassFruit
from fieldcam.types.results import HARMLESS_FLAWS

RANGE_SLACK = 1.35
"""The factor by which a usable view may be nearer or farther than the working range."""
SWAY_MM, SWAY_RAD = 0.7, 0.06
"""The movement of a fruitlet relative to the cluster between two views, along each axis.

A spur sways as a whole, so the fruit of other spurs moves more, in proportion to its distance.
"""
BETWEEN_VIEWS = MotionPrior((0, 30, 60, 90), 0.3, 0.9, 0.25, 6.0)
BETWEEN_PASSES = MotionPrior((0,), 0.3, 0.5, 0.15, 6.0, log_scale_sd=0.02)
"""Two passes see a cluster from the same side, and its card may have turned or moved a little."""
MAX_SIZE_CHANGE_MM, MAX_SIZE_CHANGE_SD = 0.8, 3.0
"""Two passes of one day differ by about 0.2 mm. A change beyond both of these is growth."""
MAX_WRONG_SIZE_MM = 2.0
"""One size that has changed by more than this has grown, even if no other has."""
SAME_PASS_LOG_ODDS = 4.0
"""The evidence per fruitlet that two passes need. On renders, other clusters stayed below 3."""
REDETECTION_RATE = 0.75
"""The probability that a view shows a fruitlet that all others showed."""
NEW_PER_MM3 = 6e-6
"""The density of the fruitlets that a further view reveals."""
SIZE_OUTLIER_RATE = 0.05
"""The fraction of sizes that are far off, mostly because a partly hidden fruitlet looks small."""
MIN_FIT_LOG_ODDS = 4.0
"""The fit that a view without a tag needs against many views. One view demands half as much again.

About 1% of the views of other clusters reached it, but a crowded cluster can fit by chance.
"""
MIN_COMPARABLE = 3
"""With fewer fruitlets on either side, their arrangement cannot contradict the tag."""
DEPTH_ERROR_SD_MM, GROSS_DEPTH_ERROR_SD_MM = 7.0, 25.0
"""The error of a depth that is wrong. The width in the image must support a gross one."""
WIDTH_TOLERANCE = 0.15
"""The fraction by which a fruitlet's width in two views may differ."""
MAX_DUPLICATE_SD = 2.8
"""Landmarks that are nearer, in standard deviations, are joined if no view shows both."""


def is_usable(view: View) -> bool:
    """Return whether a view's quality is good enough to use its sizes.

    It is if its verdict is not RETAKE. Despite a RETAKE, it is usable if the tag is not far outside
    the working range and no flaw biases the sizes.
    """
    result = view.result
    if result.verdict.status is not Status.RETAKE:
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


def fuse_views(views: Sequence[View]) -> Reconstruction:
    """Fuse a visit's views, leaving out any that is unusable, repeated, or of another cluster.

    Their order does not change the landmarks. If they show two clusters, the one with more views is
    used.
    """
    corrected = {view.unaided: view for view in views if is_usable(view)}
    reconstruction = _fuse_one_cluster(tuple(list_distinct(list(corrected))))
    if all(view.original is None for view in views):
        return reconstruction  # Reusing the object keeps its cached properties.
    return apply_outlines(reconstruction, corrected)


def select_fitting_views(
    views: Sequence[View], later: Sequence[View], is_lenient: bool
) -> list[View]:
    """Return those of some later views that show the same fruit as a scan's earlier ones.

    Args:
        views: The earlier views. If they show no fruit, only views without any fit them.
        later: The usable views of one later pass, or one photo.
        is_lenient: Whether the tag is evidence enough if there is too little fruit to compare.
    """
    reconstruction = fuse_views(views)
    if not reconstruction.landmarks:
        return [view for view in later if not view.fruitlets]
    fitting = []
    for whole in _reconstruct_passes(later):
        if match_reconstructions(reconstruction, whole).is_same:
            fitting += list(whole.poses)
    for view in later:
        if _get_camera_pose(view) is None:
            is_identified = is_lenient and view.result.tag is not None
            matching = _match_view(reconstruction, view)
            if _is_fit_sufficient(reconstruction, view, matching, is_identified):
                fitting.append(view)
    # One of many views may fit by chance, although the pass is of another cluster.
    return fitting if 2 * len(fitting) >= sum(bool(view.target) for view in later) else []


@lru_cache(maxsize=32)
def _fuse_one_cluster(views: tuple[View, ...]) -> Reconstruction:
    """Fuse the views that show one cluster, and return them in the order of capture."""
    reconstruction = _fuse(views)
    left_out = [view for view in views if view not in reconstruction.poses]
    if len(left_out) > len(reconstruction.poses):  # The middle view may be of another cluster.
        reconstruction = max(
            reconstruction, _fuse(left_out), key=lambda reconstruction: len(reconstruction.poses)
        )

    poses = reconstruction.poses
    landmarks = []
    for landmark in reconstruction.landmarks:
        as_taken = sorted(
            landmark.observations, key=lambda observation: views.index(observation.view)
        )
        landmarks.append(replace(landmark, observations=tuple(as_taken)))
    outlier_views = [view for view in views if view not in poses and view.result.tag]
    poses_as_taken = {view: poses[view] for view in views if view in poses}
    return Reconstruction(poses_as_taken, tuple(landmarks), len(outlier_views))


def _fuse(views: Sequence[View]) -> Reconstruction:
    """Align the views one by one, then match each again with all others, and join duplicates.

    A view that does not fit is left out.
    """
    ordered = _sort_from_center(views)
    reconstruction = Reconstruction()
    for whole in _reconstruct_passes(ordered):
        reconstruction = _add_pass(reconstruction, whole)
    single = [view for view in ordered if _get_camera_pose(view) is None]
    for view in single:
        reconstruction = _add_view(reconstruction, view)
    if len(ordered) > 2:
        # The early views were matched with only a few others, so their matches may be wrong.
        for view in single:
            reconstruction = _add_view(_remove_view(reconstruction, view), view)
    return _center_frame(_merge_duplicates(reconstruction) if single else reconstruction)


def _get_camera_pose(view: View) -> CameraPose | None:
    """Return a phone view's bundle-adjusted camera pose, or None for any other view."""
    return view.part and view.part.whole.views[view.part.view].place


def _reconstruct_passes(views: Sequence[View]) -> list[Reconstruction]:
    """Return a reconstruction of each phone pass among the views, the longest pass first."""
    passes: dict[tuple[PassFruit, ...], dict[View, Pose]] = {}
    for view in views:
        if view.part and (place := _get_camera_pose(view)):
            pose = Pose(np.zeros(3), np.array(place.rotation), np.array(place.translation_mm))
            passes.setdefault(view.part.whole.fruit, {})[view] = pose
    reconstructions = []
    for poses in sorted(passes.values(), key=len, reverse=True):
        tracks: dict[Hashable, list[LandmarkObservation]] = {}
        for observation in (
            observation for view in poses for observation in build_observations(view)
        ):
            tracks.setdefault(observation.measurement, []).append(observation)
        landmarks = tuple(make_landmark(track, poses) for track in tracks.values())
        reconstructions.append(Reconstruction(poses, landmarks))
    return reconstructions


@dataclass(frozen=True, slots=True)
class PassMatch:
    """The relative pose and the landmark matches between two passes of one day."""

    pose: Pose
    """From the frame of the first to that of the second."""
    matches: dict[Landmark, Landmark]
    """Maps each matched landmark of the second pass to its landmark in the first."""
    is_same: bool
    """Whether they fit as two passes of one cluster on one day do."""

    def measure_growth_mm(self) -> float | None:
        """Return the largest change of a size if the passes are days apart, or else None."""
        changes_mm = []
        for first, second in ((a.sighting, b.sighting) for a, b in self.matches.items()):
            if first.diameter_mm and second.diameter_mm:
                sd_mm = math.hypot(first.sd_mm or 0, second.sd_mm or 0)
                change_mm = abs(first.diameter_mm - second.diameter_mm)
                is_growth = change_mm > max(MAX_SIZE_CHANGE_MM, MAX_SIZE_CHANGE_SD * sd_mm)
                changes_mm.append(change_mm if is_growth else 0.0)
        # One size may be wrong, but most fruitlets of a cluster may also have stopped growing.
        largest_mm = max(changes_mm, default=0.0)
        is_confirmed = np.count_nonzero(changes_mm) >= min(2, len(changes_mm))
        if largest_mm > MAX_WRONG_SIZE_MM or (largest_mm and is_confirmed):
            return largest_mm
        return None


def match_reconstructions(one: Reconstruction, other: Reconstruction) -> PassMatch:
    """Match the landmarks of two passes, by their arrangement, sizes and appearance."""
    known, seen = (
        [
            landmark
            for landmark in reconstruction.landmarks
            if len(landmark.observations) > 1 or landmark.support >= 1
        ]
        for reconstruction in (one, other)
    )
    if not (known and seen):
        return PassMatch(IDENTITY, {}, is_same=False)
    log_odds = _compute_size_log_odds(known, [landmark.sighting for landmark in seen])
    log_odds += math.log(REDETECTION_RATE / (1 - REDETECTION_RATE) / NEW_PER_MM3)
    log_odds += compare_views(
        [landmark.embeddings for landmark in known], [landmark.embeddings for landmark in seen]
    )
    matching = match_points(
        _list_points(one, known), _list_points(other, seen), log_odds, BETWEEN_PASSES
    )
    matches = {
        landmark: known[k] for landmark, k in zip(seen, matching.matches, strict=True) if k >= 0
    }
    count = max(min(len(known), len(seen), len(one.target), len(other.target)), 1)
    return PassMatch(matching.pose, matches, matching.log_evidence >= count * SAME_PASS_LOG_ODDS)


def _add_pass(reconstruction: Reconstruction, other: Reconstruction) -> Reconstruction:
    """Merge another pass into a reconstruction, unless it shows another cluster."""
    if not reconstruction.landmarks:
        return other
    match = match_reconstructions(reconstruction, other)
    if not match.is_same:
        return reconstruction
    moved = match.pose
    poses = dict(reconstruction.poses)
    for view, pose in other.poses.items():
        rotation = pose.rotation @ moved.rotation
        poses[view] = Pose(moved.origin_mm, rotation, pose.apply(moved.center_mm), moved.scale)
    tracks = {landmark: landmark.observations for landmark in reconstruction.landmarks}
    for landmark in other.landmarks:
        matched = match.matches.get(landmark, landmark)
        tracks[matched] = tracks.get(matched, ()) + landmark.observations
    return Reconstruction(poses, tuple(make_landmark(track, poses) for track in tracks.values()))


def _list_points(reconstruction: Reconstruction, landmarks: Sequence[Landmark]) -> PointSet:
    """Convert landmarks to a point set for matching, with extra variance for their sway."""
    centers_mm = np.array([landmark.center_mm for landmark in landmarks])
    # The cluster's center is the median of the views' estimates of it, in the reconstruction's
    # frame.
    cluster_centers_mm = []
    for view, pose in reconstruction.poses.items():
        if (in_view_mm := _find_cluster_center(view)) is not None:
            cluster_centers_mm.append(pose.invert(in_view_mm))
    cluster_center_mm = np.median(cluster_centers_mm, axis=0)
    # The farther a landmark is from the cluster's center, the more it may have swayed between
    # views.
    sway_mm2 = SWAY_MM**2 + SWAY_RAD**2 * ((centers_mm - cluster_center_mm) ** 2).sum(axis=1)
    covariances_mm2 = np.array([landmark.covariance_mm2 for landmark in landmarks])
    covariances_mm2 += sway_mm2[:, None, None] * np.eye(3)
    return PointSet(centers_mm, covariances_mm2, reconstruction.tag, cluster_center_mm)


def _sort_from_center(views: Sequence[View]) -> list[View]:
    """Sort views from the middle of the pass outward, by the direction in which they see the tag.

    The middle view is the one whose direction is nearest to all the others. Views without a tag
    pose come after those with one, and views without fruit come last.
    """
    directions = {}
    for view in views:
        tag = view.result.tag
        if tag is not None and tag.rotation is not None:
            ray_mm = np.array(tag.translation_mm) @ np.array(tag.rotation)
            directions[view] = ray_mm / np.linalg.norm(ray_mm)

    def rank(view: View) -> tuple[bool, float, int, list[tuple[float, float]]]:
        """Return a sort key that breaks ties by content, so that the given order has no effect."""
        distance = math.inf  # This puts a view without a tag pose after the others.
        if view in directions:
            distance = sum(math.dist(directions[view], other) for other in directions.values())
        centers_px = sorted(fruitlet.center_px for fruitlet in view.fruitlets)
        is_empty = not centers_px
        return is_empty, round(distance, 6), -len(centers_px), centers_px

    return sorted(views, key=rank)


def _add_view(reconstruction: Reconstruction, view: View) -> Reconstruction:
    """Register a view in a reconstruction, unless it may show another cluster.

    The view's fruit must fit the reconstruction's landmarks. A weak fit is enough if the tag or the
    preview identifies the cluster, and otherwise a strong one is required.
    """
    observations = build_observations(view)
    # The tag identifies the cluster. While the reconstruction has no tag, the view's own target
    # does.
    is_identified = view.result.tag is not None or (
        bool(view.target) and reconstruction.tag is None
    )
    # There is nothing to match, so each detection starts a landmark.
    if not reconstruction.landmarks:
        if not (is_identified or view.is_followed):
            return reconstruction
        poses = {**reconstruction.poses, view: _align_tags(reconstruction.tag, view.result.tag)}
        landmarks = tuple(make_landmark([observation], poses) for observation in observations)
        return Reconstruction(poses, landmarks)
    matching = _match_view(reconstruction, view)
    is_accepted = _is_fit_sufficient(reconstruction, view, matching, is_identified)
    return _add_matches(reconstruction, view, matching) if is_accepted else reconstruction


def _add_matches(reconstruction: Reconstruction, view: View, matching: Matching) -> Reconstruction:
    """Add a view's pose and observations to a reconstruction, given their `matching`.

    A detection without a match starts a new landmark, and a matched one joins its landmark. If the
    match is uncertain, the detection is left out, unless the operator outlined it.
    """
    landmarks = list(reconstruction.landmarks)
    poses = {**reconstruction.poses, view: matching.pose}
    for column, observation in enumerate(build_observations(view)):
        match_index = matching.matches[column]
        if match_index == UNMATCHED:
            landmarks.append(make_landmark([observation], poses))
            continue
        is_certain = matching.probabilities[match_index, column] >= MIN_MATCH_CONFIDENCE
        if is_certain or Flag.MANUAL in observation.fruitlet.flags:
            landmarks[match_index] = make_landmark(
                [*landmarks[match_index].observations, observation], poses
            )
    return Reconstruction(poses, tuple(landmarks))


def _remove_view(reconstruction: Reconstruction, view: View) -> Reconstruction:
    """Remove a view's pose and observations, and the landmarks that only it observed."""
    poses = {other: pose for other, pose in reconstruction.poses.items() if other is not view}
    landmarks = []
    for landmark in reconstruction.landmarks:
        rest = [
            observation for observation in landmark.observations if observation.view is not view
        ]
        if len(rest) == len(landmark.observations):
            landmarks.append(landmark)  # Reusing the object keeps its cached properties.
        elif rest:
            landmarks.append(make_landmark(rest, poses))
    return Reconstruction(poses, tuple(landmarks))


def _is_fit_sufficient(
    reconstruction: Reconstruction, view: View, matching: Matching, is_identified: bool
) -> bool:
    """Return whether a view's fruit fits a reconstruction's landmarks well enough to add the view.

    Args:
        reconstruction: The views so far, with at least one landmark.
        view: The new view.
        matching: The match of its detections to the landmarks.
        is_identified: Whether the view's tag or target identifies the cluster. The fit then only
            has to be no worse than chance, and is not tested if there are too few fruitlets.
    """
    clear_observations = sum(observation.support >= 1 for observation in build_observations(view))
    clear_landmarks = sum(landmark.support >= 1 for landmark in reconstruction.landmarks)
    comparable_count = min(clear_observations, clear_landmarks)
    # Each additional fruitlet doubles the chance of a fit by coincidence.
    fit_log_odds = matching.log_evidence - comparable_count * math.log(2)
    if is_identified:
        return fit_log_odds >= 0 or comparable_count < MIN_COMPARABLE
    if view.is_followed:
        # The preview followed the cluster since it read the tag, but only fruit can give the pose.
        return fit_log_odds > 0
    # Only the fruit identifies the cluster. The fewer views the reconstruction has, the higher the
    # limit.
    return fit_log_odds >= MIN_FIT_LOG_ODDS * (1 + 0.5 / len(reconstruction.poses))


def _center_frame(reconstruction: Reconstruction) -> Reconstruction:
    """Return a reconstruction whose frame is rotated to the mean of its cameras' orientations."""
    if len(reconstruction.poses) < 2:
        return reconstruction
    turn = average_rotations([pose.rotation for pose in reconstruction.poses.values()])
    poses = {}
    for view, pose in reconstruction.poses.items():
        turned = replace(pose, origin_mm=turn @ pose.origin_mm, rotation=pose.rotation @ turn.T)
        poses[view] = turned
    landmarks = []
    for landmark in reconstruction.landmarks:
        covariance_mm2 = turn @ landmark.covariance_mm2 @ turn.T
        landmarks.append(Landmark(landmark.observations, turn @ landmark.center_mm, covariance_mm2))
    return Reconstruction(poses, tuple(landmarks))


def _match_view(reconstruction: Reconstruction, view: View) -> Matching:
    """Match a view's observations to the landmarks, by position, size and appearance."""
    landmarks = reconstruction.landmarks
    observations = build_observations(view)
    view_points = PointSet(
        np.reshape([observation.center_mm for observation in observations], (-1, 3)),
        np.reshape([observation.covariance_mm2 for observation in observations], (-1, 3, 3)),
        view.result.tag,
        _find_cluster_center(view),
    )
    log_odds = _compute_size_log_odds(
        landmarks, [observation.fruitlet for observation in observations]
    )
    # A landmark that few views showed is hard to see or is no fruit, so it attracts matches less.
    support = np.array([landmark.support for landmark in landmarks])
    seen_again = REDETECTION_RATE * 2 * support / (support + len(reconstruction.poses))
    log_odds += np.log(seen_again / (1 - seen_again) / NEW_PER_MM3)[:, None]
    log_odds += compare_views(
        [landmark.embeddings for landmark in landmarks],
        [observation.embeddings for observation in observations],
    )
    return match_points(
        _list_points(reconstruction, landmarks), view_points, log_odds, BETWEEN_VIEWS
    )


def _compute_size_log_odds(landmarks: Sequence[Landmark], sizes: Sequence[SizeEstimate]) -> F64:
    """Return the (N, M) log odds that each landmark and each of some sizes are of one fruitlet.

    The density of their size difference is compared with that of an unrelated size, 1 /
    `SIZE_SPREAD_MM`. `SIZE_OUTLIER_RATE` keeps one bad size from ruling out a match. A missing size
    gives 0, which is no evidence.
    """
    known_mm, known_sd = list_sizes_mm([landmark.sighting for landmark in landmarks])
    seen_mm, seen_sd = list_sizes_mm(sizes)
    variance = np.add.outer(known_sd**2, seen_sd**2)
    squared = np.subtract.outer(known_mm, seen_mm) ** 2 / variance
    density = np.exp(compute_t_log_density(squared, variance, 1))
    return np.asarray(np.nan_to_num(np.log(density * SIZE_SPREAD_MM + SIZE_OUTLIER_RATE)))


@lru_cache(maxsize=64)
def _find_cluster_center(view: View) -> F64 | None:
    """Return the cluster's (3,) center in a view's camera frame, or None if it shows no fruit.

    It is the mean position of the detections in the view's target cluster, if there are any.
    """
    observations = build_observations(view)
    if target_mm := [
        observation.center_mm for observation in observations if observation.fruitlet.in_target
    ]:
        return np.asarray(np.mean(target_mm, axis=0))
    if not observations:
        return None
    # Without a target, take the image center, at the range of the three detections nearest to it.
    camera = view.result.calibration
    image_center_px = np.array(camera.size_px) / 2
    central = sorted(
        observations,
        key=lambda observation: math.dist(observation.fruitlet.center_px, image_center_px),
    )[:3]
    range_mm = np.array(np.median([observation.center_mm[2] for observation in central]))
    return np.asarray(camera.back_project(image_center_px, range_mm), np.float64)


def _merge_duplicates(reconstruction: Reconstruction) -> Reconstruction:
    """Return a reconstruction in which the landmarks that are probably one fruitlet are merged.

    Stereo matching sometimes gives a fruitlet the depth of the leaf beside it, which makes a second
    landmark and would split its track. A landmark is merged into the nearest one with more support,
    unless a view shows both, they are too far apart, or the operator pointed at it.
    """
    poses = reconstruction.poses
    kept: list[Landmark] = []
    for landmark in sorted(reconstruction.landmarks, key=lambda landmark: -landmark.support):
        views = {observation.view for observation in landmark.observations}
        gaps_sd = {}
        for stronger in kept:
            if views.isdisjoint(observation.view for observation in stronger.observations):
                gaps_sd[stronger] = _compute_mahalanobis_distance(landmark, stronger, poses)
        nearest = min(gaps_sd, key=lambda landmark: gaps_sd[landmark], default=None)
        if nearest is None or gaps_sd[nearest] > MAX_DUPLICATE_SD or landmark.is_manual:
            kept.append(landmark)
            continue
        joining = landmark.observations
        if math.dist(landmark.center_mm, nearest.center_mm) > 2 * DEPTH_ERROR_SD_MM:
            # The depth is far off, so the size is wrong by the same factor and is dropped.
            joining = tuple(
                replace(
                    observation,
                    fruitlet=replace(observation.fruitlet, diameter_mm=None, sd_mm=None),
                )
                for observation in joining
            )
        kept[kept.index(nearest)] = replace(nearest, observations=nearest.observations + joining)
    return Reconstruction(poses, tuple(kept))


def _compute_mahalanobis_distance(
    weak: Landmark, strong: Landmark, poses: Mapping[View, Pose]
) -> float:
    """Return the Mahalanobis distance between two landmarks, allowing for wrong depths.

    A landmark that only one view shows may have a wrong depth, so it gets more variance along that
    view's line of sight.

    Args:
        weak: The landmark that may be a duplicate.
        strong: The landmark with more support, into which it would be merged.
        poses: The transform from the reconstruction's frame to each view's.

    Returns:
        The distance in standard deviations. It is 0 if the landmarks overlap, and infinite if
        `weak` is too wide in its image to be the same fruitlet.
    """
    gap_mm = weak.center_mm - strong.center_mm
    if np.linalg.norm(gap_mm) < MIN_SEPARATION * (weak.diameter_mm + strong.diameter_mm) / 2:
        return 0.0
    covariance = weak.covariance_mm2 + strong.covariance_mm2 + SWAY_MM**2 * np.eye(3)
    if len(strong.observations) == 1:
        covariance += DEPTH_ERROR_SD_MM**2 * _project_on_ray(strong, poses)
    if len(weak.observations) == 1:
        (observation,) = weak.observations
        # Compare the sizes as if both were at the strong landmark's depth. Without sizes, they
        # agree.
        size_ratio = 1.0
        if observation.fruitlet.diameter_mm and strong.sighting.diameter_mm:
            scale = poses[observation.view].apply(strong.center_mm)[2] / observation.center_mm[2]
            size_ratio = scale * observation.fruitlet.diameter_mm / strong.sighting.diameter_mm
        if size_ratio > 1 + WIDTH_TOLERANCE:
            return math.inf  # A leaf can make a fruitlet look smaller, but not larger.
        # A gross depth error is allowed only if the sizes then agree.
        sd_mm = GROSS_DEPTH_ERROR_SD_MM if size_ratio > 1 - WIDTH_TOLERANCE else DEPTH_ERROR_SD_MM
        covariance += sd_mm**2 * _project_on_ray(weak, poses)
    return math.sqrt(gap_mm @ np.linalg.solve(covariance, gap_mm))


def _project_on_ray(landmark: Landmark, poses: Mapping[View, Pose]) -> F64:
    """Return the (3, 3) projection onto the viewing ray of a landmark's first observation.

    It is in the reconstruction's frame. Multiplied by a variance, it is the covariance of a depth
    error.
    """
    seen = landmark.observations[0]
    ray_mm = seen.center_mm @ poses[seen.view].rotation
    return np.asarray(np.outer(ray_mm, ray_mm) / (ray_mm @ ray_mm))


def _align_tags(one: TagPose | None, other: TagPose | None) -> Pose:
    """Return the pose that takes one tag onto the other, or the identity if either lacks a pose."""
    if not (one and other and one.rotation and other.rotation):
        return IDENTITY
    rotation = np.array(other.rotation) @ np.array(one.rotation).T
    return Pose(np.array(one.translation_mm), rotation, np.array(other.translation_mm))
