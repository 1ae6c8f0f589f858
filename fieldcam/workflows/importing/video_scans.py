"""The scans of one video, which are analyzed in this process and stored nowhere.

This module loads OpenCV and the networks, so the app must not import it.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import date

from fieldcam.errors import VideoError
from fieldcam.formats.images import encode_png
from fieldcam.report.overlay import CloseUp
from fieldcam.season.queries.best_views import rank_view
from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.reconstruction import Landmark
from fieldcam.tracking.tracks import View
from fieldcam.types import DetectionRef, Expectation, Reason, ReasonCode, SavedCapture, Settings
from fieldcam.types.serialization import EncodedResult, dump_json, parse_result
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer
from fieldcam.workflows.importing.requests import ImportReport, ImportRequest, Outcome
from fieldcam.workflows.importing.run import run_import

UNTAGGED_HINT = "Film each cluster with all of its tag in the frame."
TWO_LOOPS = Reason(
    ReasonCode.TWO_LOOPS,
    "The video shows this tag beside two different clusters, or on two days. Each cluster needs its"
    " own tag, and each visit its own video.",
)


@dataclass(frozen=True, slots=True)
class VideoScan:
    """The analyzed views and pictures of one tagged cluster in a video."""

    tag_id: int
    day: date
    views: tuple[View, ...] = ()
    flaw: Reason | None = None
    """What is wrong with its last pass, if anything."""
    photo: tuple[View, bytes] | None = None
    """The view with the most of the cluster's fruit, and its rectified left image as a PNG file."""
    close_ups: Mapping[DetectionRef, CloseUp] = field(default_factory=dict)
    """Each fruit that the views show, by its best detection."""


@dataclass(frozen=True, slots=True)
class _LocalService:
    """An `AnalysisService` that needs no worker, because its caller has loaded the networks."""

    analyzer: CaptureAnalyzer

    def submit(
        self, saved: SavedCapture, expectation: Expectation, **_: bool
    ) -> Future[EncodedResult]:
        """Analyze a capture at once, and return a finished future."""
        # An import stores the JSON. It rounds the depths, so the result is parsed back from it,
        # as a worker's reply is. `scan` and `import` then agree.
        content = dump_json(self.analyzer.analyze(saved, expectation))
        future = Future[EncodedResult]()
        future.set_result(parse_result(content))
        return future


def scan_clusters(
    request: ImportRequest, pipeline: Pipeline, warn: Callable[[str], None]
) -> list[VideoScan]:
    """Return each cluster's scan in one video by ascending tag, and `warn` of the file's faults.

    The request has no block, and its folder is a temporary one.

    Raises:
        InputError: If the video is unusable, or shows no tagged cluster.
    """
    analyzer = CaptureAnalyzer(pipeline, None, Settings())
    report = run_import(request, service=_LocalService(analyzer))
    (file,) = report.files
    if not (report.rows or report.retakes):
        hint = UNTAGGED_HINT if file.outcome is Outcome.SKIPPED else ""
        raise VideoError(f"{file.name} shows no loop. {file.reason}", hint)
    for note in file.notes:
        warn(note)
    scans = _list_scans(report)
    for tag_id, views in _group_views_by_tag(report).items():
        scans[tag_id] = _add_views(scans[tag_id], views, analyzer)
    return [scans[tag_id] for tag_id in sorted(scans)]


def _list_scans(report: ImportReport) -> dict[int, VideoScan]:
    """Return a scan without views for each tag of an import, with the flaw of its passes."""
    scans = {
        retake.tag_id: VideoScan(retake.tag_id, retake.day, flaw=retake.reason)
        for retake in report.retakes
    }
    for row in report.rows:
        tag_id = row.strip.tag_id
        if row.outcome is Outcome.HELD:
            scans[tag_id] = VideoScan(tag_id, row.strip.day, flaw=TWO_LOOPS)
        elif row.outcome is not Outcome.KNOWN:
            scans.setdefault(tag_id, VideoScan(tag_id, row.strip.day))
    return scans


def _group_views_by_tag(report: ImportReport) -> dict[int, dict[View, SavedCapture]]:
    """Return the views of each tag's passes, except passes that were held back or are copies."""
    by_tag: dict[int, dict[View, SavedCapture]] = {}
    for row in report.rows:
        if row.outcome not in (Outcome.HELD, Outcome.KNOWN):
            by_tag.setdefault(row.strip.tag_id, {}).update(report.views[row.key])
    return by_tag


def _add_views(
    scan: VideoScan, views: Mapping[View, SavedCapture], analyzer: CaptureAnalyzer
) -> VideoScan:
    """Return a scan with its views, and with the pictures that must outlive their files."""
    reconstruction = fuse_views(list(views))
    fruit_counts = Counter(
        observation.view
        for landmark in reconstruction.target
        for observation in landmark.observations
    )
    fullest = max(views, key=lambda view: fruit_counts[view])
    photo = fullest, encode_png(analyzer.load_pair(views[fullest]).left)
    close_ups = _cut_close_ups(analyzer, views, reconstruction.landmarks)
    return replace(scan, views=tuple(views), photo=photo, close_ups=close_ups)


def _cut_close_ups(
    analyzer: CaptureAnalyzer, views: Mapping[View, SavedCapture], landmarks: Sequence[Landmark]
) -> dict[DetectionRef, CloseUp]:
    """Cut each fruit out of its best view, because the whole images are not kept."""
    best = [
        max(landmark.observations, key=lambda observation: rank_view(observation.fruitlet))
        for landmark in landmarks
    ]
    close_ups: dict[DetectionRef, CloseUp] = {}
    for view, saved in views.items():
        if in_view := [observation for observation in best if observation.view is view]:
            left = analyzer.load_pair(saved).left
            close_ups |= {
                observation.ref: CloseUp.cut(left, observation.fruitlet) for observation in in_view
            }
    return close_ups
