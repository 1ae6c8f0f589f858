"""In-memory reanalysis of a block's captures with other settings, for comparison.

The UI process must not import this module, because it loads the networks.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from sqlite_utils import Database

from fieldcam.analysis.work import DirectAnalyst
from fieldcam.errors import ImageUnreadable, StorageError
from fieldcam.growth.evaluation.named import NamedCluster
from fieldcam.growth.places import View
from fieldcam.session.over_days.counterparts import same_cluster, same_fruitlets
from fieldcam.store.queries.lookups import row_of
from fieldcam.store.queries.resuming import saved_capture
from fieldcam.values import ClusterReading, Place, Settings
from fieldcam.vision.pipeline import Pipeline


def read_again(
    database: Database, clusters: Iterable[NamedCluster], pipeline: Pipeline, settings: Settings
) -> Iterator[NamedCluster]:
    """Yield the clusters with new results, transferring names and marks by mask overlap.

    Manual matches are not transferred. Captures with missing or corrupted files are omitted.
    """
    for cluster in clusters:
        names: dict[Place, str] = {}
        visits = []
        for visit in cluster.visits:
            views = []
            for view in visit.views:
                if (again := _read(database, view, pipeline, settings)) is not None:
                    same = same_fruitlets(view.reading, again)
                    names |= _moved(cluster.names, view.id, same)
                    views.append(_with(view, again, same))
            visits.append(replace(visit, views=tuple(views)))
        yield NamedCluster(cluster.tag_id, tuple(visits), names)


def _read(
    database: Database, view: View, pipeline: Pipeline, settings: Settings
) -> ClusterReading | None:
    saved = saved_capture(database, row_of(database, "result", view.id)["capture"])
    if saved is None:
        return None
    analyst = DirectAnalyst(pipeline, view.reading.calibration, settings)
    try:
        return analyst.analyse(saved, view.reading.expectation)
    except (StorageError, ImageUnreadable):
        return None


def _moved(names: Mapping[Place, str], reading: str, same: Mapping[int, int]) -> dict[Place, str]:
    return {
        Place(reading, same[place.fruitlet]): name
        for place, name in names.items()
        if place.reading == reading and place.fruitlet in same
    }


def _with(view: View, reading: ClusterReading, same: Mapping[int, int]) -> View:
    """Build a view of the new result, transferring marks and any corrected target."""
    return View(
        view.id,
        reading,
        frozenset(same[k] for k in view.struck_out if k in same),
        frozenset(same[k] for k in view.fallen if k in same),
        None if view.cluster is None else same_cluster(view.reading, reading, same, view.cluster),
    )
