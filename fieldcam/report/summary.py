"""The summary of a forecast, from which its text, screen, HTML and JSON forms are made.

`summarize_forecast` decides each figure, label and sentence once. The four forms read only the
summary's fields, and differ only in which of them they show and how they lay them out.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from statistics import mean
from typing import TYPE_CHECKING

from fieldcam.formats.spreadsheets.summary import TableSummary
from fieldcam.growth.assumptions import Assumption, Choice, Question
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.fates import (
    Counts,
    FruitletForecast,
    FruitletState,
    UncertainMatch,
    count_states,
)
from fieldcam.growth.forecast import Forecast
from fieldcam.growth.intervals import visits_between
from fieldcam.growth.recommendation import CropEvidence, Recommendation, RecommendationCode
from fieldcam.growth.reference import Reference
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.tally import Tally
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.growth.warnings import WarningCode
from fieldcam.report import growth_text
from fieldcam.report.growth_warnings import format_choice, format_warning
from fieldcam.types import SizeSource, SprayRecord

if TYPE_CHECKING:  # The module loads SciPy, which the app must not do at startup.
    from fieldcam.growth.trees import TreeForecast


class CropVerdict(StrEnum):
    """How the predicted crop load compares with its target."""

    TOO_MANY = "too_many"
    ON_TARGET = "on_target"
    TOO_FEW = "too_few"


REPORTED_STRIPS = 6
"""The clusters with photos, at 0.1 s each. The CSS rule `first-on-paper` prints as many."""
_VERDICTS = {
    RecommendationCode.THIN_AGAIN: CropVerdict.TOO_MANY,
    RecommendationCode.HAND_THIN: CropVerdict.TOO_MANY,
    RecommendationCode.ON_TARGET: CropVerdict.ON_TARGET,
    RecommendationCode.DO_NOT_THIN: CropVerdict.TOO_FEW,
}


@dataclass(frozen=True, slots=True)
class Advice:
    """A recommendation in words."""

    code: RecommendationCode
    verdict: CropVerdict | None
    """None if there is no recommendation."""
    headline: str
    condition: str | None
    """Set for a heavy crop whose last spray is unknown: "if you have not sprayed since May 13"."""
    reason: str
    """What the grower should do, or what would allow a recommendation."""
    reason_with_options: str
    """The reason, followed by the command-line options that supply a missing answer."""
    cause: WarningCode | None
    """What prevents a recommendation."""
    question: Question | None
    """The open question whose answer would allow one."""

    @property
    def title(self) -> str:
        """The headline with its condition."""
        is_conditional = self.condition is not None and self.code.is_thinning
        return f"{self.headline} {self.condition}" if is_conditional else self.headline


@dataclass(frozen=True, slots=True)
class Prediction:
    """The fruit set and crop load from the growth between two visits. Unknown figures are None."""

    start: BlockVisit
    end: BlockVisit
    set_pct: float | None
    interval90_pct: Interval | None
    fruit_per_tree: float | None
    """The best estimate, which every screen and report shows."""
    published_fruit_per_tree: float | None
    interval90_fruit: Interval | None


@dataclass(frozen=True, slots=True)
class Gauge:
    """The predicted crop load and its target on one scale, in fruit per tree."""

    value: float
    interval: Interval
    target: float | None

    @property
    def marks(self) -> dict[str, float]:
        """The crop loads to mark, by their names: "predicted", and "target" if there is one."""
        if self.target is None:
            return {"predicted": self.value}
        return {"predicted": self.value, "target": self.target}

    def locate(self, fruit: float) -> float:
        """Return the position of a crop load on the scale, from 0 to 1."""
        highest = 1.2 * max(self.value, self.interval[1], self.target or 0.0, 1.0)
        return min(max(fruit / highest, 0.0), 1.0)


@dataclass(frozen=True, slots=True)
class TimeToThin:
    """How much longer chemical thinners will work."""

    days: int
    """The days from today or from the later visit, whichever is later; 0 if it is too late."""
    diameter_mm: float
    """The size of the fruitlets that will set."""


@dataclass(frozen=True, slots=True)
class GrowthRates:
    """The fruitlets' growth rates in mm/day, by their predicted fate."""

    reference: Reference
    setting: tuple[float, ...]
    dropping: tuple[float, ...]
    uncounted: tuple[float, ...]
    """The rates in clusters that were added after the baseline visit."""

    @property
    def judged(self) -> tuple[float, ...]:
        """The rates that count toward the fruit set."""
        return self.setting + self.dropping

    def count_bins(self, width_mm_per_day: float) -> tuple[range, Counter[int]]:
        """Return the bins of a histogram of the judged rates, and the count in each.

        Bin 0 is the first above the cutoff, and there is at least one bin on either side. There
        must be a judged rate.
        """
        cutoff = self.reference.cutoff_mm_per_day
        # Rounded, so that a rate exactly at the cutoff counts as abscising.
        steps = (round((rate - cutoff) / width_mm_per_day, 6) for rate in self.judged)
        counts = Counter(math.ceil(step) - 1 for step in steps)
        return range(min(*counts, -1), max(*counts, 0) + 1), counts


@dataclass(frozen=True, slots=True)
class WarningSummary:
    """A warning about the data, in words."""

    code: WarningCode
    brief: str
    text: str
    is_in_reason: bool
    """Whether the advice's reason already states it."""


@dataclass(frozen=True, slots=True)
class AssumptionSummary:
    """An assumption about the data, with the result of each other plausible answer."""

    choice: Choice
    text: str
    alternatives: Mapping[Assumption, Recommendation]


@dataclass(frozen=True, slots=True)
class VisitSummary:
    """What one visit measured, and the crop load that was predicted then."""

    day: date
    clusters: int
    sizes: int
    mean_mm: float | None
    fruit_per_tree: float | None


@dataclass(frozen=True, slots=True)
class ClusterSummary:
    """One cluster's counts and fruitlets."""

    tag_id: int
    number: int
    """Its tag, or its number in a table that restarts them on each tree."""
    tree: str | None
    counts: Counts
    fruitlet_lines: tuple[str, ...]
    """Each fruitlet's name, first and last size, state and flags."""
    strip: bytes | None
    """A JPEG, if one was requested and the cluster has a photo."""


@dataclass(frozen=True, slots=True, eq=False, kw_only=True)
class ForecastSummary:
    """Everything that is shown of a block's forecast. Lines have no final period."""

    report: GrowthReport
    """The source of the other fields. It is for further computation, and not for display."""
    block_name: str
    simulated: bool
    measured_by: SizeSource
    baseline: BlockVisit
    days: float
    """The time between the two visits."""

    advice: Advice
    prediction: Prediction
    is_provisional: bool
    plan: CropPlan | None
    """The bloom count and target; None without a bloom count."""
    gauge: Gauge | None
    """None if the crop load is unknown."""
    time_to_thin: TimeToThin | None
    """None if no fruitlet will set."""
    figures: Mapping[str, str]
    """The crop load, fruit set, thinning window and a camera's rates in words, by their labels."""
    warnings: tuple[WarningSummary, ...]

    counts: Counts
    tally: Tally | None
    """None unless a camera scanned most of the fruit on the later visit."""
    count_line: str | None
    """Whether counts have checked that camera, and with what result."""
    rates: GrowthRates | None
    """None if the reference rate is unknown."""
    basis_lines: tuple[str, ...]
    """The counts and rates in words."""
    calculation_lines: tuple[str, ...]
    """The steps from a camera's lists to the crop load, which a reader can repeat by hand."""
    assumptions: tuple[AssumptionSummary, ...]
    assumption_lines: tuple[str, ...]
    """The baseline visit and each assumption, with the results of its alternatives."""
    notes: tuple[str, ...]
    """The assumptions that were made in reading the data, one sentence each."""
    method: tuple[str, ...]
    """Sentences that explain the growth model and its confidence interval."""
    table: TableSummary | None
    """What was read, if the sizes are from a file."""
    reading_lines: tuple[str, ...]
    """The same in words."""

    sprays: tuple[SprayRecord, ...]
    are_sprays_known: bool
    """Whether the user has named the sprays, or said that there was none."""
    last_spray: SprayRecord | None
    """The last spray on or before the later visit."""
    days_since_spray: int | None
    trend: tuple[Prediction, ...]
    """The prediction at each visit that has one."""
    visits: tuple[VisitSummary, ...]
    trees: tuple[TreeForecast, ...]
    clusters: tuple[ClusterSummary, ...]
    fruitlets: tuple[FruitletForecast, ...]
    uncertain_matches: tuple[UncertainMatch, ...]
    """The fruitlets that may be mismatched between visits, least certain first."""

    @property
    def figure_lines(self) -> list[str]:
        """Each of the figures after its label."""
        return [f"{label}: {value}" for label, value in self.figures.items()]

    @property
    def has_trend(self) -> bool:
        """Whether there are several predictions to compare."""
        return len(self.trend) > 1


def summarize_forecast(
    report: GrowthReport,
    notes: Sequence[str] = (),
    simulated: bool = False,
    trees: Sequence[TreeForecast] = (),
    strips: Mapping[int, bytes] | None = None,
    table: TableSummary | None = None,
) -> ForecastSummary:
    """Decide what is shown of a growth report.

    Args:
        report: The forecast, its recommendation and its warnings.
        notes: The assumptions that were made in reading the data, one sentence each.
        simulated: Whether the data is simulated.
        trees: The forecast of each tree.
        strips: A JPEG of each cluster's strip by its tag.
        table: What was read, if the sizes are from a file.
    """
    forecast = report.forecast
    evidence = report.recommendation.evidence
    tally = forecast.tally
    return ForecastSummary(
        report=report,
        block_name=forecast.block.name,
        simulated=simulated,
        measured_by=forecast.block.source,
        baseline=forecast.baseline,
        days=forecast.days,
        advice=_summarize_advice(report, is_file=table is not None),
        prediction=_summarize_prediction(forecast),
        is_provisional=evidence.is_provisional,
        plan=evidence.plan,
        gauge=None if report.crop is None else _make_gauge(report.crop),
        time_to_thin=_find_time_to_thin(evidence),
        figures=growth_text.key_figures(report),
        warnings=tuple(_summarize_warnings(report)),
        counts=forecast.counts,
        tally=tally,
        count_line=None if tally is None else growth_text.format_count_check(tally.check),
        rates=_collect_rates(forecast),
        basis_lines=tuple(growth_text.basis_lines(report)),
        calculation_lines=tuple(growth_text.calculation_lines(forecast)),
        assumptions=tuple(_summarize_assumptions(report.recommendation)),
        assumption_lines=tuple(growth_text.assumption_lines(report)),
        notes=tuple(notes),
        method=tuple(growth_text.explain_method(forecast)),
        table=table,
        reading_lines=() if table is None else tuple(growth_text.reading_lines(table)),
        sprays=evidence.sprays or (),
        are_sprays_known=evidence.sprays is not None,
        last_spray=report.last_spray,
        days_since_spray=report.days_since_spray,
        trend=tuple(map(_summarize_prediction, report.trend)),
        visits=tuple(_summarize_visits(report)),
        trees=tuple(trees),
        clusters=tuple(_summarize_clusters(forecast, strips or {})),
        fruitlets=forecast.fruitlets,
        uncertain_matches=forecast.uncertain_matches,
    )


def _summarize_advice(report: GrowthReport, is_file: bool) -> Advice:
    advice = report.recommendation
    reason = growth_text.format_reason(report, is_file)
    return Advice(
        advice.code,
        _VERDICTS.get(advice.code),
        growth_text.HEADLINES[advice.code],
        growth_text.format_condition(advice),
        reason,
        reason_with_options=f"{reason} {growth_text.format_options(report, is_file)}".rstrip(),
        cause=advice.cause,
        question=None if advice.question is None else advice.question.chosen.question,
    )


def _summarize_prediction(forecast: Forecast) -> Prediction:
    return Prediction(
        forecast.start,
        forecast.end,
        forecast.set_pct,
        forecast.interval90_pct,
        None if forecast.crop is None else forecast.crop.fruit,
        forecast.fruit_per_tree,
        None if forecast.crop is None else forecast.crop.interval90_fruit,
    )


def _make_gauge(crop: CropForecast) -> Gauge:
    interval = crop.interval90_fruit or (crop.fruit, crop.fruit)
    return Gauge(crop.fruit, interval, crop.plan.target_fruit)


def _find_time_to_thin(evidence: CropEvidence) -> TimeToThin | None:
    window = evidence.window
    if window is None:
        return None
    now = max(evidence.visits[1], evidence.today or date.min)
    days = 0 if window.closes_on is None else max((window.closes_on - now).days, 0)
    return TimeToThin(days, window.diameter_mm)


def _summarize_warnings(report: GrowthReport) -> Iterator[WarningSummary]:
    for warning in report.warnings:
        yield WarningSummary(
            warning.code,
            brief=format_warning(warning, in_full=False),
            text=format_warning(warning),
            is_in_reason=warning == report.recommendation.obstacle,
        )


def _collect_rates(forecast: Forecast) -> GrowthRates | None:
    if forecast.reference is None:
        return None

    def list_rates(state: FruitletState) -> tuple[float, ...]:
        rates = (
            fruitlet.rate_mm_per_day for fruitlet in forecast.fruitlets if fruitlet.state is state
        )
        return tuple(rate for rate in rates if rate is not None)

    return GrowthRates(
        forecast.reference,
        setting=list_rates(FruitletState.PERSIST),
        dropping=list_rates(FruitletState.ABSCISE),
        uncounted=list_rates(FruitletState.NEW),
    )


def _summarize_assumptions(recommendation: Recommendation) -> Iterator[AssumptionSummary]:
    results = recommendation.alternatives
    for choice in recommendation.evidence.choices:
        others = {answer: results[answer] for answer in results if answer in choice.alternatives}
        yield AssumptionSummary(choice, format_choice(choice), others)


def _summarize_visits(report: GrowthReport) -> Iterator[VisitSummary]:
    block = report.forecast.block
    forecasts = *report.trend, report.forecast
    crops = {forecast.end.first: forecast.crop.fruit for forecast in forecasts if forecast.crop}
    for visit in group_visits(block):
        seen = filter(None, map(visit.sighting, block.fruitlets))
        sizes_mm = [
            sighting.diameter_mm for _, sighting in seen if sighting.diameter_mm is not None
        ]
        mean_mm = mean(sizes_mm) if sizes_mm else None
        yield VisitSummary(
            visit.first, len(visit.clusters), len(sizes_mm), mean_mm, crops.get(visit.first)
        )


def _summarize_clusters(
    forecast: Forecast, strips: Mapping[int, bytes]
) -> Iterator[ClusterSummary]:
    visits = visits_between(forecast.block, forecast.start, forecast.end)
    for tag_id, fruitlets in forecast.by_tag.items():
        yield ClusterSummary(
            tag_id,
            forecast.block.get_cluster(tag_id),
            forecast.block.get_tree(tag_id).name or None,
            count_states(fruitlets),
            tuple(
                growth_text.format_fruitlet(fruitlet, forecast, visits) for fruitlet in fruitlets
            ),
            strips.get(tag_id),
        )
