"""The spray advice and the crop load's error on simulated blocks with field problems.

`make measure-advice` prints the figures in docs/explanation/accuracy.md, and fails if a figure
misses its limit. Each block is judged against six targets, of which most are close to its true crop
load, where the advice is hardest. Seeds below `FIRST_SEED` are for development.
"""

import argparse
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import product
from pathlib import Path
from statistics import mean, median
from tempfile import TemporaryDirectory

from support.factories.messy_blocks import BLOOM_CLUSTERS, Problem, simulate_block

from export.common import open_process_pool
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.recommendation import CropEvidence, RecommendationCode, recommend
from fieldcam.growth.report import forecast_with_odd_clusters, summarize_evidence
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.types import SizeSource

FIRST_SEED = 9_400_000
RATIOS = 0.7, 0.9, 1.0, 1.1, 1.25, 1.5
"""The true crop load over the target."""
THINNING = RecommendationCode.THIN_AGAIN, RecommendationCode.HAND_THIN
NO_SPRAY = RecommendationCode.ON_TARGET, RecommendationCode.DO_NOT_THIN
MAX_HEAVY_UNSPRAYED, MAX_LIGHT_SPRAYED = 0.08, 0.02
MIN_ON_TARGET, MIN_HEAVY_THINNED = 0.75, 0.7
MAX_MEDIAN_ERRORS = {Problem.CLEAN: 0.04, Problem.COLD: 0.08}
LIMITED_KINDS = {
    (SizeSource.CALIPERS, Problem.CLEAN),
    (SizeSource.CALIPERS, Problem.COLD),
    (SizeSource.CALIPERS, Problem.UNNUMBERED),
    (SizeSource.CAMERA, Problem.CLEAN),
}
MIN_BLOCKS_FOR_LIMITS = 500
"""In fewer blocks, a figure that is near its limit misses it by chance."""


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome for one block. Without a crop load, it has only the codes."""

    codes: Mapping[float, RecommendationCode]
    """The advice, by the true crop load over the target."""
    is_covered: bool | None = None
    """Whether the 90% interval contains the true crop load."""
    trees_covered: float | None = None
    """The fraction of single trees whose interval does."""
    error: float | None = None
    """The relative error of the crop load that is shown."""
    published_error: float | None = None


def run_trial(source: SizeSource, problem: Problem, clusters: int, seed: int) -> Trial:
    """Simulate a block, and judge its crop load and its advice for each target."""
    with TemporaryDirectory() as folder:
        try:
            block = simulate_block(problem, source, seed, Path(folder), clusters)
        except InputError:  # By chance, two unnumbered fruitlets can look like a repeated row.
            return Trial(dict.fromkeys(RATIOS, RecommendationCode.NONE))
    truth = block.true_fruit_per_tree
    plan = CropPlan(BLOOM_CLUSTERS, truth)
    # The target changes no forecast, so all targets share them.
    estimate = cache(partial(forecast_with_odd_clusters, block.stated, (None, None), plan))
    codes = {ratio: _advise(estimate, CropPlan(BLOOM_CLUSTERS, truth / ratio)) for ratio in RATIOS}
    forecast = estimate(NO_ASSUMPTIONS)
    if (crop := forecast.crop) is None:
        return Trial(codes)
    plans = dict.fromkeys(block.stated.record.tree_of.values(), plan)
    trees = (tree.crop for tree in compute_tree_forecasts(forecast, plans))
    intervals = [each.interval90_fruit for each in (crop, *trees) if each is not None]
    is_covered, *of_trees = (low <= truth <= high for low, high in filter(None, intervals))
    errors = crop.fruit / truth - 1, crop.published_fruit / truth - 1
    return Trial(codes, is_covered, mean(of_trees), *errors)


def _advise(estimate: Callable[[Assumptions], Forecast], plan: CropPlan) -> RecommendationCode:
    """Return the advice for an unsprayed block whose forecasts were made with another target."""

    def retarget(crop: CropForecast | None) -> CropForecast | None:
        return crop and replace(crop, plan=plan)

    def collect_evidence(answers: Assumptions) -> CropEvidence:
        evidence = summarize_evidence(estimate(answers), None)
        crop, listed_crop = retarget(evidence.crop), retarget(evidence.listed_crop)
        return replace(evidence, plan=plan, crop=crop, listed_crop=listed_crop, sprays=())

    return recommend(collect_evidence, NO_ASSUMPTIONS, retarget(estimate(NO_ASSUMPTIONS).crop)).code


def compute_frequency(
    trials: Sequence[Trial], ratio: float, codes: Collection[RecommendationCode]
) -> float:
    """Return the fraction of the blocks that get any of some codes at one of the `RATIOS`."""
    return mean(trial.codes[ratio] in codes for trial in trials)


def find_misses(source: SizeSource, problem: Problem, trials: Sequence[Trial]) -> Iterator[str]:
    """Yield the limits that one of the `LIMITED_KINDS` misses."""
    if compute_frequency(trials, 1.25, NO_SPRAY) > MAX_HEAVY_UNSPRAYED:
        yield "no spray for heavy crops"
    if compute_frequency(trials, 0.9, THINNING) > MAX_LIGHT_SPRAYED:
        yield "a spray for light crops"
    if source.is_camera:
        return
    if compute_frequency(trials, 1.5, THINNING) < MIN_HEAVY_THINNED:
        yield "too little advice for heavy crops"
    if problem is Problem.UNNUMBERED:  # Size order alone may hide a crop that is 25% heavier.
        return
    if compute_frequency(trials, 1.0, [RecommendationCode.ON_TARGET]) < MIN_ON_TARGET:
        yield "too little advice for crops on target"
    errors = [trial.error for trial in trials if trial.error is not None]
    if abs(median(errors)) > MAX_MEDIAN_ERRORS[problem]:
        yield "a biased crop load"


def format_results(trials: Sequence[Trial]) -> Iterator[str]:
    """Yield a table of the codes by true crop load, and then the errors of the crop load."""
    yield f"| True crop / target | {' | '.join(map(str, RATIOS))} |"
    yield f"| --- |{' ---: |' * len(RATIOS)}"
    for code in RecommendationCode:
        cells = (f"{compute_frequency(trials, ratio, [code]):.1%}" for ratio in RATIOS)
        yield f"| {code} | {' | '.join(cells)} |"
    known = [trial for trial in trials if trial.error is not None]
    yield f"\nNo crop load: {1 - len(known) / len(trials):.1%}."
    if known:
        yield (
            f"Median error: {median(trial.error for trial in known):+.1%}, and"
            f" {median(trial.published_error for trial in known):+.1%} by the published model."
        )
        yield (
            f"Coverage: {mean(trial.is_covered for trial in known):.1%}, and"
            f" {mean(trial.trees_covered for trial in known):.1%} for single trees."
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=MIN_BLOCKS_FOR_LIMITS, help="of each kind")
    parser.add_argument("--clusters", type=int, default=70)
    parser.add_argument("--seed", type=int, default=FIRST_SEED)
    sources = [SizeSource.CALIPERS, SizeSource.CAMERA]
    parser.add_argument("--sizes", type=SizeSource, nargs="+", default=sources)
    parser.add_argument("--problems", type=Problem, nargs="+", default=list(Problem))
    parser.add_argument("--processes", type=int, default=2)
    options = parser.parse_args()
    seeds = range(options.seed, options.seed + 2 * options.blocks, 2)
    missed = []
    with open_process_pool(options.processes) as pool:
        for source, problem in product(options.sizes, options.problems):
            trials = list(pool.map(partial(run_trial, source, problem, options.clusters), seeds))
            name = f"{source}, {problem}"
            sys.stdout.write("\n".join([f"\n## {name}\n", *format_results(trials), ""]))
            sys.stdout.flush()
            if (source, problem) in LIMITED_KINDS and len(trials) >= MIN_BLOCKS_FOR_LIMITS:
                missed += [f"{name}: {miss}" for miss in find_misses(source, problem, trials)]
    if missed:
        sys.exit(f"These blocks miss a limit: {'; '.join(missed)}.")


if __name__ == "__main__":
    main()
