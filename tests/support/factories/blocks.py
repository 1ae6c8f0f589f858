"""Simulated measurements of planned blocks, and their ground truth."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date, timedelta

import numpy as np

from export.simulator.plan import BlockPlan, FruitletPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.rates import NOISE, sample_reported_sds_mm
from fieldcam.growth.reference import Reference
from fieldcam.types import BlockRecord, Floats, FruitletRecord, Presence, Sighting, SizeSource

FIRST_DAY = date(2026, 5, 10)
NOT_SEEN_BY_CAMERA = 0.1
NOT_SEEN_PERSISTING, NOT_SEEN_ABSCISING, NOT_SEEN_FALLEN = 0.04, 0.1, 0.28
"""The rates in the study with one photo per cluster. A drop behind a leaf goes unconfirmed."""


@dataclass(frozen=True, slots=True)
class PlannedFruitlet:
    """A fruitlet that is present on the first day."""

    tag_id: int
    plan: FruitletPlan


@dataclass(frozen=True, slots=True)
class Measuring:
    """How a block is measured."""

    source: SizeSource
    days: tuple[int, ...]
    noisy: bool = True
    own_sds: bool = False
    """Whether each size has its true standard deviation; otherwise errors follow the fit."""
    misses_weak: bool = False
    """Whether a camera misses weak fruitlets more often than others, instead of at random."""


def day_date(day: int) -> date:
    return FIRST_DAY + timedelta(days=day)


def hanging(block: BlockPlan, day: int) -> list[PlannedFruitlet]:
    return [
        PlannedFruitlet(cluster.tag_id, fruitlet)
        for cluster in block.clusters
        for fruitlet in cluster.fruitlets
        if fruitlet.is_present(day)
    ]


def measured_block(block: BlockPlan, measuring: Measuring, seed: int) -> BlockRecord:
    """Simulate a crew's measurements of a planned block."""
    rng = np.random.default_rng([seed, 7])
    fruitlets = hanging(block, measuring.days[0])
    seen = np.stack([_seen(rng, fruitlets, measuring, day) for day in measuring.days])
    sds = np.stack([_sds(rng, len(fruitlets), measuring) for _ in measuring.days])
    sizes = np.stack(
        [
            _sizes(rng, fruitlets, measuring, day, of_day)
            for day, of_day in zip(measuring.days, sds, strict=True)
        ]
    )
    clusters = frozenset(cluster.tag_id for cluster in block.clusters)
    records = (
        FruitletRecord(
            each.tag_id,
            str(each.plan.id + 1),
            _sightings(each, measuring, seen[:, i], sizes[:, i], sds[:, i]),
        )
        for i, each in enumerate(fruitlets)
    )
    visits = tuple(day_date(day) for day in measuring.days)
    return BlockRecord(
        "planned",
        measuring.source,
        visits,
        dict.fromkeys(visits, clusters),
        tuple(record for record in records if record.sightings),
    )


def true_set_pct(block: BlockPlan, start: int, end: int) -> float:
    """Run the growth model on the noise-free sizes of every fruitlet."""
    fruitlets = hanging(block, start)
    rates = np.array(
        [(f.plan.diameter_mm(end) - f.plan.diameter_mm(start)) / (end - start) for f in fruitlets]
    )
    hangs = np.array([f.plan.is_present(end) for f in fruitlets])
    reference = np.sort(rates[hangs])[-20:].mean()
    return float(100.0 * (hangs & (rates > reference / 2)).mean())


def _seen(
    rng: np.random.Generator, fruitlets: Sequence[PlannedFruitlet], measuring: Measuring, day: int
) -> Floats:
    miss_rates = [_get_miss_rate(each.plan, measuring, day) for each in fruitlets]
    return np.asarray(rng.random(len(fruitlets)) >= miss_rates)


def _get_miss_rate(fruitlet: FruitletPlan, measuring: Measuring, day: int) -> float:
    if measuring.source is not SizeSource.CAMERA or not measuring.noisy:
        return 0.0
    if not measuring.misses_weak:
        return NOT_SEEN_BY_CAMERA
    if not fruitlet.is_present(day):
        return NOT_SEEN_FALLEN
    return NOT_SEEN_PERSISTING if fruitlet.persists else NOT_SEEN_ABSCISING


def _sds(rng: np.random.Generator, count: int, measuring: Measuring) -> Floats:
    """Return (N,) standard deviations, with NaN for sizes that have none."""
    if not measuring.own_sds:
        return np.full(count, np.nan)
    return sample_reported_sds_mm(rng, count)


def _sizes(
    rng: np.random.Generator,
    fruitlets: Sequence[PlannedFruitlet],
    measuring: Measuring,
    day: int,
    sds: Floats,
) -> Floats:
    true = np.array([each.plan.diameter_mm(day) for each in fruitlets])
    if not measuring.noisy:
        return true
    if measuring.own_sds:
        return np.asarray(rng.normal(true, sds))
    return true + NOISE[measuring.source].sample(rng, true)


def _sightings(
    fruitlet: PlannedFruitlet, measuring: Measuring, seen: Floats, sizes: Floats, sds: Floats
) -> dict[date, Sighting]:
    found: dict[date, Sighting] = {}
    for day, visible, size, sd in zip(measuring.days, seen, sizes, sds, strict=True):
        if visible and fruitlet.plan.is_present(day):
            sd_mm = None if np.isnan(sd) else float(sd)
            found[day_date(day)] = Sighting(Presence.SIZED, float(size), sd_mm=sd_mm)
        elif found:
            presence = Presence.FALLEN if visible else Presence.NOT_SEEN
            found[day_date(day)] = Sighting(presence)
    return found


def get_reference(forecast: Forecast) -> Reference:
    """Return a forecast's reference, which must be known."""
    assert forecast.reference is not None
    return forecast.reference
