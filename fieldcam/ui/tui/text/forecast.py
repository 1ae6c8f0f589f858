"""The layout of a forecast's summary as the band, tiles and tables of the Forecast screen."""

from collections.abc import Iterator
from dataclasses import replace

from fieldcam._util.text import format_count, format_day, format_optional
from fieldcam.growth.assumptions import Assumptions, Choice, Question
from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.fates import UncertainMatch
from fieldcam.growth.warnings import WarningCode
from fieldcam.report.growth_text import format_percent
from fieldcam.report.growth_warnings import ANSWERS, QUESTIONS, format_choice
from fieldcam.report.names import shorten_names
from fieldcam.report.summary import CropVerdict, ForecastSummary
from fieldcam.report.trials import TrialSummary
from fieldcam.ui.tui.text.setup import Subject
from fieldcam.ui.tui.widgets.table import Cell
from fieldcam.ui.views.band import Band, Tone

CLUSTER_HEADINGS = ("tag", "<tree", "first", "set", "drop", "unsized")
MATCH_HEADINGS = ("tag", "<tree", "fruitlet", "sure")
BAR_CELLS, MAX_TREE_CHARS = 15, 6
MAX_TREATMENT_CELLS = 12
TREE_HEADINGS = ("<tree", "set", "likely", "<0%         100%")
VISIT_HEADINGS = ("<", "clusters", "sizes", "mm", "crop")
LOOKS = {
    CropVerdict.TOO_MANY: (Tone.ASK, "!"),
    CropVerdict.TOO_FEW: (Tone.ASK, "!"),
    CropVerdict.ON_TARGET: (Tone.GOOD, "✓"),
    None: (Tone.PLAIN, "?"),
}
TILES = ("Crop load", "Target", "Fruit set", "Time to thin")


def build_advice_band(summary: ForecastSummary, treatment: str = "") -> Band:
    """Return the recommendation, followed by the key that supplies a missing answer."""
    advice = summary.advice
    sentence = advice.reason
    if advice.cause is WarningCode.UNKNOWN_SPRAY:
        sentence += " Press A to do so."
    elif advice.condition is not None:
        sentence = f"Only {advice.condition}. {sentence} Press A to enter your last spray."
    elif advice.cause is WarningCode.UNREAD:
        sentence += " Press E to see it."
    elif advice.question is Question.EMPTY_SCANS:
        sentence += " Press C to check them."
    elif advice.question is not None or summary.plan is None or not summary.plan.target_fruit:
        sentence += " Press A to answer."
    tone, symbol = LOOKS[advice.verdict]
    return Band(
        tone, f"{symbol} {advice.headline}", f"{treatment}: {sentence}" if treatment else sentence
    )


def list_figures(summary: ForecastSummary) -> Iterator[tuple[str, str]]:
    """Yield the figure of each of the `TILES` with its unit, and its caption."""
    prediction = summary.prediction
    plan = summary.plan

    def likely(interval: Interval | None) -> str:
        if summary.is_provisional:
            return "provisional"
        return "" if interval is None else f"likely {interval[0]:.0f} to {interval[1]:.0f}"

    if prediction.fruit_per_tree is None:
        yield "unknown", "" if plan else "no bloom count"
    else:
        yield f"{prediction.fruit_per_tree:.0f} fruit/tree", likely(prediction.interval90_fruit)
    target = plan.target_fruit if plan else None
    bloom = f"{plan.bloom_clusters:.0f} clusters/tree" if plan else ""
    yield "not set" if target is None else f"{target:.0f} fruit/tree", bloom
    yield format_percent(prediction.set_pct), likely(prediction.interval90_pct)
    if (left := summary.time_to_thin) is None:
        yield "unknown", ""
    else:
        yield format_count(left.days, "more day"), f"fruit is {left.diameter_mm:.1f} mm"


def list_tree_rows(summary: ForecastSummary) -> Iterator[tuple[Cell, ...]]:
    """Yield each tree's fruit set under `TREE_HEADINGS`, with its interval drawn to scale."""
    for tree in summary.trees:
        if tree.set_pct is None or tree.interval90_pct is None:
            yield tree.label[:MAX_TREE_CHARS], "-", "", ""
            continue
        low, high = tree.interval90_pct
        first, at, last = (round(k / 100 * (BAR_CELLS - 1)) for k in (low, tree.set_pct, high))
        bar = f"{' ' * first}{'─' * (at - first)}■{'─' * (last - at)}"
        likely = f"{low:.0f}\N{EN DASH}{high:.0f}"
        yield tree.label[:MAX_TREE_CHARS], f"{tree.set_pct:.0f}%", likely, (bar, "$primary")


def list_group_rows(trial: TrialSummary) -> Iterator[tuple[str, ...]]:
    """Yield the headings, and then each treatment's cells, short enough for 80 columns."""
    _, trees, fruit_set, interval, *difference, _, advice = trial.headings
    yield "<treatment", trees, fruit_set, interval, *difference, "crop", f"<{advice}"
    names = [row.group.treatment or "(none)" for row in trial.groups]
    for name, row in zip(shorten_names(names, MAX_TREATMENT_CELLS), trial.groups, strict=True):
        _, *figures, advice = trial.format_row(row)
        yield name, *figures, advice.replace("RECOMMENDATION", "ADVICE")


def list_visit_rows(summary: ForecastSummary) -> Iterator[tuple[str, ...]]:
    """Yield each visit's cells under `VISIT_HEADINGS`."""
    for visit in summary.visits:
        yield (
            format_day(visit.day),
            str(visit.clusters),
            str(visit.sizes),
            format_optional(visit.mean_mm, ".1f"),
            format_optional(visit.fruit_per_tree, ".0f"),
        )


def format_details(summary: ForecastSummary) -> Iterator[str]:
    """Yield the counts behind the forecast, its assumptions, and every warning in full."""
    yield from (*summary.figure_lines, "", *summary.basis_lines)
    if summary.calculation_lines:
        yield from ("", *summary.calculation_lines)
    for line in (*summary.assumption_lines, *(f"! {warning.text}" for warning in summary.warnings)):
        yield from ("", line)


def list_answers(
    summary: ForecastSummary, given: Assumptions
) -> tuple[str, dict[str, Assumptions | Subject]]:
    """Return a question, and for each answer the new assumptions or the Setup line to open.

    Without an open question, the answers include every other assumption that could be made.
    """
    if (question := summary.advice.question) is not None:
        return QUESTIONS[question].question, {
            ANSWERS[assumption].capitalize(): given.with_answers(assumption)
            for assumption in question.answers.values()
        }
    answers: dict[str, Assumptions | Subject] = {}
    if summary.plan is None:
        answers["Enter the bloom count"] = Subject.BLOOM
    elif summary.plan.target_fruit is None:
        answers["Enter the target"] = Subject.TARGET
    answers["Enter a spray, or that there was none"] = Subject.SPRAYS
    for choice in (assumption.choice for assumption in summary.assumptions):
        for other in choice.chosen.question.answers.values():
            if other is not choice.chosen:
                answers[format_choice(Choice(other, (), choice.count))] = given.with_answers(other)
    for visit in summary.visits[:-1]:
        if visit.day != summary.baseline.first:
            label = f"Baseline: the visit on {format_day(visit.day)}"
            answers[label] = replace(given, baseline=visit.day)
    return "What do you want to enter or change?", answers


def list_cluster_rows(summary: ForecastSummary) -> Iterator[tuple[str, ...]]:
    """Yield each cluster's cells under `CLUSTER_HEADINGS`."""
    for cluster in summary.clusters:
        counts = cluster.counts
        numbers = counts.initial, counts.persist, counts.abscise, counts.not_seen
        yield str(cluster.number), cluster.tree or "", *map(str, numbers)


def format_match_row(match: UncertainMatch) -> tuple[str, ...]:
    """Return an uncertain match's cells under `MATCH_HEADINGS`."""
    return str(match.tag_id), match.tree or "", match.fruitlet, f"{match.certainty:.0%}"
