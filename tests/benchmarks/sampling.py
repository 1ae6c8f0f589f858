"""The interval and the advice on simulated blocks whose trees differ, or whose camera misses fruit.

`make measure-advice` prints the table in docs/explanation/accuracy.md, and fails if a
figure misses its limit. Seeds below `FIRST_SEED` are for development.
"""

import argparse
import math
import sys
from dataclasses import astuple, dataclass, replace
from functools import partial

import numpy as np
from support.factories.tree_blocks import (
    BLOOM_CLUSTERS,
    FRUIT_PER_TREE,
    SET_PCT,
    Design,
    sample_block,
)

from benchmarks.list_errors import is_wrong
from export.common import open_process_pool
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import compute_growth_report
from fieldcam.types import SizeSource

FIRST_SEED = 9_920_000
MIN_COVERED, MIN_THINNED = 0.85, 0.85
HEAVY_RATIO = 1.5


@dataclass(frozen=True, slots=True)
class Condition:
    """A kind of block, and what is asked of it besides coverage."""

    design: Design
    max_width_pct: float = math.inf
    max_wrong: float = math.inf
    is_heavy: bool = False
    """Whether the crop is always 50% above the target. Otherwise the target varies around it."""


_CAMERA = Design(source=SizeSource.CAMERA)
CONDITIONS = {
    "equal trees": Condition(Design(tree_sd_pct=0), max_width_pct=13),
    "trees differ by 6": Condition(Design()),
    "trees differ by 10": Condition(Design(tree_sd_pct=10), max_width_pct=21),
    "2 trees of 35": Condition(Design(2, 35)),
    "3 trees of 25": Condition(Design(3, 25)),
    "10 trees of 7": Condition(Design(10, 7)),
    "no tree column": Condition(Design(has_tree_column=False)),
    **{
        f"{unlisted:.0%} unlisted, {counted} counted": Condition(
            replace(_CAMERA, unlisted=unlisted, counted=counted), max_wrong=0.02
        )
        for unlisted in (0, 0.15, 0.3)
        for counted in (0, 15)
    },
    "heavy, calipers": Condition(Design(), is_heavy=True),
    "heavy, uncounted camera": Condition(_CAMERA, is_heavy=True),
}


@dataclass(frozen=True, slots=True)
class Trial:
    """The outcome for one block, or the mean outcome for many."""

    covered: float
    """Whether the 90% interval contains the block's true set."""
    width_pct: float
    advised: float
    thinned: float
    wrong: float

    def meets(self, condition: Condition) -> bool:
        """Return whether these mean outcomes are within a condition's limits."""
        is_honest = self.covered >= MIN_COVERED and self.wrong <= condition.max_wrong
        is_useful = self.thinned >= MIN_THINNED or not condition.is_heavy
        return is_honest and is_useful and self.width_pct <= condition.max_width_pct


def run_trial(condition: Condition, seed: int) -> Trial:
    """Simulate a block, and judge its forecast."""
    ratio = np.random.default_rng([seed, 44]).uniform(0.5, 1.5)
    target = FRUIT_PER_TREE * (1 / HEAVY_RATIO if condition.is_heavy else ratio)
    block = sample_block(condition.design, seed)
    report = compute_growth_report(block, plan=CropPlan(BLOOM_CLUSTERS, target), sprays=[])
    assert report.forecast.interval90_pct is not None
    low, high = report.forecast.interval90_pct
    code = report.recommendation.code
    return Trial(
        covered=low <= SET_PCT <= high,
        width_pct=high - low,
        advised=code is not RecommendationCode.NONE,
        thinned=code is RecommendationCode.THIN_AGAIN,
        wrong=is_wrong(report, FRUIT_PER_TREE),
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--blocks", type=int, default=1000, help="of each kind")
    parser.add_argument("--seed", type=int, default=FIRST_SEED)
    parser.add_argument("--conditions", nargs="+", choices=CONDITIONS, default=list(CONDITIONS))
    parser.add_argument("--processes", type=int, default=2)
    options = parser.parse_args()
    sys.stdout.write(
        "| Blocks | Covered | Width, points | Advice given | THIN AGAIN | Wrong |\n"
        "| --- | ---: | ---: | ---: | ---: | ---: |\n"
    )
    seeds = range(options.seed, options.seed + options.blocks)
    missed = []
    with open_process_pool(options.processes) as pool:
        for name in options.conditions:
            trials = pool.map(partial(run_trial, CONDITIONS[name]), seeds)
            mean = Trial(*np.mean(list(map(astuple, trials)), axis=0).tolist())
            sys.stdout.write(
                f"| {name} | {mean.covered:.1%} | {mean.width_pct:.1f} | {mean.advised:.0%}"
                f" | {mean.thinned:.1%} | {mean.wrong:.1%} |\n"
            )
            sys.stdout.flush()
            if not mean.meets(CONDITIONS[name]):
                missed.append(name)
    if missed:
        sys.exit(f"These blocks miss a limit: {'; '.join(missed)}.")


if __name__ == "__main__":
    main()
