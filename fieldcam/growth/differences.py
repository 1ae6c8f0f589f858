"""The difference in fruit set between a treatment and its control.

A thinner is applied to a plot, which is often one tree. Plots are therefore the experimental units,
and their trees and clusters are subsamples.
The intervals are those of R's `t.test` on the plots' sets: paired by replicate, or else Welch's.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from statistics import fmean, variance

from fieldcam.growth.bootstrap import Interval
from fieldcam.types.blocks import fold_replicate

TreeSets = Sequence[tuple[str, float]]
"""Each plot's replicate, which may be empty, and its fruit set in percent."""


@dataclass(frozen=True, slots=True)
class Difference:
    """A treatment's fruit set minus the control's, in percentage points."""

    set_pct: float
    interval90_pct: Interval | None
    """None unless both have at least two plots."""
    pairs: int = 0
    """The number of replicates that were paired, or 0 if the trees are unpaired."""


def average_plots(trees: Iterable[tuple[str, str, float]]) -> TreeSets:
    """Average the sets of each plot, given each tree's replicate, plot and set in percent.

    Without a plot, a replicate of a treatment is one, and without either, a tree is.
    """
    sets_pct: dict[tuple[str, str | int], list[float]] = {}
    for index, (replicate, plot, set_pct) in enumerate(trees):
        key = fold_replicate(replicate), plot if plot or replicate else index
        sets_pct.setdefault(key, []).append(set_pct)
    return [(replicate, fmean(values)) for (replicate, _), values in sets_pct.items()]


def compute_difference(treated: TreeSets, control: TreeSets) -> Difference:
    """Compare two nonempty groups of trees, in the replicates that both have if there are two."""
    ours, theirs = _average_replicates(treated), _average_replicates(control)
    differences = [ours[replicate] - theirs[replicate] for replicate in ours if replicate in theirs]
    if len(differences) > 1:
        mean = fmean(differences)
        return Difference(mean, _compute_interval(mean, [differences]), len(differences))
    samples = [[set_pct for _, set_pct in trees] for trees in (treated, control)]
    mean = fmean(samples[0]) - fmean(samples[1])
    has_spread = min(map(len, samples)) > 1
    return Difference(mean, _compute_interval(mean, samples) if has_spread else None)


def _average_replicates(trees: TreeSets) -> dict[str, float]:
    sets_pct: dict[str, list[float]] = {}
    for replicate, set_pct in trees:
        if replicate:
            sets_pct.setdefault(fold_replicate(replicate), []).append(set_pct)
    return {replicate: fmean(values) for replicate, values in sets_pct.items()}


def _compute_interval(estimate: float, samples: Sequence[Sequence[float]]) -> Interval:
    """Return the 90% t interval of one sample's mean, or of the difference of two means."""
    from scipy.special import stdtrit  # The app must not load SciPy at startup.

    terms = [(variance(sample) / len(sample), len(sample) - 1) for sample in samples]
    total = math.fsum(term for term, _ in terms)
    if not total:
        return estimate, estimate
    satterthwaite_df = total**2 / math.fsum(term**2 / df for term, df in terms)
    margin = float(stdtrit(satterthwaite_df, 0.95)) * math.sqrt(total)
    return estimate - margin, estimate + margin
