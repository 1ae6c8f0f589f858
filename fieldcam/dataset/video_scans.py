"""The scans of one video, which are analyzed in this process and stored nowhere.

This module loads OpenCV and the networks, so the app must not import it.
"""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory

from fieldcam.dataset.importer import stage_pairs
from fieldcam.dataset.videos import Video, list_problems
from fieldcam.dataset.view_choice import choose_views
from fieldcam.io.images import encode_png
from fieldcam.store.folder import Objects
from fieldcam.tracking.tracks import View
from fieldcam.types import Expectation, Reason, Settings, Status, WalkRoute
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
    """The view with the most sizes, and its rectified left image as a PNG file."""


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
            views = {
                View(f"{video.day} view {number}", analyzer.analyze(saved, expected)): saved
                for number, saved in enumerate(staged, 1)
            }
            best = max(views, key=lambda view: sum(bool(each.diameter_mm) for each in view.target))
            verdict = list(views)[-1].result.verdict
            flaw = verdict.reasons[0] if verdict.status is Status.RETAKE else None
            photo = encode_png(analyzer.load_pair(views[best]).left)
            scans[tag_id] = VideoScan(tag_id, tuple(views), flaw, (best, photo))
    return [scans[tag_id] for tag_id in sorted(scans)]
