"""The text and tables of the Growth screen."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import date
from statistics import mean

from fieldcam._util.text import format_optional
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

CLUSTER_HEADINGS = ("tag", "<tree", "first", "set", "drop", "unsized")
MATCH_HEADINGS = ("tag", "<tree", "fruitlet", "<", "sure")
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


def list_figures(growth: GrowthReport) -> Iterator[tuple[float | None, str]]:
    """Yield the figure of each of the `TILES`, or None if it is unknown, with its caption."""
    crop, forecast, evidence = growth.crop, growth.forecast, growth.recommendation.evidence

    def likely(interval: tuple[float, float] | None) -> str:
        return "" if interval is None else f"\nlikely {interval[0]:.0f} to {interval[1]:.0f}"

    if crop is None:
        yield None, "needs a bloom count" if evidence.plan is None else "fruit per tree"
    else:
        yield crop.fruit, f"fruit per tree{likely(crop.interval90_fruit)}"
    yield evidence.plan.target_fruit if evidence.plan else None, "fruit per tree"
    yield forecast.set_pct, f"percent{likely(forecast.interval90_pct)}"
    if (window := evidence.window) is None:
        yield None, "more days"
    else:
        now = max(evidence.visits[1], evidence.today or date.min)
        days = max(((window.closes_on or now) - now).days, 0)
        yield days, f"more {'day' if days == 1 else 'days'}\nfruit now {window.diameter_mm:.1f} mm"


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
