"""The analysis pipeline, from a rectified stereo pair to an `AnalysisResult`."""

import math
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Self

from fieldcam._util.cpu import detect_cpu_class
from fieldcam._version import __version__
from fieldcam.errors import CalibrationError, InputError
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Detection,
    Expectation,
    Matcher,
    ReasonCode,
    Settings,
    StereoPair,
    Verdict,
)
from fieldcam.types.images import check_size
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.vision import spurs
from fieldcam.vision.manual import check_position, insert_manual, measure_manually
from fieldcam.vision.model_registry import SPURS_PATH, Models
from fieldcam.vision.onnx_session import Network, OnnxModel
from fieldcam.vision.quality import (
    PhotoEvidence,
    add_fruit_quality,
    is_disparity_confirmed,
    measure_pair_quality,
)
from fieldcam.vision.search import AnalysisTask
from fieldcam.vision.segmentation import Segmentation, Segmenter
from fieldcam.vision.sizing import (
    SizingParameters,
)
from fieldcam.vision.stages import Parameters, Stages, StageTimer
from fieldcam.vision.stereo import (
    RaftMatcher,
    SgbmMatcher,
    StereoMatcher,
)
from fieldcam.vision.tags import (
    TagReader,
    detect_other_family,
    detect_tags,
    find_in_right,
)
from fieldcam.vision.verdict import find_uncertain_spots, judge

INVALID_STEREO_REASONS = {ReasonCode.SWAPPED_CAMERAS, ReasonCode.MISPAIRED}
"""Verdict reasons that make the disparity meaningless."""


def discard_invalid_depth(
    fruitlets: tuple[Detection, ...], verdict: Verdict
) -> tuple[Detection, ...]:
    """Remove all depth-based values if the left and right images do not belong together."""
    if INVALID_STEREO_REASONS.isdisjoint(reason.code for reason in verdict.reasons):
        return fruitlets
    return tuple(fruitlet.strip_depth() for fruitlet in fruitlets)


class Pipeline:
    """An analyzer of stereo pairs. It holds the networks but no per-capture state."""

    def __init__(
        self,
        segmenter: Segmentation,
        matchers: Mapping[Matcher, StereoMatcher],
        models: Mapping[str, str] | None = None,
        parameters: Parameters | None = None,
        read_tags: TagReader = detect_tags,
        spur_network: Network | None = None,
    ) -> None:
        parameters = parameters or Parameters()
        self.stages = Stages(segmenter, matchers, parameters, read_tags, spur_network)
        self.models = dict(models or {})
        self.networks: dict[str, OnnxModel] = {}
        """The ONNX graphs of the stages, by name."""

    @classmethod
    def from_models(cls, models: Models, threads: int | None = None) -> Self:
        """Create a pipeline that runs the given networks on the CPU, by default on all cores."""
        masks = models.segmentation
        sizing = SizingParameters(uncertainty=masks.uncertainty, edge_bias_px=masks.edge_bias_px)
        segmenter = Segmenter.from_model(masks, threads)
        raft = RaftMatcher.from_model(models.stereo, threads)
        pipeline = cls(
            segmenter,
            {Matcher.RAFT: raft, Matcher.SGBM: SgbmMatcher()},
            models.hashes,
            Parameters(sizing=sizing, max_width_sd=masks.max_width_sd),
            spur_network=OnnxModel(SPURS_PATH, spurs.SIGNATURE, threads=1),
        )
        backbone = None if segmenter.backbone is None else segmenter.backbone.network
        networks = {"backbone": backbone, "segmentation": segmenter.network, "stereo": raft.network}
        for name, network in networks.items():
            if isinstance(network, OnnxModel):
                pipeline.networks[name] = network
        return pipeline

    def get_providers(self, has_raft: bool = True) -> dict[str, str]:
        """Return the execution provider of each network, without RAFT-Stereo if it did not run."""
        networks = self.networks.items()
        return {name: each.provider for name, each in networks if has_raft or name != "stereo"}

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
            check_position(at_px, pair.size_px)
        task = AnalysisTask(
            pair,
            calibration,
            expectation or Expectation(),
            settings or Settings(),
            manual_px=tuple(manual_px),
        )
        timer = StageTimer()
        with timer.stage("total"):
            first = self._run_stages(task, timer)
            retry = task.plan_second_pass(first)
            return first if retry is None else self._run_stages(retry, timer)

    def measure_at(
        self, pair: StereoPair, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Detection | None:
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
        check_position(at_px, pair.size_px)
        codes = (reason.code for reason in result.verdict.reasons)
        if result.window is None or not INVALID_STEREO_REASONS.isdisjoint(codes):
            raise InputError("This photo has no reliable depth.", "Retake it.")
        task = AnalysisTask(pair, result.calibration, result.expectation, result.settings)
        stages = self.stages
        manual = measure_manually(stages, task, result.tag, result.window, result.fruitlets, at_px)
        if manual is not None:
            (manual,) = stages.follow_stalks(pair.left, [manual], result.calibration, result.tag)
        return manual

    def _run_stages(self, task: AnalysisTask, timer: StageTimer) -> AnalysisResult:
        """Run one analysis pass, from tag detection to fruitlet sizes and the verdict."""
        pair = task.pair
        calibration = task.calibration
        settings = task.settings
        stages = self.stages
        expected = task.expectation
        with timer.stage("tags"):
            tag, tags = stages.find_tags(task)
        # Most stages use only one core, so the checks that need none of them run on the other.
        with ThreadPoolExecutor(1) as beside:
            right_tag = beside.submit(find_in_right, stages.read_tags, pair.right, tag, calibration)
            pair_quality = beside.submit(measure_pair_quality, pair, task.select_region(tag), tag)
            with timer.stage("segmentation"):
                segmented = stages.detect(task, tag)
            with timer.stage("stereo"):
                window = stages.match(task, tag, segmented.instances)
            fruitlets = stages.measure(task, segmented.instances, window, timer)
            with timer.stage("clustering"):
                width, height = pair.size_px
                aim_px = (width / 2, height / 2) if expected.untagged else None
                fruitlets = stages.cluster(
                    tag, segmented.instances, fruitlets, settings.method, aim_px
                )
        for at_px in task.manual_px:
            if manual := measure_manually(stages, task, tag, window, fruitlets, at_px):
                fruitlets = insert_manual(fruitlets, manual)
        with timer.stage("spurs"):
            fruitlets = stages.follow_stalks(pair.left, fruitlets, calibration, tag)
        faint_px = tuple(
            at for at in segmented.faint_px if not any(f.mask.covers(at) for f in fruitlets)
        )
        with timer.stage("judge"):
            quality = add_fruit_quality(pair_quality.result(), pair.left, window, fruitlets)
            was_read = expected.is_followed or expected.cluster_mm is not None
            is_unread = not (tags or expected.untagged or was_read)
            other_family = detect_other_family(pair.left) if is_unread else ""
            evidence = PhotoEvidence(
                tag, right_tag.result(), tags, task.expectation, fruitlets, faint_px, window,
                calibration, quality, settings.tag_size_mm, pair.torn,
                other_family, pair.other_camera,
                pair.has_flash, pair.is_one_frame, pair.was_rectified,
                is_disparity_confirmed(pair, window),
            )  # fmt: skip
            unsure_px = find_uncertain_spots(evidence)
            verdict = judge(evidence)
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
            models=self.models,
            software_version=__version__,
            processor=detect_cpu_class(),
            providers=self.get_providers(has_raft=settings.stereo is Matcher.RAFT),
        )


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
