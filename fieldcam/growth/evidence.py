"""Summarizing a forecast into the evidence that the recommendation rule works on."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from statistics import median

from fieldcam.growth.by_sizes.forecast import SizeForecast
from fieldcam.growth.crop import CropPlan, compute_crop_forecast, compute_untagged_crop
from fieldcam.growth.forecast import Forecast, FruitletForecast, FruitletState, count_states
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
from fieldcam.growth.reference import REFERENCE_COUNT
from fieldcam.growth.sensitivity import Assumption, compute_scenarios
from fieldcam.values import SizeSource, SprayRecord

MAX_NOT_SEEN = 0.1
"""Leaves hide about this fraction of fruitlets from a camera. Any more may well have fallen."""
MIN_UNTAGGED_CLUSTERS = 60
"""The smallest sample for which the untagged method's interval was checked (docs/growth.md)."""


def tagged_evidence(
    forecast: Forecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Summarize the forecast of a tagged block; `today` is None for a simulated season."""
    return Evidence(
        plan,
        None if plan is None else compute_crop_forecast(forecast, plan),
        forecast.judged_clusters,
        _tagged_obstacle(forecast),
        forecast.end.first,
        _thinning_window(forecast),
        tuple(sprays),
        today,
    )


def untagged_evidence(
    forecast: SizeForecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Summarize the forecast of an untagged block; `today` is None for a simulated season."""
    clusters = min(forecast.before.sized, forecast.after.sized)
    start_mm, rate = float(forecast.before.diameters_mm.mean()), forecast.fast_mm_per_day
    obstacle = (
        Obstacle(Cause.UNDECIDED_BY_SIZES)
        if forecast.undecided
        else check_cluster_count(clusters, MIN_UNTAGGED_CLUSTERS)
        or check_growth_data(forecast.days, start_mm, rate)
    )
    return Evidence(
        plan,
        None if plan is None else compute_untagged_crop(forecast, plan),
        clusters,
        obstacle,
        forecast.after.day,
        ThinningWindow.extrapolate(forecast.after.day, start_mm + rate * forecast.days, rate),
        tuple(sprays),
        today,
    )


def camera_alternatives(
    forecast: Forecast, fruitlets: Sequence[FruitletForecast], evidence: Evidence
) -> Iterator[Alternative]:
    """Yield the other plausible interpretations of what a camera could not see or match.

    Args:
        forecast: The forecast of the block.
        fruitlets: All fruitlets of the forecast, or those of one tree.
        evidence: The evidence for the same fruitlets.
    """
    counts = count_states(fruitlets)
    if (
        forecast.block.source is not SizeSource.CAMERA
        or evidence.crop is None
        or not counts.set_pct
    ):
        return
    for scenario in compute_scenarios(forecast, fruitlets):
        other = replace(evidence, crop=evidence.crop.scaled(scenario.set_pct / counts.set_pct))
        if scenario.assumption is Assumption.WITHOUT_UNCERTAIN_MATCHES:
            yield Alternative(Cause.UNCERTAIN_MATCHES, other)
        elif (
            scenario.assumption is Assumption.UNSEEN_FELL
            and scenario.fruitlets > MAX_NOT_SEEN * counts.initial
        ):
            yield Alternative(Cause.UNSEEN_FRUITLETS, other)


def _tagged_obstacle(forecast: Forecast) -> Obstacle | None:
    if forecast.set_pct is None:
        return Obstacle(Cause.NO_FORECAST)
    if too_few := check_cluster_count(forecast.judged_clusters, MIN_CLUSTERS):
        return too_few
    if forecast.reference.n < REFERENCE_COUNT:
        return Obstacle(Cause.TOO_FEW_FRUITLETS, forecast.reference.n, REFERENCE_COUNT)
    return check_growth_data(
        forecast.days, forecast.mean_start_mm, forecast.reference.rate_mm_per_day
    )


def _thinning_window(forecast: Forecast) -> ThinningWindow | None:
    persisting = (each for each in forecast.fruitlets if each.state is FruitletState.PERSIST)
    growth = [each.growth for each in persisting if each.growth is not None]
    if not growth:
        return None
    return ThinningWindow.extrapolate(
        forecast.end.first,
        median(each.end_mm for each in growth),
        median(each.rate_mm_per_day for each in growth),
    )
