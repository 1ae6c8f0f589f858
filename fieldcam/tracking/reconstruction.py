"""The 3D landmarks that one visit's views show, and their membership in the tagged cluster.

`fusion.py` makes a reconstruction from the views. A stored list's outlines, removals and rows are
applied here.
"""

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache

import numpy as np

from fieldcam.tracking.alignment import Pose, average_rotations
from fieldcam.tracking.appearance import Embeddings
from fieldcam.tracking.member_features import VisitGeometry, describe_hints
from fieldcam.tracking.membership import estimate_membership
from fieldcam.tracking.spurs import Stalk, combine_stalks, observe_stalk
from fieldcam.tracking.tracks import (
    F64,
    FIRST_OUTLINE_ID,
    ScanInput,
    SizeEstimate,
    View,
    combine_views,
    find_refs,
    is_replaced,
)
from fieldcam.tracking.visibility import estimate_miss_probability
from fieldcam.types import Detection, DetectionRef, Flag, Sighting, TagPose
from fieldcam.types.pass_results import OutlineRef, PassFruit
from fieldcam.types.results import SURFACE_FRACTION, TYPICAL_DIAMETER_MM
from fieldcam.types.stored_lists import Author, StoredRow

MIN_SEPARATION = 0.8
"""The minimum distance between two fruitlet centers, as a fraction of the sum of their radii."""
SIZED_SD_MM, UNSIZED_SD_MM, NO_DEPTH_SD_MM = (0.3, 1.5), (0.9, 2.8), (1.0, 20.0)
"""The position errors of a detection across and along its line of sight."""
FAINT_SUPPORT = 0.2
"""The weight of a detection that is too faint or lacks the depth to join a cluster in its view."""
SIZE_SPREAD_MM = 5.0
"""The width of the range of sizes that unrelated fruitlets have."""
MIN_SIZE_SD_MM = 0.2
MAX_DEPTH_GAP_SD = 3.0
MIN_CLUSTER_PROBABILITY = 0.2
"""If no landmark is this likely to be a member, the views show none."""
_combine_views_cached = lru_cache(maxsize=256)(combine_views)
"""Fusion takes landmarks apart and puts them together again, mostly as they were."""


@dataclass(frozen=True, slots=True, eq=False)
class LandmarkObservation:
    """One detection in one view, with its 3D center and covariance in that camera's frame."""

    view: View
    fruitlet: Detection
    center_mm: F64
    covariance_mm2: F64

    @property
    def ref(self) -> DetectionRef:
        """The reference to the fruitlet in its result."""
        return DetectionRef(self.view.id, self.fruitlet.id)

    @property
    def is_removed(self) -> bool:
        """Whether the operator took it off the list."""
        return self.fruitlet.id in self.view.struck_out

    @property
    def measurement(self) -> Detection | PassFruit:
        """The source of its diameter: the fitted fruit of a phone pass, or else the detection."""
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
    def stalk(self) -> Stalk:
        """Its stalk in the camera's frame, as far as this view shows it."""
        return observe_stalk(self.fruitlet, self.center_mm[2], self.view.result.calibration)

    @property
    def embeddings(self) -> Embeddings:
        """The detector's appearance features as a tuple of one (C,) vector, or () without any."""
        if not self.fruitlet.appearance:
            return ()
        return (np.frombuffer(self.fruitlet.appearance, "<f2").astype(np.float64),)


@dataclass(frozen=True, eq=False)
class Landmark:
    """One physical object, with its observations in a visit's views and its fused 3D center."""

    observations: tuple[LandmarkObservation, ...]
    center_mm: F64
    covariance_mm2: F64

    @cached_property
    def refs(self) -> tuple[DetectionRef, ...]:
        """The references to its detections."""
        return tuple(observation.ref for observation in self.observations)

    @cached_property
    def sighting(self) -> Sighting:
        """The diameter and its standard deviation, combined from all observations."""
        return _combine_views_cached(tuple(self.measurements))

    @property
    def measurements(self) -> list[SizeEstimate]:
        """Its independent sizes: one from each stereo view, and one from each phone's pass.

        The operator fits a circle because the other sizes are wrong, so it replaces them.
        """
        observations = self._circles or self.observations
        return list(dict.fromkeys(observation.measurement for observation in observations))

    @property
    def is_circled(self) -> bool:
        """Whether its size is from a circle that the operator fitted."""
        return bool(self._circles)

    @property
    def _circles(self) -> list[LandmarkObservation]:
        return [seen for seen in self.observations if seen.fruitlet.id in seen.view.circled]

    @property
    def diameter_mm(self) -> float:
        """Its size, or a typical one. This is for geometry, and is never reported."""
        return self.sighting.diameter_mm or TYPICAL_DIAMETER_MM

    @cached_property
    def embeddings(self) -> Embeddings:
        """The detector's (C,) appearance features from each view that has them."""
        return tuple(
            embedding for observation in self.observations for embedding in observation.embeddings
        )

    @cached_property
    def support(self) -> float:
        """The evidence that it is a fruitlet: 1 per clear detection, and less per faint one."""
        return sum(observation.support for observation in self.observations)

    @property
    def is_manual(self) -> bool:
        """Whether the operator pointed at it."""
        return any(Flag.MANUAL in observation.fruitlet.flags for observation in self.observations)


@dataclass(frozen=True, eq=False)
class Reconstruction:
    """The camera poses and 3D landmarks of one visit's usable views of a cluster."""

    poses: Mapping[View, Pose] = field(default_factory=dict)
    """Each usable view in order of capture, with the transform to its camera frame."""
    landmarks: tuple[Landmark, ...] = ()
    outlier_views: int = 0
    """The number of usable views that were left out, although they show the tag."""
    stated: frozenset[Landmark] = frozenset()
    """The landmarks that the operator said are the cluster's."""
    has_only_stated: bool = False
    """Whether the operator also said that no other landmark is."""

    @cached_property
    def tag(self) -> TagPose | None:
        """The tag with its mean pose in the reconstruction's frame, because the card swings."""
        tags = []
        centers_mm = []
        rotations = []
        for view, pose in self.poses.items():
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

    @cached_property
    def stalks(self) -> dict[Landmark, Stalk]:
        """The stalk of each landmark in the reconstruction's frame.

        A landmark with only a few faint detections has none. It is often a sepal or a misplaced
        copy of a fruitlet, whose stalk would meet the others just as well.
        """
        stalks = {}
        for landmark in self.landmarks:
            observations = landmark.observations if landmark.support >= 1 else ()
            stalks[landmark] = combine_stalks(
                seen.stalk.rotate(self.poses[seen.view].rotation.T) for seen in observations
            )
        return stalks

    @property
    def membership(self) -> dict[Landmark, float]:
        """The probability that each landmark is a fruitlet of the cluster, by this visit alone."""
        probabilities, _ = self._membership_estimate
        return probabilities

    @property
    def target(self) -> list[Landmark]:
        """The landmarks that belong to the tagged cluster."""
        _, members = self._membership_estimate
        return members

    def find_landmark(self, refs: Set[DetectionRef]) -> Landmark | None:
        """Return the landmark that has most of some detections, or None if none has any."""
        shared = {landmark: len(refs & set(landmark.refs)) for landmark in self.landmarks}
        best = max(shared, key=shared.__getitem__, default=None)
        return best if best is not None and shared[best] else None

    def count_misses(self, landmark: Landmark) -> int:
        """Return the number of stereo views that lack a landmark, or 0 if a person outlined it.

        A phone's views are not counted, because they give one size together.
        """
        if landmark.is_manual:
            return 0
        return sum(view.part is None for view in self._select_views_without(landmark))

    def expand_target(self, known_members: Collection[Landmark]) -> list[Landmark]:
        """Return the landmarks of the tagged cluster, given some that are known to belong to it."""
        _, members = self._estimate_membership({*known_members, *self.stated})
        return members

    def weigh_members(self, other_visit: F64) -> tuple[dict[Landmark, float], list[Landmark]]:
        """Return `membership` and `target`, given the result of `describe_other_visit`."""
        return self._estimate_membership(self.stated, other_visit)

    @cached_property
    def _membership_estimate(self) -> tuple[dict[Landmark, float], list[Landmark]]:
        """Each landmark's probability of belonging to the cluster, and the members."""
        return self._estimate_membership(self.stated)

    def _estimate_membership(
        self, known_members: Collection[Landmark], other_visit: F64 | None = None
    ) -> tuple[dict[Landmark, float], list[Landmark]]:
        """Return each landmark's probability of belonging to the cluster, and the members."""
        landmarks = self.landmarks
        if self.has_only_stated or not landmarks:
            members = [landmark for landmark in landmarks if landmark in self.stated]
            return {landmark: float(landmark in members) for landmark in landmarks}, members
        is_known = np.array([landmark in known_members for landmark in landmarks])
        features = self._features
        hints = describe_hints(np.zeros_like(is_known), other_visit)
        estimates = given_known = estimate_membership(*features, hints)
        if is_known.any():
            if estimates[is_known].mean() < 0.5:  # The tag and the aim point to other fruit.
                features = self._geometry.describe(self._geometry.centers_mm[is_known].mean(axis=0))
            hints = describe_hints(is_known, other_visit)
            estimates = given_known = estimate_membership(*features, hints)
        elif estimates.max() >= MIN_CLUSTER_PROBABILITY:
            # If two clusters are equally likely, the list must still be one of them. The members
            # are therefore those that go with the likeliest one.
            is_known[estimates.argmax()] = True
            given_known = estimate_membership(*features, describe_hints(is_known, other_visit))
            # Each is a member at least whenever it is one together with the likeliest.
            estimates = np.maximum(estimates, estimates.max() * given_known)
        probabilities = dict(zip(landmarks, estimates.tolist(), strict=True))
        members = []
        for landmark, is_member in zip(landmarks, is_known | (given_known > 0.5), strict=True):
            # A fruit that the operator pointed at is a member, but says nothing about the others.
            if landmark.is_manual or landmark in self.stated:
                probabilities[landmark] = 1.0
            if is_member or landmark.is_manual:
                members.append(landmark)
        return probabilities, members

    @cached_property
    def _features(self) -> tuple[F64, F64]:
        """The network's input, which a list, its revision and its new rows all need."""
        return self._geometry.describe()

    @cached_property
    def _geometry(self) -> VisitGeometry:
        """What the member network reads about the landmarks."""
        support = np.zeros((len(self.landmarks), len(self.poses)))
        for row, landmark in enumerate(self.landmarks):
            by_view = {seen.view: seen.support for seen in landmark.observations}
            support[row] = [by_view.get(view, 0.0) for view in self.poses]
        viewing_rays = []
        for view, pose in self.poses.items():
            camera = view.result.calibration
            ahead_mm = camera.back_project(np.array(camera.size_px) / 2, np.array(1.0))
            viewing_rays.append(ahead_mm @ pose.rotation / np.linalg.norm(ahead_mm))
        return VisitGeometry(
            centers_mm=np.array([landmark.center_mm for landmark in self.landmarks]),
            covariances_mm2=np.array([landmark.covariance_mm2 for landmark in self.landmarks]),
            stalks_mm=np.array([stalk.offset_mm for stalk in self.stalks.values()]),
            stalk_precisions=np.array([stalk.precision for stalk in self.stalks.values()]),
            diameters_mm=list_sizes_mm([landmark.sighting for landmark in self.landmarks])[0],
            support=support,
            miss_probabilities=np.array(list(map(self._estimate_miss, self.landmarks))),
            tag_mm=None if self.tag is None else np.array(self.tag.translation_mm),
            cameras_mm=np.array([pose.invert(np.zeros(3)) for pose in self.poses.values()]),
            viewing_rays=np.array(viewing_rays),
        )

    def _select_views_without(self, landmark: Landmark) -> dict[View, Pose]:
        showing = {observation.view for observation in landmark.observations}
        return {view: pose for view, pose in self.poses.items() if view not in showing}

    def _estimate_miss(self, landmark: Landmark) -> float:
        """Return the probability that the views which lack a landmark would miss a fruit there."""
        others = self._select_views_without(landmark)
        size_mm = landmark.diameter_mm
        # The clearance exceeds the radius, so that the object does not occlude itself.
        (probability,) = estimate_miss_probability(
            others, landmark.center_mm[None], size_mm, 0.75 * size_mm
        )
        return float(probability)


def make_landmark(
    observations: Sequence[LandmarkObservation], poses: Mapping[View, Pose]
) -> Landmark:
    """Fuse observations into a landmark at the precision-weighted mean of their centers."""
    placed = [
        _transform_observation(observation, poses[observation.view]) for observation in observations
    ]
    covariance = np.linalg.inv(np.sum([precision for _, precision in placed], axis=0))
    weighted = np.sum([precision @ center_mm for center_mm, precision in placed], axis=0)
    return Landmark(tuple(observations), covariance @ weighted, covariance)


@lru_cache(maxsize=256)
def _transform_observation(observation: LandmarkObservation, pose: Pose) -> tuple[F64, F64]:
    """Return a detection's (3,) center and (3, 3) precision in the reconstruction's frame."""
    center_mm = pose.invert(observation.center_mm)
    covariance = observation.covariance_mm2 + pose.compute_error_mm2(center_mm)
    precision = np.linalg.inv(pose.rotation.T @ covariance @ pose.rotation)
    return center_mm, np.asarray(precision, np.float64)


def apply_outlines(
    reconstruction: Reconstruction, corrected: Mapping[View, View]
) -> Reconstruction:
    """Return a reconstruction with the corrected form of each view, and the operator's outlines.

    An outline takes the place of the detection that it replaced. Any other joins the landmark that
    should appear there, or else starts one.
    """
    poses = {corrected[view]: pose for view, pose in reconstruction.poses.items()}
    observations = {seen.ref: seen for view in poses for seen in build_observations(view)}
    outlines = [seen for ref, seen in observations.items() if ref.detection >= FIRST_OUTLINE_ID]
    landmarks = []
    for landmark in reconstruction.landmarks:
        kept = []
        for seen in landmark.observations:
            view = corrected[seen.view]
            if seen.ref in observations:
                kept.append(replace(seen, view=view))
                continue
            for outline in outlines:
                if outline.view is view and is_replaced(seen.fruitlet, outline.fruitlet, True):
                    kept.append(outline)
                    outlines.remove(outline)
                    break
        if tuple(seen.ref for seen in kept) == landmark.refs:
            landmarks.append(replace(landmark, observations=tuple(kept)))
        elif kept:
            landmarks.append(make_landmark(kept, poses))
    for outline in outlines:
        joined = _find_landmark_at(outline, landmarks, poses[outline.view])
        if joined is None:
            landmarks.append(make_landmark([outline], poses))
        else:
            landmarks[landmarks.index(joined)] = make_landmark(
                [*joined.observations, outline], poses
            )
    return replace(reconstruction, poses=poses, landmarks=tuple(landmarks))


def _find_landmark_at(
    outline: LandmarkObservation, landmarks: Sequence[Landmark], pose: Pose
) -> Landmark | None:
    """Return the landmark of other views whose center appears inside an outline, at its depth."""
    camera = outline.view.result.calibration
    gaps_px = {}
    for landmark in landmarks:
        center_mm = pose.apply(landmark.center_mm)
        gap_px = math.dist(camera.project(center_mm), outline.fruitlet.center_px)
        variance_mm2 = np.trace(landmark.covariance_mm2 + outline.covariance_mm2)
        depth_gap_mm = abs(center_mm[2] - outline.center_mm[2]) - landmark.diameter_mm
        is_at_depth = depth_gap_mm < MAX_DEPTH_GAP_SD * math.sqrt(variance_mm2)
        is_inside = gap_px < outline.fruitlet.get_outline().major_px / 2
        if is_inside and is_at_depth and all(ref.view != outline.view.id for ref in landmark.refs):
            gaps_px[landmark] = gap_px
    return min(gaps_px, key=gaps_px.__getitem__, default=None)


def locate_rows(
    reconstruction: Reconstruction, scan: ScanInput
) -> tuple[Reconstruction, dict[Landmark, StoredRow]]:
    """Find the rows of a scan's stored list among the landmarks of its fused views.

    Each row keeps its own detections, even if fusion now groups them differently, and gains the
    others of their landmarks. A row that has lost all of its detections is left out.

    Returns:
        The reconstruction with one landmark for each row, without the removed fruit, and with the
        added fruit as `stated`; and the row of each of those landmarks.
    """
    rows = scan.stored.rows
    owners = {ref: row for row in rows for ref in find_refs(scan.views, row.pixels)}
    groups: dict[StoredRow | Landmark, list[LandmarkObservation]] = {}
    for landmark in reconstruction.landmarks:
        votes = Counter(owners[ref] for ref in landmark.refs if ref in owners)
        kept = [seen for seen in landmark.observations if not seen.is_removed]
        if votes:
            ((main_row, _),) = votes.most_common(1)
            for seen in kept:
                groups.setdefault(owners.get(seen.ref, main_row), []).append(seen)
        elif len(kept) == len(landmark.observations):
            groups[landmark] = kept

    unchanged = {landmark.observations: landmark for landmark in reconstruction.landmarks}
    landmarks = []
    located = {}
    for owner, observations in groups.items():
        known = unchanged.get(tuple(observations))
        landmarks.append(known or make_landmark(observations, reconstruction.poses))
        if isinstance(owner, StoredRow):
            located[landmarks[-1]] = owner
    added = (landmark for landmark, row in located.items() if row.made_by is Author.PERSON)
    stated = frozenset(added)
    # An unchanged reconstruction keeps its cached properties.
    if stated or tuple(landmarks) != reconstruction.landmarks:
        reconstruction = replace(reconstruction, landmarks=tuple(landmarks), stated=stated)
    return reconstruction, located


@lru_cache(maxsize=64)
def build_observations(view: View) -> tuple[LandmarkObservation, ...]:
    """Return a view's detections with their 3D centers and covariances in the camera frame.

    A detection without depth is put at the median range of the target, or else of all fruit, or
    else at the tag's range. Without any of these, it is left out. Detections that were struck out
    are included, so that the same object is recognized in other views.
    """
    camera = view.result.calibration
    tag = view.result.tag
    target = view.target or view.fruitlets
    ranges_mm = [fruitlet.range_mm for fruitlet in target if fruitlet.range_mm]
    fallback_range_mm = None
    if ranges_mm:
        fallback_range_mm = float(np.median(ranges_mm))
    elif tag is not None:
        fallback_range_mm = tag.range_mm
    observations = []
    for fruitlet in view.result.fruitlets:
        if (range_mm := fruitlet.range_mm or fallback_range_mm) is None:
            continue
        radius_mm = (fruitlet.diameter_mm or TYPICAL_DIAMETER_MM) / 2
        # The range is that of the visible surface, and the center lies behind it.
        depth_mm = np.array(range_mm + SURFACE_FRACTION * radius_mm)
        center_mm = camera.back_project(np.array(fruitlet.center_px), depth_mm)
        # The center has one standard deviation along the line of sight, and another across it.
        if not fruitlet.range_mm:
            across_mm, along_mm = NO_DEPTH_SD_MM
        elif fruitlet.diameter_mm:
            across_mm, along_mm = SIZED_SD_MM
        else:
            across_mm, along_mm = UNSIZED_SD_MM
        onto_ray = np.outer(center_mm, center_mm) / (center_mm @ center_mm)
        covariance = along_mm**2 * onto_ray + across_mm**2 * (np.eye(3) - onto_ray)
        observations.append(
            LandmarkObservation(view, fruitlet, np.asarray(center_mm, np.float64), covariance)
        )
    return tuple(observations)


def list_sizes_mm(sizes: Sequence[SizeEstimate]) -> tuple[F64, F64]:
    """Return the (N,) diameters and (N,) standard deviations of some sizes, for matching.

    An unknown diameter is NaN. A small or unknown standard deviation becomes `MIN_SIZE_SD_MM`.
    """
    diameters_mm = np.array([size.diameter_mm or math.nan for size in sizes], np.float64)
    sds_mm = np.array([max(size.sd_mm or 0, MIN_SIZE_SD_MM) for size in sizes], np.float64)
    return diameters_mm, sds_mm
