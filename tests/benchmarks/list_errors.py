"""How well the crop load's interval allows for a camera's misses and strays, on simulated blocks.

`make measure-misses` prints the table in docs/explanation/forecast-accuracy.md. Every row has
the same blocks of 70 clusters, half of them with two visits and half with three. The target is
anywhere from 50% below to 50% above the true crop load. Seeds below `FIRST_SEED` are for
development.
"""

import argparse
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import astuple, dataclass, replace
from functools import partial

import numpy as np
from support.factories.blocks import Measuring, measured_block
from support.factories.list_errors import DAYLIGHT, FLASH, ListErrors
from support.factories.messy_blocks import BLOOM_CLUSTERS, compute_true_crop

from export.simulator.plan import BlockPlan, Variety
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.types import SizeSource

FIRST_SEED = 9_400_000
CLUSTERS = 70
_MISSES = ListErrors(unlisted=(0.15, 0.15, 0.15), fall_called_not_seen=0.15)
_SMALL = (0.61, 0.2, 0.2)
"""The losses of a single photo in daylight."""
CASES = {
    "exact sizes": None,
    "flash": FLASH,
    "daylight": DAYLIGHT,
    "flash, twice": FLASH.multiply(2),
    "daylight, twice": DAYLIGHT.multiply(2),
    "daylight, four times": DAYLIGHT.multiply(4),
    "15% strays": ListErrors(strays=0.15, stray_called_not_seen=0.5),
    "15% unlisted, at random": _MISSES,
    "15% unlisted, always the same": replace(_MISSES, unlisted_again=1.0),
    "small ones unsized": ListErrors(unsized=_SMALL),
    "small ones unlisted, at random": replace(_MISSES, unlisted=_SMALL),
    "small ones unlisted, always the same": replace(_MISSES, unlisted=_SMALL, unlisted_again=1.0),
}


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome for one block."""

    rated_fraction: float
    is_given: bool
    is_covered: bool
    """Whether the 90% interval contains the true crop load."""
    is_safe: bool
    """Whether it does, or the advice is withheld."""
    half_width: float
    """Like `error`, this is relative to the true crop load."""
    error: float


def run_trial(errors: ListErrors | None, seed: int) -> Trial:
    """Simulate and forecast a block, whose lists and sizes are exact if there are no `errors`."""
    rng = np.random.default_rng([seed, 42])
    # Two days later, on the first visit, these fruitlets are 7 to 11 mm wide.
    variety = replace(Variety.draw(rng), mean_diameter_mm=rng.uniform(6.0, 10.0))
    days = (2, 6, 10) if seed % 2 else (2, 6)
    is_noisy = errors is not None
    measuring = Measuring(SizeSource.CAMERA, days, is_noisy, is_noisy, errors)
    block = measured_block(BlockPlan.plan(seed, CLUSTERS, variety), measuring, seed)
    truth = compute_true_crop(variety, CLUSTERS)
    plan = CropPlan(BLOOM_CLUSTERS, round(truth * rng.uniform(0.5, 1.5)))
    report = compute_growth_report(block, plan=plan)
    crop, lists = report.crop, report.forecast.tally
    assert crop and crop.interval90_fruit and lists  # These blocks grow normally.
    low, high = crop.interval90_fruit
    is_given = report.recommendation.code is not RecommendationCode.NONE
    is_covered = low <= truth <= high
    return Trial(
        lists.rated_pct / 100,
        is_given,
        is_covered,
        is_safe=is_covered or not is_given,
        half_width=(high - low) / 2 / truth,
        error=crop.fruit / truth - 1,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=200, help="of each kind")
    parser.add_argument("--seed", type=int, default=FIRST_SEED)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--processes", type=int, default=2)
    options = parser.parse_args()
    sys.stdout.write(
        "| Errors | With a rate | Advice given | Coverage | Or withheld | Half-width | Bias |\n"
        "| --- | ---: | ---: | ---: | ---: | ---: | ---: |\n"
    )
    seeds = range(options.seed, options.seed + options.blocks)
    with ProcessPoolExecutor(options.processes) as pool:
        for name in options.cases:
            trials = pool.map(partial(run_trial, CASES[name]), seeds)
            *fractions, error = np.mean([astuple(each) for each in trials], axis=0)
            cells = " | ".join(f"{each:.0%}" for each in fractions)
            sys.stdout.write(f"| {name} | {cells} | {error:+.1%} |\n")
            sys.stdout.flush()


if __name__ == "__main__":
    main()
