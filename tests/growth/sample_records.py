"""Small handwritten block records."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import date, timedelta

from fieldcam.types import BlockRecord, ClusterCount, FruitletRecord, Presence, Sighting, SizeSource

FIRST = date(2026, 5, 10)
FALLEN, NOT_SEEN, SEEN = Presence.FALLEN, Presence.NOT_SEEN, Presence.SEEN
Known = float | Presence | None
"""A size, another kind of observation, or None if there is none."""


def on(day: int) -> date:
    return FIRST + timedelta(days=day)


def made_fruitlet(tag: int, name: str, known: Mapping[int, Known]) -> FruitletRecord:
    """Build a fruitlet record from observations by day, starting at day 0."""
    return FruitletRecord(
        tag, name, {on(day): _sighting(what) for day, what in known.items() if what is not None}
    )


def _sighting(what: float | Presence) -> Sighting:
    if isinstance(what, Presence):
        return Sighting(what)
    return Sighting(Presence.SIZED, what)


def made_block(
    fruitlets: Sequence[FruitletRecord], source: SizeSource = SizeSource.CALIPERS
) -> BlockRecord:
    """Build a block in which a cluster counts as visited on each day that it has data."""
    days = sorted({day for each in fruitlets for day in each.sightings})
    visited = {
        day: frozenset(each.tag_id for each in fruitlets if day in each.sightings) for day in days
    }
    return BlockRecord("Gala", source, tuple(days), visited, tuple(fruitlets))


def on_own_trees(block: BlockRecord) -> BlockRecord:
    """Put each cluster on a tree of its own, so that the trees add nothing to an interval."""
    return replace(block, tree_of={each.tag_id: str(each.tag_id) for each in block.fruitlets})


def counted_as_listed(block: BlockRecord) -> BlockRecord:
    """Count every cluster as it is listed, so that a camera's misses add nothing to an interval."""
    listed = Counter(
        (each.tag_id, day) for each in block.fruitlets for day, s in each.seen_on if s.is_present
    )
    return replace(block, counts={scan: ClusterCount(count) for scan, count in listed.items()})


def fast_ones(count: int = 20, rate: float = 1.0, days: int = 4) -> list[FruitletRecord]:
    """Build fruitlets of cluster 1 that start at 8 mm and grow at the same rate."""
    return [made_fruitlet(1, f"fast {i}", {0: 8.0, days: 8.0 + rate * days}) for i in range(count)]
