"""In-memory reanalysis of a block's captures with other settings, for comparison."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from export.evaluate.paper.clusters import NamedCluster
from fieldcam.errors import ImageReadError, StorageError
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import View
from fieldcam.types import AnalysisResult, DetectionRef, Settings
from fieldcam.types.results import find_detection
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer


def reanalyze_clusters(
    season: StoredSeason, clusters: Iterable[NamedCluster], pipeline: Pipeline, settings: Settings
) -> Iterator[NamedCluster]:
    """Yield the clusters with new results, and with the names of the fruit at the same pixels.

    Captures with missing or corrupted images are omitted.
    """
    for cluster in clusters:
        names: dict[DetectionRef, str] = {}
        visits = []
        for visit in cluster.visits:
            views = []
            for view in visit.views:
                if (again := _reanalyze(season, view, pipeline, settings)) is None:
                    continue
                views.append(again)
                for each in view.fruitlets:
                    name = cluster.names.get(DetectionRef(view.id, each.id))
                    if name and (found := find_detection(again.fruitlets, each.center_px)):
                        names[DetectionRef(view.id, found.id)] = name
            visits.append(replace(visit, views=tuple(views)))
        yield replace(cluster, visits=tuple(visits), names=names)


def _reanalyze(
    season: StoredSeason, view: View, pipeline: Pipeline, settings: Settings
) -> View | None:
    """Analyze a view again with its corrections, or return None if its images are unreadable."""
    capture = season.captures[view.id]
    if capture.taken.is_phone:  # It has no stereo to exchange.
        return view
    analyzer = CaptureAnalyzer(pipeline, view.result.calibration, settings)
    try:
        result = analyzer.analyze(season.locate_files(capture), view.result.expectation)
    except StorageError, ImageReadError:
        return None
    assert isinstance(result, AnalysisResult)
    checked = season.get_scan(capture.tag_id or 0, capture.day).checked
    return replace(view.unaided, result=result).with_list(checked)
