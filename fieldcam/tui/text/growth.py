"""The text and tables of the Growth screen."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import date
from statistics import mean

from fieldcam._util.text import format_count, format_optional
from fieldcam.growth.assumptions import Assumptions, Choice
from fieldcam.growth.forecast import FruitletState, UncertainMatch, count_states
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.visits import group_visits
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.growth_text import (
    HEADLINES,
    assumption_lines,
    basis_lines,
    figure_lines,
    format_condition,
    format_percent,
    format_reason,
)
from fieldcam.report.growth_warnings import (
    ANSWERS,
    QUESTIONS,
    format_choice,
    format_day,
    format_warning,
)
from fieldcam.tui.appearance import Tone
from fieldcam.tui.text.setup import Subject
from fieldcam.tui.text.walk import Band
from fieldcam.tui.widgets.basic import Cell

CLUSTER_HEADINGS = ("tag", "<tree", "first", "set", "drop", "unsized")
MATCH_HEADINGS = ("tag", "<tree", "fruitlet", "<", "sure")
BAR_CELLS, MAX_TREE_CHARS = 15, 6
TREE_HEADINGS = ("<tree", "set", "likely", "<0%         100%")
VISIT_HEADINGS = ("<", "clusters", "sizes", "mm", "crop")
LOOKS = {
    RecommendationCode.THIN_AGAIN: (Tone.BAD, "!"),
    RecommendationCode.HAND_THIN: (Tone.BAD, "!"),
    RecommendationCode.DO_NOT_THIN: (Tone.ASK, "!"),
    RecommendationCode.ON_TARGET: (Tone.GOOD, "✓"),
    RecommendationCode.NONE: (Tone.PLAIN, "?"),
}
TILES = ("Crop load", "Target", "Fruit set", "Time to thin")


def build_advice_band(growth: GrowthReport) -> Band:
    """Return the recommendation, followed by the key that supplies a missing answer."""
    advice, sentence = growth.recommendation, format_reason(growth, names_options=False)
    plan, (tone, symbol) = advice.evidence.plan, LOOKS[advice.code]
    if condition := format_condition(advice):
        sentence = f"Only {condition}. {sentence} Press A to enter your last spray."
    elif advice.obstacle is not None and advice.obstacle.code is WarningCode.UNREAD:
        sentence += " Press C to see it."
    elif advice.question is not None or plan is None or not plan.target_fruit:
        sentence += " Press A to answer."
    return Band(tone, f"{symbol} {HEADLINES[advice.code]}", sentence)


def list_figures(growth: GrowthReport) -> Iterator[tuple[str, str]]:
    """Yield the figure of each of the `TILES` with its unit, and its caption."""
    crop, forecast, evidence = growth.crop, growth.forecast, growth.recommendation.evidence

    def likely(interval: tuple[float, float] | None) -> str:
        if evidence.is_provisional:
            return "provisional"
        return "" if interval is None else f"likely {interval[0]:.0f} to {interval[1]:.0f}"

    if crop is None:
        yield "unknown", "" if evidence.plan else "no bloom count"
    else:
        yield f"{crop.fruit:.0f} fruit/tree", likely(crop.interval90_fruit)
    target = evidence.plan.target_fruit if evidence.plan else None
    bloom = f"{evidence.plan.bloom_clusters:.0f} clusters/tree" if evidence.plan else ""
    yield "not set" if target is None else f"{target:.0f} fruit/tree", bloom
    yield format_percent(forecast.set_pct), likely(forecast.interval90_pct)
    if (window := evidence.window) is None:
        yield "unknown", ""
    else:
        now = max(evidence.visits[1], evidence.today or date.min)
        days = max(((window.closes_on or now) - now).days, 0)
        yield format_count(days, "more day"), f"fruit is {window.diameter_mm:.1f} mm"


def list_tree_rows(growth: GrowthReport) -> Iterator[tuple[Cell, ...]]:
    """Yield each tree's fruit set under `TREE_HEADINGS`, with its interval drawn to scale."""
    from fieldcam.growth.trees import compute_tree_forecasts  # This loads SciPy.

    for tree in compute_tree_forecasts(growth.forecast, {}, {}):
        if tree.set_pct is None or tree.interval90_pct is None:
            yield tree.label[:MAX_TREE_CHARS], "-", "", ""
            continue
        low, high = tree.interval90_pct
        first, at, last = (round(k / 100 * (BAR_CELLS - 1)) for k in (low, tree.set_pct, high))
        bar = f"{' ' * first}{'─' * (at - first)}■{'─' * (last - at)}"
        likely = f"{low:.0f}\N{EN DASH}{high:.0f}"
        yield tree.label[:MAX_TREE_CHARS], f"{tree.set_pct:.0f}%", likely, (bar, "$primary")


def list_visit_rows(growth: GrowthReport) -> Iterator[tuple[str, ...]]:
    """Yield each visit's cells under `VISIT_HEADINGS`."""
    block = growth.forecast.block
    crops = {each.end.first: each.fruit_per_tree for each in (*growth.trend, growth.forecast)}
    for visit in group_visits(block):
        seen = filter(None, map(visit.sighting, block.fruitlets))
        sizes_mm = [each.diameter_mm for _, each in seen if each.diameter_mm is not None]
        yield (
            format_day(visit.first),
            str(len(visit.clusters)),
            str(len(sizes_mm)),
            format_optional(mean(sizes_mm) if sizes_mm else None, ".1f"),
            format_optional(crops.get(visit.first), ".0f"),
        )


def format_details(growth: GrowthReport) -> Iterator[str]:
    """Yield the counts behind the forecast, its assumptions, and every warning in full."""
    yield from (*figure_lines(growth), "", *basis_lines(growth))
    for line in (*assumption_lines(growth), *(f"! {format_warning(w)}" for w in growth.warnings)):
        yield from ("", line)


def list_answers(
    growth: GrowthReport, given: Assumptions
) -> tuple[str, dict[str, Assumptions | Subject]]:
    """Return a question, and for each answer the new assumptions or the Setup line to open.

    Without an open question, the answers include every other assumption that could be made.
    """
    advice, plan = growth.recommendation, growth.recommendation.evidence.plan
    if advice.question is not None:
        question = advice.question.chosen.question
        return QUESTIONS[question].question, {
            ANSWERS[each].capitalize(): given.with_answers(each)
            for each in question.answers.values()
        }
    answers: dict[str, Assumptions | Subject] = {}
    if plan is None:
        answers["Enter the bloom count"] = Subject.BLOOM
    elif plan.target_fruit is None:
        answers["Enter the target"] = Subject.TARGET
    answers["Enter a spray"] = Subject.SPRAYS
    for choice in advice.evidence.choices:
        for other in choice.chosen.question.answers.values():
            if other is not choice.chosen:
                answers[format_choice(Choice(other, (), choice.count))] = given.with_answers(other)
    for visit in group_visits(growth.forecast.block)[:-1]:
        if visit.first != growth.forecast.baseline.first:
            label = f"Baseline: the visit on {format_day(visit.first)}"
            answers[label] = replace(given, baseline=visit.first)
    return "What do you want to enter or change?", answers


def list_cluster_rows(growth: GrowthReport) -> Iterator[tuple[str, ...]]:
    """Yield each cluster's cells under `CLUSTER_HEADINGS`."""
    for tag, fruitlets in growth.forecast.by_tag.items():
        counts, tree = count_states(fruitlets), growth.forecast.block.tree_of.get(tag, "")
        numbers = counts.initial, counts.persist, counts.abscise, counts.not_seen
        yield str(tag), tree, *map(str, numbers)


def format_match_row(match: UncertainMatch) -> tuple[str, ...]:
    """Return an uncertain match's cells under `MATCH_HEADINGS`."""
    fate = {FruitletState.PERSIST: "sets", FruitletState.ABSCISE: "drops"}.get(match.state, "")
    return str(match.tag_id), match.tree or "", match.fruitlet, fate, f"{match.certainty:.0%}"
