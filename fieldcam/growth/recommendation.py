"""The one rule that decides whether to recommend another thinning spray.

The first row that applies decides:

1. There is no bloom count or no target: no recommendation.
2. The sample is too small, the reference rate is unreliable, or another plausible interpretation
   of the data gives another code: no recommendation.
3. The last spray has not had time to act: no recommendation.
4. The 90% confidence interval of the crop load is above the target: thin again.
5. The interval is below the target: do not thin.
6. The interval contains the target, and its half-width is at most 25% of the target: on target.
7. The interval is wider: no recommendation.

Blocks with tags, blocks without, caliper tables and single trees all use `recommend`. It returns
codes and numbers; `fieldcam.report.growth_text` puts them into words.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from enum import StrEnum
from statistics import median

from fieldcam.growth.crop import (
    CropForecast,
    CropPlan,
    compute_crop_forecast,
    compute_imputed_crop,
    compute_untagged_crop,
)
from fieldcam.growth.forecast import (
    Forecast,
    FruitletForecast,
    FruitletState,
    count_states,
    select_unjudged,
)
from fieldcam.growth.rates import PLAUSIBLE_MM_PER_DAY, REFERENCE_COUNT
from fieldcam.growth.sensitivity import Assumption, compute_scenarios
from fieldcam.growth.untagged import MIN_WALK_GAP_DAYS, SizeForecast
from fieldcam.growth.visits import MAX_SEASON, MIN_DAYS
from fieldcam.types import SizeSource, SprayRecord

MIN_CLUSTERS = 30
"""With fewer clusters, the 20 fastest fruitlets often include ones that are about to drop."""
MIN_START_MM = 6.0
"""The growth model is not valid for fruitlets with a smaller mean diameter."""
SPRAY_ACTS_AFTER_DAYS = 9
"""In trials on Honeycrisp, the model was reliable only from this many days after a thinner."""
MAX_HALF_WIDTH = 0.25
"""The widest interval that can be called on target, as a fraction of the target."""
THINNING_LIMIT_MM = 15.0
"""Thinners other than ethephon have little effect on fruitlets above 15 to 20 mm."""
MAX_DAYS_AHEAD = 21
"""A growth rate is not extrapolated further than this."""
MAX_NOT_SEEN = 0.1
"""Leaves hide about this fraction of fruitlets from a camera. Any more may well have fallen."""
MIN_UNTAGGED_CLUSTERS = 60
"""The smallest untagged sample whose interval was checked (docs/explanation/method.md)."""


class RecommendationCode(StrEnum):
    """The advice to the grower; the values are part of the JSON contract."""

    THIN_AGAIN = "thin_again"
    ON_TARGET = "on_target"
    DO_NOT_THIN = "do_not_thin"
    NONE = "none"


class Cause(StrEnum):
    """Why there is no recommendation."""

    NO_BLOOM_COUNT = "no_bloom_count"
    NO_TARGET = "no_target"
    NO_FORECAST = "no_forecast"
    UNDECIDED_BY_SIZES = "undecided_by_sizes"
    TOO_FEW_CLUSTERS = "too_few_clusters"
    TOO_FEW_FRUITLETS = "too_few_fruitlets"
    SHORT_INTERVAL = "short_interval"
    SMALL_FRUITLETS = "small_fruitlets"
    IMPLAUSIBLE_REFERENCE = "implausible_reference"
    AMBIGUOUS_BLANKS = "ambiguous_blanks"
    POSSIBLE_TYPOS = "possible_typos"
    MANY_TYPOS = "many_typos"
    SUSPECT_TREE = "suspect_tree"
    UNSEEN_FRUITLETS = "unseen_fruitlets"
    UNMEASURED_FRUITLETS = "unmeasured_fruitlets"
    UNCERTAIN_MATCHES = "uncertain_matches"
    UNUSUAL_TREE = "unusual_tree"
    SPRAY_IN_OTHER_SEASON = "spray_in_other_season"
    SPRAY_PENDING = "spray_pending"
    WIDE_INTERVAL = "wide_interval"


@dataclass(frozen=True, slots=True)
class Obstacle:
    """A cause of no recommendation, with the measured value and the limit that it misses."""

    cause: Cause
    value: float | None = None
    limit: float | None = None


@dataclass(frozen=True, slots=True)
class ThinningWindow:
    """How long chemical thinners will still work."""

    diameter_mm: float
    """The typical diameter of the persisting fruitlets on the last visit."""
    closes_on: date | None
    """When they reach `THINNING_LIMIT_MM`; None if they had already, or are weeks away from it."""

    @classmethod
    def extrapolate(cls, day: date, diameter_mm: float, rate_mm_per_day: float) -> "ThinningWindow":
        """Estimate the last day on which fruitlets are small enough for chemical thinning.

        The persisting fruitlets' diameter on `day` is extrapolated to `THINNING_LIMIT_MM`. The
        closing day is None if it is past or too far ahead.
        """
        days = (THINNING_LIMIT_MM - diameter_mm) / rate_mm_per_day if rate_mm_per_day > 0 else 0
        return cls(diameter_mm, day + timedelta(round(days)) if 0 < days < MAX_DAYS_AHEAD else None)

    def is_open(self, day: date) -> bool:
        """Return True if thinners are expected to work on a day after the last visit."""
        is_small = self.diameter_mm < THINNING_LIMIT_MM
        return is_small and (self.closes_on is None or day <= self.closes_on)


@dataclass(frozen=True, slots=True)
class Evidence:
    """Everything that the rule needs to know about a block or a tree."""

    plan: CropPlan | None
    """None without a bloom count."""
    crop: CropForecast | None
    """None without a bloom count or without a forecast."""
    clusters: int
    """The number of clusters behind the forecast."""
    obstacle: Obstacle | None
    """The reason why the forecast is unreliable, if there is one."""
    last_visit: date
    window: ThinningWindow | None
    """None if no fruitlet persists."""
    sprays: tuple[SprayRecord, ...] = ()
    today: date | None = None
    """None for a simulated season."""
    imputed_crop: CropForecast | None = None
    """The crop load with fruitlets that have no growth rate imputed; None for an untagged block."""
    min_gap_days: int = MIN_DAYS
    """The shortest time between two visits from which the method gives a forecast."""

    @property
    def earliest_action(self) -> date:
        """The first day on which the grower can spray or measure again."""
        return max(self.last_visit, self.today or self.last_visit)

    @property
    def last_sprayed_on(self) -> date | None:
        """The day of the latest spray, which may be after the last visit."""
        return max((spray.sprayed_on for spray in self.sprays), default=None)

    @property
    def has_time_to_remeasure(self) -> bool:
        """Whether a larger sample can be measured twice before thinners stop working."""
        day = self.earliest_action + timedelta(self.min_gap_days)
        return self.window is not None and self.window.is_open(day)


@dataclass(frozen=True, slots=True)
class Alternative:
    """Another plausible interpretation of the same data."""

    cause: Cause
    evidence: Evidence


@dataclass(frozen=True, slots=True)
class Recommendation:
    """The advice, and what it rests on."""

    code: RecommendationCode
    evidence: Evidence
    obstacle: Obstacle | None = None
    """Set exactly when the code is NONE. For an alternative, its value is that crop load."""


def recommend(evidence: Evidence, alternatives: Sequence[Alternative] = ()) -> Recommendation:
    """Recommend a thinning action by comparing the predicted crop load with the target.

    The module's docstring has the decision table. The recommendation is withheld if an alternative
    interpretation of the data would lead to a different one.
    """
    result = _decide(evidence)
    if evidence.plan is None or evidence.plan.target_fruit is None:
        return result
    for other in (*alternatives, *_without_unusual_trees(evidence)):
        if _decide(other.evidence).code is not result.code:
            crop = other.evidence.crop
            return _withhold(evidence, Obstacle(other.cause, None if crop is None else crop.fruit))
    return result


def check_growth_data(days: float, start_mm: float, rate_mm_per_day: float) -> Obstacle | None:
    """Return the reason why growth between two visits gives no reliable reference, if any.

    Args:
        days: The time between the visits.
        start_mm: The mean diameter on the earlier visit.
        rate_mm_per_day: The growth rate of the fastest fruitlets.
    """
    slowest, fastest = PLAUSIBLE_MM_PER_DAY
    if days < MIN_DAYS:
        return Obstacle(Cause.SHORT_INTERVAL, days, MIN_DAYS)
    if start_mm < MIN_START_MM:
        return Obstacle(Cause.SMALL_FRUITLETS, start_mm, MIN_START_MM)
    if not slowest <= rate_mm_per_day <= fastest:
        return Obstacle(Cause.IMPLAUSIBLE_REFERENCE, rate_mm_per_day)
    return None


def check_cluster_count(clusters: int, minimum: int) -> Obstacle | None:
    """Return a reason to withhold advice if there are too few clusters, or else None."""
    return Obstacle(Cause.TOO_FEW_CLUSTERS, clusters, minimum) if clusters < minimum else None


def _decide(evidence: Evidence) -> Recommendation:
    """Choose the thinning recommendation for one interpretation of the evidence."""
    plan, crop = evidence.plan, evidence.crop
    if plan is None:
        return _withhold(evidence, Obstacle(Cause.NO_BLOOM_COUNT))
    if (target := plan.target_fruit) is None:
        return _withhold(evidence, Obstacle(Cause.NO_TARGET))
    if evidence.obstacle is not None or crop is None or crop.interval90_fruit is None:
        return _withhold(evidence, evidence.obstacle or Obstacle(Cause.NO_FORECAST))
    if (sprayed_on := evidence.last_sprayed_on) is not None:
        if abs(evidence.last_visit - sprayed_on) > MAX_SEASON:
            return _withhold(evidence, Obstacle(Cause.SPRAY_IN_OTHER_SEASON))
        if (days := (evidence.last_visit - sprayed_on).days) < SPRAY_ACTS_AFTER_DAYS:
            return _withhold(evidence, Obstacle(Cause.SPRAY_PENDING, days, SPRAY_ACTS_AFTER_DAYS))
    low, high = crop.interval90_fruit
    if low > target:
        return Recommendation(RecommendationCode.THIN_AGAIN, evidence)
    if high < target:
        return Recommendation(RecommendationCode.DO_NOT_THIN, evidence)
    half_width, allowed = (high - low) / 2, MAX_HALF_WIDTH * target
    if half_width <= allowed:
        return Recommendation(RecommendationCode.ON_TARGET, evidence)
    # The width of the interval shrinks with the square root of the number of clusters.
    needed = math.ceil(evidence.clusters * (half_width / allowed) ** 2)
    return _withhold(evidence, Obstacle(Cause.WIDE_INTERVAL, evidence.clusters, needed))


def _withhold(evidence: Evidence, obstacle: Obstacle) -> Recommendation:
    """Return a result that gives no recommendation, with `obstacle` as the reason."""
    return Recommendation(RecommendationCode.NONE, evidence, obstacle)


def _without_unusual_trees(evidence: Evidence) -> list[Alternative]:
    """Return the evidence with unusual bloom counts and trunk sizes treated as typos.

    The list has one alternative, or none if no value is unusual or there is no crop forecast.
    """
    plan, crop = evidence.plan, evidence.crop
    if plan is None or plan.typical is None or crop is None:
        return []
    typical = replace(evidence, plan=plan.typical, crop=crop.with_plan(plan.typical))
    return [Alternative(Cause.UNUSUAL_TREE, typical)]


def tagged_evidence(
    forecast: Forecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Collect the inputs of a thinning recommendation for a block with tagged clusters.

    `today` is None for a simulated season.
    """
    return Evidence(
        plan,
        None if plan is None else compute_crop_forecast(forecast, plan),
        forecast.judged_clusters,
        _tagged_obstacle(forecast),
        forecast.end.first,
        _thinning_window(forecast),
        tuple(sprays),
        today,
        None if plan is None else compute_imputed_crop(forecast, plan),
    )


def untagged_evidence(
    forecast: SizeForecast, plan: CropPlan | None, sprays: Sequence[SprayRecord], today: date | None
) -> Evidence:
    """Collect the inputs of a thinning recommendation for a block without tags.

    `today` is None for a simulated season.
    """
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
        min_gap_days=MIN_WALK_GAP_DAYS,
    )


def iter_alternatives(
    forecast: Forecast, fruitlets: Sequence[FruitletForecast], evidence: Evidence
) -> Iterator[Alternative]:
    """Yield the other plausible interpretations of unmeasured and uncertainly matched fruitlets.

    Args:
        forecast: The forecast of the block.
        fruitlets: All fruitlets of the forecast, or those of one tree.
        evidence: The evidence for the same fruitlets.
    """
    crop, imputed = evidence.crop, evidence.imputed_crop
    if crop is None or imputed is None:
        return
    # The interval is stretched to allow for weak missing fruitlets and for a low forecast, either
    # of which could turn "thin again" into "on target".
    if unjudged := select_unjudged(fruitlets):
        is_mostly_missing = 2 * sum(each.missing for each in unjudged) >= len(unjudged)
        cause = Cause.UNSEEN_FRUITLETS if is_mostly_missing else Cause.UNMEASURED_FRUITLETS
        yield Alternative(cause, replace(evidence, crop=imputed))
    counts = count_states(fruitlets)
    if forecast.block.source is not SizeSource.CAMERA or not counts.set_pct:
        return
    for scenario in compute_scenarios(forecast, fruitlets):
        factor = scenario.set_pct / counts.set_pct
        if scenario.assumption is Assumption.WITHOUT_UNCERTAIN_MATCHES:
            yield Alternative(Cause.UNCERTAIN_MATCHES, replace(evidence, crop=crop.scaled(factor)))
        elif (
            scenario.assumption is Assumption.UNSEEN_FELL
            and scenario.fruitlets > MAX_NOT_SEEN * counts.initial
        ):
            # The main interval already allows for this case, so scaling it would count it twice.
            if_fallen = imputed.scaled(factor * crop.fruit / imputed.fruit)
            yield Alternative(Cause.UNSEEN_FRUITLETS, replace(evidence, crop=if_fallen))


def _tagged_obstacle(forecast: Forecast) -> Obstacle | None:
    """Return why a tagged block's forecast cannot support advice, or None if it can."""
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
    """Estimate how long thinners will still work, from the persisting fruitlets' growth.

    The result is None if no persisting fruitlet has a growth rate.
    """
    persisting = (each for each in forecast.fruitlets if each.state is FruitletState.PERSIST)
    growth = [each.growth for each in persisting if each.growth is not None]
    if not growth:
        return None
    return ThinningWindow.extrapolate(
        forecast.end.first,
        median(each.end_mm for each in growth),
        median(each.rate_mm_per_day for each in growth),
    )
