"""Interval coverage of untagged forecasts on simulated blocks, without rendering.

`make measure SCRIPT=size_coverage` prints the table in docs/explanation/method.md. Each block is a
separate variety, and its two walks sample different clusters. The interval must contain the mean
fraction, over such blocks, of the first walk's fruitlets that persist.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial

import numpy as np
from support.factories.blocks import NOT_SEEN_BY_CAMERA, day_date, hanging

from fieldcam.growth.rates import sample_reported_sds_mm
from fieldcam.growth.untagged import SampledCluster, SizeForecast, SizeSample, compute_size_forecast
from fieldcam.simulator.plan import BlockPlan, Variety
from fieldcam.types import Floats

FIRST_SEED = 8_001_000
OTHER_CLUSTERS = 1_000_000
"""The offset between the seeds of the two walks."""
LAST_START = 4
"""The first walk is on one of the days from 0 to this one."""


@dataclass(frozen=True, slots=True)
class Case:
    """One sampling plan."""

    clusters: int
    """Clusters per walk."""
    days: tuple[int, int]
    """The minimum and maximum number of days between the walks."""


CASES = (Case(120, (7, 10)), Case(200, (7, 10)), Case(60, (7, 10)))


@dataclass(frozen=True, slots=True)
class Trial:
    """The ground truth and the forecast for one block, in percent."""

    start: int
    """The day of the first walk."""
    persist_fraction: float
    """The variety's fraction of persisting fruitlets."""
    true_pct: float
    """The true fruit set over the clusters of both walks."""
    found: SizeForecast


def walked(block: BlockPlan, day: int, seed: int) -> SizeSample:
    """Simulate the measurements of an untagged walk in a planned block."""
    rng = np.random.default_rng([seed, 7, day])
    fruitlets = [each for each in hanging(block, day) if rng.random() >= NOT_SEEN_BY_CAMERA]
    errors = rng.normal(0.0, sample_reported_sds_mm(rng, len(fruitlets)))
    sizes: dict[int, list[float]] = {cluster.tag_id: [] for cluster in block.clusters}
    for each, error in zip(fruitlets, errors, strict=True):
        sizes[each.tag_id].append(each.plan.diameter_mm(day) + float(error))
    clusters = (SampledCluster((day, key), tuple(mm), len(mm)) for key, mm in sizes.items())
    return SizeSample(day_date(day), tuple(clusters))


def trial(case: Case, seed: int) -> Trial:
    rng = np.random.default_rng([seed, 1])
    variety, start = Variety.draw(rng), int(rng.integers(0, LAST_START, endpoint=True))
    days = start, start + int(rng.integers(*case.days, endpoint=True))
    blocks = [BlockPlan.plan(s, case.clusters, variety) for s in (seed, seed + OTHER_CLUSTERS)]
    found = compute_size_forecast(
        *(walked(b, day, seed) for b, day in zip(blocks, days, strict=True))
    )
    persist = [each.plan.persists for block in blocks for each in hanging(block, start)]
    return Trial(start, variety.persist_fraction, 100.0 * float(np.mean(persist)), found)


def expected_pct(trials: Sequence[Trial]) -> Floats:
    """Return the (N,) mean fruit set for each trial's variety and start day."""
    known = np.array([(each.persist_fraction, each.start) for each in trials])
    fraction, start = known.T
    terms = np.stack([np.ones(len(known)), fraction, fraction**2, start, start * fraction], axis=1)
    true = np.array([each.true_pct for each in trials])
    return np.asarray(terms @ np.linalg.lstsq(terms, true)[0])


def row(case: Case, trials: Sequence[Trial]) -> str:
    known = np.array([not each.found.undecided for each in trials])
    true = expected_pct(trials)[known]
    found = [each.found for each in trials if not each.found.undecided]
    low, high = np.array([each.interval90_pct for each in found]).T
    errors = np.array([each.set_pct for each in found]) - true
    return (
        f"| {case.clusters} | {case.days[0]} to {case.days[1]}"
        f" | {100 * ((low <= true) & (true <= high)).mean():.1f}% | {(high - low).mean():.1f}"
        f" | {errors.mean():+.2f} | {np.abs(errors).mean():.2f} | {100 * (~known).mean():.1f}% |"
    )


def rows(blocks: int, processes: int) -> Iterator[str]:
    yield "| clusters | days apart | truth held | width | bias | MAE | undecided |"
    yield "| ---: | --- | ---: | ---: | ---: | ---: | ---: |"
    seeds = range(FIRST_SEED, FIRST_SEED + blocks)
    with ProcessPoolExecutor(processes) as pool:
        for case in CASES:
            yield row(case, list(pool.map(partial(trial, case), seeds, chunksize=10)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=1000)
    parser.add_argument("--processes", type=int, default=2)
    arguments = parser.parse_args()
    for line in rows(arguments.blocks, arguments.processes):
        sys.stdout.write(f"{line}\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
