"""The crop load from a camera's lists, with and without counts by eye, on simulated blocks.

`make measure-advice` prints the figures in docs/explanation/accuracy.md. Every row has the
same blocks of 70 clusters on two visits, whose sizes have a camera's errors. The bias and the RMS
error are against the forecast from the same block's exact sizes. An interval is judged against the
crop load of the whole orchard, and the target is anywhere from 50% below to 50% above that. Counts
are right, and no list is repaired. Seeds below `FIRST_SEED` are for development.

A second table has blocks with ambiguous scans, half of which are of stripped clusters.

The phone cases have the stereo camera's daylight errors, and not errors measured with a phone.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Collection
from dataclasses import astuple, dataclass, replace
from functools import partial

import numpy as np
from support.factories.blocks import Measuring, measured_block
from support.factories.list_errors import (
    DAYLIGHT,
    FLASH,
    ListErrors,
    add_list_errors,
    without_falls,
)
from support.factories.messy_blocks import BLOOM_CLUSTERS, compute_true_crop

from export.common import open_process_pool
from export.simulator.plan import BlockPlan, Variety
from fieldcam.growth.assumptions import Question
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.fates import FruitletState
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.types import BlockRecord, ClusterCount, Presence, Sighting, SizeSource
from fieldcam.types.fruitlets import CLUSTERS_TO_COUNT

FIRST_SEED = 9_700_000
CLUSTERS = 70
DAYS = 2, 6
HEAVY_CROP_RATIO = 1.2
"""A crop load of this many times the target needs a spray."""
HEAVY_DROP = 0.7
"""The fraction of the doomed fruitlets that has fallen by the later visit in a heavy drop."""
AMBIGUOUS_FRACTIONS = 0.05, 0.15
FAR_OVER_RATIO = 1.6


@dataclass(frozen=True, slots=True)
class Case:
    """A camera and its errors."""

    source: SizeSource
    errors: ListErrors
    is_heavy_drop: bool = False


_MISSES = ListErrors(unlisted=(0.15,) * 3, miss_called_fallen=0.25, fall_called_not_seen=0.33)
CASES = {
    "flash": Case(SizeSource.CAMERA, FLASH),
    "daylight": Case(SizeSource.CAMERA, DAYLIGHT),
    "phone": Case(SizeSource.PHONE, without_falls(DAYLIGHT)),
    "phone, heavy drop": Case(SizeSource.PHONE, without_falls(DAYLIGHT), True),
    "15% unlisted": Case(SizeSource.CAMERA, _MISSES),
    "phone, 15% unlisted, heavy drop": Case(SizeSource.PHONE, without_falls(_MISSES), True),
    "10% strays": Case(SizeSource.CAMERA, ListErrors(strays=0.1)),
}


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome for one block."""

    error: float
    """The relative error of the crop load."""
    is_safe: bool
    """Whether the 90% interval contains the true crop load, or the advice is withheld."""
    advice_change: int
    """1 if only this forecast gets advice, and -1 if only that from the exact sizes does."""
    is_wrong: bool
    """Whether it advises a spray below the target, or advises against one far above the target."""


def plan_block(rng: np.random.Generator, seed: int) -> tuple[BlockPlan, float]:
    """Return a block, and the true crop load of its orchard."""
    # Two days later, on the first visit, these fruitlets are 7 to 11 mm wide.
    variety = replace(Variety.draw(rng), mean_diameter_mm=rng.uniform(6.0, 10.0))
    return BlockPlan.plan(seed, CLUSTERS, variety), compute_true_crop(variety, CLUSTERS)


def run_trials(case: Case, seed: int) -> tuple[Trial, Trial]:
    """Simulate a block, and return the outcomes of its forecast without and with counts."""
    rng = np.random.default_rng([seed, 42])
    planned, truth = plan_block(rng, seed)
    plan = CropPlan(BLOOM_CLUSTERS, round(truth * rng.uniform(0.5, 1.5)))
    chosen = rng.permutation([each.tag_id for each in planned.clusters])[:CLUSTERS_TO_COUNT]

    exact = measured_block(planned, Measuring(SizeSource.CALIPERS, DAYS, noisy=False), seed)
    sized = measured_block(planned, Measuring(case.source, DAYS, True, True, ListErrors()), seed)
    if case.is_heavy_drop:
        fates = enumerate(compute_forecast(exact).fruitlets)
        doomed = [index for index, each in fates if each.state is FruitletState.ABSCISE]
        fallen = {index for index in doomed if rng.random() < HEAVY_DROP}
        exact, sized = drop_fruitlets(exact, fallen), drop_fruitlets(sized, fallen)
    listed = add_list_errors(sized, case.errors, seed)
    on_tree = count_present(exact)
    counts = {
        (tag, exact.visits[-1]): ClusterCount(on_tree[tag], is_chosen=True)
        for tag in chosen.tolist()
    }
    best = compute_growth_report(exact, plan=plan, sprays=[])
    without = compute_growth_report(listed, plan=plan, sprays=[])
    counted = compute_growth_report(replace(listed, counts=counts), plan=plan, sprays=[])
    return judge(without, best, truth), judge(counted, best, truth)


def run_ambiguous_trial(fraction: float, seed: int) -> tuple[bool, bool, bool, bool]:
    """Simulate a block in which a fraction of the later scans is ambiguous.

    Returns:
        Whether the advice waits for those scans, whether it is wrong, whether it would be wrong if
        they were left out, and whether there is advice if the crop is 60% over the target.
    """
    rng = np.random.default_rng([seed, 42])
    planned, truth = plan_block(rng, seed)
    truth *= 1 - fraction / 2  # The stripped clusters bear nothing.
    plan = CropPlan(BLOOM_CLUSTERS, round(truth * rng.uniform(0.5, 1.5)))
    tags = [cluster.tag_id for cluster in planned.clusters]
    ambiguous = rng.permutation(tags)[: round(fraction * CLUSTERS)].tolist()
    sized = measured_block(
        planned, Measuring(SizeSource.CAMERA, DAYS, True, True, ListErrors()), seed
    )
    block = make_last_scans_ambiguous(add_list_errors(sized, DAYLIGHT, seed), ambiguous)

    report = compute_growth_report(block, plan=plan, sprays=[])
    question = report.recommendation.question
    is_waiting = question is not None and question.chosen.question is Question.EMPTY_SCANS
    left_out = compute_growth_report(replace(block, empty_scans=frozenset()), plan=plan, sprays=[])
    low_target = CropPlan(BLOOM_CLUSTERS, truth / FAR_OVER_RATIO)
    far_over = compute_growth_report(block, plan=low_target, sprays=[])
    has_advice = far_over.recommendation.code is not RecommendationCode.NONE
    return is_waiting, is_wrong(report, truth), is_wrong(left_out, truth), has_advice


def make_last_scans_ambiguous(block: BlockRecord, tags: Collection[int]) -> BlockRecord:
    """Return a block in which some clusters have an ambiguous scan on the last visit."""
    first, last = block.visits
    fruitlets = []
    for fruitlet in block.fruitlets:
        if fruitlet.tag_id not in tags:
            fruitlets.append(fruitlet)
        elif first in fruitlet.sightings:
            fruitlets.append(replace(fruitlet, sightings={first: fruitlet.sightings[first]}))
    return replace(
        block,
        fruitlets=tuple(fruitlets),
        visited={**block.visited, last: block.visited[last].difference(tags)},
        empty_scans=frozenset((tag_id, last) for tag_id in tags),
    )


def drop_fruitlets(block: BlockRecord, indices: Collection[int]) -> BlockRecord:
    """Return a block in which some fruitlets have fallen by the last visit."""
    fall = {block.visits[-1]: Sighting(Presence.FALLEN)}
    fruitlets = (
        replace(each, sightings={**each.sightings, **fall}) if index in indices else each
        for index, each in enumerate(block.fruitlets)
    )
    return replace(block, fruitlets=tuple(fruitlets))


def count_present(block: BlockRecord) -> Counter[int]:
    """Count each cluster's fruitlets on the tree on the last visit."""
    last = ((each.tag_id, each.sightings.get(block.visits[-1])) for each in block.fruitlets)
    return Counter(tag for tag, seen in last if seen is not None and seen.is_present)


def judge(report: GrowthReport, best: GrowthReport, truth: float) -> Trial:
    """Compare a report with the `best` one, from exact sizes, and with the true crop load."""
    assert report.crop and report.crop.interval90_fruit and best.crop  # These blocks grow normally.
    low, high = report.crop.interval90_fruit
    is_given = report.recommendation.code is not RecommendationCode.NONE
    was_given = best.recommendation.code is not RecommendationCode.NONE
    is_safe = low <= truth <= high or not is_given
    error = report.crop.fruit / best.crop.published_fruit - 1  # Exact sizes need no correction.
    return Trial(error, is_safe, is_given - was_given, is_wrong(report, truth))


def is_wrong(report: GrowthReport, truth: float) -> bool:
    """Return whether a report's advice is wrong for the true crop load. See `Trial.is_wrong`."""
    assert report.crop and report.crop.plan.target_fruit
    target = report.crop.plan.target_fruit
    code = report.recommendation.code
    if code.is_thinning:
        return truth < target
    return code is not RecommendationCode.NONE and truth >= HEAVY_CROP_RATIO * target


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=60, help="of each kind")
    parser.add_argument("--seed", type=int, default=FIRST_SEED)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--processes", type=int, default=2)
    options = parser.parse_args()
    sys.stdout.write(
        "| Errors | Counts | Bias | RMS error | Covered or withheld | Advice, points | Wrong |\n"
        "| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n"
    )
    seeds = range(options.seed, options.seed + options.blocks)
    with open_process_pool(options.processes) as pool:
        for name in options.cases:
            both = zip(*pool.map(partial(run_trials, CASES[name]), seeds), strict=True)
            for counts, trials in zip((0, CLUSTERS_TO_COUNT), both, strict=True):
                errors, are_safe, changes, are_wrong = np.array(list(map(astuple, trials))).T
                rms = np.sqrt(np.mean(errors**2))
                sys.stdout.write(
                    f"| {name} | {counts} | {errors.mean():+.1%} | {rms:.1%}"
                    f" | {are_safe.mean():.0%} | {100 * changes.mean():+.0f}"
                    f" | {are_wrong.mean():.1%} |\n"
                )
            sys.stdout.flush()
        sys.stdout.write(
            "\n| Ambiguous | Waits | Wrong | Wrong if left out | Advice at 60% over the target |\n"
            "| --- | ---: | ---: | ---: | ---: |\n"
        )
        for fraction in AMBIGUOUS_FRACTIONS:
            shares = np.mean(list(pool.map(partial(run_ambiguous_trial, fraction), seeds)), axis=0)
            cells = " | ".join(f"{share:.1%}" for share in shares)
            sys.stdout.write(f"| {fraction:.0%} | {cells} |\n")


if __name__ == "__main__":
    main()
