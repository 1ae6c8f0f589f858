"""In-memory reanalysis of a block's captures with other settings, for comparison.

The UI process must not import this module, because it loads the networks.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from sqlite_utils import Database

from fieldcam.dataset.reprocess import find_matching_cluster, match_by_overlap
from fieldcam.errors import ImageReadError, StorageError
from fieldcam.evaluation.scores import NamedCluster
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.tracking.tracks import View
from fieldcam.types import AnalysisResult, FruitletRef, Settings
from fieldcam.vision.pipeline import Pipeline
from fieldcam.worker.analyzer import CaptureAnalyzer


def reanalyze_clusters(
    database: Database, clusters: Iterable[NamedCluster], pipeline: Pipeline, settings: Settings
) -> Iterator[NamedCluster]:
    """Yield the clusters with new results, transferring names and marks by mask overlap.

    Manual matches are not transferred. Captures with missing or corrupted files are omitted.
    """
    for cluster in clusters:
        names: dict[FruitletRef, str] = {}
        visits = []
        for visit in cluster.visits:
            views = []
            for view in visit.views:
                if (again := _reanalyze(database, view, pipeline, settings)) is not None:
                    id_map = match_by_overlap(view.result, again)
                    names |= _transfer_names(cluster.names, view.id, id_map)
                    views.append(_transfer_view(view, again, id_map))
            visits.append(replace(visit, views=tuple(views)))
        yield NamedCluster(cluster.tag_id, tuple(visits), names)


def _reanalyze(
    database: Database, view: View, pipeline: Pipeline, settings: Settings
) -> AnalysisResult | None:
    """Analyze a stored capture again, or return None if its images cannot be loaded."""
    saved = find_saved_capture(database, get_row(database, "result", view.id)["capture"])
    if saved is None:
        return None
    analyst = CaptureAnalyzer(pipeline, view.result.calibration, settings)
    try:
        return analyst.analyze(saved, view.result.expectation)
    except (StorageError, ImageReadError):
        return None


def _transfer_names(
    names: Mapping[FruitletRef, str], result: str, id_map: Mapping[int, int]
) -> dict[FruitletRef, str]:
    """Return one result's fruit names, rekeyed by `id_map` from old to new fruitlet IDs."""
    return {
        FruitletRef(result, id_map[ref.fruitlet]): name
        for ref, name in names.items()
        if ref.result == result and ref.fruitlet in id_map
    }


def _transfer_view(view: View, result: AnalysisResult, id_map: Mapping[int, int]) -> View:
    """Return `view` with a new analysis result, keeping the operator's annotations.

    The marks and any corrected target cluster are transferred by `id_map`, which maps old to new
    fruitlet IDs.
    """
    return View(
        view.id,
        result,
        frozenset(id_map[k] for k in view.struck_out if k in id_map),
        frozenset(id_map[k] for k in view.fallen if k in id_map),
        None
        if view.cluster is None
        else find_matching_cluster(view.result, result, id_map, view.cluster),
        view.is_kept,
    )
