"""The fruitlets of one walk as a sample of the block's: clusters, and the sizes in them."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from itertools import chain

import numpy as np

from fieldcam.growth.visits import BlockVisit
from fieldcam.values import BlockRecord, Floats, Presence

RECOMMENDED_CLUSTERS = 120
"""The published recommendation per walk."""


@dataclass(frozen=True, slots=True)
class SampledCluster:
    """One cluster of a walk."""

    key: Hashable
    """An identifier that is shared between walks only if the cluster is the same, such as its tag.
    """
    diameters_mm: tuple[float, ...]
    """The diameters of its sized fruitlets."""
    hanging: int
    """The number of fruitlets, including unsized ones."""


@dataclass(frozen=True, slots=True)
class SizeSample:
    """The clusters measured on one walk."""

    day: date
    """The walk's first day."""
    clusters: tuple[SampledCluster, ...]

    @property
    def sized(self) -> int:
        """The number of clusters with at least one size."""
        return sum(bool(each.diameters_mm) for each in self.clusters)

    @property
    def diameters_mm(self) -> Floats:
        """The (N,) diameters of all fruitlets, cluster by cluster."""
        return np.array([*chain.from_iterable(each.diameters_mm for each in self.clusters)])


def merge_consecutive_walks(samples: Sequence[SizeSample]) -> tuple[SizeSample, ...]:
    """Merge samples from the same or consecutive days, since a walk can take two days."""
    found: list[SizeSample] = []
    last: date | None = None
    for sample in samples:
        if last is not None and sample.day - last <= timedelta(days=1):
            found[-1] = replace(found[-1], clusters=found[-1].clusters + sample.clusters)
        else:
            found.append(sample)
        last = sample.day
    return tuple(found)


def sample_tagged_visit(block: BlockRecord, visit: BlockVisit) -> SizeSample:
    """Convert a tagged visit to a size sample, discarding the fruitlets' identities."""
    found: dict[int, list[float | None]] = {tag_id: [] for tag_id in sorted(visit.clusters)}
    for fruitlet in block.fruitlets:
        seen = visit.sighting(fruitlet)
        if seen is not None and seen[1].presence in (Presence.SIZED, Presence.SEEN):
            found.setdefault(fruitlet.tag_id, []).append(seen[1].diameter_mm)
    return SizeSample(
        visit.first,
        tuple(
            SampledCluster(tag_id, tuple(mm for mm in sizes if mm is not None), len(sizes))
            for tag_id, sizes in found.items()
        ),
    )
