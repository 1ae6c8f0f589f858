"""Simulated measurements of planned blocks, and their ground truth."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date, timedelta

import numpy as np

from export.simulator.plan import BlockPlan, FruitletPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.rates import NOISE
from fieldcam.growth.reference import Reference
from fieldcam.types import (
    BlockRecord,
    BoolMask,
    Floats,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
)
from support.factories.list_errors import ListErrors, add_list_errors

USUAL_SD_MM, SD_SPREAD, WORST_SD_MM = 0.14, 0.5, 0.5
"""The log-normal distribution of the standard deviations that the camera reports, and their cap."""
FIRST_DAY = date(2026, 5, 10)
NOT_SEEN_BY_CAMERA = 0.1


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
    errors: ListErrors | None = None
    """A camera's misses and strays. By default, a noisy camera misses a tenth at random."""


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
    misses_at_random = measuring.source is SizeSource.CAMERA and measuring.errors is None
    miss_rate = NOT_SEEN_BY_CAMERA if misses_at_random and measuring.noisy else 0.0
    seen = np.stack([rng.random(len(fruitlets)) >= miss_rate for _ in measuring.days])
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
    record = BlockRecord(
        "planned",
        measuring.source,
        visits,
        dict.fromkeys(visits, clusters),
        tuple(record for record in records if record.sightings),
    )
    return record if measuring.errors is None else add_list_errors(record, measuring.errors, seed)


def true_set_pct(block: BlockPlan, start: int, end: int) -> float:
    """Run the growth model on the noise-free sizes of every fruitlet."""
    fruitlets = hanging(block, start)
    rates = np.array(
        [(f.plan.diameter_mm(end) - f.plan.diameter_mm(start)) / (end - start) for f in fruitlets]
    )
    hangs = np.array([f.plan.is_present(end) for f in fruitlets])
    reference = np.sort(rates[hangs])[-20:].mean()
    return float(100.0 * (hangs & (rates > reference / 2)).mean())


def sample_reported_sds_mm(rng: np.random.Generator, count: int) -> Floats:
    """Draw (count,) random standard deviations like those the camera reports for sizes."""
    drawn = USUAL_SD_MM * np.exp(SD_SPREAD * rng.normal(size=count))
    return np.asarray(np.minimum(drawn, WORST_SD_MM))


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
    fruitlet: PlannedFruitlet, measuring: Measuring, seen: BoolMask, sizes: Floats, sds: Floats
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
