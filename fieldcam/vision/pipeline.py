"""The analysis pipeline, from a rectified stereo pair to an `AnalysisResult`.

The detector searches only a region around the tag. Stereo matching runs only around the detections,
and within the disparity range that the tag's distance allows.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from time import perf_counter
from typing import TYPE_CHECKING, Self

import numpy as np

from fieldcam._util.cpu import detect_cpu_class
from fieldcam._version import __version__
from fieldcam.errors import CalibrationError, InputError
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    DisparityWindow,
    Ellipse,
    Expectation,
    Flag,
    Fruitlet,
    Instance,
    Mask,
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
from fieldcam.types.images import CLUSTER_FIELD_MM, MIN_PX_PER_MM, check_size
from fieldcam.types.results import PointPx, SpanPx, get_center_px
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
    get_hanging_point_mm,
    merge_split_clusters,
    reclaim_fruitlets,
)
from fieldcam.vision.outline import Observation, build_observations
from fieldcam.vision.quality import Evidence, add_fruit_quality, measure_pair_quality
from fieldcam.vision.segmentation import MAX_COVERED, Segmentation, Segmenter
from fieldcam.vision.sizing import (
    SizedOutline,
    SizingParameters,
    Surface,
    size_by_paper,
    size_fruitlet,
    size_span,
)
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

With this value the stereo network sees fruitlets at the size used in training, whatever their
range.
"""
EXTRA_HEIGHT_MM = 22.0
"""The height that is added above the square, because cards hang below their clusters."""
STEREO_MARGIN_MM = 30.0
"""The margin around the detections in which depth shows whether a missing fruitlet is occluded."""
MIN_SPAN_PX = 12.0
"""A shorter span has too few pixels for its depth."""
SPAN_DEPTH_FRACTION = 0.7
"""The central part of a span that gives its depth. The rim may show the background."""
SHIFT_FRACTION = 1 / 3
"""How far a second pass moves toward the square's edge: 30 mm, which keeps the other side in view.
"""
INVALID_STEREO_REASONS = {ReasonCode.SWAPPED_CAMERAS, ReasonCode.MISPAIRED}
"""Verdict reasons that make the disparity meaningless."""


def get_tag_region(tag: TagPose, calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the region that reaches 112 mm above a tag and 90 mm to its other sides, clipped."""
    whole, range_mm = Region.whole(width_px, height_px), tag.range_mm
    if range_mm is None:
        return whole
    square = Region.around([tag.center_px], _side_px(range_mm, calibration) / 2)
    top = square.y0 - round(EXTRA_HEIGHT_MM * calibration.px_per_mm(range_mm))
    return replace(square, y0=top).intersect(whole)


def get_center_region(calibration: Calibration, width_px: int, height_px: int) -> Region:
    """Return the central square for an untagged capture, sized for the best working range."""
    side_px = _side_px(calibration.working_range.best.near_mm, calibration)
    square = Region.around([(width_px / 2, height_px / 2)], side_px / 2)
    return square.intersect(Region.whole(width_px, height_px))


def compute_search_radius_px(range_mm: float, calibration: Calibration) -> float:
    """Return the disparity search radius around a tag at this range."""
    return SEARCH_FRACTION * _side_px(range_mm, calibration)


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
    manual_px: tuple[PointPx | SpanPx, ...] = ()
    """The points at which the user sees fruit, and the spans between edges that the user marked."""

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

    def estimate_px_per_mm(self, tag: TagPose | None) -> float:
        """Return the resolution at the tag's range, or else at the range that operators aim for."""
        best = self.calibration.working_range.best
        range_mm = (tag and tag.range_mm) or best.interpolate_mm(0.5)
        return max(self.calibration.px_per_mm(range_mm), MIN_PX_PER_MM)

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
        """Compute the disparity around the detections, or a coarse map if there is no range."""
        bound = compute_max_disparity(self.calibration)
        range_mm = None if tag is None else tag.range_mm
        if self.searches_whole_image:
            likely_px = None if range_mm is None else round(self.calibration.disparity_px(range_mm))
            return match_whole(self.pair, matcher, bound, likely_px)
        if range_mm is None:
            coarse = match_coarse(self.pair, matcher, bound)
            return (
                self._refine_disparity(matcher, coarse, instances)
                if self.expectation.untagged
                else coarse
            )
        return self._match_near_range(matcher, self._select_stereo_region(tag, instances), range_mm)

    def compute_local_disparity(
        self,
        matcher: StereoMatcher,
        tag: TagPose | None,
        known: DisparityWindow,
        at_px: PointPx | SpanPx,
    ) -> DisparityWindow:
        """Compute the disparity around a point or span, which the `known` map may not cover."""
        center_px, px_per_mm = get_center_px(at_px), self.estimate_px_per_mm(tag)
        margin_px = STEREO_MARGIN_MM * px_per_mm + math.dist(at_px[:2], center_px)
        region = Region.around([center_px], margin_px).intersect(Region.whole(*self.pair.size_px))
        range_mm = None if tag is None or self.searches_whole_image else tag.range_mm
        if range_mm is None:
            guesses = known.crop_to(Region.around([center_px], 2 * px_per_mm)), known.disparity_px
            seen = next((each for each in guesses if np.isfinite(each).any()), None)
            if seen is None:
                return DisparityWindow(region, known.crop_to(region))
            range_mm = self.calibration.range_mm(float(np.nanmedian(seen)))
        return self._match_near_range(matcher, region, range_mm)

    def _match_near_range(
        self, matcher: StereoMatcher, region: Region, range_mm: float
    ) -> DisparityWindow:
        near = matcher.with_search_range(compute_search_radius_px(range_mm, self.calibration))
        return match_region(self.pair, region, round(self.calibration.disparity_px(range_mm)), near)

    def _select_stereo_region(self, tag: TagPose | None, instances: Sequence[Instance]) -> Region:
        """Return the part of the search region that holds the detections, or all if none."""
        searched = self.select_region(tag)
        corners = [each.box_px[k : k + 2] for each in instances for k in (0, 2)]
        if not corners:
            return searched
        margin_px = STEREO_MARGIN_MM * self.estimate_px_per_mm(tag)
        return Region.around(((x, y) for x, y in corners), margin_px).intersect(searched)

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
                return match_region(
                    self.pair, self._select_stereo_region(None, instances), offset_px, near
                )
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
        in_target=index in target,
        diameter_mm=size.diameter_mm,
        center_px=center,
        box_px=instance.box_px,
        score=instance.score,
        disparity_px=size.disparity_px,
        range_mm=None if size.disparity_px is None else calibration.range_mm(size.disparity_px),
        visible_fraction=size.visible_fraction,
        flags=size.flags,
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
        manual_px: Sequence[PointPx | SpanPx] = (),
    ) -> AnalysisResult:
        """Size the fruitlets of the target cluster in a rectified pair, and judge the capture.

        The fruit at each point or span of `manual_px` is measured too, as by `measure_at`. It
        replaces any detection at its center. A point without fruit adds nothing.

        Raises:
            InputError: If a point or span is outside the image, or a span cannot be measured.
            ModelError: If there are points and the network cannot measure from a point.
            PairMismatchError: If either image does not have the calibration's size.
            CalibrationError: If the calibration cannot describe a stereo camera.
        """
        _check_calibration(pair, calibration)
        for at_px in manual_px:
            _check_position(at_px, pair.size_px)
        task = AnalysisTask(
            pair,
            calibration,
            expectation or Expectation(),
            settings or Settings(),
            manual_px=tuple(manual_px),
        )
        timer = _StageTimer()
        with timer.stage("total"):
            first = self._run_stages(task, timer)
            retry = task.plan_second_pass(first)
            return first if retry is None else self._run_stages(retry, timer)

    def find_target(
        self, task: AnalysisTask, is_canceled: Callable[[], bool]
    ) -> tuple[Fruitlet, ...] | None:
        """Measure the target cluster as `analyze` does, but in one pass and without a verdict.

        Returns:
            The fruitlets, or None if the expected tag is not in view or if `is_canceled` became
            true. It is called between the stages.
        """
        pair, expected = task.pair, task.expectation
        _check_calibration(pair, task.calibration)
        tag = None
        if not expected.untagged:
            tags = self._read_tags(pair.left, task.calibration, task.settings.tag_size_mm)
            tag = choose_tag(tags, expected.tag_id, pair.size_px)
            if tag is None or expected.tag_id not in (None, tag.id):
                return None
        if is_canceled():
            return None
        region, px_per_mm = task.select_region(tag), task.estimate_px_per_mm(tag)
        instances = self._segmenter.segment(pair.left, region, px_per_mm).instances
        if is_canceled():
            return None
        window = task.compute_disparity(self._matchers[task.settings.stereo], tag, instances)
        if is_canceled():
            return None
        fruitlets = self._measure_fruitlets(task, tag, instances, window, _StageTimer())
        return tuple(each for each in fruitlets if each.in_target)

    def measure_at(
        self, pair: StereoPair, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Fruitlet | None:
        """Measure the fruit at a point, or between two marked edges, in an analyzed pair.

        At a point, the network outlines the fruit even if the detector missed it. A span needs only
        stereo depth. Either takes a fraction of the time of `analyze`.

        Args:
            pair: The rectified pair.
            result: The pair's analysis result.
            at_px: A point or span in the left image.

        Returns:
            The fruitlet, in the target cluster and with `Flag.MANUAL`, or None if there is no fruit
            at the point. A detection at the point is returned instead if it has a size.

        Raises:
            InputError: If the position is outside the image, if the pair has no valid depth, or if
                a span is too short or has no depth.
            ModelError: If the network cannot measure from a point.
        """
        _check_position(at_px, pair.size_px)
        codes = (each.code for each in result.verdict.reasons)
        if result.window is None or not INVALID_STEREO_REASONS.isdisjoint(codes):
            raise InputError("This photo has no reliable depth.", "Retake it.")
        task = AnalysisTask(pair, result.calibration, result.expectation, result.settings)
        return self._measure_manually(task, result.tag, result.window, result.fruitlets, at_px)

    def _measure_manually(
        self,
        task: AnalysisTask,
        tag: TagPose | None,
        known: DisparityWindow,
        fruitlets: Sequence[Fruitlet],
        at_px: PointPx | SpanPx,
    ) -> Fruitlet | None:
        """Implement `measure_at`, given the `known` disparity and the pair's other fruitlets."""
        matcher, calibration = self._matchers[task.settings.stereo], task.calibration
        if len(at_px) == 4:
            window = task.compute_local_disparity(matcher, tag, known, at_px)
            return _measure_span(at_px, window, calibration, self.parameters)
        detected = next((each for each in fruitlets if each.mask.covers(at_px)), None)
        if detected is not None and detected.diameter_mm is not None:
            return _as_manual(detected)
        new = self._segmenter.outline_at(task.pair.left, at_px, task.estimate_px_per_mm(tag))
        if new is None or (detected is not None and not _is_mostly_inside(detected, new)):
            return detected and _as_manual(detected)
        window = task.compute_local_disparity(matcher, tag, known, at_px)
        others = [
            Instance(each.box_px, each.score, each.mask, each.mask.window.astype(np.float32), None)
            for each in fruitlets
            if each.mask.area_px and not _is_mostly_inside(each, new)
        ]
        clouds = [
            compute_cloud(each.visible, window, calibration, self.parameters.clouds)
            for each in (new, *others)
        ]
        observed = build_observations([new, *others], clouds, window, calibration)[:1]
        (size,) = self.compute_sizes(observed, task.settings.method)
        return _as_manual(make_fruitlet(0, new, clouds[0], size, calibration, (), ()))

    def _run_stages(self, task: AnalysisTask, timer: _StageTimer) -> AnalysisResult:
        """Run one analysis pass, from tag detection to fruitlet sizes and the verdict."""
        pair, calibration, settings = task.pair, task.calibration, task.settings
        untagged = task.expectation.untagged
        with timer.stage("tags"):
            tags = () if untagged else self._read_tags(pair.left, calibration, settings.tag_size_mm)
            tag = choose_tag(tags, task.expectation.tag_id, pair.size_px)
        region = task.select_region(tag)
        with timer.stage("segmentation"):
            segmented = self._segmenter.segment(pair.left, region, task.estimate_px_per_mm(tag))
        with timer.stage("stereo"):
            window = task.compute_disparity(
                self._matchers[settings.stereo], tag, segmented.instances
            )
        # Sizing uses only one core, so the checks that do not need its results run on the other.
        with ThreadPoolExecutor(1) as beside:
            right_tag = beside.submit(find_in_right, self._read_tags, pair.right, tag, calibration)
            pair_quality = beside.submit(measure_pair_quality, pair, region, tag)
            fruitlets = self._measure_fruitlets(task, tag, segmented.instances, window, timer)
        for at_px in task.manual_px:
            if manual := self._measure_manually(task, tag, window, fruitlets, at_px):
                fruitlets = _insert_manual(fruitlets, manual)
        faint_px = tuple(
            at for at in segmented.faint_px if not any(f.mask.covers(at) for f in fruitlets)
        )
        with timer.stage("judge"):
            quality = add_fruit_quality(pair_quality.result(), pair.left, window, fruitlets)
            evidence = Evidence(
                tag, right_tag.result(), tags, task.expectation, fruitlets, faint_px, window,
                calibration, quality, settings.tag_size_mm, pair.torn,
                "" if tags or untagged else detect_other_family(pair.left), pair.other_camera,
                pair.has_flash, pair.is_one_frame, pair.was_rectified,
            )  # fmt: skip
            unsure_px = find_uncertain_spots(evidence)
            verdict = judge(evidence, unsure_px)
        return AnalysisResult(
            tag=tag,
            tags_seen=tuple(t.id for t in tags),
            fruitlets=discard_invalid_depth(fruitlets, verdict),
            verdict=verdict,
            window=window,
            faint_px=faint_px,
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
            # A faint detection is only offered to the operator, because it is often a round leaf.
            placed = [
                (index, cloud.centroid_mm)
                for index, (each, cloud) in enumerate(zip(instances, clouds, strict=True))
                if cloud.centroid_mm is not None
                and each.is_detected
                and (each.width_sd or 0.0) <= parameters.max_width_sd
            ]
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


def _check_position(at_px: PointPx | SpanPx, size_px: tuple[int, int]) -> None:
    width, height = size_px
    for x, y in (at_px[:2], at_px[-2:]):
        if not (0 <= x <= width - 1 and 0 <= y <= height - 1):
            raise InputError(
                f"The point {x:g},{y:g} is outside the image of {width} x {height} pixels.",
                "Give x and y in pixels from the top left corner of the left image.",
            )


def _measure_span(
    span_px: SpanPx, window: DisparityWindow, calibration: Calibration, parameters: Parameters
) -> Fruitlet:
    """Build the fruitlet between two marked edges, or raise InputError if it has no size."""
    (x, y), width_px = get_center_px(span_px), math.dist(span_px[:2], span_px[2:])
    if width_px < MIN_SPAN_PX:
        raise InputError(
            f"The two edges are only {width_px:.0f} px apart.",
            "Mark opposite edges of the fruitlet.",
        )
    region = Region.around([(x, y)], width_px / 2 + 1).intersect(window.region)
    rows, columns = np.mgrid[region.slices]
    radii = np.hypot(columns - x, rows - y) / (width_px / 2)
    mask, inner = (Mask(region.x0, region.y0, radii <= each) for each in (1, SPAN_DEPTH_FRACTION))
    surface = Surface.from_mask(inner, window)
    size = size_span(span_px, surface, calibration)
    cloud = compute_cloud(mask, window, calibration, parameters.clouds)
    if size is None or cloud.centroid_mm is None:
        raise InputError(
            f"There is no reliable depth between the edges at {x:.0f},{y:.0f}.",
            "Both cameras must see the fruitlet. Check the marks, or retake the photo.",
        )
    if not parameters.sizing.min_diameter_mm <= size[0] <= parameters.sizing.max_diameter_mm:
        raise InputError(
            f"The two edges are {size[0]:.1f} mm apart.", "Mark opposite edges of one fruitlet."
        )
    box_px = (x - width_px / 2, y - width_px / 2, x + width_px / 2, y + width_px / 2)
    instance = Instance(box_px, 1.0, mask, mask.window.astype(np.float32), None)
    sized = SizedOutline(
        *size, Ellipse((x, y), width_px, width_px, 0.0), surface.median_px, 1.0, ()
    )
    return _as_manual(make_fruitlet(0, instance, cloud, sized, calibration, (), ()))


def _as_manual(fruitlet: Fruitlet) -> Fruitlet:
    flags = tuple(dict.fromkeys((*fruitlet.flags, Flag.MANUAL)))
    cluster = fruitlet.cluster if fruitlet.in_target else None
    return replace(fruitlet, in_target=True, cluster=cluster, flags=flags)


def _insert_manual(fruitlets: Sequence[Fruitlet], manual: Fruitlet) -> tuple[Fruitlet, ...]:
    """Put a manual fruitlet in place of the one at its center, or else after the others."""
    is_same = (each.mask is manual.mask or each.mask.covers(manual.center_px) for each in fruitlets)
    index = next((k for k, same in enumerate(is_same) if same), len(fruitlets))
    return (*fruitlets[:index], replace(manual, id=index), *fruitlets[index + 1 :])


def _is_mostly_inside(fruitlet: Fruitlet, outlined: Instance) -> bool:
    """Return whether a detection is the same fruit as a new outline, or a part of it."""
    return fruitlet.mask.count_overlap_px(outlined.visible) > MAX_COVERED * fruitlet.mask.area_px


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
        is_paper, tag_mm = task.settings.method is Method.PAPER, tag.translation_mm
        anchor_mm = tag_mm if is_paper else get_hanging_point_mm(tag_mm)
        best = find_target_cluster(found, centroids, anchor_mm)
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
