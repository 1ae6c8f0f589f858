"""The wording of a forecast, shared by the command line, the screen, JSON and the HTML report.

Lines have no final period, so that screens can use them as labels. A reason is full sentences.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date, timedelta

from fieldcam._util.text import format_count, format_interval
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropForecast, compute_crop_forecast
from fieldcam.growth.forecast import Forecast, FruitletState
from fieldcam.growth.rates import PLAUSIBLE_MM_PER_DAY
from fieldcam.growth.recommendation import (
    SPRAY_ACTS_AFTER_DAYS,
    THINNING_LIMIT_MM,
    Cause,
    Evidence,
    Obstacle,
    Recommendation,
    RecommendationCode,
)
from fieldcam.growth.report import GrowthReport, UntaggedReport
from fieldcam.growth.sensitivity import Assumption, compute_scenarios
from fieldcam.growth.untagged import MIN_WALK_GAP_DAYS, SizeForecast

STEPS_MM_PER_DAY = (0.1, 0.2, 0.25, 0.5, 1.0)
LABEL_WIDTH = 8
"""The width of a bar's label, including the space after it."""
JUDGED = (FruitletState.PERSIST, FruitletState.ABSCISE)
HEADLINES = {
    RecommendationCode.THIN_AGAIN: "THIN AGAIN",
    RecommendationCode.ON_TARGET: "ON TARGET",
    RecommendationCode.DO_NOT_THIN: "DO NOT THIN",
    RecommendationCode.NONE: "NO RECOMMENDATION",
}
_OBSTACLES = {
    Cause.NO_BLOOM_COUNT: (
        "Enter the bloom count (flower clusters per tree) and the target crop load in"
        " Setup, or pass --bloom-clusters and --target with a caliper table."
    ),
    Cause.NO_TARGET: (
        "Enter the target crop load (fruit/tree) in Setup, or pass --target with a caliper table."
    ),
    Cause.NO_FORECAST: (
        "None of the fruitlets from the first visit was measured on both dates. Measure the same"
        " fruitlets again."
    ),
    Cause.UNDECIDED_BY_SIZES: (
        "The sizes do not yet separate growing fruitlets from stalled ones. Walk the block again in"
        f" a few days, at least {MIN_WALK_GAP_DAYS} days after the first walk."
    ),
    Cause.TOO_FEW_CLUSTERS: (
        "Too few clusters were measured on both visits ({value:g}). Measure at least {limit:g}."
    ),
    Cause.TOO_FEW_FRUITLETS: (
        "The reference growth rate requires {limit:g} fruitlets measured on both visits, but"
        " there are only {value:g}. Measure more clusters."
    ),
    Cause.SHORT_INTERVAL: (
        "The visits are too close together to tell growth from measurement error. Measure again at"
        " least {limit:g} days after the earlier one."
    ),
    Cause.SMALL_FRUITLETS: (
        "The fruitlets averaged {value:.1f} mm on the earlier visit, and the model needs at least"
        " {limit:g} mm. Measure again in 3 to 7 days."
    ),
    Cause.IMPLAUSIBLE_REFERENCE: (
        "The fastest fruitlets grew {value:.2f} mm/day, outside the usual"
        f" {PLAUSIBLE_MM_PER_DAY[0]} to {PLAUSIBLE_MM_PER_DAY[1]}. Check the dates and units, or"
        " measure again after warmer weather."
    ),
    Cause.AMBIGUOUS_BLANKS: (
        "The advice depends on whether blank cells mean fallen or not measured. Pass --blank fallen"
        " or --blank unmeasured."
    ),
    Cause.POSSIBLE_TYPOS: (
        "The advice depends on sizes that look mistyped. Check the cells named in the warnings, or"
        " measure those fruitlets again."
    ),
    Cause.MANY_TYPOS: (
        "{value:g} sizes are inconsistent with other sizes of the same fruitlet. Check the dates"
        " of the visits and the cells named in the warnings."
    ),
    Cause.SUSPECT_TREE: (
        "The advice depends on a tree whose sizes look wrong. Check the tree named in the warnings,"
        " or delete its rows."
    ),
    Cause.UNSEEN_FRUITLETS: (
        "The advice depends on the fruitlets that were not seen. Mark those that fell, and"
        " photograph the others."
    ),
    Cause.UNMEASURED_FRUITLETS: (
        "The advice depends on fruitlets that lack a usable size on one of the two visits. Add the"
        " sizes if you can, or measure the block again in 3 to 7 days."
    ),
    Cause.UNCERTAIN_MATCHES: (
        "The advice changes if the uncertain matches are excluded ({value:.0f} fruit/tree)."
        " Review them on the Growth screen (M)."
    ),
    Cause.UNUSUAL_TREE: (
        "The advice depends on a bloom count or trunk size that is far from those of the"
        " other trees. Check it in Setup."
    ),
}
_ASSUMPTIONS = {
    Assumption.WITHOUT_UNCERTAIN_MATCHES: "Without uncertain matches",
    Assumption.LOWER_CUTOFF: "If borderline fruitlets set",
    Assumption.HIGHER_CUTOFF: "If borderline fruitlets drop",
    Assumption.UNSEEN_FELL: "If unseen fruitlets fell",
}


def format_recommendation(recommendation: Recommendation) -> str:
    """Return the recommendation in capitals, followed by its reason."""
    return f"{HEADLINES[recommendation.code]}: {format_reason(recommendation)}"


def format_reason(recommendation: Recommendation) -> str:
    """Return what the grower should do, or what would allow a recommendation."""
    evidence, crop = recommendation.evidence, recommendation.evidence.crop
    if recommendation.obstacle is not None:
        return _format_obstacle(recommendation.obstacle, evidence)
    assert crop is not None and crop.plan.target_fruit is not None  # The rule requires both.
    difference = abs(crop.fruit - crop.plan.target_fruit)
    if recommendation.code is RecommendationCode.THIN_AGAIN:
        return f"Expect {difference:.0f} fruit/tree over the target. {_how_to_thin(evidence)}"
    if recommendation.code is RecommendationCode.DO_NOT_THIN:
        return f"Expect a shortfall of {difference:.0f} fruit/tree."
    return "No further spray. Hand-thin later if needed."


def _format_obstacle(obstacle: Obstacle, evidence: Evidence) -> str:
    """Explain what prevents a thinning recommendation and what the grower can do about it."""
    sprayed_on = evidence.last_sprayed_on
    if obstacle.cause is Cause.SPRAY_PENDING and sprayed_on is not None:
        return (
            f"The spray on {format_day(sprayed_on)} has not had time to act. Measure again"
            f" on or after {format_day(sprayed_on + timedelta(SPRAY_ACTS_AFTER_DAYS))}."
        )
    if obstacle.cause is Cause.SPRAY_IN_OTHER_SEASON:
        return (
            f"The last spray ({sprayed_on}) and the last visit ({evidence.last_visit}) are in"
            " different seasons. Correct the year of one of them."
        )
    if obstacle.cause is Cause.WIDE_INTERVAL:
        needed = int(obstacle.limit or 0)
        more = format_count(needed - evidence.clusters, "more cluster")
        # Clusters that are added to this block would be excluded, because they have no first visit.
        time = (
            f"There is still time to measure all {needed} twice as a new block. For its bloom"
            " count, use only clusters that still bear fruit."
            if evidence.has_time_to_remeasure
            else "There is no time for that before thinners stop working. Hand-thin if needed."
        )
        return f"The confidence interval is too wide to decide; you need about {more}. {time}"
    return _OBSTACLES[obstacle.cause].format(value=obstacle.value, limit=obstacle.limit)


def _how_to_thin(evidence: Evidence) -> str:
    """Advise whether chemical thinners still work at this fruitlet size or to hand-thin."""
    window = evidence.window
    if window is None or (window.closes_on is None and window.is_open(evidence.earliest_action)):
        return f"Thinners work until the fruitlets reach {THINNING_LIMIT_MM:g} mm."
    if window.closes_on is None:
        return (
            f"Hand-thin instead. At {window.diameter_mm:.1f} mm, the fruitlets are too large for"
            " chemical thinners."
        )
    if window.is_open(evidence.earliest_action):
        return f"Thinners work until about {format_day(window.closes_on)}."
    return (
        "Hand-thin instead. Chemical thinners were effective only until about"
        f" {format_day(window.closes_on)}."
    )


def format_day(day: date) -> str:
    """Return a day without its year, such as "May 7"."""
    return f"{day:%b} {day.day}"


def format_percent(value_pct: float | None, spec: str = ".0f") -> str:
    """Return a percentage such as "31%", or "unknown" for None."""
    return "unknown" if value_pct is None else f"{value_pct:{spec}}%"


def format_set(forecast: Forecast | SizeForecast) -> str:
    """Return the predicted fruit set with its confidence interval for the whole block."""
    if forecast.set_pct is None or (isinstance(forecast, SizeForecast) and forecast.undecided):
        return "unknown"
    if forecast.interval90_pct is None:
        return f"{forecast.set_pct:.0f}% (one cluster, so no confidence interval)"
    return f"{forecast.set_pct:.0f}% (90% CI {format_interval(forecast.interval90_pct)}%)"


def key_figures(report: GrowthReport | UntaggedReport) -> dict[str, str]:
    """Return the crop load, the fruit set and the thinning window, by their labels."""
    return {
        "Crop load": _format_crop_load(report.crop),
        "Predicted fruit set": format_set(report.forecast),
        "Thinning window": format_window(report.recommendation.evidence),
    }


def figure_lines(report: GrowthReport | UntaggedReport) -> Iterator[str]:
    """Yield each of the key figures after its label."""
    yield from (f"{label}: {value}" for label, value in key_figures(report).items())


def _format_crop_load(crop: CropForecast | None) -> str:
    """Return the predicted fruit per tree with its confidence interval and the target."""
    if crop is None:
        return "unknown"
    interval, target = crop.interval90_fruit, crop.plan.target_fruit
    within = "" if interval is None else f" (90% CI {format_interval(interval)})"
    against = "" if target is None else f", target {round(target, 1):g}"
    return f"{crop.fruit:.0f} fruit/tree{within}{against}"


@dataclass(frozen=True, slots=True)
class Gauge:
    """The predicted crop load and its target on one scale, in fruit per tree."""

    value: float
    interval: Interval
    target: float | None

    @classmethod
    def from_crop(cls, crop: CropForecast) -> "Gauge":
        """Build the gauge of a crop forecast. Without an interval, it has only its value."""
        interval = crop.interval90_fruit or (crop.fruit, crop.fruit)
        return cls(crop.fruit, interval, crop.plan.target_fruit)

    def locate(self, fruit: float) -> float:
        """Return the position of a crop load on the scale, from 0 to 1."""
        highest = 1.2 * max(self.value, self.interval[1], self.target or 0.0, 1.0)
        return min(max(fruit / highest, 0.0), 1.0)

    def render(self, width: int) -> tuple[str, str]:
        """Render the scale as a line of text, and a second line that labels the marks on it."""

        def column(fruit: float) -> int:
            return round(self.locate(fruit) * (width - 1))

        scale = ["─"] * width
        low, high = map(column, self.interval)
        scale[low : high + 1] = "═" * (high + 1 - low)
        marks = [(column(self.value), "█", f"predicted {self.value:.0f}")]
        if self.target is not None:
            marks.append((column(self.target), "▼", f"target {self.target:.0f}"))
        labels = ""
        for number, (at, glyph, label) in enumerate(sorted(marks, key=lambda mark: mark[0])):
            scale[at] = glyph
            # The left label ends under its mark, and the right one starts under its own.
            start = at + 1 - len(label) if number == 0 else min(at, width - len(label))
            labels = labels.ljust(max(start, len(labels) + 2 * number)) + label
        excess = max(0, len(labels) - width)
        return "".join(scale), labels.removeprefix(" " * excess)


def unit_lines(report: GrowthReport | UntaggedReport) -> Iterator[str]:
    """Yield the crop load per cm² of trunk cross section and the value of the gap to the target."""
    if (crop := report.crop) is None:
        return
    plan = crop.plan
    if plan.trunk_cm2 is not None:
        yield f"{crop.fruit / plan.trunk_cm2:.1f} fruit per cm\N{SUPERSCRIPT TWO} TCSA"
    if plan.target_fruit is not None and plan.price_per_fruit is not None:
        excess = round(crop.fruit - plan.target_fruit)
        yield (
            f"{abs(excess)} {'over' if excess >= 0 else 'under'} target, worth"
            f" {abs(excess) * plan.price_per_fruit:.2f} per tree"
        )


def basis_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the counts and rates behind a forecast, and the results of the simpler methods."""
    forecast, counts, reference = report.forecast, report.forecast.counts, report.forecast.reference
    fallen = f" ({counts.fallen} already fallen)" if counts.fallen else ""
    unknown = f", {counts.not_seen} not measured" if counts.not_seen else ""
    excluded = f"; {forecast.ignored} more excluded" if forecast.ignored else ""
    yield (
        f"{format_count(counts.initial, 'fruitlet')}: {counts.persist} set,"
        f" {counts.abscise} drop{fallen}{unknown}{excluded}"
    )
    yield (
        f"The {reference.n} fastest grew {reference.rate_mm_per_day:.2f} mm/day;"
        f" the cutoff is {reference.cutoff_mm_per_day:.2f} mm/day"
    )
    yield from unit_lines(report)
    simpler = (
        f"Simpler methods predict {format_percent(report.by_size_order.set_pct)} by size order"
    )
    by_sizes = report.untagged
    if forecast.set_pct is not None:
        yield (
            simpler
            if by_sizes is None
            else f"{simpler}, {format_set(by_sizes.forecast)} from sizes alone"
        )


def format_window(evidence: Evidence) -> str:
    """Return until when chemical thinners work, with the size of the fruitlets that will set."""
    window = evidence.window
    if window is None:
        return "unknown"
    state = "open" if window.is_open(evidence.earliest_action) else "closed"
    if window.closes_on is not None:
        state += f" {'until' if state == 'open' else 'since'} about {format_day(window.closes_on)}"
    return f"{state} (fruit {window.diameter_mm:.1f} mm, limit {THINNING_LIMIT_MM:g} mm)"


def sensitivity_lines(forecast: Forecast) -> Iterator[str]:
    """Yield the predicted fruit set under other assumptions about uncertain fruitlets."""
    for each in compute_scenarios(forecast, forecast.fruitlets):
        yield f"{_ASSUMPTIONS[each.assumption]} ({each.fruitlets}): {each.set_pct:.0f}%"


def trend_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the forecast of each visit, or nothing if there is only one forecast."""
    plan = report.recommendation.evidence.plan
    for each in report.trend if len(report.trend) > 1 else ():
        days = f"{format_day(each.start.first)} to {format_day(each.end.first)}"
        crop = None if plan is None else compute_crop_forecast(each, plan)
        fruit = "" if crop is None else f", {crop.fruit:.0f}/tree"
        yield f"{days}: {format_percent(each.set_pct)}{fruit}"


def untagged_lines(report: UntaggedReport) -> Iterator[str]:
    """Yield the samples and rates behind the forecast of an untagged block."""
    forecast = report.forecast
    for walk in (forecast.before, forecast.after):
        sizes = walk.diameters_mm
        clusters, fruitlets = (
            format_count(walk.sized, "cluster"),
            format_count(sizes.size, "fruitlet"),
        )
        yield f"{format_day(walk.day)}: {clusters}, {fruitlets}, mean {sizes.mean():.1f} mm"
    if not forecast.undecided:
        yield (
            f"Fruit that will set grew {forecast.fast_mm_per_day:.2f} mm/day; the others grew"
            f" {forecast.slow_mm_per_day:.2f}"
        )
        yield (
            f"By MSU's published rule, {forecast.set_by_half_pct:.0f}% of the current fruit"
            " will set"
        )


def histogram_lines(found: Forecast, columns: int, rows: int) -> Iterator[str]:
    """Yield a histogram of the growth rates as text, with the cutoff on the edge of a bin."""
    cutoff = found.reference.cutoff_mm_per_day
    rates = [
        each.rate_mm_per_day
        for each in found.fruitlets
        if each.state in JUDGED and each.rate_mm_per_day is not None
    ]
    if not rates:
        return
    step = _choose_bin_width(rates, cutoff, rows)
    # Rounded, so that a rate exactly at the cutoff counts as abscising.
    bars = Counter(math.ceil(round((rate - cutoff) / step, 6)) - 1 for rate in rates)
    most = max(bars.values())
    for index in range(max(*bars, 0), min(*bars, -1) - 1, -1):
        count = bars[index]
        wide = round(count / most * (columns - LABEL_WIDTH - len(f" {most}")))
        bar = f"{'█' * max(1, wide)} {count}" if count else ""
        low = round(cutoff + index * step, 2) + 0.0  # Adding 0.0 avoids -0.
        yield f"{low:{LABEL_WIDTH - 2}.2f}  {bar}".rstrip()
        if index == 0:
            yield f"-- cutoff {cutoff:.2f}: faster fruit will set --"


def _choose_bin_width(rates: Sequence[float], cutoff: float, rows: int) -> float:
    """Return the finest bin width at which all bars fit, or else the coarsest."""

    def bars(step: float) -> int:
        above, below = (max(rates) - cutoff) / step, (cutoff - min(rates)) / step
        return max(1, math.ceil(above)) + max(1, math.ceil(below))

    return next((s for s in STEPS_MM_PER_DAY if bars(s) + 2 <= rows), STEPS_MM_PER_DAY[-1])
