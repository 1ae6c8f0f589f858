"""The text and tables of the Growth screen."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import zip_longest

from fieldcam._util.text import format_count
from fieldcam.growth.assumptions import Assumptions, Choice
from fieldcam.growth.forecast import FruitletState, UncertainMatch, count_states
from fieldcam.growth.report import GrowthReport
from fieldcam.growth.visits import group_visits
from fieldcam.report.growth_text import (
    Gauge,
    assumption_lines,
    basis_lines,
    format_recommendation,
    histogram_lines,
    key_figures,
    trend_lines,
)
from fieldcam.report.growth_warnings import (
    ANSWERS,
    QUESTIONS,
    format_choice,
    format_day,
    format_warning,
)
from fieldcam.tui.text.setup import Subject

MAX_GAUGE_COLUMNS = 70
TREND_COLUMNS = 37
MIN_BAR_ROWS = 8
"""A histogram gets at least this many rows, even if the panel must then scroll."""
MAX_TREE_CHARS = 6
"""The number of characters of a tree label that fit."""
CLUSTER_COLUMNS = ("tag", "tree", "first", "set", "drop", "unsized")
MATCH_COLUMNS = ("tag", "tree", "fruit", "", "sure")
MATCHES_HINT = "These matches are uncertain. Press Enter to review one."
CLUSTERS_HINT = "Press Enter to see a cluster."


def format_heading(growth: GrowthReport) -> str:
    """Format the two visit dates and the time since the last spray."""
    found, spray, since = growth.forecast, growth.last_spray, growth.days_since_spray
    parts = [f"{found.start.first:%d %b} to {found.end.first:%d %b}"]
    parts.append(format_count(round(found.days), "day"))
    if spray is not None and since is not None:
        parts.append(f"{format_count(since, 'day')} after {spray.product}")
    return "   ".join(parts)


def format_advice(growth: GrowthReport) -> str:
    """Format the recommendation, followed by the key that supplies a missing answer."""
    advice, text = growth.recommendation, format_recommendation(growth, names_options=False)
    plan = advice.evidence.plan
    if advice.question is not None or plan is None or not plan.target_fruit:
        return f"{text} Press A to answer."
    return f"{text} Press A to enter your last spray." if advice.unless_sprayed_since else text


def format_figures(growth: GrowthReport, width: int) -> Iterator[str]:
    """Yield the key figures in two columns, with a gauge under the crop load."""
    figures = key_figures(growth)
    indent = max(map(len, figures)) + 2
    for number, (label, value) in enumerate(figures.items()):
        yield f"{label:<{indent}}{value}"
        if number == 0 and growth.crop is not None:
            gauge = Gauge.from_crop(growth.crop).render(min(width - indent, MAX_GAUGE_COLUMNS))
            yield from (" " * indent + line for line in gauge)


def format_summary(growth: GrowthReport, columns: int, rows: int) -> Iterator[str]:
    """Yield the warnings, then the trend beside the histogram, for a panel of this size."""
    lines = [f"! {format_warning(each, in_full=False)}" for each in growth.warnings]
    yield from (*lines, "") if lines else ()
    trend = ["Predicted fruit set by visit", *trend_lines(growth)]
    left = TREND_COLUMNS if len(trend) > 1 else 0
    bars = histogram_lines(
        growth.forecast,
        min(columns - left, MAX_GAUGE_COLUMNS),
        max(rows - len(lines) - 2, MIN_BAR_ROWS),
    )
    for one, other in zip_longest(trend if left else (), ["Fruitlets by growth in mm/day", *bars]):
        yield f"{one or '':<{left}}{other or ''}"


def format_details(growth: GrowthReport) -> Iterator[str]:
    """Yield the counts behind the forecast, its assumptions, and every warning in full."""
    yield from basis_lines(growth)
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


def format_cluster_table(growth: GrowthReport) -> Iterator[str]:
    """Format a table of the clusters and their fruitlet counts."""
    rows: list[Sequence[str]] = [CLUSTER_COLUMNS]
    for tag, fruitlets in growth.forecast.by_tag.items():
        counts, tree = count_states(fruitlets), growth.forecast.block.tree_of.get(tag, "")
        numbers = counts.initial, counts.persist, counts.abscise, counts.not_seen
        rows.append((str(tag), tree[:MAX_TREE_CHARS], *map(str, numbers)))
    return _align_columns(rows)


def _align_columns(table: Sequence[Sequence[str]]) -> Iterator[str]:
    """Yield each table row as a line, with the cells right-aligned in columns."""
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    for row in table:
        yield " ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True))


def format_match_table(matches: Sequence[UncertainMatch]) -> Iterator[str]:
    """Format a table of the block's uncertain matches."""
    states = {FruitletState.PERSIST: "sets", FruitletState.ABSCISE: "drops"}
    rows = (
        (
            str(each.tag_id),
            (each.tree or "")[:MAX_TREE_CHARS],
            each.fruitlet,
            states.get(each.state, "-"),
            f"{each.certainty:.0%}",
        )
        for each in matches
    )
    return _align_columns([MATCH_COLUMNS, *rows])


def format_scroll_hint(lines_below: int, lines_above: int) -> str:
    """Return a hint that more text is above or below."""
    if lines_below > 0:
        return f"PgDn: {format_count(lines_below, 'more line')} below"
    return "PgUp: back up" if lines_above > 0 else ""
