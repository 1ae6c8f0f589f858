"""Coverage of the forecast's confidence intervals on simulated blocks.

`make coverage` prints the table in docs/explanation/forecast-accuracy.md. For each block, the
interval for the tagged clusters must contain the fruit set computed from their noise-free sizes.
The interval for all trees must contain the mean for blocks of the same variety. That mean is a
parabola fitted to the noise-free sets of all blocks against the fraction of persisting fruitlets,
which is the only way in which varieties differ for the model.

`--trees` prints how often the intervals of single trees contain the mean set of their block's
clusters. `--advice` prints how often the spray recommendation is wrong.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from itertools import product

import numpy as np
from support.factories.blocks import Measuring, day_date, measured_block, true_set_pct

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.recommendation import (
    MAX_HALF_WIDTH,
    RecommendationCode,
    iter_alternatives,
    recommend,
    tagged_evidence,
)
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.simulator.plan import BlockPlan, Variety
from fieldcam.types import Floats, SizeSource

FIRST_SEED = 9_000_000
SHAPES = ((70, 0, 4), (70, 4, 8), (70, 2, 6), (35, 0, 4), (35, 4, 8), (105, 0, 4), (105, 2, 6))
"""The number of clusters, the start day and the end day."""
BETWEEN = (2,)
"""Intermediate visit days for the first of SHAPES, which a camera forecast also uses."""

PER_TREE = (3, 5, 7)
"""Tagged clusters per tree."""
ADVICE_METHODS = (
    Measuring(SizeSource.CAMERA, (0, 4, 8)),
    Measuring(SizeSource.CAMERA, (0, 4, 8), misses_weak=True),
    Measuring(SizeSource.CALIPERS, (0, 4, 8)),
)


@dataclass(frozen=True, slots=True)
class Case:
    """One combination of block and measurement method."""

    source: SizeSource
    clusters: int
    start: int
    end: int
    between: tuple[int, ...] = ()
    """The days of intermediate visits."""
    own_sds: bool = False
    """Whether each size has its own standard deviation."""
    misses_weak: bool = False
    """Whether the camera misses weak fruitlets more often than others."""

    @property
    def measuring(self) -> Measuring:
        days = self.start, *self.between, self.end
        return Measuring(self.source, days, own_sds=self.own_sds, misses_weak=self.misses_weak)


@dataclass(frozen=True, slots=True)
class Trial:
    """The ground truth and the forecast for one block."""

    persist_share: float
    """The variety's fraction of persisting fruitlets."""
    true_pct: float
    set_pct: float
    tagged_pct: tuple[float, float]
    trees_pct: tuple[float, float]


@dataclass(frozen=True, slots=True)
class Coverage:
    """A summary of all trials of a case, in percent or percentage points."""

    tagged_pct: float
    trees_pct: float
    tagged_width: float
    trees_width: float
    bias: float
    mean_error: float
    """The mean absolute error."""


def trial(case: Case, seed: int) -> Trial:
    variety = Variety.draw(np.random.default_rng([seed, 1]))
    block = BlockPlan.plan(seed, case.clusters, variety)
    found = compute_forecast(
        measured_block(block, case.measuring, seed), day_date(case.start), day_date(case.end)
    )
    of_tagged, of_trees = found.measurement_interval90_pct, found.interval90_pct
    assert found.set_pct is not None and of_tagged is not None and of_trees is not None
    return Trial(
        variety.persist_fraction,
        true_set_pct(block, case.start, case.end),
        found.set_pct,
        of_tagged,
        of_trees,
    )


def coverage(trials: Sequence[Trial]) -> Coverage:
    true = np.array([each.true_pct for each in trials])
    errors = np.array([each.set_pct for each in trials]) - true
    tagged = np.array([each.tagged_pct for each in trials])
    trees = np.array([each.trees_pct for each in trials])
    shares = np.array([each.persist_share for each in trials])
    expected = np.polyval(np.polyfit(shares, true, 2), shares)
    return Coverage(
        _held(tagged, true),
        _held(trees, expected),
        float(np.ptp(tagged, axis=1).mean()),
        float(np.ptp(trees, axis=1).mean()),
        float(errors.mean()),
        float(np.abs(errors).mean()),
    )


def _held(intervals: Floats, truth: Floats) -> float:
    # Fruit set is a ratio of counts, so its last digit depends on the order of operations.
    low, high = intervals[:, 0] - 1e-9, intervals[:, 1] + 1e-9
    return float(100.0 * ((low <= truth) & (truth <= high)).mean())


def rows(blocks: int, processes: int) -> Iterator[str]:
    yield "| measured with | clusters | days | tagged | width | all trees | width | bias | MAE |"
    yield "| --- | ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
    seeds = range(FIRST_SEED, FIRST_SEED + blocks)
    with ProcessPoolExecutor(processes) as pool:
        for case in _cases():
            found = coverage(list(pool.map(partial(trial, case), seeds, chunksize=10)))
            yield _row(case, found)


def tree_rows(blocks: int, processes: int) -> Iterator[str]:
    yield "| tagged clusters of a tree | trees | 90 % interval |"
    yield "| ---: | ---: | ---: |"
    seeds = range(FIRST_SEED, FIRST_SEED + blocks)
    with ProcessPoolExecutor(processes) as pool:
        for per_tree in PER_TREE:
            found = np.concatenate(list(pool.map(partial(_trees_held, per_tree), seeds)))
            yield f"| {per_tree} | {len(found)} | {100.0 * found.mean():.1f}% |"


def _trees_held(per_tree: int, seed: int) -> Floats:
    """Return (T,) whether the interval of each tree of a block contains the truth."""
    block = BlockPlan.plan(seed, 15 * per_tree, Variety.draw(np.random.default_rng([seed, 1])))
    kept = [sum(each.persists for each in cluster.fruitlets) for cluster in block.clusters]
    record = measured_block(block, Measuring(SizeSource.CAMERA, (0, 4, 8)), seed)
    tags = sorted({each.tag_id for each in record.fruitlets})
    tree_of = {tag_id: str(place // per_tree) for place, tag_id in enumerate(tags)}
    found = compute_forecast(replace(record, tree_of=tree_of), day_date(4), day_date(8))
    trees = compute_tree_forecasts(found, dict.fromkeys(tree_of.values(), CropPlan(1.0)), {})
    intervals = [tree.crop.interval90_fruit for tree in trees if tree.crop is not None]
    truth = float(np.mean(kept))
    return np.array([low <= truth <= high for low, high in filter(None, intervals)], np.float64)


def advice_rows(blocks: int, processes: int) -> Iterator[str]:
    """Compare the recommendation with the 0.1.0 rule, which looked at the interval alone."""
    yield "| measured with | clusters | advice given | wrong | wrong by the interval alone |"
    yield "| --- | ---: | ---: | ---: | ---: |"
    seeds = range(FIRST_SEED, FIRST_SEED + blocks)
    with ProcessPoolExecutor(processes) as pool:
        for measuring, clusters in product(ADVICE_METHODS, (6, 15, 30, 70)):
            trials = pool.map(partial(_advice_trial, measuring, clusters), seeds, chunksize=10)
            given, wrong, naive = 100.0 * np.mean(list(trials), axis=0)
            method = _format_method(measuring)
            yield f"| {method} | {clusters} | {given:.0f}% | {wrong:.1f}% | {naive:.1f}% |"


def _advice_trial(measuring: Measuring, clusters: int, seed: int) -> tuple[bool, bool, bool]:
    """Return whether advice was given, whether it was wrong, and whether the old rule's was."""
    rng = np.random.default_rng([seed, 1])
    variety = Variety.draw(rng)
    orchard = BlockPlan.plan(seed + 1, 500, variety).clusters
    truth = float(np.mean([sum(each.persists for each in one.fruitlets) for one in orchard]))
    target = truth * rng.uniform(0.6, 1.5)
    record = measured_block(BlockPlan.plan(seed, clusters, variety), measuring, seed)
    found = compute_forecast(record, day_date(4), day_date(8))
    evidence = tagged_evidence(found, CropPlan(1.0, target), (), None)
    code = recommend(evidence, [*iter_alternatives(found, found.fruitlets, evidence)]).code
    assert evidence.crop is not None and evidence.crop.interval90_fruit is not None
    low, high = evidence.crop.interval90_fruit
    thin, on_target, stop, none = RecommendationCode
    wrong = {
        thin: truth <= target,
        stop: truth >= target,
        on_target: abs(truth - target) > MAX_HALF_WIDTH * target,
        none: False,
    }
    naive = thin if low > target else stop if high < target else on_target
    return code is not none, wrong[code], wrong[naive]


def _cases() -> Iterator[Case]:
    for own_sds in (True, False):
        yield from (Case(SizeSource.CAMERA, *shape, own_sds=own_sds) for shape in SHAPES)
        yield Case(SizeSource.CAMERA, *SHAPES[0], BETWEEN, own_sds)
    yield from (Case(SizeSource.CAMERA, *shape, own_sds=True, misses_weak=True) for shape in SHAPES)
    yield from (Case(SizeSource.CALIPERS, *shape) for shape in SHAPES)


def _format_method(measuring: Measuring) -> str:
    errors = " ±" if measuring.own_sds else ""
    misses = ", missing weak fruitlets" if measuring.misses_weak else ""
    return f"{measuring.source}{errors}{misses}"


def _row(case: Case, found: Coverage) -> str:
    return (
        f"| {_format_method(case.measuring)} | {case.clusters}"
        f" | {' to '.join(map(str, case.measuring.days))}"
        f" | {found.tagged_pct:.1f}% | {found.tagged_width:.1f}"
        f" | {found.trees_pct:.1f}% | {found.trees_width:.1f}"
        f" | {found.bias:+.2f} | {found.mean_error:.2f} |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=1000)
    parser.add_argument("--processes", type=int, default=2)
    parser.add_argument("--trees", action="store_true", help="of single trees")
    parser.add_argument("--advice", action="store_true", help="of the spray recommendation")
    arguments = parser.parse_args()
    table = tree_rows if arguments.trees else advice_rows if arguments.advice else rows
    for row in table(arguments.blocks, arguments.processes):
        sys.stdout.write(f"{row}\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
