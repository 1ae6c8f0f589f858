"""How much too narrow a trial's limits of agreement are, because its pairs are chosen by size.

Pairing picks the closest sizes, and so hides part of the camera's error. It hides more if the
fruitlets of a cluster are alike, if some are missed, or if the table has no fruit numbers. A
parametric bootstrap measures that: the caliper sizes are taken as true, a camera with a known error
is simulated and paired like the real one, and its error is adjusted until the limits are the same.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from fieldcam.growth import bootstrap
from fieldcam.types import Presence
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.workflows.evaluation.agreement import MIN_PAIRS_FOR_LIMITS
from fieldcam.workflows.evaluation.forecasts import VisitPair, pair_rates
from fieldcam.workflows.evaluation.pairing import FruitletMatch, pair_sizes, to_arrays
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

SIMULATED_PAIRS = 600
"""This many pairs give the narrowing to about 3 points."""
ITERATIONS = 3


@dataclass(frozen=True, slots=True)
class Narrowing:
    """The fractions of the true limits that the reported ones lack."""

    sizes: float
    rates: float | None
    """None if there are too few rates for limits."""


def estimate_narrowing(
    scans: Sequence[TrialScan],
    sizes: Sequence[FruitletMatch],
    visits: VisitPair | None,
    is_numbered: bool,
) -> Narrowing | None:
    """Estimate the narrowing of a trial's limits, or return None if it has none.

    Args:
        scans: The scans of all clusters and days.
        sizes: Their paired sizes.
        visits: The interval of the rates, if there is one.
        is_numbered: As for `pair_sizes`.
    """
    if len(sizes) < MIN_PAIRS_FOR_LIMITS or not (reported_sd_mm := _compute_sd(sizes)):
        return None
    repeats = math.ceil(SIMULATED_PAIRS / len(sizes))
    true_sd_mm = reported_sd_mm
    for _ in range(ITERATIONS):
        rng = np.random.default_rng(bootstrap.SEED)
        trials = [list(_simulate_camera(scans, true_sd_mm, rng)) for _ in range(repeats)]
        paired = [pair_sizes(trial, is_numbered) for trial in trials]
        all_pairs = [match for matches in paired for match in matches]
        size_ratio = _compute_sd(all_pairs) / _compute_sd(list(_pair_truly(all_pairs)))
        true_sd_mm = reported_sd_mm / size_ratio

    rates = []
    true_rates = []
    if visits is not None:
        for trial, matches in zip(trials, paired, strict=True):
            rates += pair_rates(trial, matches, visits, is_numbered)
            true_rates += pair_rates(trial, list(_pair_truly(matches)), visits, is_numbered=True)
    if min(len(rates), len(true_rates)) < MIN_PAIRS_FOR_LIMITS * repeats:
        return Narrowing(max(1 - size_ratio, 0.0), None)
    rate_ratio = _compute_sd(rates) / _compute_sd(true_rates)
    return Narrowing(max(1 - size_ratio, 0.0), max(1 - rate_ratio, 0.0))


def _compute_sd(matches: Sequence[FruitletMatch]) -> float:
    return float(np.subtract(*to_arrays(matches)).std(ddof=1))


def _simulate_camera(
    scans: Sequence[TrialScan], sd_mm: float, rng: np.random.Generator
) -> Iterator[TrialScan]:
    """Yield the scans of a camera that misses as many fruitlets as the real one, but at random.

    A fruitlet's name is the number of its row.
    """
    numbers: dict[tuple[int, str], int] = {}
    for scan in scans:
        for name in scan.calipers:
            numbers.setdefault((scan.tag_id, name), len(numbers) + 1)
        calipers_mm = scan.calipers_mm
        rows = []
        for name in rng.permutation(list(calipers_mm))[: len(scan.camera_mm)].tolist():
            size_mm = rng.normal(calipers_mm[name], sd_mm)
            rows.append(ListedFruitlet(numbers[scan.tag_id, name], Presence.SIZED, size_mm))
        number_of = {name: numbers[scan.tag_id, name] for name in scan.calipers}
        yield replace(
            scan,
            camera=replace(scan.camera, fruitlets=tuple(rows)),
            calipers={str(number_of[name]): seen for name, seen in scan.calipers.items()},
        )


def _pair_truly(matches: Sequence[FruitletMatch]) -> Iterator[FruitletMatch]:
    """Yield a simulated camera's sizes, each with the fruitlet that it was drawn from."""
    for match in matches:
        name = str(match.row)
        yield replace(match, name=name, calipers=match.scan.calipers_mm[name])
