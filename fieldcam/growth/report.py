"""The growth report of a block: forecast, recommendation and warnings.

Stored captures and caliper tables are both turned into these reports. The text, JSON and HTML
output and the screens all format them.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from functools import cache
from itertools import chain
from statistics import fmean, median, median_low

from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.fates import FruitletState
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.odd_clusters import check_clusters, find_odd_clusters
from fieldcam.growth.rates import REFERENCE_COUNT
from fieldcam.growth.recommendation import (
    CropEvidence,
    Recommendation,
    RecommendationCode,
    ThinningWindow,
    check_growth,
    check_spray,
    decide,
    recommend,
)
from fieldcam.growth.sample_size import SampleSize
from fieldcam.growth.sources import Source, read_source
from fieldcam.growth.visits import MIN_CLUSTERS, group_visits
from fieldcam.growth.warnings import (
    ForecastWarning,
    WarningCode,
    check_dates,
    check_inputs,
    check_measurements,
    check_shrinkage,
)
from fieldcam.types import BlockRecord, SprayRecord
from fieldcam.types.fruitlets import CLUSTERS_TO_COUNT

MIN_JUDGED_CLUSTERS = 20
"""Of the baseline's `MIN_CLUSTERS` or more, at least this many must be measured on both visits."""
MIN_RATED_PCT = 40
"""If a camera gives fewer of the fruitlets a rate, the crop load is mostly a guess from sizes."""
MAX_TREND_VISITS = 9
"""More than a season has. Each costs a whole forecast, so a daily series is thinned out."""
Between = tuple[date | None, date | None]
"""A day of each of the two visits to compare, or None for the default."""


@dataclass(frozen=True, slots=True, eq=False)
class GrowthReport:
    """The complete growth analysis of a block."""

    recommendation: Recommendation
    problems: tuple[ForecastWarning, ...]
    """The warnings about the data, whether or not they prevent a recommendation."""
    forecast: Forecast
    trend: tuple[Forecast, ...]
    """A forecast for each visit that has one."""

    @property
    def crop(self) -> CropForecast | None:
        """The predicted crop load; None without a bloom count or without a predicted set."""
        return self.forecast.crop

    @property
    def warnings(self) -> list[ForecastWarning]:
        """All problems and the obstacles that the advice does not explain, most important first."""
        evidence = self.recommendation.evidence
        explained = self.recommendation.obstacle
        obstacles = [*evidence.obstacles, *check_spray(evidence)]
        stated = {warning.code for warning in self.problems}
        others = (other for other in obstacles if other != explained and other.code not in stated)
        found = [*self.problems, *others]
        return sorted(found, key=lambda warning: list(WarningCode).index(warning.code))

    @property
    def last_spray(self) -> SprayRecord | None:
        """The last spray on or before the later of the two visits."""
        sprays = self.recommendation.evidence.sprays or ()
        end = self.forecast.end.first
        past = (spray for spray in sprays if spray.sprayed_on <= end)
        return max(past, key=lambda spray: spray.sprayed_on, default=None)

    @property
    def days_since_spray(self) -> int | None:
        """Days from `last_spray` to the later of the two visits."""
        spray = self.last_spray
        return None if spray is None else (self.forecast.end.first - spray.sprayed_on).days


def compute_growth_report(
    source: BlockRecord | Source,
    between: Between = (None, None),
    plan: CropPlan | None = None,
    sprays: Sequence[SprayRecord] | None = None,
    today: date | None = None,
    assumptions: Assumptions = NO_ASSUMPTIONS,
    record_faults: Sequence[ForecastWarning] = (),
) -> GrowthReport:
    """Compute the growth report of a block.

    Args:
        source: The measurements.
        between: The two visits; see `select_interval` for the defaults.
        plan: The bloom count and target, if known.
        sprays: The thinning sprays of the block, or None if nobody has stated them.
        today: The current date; None for a simulated season.
        assumptions: The user's answers to what the measurements leave open.
        record_faults: The lost or disputed records, which could be about anything in the block.

    Raises:
        InputError: If there are no such visits, or no fruitlet has a size on both.
    """

    @cache
    def estimate(answers: Assumptions) -> Forecast:
        return forecast_with_odd_clusters(source, between, plan, answers)

    def collect_evidence(answers: Assumptions) -> CropEvidence:
        evidence = summarize_evidence(estimate(answers), today)
        records = answers.choose([Assumption.RECORDS_WAIT], len(record_faults))
        faults = record_faults if records.chosen is Assumption.RECORDS_WAIT else ()
        return replace(
            evidence,
            obstacles=(*faults, *evidence.obstacles),
            choices=(*evidence.choices, records) if records.count else evidence.choices,
            sprays=None if sprays is None else tuple(sprays),
            is_provisional=unread is WarningCode.UNREAD,
        )

    forecast = estimate(assumptions)
    block = read_source(source, assumptions).block
    readings: list[Forecast | None] = []
    for other in () if isinstance(source, BlockRecord) else source.alternatives:
        try:
            readings.append(forecast_with_odd_clusters(other, between, plan, assumptions))
        except InputError:
            readings.append(None)
    unread = _compare_readings(forecast, readings)
    problems = [*record_faults, *check_inputs(block, plan, today), *check_measurements(forecast)]
    problems += check_clusters(forecast)
    if not isinstance(source, BlockRecord):
        problems += source.warnings
    if unread is not None:
        problems.append(ForecastWarning(unread))

    trend = []
    same_baseline = replace(assumptions, baseline=forecast.baseline.first)
    for day in _choose_trend_days(block, forecast):
        if day == forecast.end.first:
            trend.append(forecast)
        else:
            with suppress(InputError):
                trend.append(compute_forecast(block, None, day, plan, same_baseline))
    return GrowthReport(
        recommend(collect_evidence, assumptions, forecast.crop),
        tuple(problems),
        forecast,
        tuple(forecast for forecast in trend if forecast.set_pct is not None),
    )


def _choose_trend_days(block: BlockRecord, forecast: Forecast) -> list[date]:
    """Return the days of the visits after the baseline, thinned out evenly if there are many."""
    days = [visit.first for visit in group_visits(block) if visit.first > forecast.baseline.first]
    if len(days) <= MAX_TREND_VISITS:
        return days
    step = (len(days) - 1) / (MAX_TREND_VISITS - 1)
    chosen = [days[round(k * step)] for k in range(MAX_TREND_VISITS)]
    end = forecast.end.first
    if end not in chosen:
        chosen.remove(min(chosen[1:-1], key=lambda day: abs(day - end)))
    return sorted({end, *chosen})


def forecast_with_odd_clusters(
    source: BlockRecord | Source, between: Between, plan: CropPlan | None, assumptions: Assumptions
) -> Forecast:
    """Compute the forecast of a source's reading, with or without the clusters that are odd."""
    reading = read_source(source, assumptions)
    assumptions = replace(assumptions, settled=reading.settled)
    forecast = compute_forecast(reading.block, *between, plan, assumptions)
    odd = find_odd_clusters(forecast) & forecast.by_tag.keys()
    exclude = Assumption.ODD_CLUSTERS_EXCLUDE
    choice = assumptions.choose([Assumption.ODD_CLUSTERS_KEEP, exclude], len(odd))
    if odd and choice.chosen is exclude:
        others = reading.block.restrict_to(forecast.by_tag.keys() - odd)
        forecast = compute_forecast(others, *between, plan, assumptions)
    choices = *reading.choices, *forecast.choices, choice
    return replace(forecast, choices=tuple(choice for choice in choices if choice.count))


def summarize_evidence(forecast: Forecast, today: date | None) -> CropEvidence:
    """Return what a forecast says for the recommendation, with the sprays still unknown."""
    between_trees = forecast.tree_variance_fraction if forecast.has_interval else 0.0
    check = forecast.count_check
    first, last = forecast.baseline.first, forecast.end.days[-1]
    days = [day for day in forecast.block.visits if first <= day <= last]
    return CropEvidence(
        forecast.plan,
        forecast.assumed_crop,
        forecast.set_pct,
        SampleSize(forecast.judged_clusters, forecast.judged_trees, between_trees),
        (min(chain(*forecast.start.days_of.values())), forecast.end.first),
        forecast.reference_mm_per_day,
        _find_thinning_window(forecast),
        (*check_dates(days, today), *_check_sample(forecast)),
        forecast.choices,
        today=today,
        listed_crop=forecast.listed_crop,
        counts_due=0 if check is None else max(CLUSTERS_TO_COUNT - check.clusters, 0),
    )


def _compare_readings(
    forecast: Forecast, readings: Sequence[Forecast | None]
) -> WarningCode | None:
    """Return whether other readings of a table change its advice, only its figures, or neither.

    A reading is None if it leaves no forecast.
    """
    if not readings:
        return None
    verdict = _judge_crop(forecast)
    code = None
    for alternative in readings:
        if alternative is None or _judge_crop(alternative) is not verdict:
            return WarningCode.UNREAD
        if forecast.crop and alternative.crop:
            value = alternative.crop.fruit
            interval = forecast.crop.interval90_fruit
        else:
            value = alternative.set_pct or 0.0
            interval = forecast.interval90_pct
        if interval is None or not interval[0] <= value <= interval[1]:
            code = WarningCode.UNREAD_FIGURES
    # Without a verdict, the figures are all that the user gets.
    return WarningCode.UNREAD if code and verdict is RecommendationCode.NONE else code


def _judge_crop(forecast: Forecast) -> RecommendationCode:
    """Return the advice that the crop calls for, whatever the sample's size and the season."""
    advice = decide(replace(summarize_evidence(forecast, None), obstacles=()))
    return RecommendationCode.THIN_AGAIN if advice.is_heavy else advice.code


def _check_sample(forecast: Forecast) -> Iterator[ForecastWarning]:
    """Yield the reasons why a block's forecast cannot support advice."""
    tagged = len(forecast.baseline.clusters)
    judged = forecast.judged_clusters
    rated = forecast.growth
    yield from check_shrinkage(forecast)
    lists = forecast.tally
    if forecast.set_pct is None and forecast.reference is not None:
        yield ForecastWarning(WarningCode.NO_FORECAST)
    elif tagged >= MIN_CLUSTERS and lists and round(lists.rated_pct) < MIN_RATED_PCT:
        yield ForecastWarning(WarningCode.TOO_FEW_RATES, (), lists.rated_pct, MIN_RATED_PCT)
    elif tagged < MIN_CLUSTERS or judged < MIN_JUDGED_CLUSTERS:
        yield ForecastWarning(WarningCode.TOO_FEW_CLUSTERS, value=judged, limit=MIN_CLUSTERS)
    elif len(rated) < REFERENCE_COUNT and _could_reach_target(forecast):
        yield ForecastWarning(WarningCode.TOO_FEW_FRUITLETS, (), len(rated), REFERENCE_COUNT)
    if rated:
        start_mm = fmean(growth.start_mm for growth in rated)
        yield from check_growth(forecast.days, start_mm, forecast.reference_mm_per_day)


def _could_reach_target(forecast: Forecast) -> bool:
    """Return whether the target is unknown, or reached if all that has not fallen persists."""
    plan = forecast.plan
    counts = forecast.counts
    if plan is None or plan.target_fruit is None:
        return True
    per_cluster = (counts.initial - counts.fallen) / len(forecast.baseline.clusters)
    return plan.bloom_clusters * per_cluster >= plan.target_fruit


def _find_thinning_window(forecast: Forecast) -> ThinningWindow | None:
    """Estimate how long thinners will still work, or return None if no fruitlet persists."""
    persisting = [f for f in forecast.fruitlets if f.state is FruitletState.PERSIST]
    if not (growth := [fruitlet.growth for fruitlet in persisting if fruitlet.growth]):
        return None
    return ThinningWindow.extrapolate(
        median_low(forecast.end.get_day(fruitlet.fruitlet.tag_id) for fruitlet in persisting),
        median(fruit.end_mm for fruit in growth),
        median(fruit.rate_mm_per_day for fruit in growth),
    )
