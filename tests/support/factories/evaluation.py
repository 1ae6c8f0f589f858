"""Clusters with named fruitlets and their caliper sizes, for evaluation tests."""

from collections.abc import Mapping, Sequence
from datetime import date, timedelta

from export.evaluate.paper.clusters import (
    NamedCluster,
)
from fieldcam.tracking.tracks import ScanInput
from fieldcam.types import BlockRecord, DetectionRef, FruitletRecord, Presence, Sighting, SizeSource
from support.factories.clusters import FIRST_DAY, made_view, made_visit, ring

Sizes = Mapping[str, float | None]
"""Sizes by fruit name, with None for fallen fruit."""


def day(number: int) -> date:
    """Return the date of a day number, where day 0 is the first visit."""
    return FIRST_DAY + timedelta(days=number)


def caliper_fruit(tag_id: int, name: str, sizes: Mapping[int, float | None]) -> FruitletRecord:
    """Build a caliper record from sizes by day, with None once the fruit has fallen."""
    return FruitletRecord(
        tag_id,
        name,
        {
            day(k): Sighting(Presence.FALLEN) if mm is None else Sighting(Presence.SIZED, mm)
            for k, mm in sizes.items()
        },
    )


def caliper_block(fruitlets: Sequence[FruitletRecord], days: Sequence[int] = (0, 4)) -> BlockRecord:
    tags = frozenset(f.tag_id for f in fruitlets)
    visits = tuple(day(k) for k in days)
    every = dict.fromkeys(visits, tags)
    return BlockRecord("North", SizeSource.CALIPERS, visits, every, tuple(fruitlets))


def named_cluster(
    tag_id: int, visits: Mapping[int, Sequence[Sequence[float | None]]], names: str = "abcdef"
) -> NamedCluster:
    """Build a cluster from each day's sizes per capture; fruitlet k is named names[k].

    NaN removes a fruitlet from a capture, and None leaves it without a size.
    """
    called: dict[DetectionRef, str] = {}
    made: list[ScanInput] = []
    for number, images in visits.items():
        views = []
        for k, sizes in enumerate(images):
            result = f"{tag_id}/{number}/{k}"
            shown = [s for s in ring(sizes) if s.diameter_mm is None or s.diameter_mm > 0]
            views.append(made_view(result, shown))
            called |= {DetectionRef(result, s.id): names[s.id] for s in shown if names[s.id] != "?"}
        made.append(made_visit(number, *views))
    return NamedCluster(tag_id, tuple(made), called)
