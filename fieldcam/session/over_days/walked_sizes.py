"""The walks of a block that nobody tagged, as samples of its sizes."""

from itertools import groupby

from sqlite_utils import Database

from fieldcam.growth.by_sizes.walked import SampledCluster, SizeSample, joined
from fieldcam.store.queries.blocks import visits
from fieldcam.store.queries.history import visit_captures
from fieldcam.values import Action, CaptureRecord, EntryId


def walked_sizes(database: Database, block: EntryId) -> tuple[SizeSample, ...]:
    """Return a size sample for each walk with an accepted capture, in date order."""
    samples = (
        SizeSample(visit.day, _clusters(visit_captures(database, visit.id)))
        for visit in visits(database, block)
    )
    return joined([sample for sample in samples if sample.clusters])


def _clusters(records: tuple[CaptureRecord, ...]) -> tuple[SampledCluster, ...]:
    """Return the sampled clusters, each from its view with the most fruitlets."""

    def tag(record: CaptureRecord) -> int:
        return record.tag_id or 0

    accepted = sorted((r for r in records if r.action is Action.ACCEPT and r.result), key=tag)
    clusters = (
        max((r.result for r in views if r.result is not None), key=lambda reading: reading.living)
        for _, views in groupby(accepted, key=tag)
    )
    return tuple(
        SampledCluster(reading.id, reading.sizes_mm, reading.living) for reading in clusters
    )
