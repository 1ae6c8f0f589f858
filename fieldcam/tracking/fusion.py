"""Fusion of one visit's views into a single 3D survey of a cluster and its neighbors.

Each view is aligned with what the earlier ones showed. Its detections then join the spots that they
match, or become new spots. The survey's frame is the camera frame of its first view.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from itertools import product
from typing import Protocol

import numpy as np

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
from fieldcam.tracking.tracks import F64, Sized, StoredNumber, View, combine_views
from fieldcam.types import (
    Detection,
    DetectionRef,
    Flag,
    Sighting,
    Status,
    TagPose,
)
from fieldcam.types.results import HARMLESS_FLAWS

RANGE_SLACK = 1.35
"""The factor by which a usable view may be nearer or farther than the working range."""
SURFACE_FRACTION = 0.7
"""Half of a sphere's visible surface lies more than this fraction of its radius before its center.
"""
TYPICAL_DIAMETER_MM = 8.0
"""The diameter that is assumed in placing a fruitlet that has no size."""
SIZED_SD_MM, UNSIZED_SD_MM, NO_DEPTH_SD_MM = (0.5, 1.3), (1.0, 2.0), (1.5, 20.0)
"""The position errors of a detection across and along its line of sight."""
NEIGHBOR_SWAY_MM = 4.0
"""The movement of other spurs relative to the cluster between two views, along each axis."""
BETWEEN_VIEWS = Motion(tuple(range(-100, 101, 20)), 0.2, 0.8, 0.17, 5.0)
SEEN_AGAIN = 0.75
"""The probability that a view shows a fruitlet that another view showed."""
NEW_PER_MM3, CLUSTER_PER_MM3 = 6e-6, 4e-5
"""The density of fruitlets that a further view reveals, and of those in any cluster."""
SIZE_SPREAD_MM = 4.0
"""The width of the range of sizes that unrelated fruitlets have."""
MIN_SIZE_SD_MM = 0.2
APPEARANCE_WEIGHT, NEUTRAL_COSINE = 6.0, 0.1
"""The log odds per unit of cosine similarity, and the similarity that says nothing.

On rendered tuning clusters the slope was 8 to 12. It is lowered because it rests on renders.
"""
MIN_FIT_LOG_ODDS = 2.0
"""The evidence that a view without a tag needs to count as one of this cluster."""
MIN_FUSED_PROBABILITY = 0.7
"""A detection whose best explanation is less probable is left out rather than misplaced."""
ON_SIGHT_MM, MAX_DEPTH_ERROR_MM, SAME_WIDTH = 3.0, 70.0, 0.15
"""A detection with a wrong depth is this near its fruitlet across and along its line of sight, and
its width in the image is right to this fraction.
"""
REACH_MM = 30.0
"""A fruitlet this near the center of a cluster belongs to it, even if no view said so."""
MAX_GAP_MM = 52.0
"""The widest gap between two fruitlets of one cluster, which is the length of two stalks."""
HANGING_MM, AIM_WEIGHT = 10.0, 0.7
"""How far above a tag its cluster tends to be, and the weight of the aim relative to the tag."""
MAX_TAG_MM = 150.0


class Described(Protocol):
    """Anything that stands for one fruitlet and may know what it looks like."""

    @property
    def appearance(self) -> F64 | None:
        """The (C,) features of the detector's backbone, or None if they are unknown."""


@dataclass(frozen=True, slots=True, eq=False)
class PlacedDetection:
    """A detection, placed in that view's camera frame."""

    view: View
    fruitlet: Detection
    center_mm: F64
    covariance_mm2: F64

    @property
    def ref(self) -> DetectionRef:
        """The reference to the fruitlet in its result."""
        return DetectionRef(self.view.id, self.fruitlet.id)

    @property
    def appearance(self) -> F64 | None:
        """The backbone's (C,) features, or None if the result has none."""
        packed = self.fruitlet.appearance
        return np.frombuffer(packed, "<f2").astype(np.float64) if packed else None


@dataclass(frozen=True, eq=False)
class Spot:
    """The detections of one object in a visit's views, with its (3,) center in the survey."""

    detections: tuple[PlacedDetection, ...]
    center_mm: F64
    covariance_mm2: F64

    @cached_property
    def refs(self) -> tuple[DetectionRef, ...]:
        """The references to its detections."""
        return tuple(each.ref for each in self.detections)

    @cached_property
    def sighting(self) -> Sighting:
        """Its size from all views."""
        return combine_views(each.fruitlet for each in self.detections)

    @cached_property
    def appearance(self) -> F64 | None:
        """The mean of its detections' (C,) features, or None if they have none."""
        known = [each.appearance for each in self.detections if each.appearance is not None]
        return np.mean(known, axis=0) if known else None

    @property
    def is_manual(self) -> bool:
        """Whether the operator pointed at it."""
        return any(Flag.MANUAL in each.fruitlet.flags for each in self.detections)

    @property
    def is_fruit(self) -> bool:
        """Whether a view or the operator is sure of it, or two views saw it faintly."""
        found = [each.fruitlet for each in self.detections if each.fruitlet.range_mm is not None]
        is_clear = any(each.cluster is not None or each.in_target for each in found)
        return self.is_manual or is_clear or sum(each.diameter_mm is not None for each in found) > 1


@dataclass(frozen=True, eq=False)
class Survey:
    """The spots that one visit's usable views show."""

    poses: tuple[tuple[View, Pose], ...] = ()
    """Each usable view, with the transform from the survey's frame to its camera's."""
    spots: tuple[Spot, ...] = ()

    @property
    def tag(self) -> TagPose | None:
        """The tag in the survey's frame."""
        return self.poses[0][0].result.tag if self.poses else None

    @cached_property
    def chosen(self) -> list[Spot]:
        """The spots of the cluster that the tag, the aim and the operator point to."""
        cores = [
            self._get_spots(view, view.target) for view, _ in self.poses if view.cluster is not None
        ]
        if cores := list(filter(None, cores)):
            return self.complete(cores[-1])
        manual = [spot for spot in self.spots if spot.is_manual]
        candidates = (self.complete(core) for core in self._iter_photo_clusters())
        costs = {
            tuple(each): self._compute_distance_mm(each)
            for each in candidates
            if any(spot.is_fruit for spot in each)
        }
        best = min(costs, key=costs.__getitem__, default=())
        return self.complete(best if costs.get(best, math.inf) < MAX_TAG_MM else manual)

    def complete(self, core: Collection[Spot]) -> list[Spot]:
        """Return the cluster that some spots are part of, in order of appearance.

        Another spot joins if it is among them, or if most views that show it cluster it with them
        and the cluster does not become too wide.
        """
        if not core:
            return [spot for spot in self.spots if spot.is_manual]
        own = Counter(
            (each.view, each.fruitlet.cluster)
            for spot in core
            for each in spot.detections
            if each.fruitlet.cluster is not None
        )
        # Each view's cluster is the one that holds most of the core.
        best = {view: cluster for (view, cluster), _ in reversed(own.most_common())}
        voted = [spot for spot in self.spots if spot in core or _count_votes(spot, best) > 0]
        center_mm = np.median([spot.center_mm for spot in voted], axis=0)

        members = list(core)
        for spot in sorted(self.spots, key=lambda spot: math.dist(spot.center_mm, center_mm)):
            is_near = math.dist(spot.center_mm, center_mm) < REACH_MM
            is_voted = spot in voted and _measure_excess_mm([spot], members) == 0
            if spot.is_fruit and (is_near or is_voted):
                members.append(spot)
        return [spot for spot in self.spots if spot in members or spot.is_manual]

    def _iter_photo_clusters(self) -> Iterator[list[Spot]]:
        for view, _ in self.poses:
            for cluster in sorted({f.cluster for f in view.fruitlets if f.cluster is not None}):
                yield self._get_spots(view, [f for f in view.fruitlets if f.cluster == cluster])

    def _get_spots(self, view: View, fruitlets: Sequence[Detection]) -> list[Spot]:
        refs = {DetectionRef(view.id, each.id) for each in fruitlets}
        return [spot for spot in self.spots if refs.intersection(spot.refs)]

    def _compute_distance_mm(self, cluster: Sequence[Spot]) -> float:
        """Return how far a cluster is from the tag and from where the views were aimed."""
        centers_mm = np.array([spot.center_mm for spot in cluster])
        center_mm, distances_mm = centers_mm.mean(axis=0), []
        for view, pose in self.poses:
            camera, seen_mm = view.result.calibration, pose.apply(center_mm)
            aside_px = camera.project(seen_mm) - np.array(camera.size_px) / 2
            distances_mm.append(np.linalg.norm(aside_px) / camera.px_per_mm(float(seen_mm[2])))
        from_tag_mm = 0.0
        if self.tag is not None and self.tag.translation_mm is not None:
            anchor_mm = np.array(self.tag.translation_mm) - (0, HANGING_MM, 0)
            nearest_mm = np.linalg.norm(centers_mm - anchor_mm, axis=1).min()
            from_tag_mm = (nearest_mm + math.dist(center_mm, anchor_mm)) / 2
        distance_mm = (from_tag_mm + AIM_WEIGHT * np.mean(distances_mm)) / (1 + AIM_WEIGHT)
        # A lone fruitlet is more often a stray than a whole cluster.
        distance_mm *= 1 + 0.4 / len(cluster) ** 2
        return float(distance_mm + _measure_excess_mm(cluster, cluster))


def _measure_excess_mm(some: Sequence[Spot], others: Sequence[Spot]) -> float:
    """Return by how much two spots are farther apart than fruitlets of one cluster can be."""
    apart_mm = max(math.dist(a.center_mm, b.center_mm) for a, b in product(some, others))
    diameter_mm = max(spot.sighting.diameter_mm or 0.0 for spot in (*some, *others))
    return max(apart_mm - MAX_GAP_MM - diameter_mm, 0.0)


def _count_votes(spot: Spot, clusters: dict[View, int]) -> float:
    """Count the views that put a spot in their cluster, less half of those that do not."""
    return sum(
        1 if each.fruitlet.cluster == clusters.get(each.view) else -0.5
        for each in spot.detections
        if each.fruitlet.cluster is not None
    )


def is_sound(view: View) -> bool:
    """Return whether the sizes that a view has can be trusted, despite any RETAKE verdict."""
    result = view.result
    if view.is_kept or result.verdict.status is not Status.RETAKE:
        return True
    working, range_mm = result.calibration.working_range, result.tag and result.tag.range_mm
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

    Views without a tag come last, because they count only if they clearly fit the others.
    """
    usable = list_distinct([view for view in views if is_sound(view)])
    return _fuse(tuple(sorted(usable, key=lambda view: view.result.tag is None)))


@lru_cache(maxsize=32)
def _fuse(views: tuple[View, ...]) -> Survey:
    """Add the last view to the cached survey of the others, so that a new view costs one match."""
    if not views:
        return Survey()
    survey, view = _fuse(views[:-1]), views[-1]
    found = locate_detections(view)
    is_identified = view.result.tag is not None or (bool(view.target) and survey.tag is None)
    if not survey.spots:
        return _start_survey(survey, view, found) if is_identified else survey
    if not is_identified and not _fits(survey, view, found):
        return survey
    matching = _match_view(survey.spots, survey, view, found, NEW_PER_MM3)
    spots = list(survey.spots)
    for detection, partner, chances in zip(
        found, matching.partners, matching.probabilities.T, strict=True
    ):
        probability = 1 - chances.sum() if partner == UNMATCHED else chances[partner]
        if probability < MIN_FUSED_PROBABILITY and Flag.MANUAL not in detection.fruitlet.flags:
            continue
        spot = _to_spot(detection, matching.pose)
        if partner == UNMATCHED:
            spots.append(spot)
        else:
            spots[partner] = _merge_spots(spots[partner], spot)
    poses = (*survey.poses, (view, matching.pose))
    return Survey(poses, _repair_depths(spots, dict(poses)))


def apply_numbers(
    survey: Survey, stored: Mapping[DetectionRef, StoredNumber]
) -> tuple[Survey, dict[Spot, StoredNumber]]:
    """Return a survey in which spots with one stored number are joined, and each spot's number.

    A spot whose detections differ takes the operator's number, or else the most frequent one. Two
    spots that one view shows side by side are never joined, and the second gets no number.
    """
    spots, numbered = list(survey.spots), dict[int, tuple[Spot, StoredNumber]]()
    claims = {}
    for spot in spots:
        if counts := Counter(stored[ref] for ref in spot.refs if ref in stored):
            claims[spot] = max(counts, key=lambda each: (each.is_confirmed, counts[each]))
    for spot in sorted(claims, key=lambda each: (not claims[each].is_confirmed, -len(each.refs))):
        first, number = numbered.setdefault(claims[spot].value, (spot, claims[spot]))
        if {ref.view for ref in first.refs}.isdisjoint(ref.view for ref in spot.refs):
            joined = replace(first, detections=first.detections + spot.detections)
            spots[spots.index(first)], numbered[number.value] = joined, (joined, number)
            spots.remove(spot)
    is_same = len(spots) == len(survey.spots)
    return survey if is_same else Survey(survey.poses, tuple(spots)), dict(numbered.values())


def _repair_depths(spots: Sequence[Spot], poses: Mapping[View, Pose]) -> tuple[Spot, ...]:
    """Merge each lone detection into a spot of other views that lies on its line of sight.

    Stereo matching sometimes gives a fruitlet the depth of the leaf beside it, which would split
    its track. Its size is off by the same factor as its depth, and is dropped.
    """
    repaired = list(spots)
    for lone in spots:
        if len(lone.detections) > 1 or lone not in repaired or lone.is_manual:
            continue
        (seen,) = lone.detections
        others = (
            each for each in repaired if all(d.view is not seen.view for d in each.detections)
        )
        misses_mm = {each: _measure_miss_mm(seen, each, poses[seen.view]) for each in others}
        best = min(misses_mm, key=misses_mm.__getitem__, default=None)
        if best is not None and misses_mm[best] < ON_SIGHT_MM:
            unsized = replace(seen, fruitlet=replace(seen.fruitlet, diameter_mm=None, sd_mm=None))
            order = list(poses).index
            detections = tuple(sorted((*best.detections, unsized), key=lambda d: order(d.view)))
            repaired[repaired.index(best)] = replace(best, detections=detections)
            repaired.remove(lone)
    return tuple(repaired)


def _measure_miss_mm(seen: PlacedDetection, spot: Spot, pose: Pose) -> float:
    """Return a spot's distance from a detection's line of sight, or infinity if they differ."""
    center_mm = pose.apply(spot.center_mm)
    ratio = float(center_mm[2] / seen.center_mm[2])
    own_mm, other_mm = seen.fruitlet.diameter_mm, spot.sighting.diameter_mm
    is_other_size = own_mm and other_mm and abs(ratio * own_mm / other_mm - 1) > SAME_WIDTH
    if is_other_size or abs(center_mm[2] - seen.center_mm[2]) > MAX_DEPTH_ERROR_MM:
        return math.inf
    return math.dist(ratio * seen.center_mm, center_mm)


def _start_survey(empty: Survey, view: View, found: Sequence[PlacedDetection]) -> Survey:
    """Begin in a view's frame. Earlier views, which showed no fruit, are placed by their tags."""
    poses = [(each, _align_tags(view.result.tag, each.result.tag)) for each, _ in empty.poses]
    return Survey(((view, IDENTITY), *poses), tuple(_to_spot(each, IDENTITY) for each in found))


def _align_tags(one: TagPose | None, other: TagPose | None) -> Pose:
    if not (one and other and one.rotation and other.rotation):
        return IDENTITY
    rotation = np.array(other.rotation) @ np.array(one.rotation).T
    return Pose(np.array(one.translation_mm), rotation, np.array(other.translation_mm))


def locate_detections(view: View) -> list[PlacedDetection]:
    """Place a view's detections in 3D. One without depth is put at the depth of the target."""
    camera, tag = view.result.calibration, view.result.tag
    ranges_mm = [each.range_mm for each in view.target if each.range_mm is not None]
    usual_mm = float(np.median(ranges_mm)) if ranges_mm else (tag.range_mm if tag else None)
    found = []
    for each in view.fruitlets:
        if (range_mm := each.range_mm or usual_mm) is None:
            continue
        radius_mm = (each.diameter_mm or TYPICAL_DIAMETER_MM) / 2
        depth_mm = np.array(range_mm + SURFACE_FRACTION * radius_mm)
        center_mm = camera.back_project(np.array(each.center_px), depth_mm)
        sds_mm = SIZED_SD_MM if each.diameter_mm else UNSIZED_SD_MM
        across_mm, along_mm = sds_mm if each.range_mm else NO_DEPTH_SD_MM
        sight = np.outer(center_mm, center_mm) / (center_mm @ center_mm)
        covariance = along_mm**2 * sight + across_mm**2 * (np.eye(3) - sight)
        found.append(PlacedDetection(view, each, np.asarray(center_mm, np.float64), covariance))
    return found


def _to_spot(detection: PlacedDetection, pose: Pose) -> Spot:
    center_mm = pose.invert(detection.center_mm)
    covariance = detection.covariance_mm2 + pose.compute_error_mm2(center_mm)
    return Spot((detection,), center_mm, pose.rotation.T @ covariance @ pose.rotation)


def _merge_spots(one: Spot, other: Spot) -> Spot:
    gain = one.covariance_mm2 @ np.linalg.inv(one.covariance_mm2 + other.covariance_mm2)
    return Spot(
        one.detections + other.detections,
        one.center_mm + gain @ (other.center_mm - one.center_mm),
        one.covariance_mm2 - gain @ one.covariance_mm2,
    )


def _match_view(
    spots: Sequence[Spot],
    survey: Survey,
    view: View,
    found: Sequence[PlacedDetection],
    unrelated_per_mm3: float,
) -> Matching:
    """Match a view's detections to some of a survey's spots, by arrangement, size and look."""
    sway = [0.0 if spot in survey.chosen else NEIGHBOR_SWAY_MM**2 for spot in spots]
    known = PointSet(
        np.array([spot.center_mm for spot in spots]),
        np.array([s.covariance_mm2 + v * np.eye(3) for s, v in zip(spots, sway, strict=True)]),
        survey.tag,
    )
    seen = PointSet(
        np.reshape([each.center_mm for each in found], (-1, 3)),
        np.reshape([each.covariance_mm2 for each in found], (-1, 3, 3)),
        view.result.tag,
    )
    (before, before_sd), (now, now_sd) = (
        list_sizes_mm(each) for each in ([s.sighting for s in spots], [d.fruitlet for d in found])
    )
    variance = np.add.outer(before_sd**2, now_sd**2)
    by_size = compute_t_log_density(np.subtract.outer(before, now) ** 2 / variance, variance, 1)
    log_odds = np.nan_to_num(by_size + math.log(SIZE_SPREAD_MM))
    log_odds += math.log(SEEN_AGAIN / (1 - SEEN_AGAIN) / unrelated_per_mm3)
    own = [each for each in found if each.fruitlet in view.target] or found
    log_odds += compare_appearance(spots, survey.chosen, found, own)
    return match_points(known, seen, log_odds, BETWEEN_VIEWS)


def _fits(survey: Survey, view: View, found: Sequence[PlacedDetection]) -> bool:
    """Return whether a view is much more likely to show the survey's cluster than any other."""
    if not (cluster := survey.chosen):
        return False
    matching = _match_view(cluster, survey, view, found, CLUSTER_PER_MM3)
    return matching.log_evidence + len(cluster) * math.log(1 - SEEN_AGAIN) > MIN_FIT_LOG_ODDS


def list_sizes_mm(sizes: Sequence[Sized]) -> tuple[F64, F64]:
    """Return (N,) diameters, with NaN if unknown, and the (N,) standard deviations to match by."""
    diameters_mm = np.array([each.diameter_mm or math.nan for each in sizes], np.float64)
    return diameters_mm, np.array(
        [max(each.sd_mm or 0, MIN_SIZE_SD_MM) for each in sizes], np.float64
    )


def compare_appearance(
    first: Sequence[Described],
    first_cluster: Sequence[Described],
    second: Sequence[Described],
    second_cluster: Sequence[Described],
) -> F64:
    """Return the (N, M) log odds of a match by appearance, which are 0 where that is unknown.

    Light and viewpoint change all fruitlets alike, so each is described by how it differs from the
    average of its cluster.
    """
    log_odds = np.zeros((len(first), len(second)))
    one, other = _find_traits(first, first_cluster), _find_traits(second, second_cluster)
    for (row, a), (column, b) in product(one.items(), other.items()):
        log_odds[row, column] = APPEARANCE_WEIGHT * (a @ b - NEUTRAL_COSINE)
    return log_odds


def _find_traits(items: Sequence[Described], cluster: Sequence[Described]) -> dict[int, F64]:
    """Return by index the unit vector from a cluster's mean features to each item's."""
    known = [each.appearance for each in cluster if each.appearance is not None]
    if len(known) < 2:
        return {}
    mean = np.mean(known, axis=0)
    offsets = {k: e.appearance - mean for k, e in enumerate(items) if e.appearance is not None}
    return {k: offset / np.linalg.norm(offset) for k, offset in offsets.items() if offset.any()}
