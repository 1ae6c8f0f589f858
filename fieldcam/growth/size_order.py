"""A block as it looks to somebody who cannot tell fruitlets apart but by their sizes.

The growers' way where fruit has no numbers: in each cluster the largest of one visit is
taken for the largest of the next, and so on. The forecast from it stands beside the real one.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import date

from fieldcam.values import BlockRecord, FruitletRecord, Presence, Sighting

_PRESENCE_ORDER = (Presence.SIZED, Presence.SEEN, Presence.NOT_SEEN, Presence.FALLEN)
"""The sort order within a cluster: sized fruitlets first and fallen ones last."""


def rank_by_size(block: BlockRecord) -> BlockRecord:
    """Rename each cluster's fruitlets by their size rank on each day, 1 being the largest.

    Growers who do not number their fruitlets match them this way. The resulting forecast is shown
    for comparison.
    """
    clusters: dict[int, list[FruitletRecord]] = {}
    for each in block.fruitlets:
        clusters.setdefault(each.tag_id, []).append(each)
    ranked = (
        FruitletRecord(tag, str(rank), sightings)
        for tag, fruitlets in clusters.items()
        for rank, sightings in enumerate(_rank_sightings(block.visits, fruitlets), start=1)
    )
    return replace(block, fruitlets=tuple(ranked))


def _rank_sightings(
    days: Sequence[date], fruitlets: Sequence[FruitletRecord]
) -> list[dict[date, Sighting]]:
    ranks: list[dict[date, Sighting]] = [{} for _ in fruitlets]
    for day in days:
        known = [each.sightings[day] for each in fruitlets if day in each.sightings]
        for rank, sighting in zip(ranks, sorted(known, key=_rank_key), strict=False):
            # The confidence of the geometric match does not apply to this one.
            rank[day] = replace(sighting, confidence=1.0)
    return ranks


def _rank_key(sighting: Sighting) -> tuple[int, float]:
    return _PRESENCE_ORDER.index(sighting.presence), -(sighting.diameter_mm or 0.0)
