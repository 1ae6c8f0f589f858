"""The one rule that decides whether to recommend another thinning spray.

The first row that applies decides:

1. There is no bloom count or no target: no recommendation.
2. Unread content or a lost record could change the advice, a date is impossible, the sample is too
   small, the reference rate is unreliable, or another plausible assumption changes whether to
   spray: no recommendation.
3. The last spray has not had time to act: no recommendation.
4. The 90% confidence interval of the crop load is above the target: thin again, or thin by hand
   if thinners no longer work. Another spray is advised only once the user has stated the last.
5. The interval is below the target: do not thin.
6. The interval contains the target, and ends below 1.25 times the target: on target.
7. Otherwise, it is too close to call: no recommendation.

Stored blocks and caliper tables both use `recommend`. It returns codes and numbers;
`fieldcam.report.growth_text` puts them into words.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from enum import StrEnum
from typing import Self, cast

from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.rates import PLAUSIBLE_MM_PER_DAY
from fieldcam.growth.sample_size import MAX_MORE_CLUSTERS, SampleSize, enlarge_sample
from fieldcam.growth.visits import MAX_SEASON, MIN_DAYS
from fieldcam.growth.warnings import ForecastWarning, WarningCode
from fieldcam.types import SprayRecord

MIN_START_MM = 6.0
"""The growth model is not valid for fruitlets with a smaller mean diameter."""
SPRAY_ACTS_AFTER_DAYS = 9
"""In trials on Honeycrisp, the model was reliable only from this many days after a thinner."""
WARM_START_DAYS, WARM_END_DAYS = 3, 7
"""In warm weather, visits this long after a spray are enough. This is the paper's protocol."""
WARM_MM_PER_DAY = 0.7
VISIT_SLACK_DAYS = 2
HEAVY_RATIO = 1.25
"""A crop load of this many times the target needs thinning, so "on target" must rule it out."""
CLEARANCE = 0.05
"""A larger sample's interval should clear a limit by this fraction, and not only touch it."""
THINNING_LIMIT_MM = 15.0
"""Thinners other than ethephon have little effect on fruitlets above 15 to 20 mm."""
SLOWEST_AHEAD_MM_PER_DAY = 0.5
"""Cold spells end, so a slower rate is not extrapolated."""


class RecommendationCode(StrEnum):
    """The advice to the grower; the values are part of the JSON contract."""

    THIN_AGAIN = "thin_again"
    HAND_THIN = "hand_thin"
    ON_TARGET = "on_target"
    DO_NOT_THIN = "do_not_thin"
    NONE = "none"

    @property
    def is_thinning(self) -> bool:
        """Whether the crop is too heavy."""
        return self in (self.THIN_AGAIN, self.HAND_THIN)


@dataclass(frozen=True, slots=True)
class ThinningWindow:
    """How long chemical thinners will still work."""

    diameter_mm: float
    """The typical diameter of the persisting fruitlets on the last visit."""
    closes_on: date | None
    """When they reach `THINNING_LIMIT_MM`, or None if they already had on that visit."""

    @classmethod
    def extrapolate(cls, day: date, diameter_mm: float, rate_mm_per_day: float) -> Self:
        """Estimate the last day for chemical thinning from the fruitlets' diameter on `day`."""
        days = (THINNING_LIMIT_MM - diameter_mm) / max(rate_mm_per_day, SLOWEST_AHEAD_MM_PER_DAY)
        return cls(diameter_mm, _add_days(day, round(days)) if days > 0 else None)

    def is_open(self, day: date) -> bool:
        """Return True if thinners are expected to work on a day after the last visit."""
        return self.closes_on is not None and day <= self.closes_on


@dataclass(frozen=True, slots=True)
class CropEvidence:
    """Everything that the rule needs to know about a block, under one set of assumptions."""

    plan: CropPlan | None
    """None without a bloom count."""
    crop: CropForecast | None
    """None without a bloom count or without a forecast."""
    set_pct: float | None
    sample: SampleSize
    visits: tuple[date, date]
    rate_mm_per_day: float | None
    """The reference growth rate, if it is known."""
    window: ThinningWindow | None
    """None if no fruitlet persists."""
    obstacles: tuple[ForecastWarning, ...] = ()
    """The reasons why the forecast is unreliable."""
    choices: tuple[Choice, ...] = ()
    sprays: tuple[SprayRecord, ...] | None = None
    """None until the user has given a spray, or has said that there was none."""
    today: date | None = None
    """None for a simulated season."""
    is_provisional: bool = False
    """Whether the sizes are from a file whose unread content could change the advice."""
    listed_crop: CropForecast | None = None
    """`crop` if a camera's lists were exact."""
    counts_due: int = 0
    """How many more of the clusters that the app chose should be counted at the tree."""

    def can_spray_in(self, days: int) -> bool:
        """Return whether thinners work this many days after today or the last visit, if later."""
        now = max(self.visits[1], self.today or date.min)
        return self.window is not None and self.window.is_open(_add_days(now, days))


@dataclass(frozen=True, slots=True)
class Recommendation:
    """The advice, and what it rests on."""

    code: RecommendationCode
    evidence: CropEvidence
    obstacle: ForecastWarning | None = None
    """Set exactly when the code is NONE."""
    question: Choice | None = None
    """The choice on which the advice depends, if that is the obstacle."""
    alternatives: Mapping[Assumption, Recommendation] = field(default_factory=dict)
    """The advice under each of the other plausible assumptions."""

    @property
    def cause(self) -> WarningCode | None:
        """What prevents a recommendation."""
        return None if self.obstacle is None else self.obstacle.code

    @property
    def is_heavy(self) -> bool:
        """Whether the crop needs thinning, even if the advice waits for the last spray's date."""
        return self.code.is_thinning or self.cause is WarningCode.UNKNOWN_SPRAY

    @property
    def unless_sprayed_since(self) -> date | None:
        """The day after which an unknown spray may still be acting on a heavy crop."""
        if not self.is_heavy or self.evidence.sprays is not None:
            return None
        return _add_days(self.evidence.visits[1], -SPRAY_ACTS_AFTER_DAYS)


def recommend(
    estimate: Callable[[Assumptions], CropEvidence],
    assumptions: Assumptions,
    shown_crop: CropForecast | None = None,
) -> Recommendation:
    """Recommend a thinning action, unless another plausible assumption changes whether to spray.

    Args:
        estimate: The function that computes the forecast under some assumptions.
        assumptions: The user's answers.
        shown_crop: The crop load that the user sees, if its interval covers other assumptions too.

    Raises:
        InputError: If `estimate` raises it for the user's answers.
    """

    def decide_if(*answers: Assumption) -> Recommendation:
        try:
            other = decide(estimate(assumptions.with_answers(*answers)))
        except InputError:
            # A reading of a table that leaves no forecast is not plausible, but bare clusters are.
            if Assumption.EMPTY_SCANS_BARE in answers:
                return incomputable
            other = None
        is_unsupported = other is None or other.evidence.obstacles
        if Assumption.ODD_CLUSTERS_EXCLUDE in answers and is_unsupported and has_advice:
            return incomputable  # The advice rests on the odd clusters.
        return other or best

    def is_decisive(other: Recommendation) -> bool:
        # An interval that is too close to call does not speak against a spray.
        may_need_spray = has_advice and not is_spray and _may_be_heavy(other.evidence.crop)
        return other is incomputable or other.is_heavy != is_spray or may_need_spray

    def compute_shift(answer: Assumption) -> float:
        return _compute_excess(others[answer]) - _compute_excess(best)

    best = decide(estimate(assumptions))
    has_advice = best.obstacle is None or best.is_heavy
    incomputable = decide(replace(best.evidence, crop=None, set_pct=None))
    choices = {choice.chosen.question: choice for choice in best.evidence.choices}
    others = {
        other: decide_if(other) for choice in choices.values() for other in choice.alternatives
    }
    is_spray = best.is_heavy
    # Only a lighter crop can take the spray away, and only a heavier one can add it.
    ranked = sorted(others, key=compute_shift, reverse=not is_spray)
    decisive = [k for k in ranked if is_decisive(others[k])]
    together = {k.question: k for k in reversed(ranked) if (compute_shift(k) < 0) == is_spray}
    if not decisive and len(together) > 1:
        decisive = ranked if is_decisive(decide_if(*together.values())) else []
    if not decisive:
        # The advice must agree with the interval beside it, which may be wider.
        shown = decide(replace(best.evidence, crop=shown_crop or best.evidence.crop))
        if_bare = others.get(Assumption.EMPTY_SCANS_BARE)
        can_settle = if_bare is not None and None in (best.obstacle, if_bare.obstacle)
        if shown.obstacle is None or shown.is_heavy or not can_settle:
            return replace(shown, alternatives=others)
        decisive = [Assumption.EMPTY_SCANS_BARE]  # A look at those clusters is the quickest remedy.
    obstacle = ForecastWarning(WarningCode.OPEN_QUESTION)
    question = choices[decisive[0].question]
    return Recommendation(RecommendationCode.NONE, best.evidence, obstacle, question, others)


def _compute_excess(recommendation: Recommendation) -> float:
    """Return the fruit per tree above the target, or 0 if either is unknown."""
    crop = recommendation.evidence.crop
    return crop.fruit - crop.plan.target_fruit if crop and crop.plan.target_fruit else 0.0


def decide(evidence: CropEvidence) -> Recommendation:
    """Apply the module's decision table to the evidence of one set of assumptions."""
    if (obstacle := next(_find_obstacles(evidence), None)) is not None:
        return Recommendation(RecommendationCode.NONE, evidence, obstacle)
    assert evidence.crop is not None  # Otherwise, see above.
    code = _compare_with_target(evidence.crop)
    if code is RecommendationCode.NONE:
        return Recommendation(code, evidence, _explain_width(evidence, evidence.crop))
    if code is RecommendationCode.THIN_AGAIN and not evidence.can_spray_in(0):
        return Recommendation(RecommendationCode.HAND_THIN, evidence)
    if code is RecommendationCode.THIN_AGAIN and evidence.sprays is None:
        obstacle = ForecastWarning(WarningCode.UNKNOWN_SPRAY)
        return Recommendation(RecommendationCode.NONE, evidence, obstacle)
    return Recommendation(code, evidence)


def _compare_with_target(crop: CropForecast) -> RecommendationCode:
    """Return what a crop load's interval calls for, whatever the season and the sprays."""
    assert crop.interval90_fruit and crop.plan.target_fruit  # `_find_obstacles` requires both.
    low, high = crop.interval90_fruit
    if low > crop.plan.target_fruit:
        return RecommendationCode.THIN_AGAIN
    if high < crop.plan.target_fruit:
        return RecommendationCode.DO_NOT_THIN
    return RecommendationCode.NONE if _may_be_heavy(crop) else RecommendationCode.ON_TARGET


def _may_be_heavy(crop: CropForecast | None) -> bool:
    """Return whether a crop load's interval reaches `HEAVY_RATIO` times the target."""
    if crop is None or crop.interval90_fruit is None or not crop.plan.target_fruit:
        return False
    return crop.interval90_fruit[1] >= HEAVY_RATIO * crop.plan.target_fruit


def _compute_deciding_width(crop: CropForecast) -> float:
    """Return the fraction of its width at which an interval that is too close to call decides.

    It must either clear the target, or stay under `HEAVY_RATIO` times the target.
    """
    assert crop.interval90_fruit and crop.plan.target_fruit
    low, high = crop.interval90_fruit
    excess = crop.fruit - crop.plan.target_fruit
    headroom = HEAVY_RATIO * crop.plan.target_fruit - crop.fruit
    to_thin = excess / (crop.fruit - low) if excess > 0 else 0.0
    to_leave = headroom / (high - crop.fruit) if headroom > 0 else 0.0
    return (1 - CLEARANCE) * max(to_thin, to_leave)


def _explain_width(evidence: CropEvidence, crop: CropForecast) -> ForecastWarning:
    """Return whether more counts, trees or clusters would settle an interval that is too wide."""
    if evidence.counts_due and evidence.listed_crop is not None:
        if _compare_with_target(evidence.listed_crop) is not RecommendationCode.NONE:
            return ForecastWarning(WarningCode.TOO_FEW_COUNTS, value=evidence.counts_due)
        crop = evidence.listed_crop  # A larger sample does nothing about the camera's errors.
    more = enlarge_sample(evidence.sample, _compute_deciding_width(crop) ** 2)
    has_time = evidence.can_spray_in(MIN_DAYS) and more.clusters <= MAX_MORE_CLUSTERS
    code = WarningCode.WIDE_INTERVAL if has_time else WarningCode.WIDE_INTERVAL_TOO_LATE
    return ForecastWarning(code, (more,), more.clusters, evidence.sample.clusters + more.clusters)


def _find_obstacles(evidence: CropEvidence) -> Iterator[ForecastWarning]:
    if evidence.plan is None:
        yield ForecastWarning(WarningCode.NO_BLOOM_COUNT)
    elif not evidence.plan.target_fruit:
        yield ForecastWarning(WarningCode.NO_TARGET)
    if evidence.is_provisional:
        yield ForecastWarning(WarningCode.UNREAD)
    yield from evidence.obstacles
    if evidence.crop is None or evidence.crop.interval90_fruit is None:
        yield ForecastWarning(WarningCode.NO_FORECAST)
    yield from check_spray(evidence)


def check_spray(evidence: CropEvidence) -> Iterator[ForecastWarning]:
    """Yield an obstacle if the last spray had not acted by the later visit, or is misdated."""
    if not evidence.sprays:
        return
    start, end = evidence.visits
    sprayed_on = max(spray.sprayed_on for spray in evidence.sprays)
    if abs(end - sprayed_on) > MAX_SEASON:
        yield ForecastWarning(WarningCode.SPRAY_IN_OTHER_SEASON, (sprayed_on, end))
        return
    start_days, end_days = (start - sprayed_on).days, (end - sprayed_on).days
    rate = evidence.rate_mm_per_day
    is_warm = rate is not None and round(rate, 2) >= WARM_MM_PER_DAY
    needed_days = SPRAY_ACTS_AFTER_DAYS
    if is_warm and start_days >= WARM_START_DAYS:
        needed_days = WARM_END_DAYS
    if end_days >= needed_days:
        return
    if is_warm and end_days >= WARM_START_DAYS:  # The next forecast can start from this visit.
        needed_days = min(needed_days, max(WARM_END_DAYS, end_days + MIN_DAYS))
    measure_on = _add_days(sprayed_on, needed_days)
    yield ForecastWarning(WarningCode.SPRAY_PENDING, (sprayed_on, measure_on))


def plan_next_visit(
    last_visit: date, sprayed_on: date | None, advice: Recommendation | None
) -> tuple[date, date]:
    """Return the first and last day on which the next visit is most useful."""
    first = _add_days(last_visit, MIN_DAYS)
    if advice is not None:  # It names the day, if a spray has not acted yet.
        pending = (w for w in check_spray(advice.evidence) if w.code is WarningCode.SPRAY_PENDING)
        first = max([first, *(cast(date, warning.items[1]) for warning in pending)])
    elif sprayed_on is not None:
        first = max(first, _add_days(sprayed_on, SPRAY_ACTS_AFTER_DAYS))
    return first, _add_days(first, VISIT_SLACK_DAYS)


def check_growth(
    days: float, start_mm: float, rate_mm_per_day: float | None
) -> Iterator[ForecastWarning]:
    """Yield the reasons why growth between two visits gives no reliable reference rate.

    Args:
        days: The time between the visits.
        start_mm: The mean diameter on the earlier visit.
        rate_mm_per_day: The reference growth rate, if it is known.
    """
    slowest, fastest = PLAUSIBLE_MM_PER_DAY
    if days < MIN_DAYS:
        yield ForecastWarning(WarningCode.SHORT_INTERVAL, value=days, limit=MIN_DAYS)
    elif round(start_mm, 1) < MIN_START_MM:
        yield ForecastWarning(WarningCode.SMALL_FRUITLETS, value=start_mm, limit=MIN_START_MM)
    elif rate_mm_per_day is None:
        yield ForecastWarning(WarningCode.UNKNOWN_REFERENCE)
    elif not slowest <= round(rate_mm_per_day, 2) <= fastest:
        yield ForecastWarning(WarningCode.IMPLAUSIBLE_REFERENCE, value=rate_mm_per_day)


def _add_days(day: date, days: int) -> date:
    """Add days without overflowing, because a table can have any year."""
    return date.min + timedelta(min(max(day.toordinal() + days, 1), date.max.toordinal()) - 1)
