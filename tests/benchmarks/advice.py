"""How often the spray advice is given and wrong on simulated blocks with field problems.

`make measure-advice` prints the figures in docs/explanation/accuracy.md.
The target is 30 to 50%
above or below the true crop load. Advice is wrong if it says to spray a crop that is below the
target, or not to spray one that is above it. Seeds below `FIRST_SEED` are for development.
"""

import argparse
import math
import sys
from collections.abc import Iterator
from dataclasses import astuple, dataclass
from functools import partial
from itertools import product
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory

import numpy as np
from support.factories.messy_blocks import BLOOM_CLUSTERS, Problem, simulate_block

from export.common import open_process_pool
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.types import SizeSource

FIRST_SEED = 9_100_000


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome for one block."""

    is_given: bool
    is_wrong: bool
    is_question: bool
    is_unknown: bool
    """Whether there is no crop load, in which case the following fields are NaN."""
    is_covered: float = math.nan
    """Whether the 90% interval contains the true crop load."""
    trees_covered: float = math.nan
    """The fraction of single trees whose interval does."""
    error: float = math.nan
    """The relative error of the crop load."""


def run_trial(source: SizeSource, problem: Problem, clusters: int, seed: int) -> Trial:
    with TemporaryDirectory() as folder:
        block = simulate_block(problem, source, seed, Path(folder), clusters)
    rng, truth = np.random.default_rng([seed, 41]), block.true_fruit_per_tree
    target = round(truth * (1 + rng.choice([-1, 1]) * rng.uniform(0.3, 0.5)), 1)
    plan = CropPlan(BLOOM_CLUSTERS, target)
    report = compute_growth_report(block.observed, plan=plan, sprays=[])
    advice, crop = report.recommendation, report.crop
    is_question = advice.question is not None
    if crop is None:
        return Trial(False, False, is_question, True)
    plans = dict.fromkeys(block.observed.tree_of.values(), plan)
    trees = (tree.crop for tree in compute_tree_forecasts(report.forecast, plans))
    intervals = [each.interval90_fruit for each in (crop, *trees) if each is not None]
    is_covered, *of_trees = (low <= truth <= high for low, high in filter(None, intervals))
    is_given = advice.code is not RecommendationCode.NONE
    is_wrong = is_given and advice.code.is_thinning != (truth > target)
    error = crop.fruit / truth - 1
    return Trial(is_given, is_wrong, is_question, False, is_covered, mean(of_trees), error)


def format_table(options: argparse.Namespace) -> Iterator[str]:
    yield "| Sizes | Blocks | Advice given | Wrong | Asked | No crop | Coverage | Of trees | Bias |"
    yield "| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |"
    seeds, rows = range(options.seed, options.seed + 2 * options.blocks, 2), []
    with open_process_pool(options.processes) as pool:
        for source, problem in product(options.sizes, options.problems):
            trials = pool.map(partial(run_trial, source, problem, options.clusters), seeds)
            rows.append(np.nanmean([astuple(each) for each in trials], axis=0).tolist())
            yield _format_row(f"{source} | {problem}", rows[-1])
    yield _format_row("all | all", np.mean(rows, axis=0).tolist())


def _format_row(label: str, fractions: list[float]) -> str:
    *others, error = fractions
    return f"| {label} | {' | '.join(f'{each:.1%}' for each in others)} | {error:+.0%} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=200, help="of each kind")
    parser.add_argument("--clusters", type=int, default=70)
    parser.add_argument("--seed", type=int, default=FIRST_SEED)
    parser.add_argument("--sizes", type=SizeSource, nargs="+", default=list(SizeSource)[::-1])
    parser.add_argument("--problems", type=Problem, nargs="+", default=list(Problem))
    parser.add_argument("--processes", type=int, default=2)
    for row in format_table(parser.parse_args()):
        sys.stdout.write(f"{row}\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
