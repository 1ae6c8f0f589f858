"""The analysis pipeline, from a rectified stereo pair to an `AnalysisResult`.

The networks run only on a region around the tag, and within the disparity range that its distance
allows.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from time import perf_counter
from typing import TYPE_CHECKING, Self

import numpy as np

from fieldcam import __version__
from fieldcam._util.cpu import detect_cpu_class
from fieldcam.errors import CalibrationError, InputError
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    DisparityWindow,
    Expectation,
    Flag,
    Fruitlet,
    ImageU8,
    Instance,
    Matcher,
    Method,
    ReasonCode,
    Region,
    Settings,
    Status,
    StereoPair,
    TagPose,
    Verdict,
)
from fieldcam.types.images import CLUSTER_FIELD_MM, check_size
from fieldcam.vision.clustering import (
    PAPER_CLOUDS,
    PAPER_CLUSTERS,
    CloudParameters,
    ClusterParameters,
    Community,
    FruitletCloud,
    add_singletons,
    compute_cloud,
    find_clusters,
    find_target_cluster,
    merge_split_clusters,
    reclaim_fruitlets,
)
from fieldcam.vision.outline import Observation, build_observations
from fieldcam.vision.quality import Evidence, measure_quality
from fieldcam.vision.segmentation import (
    MAX_COVERED,
    POINT_REACH_PX,
    PointPx,
    Segmentation,
    Segmenter,
    get_point_region,
)
from fieldcam.vision.sizing import SizedOutline, SizingParameters, size_by_paper, size_fruitlet
from fieldcam.vision.stereo import (
    RaftMatcher,
    SgbmMatcher,
    StereoMatcher,
    compute_max_disparity,
    match_coarse,
    match_region,
    match_whole,
)
from fieldcam.vision.tags import (
    TagReader,
    choose_tag,
    detect_other_family,
    detect_tags,
    find_in_right,
)
from fieldcam.vision.verdict import find_uncertain_spots, judge

if TYPE_CHECKING:
    from fieldcam.vision.model_registry import Models

MULTIPLE_PX = 32
MIN_SIDE_PX = 256
SEARCH_FRACTION = 1 / 11
"""The disparity search radius around the tag's disparity, as a fraction of the square's side.

With this value the stereo network sees every square at 352 px, whatever its range. Run time and
memory use are then constant, and fruitlets appear at the size used in training.
"""
SHIFT_FRACTION = 1 / 3
"""How far a second pass moves toward the square's edge: 30 mm, which keeps the other side in view.
"""
MAX_FAINT_SIZE_RATIO = 1.5
"""A faint detection this much wider than the detected fruit next to it is usually a round leaf."""
INVALID_STEREO_REASONS = {ReasonCode.SWAPPED_CAMERAS, ReasonCode.MISPAIRED}
"""Verdict reasons that make the disparity meaningless."""


def get_tag_region(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return a 180 mm square around the tag at its range, clipped to the image.

    Before clipping, the sides are multiples of 32 px to suit the networks.
    """
    range_mm = tag.range_mm
    if range_mm is None:
        return Region.whole(width_px, height_px)
    return _make_square(tag.center_px, range_mm, calibration, Region.whole(width_px, height_px))


def get_center_region(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the central square for an untagged capture, sized for the best working range."""
    whole = Region.whole(width_px, height_px)
    return _make_square(
        (width_px / 2, height_px / 2), calibration.working_range.best.near_mm, calibration, whole
    )


def compute_search_radius_px(range_mm: float, calibration: Calibration) -> float:
    """Return the disparity search radius around a tag at this range."""
    return SEARCH_FRACTION * _side_px(range_mm, calibration)


def _make_square(
    center_px: tuple[float, float], range_mm: float, calibration: Calibration, whole: Region
) -> Region:
    """Return the search square around a point at a given depth, clipped to `whole`."""
    half = _side_px(range_mm, calibration) // 2
    x, y = round(center_px[0]), round(center_px[1])
    return Region(x - half, y - half, x + half, y + half).intersect(whole)


def _side_px(range_mm: float, calibration: Calibration) -> int:
    """Return the search square's side in pixels at a depth, rounded up for the networks."""
    side = CLUSTER_FIELD_MM * calibration.px_per_mm(range_mm)
    return max(math.ceil(side / MULTIPLE_PX) * MULTIPLE_PX, MIN_SIDE_PX)


@dataclass(frozen=True, slots=True, eq=False)
class AnalysisTask:
    """A pair to analyze, with the search region around the tag or, if untagged, the center."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation
    settings: Settings
    center_px: tuple[float, float] | None = None
    """The center of the search region, if it differs from the tag's."""
    points_px: tuple[PointPx, ...] = ()
    """Positions in the left image at which the user sees fruit."""

    @property
    def searches_whole_image(self) -> bool:
        """Whether the whole image is searched."""
        return self.settings.whole_image or self.settings.method is Method.PAPER

    def select_region(self, tag: TagPose | None) -> Region:
        """Return the region of the left image to search."""
        size_px = self.pair.size_px
        if self.searches_whole_image:
            return Region.whole(*size_px)
        if self.expectation.untagged:
            return get_center_region(self.calibration, *size_px)
        if tag is None:
            return Region.whole(*size_px)
        anchor = replace(tag, center_px=self.center_px or tag.center_px)
        return get_tag_region(anchor, self.calibration, *size_px)

    def widen_to_points(self, tag: TagPose | None) -> Self:
        """Return a task that searches the whole image if a point is not well inside the region."""
        region, whole = self.select_region(tag), Region.whole(*self.pair.size_px)
        needed = (
            get_point_region(each).expand(-POINT_REACH_PX // 2).intersect(whole)
            for each in self.points_px
        )
        if all(each.intersect(region) == each for each in needed):
            return self
        return replace(self, settings=replace(self.settings, whole_image=True))

    def plan_second_pass(self, first: AnalysisResult) -> Self | None:
        """Return a task with a shifted search region if target fruitlets were cut off.

        The result is None otherwise, and after a RETAKE verdict: if the tag's cluster is out of
        view, a second pass could size a neighboring one.
        """
        if first.verdict.status is Status.RETAKE:
            return None
        cut = [each.center_px for each in first.target if Flag.CUT_BY_BORDER in each.flags]
        if not cut or first.tag is None or self.searches_whole_image or first.settings.whole_image:
            return None
        tag_px = np.array(first.tag.center_px)
        x, y = tag_px + SHIFT_FRACTION * (np.mean(cut, axis=0) - tag_px)
        return replace(self, center_px=(float(x), float(y)))

    def compute_disparity(
        self, matcher: StereoMatcher, tag: TagPose | None, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Compute the region's disparity, or a coarse map if the cluster's range is unknown."""
        bound = compute_max_disparity(self.calibration)
        range_mm = None if tag is None else tag.range_mm
        likely_px = None if range_mm is None else round(self.calibration.disparity_px(range_mm))
        if self.searches_whole_image:
            return match_whole(self.pair, matcher, bound, likely_px)
        if range_mm is None or likely_px is None:
            coarse = match_coarse(self.pair, matcher, bound)
            return (
                self._refine_disparity(matcher, coarse, instances)
                if self.expectation.untagged
                else coarse
            )
        near = matcher.with_search_range(compute_search_radius_px(range_mm, self.calibration))
        return match_region(self.pair, self.select_region(tag), likely_px, near)

    def distance_from_center_px(self, instances: Sequence[Instance]) -> float:
        """Return the distance from the image center to the centroid of the given instances."""
        centers = np.array([each.visible.center_px for each in instances])
        return float(np.linalg.norm(centers.mean(axis=0) - np.array(self.pair.size_px) / 2))

    def _refine_disparity(
        self, matcher: StereoMatcher, coarse: DisparityWindow, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Recompute the disparity around the depth of the most central fruitlet.

        That fruitlet's depth in the `coarse` map substitutes for the tag's.
        """
        for instance in sorted(instances, key=lambda each: self.distance_from_center_px([each])):
            seen = coarse.crop_to(instance.visible.region)[instance.visible.window]
            if np.isfinite(seen).any():
                offset_px = round(float(np.nanmedian(seen)))
                search = compute_search_radius_px(
                    self.calibration.working_range.best.near_mm, self.calibration
                )  # As for the region.
                near = matcher.with_search_range(search)
                return match_region(self.pair, self.select_region(None), offset_px, near)
        return coarse


def make_fruitlet(
    index: int,
    instance: Instance,
    cloud: FruitletCloud,
    size: SizedOutline,
    calibration: Calibration,
    groups: Sequence[Community],
    target: Community,
) -> Fruitlet:
    """Build the fruitlet for an instance. `groups` and `target` hold instance indices."""
    center = size.outline.center_px if size.outline else instance.visible.center_px
    cluster = next((k for k, group in enumerate(groups) if index in group), None)
    return Fruitlet(
        id=index,
        in_target=index in target or instance.is_manual,
        diameter_mm=size.diameter_mm,
        center_px=center,
        box_px=instance.box_px,
        score=instance.score,
        disparity_px=size.disparity_px,
        range_mm=None if size.disparity_px is None else calibration.range_mm(size.disparity_px),
        visible_fraction=size.visible_fraction,
        flags=(*size.flags, Flag.MANUAL) if instance.is_manual else size.flags,
        mask=instance.visible,
        outline=size.outline,
        cluster=cluster,
        centroid_mm=cloud.centroid_mm,
        cloud_mm=cloud.points_mm,
        sd_mm=None if size.diameter_mm is None else size.sd_mm,
    )


def discard_invalid_depth(
    fruitlets: tuple[Fruitlet, ...], verdict: Verdict
) -> tuple[Fruitlet, ...]:
    """Remove all depth-based values if the left and right images do not belong together."""
    if INVALID_STEREO_REASONS.isdisjoint(reason.code for reason in verdict.reasons):
        return fruitlets
    return tuple(_strip_depth(fruitlet) for fruitlet in fruitlets)


def _strip_depth(fruitlet: Fruitlet) -> Fruitlet:
    """Return a fruitlet without its size, 3D data and cluster, flagged as NO_DEPTH."""
    return replace(
        fruitlet, in_target=False, diameter_mm=None, sd_mm=None, disparity_px=None, range_mm=None,
        flags=(Flag.NO_DEPTH,), cluster=None, centroid_mm=None, cloud_mm=fruitlet.cloud_mm[:0],
    )  # fmt: skip


@dataclass(frozen=True, slots=True)
class Parameters:
    """The thresholds of the pipeline's stages."""

    clouds: CloudParameters = field(default_factory=CloudParameters)
    clustering: ClusterParameters = field(default_factory=ClusterParameters)
    sizing: SizingParameters = field(default_factory=SizingParameters)
    max_width_sd: float = math.inf
    """The largest relative width uncertainty of a detection that may join a cluster.

    Worse ones are usually bark or sepals. The limit depends on the network and comes from its
    manifest.
    """


PAPER = Parameters(PAPER_CLOUDS, PAPER_CLUSTERS)


class Pipeline:
    """The analysis stages (paper Fig. 2a). It holds the networks but no per-capture state."""

    def __init__(
        self,
        segmenter: Segmentation,
        matchers: Mapping[Matcher, StereoMatcher],
        models: Mapping[str, str] | None = None,
        parameters: Parameters | None = None,
        read_tags: TagReader = detect_tags,
    ) -> None:
        self._segmenter = segmenter
        self._matchers = matchers
        self._models = dict(models or {})
        self.parameters = parameters or Parameters()
        self._read_tags = read_tags

    @classmethod
    def from_models(cls, models: Models) -> Self:
        """Create a pipeline that uses the given networks."""
        masks = models.segmentation
        sizing = SizingParameters(uncertainty=masks.uncertainty, edge_bias_px=masks.edge_bias_px)
        return cls(
            Segmenter.from_model(masks),
            {Matcher.RAFT: RaftMatcher.from_model(models.stereo), Matcher.SGBM: SgbmMatcher()},
            models.hashes,
            Parameters(sizing=sizing, max_width_sd=masks.max_width_sd),
        )

    def analyze(
        self,
        pair: StereoPair,
        calibration: Calibration,
        expectation: Expectation | None = None,
        settings: Settings | None = None,
        points_px: Sequence[PointPx] = (),
    ) -> AnalysisResult:
        """Size the fruitlets of the target cluster in a rectified pair, and judge the capture.

        The fruit at each of `points_px`, x and y in the left image, is measured too, even if the
        detector missed it. It gets `Flag.MANUAL` and joins the target cluster. A point without
        fruit adds nothing.

        Raises:
            InputError: If a point is outside the image.
            ModelError: If there are points and the network cannot measure from a point.
            PairMismatchError: If either image does not have the calibration's size.
            CalibrationError: If the calibration cannot describe a stereo camera.
        """
        _check_calibration(pair, calibration)
        _check_points(points_px, pair.size_px)
        task = AnalysisTask(
            pair,
            calibration,
            expectation or Expectation(),
            settings or Settings(),
            points_px=tuple(points_px),
        )
        timer = _StageTimer()
        with timer.stage("total"):
            first = self._run_stages(task, timer)
            retry = task.plan_second_pass(first)
            return first if retry is None else self._run_stages(retry, timer)

    def measure_point(
        self, left: ImageU8, result: AnalysisResult, point_px: PointPx
    ) -> Fruitlet | None:
        """Outline and size the fruit at a point of a pair that was already analyzed.

        The result's disparity is reused, so this takes a fraction of the time of `analyze`.

        Args:
            left: The rectified (H, W, 3) or (H, W) left image.
            result: The pair's analysis result.
            point_px: The x and y of the fruit in that image.

        Returns:
            The fruitlet with `Flag.MANUAL`, or None if there is no fruit at the point. A detection
            at the point is returned instead if it has a size or the new outline is another fruit.

        Raises:
            InputError: If the point is outside the image, or the pair has no valid depth there.
            ModelError: If the network cannot measure from a point.
        """
        _check_points([point_px], result.calibration.size_px)
        window, calibration = _require_depth(result, point_px), result.calibration
        x, y = round(point_px[0]), round(point_px[1])
        pixel = Region(x, y, x + 1, y + 1)
        detected = next((each for each in result.fruitlets if each.mask.crop_to(pixel).any()), None)
        is_sized = detected is not None and detected.diameter_mm is not None
        new = None if is_sized else self._segmenter.outline_at(left, point_px)
        if detected is not None and (new is None or not _is_mostly_inside(detected, new)):
            flags = tuple(dict.fromkeys((*detected.flags, Flag.MANUAL)))
            return replace(detected, in_target=True, cluster=None, flags=flags)
        if new is None:
            return None
        others = [
            Instance(each.box_px, each.score, each.mask, each.mask.window.astype(np.float32), None)
            for each in result.fruitlets
            if each.mask.area_px and not _is_mostly_inside(each, new)
        ]
        clouds = [
            compute_cloud(each.visible, window, calibration, self.parameters.clouds)
            for each in (new, *others)
        ]
        observed = build_observations([new, *others], clouds, window, calibration)[:1]
        (size,) = self.compute_sizes(observed, result.settings.method)
        return make_fruitlet(len(result.fruitlets), new, clouds[0], size, calibration, (), ())

    def _run_stages(self, task: AnalysisTask, timer: _StageTimer) -> AnalysisResult:
        """Run one analysis pass, from tag detection to fruitlet sizes and the verdict."""
        pair, calibration, settings = task.pair, task.calibration, task.settings
        untagged = task.expectation.untagged
        with timer.stage("tags"):
            tags = () if untagged else self._read_tags(pair.left, calibration, settings.tag_size_mm)
            tag = choose_tag(tags, task.expectation.tag_id, pair.size_px)
            right_tag = find_in_right(self._read_tags, pair.right, tag, calibration)
        task = task.widen_to_points(tag)
        settings, region = task.settings, task.select_region(tag)
        with timer.stage("segmentation"):
            segmented = self._segmenter.segment(pair.left, region)
            for point_px in task.points_px:
                segmented = self._segmenter.add_point(pair.left, segmented, point_px)
        with timer.stage("stereo"):
            window = task.compute_disparity(
                self._matchers[settings.stereo], tag, segmented.instances
            )
        fruitlets = self._measure_fruitlets(task, tag, segmented.instances, window, timer)
        with timer.stage("judge"):
            quality = measure_quality(pair, region, tag, window, fruitlets)
            evidence = Evidence(
                tag, right_tag, tags, task.expectation, fruitlets, segmented.faint_px, window,
                calibration, quality, settings.tag_size_mm, pair.torn,
                "" if tags or untagged else detect_other_family(pair.left), pair.other_camera,
                pair.has_flash,
            )  # fmt: skip
            unsure_px = find_uncertain_spots(evidence)
            verdict = judge(evidence, unsure_px)
        return AnalysisResult(
            tag=tag,
            tags_seen=tuple(t.id for t in tags),
            fruitlets=discard_invalid_depth(fruitlets, verdict),
            verdict=verdict,
            window=window,
            faint_px=segmented.faint_px,
            unsure_px=unsure_px,
            tag_size_error=evidence.tag_size_error,
            calibration=calibration,
            settings=settings,
            expectation=task.expectation,
            timing_ms=timer.timing_ms,
            models=self._models,
            software_version=__version__,
            processor=detect_cpu_class(),
        )

    def _measure_fruitlets(
        self,
        task: AnalysisTask,
        tag: TagPose | None,
        instances: Sequence[Instance],
        window: DisparityWindow,
        timer: _StageTimer,
    ) -> tuple[Fruitlet, ...]:
        """Compute point clouds, clusters and sizes from the two networks' outputs."""
        calibration, method = task.calibration, task.settings.method
        parameters = PAPER if method is Method.PAPER else self.parameters
        with timer.stage("clouds"):
            clouds = [
                compute_cloud(each.visible, window, calibration, parameters.clouds)
                for each in instances
            ]
        with timer.stage("sizing"):
            sizes = self.compute_sizes(
                build_observations(instances, clouds, window, calibration), method
            )
        with timer.stage("clustering"):
            placed = list(_select_cluster_candidates(instances, clouds, sizes, parameters))
            groups, target = _cluster_fruitlets(task, tag, instances, placed, parameters)
        return tuple(
            make_fruitlet(k, instance, cloud, size, calibration, groups, target)
            for k, (instance, cloud, size) in enumerate(zip(instances, clouds, sizes, strict=True))
        )

    def compute_sizes(self, observed: Sequence[Observation], method: Method) -> list[SizedOutline]:
        """Size all fruitlets of one capture, preserving their order.

        A fruitlet that has a low score or was added from a point always gets the default method,
        because the paper's cannot refuse an uncertain outline.
        """
        return [
            size_by_paper(each)
            if method is Method.PAPER and each.instance.is_detected
            else size_fruitlet(each, self.parameters.sizing)
            for each in observed
        ]


def _check_calibration(pair: StereoPair, calibration: Calibration) -> None:
    """Raise an error unless the calibration is valid and matches both images' size.

    A different size raises PairMismatchError, and invalid values raise CalibrationError.
    """
    for image in (pair.left, pair.right):
        check_size((image.shape[1], image.shape[0]), calibration.size_px)
    scales = calibration.focal_px, calibration.baseline_mm
    if (
        not all(map(math.isfinite, (*scales, calibration.cx_px, calibration.cy_px)))
        or min(scales) <= 0
    ):
        raise CalibrationError(
            f"{calibration} does not describe a stereo camera.",
            "Use finite values, with a positive focal length and baseline.",
        )


def _check_points(points_px: Sequence[PointPx], size_px: tuple[int, int]) -> None:
    width, height = size_px
    for x, y in points_px:
        if not (0 <= x <= width - 1 and 0 <= y <= height - 1):
            raise InputError(
                f"The point {x:g},{y:g} is outside the image of {width} x {height} pixels.",
                "Give x and y in pixels from the top left corner of the left image.",
            )


def _require_depth(result: AnalysisResult, point_px: PointPx) -> DisparityWindow:
    """Return a result's disparity, or raise InputError if it cannot give a size at a point."""
    is_valid = INVALID_STEREO_REASONS.isdisjoint(each.code for each in result.verdict.reasons)
    has_range = result.tag is not None or result.expectation.untagged
    if result.window is None or not is_valid or not has_range:
        raise InputError("This photo has no reliable depth.", "Retake it.")
    region = result.window.region
    if not (region.x0 <= point_px[0] < region.x1 and region.y0 <= point_px[1] < region.y1):
        raise InputError("That spot is too far from the cluster to be measured.")
    return result.window


def _is_mostly_inside(fruitlet: Fruitlet, outlined: Instance) -> bool:
    """Return whether a detection is the same fruit as a new outline, or a part of it."""
    return fruitlet.mask.count_overlap_px(outlined.visible) > MAX_COVERED * fruitlet.mask.area_px


def _select_cluster_candidates(
    instances: Sequence[Instance],
    clouds: Sequence[FruitletCloud],
    sizes: Sequence[SizedOutline],
    parameters: Parameters,
) -> Iterator[tuple[int, tuple[float, float, float]]]:
    """Yield the index and centroid in mm of each instance credible enough to join a cluster.

    A faint detection needs a size, and one that fits the detected fruit next to it.
    """
    located = [
        (index, cloud.centroid_mm, size.diameter_mm)
        for index, (cloud, size) in enumerate(zip(clouds, sizes, strict=True))
        if cloud.centroid_mm is not None
    ]
    detected = [
        (at_mm, size_mm) for k, at_mm, size_mm in located if size_mm and instances[k].is_detected
    ]
    reach_mm = parameters.clustering.tau2_mm
    for index, centroid_mm, diameter_mm in located:
        instance = instances[index]
        near_mm = (
            size_mm for at_mm, size_mm in detected if math.dist(at_mm, centroid_mm) <= reach_mm
        )
        limit_mm = MAX_FAINT_SIZE_RATIO * max(near_mm, default=math.inf)
        has_fruit_size = diameter_mm is not None and diameter_mm <= limit_mm
        has_outline = (instance.width_sd or 0.0) <= parameters.max_width_sd
        if has_outline and (instance.is_detected or instance.is_manual or has_fruit_size):
            yield index, centroid_mm


def _cluster_fruitlets(
    task: AnalysisTask,
    tag: TagPose | None,
    instances: Sequence[Instance],
    placed: Sequence[tuple[int, tuple[float, float, float]]],
    parameters: Parameters,
) -> tuple[tuple[Community, ...], Community]:
    """Return the clusters as fruitlet indices, and the target cluster (empty if none).

    `placed` holds the index and the centroid in mm of each instance that may join a cluster.
    """
    centroids = np.array([c for _, c in placed], dtype=np.float64).reshape(-1, 3)
    found = find_clusters(centroids, parameters.clustering)
    if task.settings.method is not Method.PAPER:
        certain = parameters.sizing.min_score
        sure = [n for n, (k, _) in enumerate(placed) if instances[k].score >= certain]
        found = merge_split_clusters(
            add_singletons(found, sure), centroids, parameters.clustering.merge_mm
        )
    best = None
    if task.expectation.untagged and found:
        members = ([instances[placed[i][0]] for i in group] for group in found)
        best = int(np.argmin([task.distance_from_center_px(each) for each in members]))
    elif tag is not None and tag.translation_mm is not None:
        best = find_target_cluster(found, centroids, tag.translation_mm)
    if best is not None and task.settings.method is not Method.PAPER:
        found = reclaim_fruitlets(found, best, centroids, parameters.clustering.reclaim_mm)
    groups = [tuple(placed[i][0] for i in group) for group in found]
    return tuple(filter(None, groups)), () if best is None else groups[best]


class _StageTimer:
    """A wall-clock timer for the pipeline's stages."""

    def __init__(self) -> None:
        self.timing_ms: dict[str, float] = {}

    @contextmanager
    def stage(self, name: str) -> Iterator[None]:
        """Add the duration of a `with` block to the named stage's total, in milliseconds."""
        start = perf_counter()
        try:
            yield
        finally:
            self.timing_ms[name] = self.timing_ms.get(name, 0.0) + (perf_counter() - start) * 1000
