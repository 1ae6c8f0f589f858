"""The walks of a block that nobody tagged, as samples of its sizes."""

from itertools import groupby

from sqlite_utils import Database

from fieldcam.growth.by_sizes.walked import SampledCluster, SizeSample, merge_consecutive_walks
from fieldcam.store.queries.blocks import list_visits
from fieldcam.store.queries.history import list_visit_captures
from fieldcam.values import Action, CaptureRecord, EntryId


def load_size_samples(database: Database, block: EntryId) -> tuple[SizeSample, ...]:
    """Return a size sample for each walk with an accepted capture, in date order."""
    samples = (
        SizeSample(visit.day, _sample_clusters(list_visit_captures(database, visit.id)))
        for visit in list_visits(database, block)
    )
    return merge_consecutive_walks([sample for sample in samples if sample.clusters])


def _sample_clusters(records: tuple[CaptureRecord, ...]) -> tuple[SampledCluster, ...]:
    """Return the sampled clusters, each from its view with the most fruitlets."""

    def tag(record: CaptureRecord) -> int:
        return record.tag_id or 0

    accepted = sorted((r for r in records if r.action is Action.ACCEPT and r.result), key=tag)
    clusters = (
        max((r.result for r in views if r.result is not None), key=lambda result: result.living)
        for _, views in groupby(accepted, key=tag)
    )
    return tuple(SampledCluster(result.id, result.sizes_mm, result.living) for result in clusters)
