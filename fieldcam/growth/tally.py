"""How a camera's lists of the later visit add up to the crop load.

Every row that the visit saw on the tree counts, with its chance to persist, and no other does. Two
scans cannot tell a missed fruitlet from a fallen one, or a stray from one that was hidden before,
so nothing is inferred about the camera's errors. Only counts show them (`growth.counts`).
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam.growth.counts import CountCheck, ScannedCluster
from fieldcam.growth.intervals import FruitletInterval
from fieldcam.growth.size_classes import SizeRange
from fieldcam.growth.visits import BlockVisit
from fieldcam.types import BlockRecord, SizeSource


@dataclass(frozen=True, slots=True)
class UnratedFruitlets:
    """The listed fruitlets of one size class that have no growth rate."""

    count: int
    sizes: SizeRange | None
    """None if they never had a size."""
    sized_on: date | None
    rated: int
    """The fruitlets of the same class that have a rate."""
    setting: int
    """Those of them that will persist."""

    @property
    def expected(self) -> float:
        """The number of the unrated fruitlets that are expected to persist."""
        return self.count * self.setting / self.rated


@dataclass(frozen=True, slots=True)
class Tally:
    """The rows of the later visit's lists, in the baseline's clusters."""

    listed: int
    """The rows that were seen on the tree, with or without a size."""
    rated: int
    """Those of them whose growth rate counts."""
    setting: int
    """Those of the rated ones that will persist."""
    unrated: tuple[UnratedFruitlets, ...]
    """The other listed rows. It is empty if the reference rate is unknown."""
    not_seen: int
    """The rows that were not found, but are not known to have fallen. They do not count."""
    source: SizeSource
    unscanned: int
    """The clusters that are left out, because they had fruit but were not scanned."""
    check: CountCheck

    @property
    def expected(self) -> float:
        """The number of listed fruitlets that are expected to persist."""
        return self.setting + sum(group.expected for group in self.unrated)

    @property
    def sought(self) -> int:
        """The fruitlets that should have a rate.

        A camera that can see a fall should have found the rows that it does not call fallen.
        """
        return self.listed + self.not_seen if self.source.shows_falls else self.listed

    @property
    def rated_pct(self) -> float:
        """The percentage of the sought fruitlets that have a rate."""
        return 100 * self.rated / self.sought if self.sought else 0.0


def find_source(block: BlockRecord, visit: BlockVisit) -> SizeSource:
    """Return the instrument that measured or looked for most of a visit's fruitlets."""
    sightings = filter(None, map(visit.sighting, block.fruitlets))
    sources = Counter(seen.source or block.source for _, seen in sightings)
    return max(SizeSource, key=lambda source: sources[source]) if sources else block.source


def list_scanned_clusters(
    block: BlockRecord, fruitlets: Sequence[FruitletInterval], baseline: BlockVisit, end: BlockVisit
) -> list[ScannedCluster]:
    """Return the lists and last counts of the baseline's clusters that a camera scanned again."""
    listed = Counter(interval.fruitlet.tag_id for interval in fruitlets if interval.is_present)
    tags = baseline.clusters & end.clusters
    if not find_source(block, end).is_camera:
        tags &= {
            fruitlet.tag_id
            for fruitlet in block.fruitlets
            if (seen := end.sighting(fruitlet)) and (seen[1].source or block.source).is_camera
        }
    clusters = []
    for tag_id in sorted(tags):
        scans = [(tag_id, day) for day in reversed(end.days_of[tag_id])]
        count = next((block.counts[scan] for scan in scans if scan in block.counts), None)
        unaided = block.unaided.get(scans[0], listed[tag_id])
        if unaided is not None:
            clusters.append(ScannedCluster(unaided, listed[tag_id], count))
    return clusters


def weigh_clusters(
    block: BlockRecord, fruitlets: Sequence[FruitletInterval], baseline: BlockVisit, end: BlockVisit
) -> dict[int, float]:
    """Return by tag how much each of the baseline's clusters counts in a camera's crop load.

    A cluster that was not scanned counts 0, and one that was counts 1. Nobody needs to scan a
    cluster that was already bare. Those count in the same proportion as the others were scanned, so
    that skipping either kind leaves the mean per cluster as it is.
    """
    bearing = {
        interval.fruitlet.tag_id
        for interval in fruitlets
        if interval.is_present or interval.was_present
    }
    bearing |= {
        tag for (tag, day), count in block.counts.items() if count.fruitlets and day in end.days
    }
    bearing &= baseline.clusters
    scanned_fraction = len(bearing & end.clusters) / len(bearing) if bearing else 1.0
    weights = dict.fromkeys(baseline.clusters, scanned_fraction)
    for tag_id in bearing:
        weights[tag_id] = float(tag_id in end.clusters)
    return weights
