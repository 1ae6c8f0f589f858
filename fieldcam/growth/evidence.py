"""Summarizing a forecast into the evidence that the recommendation rule works on."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from statistics import median

from fieldcam.growth.by_sizes.forecast import SizeForecast
from fieldcam.growth.crop import CropPlan, crop_by_sizes, crop_forecast
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState, counts_of
from fieldcam.growth.recommendation import (
    MIN_CLUSTERS,
    Alternative,
    Cause,
    Evidence,
    Obstacle,
    ThinningWindow,
    check_cluster_count,
    check_growth_data,
)
from fieldcam.growth.reference import FASTEST
from fieldcam.growth.sensitivity import Assumption, compute_scenarios
from fieldcam.values import SizeSource, SprayRecord

MAX_NOT_SEEN = 0.1
"""Leaves hide about this fraction of fruitlets from a camera. Any more may well have fallen."""
MIN_UNTAGGED_CLUSTERS = 60
"""The smallest sample for which the untagged method's interval was checked (docs/growth.md)."""


def tagged_evidence(
    found: Forecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Summarize the forecast of a tagged block; `today` is None for a simulated season."""
    return Evidence(
        plan,
        None if plan is None else crop_forecast(found, plan),
        found.judged_clusters,
        _tagged_obstacle(found),
        found.end.first,
        _thinning_window(found),
        tuple(sprays),
        today,
    )


def untagged_evidence(
    found: SizeForecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Summarize the forecast of an untagged block; `today` is None for a simulated season."""
    clusters = min(found.before.sized, found.after.sized)
    start_mm, rate = float(found.before.diameters_mm.mean()), found.fast_mm_per_day
    obstacle = (
        Obstacle(Cause.UNDECIDED_BY_SIZES)
        if found.undecided
        else check_cluster_count(clusters, MIN_UNTAGGED_CLUSTERS)
        or check_growth_data(found.days, start_mm, rate)
    )
    return Evidence(
        plan,
        None if plan is None else crop_by_sizes(found, plan),
        clusters,
        obstacle,
        found.after.day,
        ThinningWindow.extrapolate(found.after.day, start_mm + rate * found.days, rate),
        tuple(sprays),
        today,
    )


def camera_alternatives(
    found: Forecast, fruitlets: Sequence[FruitletForecast], evidence: Evidence
) -> Iterator[Alternative]:
    """Yield the other plausible interpretations of what a camera could not see or match.

    Args:
        forecast: The forecast of the block.
        fruitlets: All fruitlets of the forecast, or those of one tree.
        evidence: The evidence for the same fruitlets.
    """
    counts = counts_of(fruitlets)
    if found.block.source is not SizeSource.CAMERA or evidence.crop is None or not counts.set_pct:
        return
    for scenario in compute_scenarios(found, fruitlets):
        other = replace(evidence, crop=evidence.crop.scaled(scenario.set_pct / counts.set_pct))
        if scenario.assumption is Assumption.WITHOUT_UNCERTAIN_MATCHES:
            yield Alternative(Cause.UNCERTAIN_MATCHES, other)
        elif (
            scenario.assumption is Assumption.UNSEEN_FELL
            and scenario.fruitlets > MAX_NOT_SEEN * counts.initial
        ):
            yield Alternative(Cause.UNSEEN_FRUITLETS, other)


def _tagged_obstacle(found: Forecast) -> Obstacle | None:
    if found.set_pct is None:
        return Obstacle(Cause.NO_FORECAST)
    if too_few := check_cluster_count(found.judged_clusters, MIN_CLUSTERS):
        return too_few
    if found.reference.n < FASTEST:
        return Obstacle(Cause.TOO_FEW_FRUITLETS, found.reference.n, FASTEST)
    return check_growth_data(found.days, found.mean_start_mm, found.reference.rate_mm_per_day)


def _thinning_window(found: Forecast) -> ThinningWindow | None:
    persisting = (each for each in found.fruitlets if each.state is FruitletState.PERSIST)
    growth = [each.growth for each in persisting if each.growth is not None]
    if not growth:
        return None
    return ThinningWindow.extrapolate(
        found.end.first,
        median(each.end_mm for each in growth),
        median(each.rate_mm_per_day for each in growth),
    )
