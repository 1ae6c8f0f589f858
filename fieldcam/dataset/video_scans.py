"""The scans of one video, which are analyzed in this process and stored nowhere.

This module loads OpenCV and the networks, so the app must not import it.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam.dataset.best_views import rank_view
from fieldcam.dataset.importer import stage_pairs
from fieldcam.dataset.videos import Video, list_problems
from fieldcam.dataset.view_choice import choose_views
from fieldcam.io.images import encode_png
from fieldcam.report.overlay import CloseUp
from fieldcam.store.folder import Objects
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.surveys import Spot
from fieldcam.tracking.tracks import View
from fieldcam.types import (
    DetectionRef,
    Expectation,
    Reason,
    SavedCapture,
    Settings,
    Status,
    WalkRoute,
)
from fieldcam.types.passes import PassPart, PassResult
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer


@dataclass(frozen=True, slots=True)
class VideoScan:
    """What a video shows of one tagged cluster."""

    tag_id: int
    views: tuple[View, ...] = ()
    flaw: Reason | None = None
    """What is wrong with its last pass, if anything."""
    photo: tuple[View, bytes] | None = None
    """The view with the most of the cluster's fruit, and its rectified left image as a PNG file."""
    close_ups: Mapping[DetectionRef, CloseUp] = field(default_factory=dict)
    """Each fruit that the views show, by its best detection."""


def scan_clusters(
    video: Video, pipeline: Pipeline, tag_size_mm: float, warn: Callable[[str], None]
) -> list[VideoScan]:
    """Return each cluster's scan in a video by ascending tag, and `warn` of the file's faults.

    Raises:
        VideoError: As `choose_views` does.
    """
    analyzer = CaptureAnalyzer(pipeline, None, Settings())
    with TemporaryDirectory(prefix="fieldcam-") as folder:
        scratch = Objects(Path(folder))
        (played,) = choose_views([video], WalkRoute(), scratch, tag_size_mm)
        for problem in list_problems([played]):
            warn(problem.text)
        scans = {each.tag_id: VideoScan(each.tag_id, flaw=each.reason) for each in played.refusals}
        pairs = sorted(played.views, key=lambda each: each.file.tag_id)
        for tag_id, group in groupby(pairs, key=lambda each: each.file.tag_id):
            staged = stage_pairs(list(group), scratch, tag_size_mm)
            expected = Expectation(tag_id, is_followed=True)
            views = {}
            passes: dict[object, PassResult] = {}
            for number, saved in enumerate(staged, 1):
                key = f"{video.day} view {number}"
                result = passes.get(saved.phone_pass) or analyzer.analyze(saved, expected)
                if isinstance(result, PassResult):
                    assert saved.phone_pass is not None
                    passes[saved.phone_pass] = result
                    index = [each.image for each in saved.phone_pass.frames].index(saved.left)
                    views[View.from_part(key, PassPart(result, index))] = saved
                else:
                    views[View(key, result)] = saved
            survey = fuse_views(list(views))
            shown = Counter(each.view for spot in survey.chosen for each in spot.detections)
            best = max(views, key=lambda view: shown[view])
            verdict = list(views)[-1].result.verdict
            flaw = verdict.reasons[0] if verdict.status is Status.RETAKE else None
            photo = encode_png(analyzer.load_pair(views[best]).left)
            close_ups = _cut_close_ups(analyzer, views, survey.spots)
            scans[tag_id] = VideoScan(tag_id, tuple(views), flaw, (best, photo), close_ups)
    return [scans[tag_id] for tag_id in sorted(scans)]


def _cut_close_ups(
    analyzer: CaptureAnalyzer, views: Mapping[View, SavedCapture], spots: Sequence[Spot]
) -> dict[DetectionRef, CloseUp]:
    """Cut each fruit out of its best view, because the whole images are not kept."""
    best = [max(spot.detections, key=lambda each: rank_view(each.fruitlet)) for spot in spots]
    close_ups: dict[DetectionRef, CloseUp] = {}
    for view, saved in views.items():
        if own := [each for each in best if each.view is view]:
            left = analyzer.load_pair(saved).left
            close_ups |= {each.ref: CloseUp.cut(left, each.fruitlet) for each in own}
    return close_ups
