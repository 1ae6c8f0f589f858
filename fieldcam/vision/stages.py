"""The stages that turn a rectified pair into measured fruitlets (paper Fig. 2a).

Captures and fruit that the operator points at both go through these stages.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from statistics import median
from time import perf_counter

import numpy as np

from fieldcam.types import (
    Calibration,
    Detection,
    DisparityWindow,
    ImageU8,
    Instance,
    Matcher,
    Method,
    TagPose,
)
from fieldcam.types.results import PointPx
from fieldcam.vision.clustering import (
    HANGING_MM,
    PAPER_CLOUDS,
    PAPER_CLUSTERS,
    CloudParameters,
    ClusterParameters,
    FruitletCloud,
    add_singletons,
    compute_cloud,
    find_clusters,
    find_target_cluster,
    merge_split_clusters,
    reclaim_fruitlets,
)
from fieldcam.vision.onnx_session import Network
from fieldcam.vision.outline import Observation, build_observations
from fieldcam.vision.search import AnalysisTask
from fieldcam.vision.segmentation import Detections, Segmentation
from fieldcam.vision.sizing import SizedOutline, SizingParameters, size_by_paper, size_fruitlet
from fieldcam.vision.spurs import add_spur_votes
from fieldcam.vision.stereo import StereoMatcher
from fieldcam.vision.tags import TagReader, choose_tag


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


class StageTimer:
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


@dataclass(frozen=True, slots=True)
class Stages:
    """The networks and thresholds, with one method for each stage."""

    segmenter: Segmentation
    matchers: Mapping[Matcher, StereoMatcher]
    parameters: Parameters
    read_tags: TagReader
    spur_network: Network | None = None

    def find_tags(self, task: AnalysisTask) -> tuple[TagPose | None, tuple[TagPose, ...]]:
        """Return the cluster's tag in the left image, if any, and all tags in view."""
        if task.expectation.untagged:
            return None, ()
        hint = task.hint_at_tag()
        tags = self.read_tags(task.pair.left, task.calibration, task.settings.tag_size_mm, hint)
        expected = task.expectation
        own = [tag for tag in tags if tag.id == expected.tag_id or not expected.is_followed]
        return choose_tag(own, expected.tag_id, task.pair.size_px), tags

    def detect(self, task: AnalysisTask, tag: TagPose | None) -> Detections:
        """Run Mask R-CNN on the search region."""
        region = task.select_region(tag)
        px_per_mm = task.estimate_px_per_mm(tag)
        return self.segmenter.segment(task.pair.left, region, px_per_mm)

    def match(
        self, task: AnalysisTask, tag: TagPose | None, instances: Sequence[Instance]
    ) -> DisparityWindow:
        """Compute the disparity around the detections."""
        return task.compute_disparity(self.matchers[task.settings.stereo], tag, instances)

    def measure(
        self,
        task: AnalysisTask,
        instances: Sequence[Instance],
        window: DisparityWindow,
        timer: StageTimer | None = None,
    ) -> tuple[Detection, ...]:
        """Compute each instance's point cloud and size. The fruitlets are in no cluster yet."""
        calibration = task.calibration
        timer = timer or StageTimer()
        filters = self._get_parameters(task.settings.method).clouds
        with timer.stage("clouds"):
            clouds = [compute_cloud(i.visible, window, calibration, filters) for i in instances]
        with timer.stage("sizing"):
            observed = build_observations(instances, clouds, window, calibration)
            sizes = self.compute_sizes(observed, task.settings.method)
        return tuple(
            make_fruitlet(index, *parts, calibration)
            for index, parts in enumerate(zip(instances, clouds, sizes, strict=True))
        )

    def follow_stalks(
        self,
        image: ImageU8,
        fruitlets: Sequence[Detection],
        calibration: Calibration,
        tag: TagPose | None,
    ) -> tuple[Detection, ...]:
        """Add each fruitlet's vote for its spur, unless nothing gives the image's scale.

        A fruitlet without a range is taken to be as far away as the others, or else as the tag.
        """
        ranges_mm = [fruitlet.range_mm for fruitlet in fruitlets if fruitlet.range_mm]
        usual_mm = median(ranges_mm) if ranges_mm else tag and tag.range_mm
        if self.spur_network is None or not usual_mm:
            return tuple(fruitlets)
        scales = [calibration.px_per_mm(fruitlet.range_mm or usual_mm) for fruitlet in fruitlets]
        return add_spur_votes(self.spur_network, image, fruitlets, scales)

    def compute_sizes(self, observed: Sequence[Observation], method: Method) -> list[SizedOutline]:
        """Size all fruitlets of one capture, preserving their order.

        A fruitlet that has a low score or was added from a point always gets the default method,
        because the paper's cannot refuse an uncertain outline.
        """
        return [
            size_by_paper(observation)
            if method is Method.PAPER and observation.instance.is_detected
            else size_fruitlet(observation, self.parameters.sizing)
            for observation in observed
        ]

    def cluster(
        self,
        tag: TagPose | None,
        instances: Sequence[Instance],
        fruitlets: Sequence[Detection],
        method: Method = Method.DEFAULT,
        aim_px: PointPx | None = None,
    ) -> tuple[Detection, ...]:
        """Group the measured `instances` into clusters, and mark those of the target cluster.

        That is the one nearest to the tag, or to `aim_px` if that is given.
        """
        parameters = self._get_parameters(method)
        is_paper = method is Method.PAPER
        # A faint detection is only offered to the operator, because it is often a round leaf.
        placed = [
            fruitlet.id
            for instance, fruitlet in zip(instances, fruitlets, strict=True)
            if fruitlet.centroid_mm is not None
            and instance.is_detected
            and (instance.width_sd or 0.0) <= parameters.max_width_sd
        ]
        centroids = np.array([fruitlets[k].centroid_mm for k in placed], np.float64).reshape(-1, 3)
        found = find_clusters(centroids, parameters.clustering)
        limits = parameters.clustering
        best = None
        if not is_paper:
            certain = parameters.sizing.min_score
            sure = [n for n, k in enumerate(placed) if instances[k].score >= certain]
            found = merge_split_clusters(add_singletons(found, sure), centroids, limits.merge_mm)
        if aim_px is not None and found:
            centers_px = np.array([instances[k].visible.center_px for k in placed])
            offsets_px = [
                math.dist(centers_px[list(group)].mean(axis=0), aim_px) for group in found
            ]
            best = int(np.argmin(offsets_px))
        elif tag is not None and (tag_mm := tag.translation_mm) is not None:
            anchor_mm = np.add(tag_mm, 0 if is_paper else HANGING_MM * tag.up).tolist()
            best = find_target_cluster(found, centroids, anchor_mm)
        if best is not None and not is_paper:
            found = reclaim_fruitlets(found, best, centroids, limits.reclaim_mm)
        target = () if best is None else [placed[n] for n in found[best]]
        clusters = {placed[n]: k for k, group in enumerate(filter(None, found)) for n in group}
        return tuple(
            replace(fruitlet, in_target=fruitlet.id in target, cluster=clusters.get(fruitlet.id))
            for fruitlet in fruitlets
        )

    def _get_parameters(self, method: Method) -> Parameters:
        return PAPER if method is Method.PAPER else self.parameters


def make_fruitlet(
    index: int,
    instance: Instance,
    cloud: FruitletCloud,
    size: SizedOutline,
    calibration: Calibration,
) -> Detection:
    """Build the fruitlet for an instance, outside any cluster."""
    center = size.outline.center_px if size.outline else instance.visible.center_px
    return Detection(
        id=index,
        in_target=False,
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
        cluster=None,
        centroid_mm=cloud.centroid_mm,
        cloud_mm=cloud.points_mm,
        sd_mm=None if size.diameter_mm is None else size.sd_mm,
        appearance=instance.appearance,
    )
