"""The wording of a forecast, shared by the command line, the screen, JSON and the HTML report.

Lines have no final period, so that screens can use them as labels. A reason is full sentences.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fieldcam._util.text import format_count, format_interval
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropForecast
from fieldcam.growth.forecast import Forecast, FruitletState
from fieldcam.growth.recommendation import (
    THINNING_LIMIT_MM,
    Evidence,
    Recommendation,
    RecommendationCode,
)
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.growth_warnings import (
    ANSWERS,
    QUESTIONS,
    format_choice,
    format_day,
    format_warning,
)
from fieldcam.spreadsheets.ledger import LeftOut, Reason
from fieldcam.spreadsheets.sheets import quote
from fieldcam.spreadsheets.summary import TableSummary
from fieldcam.types import Presence

STEPS_MM_PER_DAY = (0.1, 0.2, 0.25, 0.5, 1.0)
LABEL_WIDTH = 8
"""The width of a bar's label, including the space after it."""
MAX_PART_LINES = 10
MARK_MEANINGS = {
    Presence.FALLEN: "dropped",
    Presence.NOT_SEEN: "not measured",
    Presence.SEEN: "not measured",
    None: "empty",
}
JUDGED = (FruitletState.PERSIST, FruitletState.ABSCISE)
HEADLINES = {
    RecommendationCode.THIN_AGAIN: "THIN AGAIN",
    RecommendationCode.HAND_THIN: "HAND-THIN",
    RecommendationCode.ON_TARGET: "ON TARGET",
    RecommendationCode.DO_NOT_THIN: "DO NOT THIN",
    RecommendationCode.NONE: "NO RECOMMENDATION",
}
_PLAN_OPTIONS = {
    WarningCode.NO_BLOOM_COUNT: "--bloom-clusters and --target",
    WarningCode.NO_TARGET: "--target",
}


def format_condition(recommendation: Recommendation) -> str | None:
    """Return the condition of THIN AGAIN if no spray date is known, or else None."""
    since = recommendation.unless_sprayed_since
    return None if since is None else f"if you have not sprayed since {format_day(since)}"


def format_recommendation(report: GrowthReport, names_options: bool = True) -> str:
    """Return the headline with its condition, followed by `format_reason`."""
    parts = HEADLINES[report.recommendation.code], format_condition(report.recommendation)
    return f"{' '.join(filter(None, parts))}: {format_reason(report, names_options)}"


def format_reason(report: GrowthReport, names_options: bool = True) -> str:
    """Return what the grower should do, or what would allow a recommendation.

    With `names_options`, the text also says which command-line options supply a missing answer.
    """
    advice, crop = report.recommendation, report.crop
    if advice.obstacle is not None:
        sentences = [format_warning(advice.obstacle)]
        if advice.question is not None:
            sentences.append(QUESTIONS[advice.question.chosen.question].question)
        if names_options:
            sentences.append(_format_options(report))
        return " ".join(filter(None, sentences))
    assert crop is not None and crop.plan.target_fruit is not None  # The rule requires both.
    difference = abs(round(crop.fruit) - round(crop.plan.target_fruit))
    if advice.code.is_thinning:
        return f"Expect {difference} fruit/tree over the target. {_how_to_thin(advice.evidence)}"
    if advice.code is RecommendationCode.DO_NOT_THIN:
        return f"Expect a shortfall of {difference} fruit/tree."
    return "No further spray. Hand-thin later if needed."


def _format_options(report: GrowthReport) -> str:
    advice = report.recommendation
    if advice.question is not None:
        question = advice.question.chosen.question
        answers = (f"--{question} {name} ({ANSWERS[k]})" for name, k in question.answers.items())
        return f"Answer with {' or '.join(answers)}."
    if advice.obstacle is not None and advice.obstacle.code is WarningCode.UNREAD:
        return (
            "If not, add --ignore-unread. To say what a mark, code or color means, also add"
            ' options such as --role "text x=unmeasured" or --role "code D=fallen".'
        )
    if advice.obstacle is None or advice.obstacle.code not in _PLAN_OPTIONS:
        return ""
    is_table = report.forecast.block.table.locations
    return f"Use {_PLAN_OPTIONS[advice.obstacle.code]}." if is_table else "Use the app's Setup."


def _how_to_thin(evidence: Evidence) -> str:
    closes_on = None if evidence.window is None else evidence.window.closes_on
    if closes_on is None:
        return "The fruitlets are too large for chemical thinners."
    verb = "work" if evidence.can_spray_in(0) else "worked only"
    return f"Thinners {verb} until about {format_day(closes_on)}."


def format_percent(value_pct: float | None, spec: str = ".0f") -> str:
    """Return a percentage such as "31%", or "unknown" for None."""
    return "unknown" if value_pct is None else f"{value_pct:{spec}}%"


def format_set(forecast: Forecast) -> str:
    """Return the predicted fruit set with its confidence interval for the whole block."""
    if forecast.set_pct is None:
        return "unknown"
    if forecast.interval90_pct is None:
        return f"{forecast.set_pct:.0f}% (one cluster, so no confidence interval)"
    return f"{forecast.set_pct:.0f}% (90% CI {format_interval(forecast.interval90_pct)}%)"


def key_figures(report: GrowthReport) -> dict[str, str]:
    """Return the crop load, the fruit set and the thinning window, by their labels."""
    provisional = " (provisional)" if report.recommendation.evidence.is_provisional else ""
    return {
        f"Crop load{provisional}": _format_crop_load(report.crop),
        f"Predicted fruit set{provisional}": format_set(report.forecast),
        "Thinning window": format_window(report.recommendation.evidence),
    }


def figure_lines(report: GrowthReport) -> Iterator[str]:
    """Yield each of the key figures after its label."""
    yield from (f"{label}: {value}" for label, value in key_figures(report).items())


def _format_crop_load(crop: CropForecast | None) -> str:
    """Return the predicted fruit per tree with its confidence interval and the target."""
    if crop is None:
        return "unknown"
    interval, target = crop.interval90_fruit, crop.plan.target_fruit
    within = "" if interval is None else f" (90% CI {format_interval(interval)})"
    against = "" if target is None else f", target {target:.10g}"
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


def basis_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the counts and rates behind a forecast."""
    counts, reference = report.forecast.counts, report.forecast.reference
    fallen = f" ({counts.fallen} already fallen)" if counts.fallen else ""
    estimated = "unknown" if reference is None else "estimated from their size"
    unknown = f", {counts.not_seen} {estimated}" if counts.not_seen else ""
    yield (
        f"{format_count(counts.initial, 'fruitlet')}: {counts.persist} set,"
        f" {counts.abscise} drop{fallen}{unknown}"
    )
    if reference is not None:
        yield (
            f"The {reference.n} fastest grew {reference.rate_mm_per_day:.2f} mm/day; the cutoff is"
            f" {reference.cutoff_mm_per_day:.2f} mm/day"
        )
    if report.crop is not None and (area_cm2 := report.crop.plan.trunk_cm2) is not None:
        yield f"{report.crop.fruit / area_cm2:.1f} fruit per cm\N{SUPERSCRIPT TWO} TCSA"


def assumption_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the baseline visit and each assumption, with the result of its alternatives."""
    forecast = report.forecast
    later = len(forecast.by_tag) - len(forecast.baseline.clusters)
    yield (
        f"Baseline: {format_count(len(forecast.baseline.clusters), 'cluster')} on"
        f" {forecast.baseline}" + (f"; {later} added later are not counted" if later else "")
    )
    for choice in report.recommendation.evidence.choices:
        others = (
            f"; if {ANSWERS[other]}, {_format_outcome(report.recommendation.alternatives[other])}"
            for other in choice.alternatives
        )
        yield format_choice(choice) + "".join(others)


def reading_lines(summary: TableSummary) -> Iterator[str]:
    """Yield the counts and the mean size of each date of a file, its marks and what is unused."""
    for each in summary.days:
        counts = ((each.trees, "tree"), (each.clusters, "cluster"), (each.sizes, "size"))
        listed = ", ".join(format_count(count, noun) for count, noun in counts if count is not None)
        yield f"{each.day}: {listed}, mean {each.mean_mm:.1f} mm"
    yield from unread_lines(summary)
    left_out = [each for each in summary.left_out if each.reason is not Reason.UNREAD]
    yield from _limit_lines([f"Left out {_format_part(k)} ({k.reason})" for k in left_out])
    if not summary.left_out:
        yield "Nothing was left out"


def unread_lines(summary: TableSummary) -> Iterator[str]:
    """Yield how the marks of a file were read, and then at most ten lines on what is unread."""
    marks = (f"{quote(k.text)} as {MARK_MEANINGS[k.meaning]} ({k.cells})" for k in summary.marks)
    if summary.marks:
        yield f"Marks: {_list_some(list(marks), 4)}"
    yield from _limit_lines([f"Unread {_format_part(each)}" for each in summary.unread])


def _format_part(part: LeftOut) -> str:
    texts = part.texts if part.is_format else [quote(text) for text in part.texts]
    return f"{part.part}, {format_count(part.cells, 'cell')}: {_list_some(texts, 3)}"


def _list_some(items: Sequence[str], count: int) -> str:
    return ", ".join([*items[:count], *(["…"] if items[count:] else [])])


def _limit_lines(lines: Sequence[str]) -> Sequence[str]:
    if len(lines) <= MAX_PART_LINES:
        return lines
    return [*lines[: MAX_PART_LINES - 1], f"… and {len(lines) - MAX_PART_LINES + 1} more parts"]


def _format_outcome(recommendation: Recommendation) -> str:
    crop, set_pct = recommendation.evidence.crop, recommendation.evidence.set_pct
    return f"{crop.fruit:.0f} fruit/tree" if crop else f"fruit set {format_percent(set_pct)}"


def format_window(evidence: Evidence) -> str:
    """Return until when chemical thinners work, with the size of the fruitlets that will set."""
    window = evidence.window
    if window is None:
        return "unknown"
    state = "open" if evidence.can_spray_in(0) else "closed"
    if window.closes_on is not None:
        state += f" {'until' if state == 'open' else 'since'} about {format_day(window.closes_on)}"
    return f"{state} (fruit {window.diameter_mm:.1f} mm, limit {THINNING_LIMIT_MM:g} mm)"


def trend_lines(report: GrowthReport) -> Iterator[str]:
    """Yield the forecast of each visit, or nothing if there is only one forecast."""
    for each in report.trend if len(report.trend) > 1 else ():
        days = f"{format_day(each.start.first)} to {format_day(each.end.first)}"
        fruit = "" if each.fruit_per_tree is None else f", {each.fruit_per_tree:.0f}/tree"
        yield f"{days}: {format_percent(each.set_pct)}{fruit}"


def histogram_lines(found: Forecast, columns: int, rows: int) -> Iterator[str]:
    """Yield a histogram of the growth rates as text, with the cutoff on the edge of a bin."""
    rates = [
        each.rate_mm_per_day
        for each in found.fruitlets
        if each.state in JUDGED and each.rate_mm_per_day is not None
    ]
    if not rates or found.reference is None:
        return
    cutoff = found.reference.cutoff_mm_per_day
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
