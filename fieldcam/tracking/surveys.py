"""A survey: the objects that one visit's views show, in 3D, and which are the tagged cluster's.

`fusion.py` makes a survey from the views. The operator's strikes and numbers are applied here.
"""

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from statistics import median

import numpy as np

from fieldcam.tracking.alignment import (
    MANUAL_LOG_ODDS,
    Pose,
    average_rotations,
)
from fieldcam.tracking.appearance import Looks
from fieldcam.tracking.membership import Cues, weigh_membership
from fieldcam.tracking.tracks import F64, Sized, StoredNumber, View, combine_views
from fieldcam.tracking.visibility import estimate_miss_probability
from fieldcam.types import (
    Detection,
    DetectionRef,
    Flag,
    Sighting,
    TagPose,
)
from fieldcam.types.passes import OutlineRef, PassFruit
from fieldcam.types.results import SURFACE_FRACTION, TYPICAL_DIAMETER_MM

TOUCHING = 0.8
"""The minimum distance between two fruitlet centers, as a fraction of the sum of their radii."""
SIZED_SD_MM, UNSIZED_SD_MM, NO_DEPTH_SD_MM = (0.3, 1.5), (0.9, 2.8), (1.0, 20.0)
"""The position errors of a detection across and along its line of sight."""
FAINT_SUPPORT = 0.2
"""The worth of a detection that is too faint or lacks the depth to join a cluster in its view."""
STRAY_LOG_ODDS, LOG_ODDS_PER_SUPPORT = 5.0, 11.0
"""The odds that a spot is a stray before its detections count, and what a clear one takes off.

One clear detection is then outweighed by three views that had an open line to the spot and found
nothing. On rendered loops, that separated nearly all strays from well-hidden fruitlets.
"""
SIZE_SPREAD_MM = 5.0
"""The width of the range of sizes that unrelated fruitlets have."""
MIN_SIZE_SD_MM = 0.2
_combine_known_views = lru_cache(maxsize=256)(combine_views)
"""Fusion takes spots apart and puts them together again, mostly as they were."""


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
    def measurement(self) -> Detection | PassFruit:
        """What holds its size: the fruit of a phone's pass, or else the detection itself."""
        if self.view.part is None:
            return self.fruitlet
        whole, index = self.view.part
        return whole.fruit_of.get(OutlineRef(index, self.fruitlet.id), self.fruitlet)

    @property
    def support(self) -> float:
        """The weight of this detection as evidence of a fruitlet.

        It is 1 if the analysis put the detection in a cluster, and less if it was too faint or
        lacked the depth for that.
        """
        is_clear = self.fruitlet.cluster is not None or self.fruitlet.in_target
        return 1.0 if is_clear else FAINT_SUPPORT

    @property
    def looks(self) -> Looks:
        """The detector's appearance features as a tuple of one (C,) vector, or () without any."""
        if not self.fruitlet.appearance:
            return ()
        return (np.frombuffer(self.fruitlet.appearance, "<f2").astype(np.float64),)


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
        return _combine_known_views(tuple(self.measurements))

    @property
    def measurements(self) -> list[Sized]:
        """Its independent sizes: one from each stereo view, and one from each phone's pass."""
        return list(dict.fromkeys(each.measurement for each in self.detections))

    @property
    def diameter_mm(self) -> float:
        """Its size, or a typical one. This is for geometry, and is never reported."""
        return self.sighting.diameter_mm or TYPICAL_DIAMETER_MM

    @cached_property
    def looks(self) -> Looks:
        """The detector's (C,) appearance features from each view that has them."""
        return tuple(look for each in self.detections for look in each.looks)

    @cached_property
    def support(self) -> float:
        """The evidence that the spot is a fruitlet: 1 per clear detection, less per faint one."""
        return sum(each.support for each in self.detections)

    @property
    def is_manual(self) -> bool:
        """Whether the operator pointed at it."""
        return any(Flag.MANUAL in each.fruitlet.flags for each in self.detections)


@dataclass(frozen=True, eq=False)
class Survey:
    """The spots that one visit's usable views show."""

    poses: tuple[tuple[View, Pose], ...] = ()
    """Each usable view as it was taken, with the transform from the survey's frame to its own."""
    spots: tuple[Spot, ...] = ()
    has_misfit: bool = False
    """Whether too many views were left out because they show the tag beside other fruit."""

    @cached_property
    def tag(self) -> TagPose | None:
        """The tag with its mean pose in the survey's frame, because the card swings."""
        tags = []
        centers_mm = []
        rotations = []
        for view, pose in self.poses:
            tag = view.result.tag
            if tag is not None and tag.rotation:
                tags.append(tag)
                centers_mm.append(pose.invert(np.array(tag.translation_mm)))
                rotations.append(pose.rotation.T @ np.array(tag.rotation))
        if not tags:
            return None
        x, y, z = np.mean(centers_mm, axis=0).tolist()
        mean_rotation = average_rotations(rotations)
        rows = tuple((a, b, c) for a, b, c in mean_rotation.tolist())
        return replace(tags[0], translation_mm=(x, y, z), rotation=rows)

    @property
    def is_corrected(self) -> bool:
        """Whether the operator chose the cluster in one of the views."""
        return any(view.cluster is not None for view, _ in self.poses)

    @property
    def membership(self) -> dict[Spot, float]:
        """The probability that each spot is a fruitlet of the cluster, by this visit alone."""
        probabilities, _ = self._weighed
        return probabilities

    @property
    def chosen(self) -> list[Spot]:
        """The spots of the cluster that the tag, the aim and the operator point to."""
        _, members = self._weighed
        return members

    def complete(self, core: Collection[Spot]) -> list[Spot]:
        """Return the spots of the likeliest cluster, given that the `core` spots belong to it."""
        _, members = self._weigh(core)
        return members

    @cached_property
    def _stray_log_odds(self) -> F64:
        """The (N,) log odds that each spot is a stray, such as a round leaf, and not a fruitlet.

        Each detection lowers them. Each view that had a clear line to the spot, but detected
        nothing there, raises them.
        """
        log_odds = []
        for spot in self.spots:
            showing = {each.view for each in spot.detections}
            other_poses = ((view, pose) for view, pose in self.poses if view not in showing)
            size_mm = spot.diameter_mm
            # The clearance exceeds the radius, so that the object does not occlude itself.
            (miss_probability,) = estimate_miss_probability(
                other_poses, spot.center_mm[None], size_mm, 0.75 * size_mm
            )
            log_odds.append(
                STRAY_LOG_ODDS - LOG_ODDS_PER_SUPPORT * spot.support - math.log(miss_probability)
            )
        return np.array(log_odds)

    @cached_property
    def _weighed(self) -> tuple[dict[Spot, float], list[Spot]]:
        """Each spot's probability of belonging to the cluster, and the spots that are members.

        If the operator chose the cluster in any view, the latest such view's targets are taken as
        known members.
        """
        target_refs: set[DetectionRef] = set()
        for view, _ in reversed(self.poses):
            if view.cluster is not None:
                target_refs = {DetectionRef(view.id, each.id) for each in view.target}
                break
        core = [spot for spot in self.spots if target_refs.intersection(spot.refs)]
        return self._weigh(core)

    def _weigh(self, core: Collection[Spot]) -> tuple[dict[Spot, float], list[Spot]]:
        """Return each spot's probability of being the cluster's, and the spots that are members.

        The `core` spots are known to be members.
        """
        spots = self.spots
        if not spots:
            return {}, []
        is_core = [spot in core for spot in spots]
        found = weigh_membership(
            centers_mm=np.array([spot.center_mm for spot in spots]),
            diameter_mm=median(spot.diameter_mm for spot in spots),
            cues=self._collect_cues(),
            log_odds=np.where(is_core, MANUAL_LOG_ODDS, 0.0),
            stray_log_odds=self._stray_log_odds,
        )
        probabilities = dict(zip(spots, found.probabilities.tolist(), strict=True))
        members = []
        for spot, is_member in zip(spots, found.is_member, strict=True):
            # A fruit that the operator pointed at is a member, but says nothing about the others.
            if spot.is_manual:
                probabilities[spot] = 1.0
            if is_member or spot.is_manual or spot in core:
                members.append(spot)
        return probabilities, members

    def _collect_cues(self) -> Cues:
        """Return the tag's center and each camera's position and aim, in the survey's frame."""
        cameras_mm = []
        sights = []
        for view, pose in self.poses:
            camera = view.result.calibration
            ahead_mm = camera.back_project(np.array(camera.size_px) / 2, np.array(1.0))
            cameras_mm.append(pose.invert(np.zeros(3)))
            sights.append(ahead_mm @ pose.rotation / np.linalg.norm(ahead_mm))
        tag_mm = None if self.tag is None else np.array(self.tag.translation_mm)
        return Cues(tag_mm, np.array(cameras_mm), np.array(sights))


def make_spot(detections: Sequence[PlacedDetection], poses: Mapping[View, Pose]) -> Spot:
    """Return the spot of some detections, at their weighted mean in the survey's frame."""
    placed = [_place_in_survey(each, poses[each.view]) for each in detections]
    covariance = np.linalg.inv(np.sum([precision for _, precision in placed], axis=0))
    weighted = np.sum([precision @ center_mm for center_mm, precision in placed], axis=0)
    return Spot(tuple(detections), covariance @ weighted, covariance)


@lru_cache(maxsize=256)
def _place_in_survey(detection: PlacedDetection, pose: Pose) -> tuple[F64, F64]:
    """Return a detection's (3,) center and (3, 3) precision in the survey's frame."""
    center_mm = pose.invert(detection.center_mm)
    covariance = detection.covariance_mm2 + pose.compute_error_mm2(center_mm)
    precision = np.linalg.inv(pose.rotation.T @ covariance @ pose.rotation)
    return center_mm, np.asarray(precision, np.float64)


def remove_struck(survey: Survey, stored: Collection[DetectionRef]) -> Survey:
    """Return a survey without the spots that the operator struck out in any view.

    A spot survives if another of its detections has a stored number or is the operator's own
    outline. The strike then meant a duplicate, and only the struck detection is removed.

    Args:
        survey: The survey of all detections, including the struck ones.
        stored: The detections that have a stored number.
    """
    spots = []
    for spot in survey.spots:
        rest = [each for each in spot.detections if each.fruitlet.id not in each.view.struck_out]
        if len(rest) == len(spot.detections):
            spots.append(spot)
        elif any(each.ref in stored or Flag.MANUAL in each.fruitlet.flags for each in rest):
            spots.append(make_spot(rest, dict(survey.poses)))
    if spots == list(survey.spots):
        return survey  # Reusing the object keeps its cached properties.
    return replace(survey, spots=tuple(spots))


def apply_numbers(
    survey: Survey, stored: Mapping[DetectionRef, StoredNumber]
) -> tuple[Survey, dict[Spot, StoredNumber]]:
    """Give a survey's spots the numbers that are `stored` for their detections.

    If a spot's detections have different numbers, it takes the operator's, or else the most
    frequent one. Spots with the same number are joined, unless one view shows both. In that case,
    the spot with the weaker claim gets no number.

    Returns:
        The survey with the joined spots, and the number of each spot that has one, in the order in
        which the numbers were last stored.
    """
    claims = {}
    for spot in survey.spots:
        counts = Counter(stored[ref] for ref in spot.refs if ref in stored)
        if counts:
            claims[spot] = max(counts, key=lambda e: (e.is_by_hand, e.is_confirmed, counts[e]))
    # Confirmed numbers are given out first, and then those of the spots with the most detections.
    by_priority = sorted(claims, key=lambda each: (not claims[each].is_confirmed, -len(each.refs)))

    spots = list(survey.spots)
    # The first spot to claim a number owns it. Later ones are joined to it, or get no number.
    owners: dict[int, tuple[Spot, StoredNumber]] = {}
    for spot in by_priority:
        value = claims[spot].value
        if value not in owners:
            owners[value] = (spot, claims[spot])
            continue
        owner, number = owners[value]
        owner_views = {ref.view for ref in owner.refs}
        if owner_views.isdisjoint(ref.view for ref in spot.refs):
            joined = replace(owner, detections=owner.detections + spot.detections)
            spots[spots.index(owner)] = joined
            spots.remove(spot)
            owners[value] = (joined, number)
    if len(spots) != len(survey.spots):  # An unchanged survey keeps its cached properties.
        survey = replace(survey, spots=tuple(spots))
    positions = {number: index for index, number in enumerate(stored.values())}
    return survey, dict(sorted(owners.values(), key=lambda owner: positions[owner[1]]))


@lru_cache(maxsize=64)
def locate_detections(view: View) -> tuple[PlacedDetection, ...]:
    """Return a view's detections with their 3D centers and covariances in the camera frame.

    A detection without depth is put at the median range of the target, or else of all fruit, or
    else at the tag's range. Without any of these, it is left out. Detections that were struck out
    are included, so that the same object is recognized in other views.
    """
    camera = view.result.calibration
    tag = view.result.tag
    target = view.target or view.fruitlets
    ranges_mm = [each.range_mm for each in target if each.range_mm]
    fallback_range_mm = None
    if ranges_mm:
        fallback_range_mm = float(np.median(ranges_mm))
    elif tag is not None:
        fallback_range_mm = tag.range_mm
    found = []
    for each in view.result.fruitlets:
        if (range_mm := each.range_mm or fallback_range_mm) is None:
            continue
        radius_mm = (each.diameter_mm or TYPICAL_DIAMETER_MM) / 2
        # The range is that of the visible surface, and the center lies behind it.
        depth_mm = np.array(range_mm + SURFACE_FRACTION * radius_mm)
        center_mm = camera.back_project(np.array(each.center_px), depth_mm)
        # The center has one standard deviation along the line of sight, and another across it.
        if not each.range_mm:
            across_mm, along_mm = NO_DEPTH_SD_MM
        elif each.diameter_mm:
            across_mm, along_mm = SIZED_SD_MM
        else:
            across_mm, along_mm = UNSIZED_SD_MM
        onto_sight = np.outer(center_mm, center_mm) / (center_mm @ center_mm)
        covariance = along_mm**2 * onto_sight + across_mm**2 * (np.eye(3) - onto_sight)
        found.append(PlacedDetection(view, each, np.asarray(center_mm, np.float64), covariance))
    return tuple(found)


def list_sizes_mm(sizes: Sequence[Sized]) -> tuple[F64, F64]:
    """Return the (N,) diameters and (N,) standard deviations of some sizes, for matching.

    An unknown diameter is NaN. A small or unknown standard deviation becomes `MIN_SIZE_SD_MM`.
    """
    diameters_mm = np.array([each.diameter_mm or math.nan for each in sizes], np.float64)
    sds_mm = np.array([max(each.sd_mm or 0, MIN_SIZE_SD_MM) for each in sizes], np.float64)
    return diameters_mm, sds_mm
